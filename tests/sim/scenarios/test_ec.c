/*
 * Erasure-coded objects against a flat model: random writes, punches and truncates of random
 * extents, reads, sizes, extents, listings and conditions, each compared with what a plain array
 * would say; half of the runs have checksums. Cells are small, so that extents begin and end
 * anywhere in cells and stripes. Then the same with one engine after the other away, and when it is
 * back. And two fixed ones: what nobody remembers is folded all the same; long keys are listed.
 *
 *	test_sim_ec			SIM_RUNS (6) seeds from SIM_FIRST (1) on
 *	SIM_SEED=0x1234 test_sim_ec	that one
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "base/err.h"
#include "base/log.h"
#include "cluster.h"
#include "server/engine/engine_internal.h"

enum {
	ENGINE_MAX = 8,
	TARGET_NR = 1,
	CLIENT_NR = 2,
	SCM_BYTES = 48 << 20,
	NVME_BYTES = 256 << 20,
	CELL_REC = 4096,
	DKEY_NR = 3,
	REC_NR = 96 * 1024, /* records of an akey */
	RECX_MAX = 4,
	OP_NR = 160,
	LOST_READ_NR = 24,
	SINGLE_MAX = 40 * 1024,
};

/* One akey of one dkey. */
struct model {
	uint8_t *bytes;
	bool *there;
	uint8_t *single;
	uint32_t single_len; /* 0: none */
	bool pieces;         /* extents were punched: a key may be listed that has nothing left */
};

struct eobj {
	daos_oclass_id_t cid;
	uint32_t rec; /* bytes of a record */
	daos_obj_id_t oid;
	daos_handle_t oh[CLIENT_NR];
	struct model m[DKEY_NR];
};

struct world {
	struct sc sc;
	struct eobj objs[5];
	uint32_t obj_nr;
	uint8_t *buf;
	uint32_t serial;
	uint64_t write_nr, punch_nr, read_nr, query_nr;
	uint64_t joint_nr; /* times that data members had to know together what there is */
};

static uint32_t
roll(struct world *w, uint32_t below)
{
	return (uint32_t)sim_rand_below(w->sc.sim, below);
}

static void
wrong(const struct eobj *o, uint32_t d, const char *what, uint64_t got, uint64_t want)
{
	char text[200];

	snprintf(text, sizeof(text),
		 "object of class %x, records of %u, dkey %u: %s: %" PRIu64 ", should be %" PRIu64,
		 o->cid, o->rec, d, what, got, want);
	sc_fail(__FILE__, __LINE__, text);
}

/* --- one operation --- */

struct io {
	struct eobj *o;
	uint32_t d;
	daos_handle_t oh;
	uint64_t dkey_val;
	daos_key_t dkey;
	daos_iod_t iod;
	daos_recx_t recxs[RECX_MAX];
	d_iov_t iovs[3];
	d_sg_list_t sgl;
	uint64_t bytes;
};

static void
io_init(struct world *w, struct io *io, struct eobj *o)
{
	uint32_t c = roll(w, CLIENT_NR);

	sc_use(&w->sc, c);
	memset(io, 0, sizeof(*io));
	io->o = o;
	io->d = roll(w, DKEY_NR);
	io->oh = o->oh[c];
	io->dkey_val = io->d + 1;
	d_iov_set(&io->dkey, &io->dkey_val, sizeof(io->dkey_val));
	d_iov_set(&io->iod.iod_name, (void *)"data", 4);
	io->iod.iod_type = DAOS_IOD_ARRAY;
	io->iod.iod_recxs = io->recxs;
	io->iod.iod_size = o->rec;
}

/* Extents that ascend and do not overlap. */
static void
some_extents(struct world *w, struct io *io)
{
	uint32_t nr = roll(w, 3) == 0 ? 1 + roll(w, RECX_MAX) : 1;
	uint64_t at = 0, recs = 0;

	for (uint32_t i = 0; i < nr; i++) {
		uint32_t room = (REC_NR - (uint32_t)at) / (nr - i);
		uint32_t skip = roll(w, room - 1);
		uint32_t len;

		if (roll(w, 3) == 0) /* at the border of a cell */
			skip = skip / CELL_REC * CELL_REC;
		len = 1 + roll(w, roll(w, 2) == 0 ? room - skip : (room - skip) / 10 + 1);
		if (len > CELL_REC && roll(w, 3) == 0)
			len = len / CELL_REC * CELL_REC;
		io->recxs[i] = (daos_recx_t){.rx_idx = at + skip, .rx_nr = len};
		at += skip + len;
		recs += len;
	}
	io->iod.iod_nr = nr;
	io->bytes = recs * io->o->rec;
}

/* The caller's memory: one piece or three. */
static void
some_memory(struct world *w, struct io *io, uint64_t bytes)
{
	uint64_t a = bytes > 2 && roll(w, 2) == 0 ? 1 + roll(w, (uint32_t)bytes - 2) : bytes;
	uint64_t b = a < bytes ? 1 + roll(w, (uint32_t)(bytes - a)) : 0;

	d_iov_set(&io->iovs[0], w->buf, a);
	d_iov_set(&io->iovs[1], w->buf + a, b);
	d_iov_set(&io->iovs[2], w->buf + a + b, bytes - a - b);
	io->sgl = (d_sg_list_t){.sg_nr = a == bytes       ? 1
					 : a + b == bytes ? 2
							  : 3,
				.sg_iovs = io->iovs};
}

