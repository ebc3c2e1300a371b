/*
 * Bulk data: memory that a caller registers, and the transfers the server of its request makes.
 *
 * Description of a bulk, as it travels inside a body (little-endian):
 *	u8 version, u8 access, u16 segment count, u32 zero, u64 total bytes,
 *	then for each segment u64 key, u64 address, u64 bytes,
 *	then with BULK_GUARDED u64 key, u64 address, u64 value
 *
 * The guard is for networks on which a read may outlive its registration, and get what is in that
 * memory by then. It is a word that has its value until the bulk is closed. Who has pulled reads it
 * afterwards: if the value is there, the owner had not taken its memory back.
 *
 * A transfer is cut into pieces of at most 1 MiB that stay inside one remote segment and a few
 * local ones; a window of them is under way at a time. The function that started it returns only
 * when every piece has ended, so its operations may live on its stack. If the deadline passes
 * first, or the caller gives up, they are taken back, or the connection to the peer is broken.
 */
#define LOG_FACILITY "rpc"

#include <assert.h>
#include <endian.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/codec.h"
#include "base/hash.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/rpc/rpc_attended.h"
#include "net/rpc/rpc_internal.h"

enum {
	BULK_VERSION = 1,
	BULK_HDR = 16,
	BULK_SEG = 24,
	BULK_GUARD = 24,
	BULK_PIECE = 1 << 20,
	/* Under way at a time. Pieces of scattered memory are small, and each window is a round
	   trip. */
	BULK_WINDOW = 32,
	BULK_WINDOW_BYTES = 4 << 20,
	BULK_WORTH_REGISTERING = 1 << 20, /* the mean size of segments that are not copied */
	/* beside enum rpc_bulk_access */
	BULK_SHAREABLE = 4, /* its owner need not know who reads it */
	BULK_GUARDED = 8,
	BULK_WANTS_CREDIT = 64, /* servers that have none ignore it */
};

struct rpc_bulk {
	struct list link;  /* ep->bulks */
	struct rpc_ep *ep; /* NULL after the endpoint was closed */
	uint64_t seq;      /* calls with a greater number may have been given it */
	struct rpc_bulk_desc desc;
	_Atomic uint64_t guard; /* little-endian; 0 when closed */
	struct fab_mr *guard_mr;
	uint8_t *copy;       /* what is registered instead of the caller's memory, or NULL */
	struct iovec *ahead; /* its segments, if it is to be sent ahead */
	struct list puts;
	bool went_ahead;
	uint32_t mr_nr;
	struct fab_mr *mr[];
};

/* --- registration ----------------------------------------------------------------------------- */

struct remote_seg {
	uint64_t key;
	uint64_t addr;
	uint64_t len;
};

struct remote_guard {
	uint64_t key;
	uint64_t addr;
	uint64_t value;
};

static int
desc_encode(const struct remote_seg *segs, uint32_t nr, uint32_t access,
	    const struct remote_guard *guard, struct rpc_bulk_desc *ret_desc)
{
	uint32_t i, len = BULK_HDR + nr * BULK_SEG + (access & BULK_GUARDED ? BULK_GUARD : 0);
	uint8_t *bytes = mem_alloc(len);
	struct codec_wr wr;
	uint64_t total = 0;

	if (bytes == NULL)
		return -DER_NOMEM;
	for (i = 0; i < nr; i++)
		total += segs[i].len;
	codec_wr_init_fixed(&wr, bytes, len);
	codec_wr_u8(&wr, BULK_VERSION);
	codec_wr_u8(&wr, (uint8_t)access);
	codec_wr_u16(&wr, (uint16_t)nr);
	codec_wr_u32(&wr, 0);
	codec_wr_u64(&wr, total);
	for (i = 0; i < nr; i++) {
		codec_wr_u64(&wr, segs[i].key);
		codec_wr_u64(&wr, segs[i].addr);
		codec_wr_u64(&wr, segs[i].len);
	}
	if (access & BULK_GUARDED) {
		codec_wr_u64(&wr, guard->key);
		codec_wr_u64(&wr, guard->addr);
		codec_wr_u64(&wr, guard->value);
	}
	assert(codec_wr_err(&wr) == 0 && wr.len == len);
	*ret_desc = (struct rpc_bulk_desc){.bytes = bytes, .len = len};
	return 0;
}

