# Engines, daos_server and the client library talk to the management service through this part, which
# needs nothing else of the client.
client_core_lib = static_library('client_core', 'ms.c',
  c_args: cold_args,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, net_dep, proto_dep],
  pic: true)
client_core_dep = declare_dependency(
  link_with: client_core_lib,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, net_dep, proto_dep])
