# Storage: devices, encryption, log, heap, tree and space make store_low_dep, on which vos builds.
store_low_src = []
store_cold_src = []
store_tests = {}
foreach d : ['dev', 'crypt', 'wal', 'budget', 'heap', 'tree', 'space']
  subdir(d)
endforeach
store_low_cold = static_library('store_low_cold', store_cold_src,
  c_args: cold_args, include_directories: inc, dependencies: [runtime_dep, crypto_dep, dependency('blkid'), dependency('uuid')])
store_low_lib = static_library('store_low', store_low_src,
  link_whole: store_low_cold,
  c_args: hot_args,
  include_directories: inc, dependencies: [runtime_dep, crypto_dep, dependency('blkid'), dependency('uuid')])
store_low_dep = declare_dependency(link_with: store_low_lib,
  include_directories: inc, dependencies: [runtime_dep, dependency('uuid')])
foreach name, srcs : store_tests
  program = executable('test_' + name, srcs, include_directories: inc, dependencies: [store_low_dep, cmocka_dep])
  test(name, program, suite: 'store', timeout: 120)
  if name in ['dev', 'block', 'crypt']
    test(name + '_io_threads', program, env: ['DAOS_IO_URING=0'], suite: 'store', timeout: 120)
  endif
  if name.startswith('heap') or name == 'data'
    test(name + '_large_pages', program, env: [large_pages, 'DAOS_TEST_BRIEF=1'], suite: ['store', 'full', 'bulk'], timeout: 120)
  endif
endforeach
subdir('vos')
