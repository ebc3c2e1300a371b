quota_lib = static_library('quota', 'quota_absent.c', 'quota_charge.c', 'quota_collect.c', 'quota_grant.c', 'quota_reserve.c',
  c_args: warm_args,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, vos_dep, proto_dep, cont_svc_dep], pic: true)
quota_dep = declare_dependency(link_with: quota_lib, dependencies: [vos_dep, proto_dep, cont_svc_dep])