static int
guard_open(struct rpc_bulk *bulk, struct remote_guard *ret_guard)
{
	struct rpc_ep *ep = bulk->ep;
	uint64_t value = hash_u64(ep->inc + ++ep->guard_nr) | 1;
	int rc;

	atomic_store(&bulk->guard, htole64(value));
	rc = fab_mr_open(ep->fab, (void *)&bulk->guard, sizeof(bulk->guard), FAB_REMOTE_READ,
			 &bulk->guard_mr);
	if (rc != 0)
		return rc;
	*ret_guard = (struct remote_guard){
	    .key = bulk->guard_mr->key, .addr = bulk->guard_mr->addr, .value = value};
	return 0;
}

static int
bulk_encode(struct rpc_bulk *bulk, const struct iovec *iov, uint32_t access)
{
	const struct fab_ep *fab = bulk->ep->fab;
	struct remote_seg segs[RPC_BULK_SEG_MAX];
	struct remote_guard guard = {0};

	if (!fab->ordered)
		access &= ~(uint32_t)RPC_BULK_COUNTED;
	if (fab->ordered && (access & RPC_BULK_AHEAD) != 0 && bulk->mr_nr > 0) {
		bulk->ahead = mem_dup(iov, bulk->mr_nr * sizeof(*iov));
		access |= bulk->ahead != NULL ? BULK_WANTS_CREDIT : 0;
	}
	access &= ~(uint32_t)RPC_BULK_AHEAD;
	if ((fab->revokes && !fab->unshared) ||
	    (fab->pins && (access & ~(uint32_t)RPC_BULK_ATTENDED) == RPC_BULK_READ))
		access |= BULK_SHAREABLE;
	if (!fab->revokes && (access & RPC_BULK_READ)) {
		int rc = guard_open(bulk, &guard);

		if (rc != 0)
			return rc;
		access |= BULK_GUARDED;
	}
	for (uint32_t i = 0; i < bulk->mr_nr; i++)
		segs[i] = (struct remote_seg){
		    .key = bulk->mr[i]->key, .addr = bulk->mr[i]->addr, .len = iov[i].iov_len};
	return desc_encode(segs, bulk->mr_nr, access, &guard, &bulk->desc);
}

/* Neighbours become one, empty ones vanish. */
static uint32_t
segs_merge(const struct iovec *iov, uint32_t iov_nr, struct iovec *segs)
{
	uint32_t i, nr = 0;

	for (i = 0; i < iov_nr; i++) {
		if (iov[i].iov_len == 0)
			continue;
		if (nr > 0 && (char *)segs[nr - 1].iov_base + segs[nr - 1].iov_len ==
				  (char *)iov[i].iov_base) {
			segs[nr - 1].iov_len += iov[i].iov_len;
			continue;
		}
		if (nr == RPC_BULK_SEG_MAX)
			return UINT32_MAX;
		segs[nr++] = iov[i];
	}
	return nr;
}

static int
segs_register(struct rpc_bulk *bulk, const struct iovec *segs, uint32_t nr, uint32_t rights)
{
	int rc = 0;

	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		rc = fab_mr_open(bulk->ep->fab, segs[i].iov_base, segs[i].iov_len, rights,
				 &bulk->mr[i]);
		bulk->mr_nr += rc == 0;
	}
	while (rc != 0 && bulk->mr_nr > 0)
		fab_mr_close(bulk->ep->fab, bulk->mr[--bulk->mr_nr]);
	return rc;
}

