cli_pool_lib = static_library('cli_pool', 'pool_text.c',
  c_args: cold_args,
  include_directories: inc, dependencies: [client_cmdline_dep, base_dep])
cli_pool_dep = declare_dependency(link_with: cli_pool_lib, include_directories: inc,
  dependencies: [client_cmdline_dep, base_dep])
