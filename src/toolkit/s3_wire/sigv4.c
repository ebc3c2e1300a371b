/* Parsing, verifying and making signatures (sigv4.h). */
#include "toolkit/s3_wire/sigv4.h"

#include <stdio.h>

#include <openssl/crypto.h>

#define EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

enum { DAY_BYTES = 8, SHA256_BLOCK_BYTES = 64 };

static bool
copy(char *to, size_t room, const char *from, size_t len)
{
	if (len == 0 || len >= room)
		return false;
	memcpy(to, from, len);
	to[len] = '\0';
	return true;
}

static bool
fields_take(struct sigv4 *s, const char *credential, const char *headers, const char *signature)
{
	const char *scope = credential != NULL ? strchr(credential, '/') : NULL;
	const char *region;

	if (scope == NULL || headers == NULL || signature == NULL ||
	    !copy(s->key_id, sizeof(s->key_id), credential, scope - credential) ||
	    !copy(s->scope, sizeof(s->scope), scope + 1, strlen(scope + 1)))
		return false;
	region = strchr(s->scope, '/');
	return region == s->scope + DAY_BYTES &&
	       equal(strchr(region + 1, '/'), "/s3/aws4_request") &&
	       copy(s->signed_headers, sizeof(s->signed_headers), headers, strlen(headers)) &&
	       copy(s->signature, sizeof(s->signature), signature, strlen(signature));
}

static bool
authorization_parse(struct sigv4 *s, const char *fields)
{
	CLEANUP(freep)
	char *words = must(strdup(fields));
	const char *credential = NULL, *headers = NULL, *signature = NULL;
	char *rest = words, *word;

	while ((word = strsep(&rest, ", ")) != NULL) {
		const char *name = strsep(&word, "=");

		if (equal(name, "Credential"))
			credential = word;
		else if (equal(name, "SignedHeaders"))
			headers = word;
		else if (equal(name, "Signature"))
			signature = word;
	}
	return fields_take(s, credential, headers, signature);
}

/* Parse X-Amz-Expires. A URL with a negative life has expired. */
static bool
life_parse(struct sigv4 *s, const char *text)
{
	bool valid = decimal_parse(text + (*text == '-'), &s->expires_s);

	if (*text == '-')
		s->expires_s = 0;
	return valid;
}

enum sigv4_result
sigv4_parse(struct sigv4 *s, const struct pairs *headers, const struct pairs *query)
{
	const char *authorization = pairs_get(headers, "authorization");
	const char *algorithm = pairs_get(query, "X-Amz-Algorithm");
	const char *date = pairs_get(headers, "x-amz-date");
	struct tm tm;

	s->presigned = algorithm != NULL;
	if (authorization == NULL && algorithm == NULL)
		return SIGV4_ABSENT;
	if (s->presigned ? !equal(algorithm, SIGV4_ALGORITHM)
			 : !starts_with(authorization, SIGV4_ALGORITHM " "))
		return SIGV4_OTHER_VERSION;
	if (s->presigned) {
		date = pairs_get(query, "X-Amz-Date");
		if (authorization != NULL ||
		    !life_parse(s, or_empty(pairs_get(query, "X-Amz-Expires"))) ||
		    !fields_take(s, pairs_get(query, "X-Amz-Credential"),
				 pairs_get(query, "X-Amz-SignedHeaders"),
				 pairs_get(query, "X-Amz-Signature")))
			return SIGV4_MALFORMED;
	} else if (!authorization_parse(s, authorization + strlen(SIGV4_ALGORITHM))) {
		return SIGV4_MALFORMED;
	}
	if (!date_parse(date != NULL ? date : pairs_get(headers, "date"), &s->time) ||
	    gmtime_r(&s->time, &tm) == NULL ||
	    strftime(s->date, sizeof(s->date), "%Y%m%dT%H%M%SZ", &tm) == 0)
		return SIGV4_NO_DATE;
	return strncmp(s->date, s->scope, DAY_BYTES) == 0 ? SIGV4_OK : SIGV4_MALFORMED;
}

static bool
is_signed(const struct sigv4 *s, const char *name)
{
	for (const char *p = s->signed_headers; *p != '\0'; p += *p == ';') {
		size_t len = strcspn(p, ";");

		if (len == strlen(name) && memcmp(p, name, len) == 0)
			return true;
		p += len;
	}
	return false;
}

const char *
sigv4_unsigned_header(const struct sigv4 *s, const struct pairs *headers)
{
	for (uint32_t i = 0; i < headers->nr; i++) {
		const char *name = headers->v[i].name;

		/* The signature covers the value of x-amz-content-sha256 in any case. */
		if (starts_with(name, "x-amz-") && !equal(name, "x-amz-content-sha256") &&
		    !is_signed(s, name))
			return name;
	}
	return is_signed(s, "host") ? NULL : "host";
}

/* RFC 2104. HMAC() of OpenSSL 3.0 looks its algorithms up in every call, under a lock. */
static void
hmac(const void *key, size_t key_len, const char *message, size_t len, uint8_t out[SHA256_BYTES])
{
	CLEANUP(digest_fini)
	struct digest d;
	uint8_t pad[SHA256_BLOCK_BYTES] = {0};

	digest_init(&d, ALG_SHA256);
	if (key_len > sizeof(pad)) {
		digest_add(&d, key, key_len);
		digest_end(&d, pad);
	} else {
		memcpy(pad, key, key_len);
	}
	for (size_t i = 0; i < sizeof(pad); i++)
		pad[i] ^= 0x36;
	digest_add(&d, pad, sizeof(pad));
	digest_add(&d, message, len);
	digest_end(&d, out);
	for (size_t i = 0; i < sizeof(pad); i++)
		pad[i] ^= 0x36 ^ 0x5c;
	digest_add(&d, pad, sizeof(pad));
	digest_add(&d, out, SHA256_BYTES);
	digest_end(&d, out);
}

