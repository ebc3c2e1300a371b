/* Parsing and verifying presigned URLs with AWS Signature Version 2 (sigv2.h). */
#include "toolkit/s3_wire/sigv2.h"

#include <inttypes.h>
#include <stdio.h>

#include <openssl/crypto.h>
#include <openssl/hmac.h>

/* The parameters that a signature covers. */
static const char *const subresources[] = {"acl",
					   "cors",
					   "delete",
					   "lifecycle",
					   "location",
					   "object-lock",
					   "partNumber",
					   "policy",
					   "response-cache-control",
					   "response-content-disposition",
					   "response-content-encoding",
					   "response-content-language",
					   "response-content-type",
					   "response-expires",
					   "tagging",
					   "uploadId",
					   "uploads",
					   "versionId",
					   "versioning",
					   "versions",
					   NULL};

bool
sigv2_is_used(const struct pairs *headers, const struct pairs *query)
{
	return pairs_get(query, "AWSAccessKeyId") != NULL &&
	       pairs_get(query, "X-Amz-Algorithm") == NULL &&
	       pairs_get(headers, "authorization") == NULL;
}

static char *
trimmed(const char *value)
{
	const char *start = value + strspn(value, " \t");
	size_t len = strlen(start);

	while (len > 0 && strchr(" \t", start[len - 1]) != NULL)
		len--;
	return must(strndup(start, len));
}

/* Add a header that was given in the query. Returns false if it contradicts a header that was sent,
 * has a line break, or has a colon in its name. The last two would let two different requests have
 * the same signed text. */
static bool
header_take(struct pairs *headers, const char *name, const char *given)
{
	CLEANUP(freep)
	char *value = trimmed(given);
	const char *sent = pairs_get(headers, name);

	if (strpbrk(name, ":\r\n") != NULL || strpbrk(value, "\r\n") != NULL)
		return false;
	if (sent == NULL)
		pairs_add(headers, name, value);
	return sent == NULL || equal(sent, value);
}

bool
sigv2_take(struct sigv2 *s, struct pairs *headers, struct pairs *query)
{
	static const char *const own[] = {"AWSAccessKeyId", "Expires", "Signature", NULL};
	const char *signature = pairs_get(query, "Signature");
	bool valid = decimal_parse(pairs_get(query, "Expires"), &s->expires);
	struct pairs rest = {0};
	uint32_t own_nr = 0;

	if (signature == NULL)
		return false;
	snprintf(s->key_id, sizeof(s->key_id), "%s", or_empty(pairs_get(query, "AWSAccessKeyId")));
	snprintf(s->signature, sizeof(s->signature), "%s",
		 strlen(signature) < sizeof(s->signature) ? signature : "");
	for (const struct pair *p = query->v; p < query->v + query->nr; p++) {
		CLEANUP(freep)
		char *lower = lower_case(must(strdup(p->name)));

		if (is_among(p->name, own))
			own_nr++;
		else if (starts_with(lower, "x-amz-") || equal(lower, "content-md5") ||
			 equal(lower, "content-type"))
			valid &= header_take(headers, lower, p->value);
		else
			pairs_add(&rest, p->name, p->value);
	}
	pairs_fini(query);
	*query = rest;
	return valid && own_nr == 3;
}

const char *
sigv2_unsigned_parameter(const struct pairs *query)
{
	for (uint32_t i = 0; i < query->nr; i++)
		if (!is_among(query->v[i].name, subresources))
			return query->v[i].name;
	return NULL;
}

static void
canonical_headers(struct text *t, const struct pairs *headers)
{
	CLEANUP(pairs_fini)
	struct pairs sorted = {0};

	pairs_copy(&sorted, headers, "x-amz-");
	pairs_sort(&sorted);
	for (uint32_t i = 0; i < sorted.nr; i++)
		text_printf(t, "%s:%s\n", sorted.v[i].name, sorted.v[i].value);
}

static bool
takes_value(const char *name)
{
	static const char *const ids[] = {"partNumber", "uploadId", "versionId", NULL};

	return starts_with(name, "response-") || is_among(name, ids);
}

static void
canonical_query(struct text *t, const struct pairs *query, bool marks_empty)
{
	CLEANUP(pairs_fini)
	struct pairs sorted = {0};

	for (uint32_t i = 0; i < query->nr; i++)
		if (is_among(query->v[i].name, subresources))
			pairs_add(&sorted, query->v[i].name, query->v[i].value);
	pairs_sort(&sorted);
	for (uint32_t i = 0; i < sorted.nr; i++) {
		const struct pair *p = &sorted.v[i];

		text_printf(t, "%c%s", i == 0 ? '?' : '&', p->name);
		if (*p->value != '\0' || (marks_empty && takes_value(p->name)))
			text_printf(t, "=%s", p->value);
	}
}

static bool
signs(const struct sigv2 *s, const char *secret, const struct text *t)
{
	char expected[sizeof(s->signature)];
	uint8_t mac[EVP_MAX_MD_SIZE];
	unsigned int len;

	return strlen(s->signature) == sizeof(expected) - 1 &&
	       HMAC(EVP_sha1(), secret, (int)strlen(secret), (const uint8_t *)t->s, t->len, mac,
		    &len) != NULL &&
	       CRYPTO_memcmp(base64_encode(mac, len, expected), s->signature, sizeof(expected)) ==
		   0;
}

bool
sigv2_verify(const struct sigv2 *s, const char *secret, const char *method, const char *path,
	     const struct pairs *headers, const struct pairs *query)
{
	CLEANUP(text_fini)
	struct text t = {0};
	size_t query_off;

	text_printf(&t, "%s\n%s\n%s\n%" PRIu64 "\n", method,
		    or_empty(pairs_get(headers, "content-md5")),
		    or_empty(pairs_get(headers, "content-type")), s->expires);
	canonical_headers(&t, headers);
	text_str(&t, path);
	query_off = t.len;
	/* Clients differ in whether they sign the "=" before an empty value. */
	canonical_query(&t, query, true);
	if (signs(s, secret, &t))
		return true;
	t.len = query_off;
	canonical_query(&t, query, false);
	return signs(s, secret, &t);
}