static void
do_write(struct world *w, struct eobj *o)
{
	struct model *m;
	struct io io;
	uint64_t at = 0;

	io_init(w, &io, o);
	some_extents(w, &io);
	some_memory(w, &io, io.bytes);
	w->serial++;
	for (uint64_t i = 0; i < io.bytes; i++)
		w->buf[i] = (uint8_t)((i * 7 + i / 251 + w->serial * 31) | 1);
	SC_RC(daos_obj_update(io.oh, DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL));
	m = &o->m[io.d];
	for (uint32_t r = 0; r < io.iod.iod_nr; r++) {
		const daos_recx_t *rx = &io.recxs[r];

		memcpy(m->bytes + rx->rx_idx * o->rec, w->buf + at, rx->rx_nr * o->rec);
		memset(m->there + rx->rx_idx, 1, rx->rx_nr);
		at += rx->rx_nr * o->rec;
	}
	w->write_nr++;
}

static void
model_clear(struct eobj *o, uint32_t d, uint64_t idx, uint64_t nr)
{
	memset(o->m[d].there + idx, 0, nr);
	memset(o->m[d].bytes + idx * o->rec, 0, nr * o->rec);
}

static void
do_punch(struct world *w, struct eobj *o)
{
	daos_key_t akey;
	struct io io;

	io_init(w, &io, o);
	d_iov_set(&akey, (void *)"data", 4);
	switch (roll(w, 12)) {
	case 0:
		SC_RC(daos_obj_punch(io.oh, DAOS_TX_NONE, 0, NULL));
		for (uint32_t d = 0; d < DKEY_NR; d++) {
			model_clear(o, d, 0, REC_NR);
			o->m[d].single_len = 0;
			o->m[d].pieces = false;
		}
		break;
	case 1:
		SC_RC(daos_obj_punch_dkeys(io.oh, DAOS_TX_NONE, 0, 1, &io.dkey, NULL));
		model_clear(o, io.d, 0, REC_NR);
		o->m[io.d].single_len = 0;
		o->m[io.d].pieces = false;
		break;
	case 2:
		SC_RC(daos_obj_punch_akeys(io.oh, DAOS_TX_NONE, 0, &io.dkey, 1, &akey, NULL));
		model_clear(o, io.d, 0, REC_NR);
		o->m[io.d].pieces = false;
		break;
	case 3: /* everything, in pieces smaller than a stripe */
		io.iod.iod_nr = 1;
		io.iod.iod_size = 0;
		for (uint32_t r = 0; r < REC_NR; r += 3 * CELL_REC / 2) {
			io.recxs[0] = (daos_recx_t){.rx_idx = r, .rx_nr = 3 * CELL_REC / 2};
			SC_RC(daos_obj_update(io.oh, DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, NULL,
					      NULL));
		}
		model_clear(o, io.d, 0, REC_NR);
		o->m[io.d].pieces = true;
		break;
	default: /* extents, or all behind a record */
		some_extents(w, &io);
		o->m[io.d].pieces = true;
		if (roll(w, 2) == 0) {
			io.iod.iod_nr = 1;
			io.recxs[0].rx_nr = REC_NR - io.recxs[0].rx_idx;
		}
		io.iod.iod_size = 0;
		SC_RC(daos_obj_update(io.oh, DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, NULL, NULL));
		for (uint32_t r = 0; r < io.iod.iod_nr; r++)
			model_clear(o, io.d, io.recxs[r].rx_idx, io.recxs[r].rx_nr);
	}
	w->punch_nr++;
}

static void
do_single(struct world *w, struct eobj *o)
{
	uint32_t len = roll(w, 4) == 0 ? 0 : 1 + roll(w, SINGLE_MAX);
	struct io io;

	io_init(w, &io, o);
	d_iov_set(&io.iod.iod_name, (void *)"one", 3);
	io.iod.iod_type = DAOS_IOD_SINGLE;
	io.iod.iod_nr = 1;
	io.iod.iod_recxs = NULL;
	io.iod.iod_size = len;
	some_memory(w, &io, len);
	w->serial++;
	for (uint32_t i = 0; i < len; i++)
		w->buf[i] = (uint8_t)(i * 3 + w->serial);
	SC_RC(daos_obj_update(io.oh, DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod,
			      len == 0 ? NULL : &io.sgl, NULL));
	memcpy(o->m[io.d].single, w->buf, len);
	o->m[io.d].single_len = len;
	w->write_nr++;
}

/* --- checks --- */

static void
check_extents_reported(struct io *io, const daos_iom_t *iom)
{
	const struct model *m = &io->o->m[io->d];
	uint32_t n = 0;

	for (uint32_t r = 0; r < io->iod.iod_nr; r++) {
		uint64_t at = io->recxs[r].rx_idx, end = at + io->recxs[r].rx_nr;

		while (at < end) {
			uint64_t first;

			if (!m->there[at]) {
				at++;
				continue;
			}
			/* a run of the model may be reported in pieces, which follow each other */
			for (first = at; at < end && m->there[at]; at++)
				;
			while (first < at) {
				if (n >= iom->iom_nr_out)
					wrong(io->o, io->d, "extents reported", n, n + 1);
				if (iom->iom_recxs[n].rx_idx != first)
					wrong(io->o, io->d, "extent reported at",
					      iom->iom_recxs[n].rx_idx, first);
				first += iom->iom_recxs[n++].rx_nr;
			}
			if (first > at && !(r + 1 < io->iod.iod_nr))
				wrong(io->o, io->d, "end of extent reported", first, at);
			if (first > at)
				return; /* joined with the next extent asked for */
		}
	}
	if (n != iom->iom_nr_out)
		wrong(io->o, io->d, "extents reported", iom->iom_nr_out, n);
}

