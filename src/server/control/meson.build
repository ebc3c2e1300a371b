microhttpd_dep = dependency('libmicrohttpd')
control_server_deps = [base_dep, runtime_dep, net_dep, proto_dep, client_control_dep, client_core_dep, client_cmdline_dep,
  store_low_dep, topo_dep, web_dep, client_metrics_dep, dependency('blkid'),
  microhttpd_dep, dependency('gnutls'), jansson_dep, daos_common_dep, dependency('uuid'), dependency('threads')]
subdir('monitor')
control_server_lib = static_library('control_server',
  'listen.c',
  'peers.c',
  'pinning.c',
  'supervise.c',
  'api/api.c',
  'api/api_attr.c',
  'api/api_call.c',
  'api/api_pool.c',
  'api/api_prop.c',
  'api/api_storage.c',
  'api/api_support.c',
  'api/api_system.c',
  'api/api_targets.c',
  'api/api_upgrade.c',
  'api/callers.c',
  'api/session.c',
  'certs/certgen.c',
  'certs/identity.c',
  'config/server_conf.c',
  'config/storage_conf.c',
  'storage/disks.c',
  'storage/smd.c',
  'storage/storage.c',
  'storage/storage_space.c',
  'storage/volume.c',
  monitor_sources,
  include_directories: inc, dependencies: control_server_deps)
executable('daos_server', 'main.c',
  include_directories: inc, link_with: control_server_lib,
  dependencies: control_server_deps,
  install: true, install_rpath: '$ORIGIN/../lib64')
test('supervise', executable('test_supervise', 'test_supervise.c',
  include_directories: inc, link_with: control_server_lib, dependencies: control_server_deps + [cmocka_dep]), suite: 'server')
test('certs', executable('test_certs', 'certs/test_certs.c',
  include_directories: inc, link_with: control_server_lib, dependencies: control_server_deps + [cmocka_dep]), suite: 'server')
test('server_conf', executable('test_server_conf', 'config/test_server_conf.c',
  include_directories: inc, link_with: control_server_lib, dependencies: control_server_deps + [cmocka_dep]),
  suite: 'server')
test('problems', executable('test_problems', 'monitor/test_problems.c',
  include_directories: inc, link_with: control_server_lib, dependencies: control_server_deps + [cmocka_dep]),
  suite: 'server')
