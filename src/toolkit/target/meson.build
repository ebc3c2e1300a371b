client_target_deps = [client_cmdline_dep, proto_dep, libdaos_dep, libdfs_dep, libduns_dep, daos_common_dep]
client_target_dep = declare_dependency(
  link_with: static_library('client_target', 'explain.c', 'lanes.c', 'links.c', 'long_work.c', 'mounts.c', 'query.c', 'target.c',
    c_args: cold_args, include_directories: inc, dependencies: client_target_deps),
  dependencies: client_target_deps)
