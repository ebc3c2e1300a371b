client_health_deps = [client_cmdline_dep, protobuf_c_dep, declare_dependency(sources: proto_gen_headers)]
client_health_lib = static_library('client_health', 'groups.c', 'show.c', c_args: cold_args, include_directories: inc, dependencies: client_health_deps)
client_health_dep = declare_dependency(link_with: client_health_lib, dependencies: client_health_deps)
