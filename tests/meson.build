foreach m : ['doubles/store/vos/model', 'support', 'client', 'sim', 'model', 'crash', 'soak', 'fuzz', 'cluster', 'api', 'formats']
  if fs.exists(m / 'meson.build')
    subdir(m)
  endif
endforeach
subdir('arm')
test('check_results', find_program('runner/test_results.sh'), suite: 'runner')
test('check_interrupt', find_program('runner/test_interrupt.sh'), suite: 'runner')
test('check_verdict', find_program('runner/test_verdict.py'), suite: 'runner',
  args: executable('cmocka_endings', 'runner/endings.c', dependencies: cmocka_dep))
test('check_refusals', find_program('runner/test_refusals.sh'), suite: 'runner',
  args: [test_sim_storm, test_sim_heal, crash_points])
test('package_sources', find_program('install/test_sources.sh'), suite: 'runner',
  args: [meson.project_source_root(), meson.project_build_root()])
