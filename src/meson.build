# Every module in the order of the layers: a folder may use those above it in this list only.
modules = [
  'base',
  'runtime',
  'store',
  'net',
  'proto',
  'cluster',
  'client',
  'toolkit',
  'server',
  'posix',
  's3',
  'mover',
  'cli',
  'csi',
]
foreach m : modules
  if m != 'store' or have['server']
    subdir(m)
  endif
endforeach
