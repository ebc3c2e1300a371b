/*
 * Merges the writes of neighbouring blocks of the bulk tier. data_view_write() queues a view, which
 * is a range of blocks in memory. At the end of the event loop's turn, the sorted queue is split
 * into groups of neighbours of up to MERGE_MAX_BYTES. A coroutine writes each group with one
 * synchronous request. While many groups are under way, the rest waits and is merged with later
 * writes.
 */
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/iov.h"
#include "base/mem.h"
#include "store/dev/queue.h"
#include "store/space/data_internal.h"

enum {
	WRITES_INFLIGHT = 16,
	MERGE_MAX_BYTES = 1 << 20,
	RETRY_NS = 10000000, /* after a lack of memory */
	RETRIES = 100,
};

/* Requests that become one device write. */
struct write_job {
	struct data *d;
	struct list reqs;
	uint64_t blk;
	uint32_t blk_nr;
	uint32_t iov_nr;
};

static int co_fn
write_out(struct write_job *job)
{
	struct data *d = job->d;
	struct iovec iov[DEV_IOV_MAX];
	struct list *pos;
	uint32_t nr = 0;

	list_for_each (pos, &job->reqs) {
		const struct data_view *view = list_entry(pos, struct data_write, link)->view;

		/* A single view may have more segments than fit: the device splits it. */
		if (view->iov_nr > DEV_IOV_MAX) {
			assert(job->reqs.next->next == &job->reqs);
			return dev_writev(d->dev, job->blk * SPACE_BLOCK, view->iov, view->iov_nr,
					  DEV_WRITE_SYNC);
		}
		/* The kernel looks up the pages of each segment by itself: join neighbours. */
		for (uint32_t i = 0; i < view->iov_nr; i++) {
			if (nr > 0 && (uint8_t *)iov[nr - 1].iov_base + iov[nr - 1].iov_len ==
					  view->iov[i].iov_base)
				iov[nr - 1].iov_len += view->iov[i].iov_len;
			else
				iov[nr++] = view->iov[i];
		}
	}
	return dev_writev(d->dev, job->blk * SPACE_BLOCK, iov, nr, DEV_WRITE_SYNC);
}

static void co_fn
write_job_main(void *arg)
{
	struct write_job *job = arg;
	struct data *d = job->d;
	struct data_write *req;
	int rc, tries;

	d->stats.write_nr++;
	d->stats.written_bytes += (uint64_t)job->blk_nr * SPACE_BLOCK;
	rc = write_out(job);
	for (tries = 0; rc == -DER_NOMEM && tries < RETRIES; tries++) {
		co_sleep_ns(RETRY_NS);
		rc = write_out(job);
	}
	while ((req = list_pop_front(&job->reqs, struct data_write, link)) != NULL) {
		if (rc == 0)
			data_view_show(req->view);
		else
			forget_blocks(d, req->view->blk, req->view->blk_nr);
		req->done(req, rc);
	}
	free(job);
	d->writing_nr--; /* the end of this turn starts what waits */
	if (d->writing_nr == 0)
		co_waitq_wake_all(&d->quiet_wq);
}

static bool
job_takes(const struct write_job *job, const struct data_view *view)
{
	return job->blk + job->blk_nr == view->blk &&
	       ((uint64_t)job->blk_nr + view->blk_nr) * SPACE_BLOCK <= MERGE_MAX_BYTES &&
	       job->iov_nr + view->iov_nr <= DEV_IOV_MAX;
}

/* Keep the queue sorted by block; nearly always the newest is the last. */
static void
enqueue(struct data *d, struct data_write *req)
{
	struct list *pos = d->queue.prev;

	while (pos != &d->queue &&
	       list_entry(pos, struct data_write, link)->view->blk > req->view->blk)
		pos = pos->prev;
	list_push_front(pos, &req->link);
	d->queue_nr++;
}

/* Try again later, after a lack of memory. The write must not fail, because a committed transaction
 * may need it. */
static void
dispatch_later(struct data *d)
{
	xs_timer_arm(d->conf.xs, &d->retry_timer, xs_now_ns(d->conf.xs) + RETRY_NS);
}