static void
do_read(struct world *w, struct eobj *o)
{
	static daos_recx_t reported[4096];
	const struct model *m;
	daos_iom_t iom = {.iom_flags = DAOS_IOMF_DETAIL, .iom_nr = 4096, .iom_recxs = reported};
	bool with_map, any = false;
	struct io io;
	uint64_t at = 0;

	io_init(w, &io, o);
	with_map = roll(w, 3) == 0;
	some_extents(w, &io);
	some_memory(w, &io, io.bytes);
	if (roll(w, 4) == 0)
		io.iod.iod_size = DAOS_REC_ANY;
	memset(w->buf, 0xee, io.bytes);
	SC_RC(daos_obj_fetch(io.oh, DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl,
			     with_map ? &iom : NULL, NULL));
	m = &o->m[io.d];
	for (uint32_t r = 0; r < io.iod.iod_nr; r++) {
		for (uint64_t i = 0; i < io.recxs[r].rx_nr; i++, at += o->rec) {
			uint64_t rec = io.recxs[r].rx_idx + i;
			const uint8_t *want = m->bytes + rec * o->rec;

			any |= m->there[rec];
			for (uint32_t b = 0; b < o->rec; b++)
				if (w->buf[at + b] != (m->there[rec] ? want[b] : 0xee))
					wrong(o, io.d, "byte read at record", rec,
					      m->there[rec] ? want[b] : 0xee);
		}
	}
	if (io.iod.iod_size != (any ? o->rec : 0))
		wrong(o, io.d, "record size found", io.iod.iod_size, any ? o->rec : 0);
	if (with_map)
		check_extents_reported(&io, &iom);
	w->read_nr++;
}

static void
do_read_single(struct world *w, struct eobj *o)
{
	const struct model *m;
	struct io io;

	io_init(w, &io, o);
	m = &o->m[io.d];
	d_iov_set(&io.iod.iod_name, (void *)"one", 3);
	io.iod.iod_type = DAOS_IOD_SINGLE;
	io.iod.iod_nr = 1;
	io.iod.iod_recxs = NULL;
	io.iod.iod_size = DAOS_REC_ANY;
	some_memory(w, &io, SINGLE_MAX);
	SC_RC(daos_obj_fetch(io.oh, DAOS_TX_NONE, 0, &io.dkey, 1, &io.iod, &io.sgl, NULL, NULL));
	if (io.iod.iod_size != m->single_len)
		wrong(o, io.d, "size of a single value", io.iod.iod_size, m->single_len);
	if (memcmp(w->buf, m->single, m->single_len) != 0)
		wrong(o, io.d, "bytes of a single value", 1, 0);
	w->read_nr++;
}

static bool
dkey_exists(const struct eobj *o, uint32_t d)
{
	if (o->m[d].single_len > 0)
		return true;
	return memchr(o->m[d].there, 1, REC_NR) != NULL;
}

/* The ends of what there is in a dkey, and over all dkeys. */
static void
do_query(struct world *w, struct eobj *o)
{
	bool max = roll(w, 2) == 0, over = roll(w, 2) == 0, found = false;
	uint64_t flags = DAOS_GET_RECX | (max ? DAOS_GET_MAX : DAOS_GET_MIN);
	uint64_t want = 0, want_dkey = 0, got;
	daos_key_t akey;
	daos_recx_t recx;
	struct io io;
	int rc;

	io_init(w, &io, o);
	d_iov_set(&akey, (void *)"data", 4);
	if (over)
		flags |= DAOS_GET_DKEY;
	for (uint32_t i = 0; i < DKEY_NR && !found; i++) {
		uint32_t d = over ? (max ? DKEY_NR - 1 - i : i) : io.d;

		for (uint64_t r = 0; r < REC_NR && !found; r++) {
			want = max ? REC_NR - 1 - r : r;
			found = o->m[d].there[want];
		}
		want_dkey = d + 1;
	}
	rc = daos_obj_query_key(io.oh, DAOS_TX_NONE, flags, &io.dkey, &akey, &recx, NULL);
	SC_RC(rc);
	if (recx.rx_nr == 0 && !found)
		return;
	if (!found)
		wrong(o, io.d, "an extent is found at", recx.rx_idx, UINT64_MAX);
	got = max ? recx.rx_idx + recx.rx_nr - 1 : recx.rx_idx;
	if (io.dkey_val != want_dkey)
		wrong(o, io.d, max ? "largest dkey" : "smallest dkey", io.dkey_val, want_dkey);
	if (got != want)
		wrong(o, (uint32_t)want_dkey - 1, max ? "last record" : "first record", got, want);
	w->query_nr++;
}

/* Another call of a listing; none goes on for ever. */
static bool
list_more(daos_anchor_t *anchor, uint32_t *call_nr)
{
	enum { CALLS_MAX = 10000 };

	SC_CHECK(++*call_nr < CALLS_MAX);
	return !daos_anchor_is_eof(anchor);
}

