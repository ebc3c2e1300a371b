/* Lists from text: what is right, and what is said of what is wrong. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "cli/acl/acl_file.h"

static int
parse(const char *text, enum acl_of of, struct daos_acl **ret_acl, char err[ACL_ERR_LEN])
{
	FILE *in = fmemopen((void *)text, strlen(text), "r");
	int rc;

	assert_non_null(in);
	err[0] = '\0';
	rc = acl_lines_parse(in, "f", of, ret_acl, err);
	fclose(in);
	return rc;
}

static void
test_right(void **state)
{
	static const char text[] = "# a comment\n"
				   "\n"
				   "  A:G:staff@:rwt\t\r\n"
				   "A::bob@:\n"
				   "  # another: one\n"
				   "UL:SF:mallory@here:rw\n"
				   "A::OWNER@:rw\n"
				   "A::EVERYONE@:r";
	static const char *const want[] = {"A::OWNER@:rw", "A::bob@:", "UL:SF:mallory@here:rw",
					   "A:G:staff@:rwt", "A::EVERYONE@:r"};
	struct daos_acl *acl = NULL;
	char err[ACL_ERR_LEN];
	json_t *shown, *entries;
	size_t i;

	assert_int_equal(parse(text, ACL_OF_POOL, &acl, err), 0);
	shown = acl_json(acl, "me@", "us@");
	entries = json_object_get(shown, "entries");
	assert_int_equal(json_array_size(entries), 5);
	for (i = 0; i < 5; i++)
		assert_string_equal(json_string_value(json_array_get(entries, i)), want[i]);
	assert_string_equal(json_string_value(json_object_get(shown, "owner_user")), "me@");
	assert_string_equal(json_string_value(json_object_get(shown, "owner_group")), "us@");
	json_decref(shown);
	daos_acl_free(acl);
}

static void
test_wrong(void **state)
{
	static const struct {
		enum acl_of of;
		const char *text;
		const char *err; /* behind "ACL file 'f'" */
	} rows[] = {
	    {ACL_OF_POOL, "# nothing\n", " contains no entries"},
	    {ACL_OF_POOL, "A::OWNER@:rw\n\nrubbish\n",
	     ", line 3: \"rubbish\": it must be TYPES:FLAGS:PRINCIPAL:PERMISSIONS"},
	    {ACL_OF_POOL, "A::a@:rw:x\n",
	     ", line 1: \"A::a@:rw:x\": it must be TYPES:FLAGS:PRINCIPAL:PERMISSIONS"},
	    {ACL_OF_POOL, "X::a@:rw\n",
	     ", line 1: \"X::a@:rw\": unknown access type 'X' (known: AUL)"},
	    {ACL_OF_POOL, "A:g:a@:rw\n", ", line 1: \"A:g:a@:rw\": unknown flag 'g' (known: GSFP)"},
	    {ACL_OF_POOL, "A::a@:rz\n",
	     ", line 1: \"A::a@:rz\": unknown permission 'z' (known: rwcdtTaAo)"},
	    {ACL_OF_POOL, "A::a:rw\n",
	     ", line 1: \"A::a:rw\": invalid principal \"a\" (name@, OWNER@, GROUP@ or EVERYONE@)"},
	    {ACL_OF_POOL, "A::j\xfcrgen@:rw\n", ", line 1: \"...\": it is not UTF-8 text"},
	    {ACL_OF_POOL, "A:::rw\n", ", line 1: \"A:::rw\": it names no principal"},
	    {ACL_OF_POOL, "::a@:rw\n", ", line 1: \"::a@:rw\": it has no access type"},
	    {ACL_OF_POOL, "A::GROUP@:rw\n", ", line 1: \"A::GROUP@:rw\": GROUP@ needs flag G"},
	    {ACL_OF_POOL, "A:G:OWNER@:rw\n", ", line 1: \"A:G:OWNER@:rw\": flag G is for groups"},
	    {ACL_OF_POOL, "U::a@:rw\n",
	     ", line 1: \"U::a@:rw\": access types U and L need flag S or F"},
	    {ACL_OF_POOL, "A:S:a@:rw\n",
	     ", line 1: \"A:S:a@:rw\": flags S and F need access type U or L"},
	    {ACL_OF_POOL, "A::a@:rwo\n",
	     ", line 1: \"A::a@:rwo\": pools have only the permissions r, w, c, d and t"},
	    {ACL_OF_CONT, "A::a@:rwc\n", ", line 1: \"A::a@:rwc\": permission c is for pools"},
	    {ACL_OF_CONT, "A::a@:rw\nA:G:a@:r\n#\nA::a@:r\n",
	     ", line 4: \"A::a@:r\": this principal has an entry already"},
	    {ACL_OF_CONT, "A:G:GROUP@:rw\nA:G:GROUP@:r\n",
	     ", line 2: \"A:G:GROUP@:r\": this principal has an entry already"},
	};
	char err[ACL_ERR_LEN];
	size_t i;

	for (i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct daos_acl *acl = NULL;

		assert_int_equal(parse(rows[i].text, rows[i].of, &acl, err), -DER_INVAL);
		assert_null(acl);
		assert_memory_equal(err, "ACL file 'f'", 12);
		assert_string_equal(err + 12, rows[i].err);
	}
}

