foreach m : ['mgmt', 'pool', 'cont', 'quota', 'rebuild', 'dtx', 'ec', 'object', 'engine', 'topo', 'control', 'agent',
    'vos_dump']
  if fs.exists(m / 'meson.build')
    subdir(m)
  endif
endforeach
