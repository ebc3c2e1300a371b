# Every module in the order of the layers: a folder may use those above it in this list only.
modules = [
  'base',
  'runtime',
  'store',
  'net',
  'proto',
  'cluster',
  'client',
  'server',
  'posix',
  's3',
  'cli',
]
foreach m : modules
  if fs.exists(m / 'meson.build')
    subdir(m)
  endif
endforeach
