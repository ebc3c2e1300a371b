/*
 * Reads and writes on a buffered mount. A file's writes gather until they fill a batch of whole
 * chunks. The write that fills the batch sends its chunks in parallel. Reads use the read-ahead.
 *
 * A unit is the smallest run of whole chunks that has at least 1 MiB, or UNIT_MAX_BYTES if a chunk
 * is larger than that. A batch is a whole number of units. A direct call bypasses the buffers.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "client/dfs/core/exit.h"
#include "client/dfs/stream/ahead.h"
#include "client/dfs/stream/buffered.h"
#include "client/dfs/stream/file.h"

enum {
	BATCH_BYTES = 8 << 20,
	UNIT_MIN_BYTES = 1 << 20,
	UNIT_MAX_BYTES = WRITE_MAX_BYTES / 2,
	BUFFER_MIN_BYTES = 4096,
	RANGES_MAX = 4096,
	RANGE_BYTES = 256,      /* buffer space charged per range, to bound the ranges' memory */
	SHORT_TRIP_NS = 250000, /* with a longer round trip, buffering always pays */
};

/*
 * For large calls on a fast network, the copy into a buffer may cost more than batching saves. Each
 * process therefore runs a trial, separately for reads and writes. It divides its large calls into
 * stages of STAGE_CALL_NR calls, and starts over after STAGE_NR stages:
 *
 * - WARMING buffers the calls, without timing them.
 * - TIMING_BATCHES buffers and times them.
 * - TIMING_DIRECT makes them directly, and times them.
 * - All later stages use the winner. Buffering wins only if it has saved a quarter of the time,
 *   because it needs more CPU time and the trial is short.
 */
enum { WARMING, TIMING_BATCHES, TIMING_DIRECT, STAGE_NR = 64, STAGE_CALL_NR = 16 };
static struct trial {
	_Atomic uint32_t call_nr;
	_Atomic int64_t direct_lead_ns; /* above 0: direct calls win; see call_time() */
} read_trial, write_trial;

struct call {
	struct buffered_file *file;
	struct trial *trial;
	bool may_buffer;
	size_t bytes, unit;
	uint32_t stage;
	uint64_t began_ns; /* 0: the trial does not time this call */
};

/* Batches end at multiples of this. */
static size_t
unit_bytes(const dfs_obj_t *obj)
{
	size_t chunk = chunk_for_new(obj->dfs, NULL, inode_entry(obj->inode).chunk_size);

	return chunk > UNIT_MAX_BYTES ? UNIT_MAX_BYTES : roundup(UNIT_MIN_BYTES, chunk);
}

static size_t
batch_bytes(size_t unit)
{
	return MAX(BATCH_BYTES / unit, 1) * unit;
}

/* Buffer a piece of a write, which must not cross the end of a unit. EAGAIN means that the file's
 * lock was released to make room, and the caller must try again. */
static int
piece_put(struct buffered_file *f, dfs_obj_t *obj, const char *data, size_t size, off_t off,
	  size_t unit)
{
	const size_t batch = batch_bytes(unit);
	const bool ends_unit = (off + size) % unit == 0;
	struct extents *x = &f->writes;
	size_t cap = MAX(x->cap, BUFFER_MIN_BYTES);

	if (extents_overwrite(x, data, size, off))
		return 0;
	if (x->nr == RANGES_MAX || x->bytes + size > batch || extents_meet(x, off, size))
		(void)buffered_store(f);
	if (f->err != 0)
		return f->err;
	while (cap < x->bytes + size || cap < (size_t)x->nr * RANGE_BYTES)
		cap = MIN(2 * cap, batch);
	if (cap > x->cap && !buffered_reserve(f, cap))
		return EAGAIN;
	if (!extents_resize(x, cap) || extents_add(x, data, size, off) != 0)
		return ENOMEM;
	if (x->bytes == size) /* the buffer was empty */
		buffered_note_dirty(f, obj);
	if (ends_unit && x->bytes + unit > batch) /* no further unit would fit */
		return buffered_store(f);
	return 0;
}

