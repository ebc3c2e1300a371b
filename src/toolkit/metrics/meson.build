# libdaos also has counts_file.c.
client_metrics_deps = [base_dep, runtime_dep, proto_dep, client_cmdline_dep, client_control_dep, dependency('uuid')]
client_metrics_dep = declare_dependency(
  link_with: static_library('client_metrics', '../../client/metrics/counts_file.c', 'prom_clients.c', 'prom_read.c', 'prom_write.c',
    c_args: cold_args,
    include_directories: inc, dependencies: client_metrics_deps),
  dependencies: client_metrics_deps)
test('prom', executable('test_prom', 'test_prom.c', dependencies: [client_metrics_dep, cmocka_dep]), suite: 'client')
