fuse3_dep = dependency('fuse3')
executable('dfuse', 'bypass.c', 'bypass_files.c', 'bypass_names.c', 'cache.c', 'caller.c', 'delay.c',
  'handles.c', 'locks.c', 'main.c', 'mount.c', 'node.c', 'notify.c', 'ops_attr.c', 'ops_dir.c', 'ops_io.c',
  'ops_name.c', 'ops_xattr.c', 'kept.c', 'walker.c', 'delegation.c', 'serve.c', 'session.c', 'setgid.c', 'tend.c', 'usage.c', 'volume.c',
  'export.c', 'pages/ahead.c', 'pages/pages.c', 'pages/size.c', 'pages/write_turn.c',
  'takeover/journal.c', 'takeover/keeper.c', 'takeover/repeat.c', 'takeover/replace.c', 'takeover/resume.c', 'takeover/save.c', 'takeover/state.c',
  'snapshots/catalog.c', 'snapshots/dirs.c', 'snapshots/listing.c', 'snapshots/permit.c', 'snapshots/rollback.c',
  'atime.c', 'bypass_memory.c', 'start/mountpoint.c', 'start/options.c', 'start/servers.c',
  include_directories: inc,
  dependencies: [fuse3_dep, libdfs_dep, libduns_dep, libdaos_dep, gurt_dep, dependency('threads'), dependency('uuid')],
  install: true, install_rpath: '$ORIGIN/../lib64')
