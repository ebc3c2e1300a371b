/*
 * Serves PutObject, CopyObject, UploadPart and UploadPartCopy. The data comes from the request's
 * body or from another object.
 */
#include "s3/ops/ops.h"

struct conditions
write_conditions(const struct request *r)
{
	return (struct conditions){.match = header(r, "if-match"),
				   .none_match = header(r, "if-none-match")};
}

static int
key_check_writable(struct request *r, uint64_t size)
{
	if (utf8_length(r->key) < 0)
		return fail(r, "InvalidURI", "A key must be UTF-8.");
	if (size > 0 && r->key[strlen(r->key) - 1] == '/')
		return fail(r, "InvalidRequest",
			    "A key that ends with a slash is a directory, and cannot have data.");
	return 0;
}

/* --- from a body --- */

static int
body_expect(struct request *r, enum algorithm algorithm)
{
	if (header(r, "content-length") == NULL && !r->body.present)
		return fail(r, "MissingContentLength", "The header Content-Length is missing.");
	return body_begin(r, PUT_BYTES_MAX, algorithm, true);
}

/* Write the request's body to the sink, and add its ETag and its checksum to the fields in meta. */
static int
body_store(struct request *r, struct sink *sink, struct pairs *meta)
{
	bool last = false;
	const char *data;
	size_t len;

	while (!last)
		if (body_next(r, &data, &len, &last) != 0 || key_check_writable(r, len) != 0 ||
		    fail_errno(r, sink_write(sink, data, len, last), NULL) != 0)
			return FAILED;
	pairs_add(meta, "d.etag", r->body.etag);
	checksum_add(meta, r->body.sum.algorithm, r->body.checksum);
	reply_etag(r, r->body.etag);
	checksum_give(r, meta, r->body.checksum);
	return 0;
}

int
op_put_object(struct request *r)
{
	CLEANUP(sink_fini)
	struct sink sink = {.bucket = r->bucket, .key = r->key};
	CLEANUP(pairs_fini)
	struct pairs meta = {0};
	struct conditions c = write_conditions(r);

	if (headers_take(r, &meta) != 0 || tags_take(r, &meta) != 0 ||
	    body_expect(r, ALG_NONE) != 0 || body_store(r, &sink, &meta) != 0)
		return FAILED;
	return fail_errno(r, object_put(r->bucket, r->key, &sink, &meta, &c), NULL);
}

static int
part_target(struct request *r, struct upload *u, uint32_t *ret_number)
{
	if (part_number_parse(r, ret_number) != 0)
		return FAILED;
	return fail_errno(r, upload_open(r->bucket, r->key, parameter(r, "uploadId"), u),
			  "NoSuchUpload");
}

int
op_upload_part(struct request *r)
{
	CLEANUP(upload_fini)
	struct upload u = {0};
	CLEANUP(sink_fini)
	struct sink sink = {.bucket = r->bucket, .key = r->key};
	CLEANUP(pairs_fini)
	struct pairs meta = {0};
	uint32_t number;

	if (part_target(r, &u, &number) != 0 ||
	    body_expect(r, checksum_algorithm(&u.record.meta)) != 0 ||
	    fail_errno(r, part_begin(&u, number, r->body.size, &sink), "NoSuchUpload") != 0 ||
	    body_store(r, &sink, &meta) != 0)
		return FAILED;
	return fail_errno(r, part_commit(&u, number, &sink, &meta), "NoSuchUpload");
}

/* --- from another object --- */

struct source {
	char *path; /* BUCKET, a zero byte, and the key */
	const char *key;
	struct bucket *bucket;
	struct object object;
};

static void
source_fini(struct source *s)
{
	object_fini(&s->object);
	bucket_putp(&s->bucket);
	free(s->path);
}

/* Set the path and the key, and return the name of the bucket. */
static const char *
source_parse(struct source *s, const char *text, size_t len, bool plus_is_space)
{
	char *rest, *name;

	free(s->path);
	s->path = url_decode(text, len, plus_is_space);
	rest = s->path != NULL ? s->path + (s->path[0] == '/') : NULL;
	name = strsep(&rest, "/");
	s->key = rest;
	return name;
}

/* Some clients write a space as "+", and others leave a real "+" unescaped. The literal key wins
 * if it exists within the prefix of the access key. */
