foreach m : ['gurt', 'cart', 'common', 'control', 'cmdline', 'health', 'quota', 'metrics', 'core', 'event', 'pool', 'cont', 'object', 'array', 'kv', 'lib', 'dfs', 'duns', 'pydaos']
  if fs.exists(m / 'meson.build')
    subdir(m)
  endif
endforeach
