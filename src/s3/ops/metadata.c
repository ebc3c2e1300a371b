/*
 * Handles what an object has besides its data: stored headers, a checksum, tags and the ACL. It
 * copies them between requests and the object's fields, and serves the operations on tags and ACLs.
 * The only ACL is "private".
 */
#include "s3/ops/ops.h"

#define USER_PREFIX "x-amz-meta-"
#define BUCKET_TAGS "s3.tags" /* an attribute of the container */

enum {
	USER_BYTES_MAX = 8 << 10,
	OBJECT_TAGS_MAX = 10,
	BUCKET_TAGS_MAX = 50,
	TAG_KEY_MAX = 128,
	TAG_VALUE_MAX = 256,
};

static const char *const stored_headers[] = {"cache-control",
					     "content-disposition",
					     "content-encoding",
					     "content-language",
					     "content-type",
					     "expires",
					     NULL};
static const char *const tag_fields[] = {"t.", NULL};

static void
field_add(struct pairs *meta, const char *prefix, const char *name, const char *value)
{
	CLEANUP(text_fini)
	struct text field = {0};

	text_str(&field, prefix);
	text_str(&field, name);
	pairs_add(meta, field.s, value);
}

/* --- headers --- */

/* Store Content-Encoding without aws-chunked, which describes the request and not the object. */
static void
encoding_add(struct pairs *meta, const char *list)
{
	CLEANUP(text_fini)
	struct text kept = {0};

	for (size_t len; *list != '\0'; list += len + (list[len] == ',')) {
		size_t gap = strspn(list, " ");

		len = strcspn(list, ",");
		if (starts_with(list + gap, "aws-chunked"))
			continue;
		if (kept.len > 0)
			text_printf(&kept, ",%.*s", (int)len, list);
		else
			text_add(&kept, list + gap, len - gap);
	}
	if (kept.len > 0)
		pairs_add(meta, "h.content-encoding", kept.s);
}

int
headers_take(struct request *r, struct pairs *meta)
{
	size_t user_bytes = 0, nr = 0;

	for (const struct pair *h = r->headers.v; h < r->headers.v + r->headers.nr; h++) {
		bool is_users = starts_with(h->name, USER_PREFIX);

		if (is_users)
			user_bytes += strlen(h->name) - strlen(USER_PREFIX) + strlen(h->value);
		nr += is_users;
		if (equal(h->name, "content-encoding"))
			encoding_add(meta, h->value);
		else if (is_users || is_among(h->name, stored_headers))
			field_add(meta, "h.", h->name, h->value);
	}
	if (user_bytes > USER_BYTES_MAX || nr > 256)
		return fail(r, "MetadataTooLarge", "An object may have 8 KiB of metadata.");
	return 0;
}

void
headers_give(struct request *r, const struct pairs *meta)
{
	uint32_t tag_nr = 0;

	for (const char *const *name = stored_headers; *name != NULL; name++) {
		char word[48];
		const char *value;

		snprintf(word, sizeof(word), "response-%s", *name);
		value = parameter(r, word);
		snprintf(word, sizeof(word), "h.%s", *name);
		if (value == NULL)
			value = pairs_get(meta, word);
		if (value == NULL && equal(*name, "content-type"))
			value = "binary/octet-stream";
		if (value != NULL)
			pairs_add(&r->reply.headers, *name, value);
	}
	for (const struct pair *f = meta->v; f < meta->v + meta->nr; f++) {
		if (starts_with(f->name, "h." USER_PREFIX))
			pairs_add(&r->reply.headers, f->name + 2, f->value);
		tag_nr += starts_with(f->name, "t.");
	}
	if (tag_nr > 0)
		pairs_addf(&r->reply.headers, "x-amz-tagging-count", "%u", tag_nr);
}

/* --- checksums --- */

void
checksum_add(struct pairs *meta, enum algorithm algorithm, const char *checksum)
{
	if (algorithm == ALG_NONE)
		return;
	pairs_add(meta, "d.algorithm", algorithms[algorithm].name);
	pairs_add(meta, "d.checksum", checksum);
}