static void
do_list_extents(struct world *w, struct eobj *o)
{
	bool up = roll(w, 2) == 0;
	daos_anchor_t anchor = {0};
	daos_recx_t recxs[5];
	daos_size_t size;
	uint32_t call_nr = 0;
	uint8_t *seen = calloc(REC_NR, 1);
	daos_key_t akey;
	struct io io;

	io_init(w, &io, o);
	d_iov_set(&akey, (void *)"data", 4);
	SC_CHECK(seen != NULL);
	while (list_more(&anchor, &call_nr)) {
		uint32_t nr = 5;

		SC_RC(daos_obj_list_recx(io.oh, DAOS_TX_NONE, &io.dkey, &akey, &size, &nr, recxs,
					 NULL, &anchor, up, NULL));
		for (uint32_t i = 0; i < nr; i++) {
			if (recxs[i].rx_idx + recxs[i].rx_nr > REC_NR)
				wrong(o, io.d, "extent listed at", recxs[i].rx_idx, 0);
			for (uint64_t r = 0; r < recxs[i].rx_nr; r++)
				if (seen[recxs[i].rx_idx + r]++ != 0)
					wrong(o, io.d, "record listed twice", recxs[i].rx_idx + r,
					      0);
		}
		if (nr > 0 && size != o->rec)
			wrong(o, io.d, "record size listed", size, o->rec);
	}
	for (uint64_t r = 0; r < REC_NR; r++)
		if (seen[r] != o->m[io.d].there[r])
			wrong(o, io.d, "record listed", r, o->m[io.d].there[r]);
	free(seen);
	w->query_nr++;
}

static void
do_list_dkeys(struct world *w, struct eobj *o)
{
	bool listed[DKEY_NR] = {false};
	daos_anchor_t anchor = {0};
	daos_key_desc_t kds[4];
	uint64_t keys[4];
	uint32_t call_nr = 0;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	struct io io;

	io_init(w, &io, o);
	while (list_more(&anchor, &call_nr)) {
		uint32_t nr = 4;

		d_iov_set(&iov, keys, sizeof(keys));
		SC_RC(daos_obj_list_dkey(io.oh, DAOS_TX_NONE, &nr, kds, &sgl, &anchor, NULL));
		for (uint32_t i = 0; i < nr; i++) {
			SC_CHECK(keys[i] >= 1 && keys[i] <= DKEY_NR);
			listed[keys[i] - 1] = true;
		}
	}
	for (uint32_t d = 0; d < DKEY_NR; d++)
		if (listed[d] != dkey_exists(o, d) && !(listed[d] && o->m[d].pieces))
			wrong(o, d, "dkey listed", listed[d], dkey_exists(o, d));
	w->query_nr++;
}

static void
do_list_akeys(struct world *w, struct eobj *o)
{
	bool data = false, one = false, there;
	daos_anchor_t anchor = {0};
	daos_key_desc_t kd;
	char key[8];
	uint32_t call_nr = 0;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	struct io io;

	io_init(w, &io, o);
	while (list_more(&anchor, &call_nr)) {
		uint32_t nr = 1;

		d_iov_set(&iov, key, sizeof(key));
		SC_RC(daos_obj_list_akey(io.oh, DAOS_TX_NONE, &io.dkey, &nr, &kd, &sgl, &anchor,
					 NULL));
		if (nr > 0) {
			bool *which = kd.kd_key_len == 4 ? &data : &one;

			SC_CHECK(!*which);
			*which = true;
		}
	}
	there = memchr(o->m[io.d].there, 1, REC_NR) != NULL;
	if (data != there && !(data && o->m[io.d].pieces))
		wrong(o, io.d, "akey with records listed", data, there);
	if (one != (o->m[io.d].single_len > 0))
		wrong(o, io.d, "akey with a single value listed", one, o->m[io.d].single_len > 0);
	w->query_nr++;
}

/* Punch it if it is there: the object, a dkey, or the akey with the single value. */
static void
do_punch_condition(struct world *w, struct eobj *o)
{
	uint32_t what = roll(w, 8);
	bool there = false, vague = false;
	daos_key_t akey;
	struct io io;
	int rc;

	io_init(w, &io, o);
	d_iov_set(&akey, (void *)"one", 3);
	for (uint32_t d = 0; d < DKEY_NR; d++) {
		if (what != 0 && d != io.d)
			continue;
		there |= what < 4 ? dkey_exists(o, d) : o->m[d].single_len > 0;
		vague |= what < 4 && o->m[d].pieces;
	}
	if (vague && !there)
		return;
	rc = what == 0 ? daos_obj_punch(io.oh, DAOS_TX_NONE, DAOS_COND_PUNCH, NULL)
	     : what < 4
		 ? daos_obj_punch_dkeys(io.oh, DAOS_TX_NONE, DAOS_COND_PUNCH, 1, &io.dkey, NULL)
		 : daos_obj_punch_akeys(io.oh, DAOS_TX_NONE, DAOS_COND_PUNCH, &io.dkey, 1, &akey,
					NULL);
	if (rc != (there ? 0 : -DER_NONEXIST))
		wrong(o, io.d, "punch if it is there", (uint64_t)-rc, there);
	for (uint32_t d = 0; rc == 0 && d < DKEY_NR; d++) {
		if (what != 0 && d != io.d)
			continue;
		o->m[d].single_len = 0;
		if (what < 4) {
			model_clear(o, d, 0, REC_NR);
			o->m[d].pieces = false;
		}
	}
	w->punch_nr++;
}

