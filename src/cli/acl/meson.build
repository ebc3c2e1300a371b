cli_acl_lib = static_library('cli_acl', 'acl_file.c',
  c_args: cold_args,
  include_directories: inc, dependencies: [client_cmdline_dep, daos_common_dep])
cli_acl_dep = declare_dependency(link_with: cli_acl_lib, include_directories: inc,
  dependencies: [client_cmdline_dep, daos_common_dep])
test('cli_acl', executable('test_cli_acl', 'test_acl_file.c', dependencies: [cli_acl_dep, cmocka_dep]), suite: 'cli')