enum algorithm
checksum_algorithm(const struct pairs *meta)
{
	return algorithm_named(pairs_get(meta, "d.algorithm"));
}

const char *
checksum_type(const struct pairs *meta)
{
	return equal(pairs_get(meta, "d.type"), "COMPOSITE") ? "COMPOSITE" : "FULL_OBJECT";
}

void
checksum_give(struct request *r, const struct pairs *meta, const char *checksum)
{
	enum algorithm algorithm = checksum_algorithm(meta);

	if (algorithm == ALG_NONE || checksum == NULL || *checksum == '\0')
		return;
	pairs_add(&r->reply.headers, algorithms[algorithm].header, checksum);
	pairs_add(&r->reply.headers, "x-amz-checksum-type", checksum_type(meta));
}

void
checksum_write(struct text *t, const struct pairs *meta)
{
	enum algorithm algorithm = checksum_algorithm(meta);

	if (algorithm == ALG_NONE)
		return;
	text_element(t, algorithms[algorithm].element, pairs_get(meta, "d.checksum"));
	text_element(t, "ChecksumType", checksum_type(meta));
}

int
algorithm_take(struct request *r, enum algorithm *algorithm)
{
	const char *name = header(r, "x-amz-checksum-algorithm");

	if (name != NULL && (*algorithm = algorithm_named(name)) == ALG_NONE)
		return fail(r, "InvalidRequest",
			    "The checksums are CRC32, CRC32C, CRC64NVME, SHA1 and SHA256.");
	return 0;
}

/* --- tags --- */

/* Check the tags, sort them, and add them to the fields in meta. */
static int
tags_accept(struct request *r, struct pairs *tags, struct pairs *meta)
{
	uint32_t limit = *r->key != '\0' ? OBJECT_TAGS_MAX : BUCKET_TAGS_MAX;

	if (tags->nr > limit)
		return fail(r, "InvalidTag", "There may be at most %u tags.", limit);
	pairs_sort(tags);
	for (uint32_t i = 0; i < tags->nr; i++) {
		const struct pair *tag = &tags->v[i];
		long key_len = utf8_length(tag->name), value_len = utf8_length(tag->value);

		if (key_len < 1 || key_len > TAG_KEY_MAX || value_len < 0 ||
		    value_len > TAG_VALUE_MAX)
			return fail(r, "InvalidTag",
				    "A tag's key has 1 to %d characters, and its value at most %d.",
				    TAG_KEY_MAX, TAG_VALUE_MAX);
		if (i > 0 && equal(tag[-1].name, tag->name))
			return fail(r, "InvalidTag", "Two tags have the same key.");
		field_add(meta, "t.", tag->name, tag->value);
	}
	return 0;
}

int
tags_take(struct request *r, struct pairs *meta)
{
	CLEANUP(pairs_fini)
	struct pairs tags = {0};

	if (!pairs_parse(&tags, or_empty(header(r, "x-amz-tagging"))))
		return fail(r, "InvalidArgument", "x-amz-tagging must be a query string.");
	return tags_accept(r, &tags, meta);
}

static int
bucket_tags_get(struct request *r, struct pairs *meta)
{
	size_t size = DFS_MAX_XATTR_LEN;
	CLEANUP(freep)
	char *value = must(calloc(1, size + 1));
	int rc = daos_cont_get_attr(r->bucket->coh, 1, (const char *[]){BUCKET_TAGS},
				    (void *[]){value}, &size, NULL);

	if (rc == -DER_NONEXIST || (rc == 0 && !pairs_parse(meta, value)))
		return fail(r, "NoSuchTagSet", "The bucket has no tags.");
	return fail_errno(r, daos_der2errno(rc), NULL);
}

