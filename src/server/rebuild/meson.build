rebuild_sources = files('catch_apply.c', 'catch_coded.c', 'catch_give.c', 'catch_mend.c', 'catch_run.c', 'catch_ask.c', 'catch_stale.c', 'catch_diverged.c', 'catch_fetch.c', 'catch_walk.c',
  'catch_merge.c', 'catch_undo.c', 'move_offer.c', 'move_run.c', 'move_take.c', 'position.c')

rebuild_dep = declare_dependency(dependencies: ec_svc_dep,
  link_with: static_library('rebuild', 'rebuild.c', rebuild_sources, c_args: cold_args, dependencies: ec_svc_dep))
