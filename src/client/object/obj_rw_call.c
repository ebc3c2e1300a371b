/*
 * daos_obj_update() and daos_obj_fetch(): from the caller's lists to requests (obj_rw.c), and back.
 * A call is one request unless it is too large, or its buffer is shorter than its extents.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/event/event.h"
#include "client/object/obj_alias.h"
#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"
#include "base/cleanup.h"
#include "base/iov.h"
#include "base/mem.h"

enum { SINGLE_NR = 16 }; /* akeys of a call that need no allocation */

struct rw_args {
	daos_handle_t oh;
	daos_handle_t th;
	uint64_t flags;
	daos_key_t *dkey;
	uint32_t nr;
	daos_iod_t *iods;
	d_sg_list_t *sgls;
	daos_iom_t *ioms;
	bool change;
	const daos_iod_t *seen;
	const void *seen_bytes;
	/* The buffers were large enough for the sizes that the caller named, so a request was
	 * sent. */
	bool sent;
};

int
obj_seen_make(const struct obj *obj, const daos_iod_t *iod, const void *bytes,
	      struct obj_seen *ret_seen)
{
	if (iod == NULL)
		return 0;
	if (obj->ec.p > 0)
		return -DER_NOSYS;
	if (iod->iod_type != DAOS_IOD_ARRAY || iod->iod_size != 1 || iod->iod_nr != 1 ||
	    iod->iod_recxs[0].rx_nr == 0 || iod->iod_recxs[0].rx_nr > OBJ_SEEN_MAX)
		return -DER_INVAL;
	*ret_seen = (struct obj_seen){
	    .akey = iod->iod_name,
	    .idx = iod->iod_recxs[0].rx_idx,
	    .bytes = bytes,
	    .len = (uint32_t)iod->iod_recxs[0].rx_nr,
	};
	return 0;
}

static int
iod_check(const struct obj *obj, const daos_iod_t *iod, bool size_only)
{
	uint32_t i;
	int rc = obj_check_akey(obj, &iod->iod_name);

	if (rc != 0)
		return rc;
	switch (iod->iod_type) {
	case DAOS_IOD_SINGLE:
		return iod->iod_nr == 1 ? 0 : -DER_INVAL;
	case DAOS_IOD_ARRAY:
		if (iod->iod_nr == 0 ? !size_only : iod->iod_recxs == NULL)
			return -DER_INVAL;
		for (i = 0; i < iod->iod_nr; i++) {
			const daos_recx_t *rx = &iod->iod_recxs[i];

			if ((rx->rx_nr == 0 && !size_only) || rx->rx_idx + rx->rx_nr < rx->rx_idx)
				return -DER_INVAL;
		}
		return 0;
	default:
		return -DER_INVAL;
	}
}

static int
args_check(struct op *op, const struct obj *obj, const struct rw_args *args)
{
	const uint64_t allowed =
	    DAOS_COND_MASK |
	    (args->change && daos_handle_is_inval(args->th) ? DAOS_COND_NOT_PUNCHED : 0);
	uint32_t i;
	int rc;

	rc = tx_join(op, obj->cont, args->th, args->change);
	if (rc == 0 && args->change)
		rc = obj_check_writable(obj);
	if (rc == 0 && (args->nr == 0 || args->iods == NULL || (args->flags & ~allowed)))
		rc = -DER_INVAL;
	if (rc == 0)
		rc = obj_check_dkey(obj, args->dkey);
	for (i = 0; rc == 0 && i < args->nr; i++)
		rc = iod_check(obj, &args->iods[i], !args->change && args->sgls == NULL);
	return rc;
}

