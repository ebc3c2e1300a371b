dfs_sources = files(
  '../../base/htable.c',
  'core/reserved.c', 'core/acl.c', 'core/basics.c', 'core/cache_size.c', 'core/class.c', 'core/fork.c', 'core/homes.c', 'core/idmap.c', 'core/ids.c', 'core/jobs.c', 'core/layout.c',
  'core/series.c', 'core/snapshots.c', 'core/space.c', 'core/value.c',
  'atime/atime.c', 'atime/blocks.c', 'atime/prune.c',
  'widen/budget.c', 'widen/layout.c', 'widen/record.c', 'widen/route.c', 'widen/widen.c',
  'entry/dir_writes.c', 'entry/entry.c', 'entry/inode_table.c', 'entry/listing.c', 'entry/to_stat.c',
  'stream/ahead.c', 'stream/choice.c', 'stream/extents.c', 'stream/file.c', 'stream/io.c', 'stream/pattern.c', 'stream/stat_ahead.c',
  'delayed/calls.c', 'delayed/grant.c', 'delayed/loss.c',
  'delegation/batch.c', 'delegation/change.c', 'delegation/charge.c', 'delegation/dir_times.c', 'delegation/extension.c', 'delegation/first_chunk.c',
  'delegation/first_page.c', 'delegation/hold.c', 'delegation/jobs.c', 'delegation/link.c', 'delegation/locks.c', 'delegation/log.c', 'delegation/read.c', 'delegation/regain.c', 'delegation/report.c',
  'delegation/sizes_ahead.c', 'delegation/table.c', 'delegation/time.c', 'delegation/trust.c', 'delegation/turns.c', 'delegation/walk.c', 'delegation/watch.c', 'delegation/xattrs.c',
  'delegation/helper/call.c', 'delegation/helper/follow.c', 'delegation/helper/publish.c',
  'inode/closing.c', 'inode/edit.c', 'inode/entry_copy.c', 'inode/execution.c', 'inode/guard.c', 'inode/keep.c', 'inode/lock.c', 'inode/opens.c', 'inode/orphan.c', 'inode/place.c',
  'inode/holes.c', 'inode/recall.c', 'inode/set_id.c', 'inode/short.c', 'inode/superblock.c', 'inode/sweep.c', 'inode/tx.c', 'inode/users.c',
  'inode/writes.c',
  'attr/caller.c', 'attr/ctime.c', 'attr/file_times.c', 'attr/permit.c', 'attr/sizes.c', 'attr/stat.c', 'attr/xattr.c',
  'data/ahead.c', 'data/changes.c', 'data/io.c', 'data/read.c', 'data/seek.c', 'data/size.c',
  'data/small.c', 'data/write.c',
  'names/batch.c', 'names/cont_link.c', 'names/dir.c', 'names/dir_grow.c', 'names/lookup.c', 'names/move.c', 'names/obj.c', 'names/open.c',
  'names/project.c', 'names/remove.c', 'names/reopen.c', 'names/setattr.c',
  'find/filtered.c', 'find/size.c', 'find/walk.c',
  'behind/buffer.c', 'behind/file.c', 'behind/mount.c', 'behind/overwrite.c', 'behind/store.c', 'behind/watch.c',
  'mount/connect.c', 'mount/cont.c', 'mount/mount.c', 'mount/upgrade.c',
  'sys/sys.c',
)

dfs_check_sources = files('check/array.c', 'check/charges.c', 'check/check.c', 'check/fix.c', 'check/found.c', 'check/leak.c', 'check/hard_links.c',
  'check/links.c', 'check/name_counts.c', 'check/objects.c', 'check/older.c',
  'check/reset.c', 'check/torn.c', 'check/tree.c', 'check/unnamed.c', 'check/extension.c')
dfs_cold = static_library('dfs_cold', dfs_check_sources,
  'diff/diff.c', 'diff/graph.c', 'export/number.c', 'mount/resume.c',
  'migrate/copy.c', 'migrate/migrate.c', 'migrate/reserve.c', 'migrate/transfer.c',
  c_args: cold_args, include_directories: inc, dependencies: [base_dep, libdaos_dep, proto_headers_dep])
