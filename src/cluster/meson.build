subdir('map')
if have['server']
  subdir('raft')
  subdir('rdb')
endif
