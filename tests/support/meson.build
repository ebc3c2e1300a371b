# What several test programs need; links everything but the executables.
if is_variable('engine_dep')
  cluster_lib = static_library('test_cluster', 'cluster.c',
    include_directories: [inc, include_directories('..')],
    dependencies: [engine_dep, client_dep, tests_only])
  cluster_dep = declare_dependency(
    link_with: cluster_lib,
    include_directories: [inc, include_directories('..')],
    dependencies: [engine_dep, client_dep, tests_only])
endif

# Scenarios of the public API. tests/client runs them against a fake system, tests/api against real engines.
client_scenes_lib = static_library('client_scenes', 'scenes.c',
  include_directories: [inc, include_directories('..')],
  dependencies: [gurt_dep, daos_common_dep, cmocka_dep])
