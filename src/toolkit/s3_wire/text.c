/* Strings, encodings, dates and ranges (text.h). */
#include "toolkit/s3_wire/text.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>

#include <curl/curl.h>
#include <openssl/crypto.h>
#include <openssl/err.h>

enum { PAIRS_MAX = 512 };

void *
must(void *p)
{
	if (p == NULL) {
		fprintf(stderr, "%s: out of memory\n", program_invocation_short_name);
		abort();
	}
	return p;
}

char *
lower_case(char *s)
{
	for (char *p = s; *p != '\0'; p++)
		*p = (char)tolower((uint8_t)*p);
	return s;
}

bool
is_among(const char *s, const char *const *words)
{
	while (*words != NULL && !equal(s, *words))
		words++;
	return *words != NULL;
}

/* --- growing strings --- */

void
text_add(struct text *t, const void *bytes, size_t len)
{
	if (t->s == NULL || t->len + len >= t->cap) {
		t->cap = (t->len + len) * 2 + 256;
		t->s = must(realloc(t->s, t->cap));
	}
	if (len > 0)
		memcpy(t->s + t->len, bytes, len);
	t->len += len;
	t->s[t->len] = '\0';
}

void
text_str(struct text *t, const char *s)
{
	text_add(t, s, strlen(s));
}

static char *
format(const char *fmt, va_list ap)
{
	char *s;

	return must(vasprintf(&s, fmt, ap) < 0 ? NULL : s);
}

void
text_printf(struct text *t, const char *fmt, ...)
{
	va_list ap;
	char *s;

	va_start(ap, fmt);
	s = format(fmt, ap);
	va_end(ap);
	text_str(t, s);
	free(s);
}

void
text_url(struct text *t, const char *s, bool keep_slash)
{
	text_str(t, "");
	while (*s != '\0') {
		size_t len = keep_slash ? strcspn(s, "/") : strlen(s);

		if (len == 0) {
			text_add(t, s++, 1);
		} else {
			char *escaped = must(curl_easy_escape(NULL, s, (int)len));

			text_str(t, escaped);
			curl_free(escaped);
			s += len;
		}
	}
}

/* Decode the UTF-8 character at s. Returns its length in bytes, or 0 if it is not valid. */
static size_t
utf8_next(const char *s, uint32_t *ret_code)
{
	static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
	uint8_t first = *s;
	size_t len = first < 0x80 ? 1 : first < 0xc0 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
	uint32_t code = len == 1 ? first : first & (0xff >> len);

	for (size_t i = 1; i < len; i++) {
		if ((s[i] & 0xc0) != 0x80)
			return 0;
		code = code << 6 | (s[i] & 0x3f);
	}
	*ret_code = code;
	return code < least[len] || code > 0x10ffff || (code >= 0xd800 && code < 0xe000) ? 0 : len;
}

long
utf8_length(const char *s)
{
	uint32_t code;
	long nr = 0;

	for (size_t len; *s != '\0'; s += len, nr++) {
		len = utf8_next(s, &code);
		if (len == 0)
			return -1;
	}
	return nr;
}

bool
text_xml(struct text *t, const char *s)
{
	static const char *const escapes[] = {
	    ['\t'] = "&#9;", ['\n'] = "&#10;", ['\r'] = "&#13;", ['"'] = "&quot;",
	    ['&'] = "&amp;", ['<'] = "&lt;",   ['>'] = "&gt;"};
	bool exact = true;

	while (*s != '\0') {
		uint32_t code = 0;
		size_t len = utf8_next(s, &code);

		if (len == 1 && code <= '>' && escapes[code] != NULL) {
			text_str(t, escapes[code]);
		} else if (len == 0 || code < ' ' || code == 0xfffe || code == 0xffff) {
			text_str(t, "\xef\xbf\xbd");
			exact = false;
		} else {
			text_add(t, s, len);
		}
		s += len != 0 ? len : 1;
	}
	return exact;
}

void
text_element(struct text *t, const char *name, const char *value)
{
	if (value == NULL)
		return;
	text_str(t, "<");
	text_str(t, name);
	text_str(t, ">");
	text_xml(t, value);
	text_str(t, "</");
	text_str(t, name);
	text_str(t, ">");
}

