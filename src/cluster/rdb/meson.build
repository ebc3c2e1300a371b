rdb_lib = static_library('cluster_rdb', 'rdb.c',
  c_args: cold_args,
  include_directories: inc,
  dependencies: [raft_dep])
rdb_dep = declare_dependency(
  link_with: rdb_lib,
  include_directories: inc,
  dependencies: [raft_dep])

test('rdb', executable('test_rdb', 'test_rdb.c', dependencies: [rdb_dep, cmocka_dep]),
  suite: 'rdb', timeout: 120)
