store_low_src += files('data.c', 'data_known.c', 'data_writer.c', 'space.c', 'space_discard.c', 'space_map.c', 'space_run.c', 'space_table.c')
store_low_src += files('space_prime.c')
store_cold_src += files('space_verify.c')
store_tests += {'data': files('test_data.c'), 'space': files('test_space.c'),
  'space_prime': files('test_space_prime.c')}
