cli_props_lib = static_library('cli_props', 'pool_props.c', 'props.c',
  c_args: cold_args,
  include_directories: inc, dependencies: [client_cmdline_dep, base_dep])
cli_props_dep = declare_dependency(link_with: [cli_props_lib, common_tables], include_directories: inc,
  dependencies: [client_cmdline_dep, base_dep])
