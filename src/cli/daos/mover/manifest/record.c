/* Records and notes in memory. */
#include <errno.h>
#include <stdlib.h>

#include "cli/daos/mover/manifest/manifest_internal.h"

enum { HAS_VERSION = 0x80 }; /* in the byte of the type */

void
record_encode(struct codec_wr *w, const struct record *r)
{
	codec_wr_u64(w, r->dir);
	codec_wr_str(w, r->name);
	codec_wr_u8(w, IFTODT(r->type) | (r->version[0] != '\0' ? HAS_VERSION : 0));
	codec_wr_varint(w, r->size);
	codec_wr_u64(w, r->sum);
	codec_wr_varint(w, r->layout.oclass);
	codec_wr_varint(w, r->layout.default_oclass);
	codec_wr_varint(w, r->layout.chunk_bytes);
	codec_wr_varint(w, r->layout.ctime_ns);
	if (r->version[0] != '\0')
		codec_wr_str(w, r->version);
}

void
record_decode(struct codec_rd *rd, struct record *ret)
{
	uint8_t type;

	ret->dir = codec_rd_u64(rd);
	codec_rd_str(rd, ret->name, sizeof(ret->name));
	type = codec_rd_u8(rd);
	ret->type = DTTOIF(type & ~HAS_VERSION);
	ret->size = codec_rd_varint(rd);
	ret->sum = codec_rd_u64(rd);
	ret->layout.oclass = (uint32_t)codec_rd_varint_max(rd, UINT32_MAX);
	ret->layout.default_oclass = (uint32_t)codec_rd_varint_max(rd, UINT32_MAX);
	ret->layout.chunk_bytes = codec_rd_varint(rd);
	ret->layout.ctime_ns = codec_rd_varint(rd);
	ret->version[0] = '\0';
	if ((type & HAS_VERSION) != 0)
		codec_rd_str(rd, ret->version, sizeof(ret->version));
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
