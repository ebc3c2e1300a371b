topo_deps = [base_dep, net_dep, client_cmdline_dep, dependency('hwloc')]
topo_dep = declare_dependency(
  link_with: static_library('topo', 'subnet.c', 'topo.c', 'topo_report.c', c_args: cold_args, include_directories: inc, dependencies: topo_deps),
  dependencies: topo_deps)
