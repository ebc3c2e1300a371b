vos_dump = executable('vos_dump', 'main.c', 'dump.c', 'text.c', 'list.c', 'verify.c', 'space.c', 'usage.c', 'wal.c',
  c_args: cold_args,
  include_directories: inc,
  dependencies: [client_cmdline_dep, superblock_dep, vos_dep, runtime_dep, base_dep],
  install: true)
test('vos_dump', find_program('test_files.sh'), args: [vos_dump, files('../../../tests/formats/samples/1/files.tar.xz')], suite: 'server')