/* Append the pieces of memory of akey i to `vec`, and give their total size. */
static int
iod_memory(const struct rw_args *args, uint32_t i, struct sgl_vec *vec, uint64_t *ret_bytes)
{
	const daos_iod_t *iod = &args->iods[i];
	const d_sg_list_t *sgl = args->sgls == NULL ? NULL : &args->sgls[i];
	uint64_t need, have;
	int rc;

	rc = obj_iod_bytes(iod, &need);
	if (rc != 0)
		return rc;
	if (sgl != NULL && sgl->sg_nr > 0 && sgl->sg_iovs == NULL && (need > 0 || !args->change))
		return -DER_INVAL;
	if (args->change) {
		if (sgl_data_bytes(sgl) < need)
			return sgl == NULL ? -DER_INVAL : -DER_REC2BIG;
		*ret_bytes = need;
		return sgl_to_vec(sgl, false, need, vec);
	}
	have = sgl_room_bytes(sgl);
	/* A fetch of known record size needs no more than its records. */
	if (iod->iod_type == DAOS_IOD_ARRAY && iod->iod_size != DAOS_REC_ANY) {
		if (sgl != NULL && have < need)
			return -DER_REC2BIG;
		if (have > need)
			have = need;
	} else if (have > OBJ_IO_BYTES_MAX) { /* it is one request, which brings no more */
		have = OBJ_IO_BYTES_MAX;
	}
	*ret_bytes = have;
	return have == 0 ? 0 : sgl_to_vec(sgl, true, have, vec);
}

/* Where the caller's lists and maps are, for the reply. */
struct fetch_out {
	d_sg_list_t *sgls;
	daos_iom_t *ioms;
};

static void
iom_fill(daos_iom_t *iom, const daos_iod_t *iod, const daos_recx_t *recxs, uint32_t nr)
{
	uint32_t i;

	iom->iom_type = iod->iod_type;
	iom->iom_size = iod->iod_size;
	iom->iom_nr_out = iod->iod_type == DAOS_IOD_SINGLE ? iod->iod_size != 0 : nr;
	if ((iom->iom_flags & DAOS_IOMF_DETAIL) && iom->iom_recxs == NULL && nr > 0) {
		iom->iom_recxs = mem_calloc(nr, sizeof(*iom->iom_recxs));
		iom->iom_nr = iom->iom_recxs != NULL ? nr : 0;
	}
	memset(&iom->iom_recx_lo, 0, sizeof(iom->iom_recx_lo));
	memset(&iom->iom_recx_hi, 0, sizeof(iom->iom_recx_hi));
	for (i = 0; i < nr; i++) {
		if (i == 0 || recxs[i].rx_idx < iom->iom_recx_lo.rx_idx)
			iom->iom_recx_lo = recxs[i];
		if (recxs[i].rx_idx >= iom->iom_recx_hi.rx_idx)
			iom->iom_recx_hi = recxs[i];
		if ((iom->iom_flags & DAOS_IOMF_DETAIL) && iom->iom_recxs != NULL &&
		    i < iom->iom_nr)
			iom->iom_recxs[i] = recxs[i];
	}
}

/* Tell the caller how much of each list holds data, and what exists. */
static void
fetch_on_reply(struct obj_io *io, const struct obj_rw_rep *rep)
{
	const struct fetch_out *out = io->arg;
	uint64_t piece = 0, recx = 0;
	uint32_t i, j;

	for (i = 0; i < io->iod_nr; i++) {
		uint64_t off = 0, end = 0;

		for (j = 0; rep->piece_nr != NULL && j < rep->piece_nr[i]; j++, piece++) {
			off += rep->piece_len[piece] & ~OBJ_PIECE_HOLE;
			if (!(rep->piece_len[piece] & OBJ_PIECE_HOLE))
				end = off;
		}
		if (out->sgls != NULL && !io->size_only)
			sgl_set_filled(&out->sgls[i], end);
		if (out->ioms != NULL) {
			uint32_t nr = rep->recx_nr == NULL ? 0 : rep->recx_nr[i];

			iom_fill(&out->ioms[i], &io->iods[i], rep->recxs + recx, nr);
			recx += nr;
		}
	}
}

/* --- calls larger than one request may be --- */

enum { PART_BYTES = OBJ_IO_BYTES_MAX / 2, PART_RECX_MAX = INLINE_RECX_MAX };

/* The state of a large call while it goes through the records of one akey. */
struct large {
	struct op *op;
	struct obj *obj;
	const struct rw_args *args;
	/* A template for each request, which sets the iods, the sizes and the memory. */
	struct obj_io io;
	daos_iod_t *iod;
	const struct iovec *iov;
	uint32_t iov_nr;
	uint64_t off;  /* where this akey's memory begins in iov */
	uint64_t room; /* the size of that memory */
	uint64_t done; /* how many bytes of it the earlier requests have covered */
	uint64_t end;  /* the offset behind the last byte that had data */
	uint64_t size; /* the record size that the replies have named */
	/* The extents that exist, if the caller wants a map. */
	daos_recx_t *found;
	uint32_t found_nr;
	bool found_lost; /* some are missing from it, for lack of memory */
};