/* Where an adapter registers, a copy is cheaper than several small registrations. It also stands in
 * for memory that cannot be pinned, such as a shared mapping of a file. It replaces segs[0]. */
static int
bulk_register(struct rpc_bulk *bulk, struct iovec *segs, uint32_t nr, uint32_t rights, bool or_copy)
{
	bool many = nr > 1 && bulk->ep->fab->registers && (or_copy || rights == RPC_BULK_READ);
	uint64_t len = iov_total(segs, (int)nr);
	int rc = many && len / nr < BULK_WORTH_REGISTERING ? -DER_OVERFLOW
							   : segs_register(bulk, segs, nr, rights);

	/* A segment must not wait for the pinned memory of those before it. */
	if (many && rc != 0)
		rc = -DER_OVERFLOW;
	if (rc != -DER_OVERFLOW || rights != RPC_BULK_READ)
		return rc;
	bulk->copy = mem_alloc(len);
	if (bulk->copy == NULL)
		return -DER_NOMEM;
	iov_to_buf(segs, (int)nr, 0, bulk->copy, len);
	segs[0] = (struct iovec){.iov_base = bulk->copy, .iov_len = len};
	return segs_register(bulk, segs, 1, rights);
}

int
rpc_bulk_create(struct rpc_ep *ep, const struct iovec *iov, uint32_t iov_nr, uint32_t access,
		struct rpc_bulk **ret_bulk)
{
	struct iovec segs[RPC_BULK_SEG_MAX];
	struct rpc_bulk *bulk;
	uint32_t nr, rights = access & (RPC_BULK_READ | RPC_BULK_WRITE);
	int rc;

	if ((access & RPC_BULK_WATCHED) != 0 && !ep->fab->ordered)
		return -DER_OVERFLOW;
	access &= ~(uint32_t)RPC_BULK_WATCHED;
	if (rights == 0 || (access & ~(rights | RPC_BULK_COUNTED | RPC_BULK_OR_COPY |
				       RPC_BULK_ATTENDED | RPC_BULK_AHEAD)) != 0)
		return -DER_INVAL;
	if (ep->closing)
		return -DER_CANCELED;
	nr = segs_merge(iov, iov_nr, segs);
	if (nr > RPC_BULK_SEG_MAX)
		return -DER_OVERFLOW;
	bulk = mem_calloc(1, sizeof(*bulk) + nr * sizeof(bulk->mr[0]));
	if (bulk == NULL)
		return -DER_NOMEM;
	bulk->ep = ep;
	bulk->seq = ep->call_seq;
	list_init(&bulk->puts);
	list_push_back(&ep->bulks, &bulk->link);
	rc = bulk_register(bulk, segs, nr, rights, access & RPC_BULK_OR_COPY);
	if (rc == 0)
		rc = bulk_encode(bulk, segs, access & ~(uint32_t)RPC_BULK_OR_COPY);
	if (rc != 0) {
		rpc_bulk_destroy(bulk);
		return rc;
	}
	*ret_bulk = bulk;
	return 0;
}

void
rpc_bulk_watch(struct rpc_bulk *bulk, void (*fn)(void *arg, const void *buf, size_t len), void *arg)
{
	for (uint32_t i = 0; i < bulk->mr_nr; i++) {
		bulk->mr[i]->arg = arg;
		bulk->mr[i]->wrote = fn;
	}
}

uint64_t
rpc_bulk_written(const struct rpc_bulk *bulk)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; bulk != NULL && i < bulk->mr_nr; i++)
		bytes += bulk->mr[i]->written;
	return bytes;
}

uint64_t
rpc_bulk_ahead_bytes(const struct rpc_bulk *bulk)
{
	return bulk != NULL && bulk->ahead != NULL ? iov_total(bulk->ahead, (int)bulk->mr_nr) : 0;
}

void
rpc_bulk_send_ahead(struct rpc_bulk *bulk, struct rpc_peer *peer, struct rpc_allowance to)
{
	rpc_puts_start(peer, to, bulk->ahead, bulk->mr_nr, &bulk->puts);
	bulk->went_ahead = true;
}