/* Buffer a write. It is cut into pieces at the ends of its ranges, its iovecs and the units. */
static int
write_put(struct buffered_file *f, dfs_obj_t *obj, const daos_array_iod_t *iod,
	  const d_sg_list_t *sgl, size_t unit)
{
	const d_iov_t *iov = sgl->sg_iovs;
	size_t at = 0;
	int rc = f->err;

	for (daos_size_t i = 0; i < iod->arr_nr; i++) {
		const daos_range_t *rg = &iod->arr_rgs[i];

		for (size_t done = 0, len; rc == 0 && done < rg->rg_len; done += len, at += len) {
			const off_t off = (off_t)(rg->rg_idx + done);

			for (; at == iov->iov_len; at = 0)
				iov++;
			len = MIN(MIN(rg->rg_len - done, iov->iov_len - at), unit - off % unit);
			do
				rc = piece_put(f, obj, (char *)iov->iov_buf + at, len, off, unit);
			while (rc == EAGAIN && f->err == 0);
		}
	}
	return f->err != 0 ? f->err : rc;
}

/* Return the size of a call, or SIZE_MAX if its arguments are invalid or too large to buffer. The
 * direct path then handles the call and reports any error. */
static size_t
call_bytes(const daos_array_iod_t *iod, const d_sg_list_t *sgl)
{
	size_t bytes = 0, listed = 0;

	for (daos_size_t i = 0; i < iod->arr_nr; i++) {
		if (iod->arr_rgs[i].rg_len > UNIT_MAX_BYTES ||
		    iod->arr_rgs[i].rg_idx > INT64_MAX / 2)
			return SIZE_MAX;
		bytes += iod->arr_rgs[i].rg_len;
	}
	for (uint32_t i = 0; i < sgl->sg_nr; i++) {
		const d_iov_t *iov = &sgl->sg_iovs[i];

		if (iov->iov_len > bytes || (iov->iov_buf == NULL && iov->iov_len > 0))
			return SIZE_MAX;
		listed += iov->iov_len;
	}
	return listed == bytes ? bytes : SIZE_MAX;
}

/* Try to serve a read from a small file's entry or from the read-ahead. Returns true if the read is
 * finished, with any error in *ret_rc, and false if the caller must read directly. */
static bool
read_serve(struct buffered_file *f, dfs_obj_t *obj, const d_iov_t *iov, daos_off_t off,
	   daos_size_t *read_size, int *ret_rc)
{
	static struct dfs_ahead_host host = {.window_bytes = 4 << 20,
					     .depth_bytes = 4 << 20,
					     .credit_bytes = 512 << 10,
					     .max_bytes = AHEAD_MAX_BYTES};
	struct dfs_ahead_read rd = {
	    .obj = obj, .off = (int64_t)off, .len = (int64_t)iov->iov_len, .version = {f->version}};
	const uint64_t stale_ns = f->stale_ns;

	/* The data of a small file has come with its entry. */
	if ((inode_entry(obj->inode).flags & E_SMALL) != 0)
		return dfs_read_known(obj, iov->iov_buf, iov->iov_len, off, mono_ns() - stale_ns,
				      read_size);
	/* The first read may be of the whole file, and a fetch beyond its end asks many targets. */
	if (ahead_note(&host, f->read, &f->ahead, &rd) && off > 0 &&
	    dfs_ahead_copy(&rd, iov->iov_buf)) {
		*read_size = rd.bytes;
		return true;
	}
	/* Any other error may concern only the bytes that the caller has not asked for. */
	*ret_rc = rd.err == ETIMEDOUT ? rd.err : 0;
	return *ret_rc != 0;
}

