foreach m : ['support', 'client', 'sim', 'crash', 'soak', 'fuzz', 'cluster', 'api', 'formats']
  if fs.exists(m / 'meson.build')
    subdir(m)
  endif
endforeach
subdir('arm')
