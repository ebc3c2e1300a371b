pool_svc_cold = static_library('pool_svc_cold',
  'cont_list.c', 'pool_anew.c', 'pool_grow.c', 'pool_out.c', 'pool_return.c', 'pool_stamp.c',
  c_args: cold_args, include_directories: inc, dependencies: [vos_dep, map_dep])
pool_svc_lib = static_library('pool_svc', 'owners.c', 'pool_shard.c',
  'pool_sleep.c',
  link_whole: pool_svc_cold,
  c_args: warm_args,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, vos_dep, map_dep],
  pic: true)
pool_svc_dep = declare_dependency(
  link_with: pool_svc_lib,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, vos_dep, map_dep])
