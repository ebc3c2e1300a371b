fuse3_dep = dependency('fuse3')
executable('dfuse', 'bypass.c', 'bypass_files.c', 'bypass_names.c', 'bypass_notify.c', 'caller.c',
  'main.c', 'mount.c', 'node.c', 'ops_dir.c', 'ops_io.c', 'ops_meta.c', 'revalidate.c', 'usage.c',
  include_directories: inc,
  dependencies: [fuse3_dep, libdfs_dep, libduns_dep, libdaos_dep, gurt_dep, dependency('threads'), dependency('uuid')],
  install: true, install_rpath: '$ORIGIN/../lib64')
