/*
 * Serves the operations that create, complete and abort a multipart upload, and that list its
 * parts. put.c stores the parts.
 */
#include "s3/ops/ops.h"

/* The lists of the parts' sizes and checksums are stored in the object's fields only up to this
 * length. */
enum { PART_LIST_BYTES_MAX = 8 << 10 };

static int
checksum_choose(struct request *r, struct pairs *meta)
{
	const char *type = header(r, "x-amz-checksum-type");
	enum algorithm algorithm = ALG_NONE;

	if (algorithm_take(r, &algorithm) != 0)
		return FAILED;
	if (algorithm == ALG_NONE && type == NULL)
		return 0;
	if (type == NULL)
		type = algorithm == ALG_CRC64NVME ? "FULL_OBJECT" : "COMPOSITE";
	if (equal(type, "FULL_OBJECT")
		? algorithms[algorithm].polynomial == 0
		: !equal(type, "COMPOSITE") || algorithm == ALG_NONE || algorithm == ALG_CRC64NVME)
		return fail(
		    r, "InvalidRequest",
		    "FULL_OBJECT is for CRCs, and COMPOSITE for all checksums but CRC64NVME.");
	pairs_add(meta, "d.algorithm", algorithms[algorithm].name);
	pairs_add(meta, "d.type", type);
	pairs_add(&r->reply.headers, "x-amz-checksum-algorithm", algorithms[algorithm].name);
	pairs_add(&r->reply.headers, "x-amz-checksum-type", type);
	return 0;
}

static struct text *
result_begin(struct request *r, const char *root)
{
	struct text *t = reply_xml(r, root);

	text_element(t, "Bucket", r->bucket_name);
	text_element(t, "Key", r->key);
	return t;
}

int
op_create_upload(struct request *r)
{
	CLEANUP(pairs_fini)
	struct pairs meta = {0};
	char id[UPLOAD_ID_LEN + 1];

	if (utf8_length(r->key) < 0 || r->key[strlen(r->key) - 1] == '/')
		return fail(r, "InvalidRequest",
			    "The key must be UTF-8, and not end with a slash.");
	if (headers_take(r, &meta) != 0 || tags_take(r, &meta) != 0 ||
	    checksum_choose(r, &meta) != 0 ||
	    fail_errno(r, upload_create(r->bucket, r->key, &meta, id), NULL) != 0)
		return FAILED;
	text_element(result_begin(r, "InitiateMultipartUploadResult"), "UploadId", id);
	return reply_xml_end(r, "InitiateMultipartUploadResult");
}

static int
upload_find(struct request *r, struct upload *u)
{
	return fail_errno(r, upload_open(r->bucket, r->key, parameter(r, "uploadId"), u),
			  "NoSuchUpload");
}

int
op_abort_upload(struct request *r)
{
	r->reply.status = 204;
	return fail_errno(r, upload_abort(r->bucket, r->key, parameter(r, "uploadId")),
			  "NoSuchUpload");
}

static void
part_write(struct text *t, const struct part *p, enum algorithm algorithm)
{
	text_str(t, "<Part>");
	text_number(t, "PartNumber", p->number);
	text_time(t, "LastModified", p->mtime);
	etag_write(t, p->etag);
	text_number(t, "Size", p->size);
	if (algorithm != ALG_NONE)
		text_element(t, algorithms[algorithm].element, p->checksum);
	text_str(t, "</Part>");
}

