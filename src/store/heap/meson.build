store_low_src += files('heap.c', 'heap_alloc.c', 'heap_ckpt.c', 'heap_dw.c', 'heap_evict.c', 'heap_page.c', 'heap_retry.c',
  'heap_pending.c', 'heap_replay.c', 'heap_scrub.c', 'heap_tx.c')
store_cold_src += files('heap_grow.c')
store_tests += {'heap': files('test_heap.c'), 'heap_crash': files('test_heap_crash.c'),
  'heap_damage': files('test_heap_damage.c'),
  'heap_memory': files('test_heap_memory.c'),
  'heap_pending': files('test_heap_pending.c')}
