# The small programs that bench/run drives. Not installed.
bench_dfs = [libdfs_dep, libdaos_dep, dependency('threads')]
limits = executable('limits', 'limits.c', include_directories: inc,
  dependencies: [base_dep, dependency('liburing'), dependency('threads')])
executable('empty_group', 'empty_group.c', dependencies: [dependency('liburing')])
executable('dfs_start', 'dfs_start.c', include_directories: inc, dependencies: bench_dfs)
executable('cont_aggregate', 'cont_aggregate.c', include_directories: inc, dependencies: bench_dfs)
executable('dfs_fill', 'dfs_fill.c', include_directories: inc, dependencies: bench_dfs)
executable('dfs_crowd', 'dfs_crowd.c', include_directories: inc, dependencies: bench_dfs)
executable('dfs_tree', 'dfs_tree.c', include_directories: inc, dependencies: bench_dfs)
executable('obj_crowd', 'obj_crowd.c', load_phase, include_directories: inc, dependencies: bench_dfs)
executable('dfs_reader', 'dfs_reader.c', load_phase, include_directories: inc, dependencies: bench_dfs)
executable('dfs_deep', 'dfs_deep.c', load_phase, include_directories: inc, dependencies: bench_dfs)
executable('dfs_churn', 'dfs_churn.c', load_phase, include_directories: inc, dependencies: bench_dfs)
executable('bare_target', 'bare_target.c', load_phase, include_directories: inc, dependencies: dependency('liburing'))
executable('paced_drive', 'paced_drive.c', dependencies: dependency('fuse3'))
executable('dfs_io', 'dfs_io.c', load_phase, include_directories: inc, dependencies: bench_dfs)
executable('dfs_stream', 'dfs_stream.c', load_phase, include_directories: inc, dependencies: bench_dfs)
loads = [
  executable('job_dfs', 'job_io.c', load_ways['dfs'], load_phase, include_directories: inc, dependencies: bench_dfs),
  executable('job_posix', 'job_io.c', load_ways['posix'], load_phase, include_directories: inc),
]
executable('s3_load', 's3_load.c', dependencies: dependency('threads'))
executable('obj_io', 'obj_io.c', load_phase, include_directories: inc, dependencies: bench_dfs)
executable('obj_pause', 'obj_pause.c', load_phase, include_directories: inc, dependencies: bench_dfs)
executable('obj_updates', 'obj_updates.c', load_phase, include_directories: inc, dependencies: bench_dfs)
executable('delay_link', 'delay_link.c', load_phase, include_directories: inc)
count_trips = executable('count_trips', '../tests/cluster/programs/count_trips.c')
executable('obj_tx', 'obj_tx.c', load_phase, include_directories: inc, dependencies: bench_dfs)
executable('vos_bench', 'store/vos_bench.c', 'store/vos_bench_growth.c', 'store/vos_bench_scale.c', include_directories: inc, dependencies: [vos_dep])
executable('rpc_bench', 'rpc_bench.c', dependencies: net_dep)
executable('bench_client', 'bench_client.c', link_with: client_scenes_lib, dependencies: sim_cluster_dep)
lock_times = shared_module('lock_times', 'lock_times.c', include_directories: inc, dependencies: cc.find_library('dl', required: false))
shared_module('count_sends', 'count_sends.c')
hold_flushes = shared_module('hold_flushes', 'hold_flushes.c')
count_fuse = shared_module('count_fuse', 'count_fuse.c', dependencies: cc.find_library('dl', required: false))
cores_dfs = executable('cores_dfs', 'cores_io.c', load_ways['dfs'], load_phase, include_directories: inc, dependencies: bench_dfs)
cores_posix = executable('cores_posix', 'cores_io.c', load_ways['posix'], load_phase, include_directories: inc,
  dependencies: dependency('threads'))
alias_target('bench_checkpoints', limits, count_trips, hold_flushes, loads)
alias_target('bench_cores', limits, count_trips, lock_times, count_fuse, cores_dfs, cores_posix)

# It works: not how fast.
test('bench_limits', limits, args: ['-t', '0.3', 'tcp-64-16', 'tcp-stream', 'memcpy-1m', 'crc32c', 'aes-gcm', 'parity-2p1'],
  suite: 'bench')
