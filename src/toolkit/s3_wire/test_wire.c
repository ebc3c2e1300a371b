/* Known answers of checksums, ranges and dates. tests/cluster/s3/test_s3.sh has the signatures. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdint.h>
#include <stddef.h>

#include <cmocka.h>

#include "toolkit/s3_wire/digest.h"
#include "toolkit/s3_wire/text.h"

static void
crcs_have_their_check_values_and_join(void **state)
{
	static const char *const expected[] = {[ALG_CRC32] = "cbf43926",
					       [ALG_CRC32C] = "e3069283",
					       [ALG_CRC64NVME] = "ae8b14860a799888"};
	static const char digits[] = "123456789";

	for (enum algorithm a = ALG_CRC32; a <= ALG_CRC64NVME; a++) {
		for (size_t cut = 0; cut <= 9; cut++) {
			CLEANUP(digest_fini)
			struct digest d;
			char text[DIGEST_TEXT_MAX];
			uint8_t tail[DIGEST_MAX];

			digest_init(&d, a);
			digest_add(&d, digits, cut);
			digest_add(&d, digits + cut, 9 - cut);
			assert_string_equal(digest_hex(&d, text), expected[a]);
			digest_add(&d, digits + cut, 9 - cut);
			digest_end(&d, tail);
			digest_add(&d, digits, cut);
			digest_add_crc(&d, tail, 9 - cut);
			assert_string_equal(digest_hex(&d, text), expected[a]);
		}
	}
}

static void
ranges_are_cut_to_the_object(void **state)
{
	static const struct {
		const char *text;
		enum range_kind kind;
		uint64_t off, len;
	} cases[] = {
	    {"bytes=0-0", RANGE_OK, 0, 1},     {"bytes=3-", RANGE_OK, 3, 7},
	    {"bytes=3-99", RANGE_OK, 3, 7},    {"bytes=-4", RANGE_OK, 6, 4},
	    {"bytes=-99", RANGE_OK, 0, 10},    {"bytes=10-", RANGE_OUTSIDE},
	    {"bytes=-0", RANGE_OUTSIDE},       {"bytes=5-4", RANGE_MALFORMED},
	    {"bytes=-", RANGE_MALFORMED},      {"bytes=1", RANGE_MALFORMED},
	    {"bytes=0-1,3-", RANGE_MALFORMED}, {"bytes=18446744073709551617-", RANGE_MALFORMED},
	};

	for (size_t i = 0; i < countof(cases); i++) {
		uint64_t off = 0, len = 0;

		assert_int_equal(range_parse(cases[i].text, 10, &off, &len), cases[i].kind);
		assert_int_equal(off, cases[i].off);
		assert_int_equal(len, cases[i].len);
	}
}

static void
dates_have_three_forms(void **state)
{
	static const char *const dates[] = {"20010909T014640Z", "2001-09-09T01:46:40.123Z",
					    "Sun, 09 Sep 2001 01:46:40 GMT"};
	char text[HTTP_DATE_BYTES];
	time_t time;

	for (int i = 0; i < 3; i++) {
		assert_true(date_parse(dates[i], &time));
		assert_int_equal(time, 1000000000);
	}
	assert_string_equal(http_date(time, text), dates[2]);
	assert_false(date_parse("2001-09-09T01:46:40+02:00", &time));
	assert_false(date_parse("yesterday", &time));
	assert_false(date_parse("", &time));
}

static void
http_dates_have_their_older_forms(void **state)
{
	static const char *const dates[] = {"Sunday, 09-Sep-01 01:46:40 GMT",
					    "Sun Sep  9 01:46:40 2001",
					    "Sun, 09 Sep 2001 01:46:40 +0000"};
	time_t time;

	for (int i = 0; i < 3; i++) {
		assert_true(date_parse(dates[i], &time));
		assert_int_equal(time, 1000000000);
	}
}

static void
expect_text(char *got, const char *wanted)
{
	assert_string_equal(got ?: "refused", wanted);
	free(got);
}

static void
urls_are_escaped(void **state)
{
	expect_text(url_encode("/a b//+~\xc3\xa4/", true), "/a%20b//%2B~%C3%A4/");
	expect_text(url_encode("a/b", false), "a%2Fb");
	expect_text(url_encode("", false), "");
	expect_text(url_decode("a+%2b%20&", 8, true), "a + ");
	expect_text(url_decode("a+b", 3, false), "a+b");
	expect_text(url_decode("=", 0, true), "");
	expect_text(url_decode("%41", 2, true), "refused");
	expect_text(url_decode("%4g", 3, true), "refused");
	expect_text(url_decode("a%00", 4, true), "refused");
}

static void
bytes_have_one_text(void **state)
{
	uint8_t bytes[4];
	char text[9];

	assert_true(hex_decode("00aB7fFF", bytes, 4));
	assert_string_equal(hex_encode(bytes, 4, text), "00ab7fff");
	assert_string_equal(hex_encode(bytes, 0, text), "");
	assert_false(hex_decode("00:b7fff", bytes, 4));
	for (size_t len = 0; len <= 4; len++) {
		base64_encode((const uint8_t *)"\xfb\xff\x00z", len, text);
		assert_int_equal(base64_length(text), len);
		assert_true(base64_decode(text, bytes, len));
		assert_memory_equal(bytes, "\xfb\xff\x00z", len);
	}
	assert_false(base64_decode("QQ==", bytes, 2));
	assert_false(base64_decode("QR==", bytes, 1)); /* its spare bits are set */
	assert_false(base64_decode("Q!==", bytes, 1));
	assert_false(base64_decode("    QQ==", bytes, 4));
	assert_false(base64_decode("QQ==QQ==", bytes, 4));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(http_dates_have_their_older_forms),
	    cmocka_unit_test(urls_are_escaped),
	    cmocka_unit_test(bytes_have_one_text),
	    cmocka_unit_test(crcs_have_their_check_values_and_join),
	    cmocka_unit_test(ranges_are_cut_to_the_object),
	    cmocka_unit_test(dates_have_three_forms),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
