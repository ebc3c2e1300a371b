/* Encoding and decoding the records of a manifest, and its batches and notes in memory. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "mover/manifest/manifest_internal.h"

/* The owner is stored as text in place of a version, where release 7 ignores it. A second site with
 * that release can therefore still verify and restore the backup. */
#define OWNER_PREFIX "owner"

enum { HAS_TEXT = 0x80 }; /* in the byte of the type */

static struct record_owner
owner_parse(const char *text)
{
	static const struct record_owner none;
	unsigned long v[3];

	if (strncmp(text, OWNER_PREFIX, strlen(OWNER_PREFIX)) != 0)
		return none;
	text += strlen(OWNER_PREFIX);
	for (int i = 0; i < 3; i++) {
		char *end;

		if (*text != ':')
			return none;
		v[i] = strtoul(text + 1, &end, i < 2 ? 10 : 8);
		if (end == text + 1 || v[i] > UINT32_MAX)
			return none;
		text = end;
	}
	return (struct record_owner){
	    .known = true, .uid = v[0], .gid = v[1], .mode = v[2] & ALLPERMS};
}

void
record_encode(struct codec_wr *w, const struct record *r)
{
	char owner[FS_VERSION_SIZE];
	const char *text = r->owner.known ? owner : r->version;

	if (r->owner.known)
		snprintf(owner, sizeof(owner), OWNER_PREFIX ":%u:%u:%o", r->owner.uid, r->owner.gid,
			 r->owner.mode);
	codec_wr_u64(w, r->dir);
	codec_wr_str(w, r->name);
	codec_wr_u8(w, IFTODT(r->type) | (text[0] != '\0' ? HAS_TEXT : 0));
	codec_wr_varint(w, r->size);
	codec_wr_u64(w, r->sum);
	codec_wr_varint(w, r->layout.oclass);
	codec_wr_varint(w, r->layout.default_oclass);
	codec_wr_varint(w, r->layout.chunk_bytes);
	codec_wr_varint(w, r->layout.ctime_ns);
	if (text[0] != '\0')
		codec_wr_str(w, text);
}

void
record_decode(struct codec_rd *rd, struct record *ret)
{
	uint8_t type;

	ret->dir = codec_rd_u64(rd);
	codec_rd_str(rd, ret->name, sizeof(ret->name));
	type = codec_rd_u8(rd);
	ret->type = DTTOIF(type & ~HAS_TEXT);
	ret->size = codec_rd_varint(rd);
	ret->sum = codec_rd_u64(rd);
	ret->layout.oclass = (uint32_t)codec_rd_varint_max(rd, UINT32_MAX);
	ret->layout.default_oclass = (uint32_t)codec_rd_varint_max(rd, UINT32_MAX);
	ret->layout.chunk_bytes = codec_rd_varint(rd);
	ret->layout.ctime_ns = codec_rd_varint(rd);
	ret->version[0] = '\0';
	if ((type & HAS_TEXT) != 0)
		codec_rd_str(rd, ret->version, sizeof(ret->version));
	ret->owner = owner_parse(ret->version);
	if (ret->owner.known)
		ret->version[0] = '\0';
}

int
key_cmp(uint64_t dir, const char *name, uint64_t other_dir, const char *other_name)
{
	if (dir != other_dir)
		return dir < other_dir ? -1 : 1;
	return strcmp(name, other_name);
}

void
batch_add(struct batch *b, const struct record *r)
{
	if (b->nr++ == 0)
		codec_wr_init(&b->bytes, SSIZE_MAX);
	record_encode(&b->bytes, r);
}

void
batch_remove(struct batch *batch, uint64_t dir, const char *name)
{
	struct record r = {.dir = dir};

	snprintf(r.name, sizeof(r.name), "%s", name);
	batch_add(batch, &r);
}

void
batch_fini(struct batch *b)
{
	codec_wr_fini(&b->bytes);
	*b = (struct batch){0};
}

int
notes_add(struct notes *n, enum note_kind kind, const char *text)
{
	struct note *v;

	for (uint32_t i = 0; kind != NOTE_PATTERN && i < n->nr; i++)
		if (n->v[i].kind == kind && strcmp(n->v[i].text, text) == 0)
			return 0;
	v = reallocarray(n->v, n->nr + 1, sizeof(*v));
	if (v == NULL)
		return ENOMEM;
	n->v = v;
	v[n->nr] = (struct note){.kind = kind, .text = strdup(text)};
	if (v[n->nr].text == NULL)
		return ENOMEM;
	n->nr++;
	return 0;
}

bool
notes_have(const struct notes *n, enum note_kind kind)
{
	for (uint32_t i = 0; i < n->nr; i++)
		if (n->v[i].kind == kind)
			return true;
	return false;
}

void
notes_fini(struct notes *n)
{
	for (uint32_t i = 0; i < n->nr; i++)
		free(n->v[i].text);
	free(n->v);
	*n = (struct notes){0};
}