/* Add the extents of a reply to l->found. An extent that two requests have shared becomes one
 * again. */
static void
large_note_found(struct large *l, const daos_recx_t *recxs, uint32_t nr)
{
	daos_recx_t *all = mem_realloc(l->found, (size_t)l->found_nr + nr + 1, sizeof(*all));
	daos_recx_t *last;

	l->found_lost |= all == NULL;
	if (all == NULL)
		return;
	l->found = all;
	last = l->found_nr > 0 ? &all[l->found_nr - 1] : NULL;
	for (uint32_t i = 0; i < nr; i++) {
		if (i == 0 && last != NULL && last->rx_idx + last->rx_nr == recxs[0].rx_idx)
			last->rx_nr += recxs[0].rx_nr;
		else
			all[l->found_nr++] = recxs[i];
	}
}

static void
large_on_reply(struct obj_io *io, const struct obj_rw_rep *rep)
{
	struct large *l = io->arg;
	uint64_t off = l->done;
	uint32_t j;

	for (j = 0; rep->piece_nr != NULL && j < rep->piece_nr[0]; j++) {
		off += rep->piece_len[j] & ~OBJ_PIECE_HOLE;
		if (!(rep->piece_len[j] & OBJ_PIECE_HOLE))
			l->end = off;
	}
	if (rep->sizes[0] != 0)
		l->size = rep->sizes[0];
	if (io->want_recx && rep->recx_nr != NULL)
		large_note_found(l, rep->recxs, rep->recx_nr[0]);
}

/* Send one request, with the next bytes of the akey's memory. */
static int co_fn
large_send(struct large *l, daos_iod_t *iod, uint64_t bytes)
{
	CLEANUP(freep)
	struct iovec *iov = mem_calloc(l->iov_nr + 1, sizeof(*iov));
	struct obj_io io = l->io;
	int nr, rc;

	if (iov == NULL)
		return -DER_NOMEM;
	if (io.size_only)
		bytes = 0;
	nr = iov_slice(l->iov, (int)l->iov_nr, l->off + l->done, bytes, iov, (int)l->iov_nr + 1);
	if (nr < 0)
		return nr;
	io.iod_nr = 1;
	io.iods = iod;
	io.sizes = &bytes;
	io.iov = iov;
	io.iov_nr = (uint32_t)nr;
	io.on_reply = large_on_reply;
	io.arg = l;
	rc = l->args->change ? obj_update(l->op, l->obj, &io) : obj_fetch(l->op, l->obj, &io);
	if (rc == 0)
		l->done += bytes;
	return rc == 0 && l->found_lost ? -DER_NOMEM : rc;
}

/* A position in the extents of an akey. */
struct recx_pos {
	uint32_t recx;
	uint64_t rec; /* within that extent */
};

/* Give part the extents of iod from *pos on, with at most `most` records; returns their number. */
static uint64_t
part_take(const daos_iod_t *iod, struct recx_pos *pos, uint64_t most, daos_iod_t *part)
{
	uint64_t taken = 0;

	part->iod_nr = 0;
	while (pos->recx < iod->iod_nr && taken < most && part->iod_nr < PART_RECX_MAX) {
		const daos_recx_t *rx = &iod->iod_recxs[pos->recx];
		uint64_t nr = MIN(rx->rx_nr - pos->rec, most - taken);

		if (nr > 0)
			part->iod_recxs[part->iod_nr++] = (daos_recx_t){rx->rx_idx + pos->rec, nr};
		taken += nr;
		pos->rec += nr;
		if (pos->rec == rx->rx_nr)
			*pos = (struct recx_pos){.recx = pos->recx + 1};
	}
	return taken;
}

/* Is the work done because only the record size was asked for, and that is known? */
static bool
large_knows(const struct large *l)
{
	return l->io.size_only && !l->io.want_recx && l->size != 0;
}

/* Update or fetch one akey in parts. The parts of a fetch shrink while their holes are too many for
 * a reply, and then grow again. */
