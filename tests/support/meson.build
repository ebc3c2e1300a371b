# Scenarios of the public API. tests/client runs them against a fake system, tests/api against real engines.
client_scenes_lib = static_library('client_scenes', 'scenes.c',
  include_directories: [inc, include_directories('..')],
  dependencies: [gurt_dep, daos_common_dep, cmocka_dep])
