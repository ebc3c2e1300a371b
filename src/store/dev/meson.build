store_low_src += files('block.c', 'dev.c', 'discard.c', 'file.c', 'spread.c',
  'queue.c', 'threaded.c', 'watch.c')
store_cold_src += files('block_label.c', 'inventory.c', 'overlay.c', 'roles.c', 'signature.c')
store_tests += {'dev': files('test_dev.c'), 'block': files('test_block.c'),
  'discard': files('test_discard.c')}