static int
source_open(struct request *r, struct source *s)
{
	const char *text = header(r, "x-amz-copy-source"), *name;
	size_t len = strcspn(text, "?");
	bool has_plus = memchr(text, '+', len) != NULL;
	int rc;

	if (text[len] != '\0' && !equal(text + len, "?versionId=null"))
		return fail(r, "InvalidArgument", ONLY_VERSION);
	name = source_parse(s, text, len, false);
	if (s->key == NULL)
		return fail(r, "InvalidArgument",
			    "x-amz-copy-source must be BUCKET/KEY, URL-encoded.");
	if (has_plus && !starts_with(s->key, r->access.prefix)) {
		name = source_parse(s, text, len, true);
		has_plus = false;
	}
	if (auth_permits(r, name, false) != 0 || key_verify(r, s->key) != 0 ||
	    fail_errno(r, bucket_get(r->gw, r->user, name, &s->bucket), "NoSuchBucket") != 0)
		return FAILED;
	rc = object_follow(s->bucket, r->access.prefix, s->key, true, &s->object);
	if (rc == ENOENT && has_plus) {
		source_parse(s, text, len, true);
		if (starts_with(s->key, r->access.prefix) && key_verify(r, s->key) == 0)
			rc = object_follow(s->bucket, r->access.prefix, s->key, true, &s->object);
	}
	if (rc == LINKED)
		fault_of_link(&r->fault, s->bucket, s->key);
	if (rc == LINKED || fail_errno(r, rc, "NoSuchKey") != 0)
		return FAILED;
	if (conditions_judge(r, "x-amz-copy-source-", &s->object) != CONDITIONS_HOLD)
		return fail_errno(r, PRECONDITION, NULL);
	return 0;
}

int
range_copy(struct request *r, struct bucket *from, const struct object *o, uint64_t off,
	   uint64_t len, struct sink *sink, struct digest digests[2], bool last)
{
	size_t bytes = request_block_bytes(r, len);
	CLEANUP(freep)
	char *block = must(malloc(bytes + 1));
	int rc = 0;

	for (size_t n; rc == 0 && len > 0; off += n, len -= n) {
		n = min(len, bytes);
		rc = object_read(from, o, block, off, n);
		for (int i = 0; rc == 0 && digests != NULL && i < 2; i++)
			digest_add(&digests[i], block, n);
		if (rc == 0)
			rc = sink_write(sink, block, n, last && n == len);
		reply_keep_alive(r);
	}
	return rc;
}

/* Copy a range of the source to the sink, and add its ETag and its checksum to the fields in
 * meta. */
static int
source_store(struct request *r, const struct source *s, uint64_t off, uint64_t len,
	     enum algorithm algorithm, struct sink *sink, struct pairs *meta)
{
	char text[DIGEST_TEXT_MAX];
	struct digest digests[2];
	int rc;

	if (len > PUT_BYTES_MAX)
		return fail(r, "InvalidRequest",
			    "One request copies at most 5 GiB. Copy in parts.");
	if (key_check_writable(r, len) != 0)
		return FAILED;
	digest_init(&digests[0], ALG_MD5);
	digest_init(&digests[1], algorithm);
	rc = range_copy(r, s->bucket, &s->object, off, len, sink, digests, true);
	pairs_add(meta, "d.etag", digest_hex(&digests[0], text));
	checksum_add(meta, algorithm, digest_base64(&digests[1], text));
	digest_fini(&digests[0]);
	digest_fini(&digests[1]);
	return fail_errno(r, rc != 0 ? rc : object_check(s->bucket, &s->object), NULL);
}

static int
result_write(struct request *r, const char *root, const struct pairs *meta, const char *etag,
	     time_t mtime)
{
	struct text *t = reply_xml(r, root);

	text_time(t, "LastModified", mtime);
	etag_write(t, etag != NULL ? etag : pairs_get(meta, "d.etag"));
	checksum_write(t, meta);
	return reply_xml_end(r, root);
}

/* Follow the directive in the header `name`. The fields with that prefix come from the source, or
 * with REPLACE from the request. */
static int
directive_follow(struct request *r, const char *name, const char *prefix, const struct source *s,
		 int (*take)(struct request *r, struct pairs *meta), struct pairs *meta)
{
	const char *directive = header(r, name);

	if (equal(directive, "REPLACE"))
		return take(r, meta);
	if (directive != NULL && !equal(directive, "COPY"))
		return fail(r, "InvalidArgument", "%s must be COPY or REPLACE.", name);
	pairs_copy(meta, &s->object.meta, prefix);
	return 0;
}

