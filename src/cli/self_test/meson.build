# It has the client built in, so that libdaos need not export its RPC layer.
self_test = executable('self_test', 'main.c', 'measure.c', c_args: cold_args, dependencies: [client_dep, client_cmdline_dep],
  install: true, install_rpath: bin_rpath)
