# libgurt: general helpers of the public interface. Depends on nothing else of the project.
gurt_sources = files(
  'hash_fn.c',
  'hash_handle.c',
  'hash_table.c',
  'heap.c',
  'hlc.c',
  'mem.c',
  'misc.c',
  'slab.c')

gurt_deps = [dependency('yaml-0.1'), dependency('threads'), dependency('uuid'), cc.find_library('m')]

gurt_cold = static_library('gurt_cold',
  'env.c', 'errno.c', 'fault.c', 'log.c', 'rank_list.c', 'signal.c', 'telemetry.c',
  c_args: cold_args, include_directories: inc, dependencies: gurt_deps)
# Everything public is marked in the headers; the rest is hidden.
libgurt = shared_library(
  'gurt', gurt_sources,
  version: '4.9.0',
  soversion: '4',
  link_whole: gurt_cold,
  include_directories: inc,
  dependencies: gurt_deps,
  install: true)

gurt_dep = declare_dependency(
  link_with: libgurt,
  include_directories: inc,
  dependencies: gurt_deps)

foreach t : ['containers', 'fault', 'gurt', 'hash_table', 'log']
  test('gurt_' + t,
    executable('test_gurt_' + t, 'test_' + t + '.c', dependencies: [gurt_dep, cmocka_dep]),
    suite: 'gurt')
endforeach

# test_exports LIBRARY FILE; other libraries use it for their own check.
test_exports = executable('test_exports', 'test_exports.c',
  include_directories: inc,
  dependencies: [cc.find_library('dl'), tests_only])
test('gurt_exports', test_exports, args: ['libgurt', libgurt], suite: 'gurt')
