libduns = shared_library('duns', 'duns.c',
  c_args: cold_args,
  include_directories: inc,
  dependencies: [libdaos_dep, libdfs_dep, daos_common_dep, gurt_dep, dependency('uuid')],
  install: true, install_rpath: '$ORIGIN')
libduns_dep = declare_dependency(link_with: libduns, include_directories: inc, dependencies: [libdaos_dep])

test('libduns_exports', find_program('../lib/check_exports.sh'),
  args: [libduns, files('libduns.symbols')], suite: 'dfs')
test('duns', executable('test_duns', 'test_duns.c', 'duns.c', dependencies: dfs_test_dep), suite: 'dfs')
