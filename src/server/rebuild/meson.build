rebuild_sources = files('catch_apply.c', 'catch_coded.c', 'catch_give.c', 'catch_mend.c', 'catch_parity.c', 'catch_run.c', 'catch_stream.c', 'catch_value.c',
  'source_request.c', 'resync_prepared.c', 'resync_diverged.c', 'resync_fetch.c', 'catch_walk.c',
  'replica_merge.c', 'resync_sources.c', 'resync_discard.c', 'rebuild_source.c', 'rebuild_phases.c', 'rebuild_destination.c', 'position.c')

rebuild_dep = declare_dependency(dependencies: ec_svc_dep,
  link_with: static_library('rebuild', 'rebuild.c', rebuild_sources, c_args: cold_args, dependencies: ec_svc_dep))