/* Serve a copy of an object to itself, which is how clients change metadata. The file stays, with
 * its owner, mode and links. */
static int
copy_to_itself(struct request *r, const struct source *s, const struct pairs *meta)
{
	static const char *const prefixes[] = {"h.", "t.", NULL};
	const struct object *o = &s->object;
	int rc;

	if (!equal(header(r, "x-amz-metadata-directive"), "REPLACE"))
		return fail(r, "InvalidRequest",
			    "A copy of an object to itself must replace metadata.");
	rc =
	    object_amend(r->bucket, r->key, prefixes, meta, &(struct conditions){.match = o->etag});
	if (fail_errno(r, rc == PRECONDITION ? ESTALE : rc, "NoSuchKey") != 0)
		return FAILED;
	return result_write(r, "CopyObjectResult", &o->meta, o->etag, o->whole.st.st_mtime);
}

int
op_copy_object(struct request *r)
{
	CLEANUP(sink_fini)
	struct sink sink = {.bucket = r->bucket, .key = r->key};
	CLEANUP(pairs_fini)
	struct pairs meta = {0};
	CLEANUP(source_fini)
	struct source s = {0};
	struct conditions c = write_conditions(r);
	enum algorithm algorithm;

	if (source_open(r, &s) != 0 ||
	    directive_follow(r, "x-amz-metadata-directive", "h.", &s, headers_take, &meta) != 0 ||
	    directive_follow(r, "x-amz-tagging-directive", "t.", &s, tags_take, &meta) != 0)
		return FAILED;
	algorithm = checksum_algorithm(&s.object.meta);
	if (algorithm_take(r, &algorithm) != 0)
		return FAILED;
	if (equal(s.bucket->name, r->bucket->name) && equal(s.key, r->key) && c.match == NULL &&
	    c.none_match == NULL && algorithm == checksum_algorithm(&s.object.meta))
		return copy_to_itself(r, &s, &meta);
	if (source_store(r, &s, 0, s.object.size, algorithm, &sink, &meta) != 0 ||
	    fail_errno(r, object_put(r->bucket, r->key, &sink, &meta, &c), NULL) != 0)
		return FAILED;
	return result_write(r, "CopyObjectResult", &meta, NULL, wall_time().tv_sec);
}

static int
source_range(struct request *r, uint64_t size, uint64_t *ret_off, uint64_t *ret_len)
{
	const char *text = header(r, "x-amz-copy-source-range");

	*ret_off = 0;
	*ret_len = size;
	if (text == NULL)
		return 0;
	if (range_parse(text, INT64_MAX, ret_off, ret_len) != RANGE_OK ||
	    starts_with(text, "bytes=-") || text[strlen(text) - 1] == '-')
		return fail(r, "InvalidArgument",
			    "x-amz-copy-source-range must be bytes=FIRST-LAST.");
	if (*ret_off + *ret_len > size)
		return fail(r, "InvalidRange", "The range exceeds the source's %" PRIu64 " bytes.",
			    size);
	return 0;
}

int
op_copy_part(struct request *r)
{
	CLEANUP(upload_fini)
	struct upload u = {0};
	CLEANUP(sink_fini)
	struct sink sink = {.bucket = r->bucket, .key = r->key};
	CLEANUP(pairs_fini)
	struct pairs meta = {0};
	CLEANUP(source_fini)
	struct source s = {0};
	uint64_t off, len;
	uint32_t number;

	if (part_target(r, &u, &number) != 0 || source_open(r, &s) != 0 ||
	    source_range(r, s.object.size, &off, &len) != 0 ||
	    fail_errno(r, part_begin(&u, number, len <= PUT_BYTES_MAX ? len : SIZE_UNKNOWN, &sink),
		       "NoSuchUpload") != 0 ||
	    source_store(r, &s, off, len, checksum_algorithm(&u.record.meta), &sink, &meta) != 0 ||
	    fail_errno(r, part_commit(&u, number, &sink, &meta), "NoSuchUpload") != 0)
		return FAILED;
	return result_write(r, "CopyPartResult", &meta, NULL, wall_time().tv_sec);
}
