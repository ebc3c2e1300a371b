# Tables and pure functions that also the static parts of the client use. They depend on nothing.
common_tables = static_library(
  'common_tables',
  files('acl_eval.c', 'oclass.c', 'prop_desc.c', 'schedule_text.c'),
  c_args: warm_args,
  include_directories: inc,
  pic: true)

daos_common_cold = static_library('daos_common_cold',
  'acl.c', 'acl_principal.c', 'acl_text.c', 'cmd_parser.c', 'prop.c',
  c_args: cold_args, include_directories: inc, dependencies: gurt_dep)
# libdaos_common: properties, access control lists, the task engine. Its name carries no version.
libdaos_common = shared_library(
  'daos_common',
  files('misc.c', 'tse.c'),
  link_whole: daos_common_cold,
  c_args: warm_args,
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
