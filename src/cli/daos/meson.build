executable('daos', 'main.c', 'attr.c', 'autotest.c', 'cont.c', 'cont_acl.c', 'cont_props.c', 'cont_snap.c', 'fs.c',
  'fs_check.c', 'fs_fix.c', 'fs_mount.c', 'health.c', 'long_work.c', 'object.c', 'pool.c', 'system.c',
  'mover/attrs.c', 'mover/clone.c', 'mover/copy.c', 'mover/data.c', 'mover/fs.c', 'mover/fs_container.c',
  'mover/fs_kernel.c', 'mover/item.c', 'mover/objects.c', 'mover/report.c', 'mover/settings.c', 'mover/side.c',
  'mover/tree.c',
  include_directories: inc,
  dependencies: [client_cmdline_dep, client_health_dep, cli_pool_dep, cli_props_dep, cli_acl_dep, base_dep, proto_dep, libdaos_dep, libdfs_dep, libduns_dep, gurt_dep,
    daos_common_dep, dependency('uuid'), dependency('threads'), cc.find_library('m')],
  install: true, install_rpath: '$ORIGIN/../lib64')
