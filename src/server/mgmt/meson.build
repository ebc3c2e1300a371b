ms_cmd_gen = custom_target('mscmd_proto',
  input: 'mscmd.proto',
  output: ['mscmd.pb-c.c', 'mscmd.pb-c.h'],
  command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])

# Generated code is compiled apart: our warnings are not for it.
ms_cmd_lib = static_library('mscmd', ms_cmd_gen,
  include_directories: inc,
  dependencies: protobuf_c_dep,
  c_args: ['-w'])

findings_lib = static_library('findings', 'health/findings.c', include_directories: inc, dependencies: proto_dep)

mgmt_lib = static_library('mgmt',
  'mgmt.c',
  'apply/apply.c',
  'apply/apply_attr.c',
  'apply/apply_cont.c',
  'apply/apply_move.c',
  'apply/apply_node.c',
  'apply/apply_pool.c',
  'apply/apply_sys.c',
  'apply/apply_upgrade.c',
  'health/certificates.c',
  'health/clocks.c',
  'health/devices.c',
  'health/judge.c',
  'health/pools.c',
  'health/ranks.c',
  'health/redundancy.c',
  'health/sources.c',
  'health/space.c',
  'health/upgrades.c',
  'leader/clock.c',
  'leader/fanout.c',
  'leader/handover.c',
  'leader/lease.c',
  'leader/members.c',
  'leader/poolop.c',
  'leader/rebuild.c',
  'leader/watch.c',
  'requests/admit.c',
  'requests/map_send.c',
  'requests/revoke.c',
  'requests/svc_cont.c',
  'requests/svc_node.c',
  'requests/svc_pool.c',
  'requests/svc_prop.c',
  'requests/svc_snap.c',
  'requests/svc_sys.c',
  'requests/svc_targets.c',
  'requests/svc_upgrade.c',
  'state/access.c',
  'state/acl_change.c',
  'state/away.c',
  'state/prop.c',
  'state/snapshot.c',
  'state/state.c',
  'state/state_loss.c',
  'state/state_move.c',
  'state/state_node.c',
  'state/state_snap.c',
  ms_cmd_gen[1],
  include_directories: inc,
  dependencies: [rdb_dep, proto_dep, map_dep, dependency('uuid')])

mgmt_dep = declare_dependency(
  link_with: [mgmt_lib, ms_cmd_lib, findings_lib],
  include_directories: inc,
  sources: ms_cmd_gen[1],
  dependencies: [rdb_dep, proto_dep, map_dep, dependency('uuid')])

test('mgmt', executable('test_mgmt', 'test_mgmt.c',
  dependencies: [mgmt_dep, client_core_dep, cmocka_dep]), suite: 'mgmt')
test('mgmt_upgrade', executable('test_mgmt_upgrade', 'test_upgrade.c',
  dependencies: [mgmt_dep, client_core_dep, cmocka_dep]), suite: 'mgmt')
test('mgmt_state', executable('test_mgmt_state', 'state/test_state.c', 'state/test_state_pools.c', 'state/test_state_ranks.c',
  'state/test_state_log.c', 'state/test_state_access.c', 'state/test_state_nodes.c',
  dependencies: [mgmt_dep, cmocka_dep]), suite: 'mgmt')
