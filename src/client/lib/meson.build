# The client as a static library (for programs that are part of the system and for tests) and as
# libdaos.
client_sources = files(
  '../array/array.c',
  '../array/array_end.c',
  '../array/array_abandon.c',
  '../array/array_holes.c',
  '../array/merge.c',
  '../array/array_io.c',
  '../array/ordered.c',
  '../array/array_punch.c',
  '../array/array_size.c',
  '../array/listed.c',
  '../cont/cont.c',
  '../cont/session.c',
  '../core/client.c',
  '../core/clock.c',
  '../core/closing.c',
  '../core/ctx.c',
  '../core/handle.c',
  '../core/locks.c',
  '../event/event.c',
  '../event/job.c',
  '../kv/kv.c',
  '../metrics/counts.c',
  '../object/obj.c',
  '../object/obj_alias.c',
  '../object/ec/obj_ec.c',
  '../object/ec/obj_ec_delta.c',
  '../object/ec/obj_ec_fetch.c',
  '../object/ec/obj_ec_lost.c',
  '../object/ec/obj_ec_single.c',
  '../object/obj_gone.c',
  '../object/wide/obj_groups.c',
  '../object/obj_list.c',
  '../object/obj_dir.c', '../object/obj_position.c',
  '../object/obj_punch.c',
  '../object/obj_query.c',
  '../object/obj_rpc.c',
  '../object/wide/obj_spread.c',
  '../object/wide/obj_summary.c',
  '../object/obj_csum.c',
  '../object/obj_rw.c',
  '../object/obj_rw_call.c',
  '../object/sharing/obj_lock.c',
  '../object/obj_moved.c',
  '../object/caller.c', '../object/receipt.c',
  '../object/sharing/obj_use.c',
  '../object/sharing/obj_deleg.c',
  '../object/sharing/obj_grant.c',
  '../object/narrow.c',
  '../object/oid.c',
  '../object/crowding.c',
  '../pool/fills.c',
  '../object/sharing/reservation.c',
  '../object/sgl.c',
  '../pipeline/run.c',
  '../pool/gone.c',
  '../pool/pool.c',
  '../tx/tx.c',
  '../tx/tx_commit.c',
  '../tx/window.c',
  '../tx/tx_exists.c',
  '../tx/tx_fetch.c',
  '../tx/tx_list.c',
  '../tx/tx_log.c',
  '../tx/tx_query.c',
  '../tx/tx_rw.c',
  '../tx/tx_short.c',
  '../tx/tx_snap.c',
  'health.c',
  'init.c',
  'mgmt.c',
  'nosys.c',
  'probe.c',
  'task.c')

client_deps = [client_core_dep, map_dep, proto_dep, net_dep, runtime_dep, base_dep, daos_common_dep,
  gurt_dep, dependency('threads'), dependency('uuid')]

client_cold = static_library('client_cold',
  '../cont/cont_meta.c', '../cont/cont_snap.c', '../cont/adopt.c', '../cont/share.c', '../core/agent.c', '../core/prop_msg.c',
  '../metrics/counts_csv.c', '../metrics/counts_file.c', '../object/whole/aggregate.c', '../object/whole/diff.c', '../object/obj_verify.c', '../object/multi/multi_get.c', '../object/multi/multi_size.c', '../object/multi/source.c',
  '../object/obj_walk.c', '../object/whole/losses.c', '../object/whole/oit.c', '../object/whole/rollback.c', '../object/whole/rollback_space.c', '../object/whole/unnamed.c', '../pipeline/compile.c',
  '../pool/attr.c', '../pool/pool_query.c', '../pool/relay.c', '../pool/resume.c', '../quota/quota.c',
  '../pool/ask.c', '../undelete/undelete.c',
  c_args: cold_args, include_directories: inc, dependencies: client_deps)
client_lib = static_library('client', client_sources,
  link_whole: client_cold,
  c_args: warm_args,
  include_directories: inc,
  dependencies: client_deps,
  pic: true)
client_dep = declare_dependency(
  link_with: client_lib,
  include_directories: inc,
  dependencies: client_deps)

private_symbols = find_program('private_symbols.sh')

daos_versions = custom_target(input: 'libdaos.symbols', output: 'libdaos.map', command: [private_symbols, '@INPUT@'], capture: true)
# Only what the public headers declare is exported. Never unloaded: threads keep destructors in it.
libdaos = shared_library('daos',
  version: '2.8.0',
  soversion: '2',
  link_args: ['-Wl,-z,nodelete', '-Wl,--version-script=' + daos_versions.full_path()], link_depends: daos_versions,
  include_directories: inc,
  link_whole: client_lib,
  dependencies: client_deps,
  install: true,
  install_rpath: '$ORIGIN')
libdaos_dep = declare_dependency(
  link_with: libdaos,
  include_directories: inc,
  dependencies: [daos_common_dep, gurt_dep, dependency('uuid')])

# pydaos reads which libdaos.so.* to load.
configure_file(
  input: 'API_VERSION.in',
  output: 'API_VERSION',
  configuration: {'VERSION': '2.8.0'},
  install: true,
  install_dir: get_option('libdir') / 'daos')

test('handle', executable('test_handle', '../core/test_handle.c',
  dependencies: [client_dep, cmocka_dep]), suite: 'client')
test('sgl', executable('test_sgl', '../object/test_sgl.c',
  dependencies: [client_dep, cmocka_dep]), suite: 'client')

test('libdaos_exports', find_program('check_exports.sh'),
  args: [libdaos, files('libdaos.symbols')], suite: 'client')
