/*
 * Receives the body of a request. Each request has a job, a coroutine that runs its operation. The
 * connection decodes and hashes the body into one block while the job stores the other block. The
 * job gets the last block only when length, signatures and checksums are right.
 */
#include <inttypes.h>

#include "s3/http/request.h"

#define STREAMING_SIGNED   "STREAMING-" SIGV4_ALGORITHM "-PAYLOAD"
#define STREAMING_UNSIGNED "STREAMING-UNSIGNED-PAYLOAD-TRAILER"

enum { APART_BYTES_MIN = 4 << 20, HASHER_POLL_NS = 250000 };

/* --- hashing --- */

/* Return whether another thread hashes the body's blocks. MD5 takes longer than all other work, so
 * that pays for large blocks. Only few transfers at a time have those. */
static bool
hashes_apart(const struct body *b)
{
	return b->block_bytes >= APART_BYTES_MIN;
}

static void
hashes_add(struct body *b, const char *bytes, size_t len)
{
	digest_add(&b->md5, bytes, len);
	digest_add(&b->sha256, bytes, len);
	digest_add(&b->sum, bytes, len);
}

static void *
hasher_run(void *arg)
{
	struct body *b = arg;

	hashes_add(b, b->hasher.bytes, b->hasher.len);
	return NULL;
}

static void
hasher_start(struct body *b, const char *bytes, size_t len)
{
	b->hasher.bytes = bytes;
	b->hasher.len = len;
	b->hasher.running = pthread_create(&b->hasher.thread, NULL, hasher_run, b) == 0;
	if (!b->hasher.running)
		hasher_run(b);
}

void
body_hasher_wait(struct body *b)
{
	while (b->hasher.running && pthread_tryjoin_np(b->hasher.thread, NULL) == EBUSY)
		dc_sleep(HASHER_POLL_NS);
	b->hasher.running = false;
}

/* --- on the connection's side --- */

bool
body_has_block(const struct body *b)
{
	return b->filled == b->block_bytes && b->got < b->size;
}

size_t
body_feed(struct body *b, const char *bytes, size_t len)
{
	size_t done = 0;

	while (done < len && !b->too_long && !body_has_block(b)) {
		size_t room = max(b->block_bytes - b->filled, 1), n = min(len - done, room);
		const char *p = bytes + done;
		bool is_data = true;

		if (b->is_chunked)
			n = chunked_take(&b->chunked, p, len - done, room, &is_data);
		done += n;
		b->too_long = is_data && n > min(b->size, b->limit) - b->got;
		if (!is_data || b->too_long)
			continue;
		memcpy(b->filling + b->filled, p, n);
		b->filled += n;
		b->got += n;
		if (!hashes_apart(b))
			hashes_add(b, p, n);
	}
	return b->too_long ? len : done;
}

void
body_fini(struct body *b)
{
	chunked_fini(&b->chunked);
	digest_fini(&b->md5);
	digest_fini(&b->sha256);
	digest_fini(&b->sum);
	free(b->filling);
	free(b->full);
}

/* --- on the job's side --- */

static int
encoding_prepare(struct request *r)
{
	const char *hash = header(r, "x-amz-content-sha256");
	uint8_t bytes[SHA256_BYTES];
	struct body *b = &r->body;

	if (equal(hash, STREAMING_SIGNED) || equal(hash, STREAMING_SIGNED "-TRAILER") ||
	    equal(hash, STREAMING_UNSIGNED)) {
		b->is_chunked = true;
		chunked_init(&b->chunked, equal(hash, STREAMING_UNSIGNED) ? NULL : &r->signature);
		b->size = SIZE_UNKNOWN;
		decimal_parse(header(r, "x-amz-decoded-content-length"), &b->size);
	} else if (header(r, "x-amz-decoded-content-length") != NULL ||
		   header(r, "x-amz-trailer") != NULL) {
		return fail(r, "InvalidRequest",
			    "An aws-chunked body needs a STREAMING value in x-amz-content-sha256.");
	} else if (hex_decode(hash, bytes, sizeof(bytes))) {
		digest_init(&b->sha256, ALG_SHA256);
	} else if (hash != NULL && !equal(hash, SIGV4_UNSIGNED)) {
		return fail(r, "InvalidArgument", "The value of x-amz-content-sha256 is unknown.");
	}
	return 0;
}

static int
checksum_prepare(struct request *r, enum algorithm algorithm)
{
	const char *named = header(r, "x-amz-sdk-checksum-algorithm");
	const char *trailer = header(r, "x-amz-trailer");
	enum algorithm given = ALG_NONE;
	struct body *b = &r->body;

	for (enum algorithm a = ALG_CRC32; a < ALG_MD5; a++) {
		bool in_trailer = trailer != NULL && strcasecmp(trailer, algorithms[a].header) == 0;

		if (!in_trailer && header(r, algorithms[a].header) == NULL)
			continue;
		if (given != ALG_NONE)
			return fail(r, "InvalidRequest", "A request may have only one checksum.");
		given = a;
		b->sum_in_trailer = in_trailer;
		b->expected_sum = header(r, algorithms[a].header);
	}
	if ((trailer != NULL && !b->sum_in_trailer) ||
	    (named != NULL && algorithm_named(named) == ALG_NONE))
		return fail(r, "InvalidRequest",
			    "The checksums are CRC32, CRC32C, CRC64NVME, SHA1 and SHA256.");
	if (given == ALG_NONE)
		given = algorithm_named(named);
	if (given != ALG_NONE && algorithm != ALG_NONE && given != algorithm)
		return fail(r, "InvalidRequest", "This upload has %s checksums.",
			    algorithms[algorithm].name);
	digest_init(&b->sum, given != ALG_NONE ? given : algorithm);
	return 0;
}