void
text_number(struct text *t, const char *name, uint64_t value)
{
	char digits[24];

	snprintf(digits, sizeof(digits), "%" PRIu64, value);
	text_element(t, name, digits);
}

/* Convert a time to a date between 1970 and 9999. A file may have any time, but clients parse only
 * years of four digits. */
static struct tm
calendar(time_t time)
{
	const time_t last = 253402300799;
	struct tm tm;

	time = time < 0 ? 0 : time > last ? last : time;
	gmtime_r(&time, &tm);
	return tm;
}

void
text_time(struct text *t, const char *name, time_t value)
{
	struct tm tm = calendar(value);
	char date[HTTP_DATE_BYTES];

	strftime(date, sizeof(date), "%Y-%m-%dT%H:%M:%S.000Z", &tm);
	text_element(t, name, date);
}

void
text_fini(struct text *t)
{
	free(t->s);
	*t = (struct text){0};
}

/* --- encodings --- */

char *
url_encode(const char *s, bool keep_slash)
{
	struct text t = {0};

	text_url(&t, s, keep_slash);
	return t.s;
}

char *
url_decode(const char *s, size_t len, bool query)
{
	CLEANUP(freep)
	char *spaced = must(strndup(s, len));
	char *bytes, *out;
	int byte_nr;

	/* libcurl would let a bad escape pass, and knows no + for a space. */
	for (char *p = spaced; *p != '\0'; p++) {
		if (*p == '%' && !(isxdigit((uint8_t)p[1]) && isxdigit((uint8_t)p[2])))
			return NULL;
		if (*p == '+' && query)
			*p = ' ';
	}
	bytes = must(curl_easy_unescape(NULL, spaced, 0, &byte_nr));
	out =
	    strlen(spaced) == len && strlen(bytes) == (size_t)byte_nr ? must(strdup(bytes)) : NULL;
	curl_free(bytes);
	return out;
}

char *
hex_encode(const uint8_t *bytes, size_t len, char *out)
{
	OPENSSL_buf2hexstr_ex(out, 2 * len + 1, NULL, bytes, len, '\0');
	return lower_case(out);
}

bool
hex_decode(const char *s, uint8_t *out, size_t len)
{
	const bool is_hex = s != NULL && strlen(s) == 2 * len &&
			    OPENSSL_hexstr2buf_ex(out, len, NULL, s, '\0') == 1;

	ERR_clear_error(); /* or this thread's next call of TLS would report it */
	return is_hex;
}

/* Parse a decimal number, and move *s past its digits. Returns false if there is none, or if it is
 * too large. */
static bool
digits_take(const char **s, uint64_t *ret_value)
{
	const char *start = *s;
	uint64_t value = 0;

	for (; **s >= '0' && **s <= '9'; ++*s) {
		if (value > (uint64_t)(INT64_MAX - (**s - '0')) / 10)
			return false;
		value = value * 10 + (**s - '0');
	}
	if (*s != start)
		*ret_value = value;
	return *s != start;
}

bool
decimal_parse(const char *s, uint64_t *ret_value)
{
	return s != NULL && digits_take(&s, ret_value) && *s == '\0';
}

/* --- header values --- */

char *
http_date(time_t time, char out[HTTP_DATE_BYTES])
{
	struct tm tm = calendar(time);

	strftime(out, HTTP_DATE_BYTES, "%a, %d %b %Y %H:%M:%S GMT", &tm);
	return out;
}

bool
date_parse(const char *s, time_t *ret_time)
{
	static const char *const iso_formats[] = {"%Y%m%dT%H%M%S", "%Y-%m-%dT%H:%M:%S"};
	static const char *const utc[] = {"Z", " GMT", " UTC", " +0000", " -0000", "+00:00", NULL};

	if (s == NULL)
		return false;
	/* The dates of HTTP begin with the day of the week. An entity tag has no space. */
	if (isalpha((uint8_t)s[0]) && strchr(s, ' ') != NULL) {
		*ret_time = curl_getdate(s, NULL);
		return *ret_time != -1;
	}
	for (size_t i = 0; i < countof(iso_formats); i++) {
		struct tm tm = {0};
		const char *rest = strptime(s, iso_formats[i], &tm);

		if (rest != NULL && *rest == '.')
			rest += 1 + strspn(rest + 1, "0123456789");
		if (is_among(rest, utc)) {
			*ret_time = timegm(&tm);
			return true;
		}
	}
	return false;
}

