foreach m : ['doubles/store/vos/model', 'support', 'client', 'sim', 'model', 'crash', 'soak', 'fuzz', 'cluster', 'api', 'formats']
  if fs.exists(m / 'meson.build')
    subdir(m)
  endif
endforeach
subdir('arm')
test('check_results', find_program('runner/test_results.sh'), suite: 'runner')
