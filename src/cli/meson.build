# The tools; daos needs the client libraries.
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
if is_variable('libdaos_dep') and is_variable('libdfs_dep')
  subdir('daos')
endif
