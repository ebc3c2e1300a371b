s3_keys_lib = static_library('s3_keys', 'keys.c', c_args: cold_args, dependencies: s3_wire_dep)
s3_keys_dep = declare_dependency(link_with: s3_keys_lib, dependencies: s3_wire_dep)
