/*
 * The codec of struct dtx_resolve:
 *
 *	request	pool 16 | cont 16 | u8 verb | v nr |
 *		(client 8 + 8, v seq, map version 4, epoch 8) each
 *	reply	v nr | u8 state each
 *
 * Commits in front of a prepare request: tag 8 | v nr | the same for each
 *
 * "v": varint.
 */
#include "proto/object/dtx_proto.h"

#include <string.h>
#include <sys/param.h>

enum {
	COMMITS_HEAD_BYTES = 8 + 1,
	REF_BYTES_MAX = 16 + 10 + 4 + 8,
};
/* No object request begins with its first byte, and no UUID has the version 15. */
static const uint8_t commits_tag[] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff};

static void
wr_refs(struct codec_wr *w, const struct dtx_ref *refs, uint32_t nr)
{
	codec_wr_varint(w, nr);
	for (uint32_t i = 0; i < nr; i++) {
		codec_wr_u64(w, refs[i].client[0]);
		codec_wr_u64(w, refs[i].client[1]);
		codec_wr_varint(w, refs[i].seq);
		codec_wr_u32(w, refs[i].map_ver);
		codec_wr_u64(w, refs[i].epoch);
	}
}

static void
rd_refs(struct codec_rd *rd, struct dtx_ref *refs, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		refs[i].client[0] = codec_rd_u64(rd);
		refs[i].client[1] = codec_rd_u64(rd);
		refs[i].seq = codec_rd_varint(rd);
		refs[i].map_ver = codec_rd_u32(rd);
		refs[i].epoch = codec_rd_u64(rd);
	}
}

void
dtx_resolve_encode(struct codec_wr *w, const struct dtx_resolve *m)
{
	codec_wr_bytes(w, m->pool, sizeof(uuid_t));
	codec_wr_bytes(w, m->cont, sizeof(uuid_t));
	codec_wr_u8(w, m->verb);
	wr_refs(w, m->refs, m->nr);
}

int
dtx_resolve_decode(const uint8_t *buf, size_t len, struct dtx_ref *refs, struct dtx_resolve *ret_m)
{
	struct dtx_resolve *m = ret_m;
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	codec_rd_bytes(&rd, m->pool, sizeof(uuid_t));
	codec_rd_bytes(&rd, m->cont, sizeof(uuid_t));
	m->verb = codec_rd_u8(&rd);
	if (m->verb < DTX_ASK || m->verb >= DTX_VERB_END)
		codec_rd_fail(&rd);
	m->nr = (uint32_t)codec_rd_varint_max(&rd, DTX_REFS_MAX);
	m->refs = refs;
	rd_refs(&rd, refs, m->nr);
	return codec_rd_end(&rd);
}

void
dtx_resolve_rep_encode(struct codec_wr *w, const struct dtx_resolve_rep *m)
{
	codec_wr_varint(w, m->nr);
	for (uint32_t i = 0; i < m->nr; i++)
		codec_wr_u8(w, m->states[i]);
}

int
dtx_resolve_rep_decode(const uint8_t *buf, size_t len, uint8_t *states,
		       struct dtx_resolve_rep *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	ret_m->nr = (uint32_t)codec_rd_varint_max(&rd, DTX_REFS_MAX);
	ret_m->states = states;
	for (uint32_t i = 0; i < ret_m->nr; i++) {
		states[i] = codec_rd_u8(&rd);
		if (states[i] < DTX_ST_UNKNOWN || states[i] >= DTX_ST_END)
			codec_rd_fail(&rd);
	}
	return codec_rd_end(&rd);
}

uint32_t
dtx_commits_encode(struct codec_wr *w, size_t room, const struct dtx_ref *refs, uint32_t nr)
{
	if (room < COMMITS_HEAD_BYTES + REF_BYTES_MAX)
		return 0;
	nr = MIN(MIN(nr, DTX_COMMITS_MAX), (room - COMMITS_HEAD_BYTES) / REF_BYTES_MAX);
	codec_wr_bytes(w, commits_tag, sizeof(commits_tag));
	wr_refs(w, refs, nr);
	return nr;
}

void
dtx_commits_decode(const uint8_t *buf, size_t len, struct dtx_commits *ret_m)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, len);
	ret_m->nr = 0;
	if (len > sizeof(commits_tag) && memcmp(buf, commits_tag, sizeof(commits_tag)) == 0) {
		(void)codec_rd_ref(&rd, sizeof(commits_tag));
		ret_m->nr = (uint32_t)codec_rd_varint_max(&rd, DTX_COMMITS_MAX);
		rd_refs(&rd, ret_m->refs, rd.err == 0 ? ret_m->nr : 0);
	}
	ret_m->rest = rd.p;
	ret_m->rest_len = rd.err == 0 ? codec_rd_left(&rd) : 0;
}
