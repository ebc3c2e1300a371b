shared_module('pwritev2', 'pwritev2.c', build_by_default: false)

if host_machine.cpu_family() == 'aarch64' and '-mbranch-protection=standard' in get_option('c_args') and meson.is_cross_build()
  test('co_guarded', executable('test_co_guarded', 'guarded_start.S', '../../src/runtime/tests/test_co.c',
    link_args: ['-nostartfiles', '-fuse-ld=bfd', '-Wl,-z,force-bti'], dependencies: [runtime_dep, dependency('cmocka')]), suite: 'runtime')
endif