bool
rpc_bulk_needs_owner(const struct rpc_bulk *bulk)
{
	if (bulk->went_ahead)
		return !list_empty(&bulk->puts);
	for (uint32_t i = 0; i < bulk->mr_nr; i++)
		if (bulk->mr[i]->unread > 0)
			return true;
	return false;
}

static void
bulk_close(struct rpc_bulk *bulk)
{
	uint32_t i;

	rpc_puts_cancel(&bulk->puts);
	if (bulk->guard_mr != NULL) {
		atomic_store(&bulk->guard, 0);
		fab_mr_close(bulk->ep->fab, bulk->guard_mr);
		bulk->guard_mr = NULL;
	}
	for (i = 0; i < bulk->mr_nr; i++)
		fab_mr_close(bulk->ep->fab, bulk->mr[i]);
	bulk->mr_nr = 0;
	list_del(&bulk->link);
}

/* A call after this bulk's creation may have handed it to a peer that has not let go of it. */
static struct rpc_peer *
bulk_suspect(const struct rpc_bulk *bulk)
{
	list_for_each_entry (u, struct rpc_unsettled, link, &bulk->ep->unsettled)
		if (u->seq > bulk->seq)
			return u->peer;
	return NULL;
}

void
rpc_bulk_destroy(struct rpc_bulk *bulk)
{
	struct rpc_peer *peer;

	if (bulk == NULL)
		return;
	if (bulk->ep != NULL) {
		bulk_close(bulk);
		/* Each round clears the unsettled calls of one peer. */
		while ((peer = bulk_suspect(bulk)) != NULL)
			(void)rpc_peer_break(peer);
	}
	free((void *)bulk->desc.bytes);
	free(bulk->ahead);
	free(bulk->copy);
	free(bulk);
}

struct rpc_bulk_desc
rpc_bulk_describe(const struct rpc_bulk *bulk)
{
	return bulk->desc;
}

void
rpc_bulks_fini(struct rpc_ep *ep)
{
	struct rpc_bulk *bulk;

	while ((bulk = list_first(&ep->bulks, struct rpc_bulk, link)) != NULL) {
		bulk_close(bulk);
		bulk->ep = NULL;
	}
}

/* --- a peer's description --------------------------------------------------------------------- */

/* Reads segment by segment; everything was checked by remote_init(). */
struct remote {
	struct codec_rd rd;
	uint32_t seg_nr; /* not yet read */
	uint32_t access;
	uint64_t total;
	struct remote_seg seg; /* what is left of the current one */
	struct remote_guard guard;
};

static void
remote_seg_read(struct codec_rd *rd, struct remote_seg *seg)
{
	seg->key = codec_rd_u64(rd);
	seg->addr = codec_rd_u64(rd);
	seg->len = codec_rd_u64(rd);
}

static int
remote_init(struct remote *r, const struct rpc_bulk_desc *desc)
{
	struct remote_seg seg;
	uint64_t sum = 0;
	uint32_t i, zero;
	uint8_t version;
	struct codec_rd rd;

	codec_rd_init(&rd, desc->bytes, desc->len);
	version = codec_rd_u8(&rd);
	r->access = codec_rd_u8(&rd);
	r->seg_nr = codec_rd_u16(&rd);
	zero = codec_rd_u32(&rd);
	r->total = codec_rd_u64(&rd);
	if (version != BULK_VERSION || zero != 0 || r->seg_nr > RPC_BULK_SEG_MAX)
		return -DER_PROTO;
	r->rd = rd;
	for (i = 0; i < r->seg_nr; i++) {
		remote_seg_read(&rd, &seg);
		if (seg.len == 0 || seg.len > r->total - sum || seg.addr + seg.len < seg.addr)
			return -DER_PROTO;
		sum += seg.len;
	}
	if (sum != r->total)
		return -DER_PROTO;
	r->seg.len = 0;
	r->guard = (struct remote_guard){0};
	if (r->access & BULK_GUARDED) {
		r->guard.key = codec_rd_u64(&rd);
		r->guard.addr = codec_rd_u64(&rd);
		r->guard.value = codec_rd_u64(&rd);
	}
	return codec_rd_end(&rd);
}

