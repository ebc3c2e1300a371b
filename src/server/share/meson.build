share_lib = static_library('share', 'admit.c', 'buckets.c', 'byte_sem.c', 'sources.c', 'steps.c',
  c_args: warm_args,
  include_directories: inc, dependencies: [base_dep, runtime_dep, proto_dep], pic: true)
share_dep = declare_dependency(link_with: share_lib, dependencies: [runtime_dep, proto_dep])
