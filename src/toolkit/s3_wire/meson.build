s3_wire_deps = [base_dep, curl_dep, dependency('expat')]
s3_wire_lib = static_library('s3_wire', 'chunked.c', 'digest.c', 'sigv2.c', 'sigv4.c', 'text.c', 'xml.c',
  c_args: warm_args,
  dependencies: s3_wire_deps)
s3_wire_dep = declare_dependency(link_with: s3_wire_lib, dependencies: s3_wire_deps)

test('s3_wire', executable('test_s3_wire', 'test_wire.c', dependencies: [s3_wire_dep, cmocka_dep]), suite: 's3')
