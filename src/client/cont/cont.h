/*
 * An open container. Shared by all threads; counted: one count of the handle. Open objects pin
 * that handle.
 */
#ifndef CLIENT_CONT_H
#define CLIENT_CONT_H

#include <uuid/uuid.h>
#include <daos_cont.h>

#include "client/pool/pool.h"

enum { CONT_SILENT_NR = 31 };

enum { CONT_USER_SLOTS = 256 };

/* A session of this process in a container (session.c). */
struct cont_session {
	_Atomic uint64_t id; /* 0: none is open. This and sure_ns may be read without the lock. */
	struct hold hold;
	struct cont_cap cap;
	uint64_t renew_ns;        /* of the capability; monotonic, as are the others */
	_Atomic uint64_t sure_ns; /* until then, the node's silence lets nobody fence it */
	uint64_t asked_ns;        /* when the service or the agent last had no good news */
	uint64_t try_ns;          /* session_try() has failed, and does not try again before */
	uint32_t opening_gen;     /* fork_gen() of the process that is opening one; 0 = none is */
};

struct cont {
	struct client *client;
	_Atomic uint32_t refs;
	daos_handle_t hdl;
	struct pool *pool; /* counted */
	uuid_t uuid;
	char uuid_str[DAOS_UUID_STR_SIZE];
	uuid_t handle;
	struct hold hold;
	uint64_t flags;      /* DAOS_COO_*; with COO_SNAPSHOTS it must not use the present state */
	uint64_t open_flags; /* of the handle; a view has other flags */
	_Atomic uint8_t use; /* enum cont_use of cont.c */
	uint64_t rights;
	uint32_t owner_gen; /* fork_gen() of the only process that may close it */
	_Atomic bool from_global;
	_Atomic bool shared; /* this process counts as one of its users (share.c) */
	bool abandoned;      /* the other users have died */
	Mgmt__ContOpenRep
	    *_Atomic opened;            /* if shared, it answers the first query for properties */
	_Atomic uint64_t session_kinds; /* dc_rights_intend() */
	_Atomic uint64_t marks_met_nr;  /* changes that have carried NOTE_TELLS */
	_Atomic uint64_t holder;        /* its last session that could have rights, or 0 */
	/* Ranks that have failed to answer, by their remainder: the second of that << 32 | rank. */
	_Atomic uint64_t silent[CONT_SILENT_NR];
	_Atomic uint64_t full_until_ns; /* monotonic: until then no removal waits for room */
	uint64_t read_epoch; /* a view: whoever says nothing else reads at it; 0 = the latest */

	/* Properties that the client acts on. */
	uint32_t redun_fac;
	uint32_t default_fac;          /* PROP_CO_DEFAULT_RD_FAC */
	uint8_t class_rule;            /* PROP_CO_CLASS_RULE */
	bool narrows;                  /* PROP_CO_NARROWS */
	_Atomic bool user_directories; /* as the last capability says */
	_Atomic bool has_users;        /* likewise */
	/* Each slot has a user's id, and in the low half that user's project. */
	_Atomic uint64_t user_projects[CONT_USER_SLOTS];
	_Atomic uint64_t users_until_ns; /* monotonic: when those slots expire */
	_Atomic uint8_t excess;          /* dc_cont_exceed() */
	/* For its refusal: the last class that a program has named and that is too weak. The low
	 * half is what its ids store, with the number of groups in place of X. */
	_Atomic uint64_t weak_class;
	uint32_t redun_lvl;
	uint32_t csum_type;
	uint32_t csum_chunk; /* bytes under one checksum */
	uint64_t ec_cell_bytes;
	bool summaries;      /* all its arrays have kept summaries (proto/object/summary_defs.h) */
	uint8_t place_flags; /* enum place_flags */

	pthread_mutex_t *lock; /* shared (locks.h); the capability */
	struct cont_cap cap;
	_Atomic uint64_t
	    cap_renewed_nr;            /* of cap; no other capability of the process has the same */
	_Atomic uint64_t cap_renew_ns; /* monotonic: from then on whoever comes first renews it */
	uint64_t cap_got_ns;
	uint32_t renewing_gen; /* fork_gen() of the process that is renewing it; 0 = none is */
	_Atomic uint8_t doubts_seen;     /* hold_doubts() at the last renewal */
	_Atomic bool evicted;            /* the handle is closed, and cannot be opened again */
	uint32_t hold_number;            /* in its token, if it is shared; else 0 */
	struct cont_session sessions[3]; /* of locks, of delegations, and of open files */
};

/*
 * A second handle of an open container, for reading only, whose objects are read at epoch; to be
 * closed before the first. Exported by libdaos for libdfs, whose calls then need to know nothing of
 * it.
 */
__attribute__((visibility("default"))) int dc_cont_open_view(daos_handle_t coh, daos_epoch_t epoch,
							     daos_handle_t *ret_view);

struct cont *cont_ref(struct cont *cont);
void cont_unref(struct cont *cont);
#define CONT_PIN(var, client, hdl)                                                                 \
	PIN(cont, var, handle_pin(client_handles(client), hdl, DAOS_HTYPE_CO))

/* As pool_request(), for a request that names the container handle. */
int co_fn cont_request(struct op *op, struct cont *cont, const struct ms_request *r);
/* Call these before the handle uses the present state (-DER_ROLLING_BACK) or reads a snapshot. */
int co_fn cont_use_present(struct op *op, struct cont *cont);
void co_fn cont_use_snapshot(struct op *op, struct cont *cont);
/* End the sessions of all clients, whose locks and delayed writes are then lost. */
int co_fn cont_sessions_end(struct op *op, struct cont *cont);
/* dc_session_abandon() as a part of an operation, which then ends within a second. */
int co_fn cont_session_abandon(struct op *op, struct cont *cont, uint64_t id);
/* Get the ranks that have lately failed to answer, and return their number. */
uint32_t cont_silent_ranks(const struct cont *cont, uint64_t now_ns,
			   uint32_t ret_ranks[CONT_SILENT_NR]);

/* The rd_fac by which classes and their numbers of groups are chosen. It never changes. */
static inline uint32_t
cont_class_fac(const struct cont *cont)
{
	return cont->default_fac > cont->redun_fac ? cont->default_fac : cont->redun_fac;
}

/* Is there a snapshot of this epoch? -DER_NONEXIST. */
int co_fn cont_snap_find(struct op *op, struct cont *cont, uint64_t epoch);
int co_fn cont_snap_create(struct op *op, struct cont *cont, const char *name, uint64_t *ret_epoch);
int co_fn cont_snap_destroy(struct op *op, struct cont *cont, daos_epoch_range_t range);

/* Renews a capability whose half life is over or that the agent doubts, unless somebody is at it.
 * -DER_NO_HDL: the handle was evicted. An operation that is bound to a session gets the capability
 * of that, or -DER_EVICTED if it has ended. */
int co_fn cont_get_cap(struct op *op, struct cont *cont, struct cont_cap *ret_cap);
/* The engines refuse the capability that was copied with this renewed_nr: get another. */
int co_fn cont_renew_cap(struct op *op, struct cont *cont, uint64_t renewed_nr);

#endif