static void
remote_next(struct remote *r)
{
	assert(r->seg_nr > 0);
	r->seg_nr--;
	remote_seg_read(&r->rd, &r->seg);
}

static void
remote_skip(struct remote *r, uint64_t len)
{
	uint64_t n;

	while (len > 0) {
		if (r->seg.len == 0)
			remote_next(r);
		n = len < r->seg.len ? len : r->seg.len;
		r->seg.addr += n;
		r->seg.len -= n;
		len -= n;
	}
}

uint64_t
rpc_bulk_desc_size(const struct rpc_bulk_desc *desc)
{
	struct remote r;

	return remote_init(&r, desc) == 0 ? r.total : 0;
}

bool
rpc_bulk_desc_shareable(const struct rpc_bulk_desc *desc, uint32_t range_nr)
{
	struct remote r;

	/* each range but the first may cut a segment in two */
	return remote_init(&r, desc) == 0 && (r.access & BULK_SHAREABLE) != 0 &&
	       (uint64_t)r.seg_nr + range_nr <= RPC_BULK_SEG_MAX + 1;
}

bool
rpc_bulk_desc_attended(const struct rpc_bulk_desc *desc)
{
	struct remote r;

	return remote_init(&r, desc) == 0 && (r.access & RPC_BULK_ATTENDED) != 0;
}

int
rpc_bulk_desc_slice(const struct rpc_bulk_desc *desc, const struct rpc_bulk_range *ranges,
		    uint32_t range_nr, struct rpc_bulk_desc *ret_desc)
{
	struct remote_seg segs[RPC_BULK_SEG_MAX];
	uint64_t pos = 0;
	uint32_t nr = 0;
	struct remote first, r;

	if (!rpc_bulk_desc_shareable(desc, range_nr) || remote_init(&first, desc) != 0)
		return -DER_INVAL;
	r = first;
	for (uint32_t i = 0; i < range_nr; i++) {
		uint64_t off = ranges[i].off, left = ranges[i].len;

		if (off > r.total || left > r.total - off)
			return -DER_INVAL;
		if (off < pos) {
			r = first;
			pos = 0;
		}
		remote_skip(&r, off - pos);
		pos = off + left;
		for (; left > 0; left -= segs[nr++].len) {
			if (nr == RPC_BULK_SEG_MAX) /* they overlap */
				return -DER_INVAL;
			if (r.seg.len == 0)
				remote_next(&r);
			segs[nr] = r.seg;
			segs[nr].len = r.seg.len < left ? r.seg.len : left;
			remote_skip(&r, segs[nr].len);
		}
	}
	return desc_encode(segs, nr, r.access & ~(uint32_t)BULK_WANTS_CREDIT, &r.guard, ret_desc);
}

/* --- moving ----------------------------------------------------------------------------------- */

struct xfer {
	struct list link; /* is->xfers */
	struct rpc_in_state *is;
	struct rpc_ep *ep;
	struct rpc_peer *peer;
	struct remote remote;
	struct iov_iter local;
	uint64_t left;       /* bytes not yet given to the fabric */
	uint64_t busy_bytes; /* with the fabric */
	uint64_t begin_ns;
	uint64_t silence_ns; /* see rpc_bulk_pull_unless_silent(); 0: no such limit */
	bool put;
	int rc;           /* the first error: nothing new is started */
	uint32_t busy;    /* bit i: the fabric has ops[i] */
	uint32_t free_nr; /* ops[free[0 .. free_nr - 1]] are idle */
	uint8_t free[BULK_WINDOW];
	bool ready; /* ops[free[free_nr - 1]] is filled in but was refused */
	struct co_waitq wq;
	struct fab_rma ops[BULK_WINDOW];
};