static int co_fn
large_iod(struct large *l)
{
	uint64_t rec = l->iod->iod_size;
	uint64_t limit = rec == 0 ? UINT64_MAX : MAX(PART_BYTES / rec, 1), most = limit;
	CLEANUP(freep)
	daos_recx_t *recxs = NULL;
	struct recx_pos pos = {0};

	if (l->iod->iod_type != DAOS_IOD_ARRAY)
		return large_send(l, l->iod, l->room);
	recxs = mem_calloc(PART_RECX_MAX, sizeof(*recxs));
	if (recxs == NULL)
		return -DER_NOMEM;
	while (pos.recx < l->iod->iod_nr && !large_knows(l)) {
		struct recx_pos next = pos;
		daos_iod_t part = *l->iod;
		uint64_t taken;
		int rc;

		part.iod_recxs = recxs;
		taken = part_take(l->iod, &next, most, &part);
		rc = taken == 0 ? 0 : large_send(l, &part, taken * rec);
		if (rc == -DER_OVERFLOW && taken > 1) {
			most = taken / 2;
			continue;
		}
		if (rc != 0)
			return rc;
		pos = next;
		most = most > limit / 2 ? limit : most * 2;
	}
	return 0;
}

/*
 * Ask for the true record sizes before any data are fetched. Those that a fetch names are guesses,
 * and the place of each part in memory depends on them. Returns -DER_REC2BIG, with all sizes set,
 * if the buffer of an akey is too small.
 */
static int co_fn
large_find_sizes(const struct large *whole)
{
	struct large l = *whole;
	bool too_big = false;

	l.io.size_only = true;
	l.io.want_recx = false;
	for (uint32_t i = 0; i < l.args->nr; i++) {
		uint64_t need;
		int rc;

		l.iod = &l.args->iods[i];
		l.size = 0;
		rc = large_iod(&l);
		if (rc != 0)
			return rc;
		l.iod->iod_size = l.size;
		rc = obj_iod_bytes(l.iod, &need);
		if (rc != 0)
			return rc;
		too_big |= need > whole->io.sizes[i];
	}
	return too_big ? -DER_REC2BIG : 0;
}

/*
 * Carry out a call as several requests, because it has more bytes, extents or holes than one may
 * carry. An update is then no longer one atomic change, so it is refused if it has conditions or
 * single values.
 */
static int co_fn
rw_large(struct op *op, struct obj *obj, const struct rw_args *args, const struct obj_io *io)
{
	struct large l = {
	    .op = op, .obj = obj, .args = args, .io = *io, .iov = io->iov, .iov_nr = io->iov_nr};
	uint32_t i;
	int rc = 0;

	if (args->change && args->flags != 0)
		return -DER_REC2BIG;
	for (i = 0; i < args->nr; i++) { /* before anything is written */
		const daos_iod_t *iod = &args->iods[i];

		if (iod->iod_type == DAOS_IOD_ARRAY ? iod->iod_size > OBJ_IO_BYTES_MAX
						    : args->change)
			return -DER_REC2BIG;
	}
	if (!args->change && !io->size_only)
		rc = large_find_sizes(&l);
	for (i = 0; rc == 0 && i < args->nr; i++) {
		l.iod = &args->iods[i];
		l.room = io->sizes[i];
		l.done = l.end = l.size = l.found_nr = 0;
		if (args->change || io->size_only ||
		    l.iod->iod_size != 0) /* else nothing is there */
			rc = large_iod(&l);
		l.off += l.room;
		if (rc != 0 || args->change)
			continue;
		l.iod->iod_size = l.size;
		if (args->sgls != NULL)
			sgl_set_filled(&args->sgls[i], l.end);
		if (args->ioms != NULL)
			iom_fill(&args->ioms[i], l.iod, l.found, l.found_nr);
	}
	free(l.found);
	return rc;
}

static bool
has_empty_extents(const struct obj_io *io)
{
	for (uint32_t i = 0; i < io->iod_nr; i++) {
		const daos_iod_t *iod = &io->iods[i];

		if (iod->iod_type != DAOS_IOD_ARRAY)
			continue;
		if (iod->iod_nr == 0)
			return true;
		for (uint32_t r = 0; r < iod->iod_nr; r++)
			if (iod->iod_recxs[r].rx_nr == 0)
				return true;
	}
	return false;
}

