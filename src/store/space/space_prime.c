/*
 * Space: writing zeros ahead of small writes.
 *
 * A file system notes the first write to a reserved block in its own metadata, and a synchronous
 * write waits for that: it takes nearly twice as long as later ones. So where small writes are
 * about to come to such blocks, one large write of zeros goes ahead of them and pays that once for
 * all. Large writes, and small ones that were merged, hardly notice it: for them no zeros are
 * written. A step of zeros is no larger than the run of small writes so far, so a few small writes
 * among large ones do not cost the drive a hundred times their bytes.
 *
 * It is a device on top of the data device. Zeros go to blocks of the window, which belong to
 * nobody when the write begins. They may be given out meanwhile; a write to them then waits until
 * the zeros are durable, so these never land on top of it, not in a crash either.
 */
#define LOG_FACILITY "space"
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/iov.h"
#include "base/log.h"
#include "store/space/space_internal.h"

enum {
	SMALL_BYTES = 16 << 10, /* at 48 KiB the zeros cost what they save */
	SMALL_IN_A_ROW = 8,     /* writes, before the first zeros */
	PRIME_BLKS = 256,       /* the most at a time, when fewer than half as many are ready */
	ZERO_BYTES = 64 << 10,
};

static struct space *
space_of(struct dev *dev)
{
	return container_of(dev, struct space, prime.dev);
}

static int co_fn
zeros_write(struct dev *dev, uint64_t off, uint64_t len)
{
	struct iovec iov[PRIME_BLKS * SPACE_BLOCK / ZERO_BYTES];
	void *zeros = dev_buf_alloc(ZERO_BYTES);
	int nr, rc;

	if (zeros == NULL)
		return -DER_NOMEM;
	memset(zeros, 0, ZERO_BYTES);
	for (nr = 0; len > 0; len -= iov[nr++].iov_len)
		iov[nr] = (struct iovec){zeros, len < ZERO_BYTES ? len : ZERO_BYTES};
	rc = dev_writev(dev, off, iov, nr, DEV_WRITE_SYNC);
	free(zeros);
	return rc;
}

static void co_fn
prime_main(void *arg)
{
	struct space_prime *p = arg;
	int rc = 0;

	if (dev_unwritten(p->below, p->off)) {
		p->blk_nr += p->len / SPACE_BLOCK;
		rc = zeros_write(p->below, p->off, p->len);
	}
	/* Whoever writes there later hears of what is wrong. */
	if (rc != 0)
		log_debug("%s: no zeros written ahead: " ERR_F, p->dev.name, ERR_P(rc));
	p->len = 0;
	co_waitq_wake_all(&p->done_wq);
}

static void
prime_ahead(struct space *space)
{
	struct window *win = &space->window[WINDOW_HOT];
	struct space_prime *p = &space->prime;
	uint64_t from = win->primed > win->at ? win->primed : win->at;
	uint64_t step = p->small_blk < PRIME_BLKS ? p->small_blk : PRIME_BLKS;

	if (p->len != 0 || from - win->at >= step / 2 || win->end - from < step / 4)
		return;
	win->primed = win->end - from < step ? win->end : from + step;
	p->off = (space->df.first_blk + from) * SPACE_BLOCK;
	if (co_spawn(heap_xs(space->heap), prime_main, p) != 0)
		return;
	p->len = (win->primed - from) * SPACE_BLOCK;
}

static int co_fn
prime_writev(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr, uint32_t flags)
{
	struct space *space = space_of(dev);
	struct space_prime *p = &space->prime;
	uint64_t len = iov_total(iov, iov_nr);
	int rc;

	while (p->len != 0 && off < p->off + p->len && p->off < off + len)
		co_waitq_wait(&p->done_wq, 0);
	rc = p->below->ops->writev(p->below, off, iov, iov_nr, flags);
	p->small_nr = rc == 0 && len <= SMALL_BYTES ? p->small_nr + 1 : 0;
	p->small_blk = p->small_nr > 0 ? p->small_blk + len / SPACE_BLOCK : 0;
	if (p->small_nr >= SMALL_IN_A_ROW)
		prime_ahead(space);
	return rc;
}

static int co_fn
prime_readv(struct dev *dev, uint64_t off, const struct iovec *iov, int iov_nr)
{
	struct dev *below = space_of(dev)->prime.below;

	return below->ops->readv(below, off, iov, iov_nr);
}

struct dev *
space_prime(struct space *space, struct dev *dev)
{
	static const struct dev_ops ops = {.readv = prime_readv, .writev = prime_writev};
	struct space_prime *p = &space->prime;

	*p = (struct space_prime){.dev = *dev, .below = dev};
	p->dev.ops = &ops;
	co_waitq_init(&p->done_wq);
	return &p->dev;
}

void co_fn
space_prime_stop(struct space *space)
{
	while (space->prime.len != 0)
		co_waitq_wait(&space->prime.done_wq, 0);
}
