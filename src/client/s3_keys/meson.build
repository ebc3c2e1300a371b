s3_keys_lib = static_library('s3_keys', 'keys.c', include_directories: inc)
s3_keys_dep = declare_dependency(link_with: s3_keys_lib, include_directories: inc)
