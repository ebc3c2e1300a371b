# quota.c is part of libdaos.
client_quota_lib = static_library('client_quota', 'show.c', c_args: cold_args, include_directories: inc,
  dependencies: [client_cmdline_dep, proto_dep, dependency('uuid')])
client_quota_dep = declare_dependency(link_with: client_quota_lib,
  dependencies: [client_cmdline_dep, proto_dep, dependency('uuid')])