static void
key_derive(struct sigv4 *s, const char *secret)
{
	CLEANUP(text_fini)
	struct text first = {0};
	const char *part = s->scope + DAY_BYTES;

	text_printf(&first, "AWS4%s", secret);
	hmac(first.s, first.len, s->scope, DAY_BYTES, s->key);
	while (*part++ == '/') {
		size_t len = strcspn(part, "/");

		hmac(s->key, sizeof(s->key), part, len, s->key);
		part += len;
	}
}

static void
signature_make(const struct sigv4 *s, const char *kind, const char *lines,
	       uint8_t out[SHA256_BYTES])
{
	char text[512];
	int len = snprintf(text, sizeof(text), SIGV4_ALGORITHM "%s\n%s\n%s\n%s", kind, s->date,
			   s->scope, lines);

	hmac(s->key, sizeof(s->key), text, len, out);
}

static bool
signs(const struct sigv4 *s, const char *kind, const char *lines, const char *signature)
{
	uint8_t expected[SHA256_BYTES], given[SHA256_BYTES];

	signature_make(s, kind, lines, expected);
	return hex_decode(signature, given, sizeof(given)) &&
	       CRYPTO_memcmp(expected, given, sizeof(given)) == 0;
}

static void
canonical_query(struct text *t, const struct pairs *query)
{
	CLEANUP(pairs_fini)
	struct pairs encoded = {0};

	for (uint32_t i = 0; i < query->nr; i++) {
		CLEANUP(text_fini)
		struct text name = {0}, value = {0};

		text_url(&name, query->v[i].name, false);
		text_url(&value, query->v[i].value, false);
		if (!equal(name.s, "X-Amz-Signature"))
			pairs_add(&encoded, name.s, value.s);
	}
	pairs_sort(&encoded);
	for (uint32_t i = 0; i < encoded.nr; i++)
		text_printf(t, "%s%s=%s", i > 0 ? "&" : "", encoded.v[i].name, encoded.v[i].value);
}

static void
canonical_headers(struct text *t, const struct sigv4 *s, const struct pairs *headers)
{
	CLEANUP(freep)
	char *names = must(strdup(s->signed_headers));
	char *rest = names, *name;

	while ((name = strsep(&rest, ";")) != NULL) {
		const char *value = or_empty(pairs_get(headers, name));

		text_str(t, name);
		text_str(t, ":");
		for (const char *gap = ""; *(value += strspn(value, " \t")) != '\0'; gap = " ") {
			size_t len = strcspn(value, " \t");

			text_str(t, gap);
			text_add(t, value, len);
			value += len;
		}
		text_str(t, "\n");
	}
}

static char *
request_hash(const struct sigv4 *s, const char *method, const char *path,
	     const struct pairs *headers, const struct pairs *query, char hash[DIGEST_TEXT_MAX])
{
	const char *payload = pairs_get(headers, "x-amz-content-sha256");
	CLEANUP(text_fini)
	struct text t = {0};

	if (payload == NULL || (s->presigned && !is_signed(s, "x-amz-content-sha256")))
		payload = SIGV4_UNSIGNED;
	text_printf(&t, "%s\n", method);
	text_url(&t, path, true);
	text_str(&t, "\n");
	canonical_query(&t, query);
	text_str(&t, "\n");
	canonical_headers(&t, s, headers);
	text_printf(&t, "\n%s\n%s", s->signed_headers, payload);
	return sha256_hex(t.s, t.len, hash);
}

bool
sigv4_verify(struct sigv4 *s, const char *secret, const char *method, const char *path,
	     const struct pairs *headers, const struct pairs *query)
{
	char hash[DIGEST_TEXT_MAX];

	key_derive(s, secret);
	return signs(s, "", request_hash(s, method, path, headers, query, hash), s->signature);
}

bool
sigv4_verify_next(struct sigv4 *s, bool trailer, const char *hash, const char *signature)
{
	char lines[3 * DIGEST_TEXT_MAX];

	snprintf(lines, sizeof(lines), "%s\n%s%s", s->signature, trailer ? "" : EMPTY_SHA256 "\n",
		 hash);
	return signs(s, trailer ? "-TRAILER" : "-PAYLOAD", lines, signature) &&
	       copy(s->signature, sizeof(s->signature), signature, strlen(signature));
}

void
sigv4_sign(const struct sigv4_signer *by, const char *method, const char *path,
	   struct pairs *headers, const struct pairs *query)
{
	CLEANUP(text_fini)
	struct text names = {0};
	uint8_t signature[SHA256_BYTES];
	char hash[DIGEST_TEXT_MAX];
	struct sigv4 s = {0};
	struct tm tm;

	strftime(s.date, sizeof(s.date), "%Y%m%dT%H%M%SZ", gmtime_r(&by->time, &tm));
	snprintf(s.scope, sizeof(s.scope), "%.8s/%s/s3/aws4_request", s.date, by->region);
	pairs_add(headers, "x-amz-date", s.date);
	pairs_sort(headers);
	for (uint32_t i = 0; i < headers->nr; i++)
		text_printf(&names, "%s%s", i > 0 ? ";" : "", headers->v[i].name);
	copy(s.signed_headers, sizeof(s.signed_headers), names.s, names.len);
	key_derive(&s, by->secret);
	signature_make(&s, "", request_hash(&s, method, path, headers, query, hash), signature);
	pairs_addf(headers, "authorization",
		   SIGV4_ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s", by->key_id,
		   s.scope, s.signed_headers,
		   hex_encode(signature, sizeof(signature), s.signature));
}
