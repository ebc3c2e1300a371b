s3_wire_deps = [base_dep, dependency('expat')]
s3_wire_lib = static_library('s3_wire', 'chunked.c', 'digest.c', 'sigv2.c', 'sigv4.c', 'text.c', 'xml.c',
  c_args: warm_args,
  dependencies: s3_wire_deps)
s3_wire_dep = declare_dependency(link_with: s3_wire_lib, dependencies: s3_wire_deps)

test('s3_wire', executable('test_s3_wire', 'test_wire.c', dependencies: [s3_wire_dep, cmocka_dep]), suite: 's3')
# The fuzz target's body as an ordinary test over the kept corpus; with -Dfuzz=true also the libFuzzer program.
test('fuzz_s3_wire_corpus',
  executable('fuzz_s3_wire_corpus', 'fuzz_s3_wire.c', c_args: '-DFUZZ_CORPUS_MAIN', dependencies: [s3_wire_dep, tests_only]),
  args: [meson.current_source_dir() / 'corpus'], suite: 's3')
if get_option('fuzz')
  fuzzers += executable('fuzz_s3_wire', 'fuzz_s3_wire.c', link_args: fuzz_args, dependencies: s3_wire_dep)
endif
