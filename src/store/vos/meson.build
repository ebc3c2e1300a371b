vos_cold = static_library('vos_cold',
  'vos_copied.c', 'io/vos_diff.c', 'io/vos_fetch_unreadable.c', 'integrity/vos_anew.c', 'integrity/vos_inspect.c',
  'integrity/vos_repair.c', 'integrity/vos_stamp.c', 'integrity/vos_verify.c', 'usage/vos_strays.c',
  c_args: cold_args, include_directories: inc, dependencies: store_low_dep)
vos_lib = static_library('vos', 'vos_cont.c', 'vos_pool.c', 'vos_tx.c',
  'index/vos_array.c', 'index/vos_cache.c', 'index/vos_carry.c', 'index/vos_changed.c', 'index/vos_early.c', 'index/vos_fold.c', 'index/vos_hist.c',
  'index/vos_key.c', 'index/vos_modified.c', 'index/vos_pair.c', 'index/vos_value.c', 'index/vos_ver.c', 'index/vos_visible.c',
  'io/vos_anchor.c', 'io/vos_change.c', 'io/vos_fetch.c', 'io/vos_fetch_csum.c',
  'io/vos_list.c', 'io/vos_patch.c', 'io/vos_peek.c', 'io/vos_punch.c', 'io/vos_query.c', 'io/vos_scan.c', 'io/vos_update.c', 'io/vos_update_commit.c',
  'io/vos_staged.c', 'io/vos_update_csum.c', 'io/vos_update_stream.c', 'io/vos_update_write.c',
  'dtx/vos_apply.c', 'dtx/vos_dtx.c', 'dtx/vos_dtx_list.c', 'dtx/vos_dtx_rec.c', 'dtx/vos_ids.c', 'dtx/vos_intent.c',
  'dtx/vos_check.c', 'dtx/vos_opid.c', 'dtx/vos_order.c', 'dtx/vos_refusal.c', 'dtx/vos_slot.c', 'dtx/vos_ts.c',
  'aggregate/vos_aggregate.c', 'aggregate/vos_hold.c', 'aggregate/vos_merge.c',
  'aggregate/vos_merge_data.c', 'aggregate/vos_merge_plan.c', 'aggregate/vos_reclaim.c', 'aggregate/vos_trim.c',
  'aggregate/vos_trim_hist.c', 'aggregate/vos_trim_saved.c', 'aggregate/vos_trim_value.c',
  'aggregate/vos_compact.c', 'aggregate/vos_move.c',
  'integrity/vos_common.c', 'integrity/vos_csum.c',
  'integrity/vos_scrub.c',
  'usage/vos_charge.c', 'usage/vos_usage.c',
  link_whole: vos_cold,
  c_args: hot_args,
  include_directories: inc, dependencies: [store_low_dep, dependency('uuid')])
vos_dep = declare_dependency(link_with: vos_lib, include_directories: inc,
  dependencies: [store_low_dep, dependency('uuid')])

test('vos', executable('test_vos', 'test_vos.c', 'io/test_vos_values.c', 'io/test_vos_listing.c', include_directories: inc,
  dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
foreach source : ['test_vos_budget.c', 'test_vos_closed.c', 'test_vos_full.c', 'test_vos_grow.c', 'test_vos_tiers.c', 'aggregate/test_vos_compact.c',
    'aggregate/test_vos_hold.c', 'aggregate/test_vos_merge.c', 'dtx/test_vos_cuts.c', 'dtx/test_vos_dtx.c', 'dtx/test_vos_slot.c',
    'index/test_vos_changed.c', 'index/test_vos_early.c', 'index/test_vos_hist.c', 'integrity/test_vos_anew.c', 'integrity/test_vos_csum.c',
    'integrity/test_vos_damage.c', 'integrity/test_vos_inspect.c', 'integrity/test_vos_repair.c', 'integrity/test_vos_stamp.c',
    'io/test_vos_patch.c', 'usage/test_vos_usage.c']
  test(fs.stem(source).substring(5), executable(fs.stem(source), source, dependencies: [vos_dep, cmocka_dep]),
    suite: source == 'test_vos_grow.c' ? ['store', 'full'] : 'store', timeout: 120)
endforeach
test('vos_passes', executable('test_vos_passes', 'io/test_vos_passes.c', include_directories: inc,
  link_args: '-Wl,--wrap=crc32_iscsi', dependencies: [vos_dep, cmocka_dep]), suite: 'store', timeout: 120)
