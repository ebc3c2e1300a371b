daos_deps = [mover_dep, client_cmdline_dep, client_health_dep, client_quota_dep, client_undelete_dep, cli_pool_dep, cli_props_dep, cli_acl_dep, base_dep, proto_dep, libdaos_dep, libdfs_dep, libduns_dep, gurt_dep,
  s3_keys_dep, hardware_dep, daos_common_dep, curl_dep, s3_wire_dep, dependency('uuid'), dependency('threads'), cc.find_library('m')]
daos = executable('daos', 'main.c', 'attr.c', 'autotest.c', 'cont.c', 'cont_acl.c', 'cont_props.c', 'cont_snap.c', 'snap_check.c', 'examples.c', 'fs.c', 'fs_calls.c',
  'fs_check.c', 'fs_fix.c', 'fs_fix_link.c', 'fs_mount.c', 'health.c', 'object.c', 'pool.c', 'system.c',
  'find/cond.c', 'find/du.c', 'find/expr.c', 'find/find.c', 'find/format.c', 'find/migrate.c', 'find/search.c',
  'cell_fit.c', 'chunk_advice.c', 'cont_destroy.c', 'handles.c', 'mover_options.c', 'mover_results.c', 'mover_ui.c', 'quota.c', 'redundancy_notice.c', 's3_key.c',
  'bench/command.c', 'bench/processes.c', 'bench/report.c', 'bench/scratch.c', 'bench/watchdog.c',
  c_args: [cold_args, '-DLIBDIR="@0@"'.format(get_option('libdir'))],
  include_directories: inc,
  dependencies: daos_deps,
  install: true, install_rpath: bin_rpath)

# The processes of `daos container bench`. One does not link libdfs, like the programs that use a mount.
load_phase = files('bench/load/phase.c')
load_ways = {'dfs': files('bench/load/way_dfs.c'), 'posix': files('bench/load/way_posix.c')}
foreach way, deps : {'dfs': [libdfs_dep, libdaos_dep], 'posix': []}
  executable('bench_' + way, 'bench/load/container_io.c', load_phase, load_ways[way],
    include_directories: inc, dependencies: deps,
    install: true, install_dir: get_option('libdir') / 'daos', install_rpath: '$ORIGIN/..')
endforeach

test('bench_report', executable('test_bench_report', 'bench/test_report.c', 'bench/report.c',
  dependencies: [client_cmdline_dep, base_dep, cmocka_dep]), suite: 'cli')
