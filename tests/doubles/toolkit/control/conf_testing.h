/* What tests of configuration files share: a file that holds the text of the case under test. */
#ifndef TOOLKIT_CONTROL_CONF_TESTING_H
#define TOOLKIT_CONTROL_CONF_TESTING_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "toolkit/control/conf.h"

static char conf_test_path[] = "/tmp/test_conf.XXXXXX";

/* The fixture of a group of tests. */
static inline int
conf_test_setup(void **state)
{
	int fd = mkstemp(conf_test_path);

	return fd < 0 ? -1 : close(fd);
}

static inline int
conf_test_teardown(void **state)
{
	return unlink(conf_test_path);
}

static inline const char *
conf_test_file(const char *text)
{
	FILE *f = fopen(conf_test_path, "w");

	assert_non_null(f);
	fputs(text, f);
	fclose(f);
	return conf_test_path;
}

/* The keys that the file's warnings name, each followed by a space. */
static inline const char *
conf_test_warned(const struct conf_file *file)
{
	static char keys[2048];
	const char *text;

	keys[0] = '\0';
	for (uint32_t i = 0; (text = conf_warning(file, i)) != NULL; i++) {
		const char *key = strchr(text, '\'');

		assert_non_null(key);
		strcat(strncat(keys, key + 1, strcspn(key + 1, "'")), " ");
	}
	return keys;
}

#endif
