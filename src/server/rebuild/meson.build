# Resync, rebuild and repair. They keep their state in struct dtx_svc, so they are part of the library of ../dtx.
rebuild_sources = files('catch_apply.c', 'catch_coded.c', 'catch_give.c', 'catch_mend.c', 'catch_run.c', 'catch_ask.c', 'catch_stale.c', 'catch_diverged.c', 'catch_fetch.c', 'catch_walk.c',
  'catch_undo.c', 'move_gate.c', 'move_loss.c', 'move_offer.c', 'move_run.c', 'move_take.c', 'position.c')
