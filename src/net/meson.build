# GnuTLS, libfabric and rdma-core are loaded when first used, so only their headers are needed here.
gnutls_headers_dep = dependency('gnutls').partial_dependency(compile_args: true, includes: true)
openssl_crypto_dep = dependency('libcrypto')
dl_dep = cc.find_library('dl', required: false)

net_src = files(
  'fabric/absent.c',
  'fabric/cxi_key.c',
  'fabric/fabric.c',
  'fabric/fabric_tcp.c',
  'fabric/ip.c',
  'fabric/ofi_address.c',
  'fabric/tcp_bound.c',
  'fabric/tcp_conn.c',
  'fabric/tcp_identity.c',
  'fabric/tcp_mem.c',
  'fabric/tcp_rma.c',
  'fabric/tcp_ring.c',
  'fabric/tcp_rx.c',
  'fabric/tcp_sock.c',
  'fabric/tcp_tx.c',
  'fabric/tls/tcp_tls.c',
  'fabric/tls/tls_batch.c',
  'fabric/tls/tls_handshake.c',
  'fabric/tls/tls_record.c',
  'fabric/tls/tls_rx.c',
  'fabric/tls/tls_tx.c',
  'rpc/key.c',
  'rpc/rpc_ahead.c',
  'rpc/rpc_bulk.c',
  'rpc/rpc_call.c',
  'rpc/rpc_credit.c',
  'rpc/rpc_ep.c',
  'rpc/rpc_parts.c',
  'rpc/rpc_peer.c',
  'rpc/rpc_serve.c',
  'rpc/rpc_alive.c',
  'rpc/rpc_trust.c',
  'rpc/wire.c',
)
libfabric_dep = disabler()
verbs_dep = disabler()
fabric_deps = []
if have['libfabric']
  libfabric_dep = dependency('libfabric').partial_dependency(compile_args: true, includes: true)
  fabric_deps += libfabric_dep
  net_src += files(
    'fabric/fabric_ofi.c',
    'fabric/ofi_cxi.c',
    'fabric/ofi_provider.c',
  )
endif
if have['verbs']
  verbs_dep = dependency('librdmacm').partial_dependency(compile_args: true, includes: true)
  fabric_deps += verbs_dep
  net_src += files(
    'fabric/verbs/verbs_conn.c',
    'fabric/verbs/verbs_ep.c',
    'fabric/verbs/verbs_events.c',
    'fabric/verbs/verbs_io.c',
    'fabric/verbs/verbs_mem.c',
    'fabric/verbs/verbs_net.c',
    'fabric/verbs/verbs_peer.c',
    'fabric/verbs/verbs_place.c',
    'fabric/verbs/verbs_wire.c',
  )
endif
configure_file(output: 'fabrics_built.h',
  configuration: {'HAVE_LIBFABRIC': have['libfabric'].to_int(), 'HAVE_VERBS': have['verbs'].to_int()})
net_lib = static_library('net', net_src,
  include_directories: inc,
  dependencies: [runtime_dep, fabric_deps, gnutls_headers_dep, openssl_crypto_dep],
  pic: true)
net_dep = declare_dependency(
  link_with: net_lib,
  include_directories: inc,
  dependencies: [runtime_dep, dl_dep, openssl_crypto_dep])


test('rpc_sim',
  executable('test_rpc_sim', 'rpc/test_rpc_sim.c', dependencies: [net_dep, cmocka_dep]),
  suite: 'sim')
test('fabric_tcp',
  executable('test_tcp', 'fabric/test_tcp.c', dependencies: [net_dep, cmocka_dep]),
  suite: 'net')
test('fabric_tls',
  executable('test_tls', 'fabric/tls/test_tls.c', link_args: '-Wl,--wrap=connect',
    dependencies: [net_dep, cmocka_dep, dependency('libssl')]),
  suite: 'net')
test('fabric_tls_records',
  executable('test_tls_records', 'fabric/tls/test_tls_records.c', dependencies: [net_dep, cmocka_dep]),
  suite: 'net')
foreach name : ['rpc_many', 'rpc_credit', 'rpc_trust']
  test(name, executable('test_' + name, 'rpc/test_@0@.c'.format(name), dependencies: [net_dep, cmocka_dep]), suite: 'net')
endforeach
test('rpc_wire',
  executable('test_wire', 'rpc/test_wire.c', dependencies: [net_dep, cmocka_dep]),
  suite: 'net')

test_rpc_fabric = executable('test_rpc_fabric', 'rpc/test_rpc_fabric.c',
  dependencies: [net_dep, cmocka_dep])
test('rpc_local', test_rpc_fabric, suite: 'net', timeout: 120)
test('rpc_tcp', test_rpc_fabric, env: ['TEST_NO_LOCAL=1'], suite: 'net', timeout: 120)
if have['libfabric']
  test('rpc_libfabric', test_rpc_fabric, env: ['TEST_PROVIDER=net'], suite: 'net', timeout: 120)
endif
test('fabric_cxi',
  executable('test_cxi', 'fabric/test_cxi.c', link_args: '-Wl,--wrap=dlopen', export_dynamic: true,
    dependencies: [net_dep, libfabric_dep, cmocka_dep]),
  suite: 'net')

# Without an adapter it tests only the codec. tests/vm runs the rest.
test('fabric_verbs',
  executable('test_verbs', 'fabric/verbs/test_verbs.c', dependencies: [net_dep, verbs_dep, cmocka_dep]),
  suite: 'net')
