/* See base64.h. */
#include "toolkit/control/base64.h"

#include <limits.h>
#include <stdlib.h>
#include <openssl/evp.h>

#include <daos_errno.h>

json_t *
base64_json(const void *data, size_t len)
{
	unsigned char *text = len < INT_MAX / 2 ? malloc(len / 3 * 4 + 5) : NULL;
	json_t *string;

	if (text == NULL)
		return NULL;
	string = json_stringn_nocheck((char *)text, EVP_EncodeBlock(text, data, (int)len));
	free(text);
	return string;
}

int
base64_bytes(const json_t *string, uint8_t **ret_data, size_t *ret_len)
{
	const char *text = json_string_value(string);
	size_t text_len = json_string_length(string);
	uint8_t *data;
	int len;

	if (text == NULL || text_len % 4 != 0 || text_len > INT_MAX)
		return -DER_PROTO;
	data = malloc(text_len / 4 * 3 + 1);
	if (data == NULL)
		return -DER_NOMEM;
	len = EVP_DecodeBlock(data, (const unsigned char *)text, (int)text_len);
	if (len < 0) {
		free(data);
		return -DER_PROTO;
	}
	/* OpenSSL counts the padding. */
	for (size_t i = 1; i <= 2 && len > 0 && text[text_len - i] == '='; i++)
		len--;
	*ret_data = data;
	*ret_len = (size_t)len;
	return 0;
}
