# The reference model; also for the tests under tests/.
vos_model_dep = declare_dependency(include_directories: inc, dependencies: [vos_dep, tests_only],
  link_with: static_library('vos_model', 'vos_model.c', 'vos_model_op.c', 'vos_model_compare.c', 'vos_model_akey.c',
  'vos_model_diff.c',
  include_directories: inc,
    dependencies: [vos_dep, tests_only]))

test_vos_model = executable('test_vos_model', 'test_vos_model.c', 'vos_model_steps.c',
  'vos_model_txn.c', 'vos_model_copy.c', 'vos_model_survey.c', include_directories: inc,
  c_args: searching_args, dependencies: [vos_model_dep, cmocka_dep])
test('vos_model', test_vos_model, suite: 'store', timeout: 300)
# Many more steps, other seeds; in pieces, so that they run beside each other. A step costs more the longer its run has been:
# most are in short runs, some in very long ones. Steps of one run, and in all:
foreach i, steps : {'1': [200, 850000], '2': [200, 850000], '3': [400, 260000], '4': [1000, 40000]}
  test('vos_model_' + i, test_vos_model, suite: ['crash', i in ['1', '2'] ? 'long' : 'full'], timeout: 900, priority: 20,
    env: ['VOS_SEED=@0@000000'.format(i), 'VOS_STEPS=@0@'.format(steps[0]), 'VOS_MODEL_STEPS=@0@'.format(steps[1]), unperturbed])
endforeach

test('vos_conc', executable('test_vos_conc', 'test_vos_conc.c', include_directories: inc,
  dependencies: [vos_model_dep, cmocka_dep]), suite: ['store', 'full'], timeout: 120)
