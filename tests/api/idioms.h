/* Tests of test_api.c: what programs written for DAOS rely on, though no header promises it. */
#ifndef API_IDIOMS_H
#define API_IDIOMS_H

void idiom_all_props(void **state);
void idiom_alone(void **state);
void idiom_counts(void **state);
void idiom_key_too_big(void **state);
void idiom_empty_value(void **state);
void idiom_size_guessed(void **state);
void idiom_size_guessed_large(void **state);
void idiom_array_create(void **state);
void idiom_chosen_uuid(void **state);
void idiom_query_finds_nothing(void **state);
/* vectors.c */
void idiom_empty_extents(void **state);
void idiom_long_vectors(void **state);
void idiom_many_ranges(void **state);
/* results.c */
void result_hole_at_end(void **state);
void result_no_buffers(void **state);
void result_small_chunks(void **state);
void result_attributes(void **state);
void result_recent_epochs(void **state);
void result_large_transaction(void **state);
void result_largest_transactions(void **state);
void result_disconnect_beside_copy(void **state);
void result_event_after_fini(void **state);
void result_long_filter(void **state);
void result_close_time(void **state);
void result_stop_service(void **state);
/* long_keys.c */
void long_keys_everywhere(void **state);
void long_keys_in_the_past(void **state);
void long_keys_of_values(void **state);
void long_keys_format(void **state);
/* The keys can be listed after lose_rank() has stopped an engine. */
void long_keys_survive(void (*lose_rank)(void));

#endif
