# Power failure at every write of a scenario.
vos_crash = executable('test_vos_crash', 'test_vos_crash.c', include_directories: [inc, include_directories('../..')],
  dependencies: [vos_model_dep, cmocka_dep])
test('vos_crash', vos_crash, suite: ['crash', 'bulk', 'full'], timeout: 600, priority: 10)
test('vos_crash_encrypted', vos_crash, args: '--encrypt', suite: ['crash', 'bulk', 'full'], timeout: 900, priority: 10)

crash_points = executable('test_crash_points', 'crash.c', 'crash_disk.c', 'crash_replay.c',
  'crash_faults.c', 'crash_scenarios.c', 'crash_search.c', 'crash_txn.c',
  include_directories: [inc, include_directories('../..')], dependencies: vos_model_dep)
foreach s : ['mixed', 'scm', 'history', 'punches', 'aggregate', 'checkpoint', 'wrap', 'burst', 'full', 'full_scm',
  'destroy', 'txns', 'slots', 'compact', 'index']
  test('crash_points_' + s, crash_points, args: s, env: unperturbed,
    suite: s in ['mixed', 'aggregate', 'wrap', 'txns', 'index'] ? 'crash' : ['crash', 'full'], timeout: 900, priority: 10)
endforeach
test('crash_points_zeros', crash_points, args: ['zeros', '--states', get_option('b_sanitize') == 'none' ? '2500' : '300'],
  env: unperturbed, suite: ['crash', 'full'], timeout: 900, priority: 10)
test('crash_points_encrypted', crash_points, args: ['--encrypt', 'wrap', '--states', '150'], env: unperturbed, suite: ['crash', 'full'], timeout: 900)
test('crash_points_encrypted_all', crash_points, args: ['--encrypt', '--states', '500'], env: unperturbed,
  suite: ['crash', 'full'], timeout: 900, priority: 10)
test('faults_encrypted', crash_points, args: ['--encrypt', '--faults', 'brief'], suite: ['crash', 'full'], timeout: 900, priority: 10)
# One allocation or disk operation fails; one bit is wrong.
test('faults', crash_points, args: ['--faults', 'brief'], suite: ['crash', 'full'], timeout: 900, priority: 10)
test('fault_places', crash_points, args: ['--places'], suite: ['crash', 'full'], timeout: 900, priority: 10)
test('flips', executable('test_flips', 'test_flips.c', 'crash_disk.c', 'crash_replay.c',
  include_directories: [inc, include_directories('../..')], dependencies: vos_model_dep),
  suite: ['crash', 'full'], timeout: 900, priority: 10)
