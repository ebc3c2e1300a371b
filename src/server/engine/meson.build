superblock_lib = static_library('superblock', 'storage/superblock.c', c_args: cold_args, include_directories: inc,
  dependencies: [base_dep, runtime_dep, store_low_dep, proto_dep, dependency('uuid')], pic: true)
superblock_dep = declare_dependency(link_with: superblock_lib, include_directories: inc,
  dependencies: [base_dep, runtime_dep, store_low_dep, proto_dep, dependency('uuid')])

mirror_dep = declare_dependency(dependencies: mgmt_dep,
  link_with: static_library('mirror', 'storage/mirror_file.c', c_args: cold_args, include_directories: inc, dependencies: mgmt_dep, pic: true))

engine_lib = static_library('engine',
  'engine.c', 'life.c', 'machine.c', 'maps.c', 'objects.c', 'clock.c', 'conversion.c', 'recovery/copy.c', 'recovery/marks.c', 'recovery/vetting.c', 'recovery/outdated.c', 'handover.c', 'heard.c', 'heartbeat.c', 'health.c', 'checks.c', 'storage/devices.c', 'storage/keys.c', 'storage/mirror.c', 'ask.c', 'ctl.c', 'probe.c', 'reach.c', 'relay.c', 'metrics.c', 'snap.c', 'storage/stamps.c', 'storage/unopened.c', 'target.c', 'top.c', 'aggregate.c', 'backlog.c', 'scrub.c', 'usage.c',
  'bench/bench.c', 'bench/load.c', 'bench/scratch.c',
  c_args: cold_args,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, net_dep, proto_dep, client_core_dep, obj_svc_dep, rebuild_dep, mgmt_dep,
    superblock_dep, mirror_dep],
  pic: true)
engine_dep = declare_dependency(
  link_with: engine_lib,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, net_dep, proto_dep, client_core_dep, obj_svc_dep, rebuild_dep, mgmt_dep,
    superblock_dep, mirror_dep])

executable('daos_engine', 'main.c',
  c_args: cold_args,
  dependencies: engine_dep,
  install: true)

test('superblock', executable('test_superblock', 'tests/test_superblock.c',
  dependencies: [superblock_dep, cmocka_dep]), suite: 'server')
test('mirror', executable('test_mirror', 'tests/test_mirror.c', include_directories: inc,
  dependencies: [mirror_dep, superblock_dep, cmocka_dep]), env: {'MIRROR_SAMPLE': meson.project_source_root() / 'tests/formats/recovery/mirror'}, suite: 'server')
test('engine', executable('test_engine', 'tests/test_engine.c', 'tests/test_engine_io.c', 'tests/test_engine_pools.c',
  'tests/test_engine_scrub.c', 'tests/test_engine_start.c', 'tests/test_engine_lost.c', 'tests/test_engine_backlog.c', 'tests/engine_testing.c',
  dependencies: [engine_dep, cmocka_dep]), suite: 'server', timeout: 120)
test('deleg_table', executable('test_deleg_table', '../object/delegation/test_table.c',
  dependencies: [engine_dep, cmocka_dep]), suite: 'server')
test('catch_walk', executable('test_catch_walk', '../rebuild/test_catch_walk.c',
  dependencies: [engine_dep, cmocka_dep]), suite: 'server')
test('loss_outcome', executable('test_loss_outcome', '../dtx/test_loss_outcome.c', map_testing_source,
  link_args: '-Wl,--wrap=place_group', dependencies: [engine_dep, cmocka_dep]), suite: 'server')
test('machine', executable('test_machine', 'tests/test_machine.c', 'machine.c', '../../base/os/cgroup.c', include_directories: inc,
  dependencies: cmocka_dep), suite: 'server')
