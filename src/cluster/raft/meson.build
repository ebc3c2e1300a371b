raft_pkg = dependency('raft')
# What the installed release has: see rlib.h.
raft_args = []
foreach feature, expression : {
  'TRIBOOL': 'raft_tribool_true',
  'IO_MESSAGE_NAMES': 'RAFT_IO_TIMEOUT_NOW',
  'COMMITTED_INDEX': 'r->configuration_committed_index',
  'COMMITTED_CONF': 'r->configuration_committed',
  'REQUEST_QUEUE': 'r->legacy.requests',
  'PENDING_SNAPSHOT': 'r->snapshot.pending',
  'PUBLIC_LOG': 'r->log.entries',
  'CAPACITY': 'r->capacity_threshold',
}
  if cc.compiles('#include <raft.h>\nint f(struct raft *r) { return sizeof(@0@); }'.format(expression),
      dependencies: raft_pkg, name: 'libraft: ' + expression)
    raft_args += '-DRLIB_HAS_' + feature
  endif
endforeach
raft_lib_dep = declare_dependency(dependencies: raft_pkg, compile_args: raft_args)

raft_lib = static_library('cluster_raft',
  'rheap.c', 'rlib.c', 'rlog.c', 'rlog_replay.c', 'rlog_snap.c', 'rcodec.c', 'rnode.c', 'rnode_conf.c', 'rnode_deliver.c', 'rnode_handover.c', 'rnode_io.c', 'rnode_net.c',
  'rnode_offline.c',
  c_args: cold_args,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, store_low_dep, net_dep, proto_dep, raft_lib_dep])

raft_dep = declare_dependency(
  link_with: raft_lib,
  include_directories: inc,
  dependencies: [base_dep, runtime_dep, store_low_dep, net_dep, proto_dep, raft_lib_dep])

foreach name : ['rlog', 'rcodec', 'rnode']
  test(name, executable('test_' + name, 'test_@0@.c'.format(name), dependencies: [raft_dep, cmocka_dep]), suite: 'raft')
endforeach
