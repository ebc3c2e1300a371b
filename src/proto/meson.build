protoc_c = [find_program('protoc'), '--plugin=protoc-gen-c=' + find_program('protoc-gen-c').full_path()]
protobuf_c_dep = dependency('libprotobuf-c')
if protobuf_c_dep.version().version_compare('< 1.4')
  protoc_c = [find_program('protoc-c-1.3.sh'), '@OUTPUT1@', protoc_c]
endif

# Control messages: .proto files to protobuf-c code; included as "proto/NAME.pb-c.h".
proto_gen = []
proto_gen_headers = []
foreach name : ['mgmt', 'engine', 'agent', 'transfer', 'bench', 'metrics', 'health', 'recovery', 'quota', 'relay', 'share', 'delegs', 'history', 'undelete']
  gen = custom_target('proto_' + name,
    input: 'messages' / name + '.proto',
    output: [name + '.pb-c.c', name + '.pb-c.h'],
    command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@/messages', '--c_out=@OUTDIR@', '@INPUT@'])
  proto_gen += gen
  proto_gen_headers += gen[1]
endforeach

# For code that includes a generated header, but links none of the generated code.
proto_headers_dep = declare_dependency(sources: proto_gen_headers, dependencies: protobuf_c_dep.partial_dependency(compile_args: true))

# Generated code is compiled apart: our warnings are not for it.
proto_gen_lib = static_library('proto_gen', proto_gen,
  include_directories: inc,
  dependencies: protobuf_c_dep,
  c_args: ['-w', cold_args],
  pic: true)

proto_lib = static_library('proto', 'object/obj_proto.c', 'object/obj_groups.c', 'object/wide_proto.c', 'object/window_proto.c', 'object/use_proto.c', 'object/reserve_proto.c', 'object/lock_proto.c', 'deleg_proto.c', 'object/dtx_proto.c', 'object/ec_proto.c', 'object/tx_proto.c', 'object/catch_proto.c', 'security/capability.c',
  'security/credential.c', 'feature.c', 'metrics/load.c', 'metrics/metrics_pages.c', 'metrics/op_stats.c', 'security/senders.c', 'object/diff_proto.c', 'object/multi_get.c', 'object/multi_size.c', proto_gen_headers,
  'pipeline/filter_decode.c', 'pipeline/filter_eval.c', 'pipeline/pipeline_proto.c',
  include_directories: inc,
  dependencies: [base_dep, protobuf_c_dep, openssl_crypto_dep, dependency('threads')],
  pic: true)

proto_dep = declare_dependency(
  link_with: [proto_lib, proto_gen_lib],
  include_directories: inc,
  sources: proto_gen_headers,
  dependencies: [base_dep, net_dep, protobuf_c_dep, openssl_crypto_dep])

foreach name : ['obj_proto', 'ec_proto', 'obj_groups', 'wide_proto', 'dtx_proto', 'tx_proto']
  test(name, executable('test_' + name, 'object/tests/test_@0@.c'.format(name), dependencies: [proto_dep, cmocka_dep]), suite: 'proto')
endforeach
test('op_stats', executable('test_op_stats', 'metrics/test_op_stats.c',
  dependencies: [proto_dep, cmocka_dep]), suite: 'proto')
test('metrics_pages', executable('test_metrics_pages', 'metrics/test_metrics_pages.c', dependencies: [proto_dep, cmocka_dep]),
  args: files('opcodes.h'), suite: 'proto')
test('senders', executable('test_senders', 'security/test_senders.c', dependencies: [proto_dep, cmocka_dep]),
  args: files('opcodes.h'), suite: 'proto')
test('capability', executable('test_capability', 'security/test_capability.c',
  dependencies: [proto_dep, cmocka_dep]), suite: 'proto')
