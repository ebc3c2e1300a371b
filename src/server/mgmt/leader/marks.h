/*
 * Detects storage that has been reverted, for example to an old disk image. Each rank reports a
 * mark, which is an epoch that its storage is known to have reached. Storage that later shows a
 * lower epoch is outdated. marks.c has the details.
 */
#ifndef MGMT_LEADER_MARKS_H
#define MGMT_LEADER_MARKS_H

#include <stdint.h>

#include "proto/mgmt.pb-c.h"
#include "runtime/co.h"
#include "server/mgmt/arena.h"

enum storage_age {
	STORAGE_UNKNOWN,  /* the rank has not reported to this leader */
	STORAGE_CURRENT,  /* as far as anybody can tell */
	STORAGE_OUTDATED, /* older than a mark that the rank has reported */
	STORAGE_NEWER,    /* it knows of a later state of the service than this one */
};

/* What a rank has said of its storage. */
struct rank_storage {
	uint64_t mark; /* the highest reported one; the log may not have it yet */
	uint64_t previous,
	    previous_ns; /* the mark before the last OPC_MS_STORAGE_MARK, and when that came */
	enum storage_age age;
	uint64_t checked_ns; /* monotonic: its last heartbeat, or since when it is outdated */
	uint64_t tested_ns; /* monotonic: when the engines last tested their devices for its sake */
	uint64_t ceiling;   /* the highest epoch that outdated storage can have */
};

struct ms_marks {
	uint64_t epoch;       /* mgmt->epoch of the leadership for which this is valid */
	uint64_t recorded_ns; /* monotonic: when the marks were last put into the log */
	bool unrecorded;      /* some rank has reported a mark since */
	bool urgent;          /* that mark is to be logged at once */
	bool recording;
	bool any_newer; /* some rank may be STORAGE_NEWER */
};

struct mgmt;
struct ms_req;

/* Check the age of the storage with which a rank joins again. Returns 1 if the rank may not join,
 * and req then has the answer. It yields only if the result is not 0. */
int co_fn ms_marks_join(struct mgmt *mgmt, struct ms_req *req, uint32_t rank);
/* Forget the marks of a rank that has joined with other storage than before, or for the first
 * time. */
void ms_marks_forget(struct mgmt *mgmt, uint32_t rank);
/* Check and record a heartbeat's storage report, before the rest is handled. -DER_STALE: the rank
 * must join again. */
int co_fn ms_marks_heartbeat(struct mgmt *mgmt, const Mgmt__HeartbeatReq *msg);
/* Tell whether engines may get leases. They may not while the service's state seems to have been
 * reverted. */
bool ms_marks_allow_leases(struct mgmt *mgmt);
/* Return the marks that the answer to a heartbeat carries: the rank's logged one, and those of the
 * ranks with a replica. NULL: no memory. */
Mgmt__StorageMarks *ms_marks_msg(struct mgmt *mgmt, struct arena *a, uint32_t rank);
/* Put the marks that ranks have reported into the log now. */
int co_fn ms_marks_record(struct mgmt *mgmt);
/* Return the age of a rank's storage. It is STORAGE_NEWER only as long as that keeps the system
 * from serving. */
enum storage_age ms_storage_age(struct mgmt *mgmt, uint32_t rank);
/* Return what it would cost if this outdated rank discarded its redundant data: enum loss_cost. */
uint32_t ms_storage_cost(struct mgmt *mgmt, uint32_t rank);
int co_fn svc_storage_mark(struct mgmt *mgmt, struct ms_req *req);
int co_fn svc_storage_accept(struct mgmt *mgmt, struct ms_req *req);

#endif
