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

#endif
