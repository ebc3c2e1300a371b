/*
 * A receipt records what a job has sent, in memory that outlives its process. Another process
 * fences the receipt's session, so that nothing more is executed, and can then learn whether the
 * job's updates were. A receipt is consistent wherever the process dies. It is part of dfuse's
 * state (posix/fuse/takeover/state.h).
 */
#ifndef CLIENT_OBJECT_RECEIPT_H
#define CLIENT_OBJECT_RECEIPT_H

#include <stdbool.h>

#include <daos_obj.h>

enum { RECEIPT_UPDATE_MAX = 4 };

struct dc_receipt {
	_Atomic uint64_t session; /* the session of all its changes; 0: it has sent none */
	/* A change was sent without that session, so a fence does not stop it. */
	_Atomic bool unfenced;
	/* The rest is about the updates that it has sent under dc_receipt_track(). */
	_Atomic bool tracking;
	_Atomic bool executed; /* one of them has succeeded */
	_Atomic bool overflowed;
	_Atomic bool partial;
	struct receipt_update {
		/* Set last; 0: the slot is free, or the update was answered. */
		_Atomic uint64_t seq;
		uint64_t client[2], sent_real_ns;
		daos_obj_id_t oid;
		uint32_t group, map_ver;
	} updates[RECEIPT_UPDATE_MAX];
};

#pragma GCC visibility push(default)

/* Make the running job keep this receipt, or with NULL none. */
void dc_receipt_bind(struct dc_receipt *receipt);
/* Turn tracking on and off around the updates that make a call take effect. Without a receipt it
 * does nothing. */
void dc_receipt_track(bool on);
/* Forget the tracked updates. */
void dc_receipt_clear(struct dc_receipt *receipt);
/*
 * Find out whether a call took effect. 0: a tracked update was executed. -DER_NONEXIST: none was,
 * or ever will be. Any other result leaves that unknown. The caller has fenced the session, and has
 * then read what the updates would change, which makes the servers decide those that are only
 * prepared.
 */
int dc_receipt_outcome(daos_handle_t coh, const struct dc_receipt *receipt);

#pragma GCC visibility pop

/* Record that the running call takes effect in several steps, so that no single update tells its
 * outcome. */
void receipt_mark_partial(void);

#endif