int
op_list_parts(struct request *r)
{
	const char *marker = parameter(r, "part-number-marker");
	CLEANUP(freep)
	bool *present = must(calloc(PART_NUMBER_MAX + 1, sizeof(*present)));
	CLEANUP(freep)
	struct part *parts = must(calloc(PAGE_MAX, sizeof(*parts)));
	CLEANUP(upload_fini)
	struct upload u = {0};
	enum algorithm algorithm;
	uint64_t after = 0, next;
	uint32_t room, nr = 0;
	struct text *t;

	if (marker != NULL && *marker != '\0' && !decimal_parse(marker, &after))
		return fail(r, "InvalidArgument", "part-number-marker must be a number.");
	if (page_size_parse(r, "max-parts", parameter(r, "max-parts"), &room) != 0 ||
	    upload_find(r, &u) != 0 || fail_errno(r, parts_list(&u, present), "NoSuchUpload") != 0)
		return FAILED;
	for (next = after + 1; next <= PART_NUMBER_MAX && (!present[next] || nr < room); next++)
		if (present[next])
			parts[nr++].number = next;
	if (fail_errno(r, parts_get(&u, parts, nr), NULL) != 0)
		return FAILED;
	algorithm = checksum_algorithm(&u.record.meta);
	t = result_begin(r, "ListPartsResult");
	text_element(t, "UploadId", parameter(r, "uploadId"));
	owner_write(r, t, "Initiator");
	owner_write(r, t, "Owner");
	text_element(t, "StorageClass", "STANDARD");
	text_element(t, "ChecksumAlgorithm", algorithms[algorithm].name);
	text_element(t, "ChecksumType", pairs_get(&u.record.meta, "d.type"));
	text_number(t, "PartNumberMarker", after);
	text_number(t, "NextPartNumberMarker", nr > 0 ? parts[nr - 1].number : after);
	text_number(t, "MaxParts", room);
	text_element(t, "IsTruncated", next <= PART_NUMBER_MAX ? "true" : "false");
	for (uint32_t i = 0; i < nr; i++)
		if (parts[i].found)
			part_write(t, &parts[i], algorithm);
	return reply_xml_end(r, "ListPartsResult");
}

/* --- completing --- */

struct completion {
	struct xml *doc;
	struct part *parts;
	uint32_t nr;
	char etag[ETAG_BYTES];
	struct upload upload;
	struct pairs meta;
};

static void
completion_fini(struct completion *c)
{
	xml_destroyp(&c->doc);
	free(c->parts);
	upload_fini(&c->upload);
	pairs_fini(&c->meta);
}

/* Read the parts' numbers from the request, and compute the object's ETag from their ETags. */
static int
list_parse(struct request *r, struct completion *c)
{
	const struct xml *e = xml_child(c->doc, "Part");
	CLEANUP(digest_fini)
	struct digest md5 = {0};
	char text[DIGEST_TEXT_MAX];

	c->nr = xml_count(c->doc, "Part");
	if (c->nr == 0 || c->nr > PART_NUMBER_MAX)
		return fail(r, "MalformedXML", "An upload has 1 to %d parts.", PART_NUMBER_MAX);
	c->parts = must(calloc(c->nr, sizeof(*c->parts)));
	digest_init(&md5, ALG_MD5);
	for (uint32_t i = 0; i < c->nr; i++, e = xml_next(e)) {
		const char *etag = xml_text(e, "ETag");
		uint8_t bytes[MD5_BYTES];
		uint64_t number;

		if (etag == NULL || !decimal_parse(xml_text(e, "PartNumber"), &number))
			return fail(r, "MalformedXML", "A <Part> needs <PartNumber> and <ETag>.");
		if (i > 0 && number <= c->parts[i - 1].number)
			return fail(r, "InvalidPartOrder", "The parts must be in ascending order.");
		c->parts[i].number = min(number, PART_NUMBER_MAX + 1);
		snprintf(text, 2 * MD5_BYTES + 1, "%s", etag + (*etag == '"'));
		if (hex_decode(text, bytes, sizeof(bytes)))
			digest_add(&md5, bytes, sizeof(bytes));
	}
	snprintf(c->etag, sizeof(c->etag), "%.32s-%u", digest_hex(&md5, text), c->nr);
	return 0;
}

