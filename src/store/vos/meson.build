vos_lib = static_library('vos', 'vos_inspect.c',
  'vos_anchor.c', 'vos_anew.c', 'vos_apply.c', 'vos_array.c', 'vos_cache.c', 'vos_change.c', 'vos_common.c', 'vos_cont.c',
  'vos_csum.c', 'vos_discard.c', 'vos_hold.c', 'vos_dtx.c', 'vos_dtx_list.c', 'vos_dtx_rec.c', 'vos_fetch.c',
  'vos_fetch_csum.c', 'vos_fetch_unreadable.c', 'vos_fold.c', 'vos_hist.c',
  'vos_early.c', 'vos_ids.c', 'vos_intent.c', 'vos_key.c', 'vos_list.c', 'vos_merge.c', 'vos_merge_plan.c', 'vos_merge_data.c',
  'vos_opid.c', 'vos_order.c',
  'vos_pool.c', 'vos_punch.c', 'vos_query.c', 'vos_reclaim.c', 'vos_refusal.c', 'vos_repair.c', 'vos_scrub.c', 'vos_trim.c',
  'vos_trim_value.c', 'vos_aggregate.c', 'vos_trim_hist.c',
  'vos_scan.c', 'vos_ts.c', 'vos_tx.c',
  'vos_update.c', 'vos_update_commit.c', 'vos_update_csum.c', 'vos_update_write.c', 'vos_value.c', 'vos_ver.c', 'vos_verify.c',
  'vos_visible.c',
  include_directories: inc, dependencies: [store_low_dep, dependency('uuid')])
vos_dep = declare_dependency(link_with: vos_lib, include_directories: inc,
  dependencies: [store_low_dep, dependency('uuid')])

subdir('model')

test('vos', executable('test_vos', 'test_vos.c', 'test_vos_values.c', 'test_vos_listing.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_dtx', executable('test_vos_dtx', 'test_vos_dtx.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_cuts', executable('test_vos_cuts', 'test_vos_cuts.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_early', executable('test_vos_early', 'test_vos_early.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_conc', executable('test_vos_conc', 'test_vos_conc.c', include_directories: inc,
  dependencies: [vos_model_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_hist', executable('test_vos_hist', 'test_vos_hist.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_hold', executable('test_vos_hold', 'test_vos_hold.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_csum', executable('test_vos_csum', 'test_vos_csum.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_repair', executable('test_vos_repair', 'test_vos_repair.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_damage', executable('test_vos_damage', 'test_vos_damage.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_anew', executable('test_vos_anew', 'test_vos_anew.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_full', executable('test_vos_full', 'test_vos_full.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_merge', executable('test_vos_merge', 'test_vos_merge.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
test('vos_inspect', executable('test_vos_inspect', 'test_vos_inspect.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
