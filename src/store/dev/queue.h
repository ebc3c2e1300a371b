/*
 * The queue of one target's requests to its drive. Only a limited number of them, the window, may
 * be in flight. The others wait in fair order (runtime/fair.h). The window adapts to the drive's
 * latency, as queue.c explains.
 *
 * Each request in flight has a ticket. A coroutine with a ticket waits for nothing but the drive.
 * The queue therefore cannot deadlock, and a slow client or group member takes up no part of the
 * window.
 */
#ifndef STORE_DEV_QUEUE_H
#define STORE_DEV_QUEUE_H

#include "runtime/fair.h"
#include "runtime/xs.h"

enum { DEV_QUEUE_KINDS = 12 }; /* reads and writes of six ranges of sizes */

/* The latency measurements that all queues of one drive share, each from its own thread. A sample
 * is the latency of a request that was alone on the drive. Initialize this with zeros. */
struct dev_gauge {
	_Atomic uint32_t busy_nr; /* the requests in flight, of all queues */
	_Atomic bool crowded;     /* several were in flight at once since the drive was last idle */
	_Atomic uint32_t round_nr; /* the rounds that count towards the next sample */
	/* Until this time, or until a sample has been taken, the drive gets one request at a
	 * time. */
	_Atomic uint64_t serial_until_ns;
	/* For each kind of request, its latency when it is alone on the drive. 0: not known. */
	_Atomic uint64_t
	    alone_ns[DEV_QUEUE_KINDS]; /* what a request takes by itself; 0: not known */
};

struct dev_queue {
	struct xs *xs;
	struct dev_gauge *gauge;
	struct fair_queue waiters;
	uint32_t sharer_nr; /* the number of targets that use this drive */
	uint32_t window;    /* how many requests may be in flight, times 16 */
	uint32_t busy_nr;   /* this queue's requests in flight */
	/* One place in the window is kept free for a job whose request has just ended, because that
	 * job is likely to send another. */
	bool keeps;
	/* Retries the waiters while the drive is being sampled or a place is kept free. */
	struct xs_timer look;
	/* The job that used the drive last, and until when the drive counts as shared by several
	 * jobs. */
	uint64_t last_owner, shared_until_ns;
	uint64_t took_ns; /* the mean latency in the last round */
	/* A round is a series of completed requests, after which the window is adjusted. */
	struct dev_round {
		uint32_t nr;
		uint64_t took_ns, alone_ns, depth; /* sums over those requests */
		/* waited: a request waited for a full window. guessed: the alone_ns of some request
		 * was unknown. */
		bool waited, guessed;
	} round;
	/* Writes to a write-ahead log take no tickets. They have a window of their own, in bytes
	 * (store/wal/wal_turn.c). */
	struct dev_logs {
		struct fair_mutex next;  /* the writer whose turn is next holds this */
		struct co_waitq written; /* wakes it when a batch has been written */
		struct list writing;     /* the logs that are being written */
		uint64_t window;         /* how many bytes of them may be unwritten */
		uint64_t alone_ns;       /* the latency of a small batch that is written alone */
		uint64_t least_ns;       /* the lowest of the latest samples above alone_ns */
		uint32_t higher_nr;      /* the number of those samples */
		uint32_t slow_nr;        /* counts slow batches, until a new sample is due */
		bool waited;             /* for the window, since the last batch was written */
	} logs;
};

struct dev_ticket {
	uint64_t owner, begin_ns;
	uint32_t kind, depth; /* the index into alone_ns; this queue's requests in flight */
};

void dev_queue_init(struct dev_queue *q, struct xs *xs, struct dev_gauge *gauge,
		    uint32_t sharer_nr);
/* Wait until a request of the calling job (fair_self()) may go to the drive, and get its ticket.
 * Call dev_queue_leave() when the request has ended. Both do nothing if q is NULL. */
void co_fn dev_queue_enter(struct dev_queue *q, bool write, uint64_t bytes,
			   struct dev_ticket *ret_ticket);
void dev_queue_leave(struct dev_queue *q, const struct dev_ticket *ticket);
/* Leave the queue without having made a request, in place of dev_queue_leave(). */
void dev_queue_cancel(struct dev_queue *q);
/* Have several jobs used the drive lately? */
bool dev_queue_is_shared(const struct dev_queue *q);
/* Record that the calling job uses the drive without a ticket. Returns dev_queue_is_shared(). */
bool dev_queue_use(struct dev_queue *q);
/* Tell whether requests are waiting while the calling job shares the drive with others. */
bool dev_queue_is_contended(const struct dev_queue *q);

#endif
