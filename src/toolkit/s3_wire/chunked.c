/* The decoder of aws-chunked bodies (chunked.h). It takes its input in pieces of any size. */
#include "toolkit/s3_wire/chunked.h"

#define SIGNATURE_FIELD ";chunk-signature="

enum { SIZE_DIGITS_MAX = 15, TRAILER_LINES_MAX = 16 };

void
chunked_init(struct chunked *c, struct sigv4 *signer)
{
	*c = (struct chunked){.signer = signer};
	digest_init(&c->hash, signer != NULL ? ALG_SHA256 : ALG_NONE);
}

static enum chunked_state
chunk_verify(struct chunked *c, enum chunked_state next)
{
	char hash[DIGEST_TEXT_MAX];

	if (c->signer == NULL ||
	    sigv4_verify_next(c->signer, false, digest_hex(&c->hash, hash), c->signature))
		return next;
	return CHUNK_BAD_SIGNATURE;
}

static enum chunked_state
head_parse(struct chunked *c)
{
	size_t digits = strspn(c->line, "0123456789abcdefABCDEF");
	const char *rest = c->line + digits;

	if (digits == 0 || digits > SIZE_DIGITS_MAX || (*rest != '\0' && *rest != ';'))
		return CHUNK_MALFORMED;
	c->left = strtoull(c->line, NULL, 16);
	if (c->signer != NULL) {
		if (!starts_with(rest, SIGNATURE_FIELD) ||
		    strlen(rest + strlen(SIGNATURE_FIELD)) != sizeof(c->signature) - 1)
			return CHUNK_BAD_SIGNATURE;
		memcpy(c->signature, rest + strlen(SIGNATURE_FIELD), sizeof(c->signature));
	}
	return c->left > 0 ? CHUNK_DATA : chunk_verify(c, CHUNK_TRAILER);
}

/* Parse one line of the trailer. Empty lines are skipped, because clients differ in those that they
 * put around the trailer's signature. */
static enum chunked_state
trailer_parse(struct chunked *c)
{
	char hash[DIGEST_TEXT_MAX], *value = c->line;
	char *name = strsep(&value, ":");

	if (++c->trailer_line_nr > TRAILER_LINES_MAX)
		return CHUNK_MALFORMED;
	if (*name == '\0' && value == NULL)
		return CHUNK_TRAILER;
	if (value == NULL || c->trailer_signed)
		return CHUNK_MALFORMED;
	value += strspn(value, " ");
	lower_case(name);
	if (c->signer != NULL && equal(name, "x-amz-trailer-signature")) {
		c->trailer_signed =
		    sigv4_verify_next(c->signer, true, digest_hex(&c->hash, hash), value);
		return c->trailer_signed ? CHUNK_TRAILER : CHUNK_BAD_SIGNATURE;
	}
	pairs_add(&c->trailers, name, value);
	digest_add(&c->hash, name, strlen(name));
	digest_add(&c->hash, ":", 1);
	digest_add(&c->hash, value, strlen(value));
	digest_add(&c->hash, "\n", 1);
	return CHUNK_TRAILER;
}

static enum chunked_state
line_parse(struct chunked *c)
{
	if (c->line_len > 0 && c->line[c->line_len - 1] == '\r')
		c->line_len--;
	c->line[c->line_len] = '\0';
	c->line_len = 0;
	if (c->state == CHUNK_TAIL)
		return c->line[0] == '\0' ? chunk_verify(c, CHUNK_HEAD) : CHUNK_MALFORMED;
	return c->state == CHUNK_HEAD ? head_parse(c) : trailer_parse(c);
}

size_t
chunked_take(struct chunked *c, const char *bytes, size_t len, size_t room, bool *ret_data)
{
	*ret_data = c->state == CHUNK_DATA;
	if (c->state == CHUNK_DATA) {
		len = len < room ? len : room;
		len = len < c->left ? len : c->left;
		digest_add(&c->hash, bytes, len);
		c->left -= len;
		if (c->left == 0)
			c->state = CHUNK_TAIL;
		return len;
	}
	for (size_t i = 0; i < len && c->state < CHUNK_MALFORMED; i++) {
		if (bytes[i] == '\n') {
			c->state = line_parse(c);
			return i + 1;
		}
		if (bytes[i] == '\0' || c->line_len == sizeof(c->line) - 1)
			c->state = CHUNK_MALFORMED;
		else
			c->line[c->line_len++] = bytes[i];
	}
	return len;
}

enum chunked_state
chunked_end(const struct chunked *c)
{
	if (c->state != CHUNK_TRAILER)
		return c->state;
	if (c->line_len > 0)
		return CHUNK_MALFORMED;
	return c->signer != NULL && c->trailers.nr > 0 && !c->trailer_signed ? CHUNK_BAD_SIGNATURE
									     : CHUNK_TRAILER;
}

void
chunked_fini(struct chunked *c)
{
	digest_fini(&c->hash);
	pairs_fini(&c->trailers);
}
