subdir('pool')
subdir('props')
subdir('acl')
subdir('deploy')
subdir('dmg')
subdir('metrics')
subdir('scripts')
subdir('self_test')
if have['server']
  subdir('local')
endif
subdir('site')
subdir('daos')
