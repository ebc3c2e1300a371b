/*
 * Updates a stored state of the management service during a recovery, so that it agrees with what
 * the engines have stored since (README.md). Nothing here does I/O.
 */
#ifndef MGMT_RECOVERY_RECONCILE_H
#define MGMT_RECOVERY_RECONCILE_H

#include "server/mgmt/recovery/image.h"

/* Receives the lines of the report to the administrator. */
struct notes {
	void (*add)(const char *line, void *arg);
	void *arg;
};
void notes_add(const struct notes *notes, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* Take over the maps and snapshots of an engine that are newer than the state's. -DER_NONEXIST: a
 * map has a rank that the state lacks; -DER_PROTO; -DER_NOMEM. */
int reconcile_news(struct state *st, const Rec__News *news, const struct notes *notes);
/* Raise the map versions and the next object ids to those of the other state, so that none is used
 * twice. */
void reconcile_counters(struct state *st, const struct state *other);
/* Write a line for each difference between the two states. */
void reconcile_compare(const struct state *source, const struct state *st,
		       const struct notes *notes);

/* Mark a lost rank as down. It must go down before any rank that merely starts late, which would
 * otherwise need it for a resync. now_ns is the wall clock. */
void reconcile_down(struct state *st, const struct st_rank *rank, uint64_t now_ns);

/* Tell whether a rank's storage has seen a later state of the service than `st`. `recorded` is the
 * rank's highest mark that it knows the service to have logged. `heard` has the marks that it knows
 * of other ranks, and may be NULL. ../README.md, "Reverted storage", explains marks. */
bool reconcile_is_newer(const struct state *st, const struct st_rank *rank, uint64_t recorded,
			const Mgmt__StorageMarks *heard);

struct new_generation {
	uint64_t generation;
	uint64_t known_version; /* the highest system version that any engine has shown */
	uint32_t rank;          /* the rank of the only replica */
	uint64_t raft_id;
	uint8_t cap_key[CAP_KEY_BYTES];
	bool maps_unconfirmed; /* no engine has confirmed the maps, so rebuilds are stopped */
	bool lacks_wide_flags; /* the state was saved below level 8 */
};
/* Begin a new generation in a state that comes from an image, and so has no handles. */
void reconcile_begin(struct state *st, const struct new_generation *r);

#endif