static int
parts_verify(struct request *r, const struct completion *c)
{
	const char *declared = header(r, "x-amz-mp-object-size");
	const struct xml *e = xml_child(c->doc, "Part");
	uint64_t size = 0, expected;

	for (const struct part *p = c->parts; p < c->parts + c->nr; p++, e = xml_next(e)) {
		const char *etag = xml_text(e, "ETag");
		bool same = p->found && starts_with(etag + (*etag == '"'), p->etag) &&
			    etag_matches(etag, p->etag);

		for (enum algorithm a = ALG_CRC32; a < ALG_MD5; a++) {
			const char *sum = xml_text(e, algorithms[a].element);

			same &= sum == NULL || *sum == '\0' || equal(sum, p->checksum);
		}
		if (!same)
			return fail(r, "InvalidPart",
				    "Part %u is missing, or has another ETag or checksum.",
				    p->number);
		if (p->size < PART_BYTES_MIN && xml_next(e) != NULL)
			return fail(r, "EntityTooSmall",
				    "Part %u has less than 5 MiB, and is not the last.", p->number);
		size += p->size;
	}
	if (declared != NULL && (!decimal_parse(declared, &expected) || expected != size))
		return fail(r, "InvalidRequest", "The parts have %" PRIu64 " bytes.", size);
	return 0;
}

/* Return the upload's checksum algorithm. An upload without one gets the CRC that this request
 * names. checksum_join() then demands it of all parts. */
static enum algorithm
algorithm_settle(const struct request *r, struct completion *c)
{
	for (enum algorithm a = ALG_CRC32; a < ALG_MD5; a++)
		if (checksum_algorithm(&c->meta) == ALG_NONE && algorithms[a].polynomial != 0 &&
		    header(r, algorithms[a].header) != NULL)
			pairs_add(&c->meta, "d.algorithm", algorithms[a].name);
	return checksum_algorithm(&c->meta);
}

static int
checksum_join(struct request *r, struct completion *c)
{
	enum algorithm algorithm = algorithm_settle(r, c);
	bool composite = equal(checksum_type(&c->meta), "COMPOSITE");
	const char *type = header(r, "x-amz-checksum-type");
	CLEANUP(digest_fini)
	struct digest d = {0};
	char plain[DIGEST_TEXT_MAX] = "", full[DIGEST_TEXT_MAX + 8];

	digest_init(&d, algorithm);
	for (const struct part *p = c->parts; algorithm != ALG_NONE && p < c->parts + c->nr; p++) {
		uint8_t bytes[DIGEST_MAX];

		if (!base64_decode(p->checksum, bytes, algorithms[algorithm].bytes))
			return fail(r, "InvalidRequest", "Part %u has no %s.", p->number,
				    algorithms[algorithm].name);
		if (composite)
			digest_add(&d, bytes, algorithms[algorithm].bytes);
		else
			digest_add_crc(&d, bytes, p->size);
	}
	snprintf(full, sizeof(full), composite ? "%s-%u" : "%s", digest_base64(&d, plain), c->nr);
	for (enum algorithm a = ALG_CRC32; a < ALG_MD5; a++) {
		const char *given = header(r, algorithms[a].header);

		if (given != NULL &&
		    (a != algorithm || (!equal(given, full) && !equal(given, plain))))
			return fail(r, "BadDigest", "The object has another %s.",
				    algorithms[a].name);
	}
	if (algorithm == ALG_NONE)
		return 0;
	if (type != NULL && !equal(type, checksum_type(&c->meta)))
		return fail(r, "BadDigest", "The upload has another checksum type.");
	pairs_add(&c->meta, "d.checksum", full);
	return 0;
}

/* Store the parts' sizes and checksums in the object's fields. A run of equal sizes is written as
 * SIZE_REPEATS. Each item is followed by a dot. */
