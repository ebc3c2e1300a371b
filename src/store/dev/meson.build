store_low_src += files('dev.c', 'file.c', 'image.c', 'mem.c', 'overlay.c', 'tiers.c', 'watch.c')
store_tests += {'dev': files('test_dev.c')}