static void
do_condition(struct world *w, struct eobj *o)
{
	struct io io;
	int rc, want;

	io_init(w, &io, o);
	io.iod.iod_nr = 1;
	io.recxs[0] = (daos_recx_t){.rx_idx = roll(w, REC_NR), .rx_nr = 1};
	io.bytes = o->rec;
	some_memory(w, &io, io.bytes);
	if (!dkey_exists(o, io.d) && o->m[io.d].pieces)
		return;
	want = dkey_exists(o, io.d) ? 0 : -DER_NONEXIST;
	rc = daos_obj_fetch(io.oh, DAOS_TX_NONE, DAOS_COND_DKEY_FETCH, &io.dkey, 1, &io.iod,
			    &io.sgl, NULL, NULL);
	if (rc != want)
		wrong(o, io.d, "fetch if the dkey is there", (uint64_t)-rc, (uint64_t)-want);
	/* a whole stripe or two, if nothing is there */
	io.iod.iod_size = o->rec;
	io.recxs[0] = (daos_recx_t){.rx_idx = 0, .rx_nr = 8 * CELL_REC};
	io.bytes = io.recxs[0].rx_nr * o->rec;
	some_memory(w, &io, io.bytes);
	memset(w->buf, 0x5a, io.bytes);
	want = want == 0 ? -DER_EXIST : 0;
	rc = daos_obj_update(io.oh, DAOS_TX_NONE, DAOS_COND_DKEY_INSERT, &io.dkey, 1, &io.iod,
			     &io.sgl, NULL);
	if (rc != want)
		wrong(o, io.d, "update if the dkey is not there", (uint64_t)-rc, (uint64_t)-want);
	if (rc == 0) {
		memset(o->m[io.d].bytes, 0x5a, io.bytes);
		memset(o->m[io.d].there, 1, io.recxs[0].rx_nr);
	}
}

/* --- runs --- */

static void
step(struct world *w)
{
	static void (*const ops[])(struct world *, struct eobj *) = {
	    do_write,        do_write,      do_write,       do_punch,     do_single,
	    do_read,         do_read,       do_read_single, do_query,     do_query,
	    do_list_extents, do_list_dkeys, do_list_akeys,  do_condition, do_punch_condition,
	};

	ops[roll(w, sizeof(ops) / sizeof(ops[0]))](w, &w->objs[roll(w, w->obj_nr)]);
}

static void
objects_open(struct world *w, uint32_t engine_nr)
{
	static const struct {
		daos_oclass_id_t cid;
		uint32_t rec, engines;
	} kinds[] = {
	    {OC_EC_2P1G1, 1, 3},  {OC_EC_2P1G2, 3, 6}, {OC_EC_4P2G1, 1, 6},
	    {OC_EC_2P2G1, 16, 4}, {OC_EC_4P3G1, 1, 7},
	};
	daos_prop_t *prop = daos_prop_alloc(4);

	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL_REC;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_CSUM;
	prop->dpp_entries[1].dpe_val =
	    w->sc.conf.seed % 2 ? DAOS_PROP_CO_CSUM_CRC32 : DAOS_PROP_CO_CSUM_OFF;
	prop->dpp_entries[2].dpe_type = DAOS_PROP_CO_CSUM_CHUNK_SIZE;
	prop->dpp_entries[2].dpe_val = 5000; /* cells do not end where chunks end */
	prop->dpp_entries[3].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	prop->dpp_entries[3].dpe_val = DAOS_PROP_CO_REDUN_RF1;
	for (uint32_t c = 0; c < CLIENT_NR; c++) {
		struct sc_client *cl = &w->sc.clients[c];

		sc_use(&w->sc, c);
		SC_RC(daos_pool_connect("ec", NULL, DAOS_PC_RW, &cl->poh, NULL, NULL));
		if (c == 0)
			SC_RC(daos_cont_create_with_label(cl->poh, "home", prop, NULL, NULL));
		SC_RC(daos_cont_open(cl->poh, "home", DAOS_COO_RW, &cl->coh, NULL, NULL));
	}
	daos_prop_free(prop);
	for (uint32_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		struct eobj *o = &w->objs[w->obj_nr];

		if (kinds[i].engines > engine_nr)
			continue;
		w->obj_nr++;
		o->cid = kinds[i].cid;
		o->rec = kinds[i].rec;
		o->oid = (daos_obj_id_t){.lo = 100 + i + w->sc.conf.seed % 50};
		sc_use(&w->sc, 0);
		SC_RC(daos_obj_generate_oid(w->sc.clients[0].coh, &o->oid, DAOS_OT_DKEY_UINT64,
					    o->cid, 0, 0));
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			sc_use(&w->sc, c);
			SC_RC(daos_obj_open(w->sc.clients[c].coh, o->oid, DAOS_OO_RW, &o->oh[c],
					    NULL));
		}
		for (uint32_t d = 0; d < DKEY_NR; d++) {
			struct model *m = &o->m[d];

			m->bytes = calloc(REC_NR, o->rec);
			m->there = calloc(REC_NR, sizeof(bool));
			m->single = calloc(1, SINGLE_MAX);
			SC_CHECK(m->bytes != NULL && m->there != NULL && m->single != NULL);
		}
	}
}

