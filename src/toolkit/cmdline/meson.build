jansson_dep = dependency('jansson')
client_cmdline_lib = static_library('client_cmdline', 'address.c', 'cli.c', 'progress.c', 'table.c', 'text.c', 'times.c', 'units.c', 'fabric.c', 'ranks.c',
  c_args: cold_args,
  include_directories: inc, dependencies: [jansson_dep, base_dep])
client_cmdline_dep = declare_dependency(link_with: client_cmdline_lib, include_directories: inc,
  dependencies: [jansson_dep, base_dep])
test('cli', executable('test_cli', 'test_cli.c', dependencies: [client_cmdline_dep, cmocka_dep]),
  suite: 'cli')
