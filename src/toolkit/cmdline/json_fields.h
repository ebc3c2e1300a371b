/* Reading the members of a JSON object. A member that is absent gives 0, false or "". */
#ifndef TOOLKIT_CMDLINE_JSON_FIELDS_H
#define TOOLKIT_CMDLINE_JSON_FIELDS_H

#include <jansson.h>
#include <stdint.h>

/* Declare `var` and point it to each item of the array, which may be NULL. */
#define json_array_each(var, array)                                                                \
	for (size_t var##_idx_ = 0, var##_once_ = 1; var##_once_; var##_once_ = 0)                 \
		for (json_t * (var); ((var) = json_array_get(array, var##_idx_)) != NULL;          \
		     var##_idx_++)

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
	json_array_each (item, array)
		if (json_equal(item, value))
			return true;
	return false;
}

#endif
