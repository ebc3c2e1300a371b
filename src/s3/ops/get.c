/*
 * Serves GetObject, HeadObject and GetObjectAttributes, with their conditions, ranges and part
 * numbers.
 */
#include "s3/ops/ops.h"

struct range {
	uint64_t off, len;
	bool partial;
	char checksum[DIGEST_TEXT_MAX]; /* of these bytes; may be empty */
};

static const char *
header_with(const struct request *r, const char *prefix, const char *name)
{
	char full[64];

	snprintf(full, sizeof(full), "%s%s", prefix, name);
	return header(r, full);
}

/* The order of the checks is that of RFC 9110, section 13.2.2. */
enum verdict
conditions_judge(const struct request *r, const char *prefix, const struct object *o)
{
	const char *match = header_with(r, prefix, "if-match");
	const char *none_match = header_with(r, prefix, "if-none-match");
	time_t mtime = o->whole.st.st_mtime, since;

	if (match != NULL ? !etag_matches(match, o->etag)
			  : date_parse(header_with(r, prefix, "if-unmodified-since"), &since) &&
				mtime > since)
		return CONDITIONS_FAIL;
	if (none_match != NULL
		? etag_matches(none_match, o->etag)
		: date_parse(header_with(r, prefix, "if-modified-since"), &since) && mtime <= since)
		return NOT_MODIFIED;
	return CONDITIONS_HOLD;
}

/* --- the parts that an object was uploaded in --- */

struct part_reader {
	const char *sizes, *checksums; /* what is left of the fields d.parts and d.part-checksums */
	uint64_t repeats;
	uint32_t number;
	struct range part;
};

static struct part_reader
parts_begin(const struct object *o)
{
	return (struct part_reader){.sizes = or_empty(pairs_get(&o->meta, "d.parts")),
				    .checksums = or_empty(pairs_get(&o->meta, "d.part-checksums"))};
}

static bool
parts_next(struct part_reader *p)
{
	size_t len = strcspn(p->checksums, ".");
	char *end;

	p->part.off += p->part.len;
	if (p->repeats == 0) {
		p->part.len = strtoull(p->sizes, &end, 10);
		if (*end != '_')
			return false;
		p->repeats = strtoull(end + 1, &end, 10);
		p->sizes = end + (*end == '.');
	}
	p->repeats--;
	snprintf(p->part.checksum, sizeof(p->part.checksum), "%.*s", (int)len, p->checksums);
	p->checksums += len + (p->checksums[len] == '.');
	return ++p->number <= PART_NUMBER_MAX;
}

static uint32_t
parts_count(const struct object *o)
{
	struct part_reader p = parts_begin(o);

	while (parts_next(&p))
		;
	return p.number;
}

static int
part_choose(struct request *r, const struct object *o, struct range *range)
{
	struct part_reader p = parts_begin(o);
	uint32_t number, nr = parts_count(o);

	if (part_number_parse(r, &number) != 0)
		return FAILED;
	if (header(r, "range") != NULL)
		return fail(r, "InvalidRequest", "Range and partNumber cannot be combined.");
	if (number > max(nr, 1))
		return fail(r, "InvalidPart", "The object has no such part.");
	if (nr == 0)
		return 0;
	while (p.number < number)
		parts_next(&p);
	*range = p.part;
	range->partial = range->len > 0;
	pairs_addf(&r->reply.headers, "x-amz-mp-parts-count", "%u", nr);
	return 0;
}

/* --- GetObject and HeadObject --- */

static int
range_choose(struct request *r, const struct object *o, struct range *range)
{
	const char *text = header(r, "range"), *only_if = header(r, "if-range");
	enum range_kind kind;
	time_t time;

	range->len = o->size;
	snprintf(range->checksum, sizeof(range->checksum), "%s",
		 or_empty(pairs_get(&o->meta, "d.checksum")));
	if (parameter(r, "partNumber") != NULL)
		return part_choose(r, o, range);
	if (text == NULL ||
	    (only_if != NULL && (date_parse(only_if, &time) ? time != o->whole.st.st_mtime
							    : !etag_matches(only_if, o->etag))))
		return 0;
	kind = range_parse(text, o->size, &range->off, &range->len);
	if (kind == RANGE_OUTSIDE)
		return fail(r, "InvalidRange",
			    "The range lies outside the object's %" PRIu64 " bytes.", o->size);
	range->partial = kind == RANGE_OK;
	if (range->partial)
		range->checksum[0] = '\0';
	return 0;
}

/* Read one block of the object. After the last block, this fails if a program has written the file
 * meanwhile, so that block is not sent. */
static int
block_read(struct request *r, const struct object *o, char *block, uint64_t off, size_t len,
	   bool last)
{
	int rc = object_read(r->bucket, o, block, off, len);

	return fail_errno(r, rc == 0 && last ? object_check(r->bucket, o) : rc, NULL);
}

