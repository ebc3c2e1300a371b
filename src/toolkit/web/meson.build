web_deps = [client_control_dep, dependency('libmicrohttpd')]
web_dep = declare_dependency(
  link_with: static_library('web', 'idle.c', 'web.c', c_args: cold_args, include_directories: inc, dependencies: web_deps),
  dependencies: web_deps)
