/* The parsers of requests. An input's first byte chooses one; see corpus/s3_wire for examples. */
#include <assert.h>

#include "fuzz_corpus.h"
#include "toolkit/s3_wire/chunked.h"
#include "toolkit/s3_wire/sigv2.h"
#include "toolkit/s3_wire/xml.h"

/* The data and the verdict, with the input in pieces of that size. */
static enum chunked_state
decode(const char *bytes, size_t len, bool is_signed, size_t piece, struct text *out)
{
	struct sigv4 signer = {.date = "20260101T000000Z", .scope = "20260101/r/s3/aws4_request"};
	CLEANUP(chunked_fini)
	struct chunked c;

	chunked_init(&c, is_signed ? &signer : NULL);
	text_str(out, "");
	for (size_t n; len > 0; bytes += n, len -= n) {
		bool is_data;

		n = chunked_take(&c, bytes, len < piece ? len : piece, 5, &is_data);
		assert(n > 0 && n <= len && (!is_data || n <= 5));
		text_add(out, bytes, is_data ? n : 0);
	}
	return chunked_end(&c);
}

static void
fuzz_chunked(const char *bytes, size_t len, bool is_signed)
{
	CLEANUP(text_fini)
	struct text a = {0}, b = {0};

	assert(decode(bytes, len, is_signed, SIZE_MAX, &a) == decode(bytes, len, is_signed, 3, &b));
	assert(a.len == b.len && memcmp(a.s, b.s, a.len) == 0);
}

/* A query, and then lines NAME:VALUE. */
static void
fuzz_signature(char *lines)
{
	CLEANUP(pairs_fini)
	struct pairs query = {0}, headers = {0}, again = {0};
	CLEANUP(text_fini)
	struct text encoded = {0};
	struct sigv4 s = {0};
	char *value;

	if (!pairs_parse(&query, strsep(&lines, "\n")))
		return;
	pairs_encode(&query, &encoded);
	assert(pairs_parse(&again, encoded.s) && again.nr == query.nr);
	for (uint32_t i = 0; i < query.nr; i++)
		assert(equal(again.v[i].name, query.v[i].name) &&
		       equal(again.v[i].value, query.v[i].value));
	while ((value = strsep(&lines, "\n")) != NULL) {
		const char *name = strsep(&value, ":");

		pairs_add(&headers, name, or_empty(value));
	}
	if (sigv2_is_used(&headers, &query)) {
		struct sigv2 old;

		assert(!sigv2_take(&old, &headers, &query) ||
		       !sigv2_verify(&old, "secret", "GET", "/", &headers, &query));
	}
	if (sigv4_parse(&s, &headers, &query) != SIGV4_OK)
		return;
	sigv4_unsigned_header(&s, &headers);
	assert(!sigv4_verify(&s, "secret", "GET", "/", &headers, &query));
}

/* Any text gives a well-formed document, and comes back unless text_xml() says otherwise. */
static void
fuzz_value(const char *value)
{
	CLEANUP(xml_destroyp)
	struct xml *doc = NULL;
	CLEANUP(text_fini)
	struct text t = {0};
	uint8_t bytes[DIGEST_MAX];
	uint64_t off, len;
	time_t time;
	bool exact;

	if (range_parse(value, 1000, &off, &len) == RANGE_OK)
		assert(len > 0 && off < 1000 && len <= 1000 - off);
	date_parse(value, &time);
	etag_matches(value, "0123");
	(void)base64_decode(value, bytes, MD5_BYTES);
	hex_decode(value, bytes, MD5_BYTES);
	text_str(&t, "<a>");
	exact = text_xml(&t, value);
	text_str(&t, "</a>");
	doc = xml_parse(t.s, t.len);
	assert(doc != NULL && exact == equal(or_empty(doc->text), value));
	assert(!exact || utf8_length(value) >= 0);
}

static void
fuzz_xml(const char *bytes, size_t len)
{
	CLEANUP(xml_destroyp)
	struct xml *doc = xml_parse(bytes, len);

	assert((xml_count(doc, "Object") > 0) == (xml_text(doc, "Object") != NULL));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const char *rest = (const char *)data + 1;
	CLEANUP(freep)
	char *text = NULL;

	if (size == 0 || size > 1 << 16)
		return 0;
	text = must(strndup(rest, size - 1));
	if (data[0] == 'c' || data[0] == 'C')
		fuzz_chunked(rest, size - 1, data[0] == 'C');
	else if (data[0] == 's')
		fuzz_signature(text);
	else if (data[0] == 'x')
		fuzz_xml(rest, size - 1);
	else
		fuzz_value(text);
	return 0;
}