/* Carry out a call with one request if that is enough, and otherwise with several. */
static int co_fn
rw_io_run(struct op *op, struct obj *obj, const struct rw_args *args, struct obj_io *io,
	  uint64_t bytes)
{
	int rc;

	if (bytes > OBJ_IO_BYTES_MAX || obj_io_recx_nr(io) > OBJ_RECX_MAX ||
	    (io->size_only && has_empty_extents(io)))
		return rw_large(op, obj, args, io);
	rc = args->change ? obj_update(op, obj, io) : obj_fetch(op, obj, io);
	if (rc != -DER_OVERFLOW || args->nr > OBJ_IOD_MAX)
		return rc;
	/* In a transaction the error means that the transaction is full. */
	if (args->change && (tx_rw_of(op) != NULL || obj_io_recx_nr(io) <= PART_RECX_MAX))
		return rc;
	return rw_large(op, obj, args, io);
}

static int co_fn
rw_args_run(struct op *op, struct obj *obj, struct rw_args *args)
{
	uint64_t sizes_fixed[SINGLE_NR];
	CLEANUP(freep)
	uint64_t *sizes_big = NULL;
	CLEANUP(sgl_vec_fini)
	struct sgl_vec vec;
	struct fetch_out out = {.sgls = args->sgls, .ioms = args->ioms};
	struct obj_io io = {
	    .flags = args->flags,
	    .dkey = args->dkey,
	    .iod_nr = args->nr,
	    .iods = args->iods,
	    .sizes = sizes_fixed,
	    .size_only = !args->change && args->sgls == NULL,
	    .keeps_holes = !args->change,
	    .want_recx = args->ioms != NULL,
	    .on_reply = fetch_on_reply,
	    .arg = &out,
	};
	uint64_t total = 0;
	uint32_t i;
	int rc;

	sgl_vec_init(&vec);
	rc = obj_seen_make(obj, args->seen, args->seen_bytes, &io.seen);
	if (rc != 0)
		return rc;
	if (args->nr > SINGLE_NR) {
		sizes_big = mem_calloc(args->nr, sizeof(*sizes_big));
		if (sizes_big == NULL)
			return -DER_NOMEM;
		io.sizes = sizes_big;
	}
	for (i = 0; i < args->nr; i++) {
		rc = iod_memory(args, i, &vec, &io.sizes[i]);
		if (rc != 0)
			return rc;
		total += io.sizes[i];
	}
	io.iov = vec.iov;
	io.iov_nr = vec.nr;
	args->sent = true;
	return rw_io_run(op, obj, args, &io, total);
}

/* --- records that are larger than the caller guessed --- */

/*
 * Cut the extents of an array to the fit_nr records that its buffer holds. `recxs` needs space for
 * all its extents and one more. Returns -DER_REC2BIG unless the rest is a hole.
 */
static int co_fn
iod_clip(struct op *op, struct obj *obj, daos_key_t *dkey, daos_iod_t *iod, uint64_t fit_nr,
	 daos_recx_t *recxs)
{
	daos_iod_t rest = *iod;
	bool has = false;
	uint32_t at = 0;
	int rc;

	if (fit_nr == 0)
		return -DER_REC2BIG;
	for (; fit_nr > iod->iod_recxs[at].rx_nr; at++)
		fit_nr -= iod->iod_recxs[at].rx_nr;
	memcpy(recxs, iod->iod_recxs, (at + 1) * sizeof(*recxs));
	memcpy(recxs + at + 1, iod->iod_recxs + at, (iod->iod_nr - at) * sizeof(*recxs));
	recxs[at].rx_nr = fit_nr;
	recxs[at + 1].rx_idx += fit_nr;
	recxs[at + 1].rx_nr -= fit_nr;
	rest.iod_recxs = recxs + at + 1;
	rest.iod_nr = iod->iod_nr - at;
	iod->iod_recxs = recxs;
	iod->iod_nr = at + 1;
	rc = obj_has_records(op, obj, dkey, &rest, &has);
	return rc == 0 && has ? -DER_REC2BIG : rc;
}

/* Fetch again, now that the record sizes are known. A hole at the end needs no space in the
 * buffer. */
