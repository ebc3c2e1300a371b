test_api = executable('test_api', 'test_api.c', 'idioms.c', 'long_keys.c', 'results.c', 'vectors.c',
  link_with: client_scenes_lib,
  dependencies: sim_cluster_dep)
foreach seed : ['1', '2', '3']
  test('api_' + seed, test_api, args: seed, suite: seed == '1' ? 'api' : ['api', 'full'], timeout: 120)
endforeach
test_snap = executable('test_snap', 'test_snap.c',
  link_with: client_scenes_lib,
  dependencies: sim_cluster_dep)
foreach seed : ['1', '2']
  test('api_snap_' + seed, test_snap, args: seed, suite: seed == '1' ? 'api' : ['api', 'full'], timeout: 120)
endforeach
test('api_threads', test_api, args: '0', suite: 'api', timeout: 120, is_parallel: false)

test_api_dfs = executable('test_api_dfs', 'test_dfs.c', '../support/dfs_model.c', '../support/stream_model.c', objects: dfs_all_objects,
  dependencies: sim_cluster_dep)
foreach seed : ['1', '2']
  test('api_dfs_' + seed, test_api_dfs, args: seed, suite: seed == '1' ? 'api' : ['api', 'full'], timeout: 120)
endforeach
test('api_pipeline', executable('test_pipeline', 'test_pipeline.c', objects: dfs_all_objects,
  link_with: client_scenes_lib, dependencies: sim_cluster_dep), suite: 'api', timeout: 120)
test('api_fork', executable('test_api_fork', 'test_fork.c', objects: dfs_objects,
  dependencies: sim_cluster_dep), suite: ['api', 'full'], timeout: 120, is_parallel: false)
