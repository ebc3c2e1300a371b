/* Encoding bytes as JSON strings of base64, and decoding them, for the management API. */
#include "toolkit/control/base64.h"

#include <limits.h>
#include <stdlib.h>

#include <daos_errno.h>

#include "base/coding/base64.h"

json_t *
base64_json(const void *data, size_t len)
{
	char *text = len < INT_MAX / 2 ? malloc(len / 3 * 4 + 5) : NULL;
	json_t *string;

	if (text == NULL)
		return NULL;
	string = json_string_nocheck(base64_encode(data, len, text));
	free(text);
	return string;
}

int
base64_bytes(const json_t *string, uint8_t **ret_data, size_t *ret_len)
{
	const char *text = json_string_value(string);
	uint8_t *data;
	size_t len;

	if (text == NULL)
		return -DER_PROTO;
	len = base64_length(text);
	data = malloc(len + 1);
	if (data == NULL)
		return -DER_NOMEM;
	if (!base64_decode(text, data, len)) {
		free(data);
		return -DER_PROTO;
	}
	*ret_data = data;
	*ret_len = len;
	return 0;
}
