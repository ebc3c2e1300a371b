dtx_svc_cold = static_library('dtx_svc_cold',
  'update/dtx_adopt.c', 'tx/tx_adopt.c', 'tx/tx_who.c', 'dtx_copy.c', 'move_group.c', 'loss_outcome.c',
  c_args: cold_args, include_directories: inc, dependencies: [vos_dep, proto_dep, map_dep, cont_svc_dep, share_dep])
dtx_svc_lib = static_library('dtx_svc', 'dtx.c', 'dtx_absence.c', 'dtx_vote.c', 'refused.c',
  'update/dtx_lead.c', 'update/dtx_settle.c', 'update/dtx_tell.c',
  'tx/tx_keep.c', 'tx/tx_lead.c', 'tx/tx_plan.c',
  link_whole: dtx_svc_cold,
  c_args: warm_args,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, net_dep, vos_dep, proto_dep, map_dep, cont_svc_dep, share_dep],
  pic: true)
dtx_svc_dep = declare_dependency(
  link_with: dtx_svc_lib,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, net_dep, vos_dep, proto_dep, map_dep, cont_svc_dep, share_dep])
