/* Reading small text files: see text_file.h. */
#include "base/os/text_file.h"

#include <ctype.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

char *
text_file_value(char *value, size_t size, const char *key, const char *path_fmt, ...)
{
	const size_t key_len = strlen(key);
	char path[PATH_MAX];
	bool found = false;
	size_t len;
	va_list ap;
	FILE *f;

	va_start(ap, path_fmt);
	vsnprintf(path, sizeof(path), path_fmt, ap);
	va_end(ap);
	f = fopen(path, "re");
	while (f != NULL && !found && fgets(value, (int)size, f) != NULL)
		found = strncmp(value, key, key_len) == 0;
	if (f != NULL)
		(void)fclose(f);
	len = found ? strlen(value) - key_len : 0;
	if (found)
		memmove(value, value + key_len, len);
	while (len > 0 && isspace((unsigned char)value[len - 1]))
		len--;
	value[len] = '\0';
	return value;
}
