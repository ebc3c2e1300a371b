/* Members of a JSON object. Those that are absent give 0, false and "". */
#ifndef CLIENT_CMDLINE_JSON_FIELDS_H
#define CLIENT_CMDLINE_JSON_FIELDS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

static inline uint64_t
json_u64(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

static inline bool
json_flag(const json_t *o, const char *key)
{
	return json_is_true(json_object_get(o, key));
}

static inline const char *
json_str(const json_t *o, const char *key)
{
	const char *s = json_string_value(json_object_get(o, key));

	return s == NULL ? "" : s;
}

/* Returns a string for a table, in which "-" stands for an empty one. */
static inline const char *
json_cell(const json_t *o, const char *key)
{
	return json_str(o, key)[0] != '\0' ? json_str(o, key) : "-";
}

static inline bool
json_array_has(const json_t *array, const json_t *value)
{
	for (size_t i = 0; i < json_array_size(array); i++)
		if (json_equal(json_array_get(array, i), value))
			return true;
	return false;
}

#endif
