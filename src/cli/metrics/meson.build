daos_metrics = executable('daos_metrics', 'main.c', c_args: cold_args, include_directories: inc, dependencies: client_metrics_dep,
  install: true, install_rpath: bin_rpath)
