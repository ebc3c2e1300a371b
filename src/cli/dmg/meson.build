dmg = executable('dmg', 'backup.c', 'default_redundancy.c', 'devices.c', 'main.c', 'pool.c', 'pool_meta.c', 'quota.c', 'limits.c', 'top.c', 'scan.c', 'servers.c',
  'start_stop.c', 'storage.c', 'system.c', 'targets.c', 'upgrade.c', 'restart.c', 'history.c', 'keys.c', 'undelete.c',
  'inapplicable.c', 'log_filter.c', 'server.c', 'support.c', 'system_meta.c', 'system_pools.c', 'telemetry.c',
  'bench/command.c', 'bench/judge.c', 'bench/measure.c', 'bench/print.c', 'bench/steps.c',
  c_args: cold_args,
  include_directories: inc,
  dependencies: [hardware_dep, client_cmdline_dep, client_health_dep, client_quota_dep, client_undelete_dep, client_control_dep, client_metrics_dep, cli_pool_dep, cli_props_dep, cli_acl_dep, base_dep, proto_dep, cc.find_library('m')],
  install: true, install_rpath: bin_rpath)

test('bench_judge', executable('test_bench_judge', 'bench/test_judge.c', 'bench/judge.c',
  dependencies: [client_cmdline_dep, base_dep, cmocka_dep]), suite: 'cli')