enum range_kind
range_parse(const char *s, uint64_t size, uint64_t *ret_off, uint64_t *ret_len)
{
	uint64_t first = 0, last = INT64_MAX;
	bool suffix;

	if (!starts_with(s, "bytes="))
		return RANGE_MALFORMED;
	s += strlen("bytes=");
	suffix = *s == '-';
	if ((!suffix && !digits_take(&s, &first)) || *s++ != '-' ||
	    ((suffix || *s != '\0') && !decimal_parse(s, &last)) || last < first)
		return RANGE_MALFORMED;
	if (suffix) {
		first = last < size ? size - last : 0;
		last = INT64_MAX;
	}
	if (first >= size)
		return RANGE_OUTSIDE;
	*ret_off = first;
	*ret_len = (last < size ? last + 1 : size) - first;
	return RANGE_OK;
}

bool
etag_matches(const char *list, const char *etag)
{
	if (equal(list, "*"))
		return true;
	while (*(list += strspn(list, ", \"")) != '\0') {
		size_t len = strcspn(list, ", \"");

		if (len == strlen(etag) && memcmp(list, etag, len) == 0)
			return true;
		list += len;
	}
	return false;
}

/* --- pairs --- */

static void
pairs_take(struct pairs *p, char *name, char *value)
{
	if (p->nr == p->cap) {
		p->cap = p->cap * 2 + 16;
		p->v = must(reallocarray(p->v, p->cap, sizeof(*p->v)));
	}
	p->v[p->nr++] = (struct pair){.name = name, .value = value};
}

void
pairs_add(struct pairs *p, const char *name, const char *value)
{
	pairs_take(p, must(strdup(name)), must(strdup(value)));
}

void
pairs_addf(struct pairs *p, const char *name, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	pairs_take(p, must(strdup(name)), format(fmt, ap));
	va_end(ap);
}

const char *
pairs_get(const struct pairs *p, const char *name)
{
	for (uint32_t i = 0; i < p->nr; i++)
		if (strcmp(p->v[i].name, name) == 0)
			return p->v[i].value;
	return NULL;
}

void
pairs_copy(struct pairs *to, const struct pairs *from, const char *prefix)
{
	for (uint32_t i = 0; i < from->nr; i++)
		if (starts_with(from->v[i].name, prefix))
			pairs_add(to, from->v[i].name, from->v[i].value);
}

void
pairs_drop(struct pairs *p, const char *prefix)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < p->nr; i++) {
		if (starts_with(p->v[i].name, prefix)) {
			free(p->v[i].name);
			free(p->v[i].value);
		} else {
			p->v[kept++] = p->v[i];
		}
	}
	p->nr = kept;
}

bool
pairs_parse(struct pairs *p, const char *query)
{
	while (*(query += strspn(query, "&")) != '\0') {
		size_t len = strcspn(query, "&"), name_len = strcspn(query, "&=");
		size_t value_off = name_len + (name_len < len);
		char *name = url_decode(query, name_len, true);
		char *value = url_decode(query + value_off, len - value_off, true);

		if (name == NULL || value == NULL || p->nr >= PAIRS_MAX) {
			free(name);
			free(value);
			return false;
		}
		pairs_take(p, name, value);
		query += len;
	}
	return true;
}

void
pairs_encode(const struct pairs *p, struct text *t)
{
	text_str(t, "");
	for (uint32_t i = 0; i < p->nr; i++) {
		text_str(t, i > 0 ? "&" : "");
		text_url(t, p->v[i].name, false);
		text_str(t, "=");
		text_url(t, p->v[i].value, false);
	}
}

static int
pair_order(const void *left, const void *right)
{
	const struct pair *a = left, *b = right;
	int order = strcmp(a->name, b->name);

	return order != 0 ? order : strcmp(a->value, b->value);
}

void
pairs_sort(struct pairs *p)
{
	if (p->nr > 1)
		qsort(p->v, p->nr, sizeof(*p->v), pair_order);
}

void
pairs_fini(struct pairs *p)
{
	pairs_drop(p, "");
	free(p->v);
	*p = (struct pairs){0};
}