static int co_fn
fetch_clipped(struct op *op, struct obj *obj, const struct rw_args *args)
{
	struct obj_io all = {.iod_nr = args->nr, .iods = args->iods};
	CLEANUP(freep)
	daos_iod_t *iods = mem_dup(args->iods, args->nr * sizeof(*iods));
	CLEANUP(freep)
	daos_recx_t *recxs = mem_calloc((size_t)obj_io_recx_nr(&all) + args->nr, sizeof(*recxs));
	struct rw_args clipped = *args;
	size_t used = 0;
	int rc = iods == NULL || recxs == NULL ? -DER_NOMEM : 0;

	for (uint32_t i = 0; rc == 0 && i < args->nr; i++) {
		uint64_t need, room = sgl_room_bytes(&args->sgls[i]);

		rc = obj_iod_bytes(&iods[i], &need);
		if (rc != 0 || iods[i].iod_type != DAOS_IOD_ARRAY || need <= room)
			continue;
		rc = iod_clip(op, obj, args->dkey, &iods[i], room / iods[i].iod_size, recxs + used);
		used += args->iods[i].iod_nr + 1;
	}
	if (rc != 0)
		return rc;
	clipped.iods = iods;
	rc = rw_args_run(op, obj, &clipped);
	for (uint32_t i = 0; i < args->nr; i++)
		args->iods[i].iod_size = iods[i].iod_size;
	return rc;
}

static bool
has_arrays(const struct rw_args *args)
{
	for (uint32_t i = 0; i < args->nr; i++)
		if (args->iods[i].iod_type == DAOS_IOD_ARRAY)
			return true;
	return false;
}

/* --- public calls --- */

static int co_fn
rw_call(struct op *op, struct obj *obj, struct rw_args *args)
{
	CLEANUP(aliases_fini)
	struct aliases aliases = {.op = op, .obj = obj, .store = args->change};
	daos_iod_t *given = args->iods;
	int rc = alias_dkeys(&aliases, &args->dkey, 1);

	if (rc == 0)
		rc = alias_iods(&aliases, &args->iods, args->nr);
	if (rc == 0)
		rc = rw_args_run(op, obj, args);
	if (rc == -DER_REC2BIG && args->sent && !args->change && args->sgls != NULL &&
	    has_arrays(args))
		rc = fetch_clipped(op, obj, args);
	for (uint32_t i = 0; args->iods != given && !args->change && i < args->nr; i++)
		given[i].iod_size = args->iods[i].iod_size;
	return rc;
}

static int co_fn
rw_op(struct op *op, void *arg)
{
	struct rw_args *args = arg;
	OBJ_PIN(obj, op->ctx->client, args->oh);
	int rc;

	if (obj == NULL)
		return -DER_NO_HDL;
	rc = args_check(op, obj, args);
	if (rc == 0)
		rc = rw_call(op, obj, args);
	return rc;
}

int
daos_obj_update(daos_handle_t oh, daos_handle_t th, uint64_t flags, daos_key_t *dkey,
		unsigned int nr, daos_iod_t *iods, d_sg_list_t *sgls, daos_event_t *ev)
{
	struct rw_args args = {.oh = oh,
			       .th = th,
			       .flags = flags,
			       .dkey = dkey,
			       .nr = nr,
			       .iods = iods,
			       .sgls = sgls,
			       .change = true};

	return op_run(ev, rw_op, &args, sizeof(args));
}

int
dc_obj_update_seen(daos_handle_t oh, uint64_t flags, daos_key_t *dkey, unsigned int nr,
		   daos_iod_t *iods, d_sg_list_t *sgls, const daos_iod_t *seen, const void *bytes)
{
	struct rw_args args = {.oh = oh,
			       .flags = flags,
			       .dkey = dkey,
			       .nr = nr,
			       .iods = iods,
			       .sgls = sgls,
			       .change = true,
			       .seen = seen,
			       .seen_bytes = bytes};

	return flags == 0 ? -DER_INVAL : op_run(NULL, rw_op, &args, sizeof(args));
}

int
daos_obj_fetch(daos_handle_t oh, daos_handle_t th, uint64_t flags, daos_key_t *dkey,
	       unsigned int nr, daos_iod_t *iods, d_sg_list_t *sgls, daos_iom_t *ioms,
	       daos_event_t *ev)
{
	struct rw_args args = {.oh = oh,
			       .th = th,
			       .flags = flags,
			       .dkey = dkey,
			       .nr = nr,
			       .iods = iods,
			       .sgls = sgls,
			       .ioms = ioms};

	return op_run(ev, rw_op, &args, sizeof(args));
}
