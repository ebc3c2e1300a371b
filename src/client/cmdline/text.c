/* Text from users, which need not be UTF-8: see cli.h. */
#include <stdlib.h>
#include <string.h>

#include "client/cmdline/cli.h"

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
