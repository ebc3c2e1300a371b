duns_versions = custom_target(input: 'libduns.symbols', output: 'libduns.map', command: [private_symbols, '@INPUT@'], capture: true)
libduns = shared_library('duns', 'duns.c', 'place.c',
  c_args: cold_args,
  link_args: '-Wl,--version-script=' + duns_versions.full_path(), link_depends: duns_versions,
  include_directories: inc,
  dependencies: [libdaos_dep, libdfs_dep, daos_common_dep, gurt_dep, dependency('uuid')],
  install: true, install_rpath: '$ORIGIN')
libduns_dep = declare_dependency(link_with: libduns, include_directories: inc, dependencies: [libdaos_dep])

test('libduns_exports', find_program('../lib/check_exports.sh'),
  args: [libduns, files('libduns.symbols')], suite: 'dfs')
test('duns', executable('test_duns', 'test_duns.c', 'duns.c', 'place.c', dependencies: dfs_test_dep), suite: 'dfs')
