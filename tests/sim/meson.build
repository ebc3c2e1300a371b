# The whole system in one process on virtual time, network and disks.
sim_cluster_lib = static_library('sim_cluster', 'harness/admin.c', 'harness/cluster.c', 'harness/constants.c', 'harness/drives.c', 'harness/findings.c', 'harness/seeds.c',
  'harness/service.c', 'harness/storage.c', 'harness/stores.c', 'harness/stub.c', c_args: searching_args,
  include_directories: inc,
  dependencies: [engine_dep, client_dep, cmocka_dep])
# The names of opcodes for traces: rows made of the one list that there is.
opc_names = custom_target('opc_names',
  input: files('../../src/proto/opcodes.h'), output: 'opc_names.inc', capture: true,
  command: [find_program('sed'), '-n', '-f', files('harness/trace/opc_names.sed'), '@INPUT@'])
# What many scenarios share. The linker takes only the files that a program uses.
sim_shared_lib = static_library('sim_shared',
  'harness/nodes.c', 'harness/traffic.c', 'scenarios/delegation/host.c', 'workloads/stripes.c', 'workloads/workload.c',
  'harness/trace/trace.c', 'harness/trace/trace_filter.c', 'harness/trace/trace_msg.c', opc_names,
  include_directories: [inc, include_directories('harness', 'workloads')],
  dependencies: [engine_dep, client_dep, cmocka_dep])
sim_cluster_dep = declare_dependency(
  link_with: [sim_cluster_lib, sim_shared_lib],
  include_directories: [inc, include_directories('..', 'harness', 'workloads')],
  dependencies: [engine_dep, client_dep, cmocka_dep])

sim_plain = get_option('b_sanitize') == 'none'
long_run = {'MALLOC_PERTURB_': '0'} # the same as unperturbed, for a dictionary
foreach name, file : {'mgmt': 'test_mgmt.c', 'mgmt_limits': 'test_limits.c', 'mgmt_upgrade': 'test_upgrade.c'}
  test(name, executable('test_' + name, 'scenarios/mgmt' / file, dependencies: sim_cluster_dep), suite: 'mgmt')