static int
data_send(struct request *r, const struct object *o, const struct range *range)
{
	size_t bytes = request_block_bytes(r, range->len);
	struct text *whole = &r->reply.body;
	CLEANUP(freep)
	char *blocks = NULL;
	int rc = 0;

	if (range->len <= bytes) {
		whole->cap = range->len + 1;
		whole->s = must(malloc(whole->cap));
		whole->len = range->len;
		return block_read(r, o, whole->s, range->off, range->len, true);
	}
	blocks = must(malloc(2 * bytes));
	for (uint64_t done = 0, i = 0, len; done < range->len; done += len, i++) {
		char *block = blocks + i % 2 * bytes;

		len = min(bytes - (range->off + done) % bytes, range->len - done);
		rc = block_read(r, o, block, range->off + done, len, done + len == range->len);
		if (rc == 0 && i == 0)
			reply_stream(r, range->len);
		if (rc != 0 || !reply_send(r, block, len))
			break;
	}
	reply_send(r, NULL, 0);
	return rc;
}

int
op_get_object(struct request *r)
{
	CLEANUP(object_fini)
	struct object o = {0};
	struct pairs *headers = &r->reply.headers;
	bool is_head = equal(r->method, "HEAD");
	char date[HTTP_DATE_BYTES];
	struct range range = {0};
	enum verdict verdict;

	if (fail_errno(r, object_follow(r->bucket, r->access.prefix, r->key, !is_head, &o),
		       "NoSuchKey") != 0)
		return FAILED;
	verdict = conditions_judge(r, "", &o);
	if (verdict == CONDITIONS_FAIL)
		return fail_errno(r, PRECONDITION, NULL);
	reply_etag(r, o.etag);
	pairs_add(headers, "Last-Modified", http_date(o.whole.st.st_mtime, date));
	if (verdict == NOT_MODIFIED) {
		r->reply.status = 304;
		return 0;
	}
	if (range_choose(r, &o, &range) != 0)
		return FAILED;
	pairs_add(headers, "Accept-Ranges", "bytes");
	headers_give(r, &o.meta);
	if (equal(header(r, "x-amz-checksum-mode"), "ENABLED"))
		checksum_give(r, &o.meta, range.checksum);
	if (range.partial) {
		r->reply.status = 206;
		pairs_addf(headers, "Content-Range", "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64,
			   range.off, range.off + range.len - 1, o.size);
	}
	if (!is_head)
		return data_send(r, &o, &range);
	reply_stream(r, range.len);
	return 0;
}

/* --- GetObjectAttributes --- */

static int
parts_write(struct request *r, struct text *t, const struct object *o)
{
	enum algorithm algorithm = checksum_algorithm(&o->meta);
	struct part_reader p = parts_begin(o);
	uint32_t room, nr = parts_count(o);
	uint64_t after = 0, last;

	if (page_size_parse(r, "x-amz-max-parts", header(r, "x-amz-max-parts"), &room) != 0)
		return FAILED;
	decimal_parse(header(r, "x-amz-part-number-marker"), &after);
	last = min(after + room, nr);
	text_str(t, "<ObjectParts>");
	text_number(t, "PartsCount", nr);
	text_number(t, "PartNumberMarker", after);
	text_number(t, "NextPartNumberMarker", last);
	text_number(t, "MaxParts", room);
	text_element(t, "IsTruncated", last < nr ? "true" : "false");
	while (p.number < last && parts_next(&p)) {
		if (p.number <= after)
			continue;
		text_str(t, "<Part>");
		text_number(t, "PartNumber", p.number);
		text_number(t, "Size", p.part.len);
		if (algorithm != ALG_NONE && p.part.checksum[0] != '\0')
			text_element(t, algorithms[algorithm].element, p.part.checksum);
		text_str(t, "</Part>");
	}
	text_str(t, "</ObjectParts>");
	return 0;
}

int
op_get_attributes(struct request *r)
{
	const char *wanted = header(r, "x-amz-object-attributes");
	CLEANUP(object_fini)
	struct object o = {0};
	char date[HTTP_DATE_BYTES];
	struct text *t;

	if (wanted == NULL)
		return fail(r, "InvalidArgument", "The header x-amz-object-attributes is missing.");
	if (fail_errno(r, object_follow(r->bucket, r->access.prefix, r->key, false, &o),
		       "NoSuchKey") != 0)
		return FAILED;
	pairs_add(&r->reply.headers, "Last-Modified", http_date(o.whole.st.st_mtime, date));
	t = reply_xml(r, "GetObjectAttributesResponse");
	if (strstr(wanted, "ETag") != NULL)
		text_element(t, "ETag", o.etag);
	if (strstr(wanted, "Checksum") != NULL && checksum_algorithm(&o.meta) != ALG_NONE) {
		text_str(t, "<Checksum>");
		checksum_write(t, &o.meta);
		text_str(t, "</Checksum>");
	}
	if (strstr(wanted, "ObjectParts") != NULL && parts_count(&o) > 0 &&
	    parts_write(r, t, &o) != 0)
		return FAILED;
	if (strstr(wanted, "StorageClass") != NULL)
		text_element(t, "StorageClass", "STANDARD");
	if (strstr(wanted, "ObjectSize") != NULL)
		text_number(t, "ObjectSize", o.size);
	return reply_xml_end(r, "GetObjectAttributesResponse");
}