static void
objects_close(struct world *w)
{
	for (uint32_t i = 0; i < w->obj_nr; i++) {
		for (uint32_t d = 0; d < DKEY_NR; d++) {
			free(w->objs[i].m[d].bytes);
			free(w->objs[i].m[d].there);
			free(w->objs[i].m[d].single);
		}
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			sc_use(&w->sc, c);
			SC_RC(daos_obj_close(w->objs[i].oh[c], NULL));
		}
	}
	for (uint32_t c = 0; c < CLIENT_NR; c++) {
		sc_use(&w->sc, c);
		SC_RC(daos_cont_close(w->sc.clients[c].coh, NULL));
		SC_RC(daos_pool_disconnect(w->sc.clients[c].poh, NULL));
	}
}

static uint64_t
joint_nr(const struct world *w)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < w->sc.conf.engine_nr; i++)
		for (uint32_t t = 0; w->sc.nodes[i].engine != NULL && t < TARGET_NR; t++)
			sum += w->sc.nodes[i].engine->targets[t].objs.stats.joint_nr;
	return sum;
}

/* What an engine kept that is not there is computed by others. Soon everything goes on without it,
 * also without the only one with parity. */
static void
without_one(struct world *w, uint32_t node, uint32_t op_nr)
{
	/* What was decided is told: undecided changes of a leader that is gone wait for it. And
	 * stripes are folded, unless it comes too early. */
	sim_run_for(w->sc.sim, w->sc.conf.seed % 3 == 0 ? 100 * SC_MS : 20 * SC_SEC);
	sc_crash(&w->sc, node);
	for (uint32_t i = 0; i < LOST_READ_NR; i++) {
		struct eobj *o = &w->objs[roll(w, w->obj_nr)];

		if (roll(w, 4) == 0)
			do_read_single(w, o);
		else
			do_read(w, o);
	}
	w->joint_nr -= joint_nr(w);
	for (uint32_t i = 0; i < op_nr; i++)
		step(w);
	w->joint_nr += joint_nr(w);
	sc_start(&w->sc, node);
	SC_CHECK(sc_wait_whole(&w->sc, "ec", 120 * SC_SEC));
}

/* How often it was known together. */
static uint64_t
run(uint64_t seed, uint32_t op_nr)
{
	static const uint32_t engines[] = {3, 4, 6, 7};
	struct sc_conf conf = {.seed = seed,
			       .target_nr = TARGET_NR,
			       .client_nr = CLIENT_NR,
			       .engine_nr = engines[seed % 4]};
	static struct world w;
	char hint[80];

	memset(&w, 0, sizeof(w));
	snprintf(hint, sizeof(hint), "replay: SIM_SEED=0x%" PRIx64 " test_sim_ec", seed);
	sc_fail_hint(hint);
	w.buf = malloc((size_t)REC_NR * 16 + SINGLE_MAX);
	SC_CHECK(w.buf != NULL);
	sc_open(&w.sc, &conf);
	SC_CHECK(sc_wait_replicas(&w.sc, 3, 60 * SC_SEC)); /* one will be away */
	sim_run_for(w.sc.sim, SC_SEC);                     /* all engines hear of them */
	SC_RC(sc_pool_create(&w.sc, "ec", SCM_BYTES, NVME_BYTES));
	objects_open(&w, conf.engine_nr);
	for (uint32_t i = 0; i < op_nr; i++)
		step(&w);
	for (uint32_t i = 0; i < conf.engine_nr; i++) {
		without_one(&w, (i + (uint32_t)seed) % conf.engine_nr, op_nr / 4);
		for (uint32_t n = 0; n < op_nr / 8; n++)
			step(&w);
	}
	printf("seed 0x%" PRIx64 ": %u engines, %u objects: %" PRIu64 " writes, %" PRIu64
	       " punches, %" PRIu64 " reads, %" PRIu64 " queries (%" PRIu64
	       " without parity), %.1f s\n",
	       seed, conf.engine_nr, w.obj_nr, w.write_nr, w.punch_nr, w.read_nr, w.query_nr,
	       w.joint_nr, (double)sim_now_ns(w.sc.sim) / 1e9);
	objects_close(&w);
	sc_close(&w.sc);
	free(w.buf);
	return w.joint_nr;
}

/* --- what was left to fold --- */

enum { LEFT_DKEYS = 24 };

/* Stripes that are whole, each written in two parts, so that they get no parity at once. */
static void
write_parts(struct sc *sc, daos_handle_t oh, uint64_t first)
{
	static uint8_t bytes[CELL_REC];
	daos_recx_t recx = {.rx_nr = CELL_REC};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	sc_use(sc, 0);
	d_iov_set(&iod.iod_name, (void *)"data", 4);
	d_iov_set(&iov, bytes, sizeof(bytes));
	for (uint64_t n = 0; n < 2 * LEFT_DKEYS; n++) {
		uint64_t dkey_val = first + n / 2;
		daos_key_t dkey;

		d_iov_set(&dkey, &dkey_val, sizeof(dkey_val));
		recx.rx_idx = n % 2 * CELL_REC;
		SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL));
	}
}

