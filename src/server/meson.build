foreach m : ['mgmt', 'pool', 'cont', 'quota', 'share', 'dtx', 'ec', 'rebuild', 'object', 'engine', 'topo', 'control', 'agent',
    'vos_dump']
  if have['server'] or m in ['topo', 'agent']
    subdir(m)
  endif
endforeach
