if not is_variable('mgmt_dep') or not is_variable('superblock_dep')
  subdir_done()
endif

format_sample = executable('format_sample', 'format_sample.c', 'sample_service.c', 'sample_groups.c', 'sample_level_10.c', 'sample_patch.c', 'sample_racks.c', 'sample_sizes.c', 'sample_stripe.c', 'sample_target.c',
  '../../src/server/engine/storage/stamps.c',
  include_directories: [inc, include_directories('../..')],
  dependencies: [vos_dep, ec_svc_dep, raft_dep, mgmt_dep, superblock_dep])
test('formats', find_program('check.sh'), args: [format_sample, vos_dump], suite: 'formats', timeout: 120)
