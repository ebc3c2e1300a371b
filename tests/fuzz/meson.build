# Damaged files of the store; as an ordinary test, and with -Dfuzz=true as a libFuzzer program.
fuzz_store_src = files('fuzz_store.c', 'fuzz_damage.c', 'fuzz_use.c',
  '../crash/crash_disk.c', '../crash/crash_replay.c')
test('fuzz_store', executable('fuzz_store_runs', fuzz_store_src, 'fuzz_runs.c',
  c_args: ['-DFUZZ_RUNS_MAIN', '-DFUZZ_RUNS=3000'],
  include_directories: [inc, include_directories('../..')], dependencies: vos_model_dep),
  suite: 'crash', timeout: 900, priority: 10)
# Control messages, changed, sent to a live system in the simulator.
fuzz_control_src = files('fuzz_control.c', 'fuzz_msg.c')
test('fuzz_control', executable('fuzz_control_runs', fuzz_control_src, 'fuzz_runs.c',
  c_args: ['-DFUZZ_RUNS_MAIN', '-DFUZZ_RUNS=500'],
  include_directories: [inc, include_directories('../..')], dependencies: sim_cluster_dep),
  suite: 'sim', timeout: 900, priority: 10)
if get_option('fuzz')
  fuzzers += executable('fuzz_control', fuzz_control_src, link_args: fuzz_args,
    include_directories: [inc, include_directories('../..')], dependencies: sim_cluster_dep)
  fuzzers += executable('fuzz_store', fuzz_store_src, link_args: fuzz_args,
    include_directories: [inc, include_directories('../..')], dependencies: vos_model_dep)
endif
subdir('modules')
subdir('parsers')