static void
test_comments(void **state)
{
	struct daos_acl *acl = NULL;
	char err[ACL_ERR_LEN], *shown;
	json_t *json;

	assert_int_equal(parse("\xef\xbb\xbf"
			       "A::a#1@:rw # see: a:b:c\r\nA::b@:r#x\n# caf\xe9: a:b:c\n",
			       ACL_OF_POOL, &acl, err),
			 0);
	json = acl_json(acl, "j\xfcrgen@", NULL);
	shown = json_dumps(json, JSON_COMPACT);
	assert_string_equal(shown, "{\"entries\":[\"A::a#1@:rw\",\"A::b@:r\"],"
				   "\"owner_user\":\"j\\\\xfcrgen@\",\"owner_group\":\"\"}");
	free(shown);
	json_decref(json);
	daos_acl_free(acl);
}

/* Lines too long for an entry, entries too many for a list; bytes that are no text. */
static void
test_limits(void **state)
{
	size_t len = 200 * 1000, n = 0, i;
	char *text = malloc(len), err[ACL_ERR_LEN];
	struct daos_acl *acl = NULL;

	memset(text, 'a', len - 1);
	text[len - 1] = '\0';
	assert_int_equal(parse(text, ACL_OF_POOL, &acl, err), -DER_INVAL);
	assert_non_null(strstr(err, ": it is too long"));
	for (i = 0; n + 64 < len; i++)
		n += sprintf(text + n, "A::a-user-with-a-long-name-%zu@:rw\n", i);
	assert_int_equal(parse(text, ACL_OF_POOL, &acl, err), -DER_INVAL);
	assert_non_null(strstr(err, ": the list becomes too long"));
	for (i = 0; i < 2000; i++) {
		size_t k;

		n = rand() % 40;
		for (k = 0; k < n; k++)
			text[k] =
			    rand() % 3 ? ":AGSFP@rwxa\n#"[rand() % 13] : (char)(1 + rand() % 255);
		text[n] = '\0';
		acl = NULL;
		if (n > 0 && parse(text, i % 2 ? ACL_OF_POOL : ACL_OF_CONT, &acl, err) == 0)
			assert_int_equal(daos_acl_validate(acl), 0);
		daos_acl_free(acl);
	}
	free(text);
}

static ssize_t
repeat_byte(void *cookie, char *buf, size_t len)
{
	memset(buf, *(const char *)cookie, len);
	return (ssize_t)len;
}

static void
test_endless(void **state)
{
	static const struct {
		char byte;
		const char *err;
	} rows[] = {
	    {'\0', "ACL file 'f', line 1: it has a zero byte; save the file as UTF-8 text"},
	    {'#', "ACL file 'f', line 1: it is too long"},
	    {'\n', "ACL file 'f', line 2097153: the file is larger than 2 MiB"},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		FILE *in = fopencookie((void *)&rows[i].byte, "r",
				       (cookie_io_functions_t){.read = repeat_byte});
		struct daos_acl *acl = NULL;
		char err[ACL_ERR_LEN];

		assert_int_equal(acl_lines_parse(in, "f", ACL_OF_POOL, &acl, err), -DER_INVAL);
		assert_string_equal(err, rows[i].err);
		fclose(in);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_right),    cmocka_unit_test(test_wrong),
	    cmocka_unit_test(test_comments), cmocka_unit_test(test_limits),
	    cmocka_unit_test(test_endless),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
