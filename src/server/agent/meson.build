# The part that the simulator runs too.
agent_lease_dep = declare_dependency(
  link_with: static_library('agent_lease', 'lease.c',
    c_args: cold_args,
    include_directories: inc, dependencies: [client_core_dep, dependency('uuid')]),
  dependencies: [client_core_dep, dependency('uuid')])
agent_lib = static_library('agent', 'agent.c', 'agent_conf.c', 'attach.c', 'credential.c', 'holds.c', 'keeper.c',
  'nics.c', 'shares.c',
  c_args: cold_args,
  include_directories: inc,
  dependencies: [base_dep, proto_dep, client_control_dep, agent_lease_dep, topo_dep, dependency('threads')])
daos_agent = executable('daos_agent', 'main.c', 'exporter.c',
  c_args: cold_args,
  include_directories: inc, link_with: agent_lib,
  dependencies: [base_dep, proto_dep, client_control_dep, topo_dep, web_dep, client_metrics_dep],
  install: true, install_rpath: bin_rpath)
test('agent_conf', executable('test_agent_conf', 'test_agent_conf.c',
  include_directories: inc, link_with: agent_lib, dependencies: [client_control_dep, cmocka_dep]),
  suite: 'server')
test('agent_holds', executable('test_agent_holds', 'test_holds.c',
  include_directories: inc, link_with: agent_lib, dependencies: [client_control_dep, cmocka_dep, dependency('uuid')]),
  suite: 'server')
test('agent', executable('test_agent', 'test_agent.c',
  include_directories: inc, link_with: agent_lib,
  dependencies: [proto_dep, client_control_dep, cmocka_dep, dependency('threads')]),
  suite: 'server')
