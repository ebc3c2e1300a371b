/*
 * Serves the operations that list objects, their versions and multipart uploads. This file parses
 * the parameters and writes the XML, and ../files/listing.c finds the keys.
 */
#include "s3/ops/ops.h"

enum { TOKEN_ID_LEN = 16 };

static int
encoding_check(struct request *r)
{
	const char *type = parameter(r, "encoding-type");

	if (type != NULL && !equal(type, "url"))
		return fail(r, "InvalidArgument", "The only encoding-type is url.");
	return 0;
}

static void
key_write(const struct request *r, struct text *t, const char *element, const char *key)
{
	if (key == NULL || parameter(r, "encoding-type") == NULL) {
		text_element(t, element, key);
		return;
	}
	text_printf(t, "<%s>", element);
	text_url(t, key, true);
	text_printf(t, "</%s>", element);
}

static void
prefix_write(const struct request *r, struct text *t, const char *prefix)
{
	text_str(t, "<CommonPrefixes>");
	key_write(r, t, "Prefix", prefix);
	text_str(t, "</CommonPrefixes>");
}

/* --- objects --- */

/* A token is the listing's id and then the last key, both in hexadecimal. */
static int
token_parse(struct request *r, const char *token, struct listing *l, char after[KEY_MAX + 1])
{
	char id_text[TOKEN_ID_LEN + 1];
	size_t len = strlen(token) > TOKEN_ID_LEN ? (strlen(token) - TOKEN_ID_LEN) / 2 : 0;

	snprintf(id_text, sizeof(id_text), "%s", token);
	if (len == 0 || len > KEY_MAX || !hex_decode(id_text, (uint8_t *)&l->id, sizeof(l->id)) ||
	    !hex_decode(token + TOKEN_ID_LEN, (uint8_t *)after, len))
		return fail(r, "InvalidArgument",
			    "The continuation token is not one of this gateway.");
	after[len] = '\0';
	l->after = after;
	l->fresh = false;
	return 0;
}

static void
token_write(struct text *t, const struct listing *l)
{
	const char *last = l->items[l->nr - 1].key;
	char token[TOKEN_ID_LEN + 2 * KEY_MAX + 1];

	hex_encode((const uint8_t *)&l->id, sizeof(l->id), token);
	hex_encode((const uint8_t *)last, strlen(last), token + TOKEN_ID_LEN);
	text_element(t, "NextContinuationToken", token);
}

static void
items_write(struct request *r, struct text *t, const struct listing *l, bool with_owner)
{
	const bool versions = parameter(r, "versions") != NULL;

	text_number(t, "MaxKeys", l->max);
	key_write(r, t, "Delimiter", *l->delimiter != '\0' ? l->delimiter : NULL);
	text_element(t, "EncodingType", parameter(r, "encoding-type"));
	text_element(t, "IsTruncated", l->truncated ? "true" : "false");
	for (const struct listed *item = l->items; item < l->items + l->nr; item++) {
		if (item->is_prefix || item->gone)
			continue;
		text_str(t, versions ? "<Version>" : "<Contents>");
		key_write(r, t, "Key", item->key);
		if (versions)
			text_str(t, "<VersionId>null</VersionId><IsLatest>true</IsLatest>");
		text_time(t, "LastModified", item->mtime);
		etag_write(t, item->etag);
		text_number(t, "Size", item->size);
		if (with_owner)
			owner_write(r, t, "Owner");
		text_str(t, "<StorageClass>STANDARD</StorageClass>");
		text_str(t, versions ? "</Version>" : "</Contents>");
	}
	for (const struct listed *item = l->items; item < l->items + l->nr; item++)
		if (item->is_prefix)
			prefix_write(r, t, item->key);
}

static void
version_2_write(struct request *r, struct text *t, const struct listing *l)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < l->nr; i++)
		nr += !l->items[i].gone;
	key_write(r, t, "Prefix", l->prefix);
	text_number(t, "KeyCount", nr);
	key_write(r, t, "StartAfter", parameter(r, "start-after"));
	text_element(t, "ContinuationToken", parameter(r, "continuation-token"));
	if (l->truncated)
		token_write(t, l);
}

static int
markers_write(struct request *r, struct text *t, const struct listing *l, const char *name,
	      const char *next_name)
{
	const char *last = l->truncated ? l->items[l->nr - 1].key : NULL;
	CLEANUP(text_fini)
	struct text probe = {0};

	/* If the last key cannot be written exactly, the client would go on from another key, and
	 * miss some. */
	if (last != NULL && parameter(r, "encoding-type") == NULL && !text_xml(&probe, last))
		return fail(r, "InvalidRequest",
			    "A name cannot be written in XML. List with encoding-type=url.");
	key_write(r, t, name, l->after);
	key_write(r, t, next_name, last);
	return 0;
}

