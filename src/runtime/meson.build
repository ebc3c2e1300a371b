threads_dep = dependency('threads')

runtime_src = files(
  'answers.c',
  'co.c',
  'co_share.c',
  'co_stack.c',
  'co_switch.c',
  'env.c',
  'fair.c',
  'io_thread.c',
  'pinnable.c',
  'system_clock.c',
  'timer.c',
  'watch.c',
  'workers.c',
  'xs.c',
)
# Only the store uses io_uring.
uring_dep = []
uring_tests = []
if have['server']
  uring_dep = dependency('liburing')
  uring_tests = ['sim', 'uring']
  runtime_src += files('uring.c')
endif
runtime_lib = static_library('runtime', runtime_src,
  include_directories: inc,
  dependencies: [base_dep, uring_dep, threads_dep],
  pic: true)
runtime_dep = declare_dependency(
  link_with: runtime_lib,
  include_directories: inc,
  dependencies: [base_dep, uring_dep, threads_dep])

foreach t : ['answers', 'co', 'co_share', 'fair', 'io_thread', 'mail_model', 'workers', 'xs'] + uring_tests
  test(t,
    executable('test_' + t, 'tests/test_' + t + '.c',
      dependencies: [runtime_dep, cmocka_dep]),
    suite: 'runtime')
endforeach

# the portable switch, too
test('co_ucontext',
  executable('test_co_ucontext', 'tests/test_co.c', sim_source, runtime_src,
    c_args: '-DCO_FORCE_UCONTEXT',
    include_directories: inc,
    dependencies: [base_dep, uring_dep, threads_dep, cmocka_dep]),
  suite: 'runtime')
