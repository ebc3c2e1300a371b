fuse3_dep = dependency('fuse3')
# The simulator compiles these two lists too, with a scripted kernel in the place of kernel/.
dfuse_cold_files = files(
  'ending.c', 'start/kernel_features.c', 'loss.c', 'start/mount.c', 'place.c', 'pressure.c', 'snapshots/catalog.c', 'snapshots/dirs.c',
  'snapshots/listing.c', 'snapshots/permit.c', 'start/inherited.c', 'start/mountpoint.c', 'start/options.c', 'start/servers.c',
  'takeover/crash.c', 'takeover/keeper.c', 'takeover/repeat.c', 'takeover/replace.c', 'takeover/resume.c', 'takeover/save.c',
  'takeover/locks.c', 'takeover/reserve.c', 'takeover/standby.c', 'takeover/supervisor.c', 'takeover/verify.c', 'usage.c')
dfuse_warm_files = files(
  'admit.c', 'atime.c', 'bypass/appends.c', 'bypass/bypass.c', 'bypass/files.c', 'bypass/killed.c', 'bypass/memory.c', 'bypass/names.c',
  'bypass/open.c', 'cache.c', 'callers/caller.c', 'callers/charge.c', 'callers/charge_job.c', 'callers/idmap.c', 'calls.c', 'delay.c',
  'delegation.c', 'export.c', 'start/handles.c', 'names/gone.c', 'names/kernel_cache.c', 'names/moved.c', 'names/notify.c', 'names/path_walk.c',
  'names/second_id.c', 'node.c', 'opened.c', 'ops/kept_locks.c', 'ops/locks.c', 'ops/ops_attr.c', 'ops/ops_dir.c', 'ops/ops_io.c',
  'ops/ops_name.c', 'ops/ops_write.c', 'ops/ops_xattr.c', 'ops/protection.c', 'ops/setgid.c', 'ops/sorted_names.c', 'ops/turns.c', 'pages/ahead.c',
  'pages/alias.c', 'pages/coherence.c', 'pages/direct.c', 'pages/exclusive.c', 'pages/failed_write.c', 'pages/flush.c',
  'pages/holes.c', 'pages/interest.c', 'pages/lapse.c', 'pages/mapped_read.c', 'pages/originals.c', 'pages/page_io.c', 'pages/pages.c',
  'pages/parts.c', 'pages/range_set.c', 'pages/reloads.c', 'pages/split_call.c', 'pages/tell.c', 'pages/told.c', 'pages/version.c', 'pages/write_chain.c',
  'pages/size/eof_hole.c', 'pages/size/lower.c', 'pages/size/overtaking.c', 'pages/size/short_load.c', 'pages/size/size.c', 'pages/size/zeroing.c',
  'pages/write_call.c', 'pages/writeback.c', 'renew.c', 'request.c', 'rights.c', 'serve/jobs.c', 'serve/requests.c', 'serve/threads.c',
  'serve/waits.c', 'session.c', 'takeover/journal.c', 'takeover/state.c', 'tend.c', 'visit.c', 'volume.c')
dfuse_cold = static_library('dfuse_cold', dfuse_cold_files, 'main.c', '../../base/os/cgroup.c',
  c_args: cold_args, include_directories: inc,
  dependencies: [fuse3_dep, libdfs_dep, proto_headers_dep])
dfuse = executable('dfuse', dfuse_warm_files, 'kernel/linux.c', 'kernel/threads.c', '../../base/htable.c', '../../base/invariant.c',
  link_whole: dfuse_cold,
  c_args: warm_args,
  include_directories: inc,
  dependencies: [fuse3_dep, libdfs_dep, libduns_dep, libdaos_dep, gurt_dep, proto_headers_dep, dependency('threads'), dependency('uuid')],
  # A successor inherits the old release's LD_LIBRARY_PATH. RPATH comes before that, for the libraries that dfuse itself names.
  link_args: '-Wl,--disable-new-dtags', override_options: ['b_asneeded=false'],
  install: true, install_rpath: bin_rpath)