endforeach
test('sim_cluster',
  executable('test_sim_cluster', 'scenarios/test_cluster.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'sanitized'], timeout: sim_plain ? 600 : 1200, priority: 10)
test('sim_away',
  executable('test_sim_away', 'scenarios/test_away.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test('sim_disks',
  executable('test_sim_disks', 'scenarios/test_disks.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test('sim_pool_query',
  executable('test_sim_pool_query', 'scenarios/test_pool_query.c', dependencies: [sim_cluster_dep, gurt_dep]),
  env: unperturbed, suite: 'sim', timeout: 300)
test('sim_devices',
  executable('test_sim_devices', 'scenarios/test_devices.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200)
test_sim_busy = executable('test_sim_busy', 'scenarios/fair/test_busy.c', 'scenarios/fair/jobs.c', dependencies: sim_cluster_dep)
test('sim_busy_shared', test_sim_busy, args: 'shared-drive', env: unperturbed, suite: ['sim', 'full'], timeout: 600)
test('sim_busy', test_sim_busy, args: ['reads', 'slow', 'slow-unprotected'],
  env: unperturbed, suite: ['sim', 'full'], timeout: 300)
test_sim_fair = executable('test_sim_fair', 'scenarios/fair/test_fair.c', 'scenarios/fair/jobs.c', dependencies: sim_cluster_dep)
test('sim_fair_checkpoints', test_sim_fair, args: ['one-log', 'checkpoints', 'pages-beside-log'], env: [unperturbed, 'SIM_RUNS=24'], suite: ['sim', 'full', 'bulk'], timeout: 600)
test('sim_fair', test_sim_fair, env: unperturbed, suite: ['sim', 'full'], timeout: 600)
test_sim_rebuild_share = executable('test_sim_rebuild_share', 'scenarios/fair/test_rebuild_share.c', 'scenarios/fair/jobs.c', dependencies: sim_cluster_dep)
test('sim_rebuild_share', test_sim_rebuild_share, args: 'usual', env: unperturbed, suite: ['sim', 'full'], timeout: 600)
test('sim_rebuild_share_all', test_sim_rebuild_share, env: unperturbed, suite: ['sim', 'full'], timeout: 600)
test_sim_limits = executable('test_sim_limits', 'scenarios/fair/test_limits.c', 'scenarios/fair/jobs.c', dependencies: sim_cluster_dep)
test('sim_limits', test_sim_limits, env: unperturbed, suite: ['sim', 'full'], timeout: 600)
test('sim_limits_storms', test_sim_limits, args: 'storm', env: long_run + {'SIM_RUNS': sim_plain ? '50' : '4'},
  suite: ['sim', 'full'], timeout: 1200)
test('sim_limits_storms_many', test_sim_limits, args: 'storm', env: long_run + {'SIM_FIRST': '51', 'SIM_RUNS': sim_plain ? '250' : '4'},
  suite: ['sim', 'long'], timeout: 1200)
test('sim_survival', executable('test_sim_survival', 'scenarios/test_survival.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 300 : 1200)
test_sim_heal = executable('test_sim_heal', 'scenarios/heal/test_heal.c', 'scenarios/heal/site.c', 'scenarios/heal/space.c', 'scenarios/heal/groups.c',
  'scenarios/heal/bypass.c', 'scenarios/heal/alarms.c', 'scenarios/heal/waits.c', 'scenarios/heal/refill.c', 'scenarios/heal/exclusion.c', 'scenarios/heal/removal.c',
  dependencies: sim_cluster_dep)
test('sim_heal', test_sim_heal, env: [unperturbed, 'SIM_FIRST=34', 'SIM_RUNS=1'], suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200)
# The scenes in which the service judges, forecasts and plans the most, for the red zones of its arenas.
test('sim_heal_service', test_sim_heal, args: ['removal-renews', 'removed-ranks', 'even-limit', 'rack-off', 'drain-warns', 'drain-overflows', 'extension-lacks',
  'full-replaced', 'fullest-replaced', 'left-empty', 'taken-back', 'not-taken-back', 'one-stays-off', 'flapping', 'roomless'],
  env: [unperturbed, 'SIM_RUNS=2'], suite: ['sim', 'full', 'sanitized'], timeout: 1200)
test('sim_heal_variants', test_sim_heal, env: long_run + {'SIM_RUNS': sim_plain ? '16' : '4'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_heal_new_seeds', test_sim_heal, env: long_run + {'SIM_FIRST': 'random', 'SIM_RUNS': sim_plain ? '40' : '1'}, suite: ['sim', 'long'], timeout: 3600)
if sim_plain
  test('sim_year', executable('test_sim_year', 'scenarios/heal/test_year.c', dependencies: sim_cluster_dep),
    env: long_run + {'SIM_FIRST': 'random'}, suite: ['sim', 'long'], timeout: 3600)
endif
test_sim_pairs = executable('test_sim_pairs', 'scenarios/pairs/test_pairs.c', 'scenarios/pairs/model.c', 'scenarios/pairs/operator.c',
  dependencies: sim_cluster_dep)
test('sim_pairs', test_sim_pairs, env: unperturbed, suite: 'sim', timeout: sim_plain ? 120 : 600)
test('sim_pairs_last_copy', test_sim_pairs, args: ['stopped', 'disk-lost'], env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_pairs_rebuilt', test_sim_pairs, args: ['rebuilt', 'disk-lost', 'disk-lost'], env: unperturbed, suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_pairs_rebuilt_many', test_sim_pairs, args: ['rebuilt'], env: long_run + {'SIM_RUNS': sim_plain ? '288' : '8'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_pairs_spread', test_sim_pairs, args: ['spread'], env: long_run + {'SIM_RUNS': sim_plain ? '144' : '4'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_pairs_late_maps', test_sim_pairs, args: ['late-maps', 'stopped', 'disk-lost'], env: {'SIM_RUNS': sim_plain ? '100' : '4'}, suite: ['sim', 'full'], timeout: 900)
test('sim_pairs_copying', test_sim_pairs, args: ['copying', 'drive-dies', 'reverted'], env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_pairs_copying_many', test_sim_pairs, args: ['copying'], env: long_run + {'SIM_RUNS': sim_plain ? '576' : '8'}, suite: ['sim', 'long'], timeout: 3600)
foreach mode, faults : {'plain': ['file-lost', 'crashed'], 'third-stopped': ['restarted', 'reverted'], 'third-lost': ['restarted', 'reverted']}
  test('sim_pairs_' + mode.underscorify(), test_sim_pairs, args: [mode, faults], env: {'SIM_RUNS': sim_plain ? '40' : '4'}, suite: ['sim', 'full'], timeout: 600)
endforeach
test('sim_pairs_waiting_copy', test_sim_pairs, args: ['third-lost', 'cut-off', 'disk-lost'], env: {'SIM_RUNS': sim_plain ? '100' : '4'}, suite: ['sim', 'full'], timeout: 600)
test('sim_pairs_abandoned_fold', test_sim_pairs, args: ['third-lost', 'severed', 'file-lost'], env: {'SIM_RUNS': sim_plain ? '200' : '4'}, suite: ['sim', 'full'], timeout: 900)
test('sim_pairs_down_twice', test_sim_pairs, args: ['third-stopped', 'severed', 'reverted'], env: long_run + {'SIM_RUNS': sim_plain ? '432' : '4'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_pairs_new_seeds', test_sim_pairs, env: long_run + {'SIM_FIRST': 'random', 'SIM_RUNS': sim_plain ? '144' : '2'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_pairs_third_many', test_sim_pairs, args: ['third-stopped'], env: long_run + {'SIM_RUNS': sim_plain ? '1008' : '8'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_corrupt', executable('test_sim_corrupt', 'scenarios/pairs/test_corrupt.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_unrepaired', executable('test_sim_unrepaired', 'scenarios/pairs/test_unrepaired.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_pairs_many', test_sim_pairs, env: long_run + {'SIM_RUNS': sim_plain ? '1008' : '16'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_reach', executable('test_sim_reach', 'scenarios/test_reach.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200)
test('sim_shared', executable('test_sim_shared', 'scenarios/test_shared.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200)
test('sim_leases',
  executable('test_sim_leases', 'scenarios/test_leases.c', dependencies: [sim_cluster_dep, agent_lease_dep]),
  suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_revoke', executable('test_sim_revoke', 'scenarios/test_revoke.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_metadata', executable('test_sim_metadata', 'scenarios/test_metadata.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test('sim_groups', executable('test_sim_groups', 'scenarios/test_groups.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test_sim_wide = executable('test_sim_wide', 'scenarios/scale/test_wide.c', dependencies: sim_cluster_dep)
test('sim_wide', test_sim_wide, suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 120 : 600, priority: 10)
test('sim_wide_many', test_sim_wide, env: {'SIM_FIRST': '3', 'SIM_RUNS': '30'}, suite: ['sim', 'full'], timeout: 1200)
test('sim_failed_write', executable('test_sim_failed_write', 'scenarios/scale/test_failed_write.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: 600)
test_sim_interrupted = executable('test_sim_interrupted', 'scenarios/scale/test_interrupted.c', dependencies: sim_cluster_dep)
test('sim_interrupted', test_sim_interrupted, suite: ['sim', 'full'], timeout: 600)
test('sim_interrupted_many', test_sim_interrupted, env: {'SIM_FIRST': '3', 'SIM_RUNS': '76'}, suite: ['sim', 'full'], timeout: 3000)
foreach name : ['deaths', 'races', 'room', 'costs']
  program = executable('test_sim_long_writes_' + name, 'scenarios/long_writes/test_@0@.c'.format(name), dependencies: sim_cluster_dep)
  test('sim_long_writes_' + name, program, suite: ['sim'] + (name in ['races', 'room'] ? ['full'] : []), timeout: 600)
  test('sim_long_writes_@0@_many'.format(name), program, env: {'SIM_FIRST': '3', 'SIM_RUNS': '76'}, suite: ['sim', 'full'], timeout: 3000)
endforeach
test('sim_rewritten', executable('test_sim_rewritten', 'scenarios/scale/test_rewritten.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: 600)
test('sim_small_punch', executable('test_sim_small_punch', 'scenarios/scale/test_small_punch.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: 600)
test('sim_streams', executable('test_sim_streams', 'scenarios/scale/test_streams.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: 600)
test('sim_costs', executable('test_sim_costs', 'scenarios/scale/test_costs.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: 600)
test_sim_credit = executable('test_sim_credit', 'scenarios/scale/test_credit.c', dependencies: sim_cluster_dep)
test('sim_credit', test_sim_credit, args: ['trips'], suite: 'sim')
test('sim_credit_crowd', test_sim_credit, args: ['crowd'], env: unperturbed, suite: ['sim', 'full', 'bulk'], timeout: 600)
test('sim_direct', executable('test_sim_direct', 'scenarios/test_direct.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600, priority: 10)
test('sim_csum', executable('test_sim_csum', 'scenarios/test_csum.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test('sim_ec', executable('test_sim_ec', 'scenarios/test_ec.c', dependencies: sim_cluster_dep),
  suite: 'sim', timeout: sim_plain ? 300 : 1200, priority: 10)
test('sim_classes', executable('test_sim_classes', 'scenarios/test_classes.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600, priority: 10)
test_sim_ec_values = executable('test_sim_ec_values', 'scenarios/test_ec_values.c', c_args: searching_args, dependencies: sim_cluster_dep)
test('sim_ec_values', test_sim_ec_values, args: ['values', 'cells', 'waiting', 'repairs'],
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 20)
test('sim_ec_combs', test_sim_ec_values, args: ['combs'],
  env: unperturbed, suite: ['sim', 'bulk', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test_sim_ec_space = executable('test_sim_ec_space', 'scenarios/test_ec_space.c', dependencies: sim_cluster_dep)
test('sim_ec_space', test_sim_ec_space, args: ['hasty', 'stalled', 'many', 'restarted', 'hurried', 'uneven', 'unpinned'],
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test('sim_ec_filled', test_sim_ec_space, args: ['full', 'short', 'kept', 'over', 'paced', 'burst'],
  env: unperturbed, suite: ['sim', 'bulk', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test_sim_ec_short = executable('test_sim_ec_short', 'scenarios/test_ec_short.c', c_args: searching_args, dependencies: sim_cluster_dep)
test('sim_ec_short', test_sim_ec_short, env: unperturbed, suite: ['sim', 'full'], timeout: 600)
test('sim_ec_short_new_seeds', test_sim_ec_short, args: 'random', env: long_run + {'SIM_FIRST': 'random', 'SIM_RUNS': sim_plain ? '100' : '4'},
  suite: ['sim', 'long'], timeout: 3600)
test_sim_ec_patch = executable('test_sim_ec_patch', 'scenarios/scale/test_ec_patch.c', dependencies: sim_cluster_dep)
test('sim_ec_patch', test_sim_ec_patch, args: 'random', env: unperturbed, suite: 'sim', timeout: 600)
test('sim_ec_patch_costs', test_sim_ec_patch, args: ['cheap', 'bounded'], env: unperturbed, suite: ['sim', 'full'], timeout: 600)
test('sim_ec_patch_seeds', test_sim_ec_patch, args: 'random', env: long_run + {'SIM_FIRST': '2', 'SIM_RUNS': sim_plain ? '24' : '3'},
  suite: ['sim', 'full'], timeout: 600)
test('sim_ec_patch_new_seeds', test_sim_ec_patch, args: 'random', env: long_run + {'SIM_FIRST': 'random', 'SIM_RUNS': sim_plain ? '100' : '4'},
  suite: ['sim', 'long'], timeout: 3600)
test('sim_ec_away',
  executable('test_sim_ec_away', 'workloads/load_ec.c', 'harness/shapes.c', 'scenarios/test_ec_away.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test('sim_ec_index',
  executable('test_sim_ec_index', 'workloads/load_ec.c', 'harness/shapes.c', 'scenarios/test_ec_index.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test('sim_full', executable('test_sim_full', 'scenarios/test_full.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600, priority: 10)
test('sim_schedule', executable('test_sim_schedule', 'scenarios/snapshots/test_schedule.c', dependencies: sim_cluster_dep),
  suite: 'sim', timeout: sim_plain ? 120 : 600)
test_sim_undelete = executable('test_sim_undelete', 'scenarios/mistakes/test_undelete.c', dependencies: sim_cluster_dep)
test('sim_undelete', test_sim_undelete, env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_undelete_many', test_sim_undelete, env: long_run + {'SIM_RUNS': '30'}, suite: ['sim', 'full', 'bulk'], timeout: 1200)
test_sim_resume = executable('test_sim_resume', 'scenarios/scale/test_resume.c', dependencies: sim_cluster_dep)
test('sim_resume', test_sim_resume, args: 'resync', env: [unperturbed, 'SIM_RUNS=2'], suite: ['sim', 'full'], timeout: 600)
test('sim_resume_all', test_sim_resume, env: unperturbed, suite: ['sim', 'full', 'bulk'], timeout: 1200)
test_sim_resync_cost = executable('test_sim_resync_cost', 'scenarios/scale/test_resync_cost.c', dependencies: sim_cluster_dep)
test('sim_resync_cost', test_sim_resync_cost, args: ['writers', 'containers'], env: unperturbed, suite: ['sim', 'full'], timeout: 600)
test('sim_resync_cost_large', test_sim_resync_cost, args: ['coded', 'large'], env: unperturbed, suite: ['sim', 'full', 'bulk'], timeout: 1200)
test_sim_many = executable('test_sim_many', 'scenarios/scale/test_many.c', dependencies: sim_cluster_dep)
test('sim_many', test_sim_many, env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_many_seeds', test_sim_many, args: ['faults'], env: long_run + {'SIM_RUNS': '30'}, suite: ['sim', 'long'], timeout: 1200)
test('sim_rollback', executable('test_sim_rollback', 'scenarios/snapshots/test_rollback.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: 'sim', timeout: sim_plain ? 120 : 600)
test('sim_rollback_space',
  executable('test_sim_rollback_space', 'scenarios/snapshots/test_rollback_space.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_gone', executable('test_sim_gone', 'scenarios/test_gone.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600, priority: 10)
test('sim_tx_api', executable('test_sim_tx_api', 'scenarios/test_tx_api.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600, priority: 10)
test('sim_scans', executable('test_sim_scans', 'scenarios/test_scans.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600, priority: 10)
test('sim_edges', executable('test_sim_edges', 'scenarios/test_edges.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600, priority: 10)
test('sim_odd', executable('test_sim_odd', 'scenarios/test_odd.c', c_args: searching_args, dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test('sim_verify', executable('test_sim_verify', 'scenarios/test_verify.c', dependencies: sim_cluster_dep),
  suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600, priority: 10)
test('sim_midway', executable('test_sim_midway', 'scenarios/test_midway.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test_sim_moments = executable('test_sim_moments', 'scenarios/moments/test_moments.c', 'scenarios/moments/coded.c', 'scenarios/moments/damage.c', 'scenarios/moments/large.c', 'scenarios/moments/load.c', 'scenarios/moments/move.c',
    'scenarios/moments/memory.c', 'scenarios/moments/missed.c', 'scenarios/moments/order.c', 'scenarios/moments/return.c', 'scenarios/moments/snapshot.c',
    'scenarios/moments/parity.c', 'scenarios/moments/last_parity.c', 'scenarios/moments/partial.c', 'scenarios/moments/size.c', 'scenarios/moments/stage.c',
    'scenarios/moments/clock.c', 'scenarios/moments/coordinator.c', 'scenarios/moments/past.c',
    dependencies: sim_cluster_dep)
test('sim_moments', test_sim_moments, env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
foreach name, program : {'heal': test_sim_heal, 'pairs': test_sim_pairs, 'moments': test_sim_moments}
  test('sim_' + name + '_on_rings', executable('test_sim_' + name + '_on_rings', 'harness/all_on_rings.c',
    objects: program.extract_all_objects(recursive: false), link_args: '-Wl,--wrap=ring_places', dependencies: sim_cluster_dep),
    env: unperturbed, suite: ['sim', 'long'], timeout: 3600)
endforeach
test('sim_overloaded', test_sim_moments, args: 'overloaded', env: unperturbed, suite: ['sim', 'full'], timeout: 1200)
test('sim_starved',
  executable('test_sim_starved', 'scenarios/test_starved.c', 'scenarios/starved_data.c', 'scenarios/starved_mgmt.c', dependencies: sim_cluster_dep),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 300 : 1200, priority: 10)
test('sim_fences', executable('test_sim_fences', 'scenarios/test_fences.c', dependencies: sim_cluster_dep),
  suite: 'sim', timeout: sim_plain ? 120 : 600, priority: 10)

# libdfs on the client in this process
sim_dfs_lib = static_library('sim_dfs', objects: dfs_all_objects)
test_sim_weak_classes = executable('test_sim_weak_classes', 'scenarios/mistakes/test_weak_classes.c', link_with: sim_dfs_lib,
  dependencies: sim_cluster_dep)
test('sim_weak_classes', test_sim_weak_classes, env: unperturbed, suite: 'sim', timeout: sim_plain ? 120 : 600)

test('sim_clocks',
  executable('test_sim_clocks', 'scenarios/test_clocks.c', link_with: sim_dfs_lib,
    dependencies: [sim_cluster_dep, daos_common_dep, gurt_dep]),
  suite: 'sim', timeout: sim_plain ? 120 : 600, priority: 10)

test_sim_racks = executable('test_sim_racks', 'scenarios/scale/test_racks.c', link_with: sim_dfs_lib,
  dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_racks', test_sim_racks, args: ['replicas', 'restarted', 'returned', 'promises'], env: [unperturbed, 'SIM_RUNS=2'], suite: ['sim', 'full'], timeout: 600)
test('sim_racks_lost', test_sim_racks, args: ['nine', 'rebuilt', 'large', 'burnt'], env: unperturbed, suite: ['sim', 'full', 'bulk'], timeout: 1200)
test('sim_racks_marked', test_sim_racks, args: 'marked', env: [unperturbed, 'SIM_RUNS=24'], suite: ['sim', 'full', 'bulk'], timeout: 600)
test_sim_replace = executable('test_sim_replace', 'scenarios/scale/test_replace.c',
  dependencies: [sim_cluster_dep, daos_common_dep, gurt_dep])
test('sim_replace', test_sim_replace, args: ['upgrade', 'refused', 'counted', 'second-engine', 'new-leader'], env: [unperturbed, 'SIM_RUNS=2'], suite: ['sim', 'full'], timeout: 600)
test('sim_replace_small', test_sim_replace, args: ['small', 'rack', 'space', 'tight', 'depleted', 'widened', 'chosen', 'regrown'], env: [unperturbed, 'SIM_RUNS=2'], suite: ['sim', 'full', 'bulk'], timeout: 1200)
test('sim_replace_disturbed', test_sim_replace, args: ['disturbed', 'unequal', 'old-dies'], env: [unperturbed, 'SIM_RUNS=24'], suite: ['sim', 'full', 'bulk'], timeout: 1200)
test('sim_replace_twice', test_sim_replace, args: 'twice', env: unperturbed, suite: ['sim', 'long'], timeout: 3600)
test('sim_files',
  executable('test_sim_files', 'scenarios/test_files.c', link_with: sim_dfs_lib,
    dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep]),
  suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_ec_upkeep',
  executable('test_sim_ec_upkeep', 'scenarios/test_ec_upkeep.c', link_with: sim_dfs_lib,
    dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep]),
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test_sim_sharing = executable('test_sim_sharing', 'scenarios/scale/test_sharing.c', link_with: sim_dfs_lib,
  dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_sharing', test_sim_sharing, env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_sharing_many', test_sim_sharing, args: ['lock_storm', 'orphan_storm'], env: long_run + {'SIM_RUNS': '500'},
  suite: ['sim', 'long'], timeout: 3600)
test_sim_sessions = executable('test_sim_sessions', 'scenarios/test_sessions.c', link_with: sim_dfs_lib,
  dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_sessions', test_sim_sessions, suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_sessions_many', test_sim_sessions, args: ['random_faults'], env: long_run + {'SIM_RUNS': '500'},
  suite: ['sim', 'long'], timeout: 3600)
test_sim_delegs = executable('test_sim_delegs', 'scenarios/delegation/test_delegs.c',
  link_with: sim_dfs_lib,
  dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_delegs', test_sim_delegs, suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_delegs_many', test_sim_delegs, args: ['clients_away', 'engines_away'], env: long_run + {'SIM_RUNS': '100'},
  suite: ['sim', 'long'], timeout: 3600)
test('sim_delegs_stalls', test_sim_delegs, args: 'stalls', suite: ['sim', 'full'], timeout: 600)
test('sim_delegs_stalls_many', test_sim_delegs, args: 'stalls', env: long_run + {'SIM_RUNS': '100'}, suite: ['sim', 'long'], timeout: 3600)
test_sim_failed_job = executable('test_sim_failed_job', 'scenarios/delegation/test_failed_job.c',
  link_with: sim_dfs_lib,
  dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_failed_job', test_sim_failed_job, suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_failed_job_100_nodes', test_sim_failed_job, env: {'SIM_NODES': '100', 'SIM_RANKS': '16'}, suite: ['sim', 'full'], timeout: 600)
test('sim_failed_job_1000_nodes', test_sim_failed_job, env: {'SIM_NODES': '1000', 'SIM_RANKS': '16'}, suite: ['sim', 'long'], timeout: 3600)
test_sim_file_delegs = executable('test_sim_file_delegs', 'scenarios/delegation/test_file_delegs.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_file_delegs', test_sim_file_delegs, suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_file_delegs_many', test_sim_file_delegs, env: long_run + {'SIM_RUNS': '250'}, suite: ['sim', 'long'], timeout: 3600)
test_sim_watches = executable('test_sim_watches', 'scenarios/delegation/test_watches.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_watches', test_sim_watches, suite: ['sim', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_watches_many', test_sim_watches, env: long_run + {'SIM_RUNS': '100'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_watches_1000_nodes', test_sim_watches, args: 'many_nodes', env: {'SIM_NODES': '1000'}, suite: ['sim', 'long'], timeout: 3600)
test_sim_takes = executable('test_sim_takes', 'scenarios/delegation/test_takes.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_takes', test_sim_takes, suite: ['sim', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_takes_many', test_sim_takes, env: long_run + {'SIM_RUNS': '100'}, suite: ['sim', 'long'], timeout: 3600)
# dfuse on a scripted kernel. The harness, libdfs or the servers have functions of these names too.
sim_dfuse_args = ['-O0', '-Ddaos_init=site_daos_init']
foreach name : ['caller_in_group', 'inode_lookup', 'name_slot', 'node_close', 'node_get', 'node_open', 'state_create']
  sim_dfuse_args += '-D@0@=dfuse_@0@'.format(name)
endforeach
sim_dfuse_lib = static_library('sim_dfuse', dfuse_cold_files, dfuse_warm_files, 'scenarios/mount/tasks.c',
  'scenarios/mount/linux/attrs.c', 'scenarios/mount/linux/cache.c', 'scenarios/mount/linux/faults.c',
  'scenarios/mount/linux/file.c', 'scenarios/mount/linux/reads.c', 'scenarios/mount/linux/writes.c',
  'scenarios/mount/memory.c', '../../src/base/os/cgroup.c', objects: libduns.extract_all_objects(recursive: false),
  c_args: sim_dfuse_args, include_directories: inc, dependencies: [fuse3_dep, proto_headers_dep])
test_sim_pages = executable('test_sim_pages', 'scenarios/mount/test_pages.c', 'scenarios/mount/site.c', 'scenarios/mount/steps.c',
  'scenarios/mount/calls.c', 'scenarios/mount/lapses.c', 'scenarios/mount/mappings.c', 'scenarios/mount/passed.c', 'scenarios/mount/shrinking.c', 'scenarios/mount/writebacks.c',
  link_with: [sim_dfuse_lib, sim_dfs_lib], dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep, fuse3_dep])
test('sim_pages', test_sim_pages, env: [unperturbed, 'SIM_FIRST=5', 'SIM_RUNS=4'], suite: 'sim', timeout: sim_plain ? 120 : 600)
test('sim_pages_all_kernels', test_sim_pages, env: [unperturbed, 'SIM_FIRST=9', 'SIM_RUNS=20'], suite: ['sim', 'full'], timeout: 600)
test('sim_pages_many', test_sim_pages, args: ['search_shared_pages', 'search_sizes'], env: long_run + {'SIM_RUNS': '1200'},
  suite: ['sim', 'long'], timeout: 3600)
test_sim_removal = executable('test_sim_removal', 'scenarios/delegation/test_removal.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_removal', test_sim_removal, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_removal_many', test_sim_removal, args: 'races', env: long_run + {'SIM_RUNS': '30'}, suite: ['sim', 'long'], timeout: 3600)
test_sim_paths = executable('test_sim_paths', 'scenarios/delegation/test_paths.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_paths', test_sim_paths, env: {'SIM_RUNS': '3'}, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_paths_many', test_sim_paths, args: 'model', env: long_run + {'SIM_RUNS': '250'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_paths_cache_many', test_sim_paths, args: 'model_with_path_cache', env: long_run + {'SIM_RUNS': '100'}, suite: ['sim', 'long'], timeout: 3600)
test_sim_waits = executable('test_sim_waits', 'scenarios/delegation/test_waits.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_waits', test_sim_waits, suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_waits_many', test_sim_waits, env: long_run + {'SIM_RUNS': '60'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_stat_ahead', executable('test_sim_stat_ahead', 'scenarios/delegation/test_stat_ahead.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep]), suite: 'sim')
test('sim_medium', executable('test_sim_medium', 'scenarios/delegation/test_medium.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep]), suite: ['sim', 'sanitized'])
test_sim_turns = executable('test_sim_turns', 'scenarios/delegation/test_turns.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_turns', test_sim_turns, args: ['turns_are_cheap', 'turns_beside_faults'], env: {'SIM_RUNS': '1'}, suite: 'sim')
test('sim_turns_insisting', test_sim_turns, args: ['reading_turns_are_cheap', 'test_names_held_lock', 'insisting_beside_faults'],
  env: {'SIM_RUNS': '6'}, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_turns_many', test_sim_turns, env: long_run + {'SIM_RUNS': '300'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_cold', executable('test_sim_cold', 'scenarios/delegation/test_cold.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep]), suite: ['sim', 'sanitized'])
test_sim_by_name = executable('test_sim_by_name', 'scenarios/delegation/test_by_name.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_by_name', test_sim_by_name, env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test_sim_salvage = executable('test_sim_salvage', 'scenarios/salvage/test_salvage.c', 'scenarios/salvage/oracle.c',
  objects: [libdfs.extract_objects('find/filtered.c', 'find/walk.c'), dfs_cold.extract_objects(dfs_check_sources)],
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test_sim_former = executable('test_sim_former', 'scenarios/salvage/test_former.c',
  objects: [libdfs.extract_objects('find/filtered.c', 'find/walk.c'), dfs_cold.extract_objects(dfs_check_sources)],
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_former', test_sim_former, env: unperturbed, suite: ['sim', 'full'], timeout: 600)
test('sim_salvage', test_sim_salvage, env: unperturbed, suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_salvage_many', test_sim_salvage, args: 'loss', env: long_run + {'SIM_FIRST': '41', 'SIM_RUNS': sim_plain ? '40' : '4'}, suite: ['sim', 'full'], timeout: 600)
test('sim_salvage_new_seeds', test_sim_salvage, args: 'loss', env: long_run + {'SIM_FIRST': 'random', 'SIM_RUNS': sim_plain ? '500' : '10'},
  suite: ['sim', 'long'], timeout: 3600)
test_sim_migrate = executable('test_sim_migrate', 'scenarios/delegation/test_migrate.c',
  objects: [libdfs.extract_objects('find/filtered.c', 'find/walk.c'),
    dfs_cold.extract_objects('migrate/copy.c', 'migrate/migrate.c', 'migrate/reserve.c', 'migrate/transfer.c')],
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_migrate', test_sim_migrate, env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_migrate_many', test_sim_migrate, env: long_run + {'SIM_RUNS': '150'}, suite: ['sim', 'long'], timeout: 3600)
test_sim_widen = executable('test_sim_widen', 'scenarios/directory/test_widen.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_widen', test_sim_widen, env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600)
test('sim_widen_many', test_sim_widen, args: ['race', 'renamed_while_changed'], env: long_run + {'SIM_RUNS': '250'},
  suite: ['sim', 'long'], timeout: 3600)
test_sim_helpers = executable('test_sim_helpers', 'scenarios/delegation/test_helpers.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_helpers', test_sim_helpers, env: unperturbed, suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_helpers_many', test_sim_helpers, env: long_run + {'SIM_RUNS': '300'}, suite: ['sim', 'long'], timeout: 3600)
test('sim_damaged_directory', executable('test_sim_damaged_directory', 'scenarios/directory/test_damaged.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep]), env: unperturbed, suite: 'sim')
test_sim_widened = executable('test_sim_widened', 'scenarios/delegation/test_widened.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_widened', test_sim_widened, env: unperturbed, suite: ['sim'], timeout: sim_plain ? 120 : 600)
test('sim_widened_many', test_sim_widened, env: long_run + {'SIM_RUNS': '100'}, suite: ['sim', 'long'], timeout: 3600)
test_sim_behind = executable('test_sim_behind', 'scenarios/delegation/test_behind.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_behind', test_sim_behind, suite: ['sim', 'full', 'sanitized'], timeout: sim_plain ? 120 : 600)
test('sim_behind_many', test_sim_behind, env: long_run + {'SIM_RUNS': '250'}, suite: ['sim', 'long'], timeout: 3600)

# The default tier runs these short scenes of programs that the full tier runs whole.
scene_samples = {
  'heal': [test_sim_heal, ['power-cut', 'restart-beside-dead', 'first-returns', 'one-stays-off', 'undecided', 'corrupt-source']],
  'fair': [test_sim_fair, ['deep', 'one-log']],
  'limits': [test_sim_limits, ['storm']],
  'widen': [test_sim_widen, ['outdated', 'open_files', 'renamed_while_written']],
}
foreach name, sample : scene_samples
  test('sim_' + name + '_sample', sample[0], args: sample[1], env: [unperturbed, 'SIM_RUNS=1'], suite: ['sim', 'bulk'], timeout: 300)
endforeach

test_sim_storm = executable('test_sim_storm',
  'workloads/churn.c', 'harness/faults.c', 'harness/faults_drive.c', 'harness/faults_time.c', 'harness/forecast.c', 'workloads/hoard.c', 'harness/lasting.c', 'harness/leaks.c', 'workloads/linear.c', 'workloads/load_bank.c', 'workloads/load_deaths.c', 'workloads/load_dfs.c', 'workloads/load_ec.c', 'workloads/load_names.c',
  'workloads/load_registers.c', 'workloads/load_slots.c', 'workloads/load_snapshots.c', 'harness/shapes.c', 'harness/sim_storm.c', 'harness/storm.c',
  'mixed/attic.c', 'mixed/beyond.c', 'mixed/checks.c', 'mixed/clients.c', 'mixed/containers.c', 'mixed/dead_drive.c', 'mixed/differences.c', 'mixed/hardware.c', 'mixed/holes.c',
  'mixed/journal.c', 'mixed/keys.c', 'mixed/minority.c', 'mixed/mixed.c', 'mixed/operator.c', 'mixed/owner.c', 'mixed/plan.c', 'mixed/reasons.c',
  'mixed/sharing.c', 'mixed/space.c', 'mixed/streams.c', 'mixed/trees.c', 'mixed/users.c',
  'workloads/attributes.c', 'workloads/site/bench.c', 'workloads/site/containers.c', 'workloads/site/conversion.c', 'workloads/site/files.c', 'workloads/site/guests.c',
  'workloads/site/neighbours.c', 'workloads/site/ranks.c', 'workloads/site/recovery.c', 'workloads/site/site.c', 'workloads/site/values.c',
  c_args: searching_args, link_with: sim_dfs_lib,
  dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
# Name: arguments, first seed, seeds of the full tier, and seeds in all. The long tier runs the rest.
storm_series = {
  'sim_storm': [[], 1, 32, 300],
  # The index of coded objects is damaged; the other faults take nobody away meanwhile.
  'sim_storm_index': [['--faults', 'index,flip,rough,garble,clock,slow-disk', '--load', 'ec', '--shape', 'plain'], 1, 4, 12],
  # Rebuilds: beside other faults, and after the loss of a disk.
  'sim_storm_moves': [['--faults', 'drain,extend,power,absence,cut'], 1, 8, 32],
  'sim_storm_lost': [['--faults', 'lost-disk,drain,rough,slow-disk', '--shape', 'one'], 2, 8, 14],
  # Clocks that step, and disks from the past, beside faults that leave I/O and health something to prove.
  'sim_storm_clocks': [['--faults', 'clock-step,rough,slow-disk'], 1, 8, 16],
  'sim_storm_past': [['--faults', 'past,clock-step,rough,slow-disk', '--shape', 'one'], 1, 8, 16],
  # One drive is dead or slow, beside other faults.
  'sim_storm_drives': [['--faults', 'dead-drive,slow-drive,power,absence,cut,rough,bad-disk'], 1, 16, 64],
  # Every request between engines waits for, and carries, a proof of the system key.
  'sim_storm_secure': [['--secure', '--brief'], 400, 16, 48],
}
foreach name, series : storm_series
  sanitized_nr = name == 'sim_storm' ? 8 : 2
  foreach suffix, part : {'': ['full', series[1], series[2]], '_many': ['long', series[1] + series[2], series[3] - series[2]]}
    test(name + suffix, test_sim_storm, args: [series[0], '--first', part[1].to_string(), '--runs', (sim_plain ? part[2] : sanitized_nr).to_string()],
      env: unperturbed, suite: ['sim', part[0]], timeout: 1800, priority: 10)
  endforeach
endforeach
test('sim_shrink', find_program('harness/test_shrink.py'), suite: ['sim', 'full'])
# The administrator's workload (workloads/site/README.md).
test('sim_site_sample', test_sim_storm, args: ['--load', 'site', '--runs', '3', '--jobs', '1'], env: unperturbed, suite: 'sim', timeout: 300)
test('sim_site', test_sim_storm, args: ['--load', 'site', '--first', '4', '--runs', sim_plain ? '60' : '6'], env: unperturbed,
  suite: ['sim', 'full'], timeout: 900)
# Files with all features together (mixed/README.md).
test('sim_mixed_sample', test_sim_storm, args: ['--load', 'mixed', '--runs', sim_plain ? '1' : '2', '--jobs', '1'], env: unperturbed,
  suite: ['sim', 'sanitized'], timeout: 300, priority: 20)
if sim_plain
  test('sim_mixed', test_sim_storm, args: ['--load', 'mixed', '--runs', '400', '--all-pairs'], env: unperturbed,
    suite: ['sim', 'full'], timeout: 1800, priority: 30)
endif
# Disks that cannot be written beside engines that are away.
test('sim_storm_disks', test_sim_storm,
  args: ['--faults', 'power,absence,cut,bad-disk', '--load', 'bank', '--first', '100',
    '--runs', sim_plain ? '8' : '1'],
  env: unperturbed, suite: ['sim', 'bulk', 'full'], timeout: sim_plain ? 900 : 1800, priority: 10)
foreach load : sim_plain ? ['deaths', 'ec'] : ['deaths']
  test('sim_trace_' + load, find_program('harness/trace/test_trace.py'), env: unperturbed, args: [test_sim_storm, load],
    suite: ['sim', 'full'], timeout: sim_plain ? 120 : 600, priority: 10)
endforeach
# What the objects of a container have in common is damaged, and the target fetched anew.
test('sim_storm_common', test_sim_storm,
  args: ['--faults', 'common,rough,garble,clock,slow-disk', '--shape', 'two', '--runs', sim_plain ? '8' : '2'],
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 900 : 1800, priority: 10)
# What the seeds of sim_storm leave out: EC_16P3 without three; with sanitizers, any shape at all.
test('sim_storm_shape', test_sim_storm,
  args: ['--shape', sim_plain ? 'widest' : 'wide', '--load', 'ec', '--first', '8', '--runs', '1'],
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 900 : 1800, priority: 10)
# Rot in wide stripes. Nobody is away, so no read may fail.
test('sim_storm_rot', test_sim_storm,
  args: ['--faults', 'flip,rough,garble', '--shape', 'wide', '--load', 'ec', '--runs', sim_plain ? '2' : '1'],
  env: unperturbed, suite: ['sim', 'bulk', 'full'], timeout: sim_plain ? 900 : 1800, priority: 10)
# A broken link takes a second rank out, which needs rd_fac 2. sim_pairs has the same with rd_fac 1.
test('sim_storm_past_links', test_sim_storm,
  args: ['--faults', 'past,severed,rough', '--shape', 'two', '--runs', sim_plain ? '16' : '2'],
  env: unperturbed, suite: ['sim', 'full'], timeout: sim_plain ? 900 : 1800, priority: 10)
# Short samples of the storms above; the default tier runs three. Seeds 33 to 64 have each workload with and without copies, and the shape "two".
storm_samples = {
  'plain': ['--brief', '--first', '33', '--runs', '8'],
  'two': ['--brief', '--first', '49', '--runs', '8'],
  'past': ['--faults', 'past,clock-step,rough', '--shape', 'one', '--load', 'slots', '--runs', '1'],
  'moves': ['--faults', 'drain,extend,power,absence,cut', '--shape', 'plain', '--first', '5', '--runs', '1'],
  'drives': ['--brief', '--faults', 'dead-drive,slow-drive,power', '--shape', 'two', '--first', '2', '--runs', '2'],
  'lost': ['--faults', 'lost-disk,drain,rough,slow-disk', '--shape', 'one', '--first', '2', '--runs', '1'],
}
foreach name, args : storm_samples
  if sim_plain or name in ['plain', 'moves']
    tier = name in ['drives', 'lost'] ? [] : ['full']
    test('sim_storm_sample_' + name, test_sim_storm, args: args + ['--jobs', '1'], env: unperturbed,
      suite: ['sim'] + (sim_plain ? tier : ['sanitized']), timeout: 300, priority: 20)
  endif
endforeach
# Single seeds print their digests, which all builds must share.
test('sim_storm_digest', test_sim_storm, args: ['--load', 'slots', '--seed', '0x2'], suite: 'sim', timeout: sim_plain ? 300 : 900)
test('sim_storm_digest_ec', test_sim_storm, args: ['--faults', 'power,absence', '--load', 'ec', '--shape', 'two', '--seed', '0x235b'],
  suite: ['sim', 'full'], timeout: sim_plain ? 900 : 1800, priority: 10)

# Code probe: program, arguments, pinned seed. The test runs seeds from that one on until one reaches the probe (README.md).
three_faults = ['third-lost', 'severed', 'reverted']
cheap_mixed = ['--load', 'mixed', '--without', 'wide-code,beyond,streams,schedule,containers', '--with']
pinned_seeds = {
  'adopted-while-led': [test_sim_moments, ['adopted-while-led'], '1'],
  'empty-target-goes-first': [test_sim_moments, ['partial-returning'], '1'],
  'intent-known-by-later-value': [test_sim_moments, ['half-overwritten'], '4'],
  'joint-listing-meets-failed-device': [test_sim_moments, ['asked-member-fails'], '1'],
  'parity-under-newer-replicas': [test_sim_moments, ['parity-outdated'], '1'],
  'repair-under-older-map': [test_sim_moments, ['needed'], '3'],
  'limit-refunds-failed-attempt': [test_sim_limits, ['storm'], '0x4f8'],
  'full-resync-purges': [test_sim_heal, ['full-extended'], '0xaaf4d'],
  'later-target-lacks-map': [test_sim_heal, ['full-extended'], '0xaaf4b'],
  'held-group-released': [test_sim_heal, ['undecided'], '6'],
  'rack-excluded-before-mark': [test_sim_racks, ['marked'], '1'],
  'parity-of-superseded-attempt': [test_sim_pairs, three_faults, '0xa0'],
  'first-parity-of-dropped-attempt': [test_sim_pairs, ['third-lost', 'cut-off', 'disk-lost'], '7'],
  'copy-had-no-turn': [test_sim_pairs, three_faults, '0xa8'],
  'replica-missing-in-older-copy': [test_sim_pairs, three_faults, '0xaa'],
  'diverged-source-without-records': [test_sim_pairs, three_faults, '0x38'],
  'member-goes-during-failed-write': [test_sim_pairs, three_faults, '0x16'],
  'mixed-after-renumbering': [test_sim_pairs, three_faults, '0x31'],
  'severed-victim-aggregates': [test_sim_pairs, three_faults, '0x76'],
  'parity-before-hole': [test_sim_pairs, ['third-stopped'], '0x284'],
  'lost-cells-and-parity': [test_sim_moments, ['stripe-lost'], '1'],
  'repeated-after-loss': [test_sim_moments, ['repeated-after-loss'], '1'],
  'purge-awaits-copy': [test_sim_moments, ['drain-called-off'], '1'],
  'lost-parity-replaced': [test_sim_pairs, three_faults, '0x19'],
  'second-stripe-survives': [test_sim_moments, ['second-parity-lost'], '1'],
  'members-differ-after-loss': [test_sim_former, [], '5'],
  'migration-awaits-session': [test_sim_migrate, ['agent_late'], '1'],
  'lost-value-reported-whole': [test_sim_former, [], '2'],
  'excess-in-larger-rack': [test_sim_storm, ['--load', 'mixed', '--with', 'racks,unequal-engines,removal'], '1'],
  'warned-for-uneven-spread': [test_sim_storm, ['--load', 'mixed', '--with', 'full-pool,removal'], '1'],
  'health-meets-removed-rank': [test_sim_heal, ['removed-ranks'], '1'],
  'quota-sure-between-batches': [test_sim_storm, cheap_mixed + ['quotas,rebuild,broken-minority,full-pool'], '2'],
  'model-meets-earlier-state': [test_sim_storm, cheap_mixed + ['delayed-names,deaths'], '3'],
  'long-history-listed': [test_sim_storm, ['--load', 'snapshots'], '0x8840ee9231b6'],
  'hung-log-given-up': [test_sim_storm, ['--faults', 'power,absence,cut,dead-drive,slow-drive', '--load', 'slots'], '0x456'],
}
foreach probe, pin : pinned_seeds
  test('sim_reaches_' + probe.underscorify(), pin[0],
    args: pin[1] + (pin[0].name() == 'test_sim_storm' ? ['--first', pin[2], '--runs', '300', '--jobs', '1'] : []),
    env: long_run + {'SIM_REACH': probe, 'SIM_FIRST': pin[2], 'SIM_RUNS': '300'}, suite: ['sim', 'full', 'bulk'], timeout: 1800)
endforeach

test_sim_ec_stream = executable('test_sim_ec_stream', 'scenarios/scale/test_ec_stream.c', c_args: searching_args,
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, daos_common_dep, gurt_dep])
test('sim_ec_stream', test_sim_ec_stream, env: unperturbed, suite: ['sim', 'full'], timeout: 600)
test('sim_ec_stream_new_seeds', test_sim_ec_stream, args: ['between', 'parity-apart', 'rebuilt'],
  env: long_run + {'SIM_FIRST': 'random', 'SIM_RUNS': sim_plain ? '100' : '4'}, suite: ['sim', 'long'], timeout: 3600)

test_sim_scale = executable('test_sim_scale', 'scenarios/scale/test_scale.c', 'scenarios/scale/job.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, daos_common_dep, gurt_dep])
test('sim_scale_maps', test_sim_scale, args: ['maps', '40', '2'], suite: 'sim', timeout: 600)
test('sim_scale_rebuild', test_sim_scale, args: ['job', '26', '2', '8'], suite: ['sim', 'full'], timeout: 600)
test('sim_scale_traffic', test_sim_scale, args: ['rebuild', '26', '2'], suite: ['sim', 'full'], timeout: 600)
# It needs more than 10 GB, so it runs alone.
test('sim_scale_traffic_4096', test_sim_scale, args: ['rebuild', '128', '32'], env: unperturbed, suite: ['sim', 'long'],
  is_parallel: false, timeout: 1200)
test('sim_scale_lock', test_sim_scale, args: ['lock', '8', '2', '2'], suite: 'sim', timeout: 600)
test('sim_scale_lock_4096', test_sim_scale, args: ['lock', '128', '32', '2'], env: unperturbed, suite: ['sim', 'long'], timeout: 1200)
test('sim_scale_maps_1024', test_sim_scale, args: ['maps', '1024', '32'], env: unperturbed, suite: ['sim', 'long'], timeout: 1200)
test_sim_counts = executable('test_sim_counts', 'scenarios/scale/test_counts.c', 'scenarios/scale/calls.c', 'scenarios/scale/job.c',
  opc_names,
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, daos_common_dep, gurt_dep])
executable('real_job', 'scenarios/scale/real_job.c', 'scenarios/scale/calls.c', 'scenarios/scale/job.c', 'harness/seeds.c',
  dependencies: [sim_cluster_dep.partial_dependency(compile_args: true, includes: true, sources: true), base_dep, libdfs_dep, libdaos_dep, threads_dep])
test('sim_counts', files('../../bench/driver/counts.py')[0], args: test_sim_counts, suite: ['sim', 'full'], timeout: 600)
test_sim_start = executable('test_sim_start', 'scenarios/scale/test_start.c', opc_names,
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, agent_lease_dep, daos_common_dep, gurt_dep])
test('sim_start', test_sim_start, args: '8', suite: ['sim', 'sanitized'], timeout: 600)
test('sim_start_512_nodes', test_sim_start, args: '512', suite: ['sim', 'full', 'bulk'], timeout: 1200)

test_sim_quota = executable('test_sim_quota', 'scenarios/quota/test_quota.c',
  link_with: sim_dfs_lib, dependencies: [sim_cluster_dep, daos_common_dep, gurt_dep])
test('sim_quota', test_sim_quota, args: ['5', '2', '2', '24'], suite: ['sim', 'full', 'sanitized'], timeout: 600)
test('sim_quota_hung_drive', test_sim_quota, args: ['5', '2', '2', '24', 'hung-drive'], suite: ['sim', 'full'], timeout: 600)
test('sim_quota_dead_engine', test_sim_quota, args: ['5', '2', '2', '24', 'dead-engine'], suite: 'sim', timeout: 600)
test('sim_quota_rejoin', test_sim_quota, args: ['5', '2', '2', '24', 'rejoin'], suite: 'sim', timeout: 600)
test('sim_quota_truncation', test_sim_quota, args: ['4', '4', '1', '24', 'truncation'], suite: 'sim', timeout: 600)
test('sim_quota_absence', test_sim_quota, args: ['4', '2', '1', '24', 'absence'], suite: 'sim', timeout: 600)
test('sim_quota_removal', test_sim_quota, args: ['4', '4', '1', '24', 'removal'], suite: 'sim', timeout: 600)
# A scene needs up to 11 GB at this size, so each has a process, and they run alone.
foreach scene : ['files', 'replicas', 'new-leader']
  test('sim_quota_4096_' + scene, test_sim_quota, args: ['128', '32', '8', '256', scene], env: unperturbed, suite: ['sim', 'long'],
    is_parallel: false, timeout: 1200)
endforeach
