foreach m : ['support', 'client', 'sim', 'model', 'crash', 'soak', 'fuzz', 'cluster', 'api', 'formats']
  if fs.exists(m / 'meson.build')
    subdir(m)
  endif
endforeach
subdir('arm')
