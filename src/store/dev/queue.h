/*
 * The queue of one target in front of its drive. Only a window of requests is at the drive, and the
 * others wait in fair order (runtime/fair.h).
 *
 * Invariant: whoever has a ticket waits for nothing but the drive. So the queue cannot deadlock,
 * and a slow client or member occupies no place in it.
 */
#ifndef STORE_DEV_QUEUE_H
#define STORE_DEV_QUEUE_H

#include "runtime/fair.h"
#include "runtime/xs.h"

enum { DEV_QUEUE_KINDS = 12 }; /* reads and writes of six ranges of sizes */

/* What the queues of one drive share, each from its own thread. It starts as all zero. */
struct dev_gauge {
	_Atomic uint32_t busy_nr;         /* tickets */
	_Atomic bool crowded;             /* there have been several since there was none */
	_Atomic uint32_t round_nr;        /* since the last sample */
	_Atomic uint64_t serial_until_ns; /* until then, or until a sample, it gets one at a time */
	_Atomic uint64_t
	    alone_ns[DEV_QUEUE_KINDS]; /* what a request takes by itself; 0: not known */
};

struct dev_queue {
	struct xs *xs;
	struct dev_gauge *gauge;
	struct fair_queue waiters;
	uint32_t sharer_nr;   /* targets on this drive */
	uint32_t window;      /* in sixteenths of a request */
	uint32_t busy_nr;     /* tickets */
	bool keeps;           /* a place, for a job that is likely to come back */
	struct xs_timer look; /* armed only while there are waiters */
	uint64_t last_owner, shared_until_ns;
	uint64_t took_ns; /* the mean of the last round */
	struct dev_round {
		uint32_t nr;
		uint64_t took_ns, alone_ns, depth; /* sums */
		bool waited, guessed;
	} round;
	/* Logs take no tickets. Their writers wait here instead (store/wal/wal_turn.c). */
	struct dev_logs {
		struct fair_mutex next;
		struct co_waitq written;
		struct list writing;
		uint64_t window;    /* bytes */
		uint64_t alone_ns;  /* what a small batch takes by itself */
		uint64_t least_ns;  /* of the latest samples that were all above that */
		uint32_t higher_nr; /* their number */
		uint32_t slow_nr;   /* batches since the last sample */
		bool waited;        /* for the window, since the last batch was written */
	} logs;
};

struct dev_ticket {
	uint64_t owner, begin_ns;
	uint32_t kind, depth;
};

void dev_queue_init(struct dev_queue *q, struct xs *xs, struct dev_gauge *gauge,
		    uint32_t sharer_nr);
/* Waits for the turn of fair_self(). In both, q may be NULL. */
void co_fn dev_queue_enter(struct dev_queue *q, bool write, uint64_t bytes,
			   struct dev_ticket *ret_ticket);
void dev_queue_leave(struct dev_queue *q, const struct dev_ticket *ticket);
/* Leave the queue without having made a request, in place of dev_queue_leave(). */
void dev_queue_cancel(struct dev_queue *q);
/* Have several jobs used the drive lately? */
bool dev_queue_is_shared(const struct dev_queue *q);
/* fair_self() uses the drive without a ticket. Have others used it lately? */
bool dev_queue_use(struct dev_queue *q);
/* Do requests wait, while fair_self() is not alone on the drive? */
bool dev_queue_is_contended(const struct dev_queue *q);

#endif