/* Start as many device writes as may run, each with all neighbours from the queue. */
static void
dispatch(struct data *d)
{
	struct data_write *req;

	while (d->writing_nr < WRITES_INFLIGHT &&
	       (req = list_first(&d->queue, struct data_write, link)) != NULL) {
		struct write_job *job = mem_new(struct write_job);

		if (job == NULL) {
			dispatch_later(d);
			return;
		}
		job->d = d;
		job->blk = req->view->blk;
		list_init(&job->reqs);
		do {
			list_del(&req->link);
			list_push_back(&job->reqs, &req->link);
			d->queue_nr--;
			job->blk_nr += req->view->blk_nr;
			job->iov_nr += req->view->iov_nr;
			req = list_first(&d->queue, struct data_write, link);
		} while (req != NULL && job_takes(job, req->view));
		d->writing_nr++;
		if (co_spawn(d->conf.xs, write_job_main, job) != 0) {
			d->writing_nr--;
			while ((req = list_pop_front(&job->reqs, struct data_write, link)) != NULL)
				enqueue(d, req);
			free(job);
			dispatch_later(d);
			return;
		}
	}
}

static void
end_of_turn(struct xs_hook *h)
{
	struct data *d = h->arg;

	if (d->queue_nr > 0 && d->retry_timer.heap_idx == 0)
		dispatch(d);
}

static void
retry_due(struct xs_timer *t)
{
	dispatch(t->arg);
}

void
data_view_write_start(struct data_view *view, struct data_write *w)
{
	assert(!view->d->conf.mapped);
	w->view = view;
	view->d->stats.write_req_nr++;
	enqueue(view->d, w);
}

/* A write whose caller waits for it. */
struct waiting_write {
	struct data_write w;
	struct co_future done;
};

static void
wake_waiting(struct data_write *w, int rc)
{
	co_future_complete(&container_of(w, struct waiting_write, w)->done, rc);
}

int co_fn
data_view_write(struct data_view *view)
{
	struct waiting_write ww = {.w.done = wake_waiting};
	struct dev_queue *queue = view->d->dev->queue;
	struct dev_ticket ticket;
	int rc;

	if (view->d->conf.mapped)
		return 0;
	co_future_init(&ww.done);
	dev_queue_enter(queue, true, (uint64_t)view->blk_nr * SPACE_BLOCK, &ticket);
	data_view_write_start(view, &ww.w);
	rc = co_future_wait(&ww.done, 0);
	dev_queue_leave(queue, &ticket);
	return rc;
}

int co_fn
data_write_direct(struct data *d, uint64_t blk, const struct iovec *iov, int iov_nr)
{
	uint64_t bytes = iov_total(iov, iov_nr);
	struct dev_ticket ticket;
	int rc;

	dev_queue_enter(d->dev->queue, true, bytes, &ticket);
	rc = dev_writev(d->dev, blk * SPACE_BLOCK, iov, iov_nr, DEV_WRITE_SYNC);
	dev_queue_leave(d->dev->queue, &ticket);
	d->stats.write_req_nr++;
	d->stats.write_nr++;
	d->stats.written_bytes += bytes;
	forget_blocks(d, blk, bytes / SPACE_BLOCK);
	return rc;
}

int co_fn
data_write(struct data *d, uint64_t blk, const struct iovec *iov, int iov_nr)
{
	uint64_t left = (iov_total(iov, iov_nr) + SPACE_BLOCK - 1) / SPACE_BLOCK;
	struct iov_iter from;
	int rc = 0;

	iov_iter_init(&from, iov, iov_nr);
	while (rc == 0 && left > 0) {
		uint32_t nr = left < DATA_VIEW_BLOCKS_MAX ? left : DATA_VIEW_BLOCKS_MAX;
		struct data_view view;

		rc = data_view_alloc(d, blk, nr, &view);
		if (rc != 0)
			break;
		for (const struct iovec *to = view.iov; to < view.iov + view.iov_nr; to++) {
			size_t n = iov_iter_read(&from, to->iov_base, to->iov_len);

			memset((uint8_t *)to->iov_base + n, 0, to->iov_len - n);
		}
		rc = data_view_write(&view);
		data_view_put(&view);
		blk += nr;
		left -= nr;
	}
	return rc;
}

void
data_writer_init(struct data *d)
{
	list_init(&d->queue);
	co_waitq_init(&d->quiet_wq);
	xs_timer_init(&d->retry_timer, retry_due, d);
	d->hook = (struct xs_hook){.fn = end_of_turn, .arg = d};
	xs_hook_add(d->conf.xs, &d->hook);
}