/* Lock the call's file, and decide whether to buffer the call and whether to time it. Returns
 * false, without the lock, if the object has no buffered file or if *ret_rc is an error. */
static bool
call_begin(struct call *c, dfs_obj_t *obj, const daos_array_iod_t *iod, const d_sg_list_t *sgl,
	   int *ret_rc)
{
	struct trial *t = c->trial;

	*ret_rc = exit_has_interrupted() ? EBUSY : 0;
	if (*ret_rc != 0 || (c->file = buffered_find(obj)) == NULL)
		return false;
	if (dc_job_self() == NULL) /* nothing under the lock is a cancellation point */
		pthread_testcancel();
	c->bytes = call_bytes(iod, sgl);
	c->unit = unit_bytes(obj);
	buffered_lock(c->file);
	c->may_buffer &=
	    !c->file->stopped && (obj->flags & (O_SYNC | O_DIRECT)) == 0 && c->bytes != SIZE_MAX;
	if (!c->may_buffer || c->bytes < UNIT_MIN_BYTES || dc_round_trip_ns() >= SHORT_TRIP_NS)
		return true;
	c->stage = t->call_nr++ / STAGE_CALL_NR % STAGE_NR;
	switch (c->stage) {
	case WARMING:
		t->direct_lead_ns = 0;
		break;
	case TIMING_BATCHES:
		c->began_ns = mono_ns();
		break;
	case TIMING_DIRECT:
		c->began_ns = mono_ns();
		c->may_buffer = false;
		break;
	default:
		c->may_buffer = t->direct_lead_ns <= 0;
	}
	return true;
}

/* Add a timed call to its trial. The sum is 4 * buffered time - 3 * direct time, which is positive
 * unless buffering has saved a quarter of the time. */
static void
call_time(const struct call *c)
{
	c->trial->direct_lead_ns +=
	    (c->stage == TIMING_BATCHES ? 4 : -3) * (int64_t)(mono_ns() - c->began_ns);
}

bool
buffered_read(dfs_obj_t *obj, const daos_array_iod_t *iod, d_sg_list_t *sgl, daos_size_t *read_size,
	      bool may_buffer, int *ret_rc)
{
	struct call c = {.trial = &read_trial, .may_buffer = may_buffer};
	bool served;

	if (!call_begin(&c, obj, iod, sgl, ret_rc))
		return *ret_rc != 0;
	*ret_rc = buffered_store(c.file);
	buffered_unlock(c.file);
	served = *ret_rc != 0 ||
		 (c.may_buffer && iod->arr_nr == 1 && sgl->sg_nr == 1 &&
		  read_serve(c.file, obj, sgl->sg_iovs, iod->arr_rgs->rg_idx, read_size, ret_rc));
	if (c.began_ns == 0)
		return served;
	if (!served) /* the direct read is made here, so that it can be timed */
		*ret_rc =
		    c.file->read(obj, &(dfs_iod_t){iod->arr_nr, iod->arr_rgs}, sgl, read_size);
	call_time(&c);
	return true;
}

bool
buffered_write(dfs_obj_t *obj, const daos_array_iod_t *iod, d_sg_list_t *sgl, bool may_buffer,
	       int *ret_rc)
{
	struct call c = {.trial = &write_trial, .may_buffer = may_buffer};
	bool gathers;

	if (!call_begin(&c, obj, iod, sgl, ret_rc))
		return *ret_rc != 0;
	gathers = c.may_buffer && c.bytes < batch_bytes(c.unit) / 2;
	*ret_rc = gathers ? write_put(c.file, obj, iod, sgl, c.unit) : buffered_store(c.file);
	buffered_unlock(c.file);
	if (c.began_ns == 0)
		return gathers || *ret_rc != 0;
	if (!gathers && *ret_rc == 0)
		*ret_rc = c.file->write(obj, &(dfs_iod_t){iod->arr_nr, iod->arr_rgs}, sgl);
	call_time(&c);
	return true;
}
