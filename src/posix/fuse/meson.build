fuse3_dep = dependency('fuse3')
dfuse_cold = static_library('dfuse_cold',
  'main.c', 'ending.c', 'start/inherited.c', 'kernel_features.c', 'loss.c', 'mount.c', 'place.c', 'pressure.c', 'usage.c', '../../base/os/cgroup.c', 'takeover/crash.c', 'takeover/keeper.c', 'takeover/repeat.c', 'takeover/replace.c', 'takeover/resume.c',
  'takeover/save.c', 'takeover/standby.c', 'takeover/supervisor.c', 'takeover/verify.c', 'snapshots/catalog.c', 'snapshots/dirs.c', 'snapshots/listing.c', 'snapshots/permit.c',
  'start/mountpoint.c', 'start/options.c', 'start/servers.c',
  c_args: cold_args, include_directories: inc,
  dependencies: [fuse3_dep, libdfs_dep, proto_headers_dep])
dfuse = executable('dfuse', 'bypass/bypass.c', 'bypass/files.c', 'bypass/names.c', 'bypass/open.c', 'cache.c', 'callers/caller.c', 'delay.c',
  'handles.c', 'ops/kept_locks.c', 'ops/locks.c', 'node.c', 'opened.c', 'names/notify.c', 'ops/ops_attr.c', 'ops/ops_dir.c', 'ops/ops_io.c', 'ops/ops_write.c',
  'ops/ops_name.c', 'ops/ops_xattr.c', 'names/kernel_cache.c', 'names/gone.c', 'names/second_id.c', 'names/moved.c', 'renew.c', 'delegation.c', 'serve/jobs.c', 'serve/requests.c', 'serve/threads.c', 'serve/waits.c', 'calls.c', 'request.c', 'rights.c', 'admit.c', 'session.c', 'ops/setgid.c', 'ops/sorted_names.c', 'ops/protection.c', 'tend.c', 'visit.c', 'volume.c',
  'export.c', 'pages/ahead.c', 'pages/alias.c', 'pages/coherence.c', 'pages/failed_write.c', 'pages/flush.c', 'pages/holes.c', 'pages/interest.c', 'pages/range_set.c', 'pages/eof_hole.c', 'pages/lower.c', 'pages/mapped_read.c', 'pages/pages.c', 'pages/size.c', 'pages/page_io.c', 'pages/parts.c', 'pages/split_call.c',
  'pages/zeroing.c', 'pages/direct.c', 'pages/exclusive.c', 'pages/originals.c', 'pages/tell.c', 'pages/told.c', 'pages/write_call.c', 'pages/write_chain.c', 'pages/writeback.c', '../../base/htable.c', '../../base/invariant.c',
  'takeover/journal.c', 'takeover/state.c',
  'atime.c', 'bypass/appends.c', 'bypass/killed.c', 'bypass/memory.c', 'callers/charge.c', 'callers/charge_job.c', 'callers/idmap.c', 'names/path_walk.c',
  link_whole: dfuse_cold,
  c_args: warm_args,
  include_directories: inc,
  dependencies: [fuse3_dep, libdfs_dep, libduns_dep, libdaos_dep, gurt_dep, proto_headers_dep, dependency('threads'), dependency('uuid')],
  # A successor inherits the old release's LD_LIBRARY_PATH. RPATH comes before that, for the libraries that dfuse itself names.
  link_args: '-Wl,--disable-new-dtags', override_options: ['b_asneeded=false'],
  install: true, install_rpath: bin_rpath)