dfs_versions = custom_target(input: 'libdfs.symbols', output: 'libdfs.map', command: [private_symbols, '@INPUT@'], capture: true)
# No soversion: clients know the library as libdfs.so. Calls of libdaos go through the dynamic symbol table, so that tools
# can wrap them.
libdfs = shared_library('dfs', dfs_sources,
  'core/zip_crc.c', 'export/hints.c', 'export/position.c',
  'find/pipeline.c', 'mount/path_cache.c', 'names/whole.c',
  link_whole: dfs_cold,
  link_args: '-Wl,--version-script=' + dfs_versions.full_path(), link_depends: dfs_versions,
  c_args: warm_args,
  include_directories: inc,
  dependencies: [base_dep, libdaos_dep, daos_common_dep, gurt_dep, dependency('threads'), dependency('uuid'), proto_headers_dep],
  install: true, install_rpath: '$ORIGIN')
dfs_objects = libdfs.extract_objects(dfs_sources) # for tests that put something else below it; without check/ and diff/
dfs_all_objects = [libdfs.extract_all_objects(recursive: false), dfs_cold.extract_all_objects(recursive: false)]
libdfs_dep = declare_dependency(link_with: libdfs, include_directories: inc,
  dependencies: [libdaos_dep, daos_common_dep, gurt_dep])

# The library over the double of libdaos.
memdaos_dir = '../../../tests/support/memdaos'
memdaos_inc = include_directories('../../../tests/support', memdaos_dir)
memdaos_sources = []
foreach f : ['memdaos.c', 'array.c', 'cont.c', 'event.c', 'obj.c', 'deleg.c', 'directory.c', 'pipeline.c', 'store.c', 'tx.c', 'use.c']
  memdaos_sources += memdaos_dir / f
endforeach
dfs_test_lib = static_library('dfs_test', memdaos_sources, objects: dfs_objects,
  include_directories: [inc, memdaos_inc],
  dependencies: [daos_common_dep, gurt_dep, dependency('threads'), dependency('uuid'), tests_only])
# The double lacks some functions of libdaos. A unity build links their callers even if a test never reaches them.
# GNU ld leaves a symbol to the loader only if it is exported.
dfs_test_dep = declare_dependency(link_with: dfs_test_lib, include_directories: [inc, memdaos_inc],
  link_args: ['-Wl,--unresolved-symbols=ignore-in-object-files', '-Wl,-z,lazy', '-Wl,--export-dynamic'],
  dependencies: [base_dep, daos_common_dep, gurt_dep, dependency('threads'), dependency('uuid'), cmocka_dep])
foreach t, folder : {'mount': 'mount', 'layout': 'mount', 'names': 'names', 'move': 'names', 'dir': 'names', 'links': 'names',
    'atime': 'atime', 'file': 'data', 'attr': 'attr', 'xattr': 'attr', 'permit': 'attr', 'shared': 'inode', 'open': 'inode', 'sys': 'sys'}
  exe = executable('test_dfs_' + t, folder / 'test_' + t + '.c', dependencies: dfs_test_dep)
  test('dfs_' + t, exe, suite: 'dfs')
  test('dfs_' + t + '_balanced', exe, env: {'DFS_USE_DTX': '1'}, suite: t == 'atime' ? ['dfs', 'full'] : 'dfs')
endforeach
test('dfs_hints', executable('test_dfs_hints', 'export/test_hints.c', objects: libdfs.extract_objects('export/hints.c'),
  dependencies: dfs_test_dep), suite: 'dfs')
test('dfs_traces', executable('test_dfs_traces', 'names/test_traces.c',
  objects: [libdfs.extract_objects('export/hints.c'), dfs_cold.extract_objects('export/number.c')], dependencies: dfs_test_dep), suite: 'dfs')
test('dfs_entry', executable('test_dfs_entry', 'entry/test_entry.c', dependencies: dfs_test_dep), suite: 'dfs')
test('dfs_record', executable('test_dfs_record', 'widen/test_record.c', dependencies: dfs_test_dep), suite: 'dfs')
test('dfs_model', executable('test_dfs_model', 'test_model.c', '../../../tests/support/dfs_model.c',
  dependencies: dfs_test_dep), suite: 'dfs')
test('dfs_ahead', executable('test_dfs_ahead', 'stream/test_ahead.c', dependencies: dfs_test_dep), suite: 'dfs')
test('dfs_buffered', executable('test_dfs_buffered', 'stream/test_buffered.c', '../../../tests/support/stream_model.c',
  dependencies: dfs_test_dep), suite: 'dfs')

test('libdfs_exports', find_program('../lib/check_exports.sh'),
  args: [libdfs, files('libdfs.symbols')], suite: 'dfs')
