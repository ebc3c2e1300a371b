ms_cmd_gen = custom_target('mscmd_proto',
  input: 'mscmd.proto',
  output: ['mscmd.pb-c.c', 'mscmd.pb-c.h'],
  command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])

# Generated code is compiled apart: our warnings are not for it.
ms_cmd_lib = static_library('mscmd', ms_cmd_gen,
  include_directories: inc,
  dependencies: protobuf_c_dep,
  c_args: ['-w'])

mgmt_lib = static_library('mgmt',
  'access.c', 'acl_change.c', 'admit.c', 'revoke.c', 'apply.c', 'apply_sys.c', 'apply_attr.c', 'apply_pool.c', 'apply_cont.c', 'away.c',
  'apply_node.c', 'lease.c', 'state_node.c', 'svc_node.c',
  'apply_move.c', 'rebuild.c', 'state_loss.c', 'state_move.c', 'svc_targets.c',
  'fanout.c', 'map_send.c', 'members.c', 'mgmt.c', 'poolop.c', 'prop.c',
  'snapshot.c', 'state.c', 'state_snap.c', 'svc_cont.c', 'svc_pool.c', 'svc_prop.c', 'svc_snap.c',
  'svc_sys.c', 'watch.c',
  ms_cmd_gen[1],
  include_directories: inc,
  dependencies: [rdb_dep, proto_dep, map_dep, dependency('uuid')])

mgmt_dep = declare_dependency(
  link_with: [mgmt_lib, ms_cmd_lib],
  include_directories: inc,
  sources: ms_cmd_gen[1],
  dependencies: [rdb_dep, proto_dep, map_dep, dependency('uuid')])

test('mgmt', executable('test_mgmt', 'test_mgmt.c',
  dependencies: [mgmt_dep, client_core_dep, cmocka_dep]), suite: 'mgmt')
test('mgmt_state', executable('test_mgmt_state', 'test_state.c', 'test_state_pools.c', 'test_state_ranks.c',
  'test_state_log.c', 'test_state_access.c', 'test_state_nodes.c',
  dependencies: [mgmt_dep, cmocka_dep]), suite: 'mgmt')
