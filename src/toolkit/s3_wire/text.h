/*
 * Text as HTTP and S3 write it: growing strings, lists of names and values, encodings, dates and
 * ranges. What a request allocates here is bounded, so a lack of memory ends the process.
 */
#ifndef TOOLKIT_S3_WIRE_TEXT_H
#define TOOLKIT_S3_WIRE_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/coding/base64.h"

/* Return p, which is the result of an allocation. If it is NULL, end the process. */
void *must(void *p) __attribute__((returns_nonnull));

static inline bool
starts_with(const char *s, const char *prefix)
{
	return strncmp(s, prefix, strlen(prefix)) == 0;
}

/* Are the strings equal? a may be NULL. */
static inline bool
equal(const char *a, const char *b)
{
	return a != NULL && strcmp(a, b) == 0;
}

static inline const char *
or_empty(const char *s)
{
	return s != NULL ? s : "";
}

/* Convert s to lower case in place, and return it. */
char *lower_case(char *s);
/* Is it one of the words of a list that ends with NULL? */
bool is_among(const char *s, const char *const *words);

/* A growing string. All zeros is the empty text. s ends with a zero byte once something has been
 * added. */
struct text {
	char *s;
	size_t len, cap;
};

void text_add(struct text *t, const void *bytes, size_t len);
void text_str(struct text *t, const char *s);
void text_printf(struct text *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Percent-encode all but the unreserved characters of RFC 3986. */
void text_url(struct text *t, const char *s, bool keep_slash);
/* Escape for XML. What XML cannot hold becomes U+FFFD, and the result is then false. */
bool text_xml(struct text *t, const char *s);
/* Append <name>value</name>, or nothing if value is NULL. */
void text_element(struct text *t, const char *name, const char *value);
void text_number(struct text *t, const char *name, uint64_t value);
void text_time(struct text *t, const char *name, time_t value);
void text_fini(struct text *t);

/* Return the number of characters, or -1 if it is not UTF-8. */
long utf8_length(const char *s);
/* text_url() into memory from malloc(). */
char *url_encode(const char *s, bool keep_slash);
/* Decode percent escapes into a string that the caller frees. NULL: a bad escape, or a zero byte.
 * In a query, + is a space. */
char *url_decode(const char *s, size_t len, bool query);
/* Write bytes as hexadecimal text to out, which needs 2 * len + 1 bytes. */
char *hex_encode(const uint8_t *bytes, size_t len, char *out);
/* Decode text that must give exactly len bytes. */
bool hex_decode(const char *s, uint8_t *out, size_t len);
/* Parse decimal digits only, below 2^63. s may be NULL. */
bool decimal_parse(const char *s, uint64_t *ret_value);

enum { HTTP_DATE_BYTES = 40 };
char *http_date(time_t time, char out[HTTP_DATE_BYTES]);
/* Parse the dates of HTTP, and those of ISO 8601 in UTC. s may be NULL. */
bool date_parse(const char *s, time_t *ret_time);

enum range_kind { RANGE_MALFORMED, RANGE_OUTSIDE, RANGE_OK };
/* Parse one range of a Range header, and cut it to the size. */
enum range_kind range_parse(const char *s, uint64_t size, uint64_t *ret_off, uint64_t *ret_len);
/* Does a list of entity tags, or *, name this one? etag has no quotes. */
bool etag_matches(const char *list, const char *etag);

/* Names with values, in the order of their addition. All zeros is the empty list. */
struct pairs {
	struct pair {
		char *name, *value;
	} * v;
	uint32_t nr, cap;
};

void pairs_add(struct pairs *p, const char *name, const char *value);
void pairs_addf(struct pairs *p, const char *name, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Return the first value, or NULL. */
const char *pairs_get(const struct pairs *p, const char *name);
/* pairs_copy() adds the pairs whose names begin with the prefix to `to`. pairs_drop() removes such
 * pairs. */
void pairs_copy(struct pairs *to, const struct pairs *from, const char *prefix);
void pairs_drop(struct pairs *p, const char *prefix);
/* Add the pairs of a query string. Returns false if it is malformed. */
bool pairs_parse(struct pairs *p, const char *query);
void pairs_encode(const struct pairs *p, struct text *t);
/* Sort by name, and then by value. */
void pairs_sort(struct pairs *p);
void pairs_fini(struct pairs *p);

#endif