/* The leaders that noted what is to be folded are gone; then others lead for a while. */
static void
left_to_fold(void)
{
	struct sc_conf conf = {.seed = 1, .target_nr = TARGET_NR, .client_nr = 1, .engine_nr = 5};
	daos_prop_t *prop = daos_prop_alloc(1);
	daos_obj_id_t oid = {.lo = 1};
	daos_handle_t oh;
	struct sc sc;

	sc_fail_hint("left_to_fold() in test_ec.c");
	sc_open(&sc, &conf);
	SC_CHECK(sc_wait_joined(&sc, 60 * SC_SEC));
	SC_RC(sc_pool_create(&sc, "ec", SCM_BYTES, NVME_BYTES));
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL_REC;
	sc_connect(&sc, "ec", "home", prop);
	daos_prop_free(prop);
	SC_RC(
	    daos_obj_generate_oid(sc.clients[0].coh, &oid, DAOS_OT_DKEY_UINT64, OC_EC_2P2G1, 0, 0));
	SC_RC(daos_obj_open(sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));

	write_parts(&sc, oh, 0);
	for (uint32_t i = 0; i < conf.engine_nr; i++)
		sc_crash(&sc, i);
	for (uint32_t i = 0; i < conf.engine_nr; i++)
		sc_start(&sc, i);
	SC_CHECK(sc_wait_whole(&sc, "ec", 120 * SC_SEC));
	sim_run_for(sc.sim, 30 * SC_SEC);
	SC_CHECK(sc_folded_nr(&sc) == LEFT_DKEYS);

	for (uint32_t i = 0; i < conf.engine_nr; i++) {
		uint64_t before;

		sc_crash(&sc, i);
		before = sc_folded_nr(&sc);
		write_parts(&sc, oh, (i + 1) * 1000);
		sc_start(&sc, i);
		SC_CHECK(sc_wait_whole(&sc, "ec", 120 * SC_SEC));
		sim_run_for(sc.sim, 30 * SC_SEC);
		SC_CHECK(sc_folded_nr(&sc) == before + LEFT_DKEYS);
	}
	SC_RC(daos_obj_close(oh, NULL));
	sc_disconnect(&sc);
	sc_close(&sc);
}

/* --- transactions and folds --- */

enum { BESIDE_ROUNDS = 80, BESIDE_REC = 2 * CELL_REC, FOLD_MS = 3000 };

/* Some records of the stripe, in a transaction that another target coordinates. */
static void
change_part(struct sc *sc, const daos_handle_t oh[2], uint8_t *want)
{
	uint64_t key = 1, first = sim_rand_below(sc->sim, BESIDE_REC - 100);
	daos_recx_t recx = {.rx_idx = first, .rx_nr = 1 + sim_rand_below(sc->sim, 99)};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	daos_handle_t th;
	daos_key_t dkey;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	for (uint64_t i = 0; i < recx.rx_nr; i++)
		want[first + i] = (uint8_t)sim_rand_below(sc->sim, 256);
	d_iov_set(&dkey, &key, sizeof(key));
	d_iov_set(&iod.iod_name, (void *)"data", 4);
	d_iov_set(&iov, want + first, recx.rx_nr);
	SC_RC(daos_tx_open(sc->clients[0].coh, &th, 0, NULL));
	SC_RC(daos_obj_update(oh[0], th, 0, &dkey, 1, &iod, &sgl, NULL));
	SC_RC(daos_obj_update(oh[1], th, 0, &dkey, 1, &iod, &sgl, NULL));
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
}

static void
stripe_is(struct sc *sc, daos_handle_t oh, const uint8_t *want)
{
	static uint8_t got[BESIDE_REC];
	uint64_t key = 1;
	daos_recx_t recx = {.rx_nr = BESIDE_REC};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	daos_key_t dkey;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, &key, sizeof(key));
	d_iov_set(&iod.iod_name, (void *)"data", 4);
	d_iov_set(&iov, got, sizeof(got));
	SC_RC(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL));
	SC_CHECK(memcmp(got, want, sizeof(got)) == 0);
}

/* A transaction changes a stripe in the moment when it is folded: parity must not miss it. */
static void
folds_beside_transactions(void)
{
	struct sc_conf conf = {.seed = 3, .target_nr = 1, .client_nr = 1, .engine_nr = 4};
	static const daos_oclass_id_t classes[2] = {OC_RP_2G1, OC_EC_2P1G1};
	daos_prop_t *prop = daos_prop_alloc(1);
	static uint8_t want[BESIDE_REC];
	daos_handle_t oh[2];
	uint64_t folded;
	struct sc sc;

	sc_fail_hint("folds_beside_transactions() in test_ec.c");
	sc_open(&sc, &conf);
	SC_CHECK(sc_wait_joined(&sc, 60 * SC_SEC));
	SC_RC(sc_pool_create(&sc, "ec", SCM_BYTES, NVME_BYTES));
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL_REC;
	sc_connect(&sc, "ec", "home", prop);
	daos_prop_free(prop);
	for (uint32_t i = 0; i < 2; i++) {
		daos_obj_id_t oid = {.lo = 1 + i};

		SC_RC(daos_obj_generate_oid(sc.clients[0].coh, &oid, DAOS_OT_DKEY_UINT64,
					    classes[i], 0, 0));
		SC_RC(daos_obj_open(sc.clients[0].coh, oid, DAOS_OO_RW, &oh[i], NULL));
	}
	write_parts(&sc, oh[1], 1);
	folded = sc_folded_nr(&sc);
	for (uint32_t i = 0; i < BESIDE_ROUNDS; i++) {
		sc_use(&sc, 0);
		change_part(&sc, oh, want);
		sim_run_for(sc.sim,
			    FOLD_MS * SC_MS - 2 * SC_MS + sim_rand_below(sc.sim, 3 * SC_MS));
		change_part(&sc, oh, want);
		sim_run_for(sc.sim, SC_SEC);
		folded += sc_folded_nr(&sc) > 0;
		sc_crash(&sc, i % conf.engine_nr);
		stripe_is(&sc, oh[1], want);
		sc_start(&sc, i % conf.engine_nr);
		SC_CHECK(sc_wait_whole(&sc, "ec", 120 * SC_SEC));
	}
	SC_CHECK(folded > 0);
	for (uint32_t i = 0; i < 2; i++)
		SC_RC(daos_obj_close(oh[i], NULL));
	sc_disconnect(&sc);
	sc_close(&sc);
}

