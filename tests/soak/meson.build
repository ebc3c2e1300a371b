# Mixed load with exact accounting at the end; short here, 30 minutes with DAOS_TEST_LONG=1.
test('store_soak', executable('test_store_soak', 'test_store_soak.c', include_directories: inc,
  dependencies: vos_model_dep), suite: ['crash', 'full'], timeout: 3000, priority: 10)
