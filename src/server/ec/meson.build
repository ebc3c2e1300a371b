ec_svc_cold = static_library('ec_svc_cold',
  'copy/ec_catch.c', 'copy/ec_resync_aggregate.c', 'copy/ec_parity_rebuild.c', 'copy/ec_forward.c', 'copy/ec_invalidate.c',
  'ec_room.c', 'ec_scrub.c', 'ec_unpin.c',
  c_args: cold_args, include_directories: inc, dependencies: dtx_svc_dep)
ec_svc_lib = static_library('ec_svc', 'ec_bg.c', 'ec_extents.c', 'ec_note.c', 'ec_fold.c', 'ec_gather.c', 'ec_local.c', 'ec_part.c', 'ec_patch.c', 'ec_plan.c', 'ec_read.c', 'ec_scan.c', 'ec_svc.c', 'ec_walk.c', 'ec_write.c',
  link_whole: ec_svc_cold,
  c_args: warm_args,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, net_dep, vos_dep, proto_dep, map_dep, cont_svc_dep, dtx_svc_dep],
  pic: true)
ec_svc_dep = declare_dependency(
  link_with: ec_svc_lib,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, net_dep, vos_dep, proto_dep, map_dep, cont_svc_dep, dtx_svc_dep])

# These are built with server/object, to whose layer they belong.
ec_request_sources = files('request/obj_ec.c', 'request/obj_ec_csum.c', 'request/obj_ec_fetch.c', 'request/obj_ec_parts.c',
  'request/obj_ec_punch.c', 'request/obj_ec_query.c', 'request/stream_lead.c', 'request/stream_member.c', 'request/stream_plan.c')

test('ec_group', executable('test_ec_group', 'test_ec_group.c', include_directories: inc,
  dependencies: [ec_svc_dep, cmocka_dep]), suite: 'server', timeout: 120)