static void
op_done(struct fab_rma *op, int rc)
{
	struct xfer *x = op->arg;

	x->busy &= ~(1u << (op - x->ops));
	x->free[x->free_nr++] = (uint8_t)(op - x->ops);
	x->busy_bytes -= iov_total(op->iov, (int)op->iov_nr);
	x->is->rma_nr--;
	if (rc == 0)
		x->peer->moved_ns = xs_now_ns(x->ep->xs);
	if (rc != 0 && x->rc == 0)
		x->rc = rc;
	co_waitq_wake_all(&x->wq);
}

/* Take the next piece of both sides. */
static void
op_fill(struct xfer *x, struct fab_rma *op)
{
	uint64_t piece, len;
	size_t n;

	if (x->remote.seg.len == 0)
		remote_next(&x->remote);
	piece = x->remote.seg.len < BULK_PIECE ? x->remote.seg.len : BULK_PIECE;
	if (piece > x->left)
		piece = x->left;
	op->put = x->put;
	op->unconfirmed = x->put && (x->remote.access & RPC_BULK_COUNTED) && x->ep->fab->ordered;
	op->key = x->remote.seg.key;
	op->addr = x->remote.seg.addr;
	op->done = op_done;
	op->arg = x;
	op->iov_nr = 0;
	for (len = 0; len < piece && op->iov_nr < x->ep->fab->rma_iov_max; len += n) {
		if (!iov_iter_next(&x->local, piece - len, &op->iov[op->iov_nr].iov_base, &n))
			break;
		op->iov[op->iov_nr++].iov_len = n;
	}
	remote_skip(&x->remote, len);
	x->left -= len;
	if (op->unconfirmed)
		x->is->pushed += (uint32_t)len;
}

/* Give the fabric what it takes. -DER_AGAIN: it wants no more at present. */
static int
xfer_start(struct xfer *x)
{
	struct fab_rma *op;
	int rc;

	while (x->rc == 0 && x->free_nr > 0 && x->busy_bytes < BULK_WINDOW_BYTES &&
	       (x->left > 0 || x->ready)) {
		op = &x->ops[x->free[x->free_nr - 1]];
		if (!x->ready)
			op_fill(x, op);
		x->ready = false;
		x->free_nr--;
		rc = fab_rma(x->ep->fab, x->peer->fab, op);
		if (rc == 0) {
			x->busy |= 1u << (op - x->ops);
			x->busy_bytes += iov_total(op->iov, (int)op->iov_nr);
			x->is->rma_nr++;
			continue;
		}
		x->free[x->free_nr++] = (uint8_t)(op - x->ops);
		if (rc == -DER_AGAIN) {
			x->ready = true;
			return rc;
		}
		x->rc = rc;
	}
	return 0;
}

/* Refused: wait a while, at most until anything ends; find out whether the peer is there at all. */
static void co_fn
xfer_refused(struct xfer *x, uint64_t since_ns, uint64_t *gap_ns, uint64_t deadline_ns)
{
	uint64_t now = xs_now_ns(x->ep->xs);
	uint64_t until = now + *gap_ns;

	if (x->busy == 0) {
		if (now - since_ns >= 2 * MSEC &&
		    fab_peer_probe(x->ep->fab, x->peer->fab) == -DER_UNREACH)
			x->rc = -DER_UNREACH;
		else if (now - since_ns >= RPC_BLOCKED_NS)
			x->rc = -DER_UNREACH;
		if (x->rc != 0)
			return;
	}
	if (*gap_ns < RPC_RETRY_MAX_NS)
		*gap_ns *= 2;
	(void)co_waitq_wait(&x->wq, until < deadline_ns ? until : deadline_ns);
}

