rebuild_sources = files('catch_apply.c', 'catch_coded.c', 'catch_give.c', 'catch_mend.c', 'catch_run.c', 'resync_ask.c', 'resync_stale.c', 'resync_diverged.c', 'resync_fetch.c', 'catch_walk.c',
  'catch_merge.c', 'resync_sources.c', 'resync_undo.c', 'move_offer.c', 'move_run.c', 'move_take.c', 'position.c')

rebuild_dep = declare_dependency(dependencies: ec_svc_dep,
  link_with: static_library('rebuild', 'rebuild.c', rebuild_sources, c_args: cold_args, dependencies: ec_svc_dep))
