s3_wire_deps = [base_dep, dependency('expat')]
s3_wire_lib = static_library('s3_wire', 'wire/chunked.c', 'wire/digest.c', 'wire/sigv4.c', 'wire/text.c', 'wire/xml.c',
  dependencies: s3_wire_deps)
s3_wire_dep = declare_dependency(link_with: s3_wire_lib, dependencies: s3_wire_deps)

executable('daos_s3', 'main.c',
  'files/buckets.c', 'files/listing.c', 'files/objects.c', 'files/paths.c', 'files/staging.c', 'files/uploads.c',
  'http/auth.c', 'http/body.c', 'http/faults.c', 'http/metrics.c', 'http/reply.c', 'http/server.c',
  'ops/bucket.c', 'ops/delete.c', 'ops/get.c', 'ops/list.c', 'ops/metadata.c', 'ops/multipart.c', 'ops/put.c', 'ops/route.c',
  dependencies: [s3_wire_dep, s3_keys_dep, client_cmdline_dep, libdfs_dep, dependency('libmicrohttpd'), dependency('uuid')],
  install: true, install_rpath: '$ORIGIN/../lib64')

test('s3_wire', executable('test_s3_wire', 'wire/test_wire.c', dependencies: [s3_wire_dep, cmocka_dep]), suite: 's3')
# The fuzz target's body as an ordinary test over the kept corpus; with -Dfuzz=true also the libFuzzer program.
test('fuzz_s3_wire_corpus',
  executable('fuzz_s3_wire_corpus', 'wire/fuzz_s3_wire.c', c_args: '-DFUZZ_CORPUS_MAIN', dependencies: [s3_wire_dep, tests_only]),
  args: [meson.current_source_dir() / 'wire/corpus'], suite: 's3')
if get_option('fuzz')
  fuzzers += executable('fuzz_s3_wire', 'wire/fuzz_s3_wire.c', link_args: fuzz_args, dependencies: s3_wire_dep)
endif