/* --- long keys --- */

enum { LONG_KEYS = 40, LONG_LEN = 150 };

static void
long_key(char name[LONG_LEN + 1], uint32_t i, daos_key_t *key)
{
	memset(name, 'k', LONG_LEN);
	snprintf(name + LONG_LEN - 3, 4, "%03u", i);
	d_iov_set(key, name, LONG_LEN);
}

/* All keys in their order, a few at a time. */
static void
list_long_keys(daos_handle_t oh)
{
	char buf[3 * LONG_LEN], name[LONG_LEN + 1];
	daos_anchor_t anchor = {0};
	daos_key_desc_t kds[3];
	uint32_t seen = 0, call_nr = 0;
	daos_key_t key;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	while (list_more(&anchor, &call_nr)) {
		uint32_t nr = 3;

		d_iov_set(&iov, buf, sizeof(buf));
		SC_RC(daos_obj_list_dkey(oh, DAOS_TX_NONE, &nr, kds, &sgl, &anchor, NULL));
		for (uint32_t i = 0; i < nr; i++) {
			long_key(name, seen++, &key);
			SC_CHECK(kds[i].kd_key_len == LONG_LEN);
			SC_CHECK(memcmp(buf + i * LONG_LEN, name, LONG_LEN) == 0);
		}
	}
	SC_CHECK(seen == LONG_KEYS);
}

/* Keys too long for a position, each known to one data member: listed also without parity. */
static void
long_keys(void)
{
	struct sc_conf conf = {.seed = 1, .target_nr = TARGET_NR, .client_nr = 1, .engine_nr = 3};
	daos_prop_t *prop = daos_prop_alloc(2);
	daos_obj_id_t oid = {.lo = 1};
	daos_recx_t recx = {.rx_nr = 1};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	char name[LONG_LEN + 1];
	daos_handle_t oh;
	struct sc sc;

	sc_fail_hint("long_keys() in test_ec.c");
	sc_open(&sc, &conf);
	SC_CHECK(sc_wait_replicas(&sc, 3, 60 * SC_SEC));
	sim_run_for(sc.sim, SC_SEC);
	SC_RC(sc_pool_create(&sc, "ec", SCM_BYTES, NVME_BYTES));
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL_REC;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	prop->dpp_entries[1].dpe_val = DAOS_PROP_CO_REDUN_RF1;
	sc_connect(&sc, "ec", "home", prop);
	daos_prop_free(prop);
	SC_RC(daos_obj_generate_oid(sc.clients[0].coh, &oid, DAOS_OT_DKEY_LEXICAL, OC_EC_2P1G1, 0,
				    0));
	SC_RC(daos_obj_open(sc.clients[0].coh, oid, DAOS_OO_RW, &oh, NULL));
	d_iov_set(&iod.iod_name, (void *)"data", 4);
	d_iov_set(&iov, name, 1);
	for (uint32_t i = 0; i < LONG_KEYS; i++) {
		daos_key_t dkey;

		long_key(name, i, &dkey);
		recx.rx_idx = i % 2 * CELL_REC;
		SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL));
	}
	for (uint32_t i = 0; i < conf.engine_nr; i++) {
		sc_crash(&sc, i);
		list_long_keys(oh);
		sc_start(&sc, i);
		SC_CHECK(sc_wait_whole(&sc, "ec", 120 * SC_SEC));
	}
	SC_RC(daos_obj_close(oh, NULL));
	sc_disconnect(&sc);
	sc_close(&sc);
}

static uint64_t
env_num(const char *name, uint64_t dflt)
{
	const char *s = getenv(name);

	return s == NULL ? dflt : sc_number(name, s);
}

int
main(void)
{
	log_set_level(getenv("SIM_VERBOSE") != NULL ? LOG_LVL_INFO : LOG_LVL_NONE);
	setvbuf(stdout, NULL, _IOLBF, 0);
	uint64_t first = env_num("SIM_FIRST", 1);
	uint64_t runs = env_num("SIM_RUNS", getenv("DAOS_TEST_BRIEF") != NULL ? 3 : 6);
	uint64_t joint = 0, seed = env_num("SIM_SEED", 0), ops = env_num("SIM_OPS", OP_NR);

	if (seed != 0) {
		run(seed, (uint32_t)ops);
		return 0;
	}
	for (uint64_t i = 0; i < runs; i++)
		joint += run(first + i, (uint32_t)ops);
	SC_CHECK(joint > 0);
	left_to_fold();
	folds_beside_transactions();
	long_keys();
	return 0;
}