static int
tags_store(struct request *r, const struct pairs *meta)
{
	CLEANUP(text_fini)
	struct text t = {0};

	if (*r->key != '\0')
		return fail_errno(
		    r, object_amend(r->bucket, r->key, tag_fields, meta, &(struct conditions){0}),
		    "NoSuchKey");
	r->reply.status = 204;
	pairs_encode(meta, &t);
	if (t.len > DFS_MAX_XATTR_LEN)
		return fail_errno(r, E2BIG, NULL);
	return fail_errno(r, bucket_attr_set(r->bucket, BUCKET_TAGS, t.s), NULL);
}

int
op_get_tags(struct request *r)
{
	CLEANUP(object_fini)
	struct object o = {0};
	struct text *t;

	if ((*r->key != '\0'
		 ? fail_errno(r, object_follow(r->bucket, r->access.prefix, r->key, false, &o),
			      "NoSuchKey")
		 : bucket_tags_get(r, &o.meta)) != 0)
		return FAILED;
	t = reply_xml(r, "Tagging");
	text_str(t, "<TagSet>");
	for (const struct pair *f = o.meta.v; f < o.meta.v + o.meta.nr; f++) {
		if (!starts_with(f->name, "t."))
			continue;
		text_str(t, "<Tag>");
		text_element(t, "Key", f->name + 2);
		text_element(t, "Value", f->value);
		text_str(t, "</Tag>");
	}
	text_str(t, "</TagSet>");
	return reply_xml_end(r, "Tagging");
}

int
op_put_tags(struct request *r)
{
	CLEANUP(pairs_fini)
	struct pairs tags = {0}, meta = {0};
	CLEANUP(xml_destroyp)
	struct xml *doc = NULL;
	const struct xml *set;

	if (body_xml(r, "Tagging", false, &doc) != 0)
		return FAILED;
	set = xml_child(doc, "TagSet");
	if (set == NULL)
		return fail(r, "MalformedXML", "<Tagging> needs a <TagSet>.");
	for (const struct xml *e = xml_child(set, "Tag"); e != NULL; e = xml_next(e))
		pairs_add(&tags, or_empty(xml_text(e, "Key")), or_empty(xml_text(e, "Value")));
	return tags_accept(r, &tags, &meta) != 0 ? FAILED : tags_store(r, &meta);
}

int
op_delete_tags(struct request *r)
{
	r->reply.status = 204;
	return tags_store(r, &(struct pairs){0});
}

/* --- the ACL, which gives the owner everything and others nothing --- */

static int
subject_check(struct request *r)
{
	CLEANUP(object_fini)
	struct object o = {0};

	if (*r->key == '\0')
		return 0;
	return fail_errno(r, object_follow(r->bucket, r->access.prefix, r->key, false, &o),
			  "NoSuchKey");
}

int
op_get_acl(struct request *r)
{
	struct text *t;

	if (subject_check(r) != 0)
		return FAILED;
	t = reply_xml(r, "AccessControlPolicy");
	owner_write(r, t, "Owner");
	text_str(t, "<AccessControlList><Grant><Grantee xsi:type=\"CanonicalUser\" "
		    "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\">");
	text_element(t, "ID", owner_name(r));
	text_element(t, "DisplayName", owner_name(r));
	text_str(t, "</Grantee><Permission>FULL_CONTROL</Permission></Grant></AccessControlList>");
	return reply_xml_end(r, "AccessControlPolicy");
}

int
op_put_acl(struct request *r)
{
	CLEANUP(xml_destroyp)
	struct xml *doc = NULL;
	const struct xml *grant;

	if (body_xml(r, "AccessControlPolicy", true, &doc) != 0 || subject_check(r) != 0)
		return FAILED;
	grant = xml_child(xml_child(doc, "AccessControlList"), "Grant");
	if (doc != NULL && (grant == NULL || xml_next(grant) != NULL ||
			    !equal(xml_text(xml_child(grant, "Grantee"), "ID"), owner_name(r)) ||
			    !equal(xml_text(grant, "Permission"), "FULL_CONTROL")))
		return fail(r, "NotImplemented", "The only ACL is private.");
	return 0;
}
