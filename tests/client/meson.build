# The client library against a fake system.
fake_lib = static_library('client_fake', 'fake_system.c', 'fake_obj.c', 'fake_mgmt.c',
  include_directories: inc,
  dependencies: [proto_dep, net_dep, runtime_dep])
test('client', executable('test_client', 'test_client.c',
  include_directories: include_directories('..'),
  link_with: [fake_lib, client_scenes_lib],
  dependencies: [client_dep, cmocka_dep]), suite: 'client')
test('client_threads', executable('test_client_threads', 'test_threads.c',
  include_directories: include_directories('..'),
  link_args: '-Wl,--wrap=handle_put',
  link_with: [fake_lib, client_scenes_lib],
  dependencies: [client_dep, cmocka_dep]), suite: ['client', 'full'], is_parallel: false)
