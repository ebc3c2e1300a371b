/*
 * The history of administrative changes, as the replicated state stores it
 * (../../history/README.md). Nothing here does I/O or yields.
 */
#ifndef MGMT_HISTORY_STORE_H
#define MGMT_HISTORY_STORE_H

#include "proto/history.pb-c.h"
#include "server/mgmt/state/state.h"

/* The bounds of the history. All replicas must drop the same entries, so changing a value needs a
 * new feature. */
enum {
	HISTORY_BYTES = 2 << 20,
	HISTORY_QUEUE_BYTES = 128 << 10, /* for the entries of one caller */
	HISTORY_ADMIN_WEIGHT = 4, /* an administrator's queue may be this many times as large */
	HISTORY_RECENT_DAYS = 90, /* when the history is full, older entries go first */
};

struct st_change {
	struct list link; /* st_history.changes */
	struct list queue_link;
	struct st_change_queue *queue;
	uint64_t id, time_ms;
	int status;
	bool provisional; /* the request has no result yet */
	uint32_t len;
	uint8_t packed[]; /* History.Entry */
};

/* Tell whether the history has this entry already, or an entry with the result of the same
 * request. */
bool state_history_has(const struct state *st, const History__Entry *entry);
/* Adds a new entry, and drops old ones to stay within the bounds. -DER_NOMEM. */
int state_history_add(struct state *st, const History__Entry *entry);
/* Appends an entry of a snapshot. -DER_NOMEM. */
int state_history_restore(struct state *st, const History__Entry *entry);
void state_history_fini(struct state *st);

#endif
