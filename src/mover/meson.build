s3_config_files = files('s3/credentials.c', 's3/endpoint.c', 's3/profile.c')
remote_link_files = files('remote/container.c', 'remote/fs_remote.c', 'remote/link.c', 'remote/session.c', 'remote/wire.c')
mover_deps = [client_target_dep, client_control_dep, base_dep, gurt_dep, curl_dep, s3_wire_dep, dependency('uuid'), dependency('threads')]
mover_lib = static_library('mover', remote_link_files, s3_config_files,
  'attrs.c', 'charges.c', 'clone.c', 'compare.c', 'copy.c', 'copy_place.c', 'copy_source.c', 'data.c', 'diff.c', 'dir.c', 'exclude.c', 'fs.c', 'fs_container.c',
  'fs_kernel.c', 'inodes.c', 'item.c', 'layout.c', 'links.c', 'objects.c', 'objects_source.c', 'owners.c', 'parts.c', 'report.c', 'settings.c',
  'side.c', 'side_remote.c', 'times.c', 'tree.c',
  'backup/backup.c', 'backup/claim.c', 'backup/covered.c', 'backup/draft.c', 'backup/history.c', 'backup/inspect.c', 'backup/lock.c', 'backup/plan.c',
  'backup/run.c', 'backup/send.c', 'backup/shape.c', 'backup/snapshots.c', 'backup/state.c', 'backup/tidy.c',
  'manifest/read.c', 'manifest/record.c', 'manifest/write.c',
  'move/attributes.c', 'move/container.c', 'move/destination.c', 'move/files.c', 'move/ledger.c', 'move/move.c', 'move/report.c', 'move/source.c',
  'move/strays.c',
  'remote/spawn.c',
  's3/list.c', 's3/meta.c', 's3/read.c', 's3/request.c', 's3/versions.c', 's3/write.c',
  c_args: cold_args, include_directories: inc, dependencies: mover_deps)
mover_dep = declare_dependency(link_with: mover_lib, dependencies: mover_deps)

# The mover's child in another system. It must also run on the libraries of DAOS.
remote_child_files = files('backup/claim.c',
  'remote/child/containers.c', 'remote/child/files.c', 'remote/child/holes.c',
  'remote/child/invitation.c', 'remote/child/serve.c',
  'move/child.c', 'objects_source.c')
daos_remote = executable('daos_remote', 'remote/child/main.c', remote_child_files, 'remote/wire.c', '../base/codec.c',
  c_args: cold_args, include_directories: inc,
  dependencies: [libdaos_dep, libdfs_dep, libduns_dep, gurt_dep, dependency('threads'), cc.find_library('dl', required: false)],
  install: true, install_rpath: bin_rpath)

test('s3_config', find_program('python3'), suite: ['s3', 'full'], timeout: 120, args: [files('s3/test_config.py'),
  executable('test_s3_config', 's3/test_config.c', s3_config_files, dependencies: [s3_wire_dep, dependency('jansson'), tests_only])])
