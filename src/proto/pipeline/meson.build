# The fuzz target over its built-in seeds is an ordinary test; with -Dfuzz=true also the libFuzzer program.
test('fuzz_pipeline_runs', executable('fuzz_pipeline_runs', 'fuzz_pipeline.c',
  c_args: '-DFUZZ_RUNS_MAIN', dependencies: [proto_dep, tests_only]), suite: 'proto')
if get_option('fuzz')
  fuzzers += executable('fuzz_pipeline', 'fuzz_pipeline.c', link_args: fuzz_args, dependencies: proto_dep)
endif
