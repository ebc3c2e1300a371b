# Tables and pure functions that also the static parts of the client use. They depend on nothing.
common_tables = static_library(
  'common_tables',
  files('acl_eval.c', 'oclass.c', 'prop_desc.c', 'schedule_text.c'),
  include_directories: inc,
  pic: true)

# libdaos_common: properties, access control lists, the task engine. Its name carries no version.
libdaos_common = shared_library(
  'daos_common',
  files('acl.c', 'acl_principal.c', 'acl_text.c', 'cmd_parser.c', 'misc.c', 'prop.c', 'tse.c'),
  include_directories: inc,
  link_with: common_tables,
  dependencies: gurt_dep,
  install_rpath: '$ORIGIN',
  install: true)

daos_common_dep = declare_dependency(
  link_with: [libdaos_common, common_tables],
  include_directories: inc,
  dependencies: gurt_dep)

foreach t : ['acl', 'oclass', 'prop', 'tse']
  test('common_' + t,
    executable('test_common_' + t, 'test_' + t + '.c',
      dependencies: [daos_common_dep, cmocka_dep]),
    suite: 'common')
endforeach
test('common_exports', test_exports, args: ['libdaos_common', libdaos_common], suite: 'common')