static int
too_large(struct request *r)
{
	return fail(r,
		    r->body.limit == XML_BYTES_MAX ? "MaxMessageLengthExceeded" : "EntityTooLarge",
		    "The body of this request may have at most %" PRIu64 " bytes.", r->body.limit);
}

int
body_begin(struct request *r, uint64_t limit, enum algorithm algorithm, bool sum_is_of_body)
{
	const char *md5 = header(r, "content-md5");
	struct body *b = &r->body;
	uint8_t bytes[MD5_BYTES];

	b->limit = limit;
	if (encoding_prepare(r) != 0 || (sum_is_of_body && checksum_prepare(r, algorithm) != 0))
		return FAILED;
	if (md5 != NULL && !base64_decode(md5, bytes, sizeof(bytes)))
		return fail(r, "InvalidDigest", "Content-MD5 is not 16 bytes in base64.");
	if (b->size != SIZE_UNKNOWN && b->size > limit)
		return too_large(r);
	digest_init(&b->md5, ALG_MD5);
	b->block_bytes = request_block_bytes(r, b->size);
	b->filling = must(malloc(b->block_bytes + 1));
	if (b->size > b->block_bytes)
		b->full = must(malloc(b->block_bytes));
	b->wanted = true;
	return 0;
}

static int
framing_verify(struct request *r)
{
	struct body *b = &r->body;
	enum chunked_state end = b->is_chunked ? chunked_end(&b->chunked) : CHUNK_TRAILER;

	if (b->too_long && b->size == SIZE_UNKNOWN)
		return too_large(r);
	if (end == CHUNK_BAD_SIGNATURE)
		return fail(r, "SignatureDoesNotMatch", "The signature of a chunk is wrong.");
	if (end != CHUNK_TRAILER || b->too_long || (b->size != SIZE_UNKNOWN && b->got != b->size))
		return fail(
		    r, "IncompleteBody",
		    "The body does not have the declared length, or its chunks are malformed.");
	if (b->sum_in_trailer)
		b->expected_sum =
		    pairs_get(&b->chunked.trailers, algorithms[b->sum.algorithm].header);
	if (b->chunked.trailers.nr != b->sum_in_trailer ||
	    (b->sum_in_trailer && b->expected_sum == NULL))
		return fail(r, "MalformedTrailerError",
			    "The trailer is not what x-amz-trailer says.");
	return 0;
}

static int
body_verify(struct request *r)
{
	const char *md5 = header(r, "content-md5");
	uint8_t bytes[DIGEST_MAX];
	char text[DIGEST_TEXT_MAX];
	struct body *b = &r->body;

	if (framing_verify(r) != 0)
		return FAILED;
	if (b->sha256.algorithm != ALG_NONE &&
	    strcasecmp(digest_hex(&b->sha256, text), header(r, "x-amz-content-sha256")) != 0)
		return fail(r, "XAmzContentSHA256Mismatch", "The body's SHA-256 is %s.", text);
	digest_end(&b->md5, bytes);
	hex_encode(bytes, MD5_BYTES, b->etag);
	if (md5 != NULL && !equal(base64_encode(bytes, MD5_BYTES, text), md5))
		return fail(r, "BadDigest", "The body's MD5 is %s.", text);
	digest_base64(&b->sum, b->checksum);
	if (b->expected_sum != NULL && !equal(b->expected_sum, b->checksum))
		return fail(r, "BadDigest", "The body's %s is %s.",
			    algorithms[b->sum.algorithm].name, b->checksum);
	return auth_renew(r);
}

int
body_next(struct request *r, const char **ret_data, size_t *ret_len, bool *ret_last)
{
	struct body *b = &r->body;
	char *block;

	while (!b->received && !body_has_block(b) && r->conn != NULL)
		request_wait(r);
	body_hasher_wait(b);
	*ret_data = block = b->filling;
	*ret_len = b->filled;
	*ret_last = b->received;
	if (hashes_apart(b))
		hasher_start(b, block, b->filled);
	if (b->received) {
		body_hasher_wait(b);
		return body_verify(r);
	}
	if (r->conn == NULL)
		return fail(r, "IncompleteBody", "The connection ended within the body.");
	b->filling = b->full;
	b->full = block;
	b->filled = 0;
	request_resume(r);
	return 0;
}

int
body_xml(struct request *r, const char *root, bool optional, struct xml **ret_doc)
{
	CLEANUP(text_fini)
	struct text t = {0};
	bool last = false;
	const char *data;
	size_t len;

	/* The checksum in the headers of that request is the whole object's. */
	if (body_begin(r, XML_BYTES_MAX, ALG_NONE, !equal(root, "CompleteMultipartUpload")) != 0)
		return FAILED;
	while (!last) {
		if (body_next(r, &data, &len, &last) != 0)
			return FAILED;
		text_add(&t, data, len);
	}
	if (t.len == 0 && optional)
		return 0;
	*ret_doc = xml_parse(t.s, t.len);
	if (*ret_doc == NULL || !equal((*ret_doc)->name, root))
		return fail(
		    r, "MalformedXML",
		    "The body must be a document <%s> without a document type, with at most "
		    "%d levels and %d elements.",
		    root, XML_DEPTH_MAX, XML_ELEMENTS_MAX);
	return 0;
}
