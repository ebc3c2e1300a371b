hardware_deps = [client_cmdline_dep, client_control_dep]
hardware_dep = declare_dependency(
  link_with: static_library('hardware', 'generate.c', 'node.c', 'plan.c', 'plan_network.c', 'tables.c', c_args: cold_args, dependencies: hardware_deps),
  dependencies: hardware_deps)