/* Whatever is still under way ends now, or soon. */
static void co_fn
xfer_abort(struct xfer *x)
{
	uint64_t again_ns;
	uint32_t i;

	for (i = 0; i < BULK_WINDOW; i++) {
		if ((x->busy & 1u << i) != 0 && fab_rma_cancel(x->ep->fab, &x->ops[i]) == 0)
			op_done(&x->ops[i], x->rc);
	}
	/* A network that cannot take them back: break the connection. Where that cannot be done
	 * either the network itself ends its transfers, and waiting for that is all there is. */
	while (x->busy != 0) {
		(void)rpc_peer_break(x->peer);
		again_ns = xs_now_ns(x->ep->xs) + RPC_BREAK_NS;
		while (x->busy != 0 && co_waitq_wait(&x->wq, again_ns) == 0)
			;
	}
}

static uint64_t
xfer_limit_ns(const struct xfer *x, uint64_t deadline_ns)
{
	if (x->silence_ns == 0)
		return deadline_ns;
	return MIN(deadline_ns, MAX(x->begin_ns, x->peer->moved_ns) + x->silence_ns);
}

static void co_fn
xfer_run(struct xfer *x, uint64_t deadline_ns)
{
	uint64_t since_ns = 0;
	uint64_t gap_ns = RPC_RETRY_MIN_NS;

	for (;;) {
		const uint64_t limit_ns = xfer_limit_ns(x, deadline_ns);

		if (x->rc == 0 && xs_now_ns(x->ep->xs) >= limit_ns)
			x->rc = -DER_TIMEDOUT;
		if (xfer_start(x) == -DER_AGAIN) {
			if (since_ns == 0)
				since_ns = xs_now_ns(x->ep->xs);
			xfer_refused(x, since_ns, &gap_ns, limit_ns);
			continue;
		}
		since_ns = 0;
		gap_ns = RPC_RETRY_MIN_NS;
		if (x->rc != 0)
			xfer_abort(x);
		if (x->busy == 0 && (x->rc != 0 || x->left == 0))
			return;
		(void)co_waitq_wait(&x->wq, limit_ns);
	}
}

/* After all data have come. Too late is the same as a registration that the network refuses. */
static void co_fn
xfer_check_guard(struct xfer *x, uint64_t deadline_ns)
{
	const struct remote_guard *guard = &x->remote.guard;
	uint64_t word = 0;
	struct iovec iov = {.iov_base = &word, .iov_len = sizeof(word)};

	x->remote.seg =
	    (struct remote_seg){.key = guard->key, .addr = guard->addr, .len = sizeof(word)};
	x->left = sizeof(word);
	iov_iter_init(&x->local, &iov, 1);
	xfer_run(x, deadline_ns);
	if (x->rc == 0 && le64toh(word) != guard->value)
		x->rc = -DER_UNREACH;
}

/* The caller has given up, or this endpoint closes: no reason to wait for its memory. */
void
rpc_bulk_wake(struct rpc_in_state *is, int rc)
{
	rpc_credit_stop(is->credit);
	list_for_each_entry (x, struct xfer, link, &is->xfers) {
		if (x->rc == 0)
			x->rc = rc;
		co_waitq_wake_all(&x->wq);
	}
}

static bool
wants_credit(const struct rpc_in *in, const struct remote *r)
{
	return in->ep->fab->ordered && (r->access & BULK_WANTS_CREDIT) != 0;
}

void
rpc_credit_earn(struct rpc_in *in, const struct rpc_bulk_desc *desc)
{
	struct rpc_in_state *is = container_of(in, struct rpc_in_state, in);
	struct remote r;

	if (remote_init(&r, desc) == 0 && wants_credit(in, &r))
		is->ahead_bytes = is->pulled_bytes = r.total;
}

