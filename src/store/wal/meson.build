store_low_src += files('wal.c', 'wal_replay.c', 'wal_turn.c', 'wal_zero.c')
store_cold_src += files('wal_inspect.c')
store_tests += {'wal': files('test_wal.c'), 'wal_edge': files('test_wal_edge.c')}
