store_low_src += files('btree.c', 'btree_changed.c', 'btree_ahead.c', 'btree_cursor.c', 'btree_move.c', 'btree_node.c', 'btree_num.c')
store_cold_src += files('btree_verify.c')
store_tests += {'btree': files('test_btree.c')}
