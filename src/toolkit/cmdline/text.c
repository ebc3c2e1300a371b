/* Text from users, which need not be UTF-8: see cli.h. */
#include <stdlib.h>
#include <string.h>

#include "toolkit/cmdline/cli.h"

bool
cli_is_utf8(const char *text)
{
	json_t *checked = json_string(text);

	json_decref(checked);
	return checked != NULL;
}

json_t *
cli_json_text(const char *text)
{
	json_t *json = json_string(text != NULL ? text : "");
	char *escaped;
	size_t len = 0;

	if (json != NULL || text == NULL)
		return json;
	escaped = malloc(4 * strlen(text) + 1);
	if (escaped == NULL)
		return NULL;
	for (const unsigned char *p = (const unsigned char *)text; *p != '\0'; p++)
		len += sprintf(escaped + len, *p < 0x80 ? "%c" : "\\x%02x", *p);
	json = json_stringn(escaped, len);
	free(escaped);
	return json;
}

/* Return the length of the control character at p, or 0 if there is none. That includes the
 * characters of Unicode that end a line or change its direction. */
static size_t
control_len(const unsigned char *p)
{
	if (p[0] == 0xc2 && p[1] >= 0x80 && p[1] < 0xa0)
		return 2;
	if (p[0] == 0xe2 && ((p[1] == 0x80 && p[2] >= 0xa8 && p[2] <= 0xae) ||
			     (p[1] == 0x81 && p[2] >= 0xa6 && p[2] <= 0xa9)))
		return 3;
	return p[0] < ' ' || p[0] == 0x7f;
}

char *
cli_printable(const char *text)
{
	const unsigned char *p = (const unsigned char *)(text != NULL ? text : "");
	char *copy = calloc(4 * strlen((const char *)p) + 1, 1), *end = copy;
	bool is_utf8 = cli_is_utf8((const char *)p);

	while (copy != NULL && *p != '\0') {
		size_t len = *p >= 0x80 && !is_utf8 ? 1 : control_len(p);

		if (len == 0)
			*end++ = (char)*p++;
		for (; len > 0; len--)
			end += sprintf(end, "\\x%02x", *p++);
	}
	return copy;
}
