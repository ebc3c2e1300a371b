obj_svc_lib = static_library('obj_svc', 'obj_svc.c', 'obj_rw.c', 'obj_key.c', 'obj_list.c', 'obj_joint.c',
  'obj_newest.c', 'obj_pipeline.c', 'obj_quota.c', 'obj_direct.c', 'obj_count.c', 'obj_diff.c', 'obj_multi_get.c',
  'obj_groups.c', 'obj_csum.c', 'obj_dtx.c', ec_request_sources,
  'obj_atime.c',
  'loss/merge.c', 'loss/reset.c', 'obj_executed.c', 'obj_fence.c', 'obj_flight.c', 'obj_repair.c', 'obj_seen.c', 'obj_tx.c', 'obj_class.c',
  'wide/append_lock.c', 'wide/cut.c', 'wide/end.c', 'wide/mark.c', 'wide/named.c', 'wide/own_call.c', 'wide/short.c', 'wide/multi_size.c', 'wide/spans.c', 'wide/spread.c', 'wide/summary.c', 'wide/truncation.c',
  'window/staged.c', 'window/window.c',
  'directory/conditions.c', 'directory/layout.c', 'directory/precedence.c', 'directory/size.c', 'directory/time.c',
  'locks/merge.c', 'locks/queue.c', 'locks/stored.c',
  'delegation/admit.c', 'delegation/exclusive.c', 'delegation/handover.c', 'delegation/files.c', 'delegation/pages.c', 'delegation/reopen.c', 'delegation/serve.c', 'delegation/table.c',
  c_args: warm_args,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, net_dep, vos_dep, proto_dep, cont_svc_dep, quota_dep, share_dep, dtx_svc_dep, ec_svc_dep],
  pic: true)
obj_svc_dep = declare_dependency(
  link_with: obj_svc_lib,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, net_dep, vos_dep, proto_dep, cont_svc_dep, quota_dep, share_dep, dtx_svc_dep, ec_svc_dep])

test('share', executable('test_share', '../share/test_share.c', link_args: '-Wl,--wrap=rpc_peer_host,--wrap=rpc_ep_admit',
  dependencies: [obj_svc_dep, cmocka_dep]), suite: 'server')
test('byte_sem', executable('test_byte_sem', '../share/test_byte_sem.c',
  dependencies: [obj_svc_dep, cmocka_dep]), suite: 'server')