static int co_fn
bulk_move(struct rpc_in *in, struct rpc_peer *owner, const struct rpc_bulk_desc *desc,
	  uint64_t remote_off, const struct iovec *local, uint32_t local_nr, uint64_t deadline_ns,
	  uint64_t silence_ns, bool put)
{
	struct rpc_in_state *is = container_of(in, struct rpc_in_state, in);
	struct xfer x;
	uint32_t i;
	int rc;

	assert(!is->replied);
	rc = remote_init(&x.remote, desc);
	if (rc != 0)
		return rc;
	x.left = iov_total(local, (int)local_nr);
	if ((x.remote.access & (put ? RPC_BULK_WRITE : RPC_BULK_READ)) == 0)
		return -DER_NO_PERM;
	if (remote_off > x.remote.total || x.left > x.remote.total - remote_off)
		return -DER_INVAL;
	if (deadline_ns == 0)
		deadline_ns = xs_now_ns(in->ep->xs) + RPC_DEADLINE_DEFAULT_MS * MSEC;
	x.peer = owner;
	x.begin_ns = xs_now_ns(in->ep->xs);
	x.silence_ns = silence_ns;
	if (!put && owner == in->peer && wants_credit(in, &x.remote)) {
		is->ahead_bytes = x.remote.total;
		is->pulled_bytes += x.left;
		if (rpc_credit_pull(is->credit, remote_off, local, local_nr,
				    xfer_limit_ns(&x, deadline_ns))) {
			in->ep->stats.ahead_bytes += x.left;
			return 0;
		}
	}
	if (is->cancelled)
		return -DER_CANCELED;
	if (in->ep->closing)
		return -DER_SHUTDOWN;
	remote_skip(&x.remote, remote_off);
	iov_iter_init(&x.local, local, (int)local_nr);
	x.is = is;
	x.ep = in->ep;
	x.put = put;
	x.rc = 0;
	x.ready = false;
	x.busy = 0;
	x.busy_bytes = 0;
	x.free_nr = BULK_WINDOW;
	for (i = 0; i < BULK_WINDOW; i++)
		x.free[i] = (uint8_t)i;
	co_waitq_init(&x.wq);
	list_push_back(&is->xfers, &x.link);
	xfer_run(&x, deadline_ns);
	if (x.rc == 0 && !put && (x.remote.access & BULK_GUARDED))
		xfer_check_guard(&x, deadline_ns);
	list_del(&x.link);
	rpc_serve_settle(is);
	return x.rc;
}

int co_fn
rpc_bulk_pull(struct rpc_in *in, const struct rpc_bulk_desc *desc, uint64_t remote_off,
	      const struct iovec *local, uint32_t local_nr, uint64_t deadline_ns)
{
	return bulk_move(in, in->peer, desc, remote_off, local, local_nr, deadline_ns, 0, false);
}

int co_fn
rpc_bulk_pull_unless_silent(struct rpc_in *in, const struct rpc_bulk_desc *desc,
			    uint64_t remote_off, const struct iovec *local, uint32_t local_nr,
			    uint64_t silence_ns)
{
	return bulk_move(in, in->peer, desc, remote_off, local, local_nr, in->deadline_ns,
			 silence_ns, false);
}

int co_fn
rpc_bulk_push(struct rpc_in *in, const struct rpc_bulk_desc *desc, uint64_t remote_off,
	      const struct iovec *local, uint32_t local_nr, uint64_t deadline_ns)
{
	assert(container_of(in, struct rpc_in_state, in)->once);
	return bulk_move(in, in->peer, desc, remote_off, local, local_nr, deadline_ns, 0, true);
}

int co_fn
rpc_bulk_pull_from(struct rpc_in *in, const char *uri, const struct rpc_bulk_desc *desc,
		   const struct iovec *local, uint32_t local_nr, uint64_t deadline_ns)
{
	struct rpc_peer *owner;
	int rc = rpc_peer_get(in->ep, uri, &owner);

	if (rc != 0)
		return rc;
	rc = bulk_move(in, owner, desc, 0, local, local_nr, deadline_ns, 0, false);
	rpc_peer_put(owner);
	return rc;
}
