client_quota_deps = [client_cmdline_dep, proto_dep, dependency('uuid')]
client_quota_dep = declare_dependency(
  link_with: static_library('client_quota', 'quota.c', c_args: cold_args, include_directories: inc, dependencies: client_quota_deps),
  dependencies: client_quota_deps)
client_undelete_dep = declare_dependency(
  link_with: static_library('client_undelete', 'undelete.c', c_args: cold_args, include_directories: inc, dependencies: client_quota_dep),
  dependencies: client_quota_dep)
