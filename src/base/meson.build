isal_dep = dependency('libisal')
crypto_dep = dependency('libcrypto')
xxhash_dep = dependency('libxxhash').partial_dependency(compile_args: true, includes: true)

configure_file(input: 'release.h.in', output: 'release.h', configuration: {'VERSION': meson.project_version()})

base_src = files(
  'bytes.c',
  'os/cgroup.c',
  'os/cores.c',
  'codec.c',
  'coding/aes_gcm.c',
  'coding/base64.c',
  'coding/crc.c',
  'coding/csum.c',
  'coding/ec.c',
  'err.c',
  'os/file_access.c',
  'os/file_sync.c',
  'hash.c',
  'htable.c',
  'invariant.c',
  'iov.c',
  'log.c',
  'log_file.c',
  'log_recent.c',
  'mem.c',
  'coding/stripe.c',
  'os/text_file.c',
  'os/vmem.c',
)
base_lib = static_library('base', base_src,
  c_args: hot_args,
  include_directories: inc,
  dependencies: [isal_dep, crypto_dep, xxhash_dep, dependency('threads')],
  pic: true)
base_dep = declare_dependency(
  link_with: base_lib,
  include_directories: inc,
  dependencies: [isal_dep, crypto_dep, dependency('threads')])

foreach t : ['codec', 'csum', 'ec', 'file_access', 'log', 'util']
  test(t,
    executable('test_base_' + t, 'tests/test_' + t + '.c',
      dependencies: [base_dep, cmocka_dep]),
    suite: 'base')
endforeach

large_pages = 'DAOS_TEST_PAGE_SIZE=65536'
test_vmem = executable('test_base_vmem', 'tests/test_vmem.c', dependencies: [base_dep, cmocka_dep])
test('vmem', test_vmem, suite: 'base')
test('vmem_large_pages', test_vmem, env: large_pages, suite: 'base')
