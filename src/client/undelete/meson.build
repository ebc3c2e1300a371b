# undelete.c is part of libdaos.
client_undelete_lib = static_library('client_undelete', 'show.c', c_args: cold_args, include_directories: inc,
  dependencies: client_quota_dep)
client_undelete_dep = declare_dependency(link_with: client_undelete_lib, dependencies: client_quota_dep)