int
op_list_objects(struct request *r)
{
	const char *token = or_empty(parameter(r, "continuation-token"));
	bool is_v2 = equal(parameter(r, "list-type"), "2");
	CLEANUP(listing_fini)
	struct listing l = {.reach = r->access.prefix,
			    .prefix = or_empty(parameter(r, "prefix")),
			    .delimiter = or_empty(parameter(r, "delimiter")),
			    .after = or_empty(parameter(r, is_v2 ? "start-after" : "marker")),
			    .id = is_v2 ? dc_random() | 1 : 0,
			    .with_dirs = header(r, "x-daos-directories") != NULL,
			    .fresh = is_v2};
	char after[KEY_MAX + 1];
	struct text *t;

	if (encoding_check(r) != 0 ||
	    page_size_parse(r, "max-keys", parameter(r, "max-keys"), &l.max) != 0 ||
	    (is_v2 && *token != '\0' && token_parse(r, token, &l, after) != 0) ||
	    fail_errno(r, listing_read(r->bucket, &l), NULL) != 0)
		return FAILED;
	t = reply_xml(r, "ListBucketResult");
	text_element(t, "Name", r->bucket_name);
	if (is_v2)
		version_2_write(r, t, &l);
	else /* clients do not URL-decode the prefix in version 1 */
		text_element(t, "Prefix", l.prefix);
	if (!is_v2 && markers_write(r, t, &l, "Marker", "NextMarker") != 0)
		return FAILED;
	items_write(r, t, &l, !is_v2 || equal(parameter(r, "fetch-owner"), "true"));
	return reply_xml_end(r, "ListBucketResult");
}

/* Each object is its own only version, so a page begins after the marker's key in any case. */
int
op_list_versions(struct request *r)
{
	const char *version = or_empty(parameter(r, "version-id-marker"));
	CLEANUP(listing_fini)
	struct listing l = {.reach = r->access.prefix,
			    .prefix = or_empty(parameter(r, "prefix")),
			    .delimiter = or_empty(parameter(r, "delimiter")),
			    .after = or_empty(parameter(r, "key-marker"))};
	struct text *t;

	if (*version != '\0' && (!equal(version, "null") || *l.after == '\0'))
		return fail(r, "InvalidArgument",
			    "version-id-marker must be null, and needs a key-marker.");
	if (encoding_check(r) != 0 ||
	    page_size_parse(r, "max-keys", parameter(r, "max-keys"), &l.max) != 0 ||
	    fail_errno(r, listing_read(r->bucket, &l), NULL) != 0)
		return FAILED;
	t = reply_xml(r, "ListVersionsResult");
	text_element(t, "Name", r->bucket_name);
	key_write(r, t, "Prefix", l.prefix);
	if (markers_write(r, t, &l, "KeyMarker", "NextKeyMarker") != 0)
		return FAILED;
	text_element(t, "VersionIdMarker", version);
	text_element(t, "NextVersionIdMarker", l.truncated ? "null" : NULL);
	items_write(r, t, &l, true);
	return reply_xml_end(r, "ListVersionsResult");
}

/* --- uploads --- */

static void
upload_write(struct request *r, struct text *t, const char *key, const char *id)
{
	text_str(t, "<Upload>");
	key_write(r, t, "Key", key);
	text_element(t, "UploadId", id);
	owner_write(r, t, "Initiator");
	owner_write(r, t, "Owner");
	text_time(t, "Initiated", upload_began(id));
	text_str(t, "<StorageClass>STANDARD</StorageClass></Upload>");
}

int
op_list_uploads(struct request *r)
{
	const char *prefix = or_empty(parameter(r, "prefix"));
	const char *delimiter = or_empty(parameter(r, "delimiter"));
	const char *key = or_empty(parameter(r, "key-marker"));
	const char *id = or_empty(parameter(r, "upload-id-marker"));
	CLEANUP(pairs_fini)
	struct pairs uploads = {0};
	CLEANUP(text_fini)
	struct text prefixes = {0};
	bool truncated = false;
	uint32_t room;
	struct text *t;

	if (encoding_check(r) != 0 ||
	    page_size_parse(r, "max-uploads", parameter(r, "max-uploads"), &room) != 0 ||
	    fail_errno(r, uploads_list(r->bucket, &uploads), NULL) != 0)
		return FAILED;
	t = reply_xml(r, "ListMultipartUploadsResult");
	text_element(t, "Bucket", r->bucket_name);
	key_write(r, t, "KeyMarker", key);
	text_element(t, "UploadIdMarker", id);
	text_number(t, "MaxUploads", room);
	for (struct pair *u = uploads.v; u < uploads.v + uploads.nr && !truncated; u++) {
		char *cut;
		int order;

		if (!starts_with(u->name, prefix))
			continue;
		cut = *delimiter != '\0' ? strstr(u->name + strlen(prefix), delimiter) : NULL;
		if (cut != NULL)
			cut[strlen(delimiter)] = u->value[0] = '\0';
		order = strcmp(u->name, key);
		if (order < 0 || (order == 0 && (*id == '\0' || strcmp(u->value, id) <= 0)))
			continue;
		truncated = room-- == 0;
		if (truncated)
			break;
		key = u->name;
		id = u->value;
		if (cut != NULL)
			prefix_write(r, &prefixes, key);
		else
			upload_write(r, t, key, id);
	}
	text_add(t, prefixes.s, prefixes.len);
	key_write(r, t, "NextKeyMarker", key);
	text_element(t, "NextUploadIdMarker", id);
	key_write(r, t, "Prefix", parameter(r, "prefix"));
	key_write(r, t, "Delimiter", parameter(r, "delimiter"));
	text_element(t, "EncodingType", parameter(r, "encoding-type"));
	text_element(t, "IsTruncated", truncated ? "true" : "false");
	return reply_xml_end(r, "ListMultipartUploadsResult");
}