static void
parts_record(struct completion *c)
{
	CLEANUP(text_fini)
	struct text sizes = {0}, sums = {0};

	for (uint32_t i = 0, first = 0; i < c->nr; i++) {
		text_printf(&sums, "%s.", c->parts[i].checksum);
		if (i + 1 < c->nr && c->parts[i + 1].size == c->parts[i].size)
			continue;
		text_printf(&sizes, "%" PRIu64 "_%u.", c->parts[i].size, i + 1 - first);
		first = i + 1;
	}
	if (sizes.len <= PART_LIST_BYTES_MAX)
		pairs_add(&c->meta, "d.parts", or_empty(sizes.s));
	if (sums.len <= PART_LIST_BYTES_MAX && checksum_algorithm(&c->meta) != ALG_NONE)
		pairs_add(&c->meta, "d.part-checksums", or_empty(sums.s));
}

static int
parts_join(struct request *r, struct completion *c)
{
	CLEANUP(sink_fini)
	struct sink sink = {.bucket = r->bucket, .key = r->key};
	struct conditions conditions = write_conditions(r);
	int rc = upload_seal(&c->upload, c->parts, c->nr, &sink);
	bool in_place = sink.dir != NULL;

	for (uint32_t i = 0; rc == 0 && !in_place && i < c->nr; i++) {
		CLEANUP(object_fini)
		struct object o = {0};
		const struct part *p = &c->parts[i];

		rc = part_open(&c->upload, p, &o);
		if (rc == 0)
			rc = range_copy(r, r->bucket, &o, max(p->off, 0), p->size, &sink, NULL,
					i + 1 == c->nr);
	}
	if (rc == 0)
		rc = object_put(r->bucket, r->key, &sink, &c->meta, &conditions);
	return fail_errno(r, rc, "NoSuchUpload");
}

static int
upload_complete(struct request *r, struct completion *c)
{
	static const char *const inherited[] = {"h.", "t.", "d.", NULL};

	if (upload_find(r, &c->upload) != 0 ||
	    fail_errno(r, parts_get(&c->upload, c->parts, c->nr), NULL) != 0 ||
	    parts_verify(r, c) != 0)
		return FAILED;
	for (const char *const *prefix = inherited; *prefix != NULL; prefix++)
		pairs_copy(&c->meta, &c->upload.record.meta, *prefix);
	pairs_add(&c->meta, "d.etag", c->etag);
	pairs_add(&c->meta, "d.upload", parameter(r, "uploadId"));
	if (checksum_join(r, c) != 0)
		return FAILED;
	parts_record(c);
	return parts_join(r, c);
}

/* Has an earlier request, perhaps to a gateway that died, made this object already? */
static bool
is_complete(struct request *r, struct completion *c)
{
	CLEANUP(object_fini)
	struct object o = {0};

	if (object_find(r->bucket, r->key, false, &o) != 0 || !equal(o.etag, c->etag) ||
	    !equal(pairs_get(&o.meta, "d.upload"), parameter(r, "uploadId")))
		return false;
	pairs_fini(&c->meta);
	pairs_copy(&c->meta, &o.meta, "d.");
	r->fault.status = 0;
	return true;
}

int
op_complete_upload(struct request *r)
{
	CLEANUP(completion_fini)
	struct completion c = {0};
	CLEANUP(text_fini)
	struct text location = {0};
	struct text *t;

	if (body_xml(r, "CompleteMultipartUpload", false, &c.doc) != 0 || list_parse(r, &c) != 0)
		return FAILED;
	if (is_complete(r, &c))
		upload_open(r->bucket, r->key, parameter(r, "uploadId"), &c.upload);
	else if (upload_complete(r, &c) != 0 && !is_complete(r, &c))
		return FAILED;
	if (c.upload.dir != NULL)
		upload_remove(&c.upload); /* if this fails, the rest expires later */
	text_printf(&location, "%s://%s", r->gw->conf.cert != NULL ? "https" : "http",
		    or_empty(header(r, "host")));
	text_url(&location, r->path, true);
	t = result_begin(r, "CompleteMultipartUploadResult");
	text_element(t, "Location", location.s);
	etag_write(t, c.etag);
	checksum_write(t, &c.meta);
	return reply_xml_end(r, "CompleteMultipartUploadResult");
}
