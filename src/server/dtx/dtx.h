/*
 * Agreement between the members of a redundancy group, on one target. See README.md for the
 * protocol. Everything runs on the target's xstream.
 */
#ifndef SERVER_DTX_H
#define SERVER_DTX_H

#include <stdbool.h>
#include <stdint.h>

#include "base/htable.h"
#include "cluster/map/map.h"
#include "net/rpc/rpc.h"
#include "proto/object/dtx_proto.h"
#include "proto/object/obj_proto.h"
#include "server/cont/cont_shard.h"
#include "server/dtx/refused.h"

struct dtx_svc_ops {
	/* May this engine answer at this moment? */
	bool (*may_serve)(void *arg);
	/* Is this target us? */
	bool (*is_self)(void *arg, const struct map_target *target);
	/* A new epoch: above everything seen, below the persisted ceiling. */
	int co_fn (*epoch)(void *arg, uint64_t *ret_epoch);
	/* Somebody's clock: later epochs are above it. */
	int co_fn (*clock)(void *arg, uint64_t hlc);
	/* This target takes over from others whose clocks were at most hlc: its epochs are above
	 * that from now on, also after a restart, and proofs of used groups are renewed. */
	int co_fn (*floor)(void *arg, uint64_t hlc);
	/* A container was written. */
	void (*wrote)(void *arg, struct cont_shard *cont);
	/* Somebody has a newer map of the pool. */
	void (*map_behind)(void *arg, struct pool_shard *pool, uint32_t version);
	/* This target has what it lacked when the map of version up_ver had it back. 0 when the
	 * management service knows. blocked: as in Mgmt.CaughtUpReq. */
	int co_fn (*caught_up)(void *arg, struct pool_shard *pool, uint32_t up_ver, bool blocked);
	/* OPC_MS_ABSENCE_CONFIRM, by the pool's present map. */
	int co_fn (*confirm)(void *arg, struct pool_shard *pool, uint32_t tolerated,
			     uint64_t epoch);
	/* OPC_MS_CONT_WIDE. */
	int co_fn (*wide)(void *arg, struct cont_shard *cont, bool widened);
	/* Have cont_learn() called, and the container's losses brought up to date. */
	int co_fn (*learn)(void *arg, struct cont_shard *cont);
};
/* The calls from this module up into server/rebuild. */
struct dtx_group;
struct dtx_svc;
struct dtx_rebuild_ops {
	void (*map_changed)(struct dtx_svc *svc);
	/* See dtx_mend(). */
	bool (*repair)(struct dtx_svc *svc, const uuid_t pool, const uuid_t cont, daos_obj_id_t id,
		       uint32_t shard);
	/* See resync_merge(). */
	int co_fn (*merge)(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_group *g,
			   uint32_t first, const struct vos_oid *oid);
};
struct dtx_stats {
	uint64_t retry_nr; /* attempts after the first */
	uint64_t abort_nr; /* changes refused after members had been asked */
	uint64_t anew_nr;  /* objects with a damaged index that were made anew */
};
struct vos_cont;
struct vos_io;
enum { DTX_COMPUTED = 1, DTX_THERE = 2 };
struct ec_extents;
struct dtx_svc {
	struct xs *xs;
	struct rpc_ep *ep;
	struct cont_tab *conts;
	const struct dtx_svc_ops *ops;
	void *ops_arg;
	struct share_steps *steps; /* the engine sets it */
	struct htable active;      /* changes led here: by identity */
	struct list by_age;        /* the same, in the order in which they came */
	struct list adopting;      /* transactions decided here for somebody else (tx_adopt.c) */
	struct co_waitq left;      /* woken when one ends */
	struct list outqs;         /* decisions to tell, per target and container (dtx_tell.c) */
	struct list patient_outqs; /* those that wait for a prepare request */
	struct htable outq_of;     /* both, by target */
	uint64_t tell_wake_ns;     /* when they are looked at next; 0: when woken */
	uint32_t outq_nr;          /* decisions in them */
	uint32_t tell_nr;          /* messages under way */
	struct co_waitq work;      /* of the two background coroutines */
	bool intents;              /* some container has intents to look after */
	/* NULL until rebuild_start(). */
	const struct dtx_rebuild_ops *rebuild;
	struct co_waitq catch_wake;
	/* Coded data that this target missed (server/ec): of the stripes whose parity was written
	 * at io->epoch, in the one extent of io, or of a single value that was cut, of iod_size
	 * bytes as a whole, have what it keeps of them computed and entered. For an object that
	 * stands beside another one (vos_anew_begin()) only what can be had at once, with
	 * DTX_COMPUTED if that were cells of stripes: they count if the parity is still in force
	 * afterwards. DTX_THERE: it had those cells already. had: it should have them, so they are
	 * only compared. extents: those that the parity encodes. */
	int co_fn (*compute)(void *arg, struct cont_shard *cont, const struct vos_io *io,
			     const struct ec_extents *extents, bool had);
	/* Store parity in place of the version that io describes, which this parity member is
	 * copying from a data member. DTX_COMPUTED: it has done so. DTX_THERE: an earlier call has.
	 * 0: the version is to be stored as a replica. */
	int co_fn (*encode)(void *arg, struct cont_shard *cont, const struct vos_io *io);
	/* Have a dkey aggregated, of which this resyncing member now has every version. */
	void co_fn (*copied)(void *arg, struct cont_shard *cont, const struct vos_oid *oid,
			     const daos_key_t *dkey);
	void *compute_arg;
	/* End the pool's delegations if its shards are about to move. -DER_AGAIN: some are left. */
	int co_fn (*hand_over)(void *arg, struct pool_shard *pool);
	void *hand_over_arg;
	bool map_changed;  /* since catching up was thought about last */
	struct list mends; /* objects with a damaged index (catch_mend.c) */
	uint32_t mend_nr;
	struct co_waitq mend_work;
	struct refused *refused;
	bool stopping;
	struct co_group background;
	struct dtx_stats stats;
};

int dtx_svc_init(struct dtx_svc *svc, struct rpc_ep *ep, struct xs *xs, struct cont_tab *conts,
		 const struct dtx_svc_ops *ops, void *ops_arg);
/* Begin to end: nothing new is led or asked, members are told what they have not been told yet.
 * Then close the endpoint, which ends what is under way, then fini. */
void co_fn dtx_svc_stop(struct dtx_svc *svc);
void co_fn dtx_svc_fini(struct dtx_svc *svc);

struct dtx_ref;
/* Enter the attempts that their leader has committed. */
int co_fn dtx_told(struct dtx_svc *svc, struct cont_shard *cont, struct dtx_ref *refs, uint32_t nr);

/* Some pool has another map. */
void dtx_map_changed(struct dtx_svc *svc);

/* Enter a version that was missed: an update of one iod with one extent, or of a single value. An
 * extent that cuts too much of what is here for one transaction is entered in parts. io->lost: no
 * data are read. */
int co_fn dtx_copy_write(struct vos_cont *vos, const struct vos_io *io, const uint8_t *data);
/* Must a version be copied although the index has it? Neither a stamp nor a checksum would show
 * that its bytes are missing from the data file. */
bool dtx_must_copy_again(const struct cont_shard *cont, struct vos_cont *vos,
			 const struct vos_io *io);

/* The index of an object shard seems to be damaged here: have it made anew from another member.
 * True: that is under way, and may help. */
bool dtx_mend(struct dtx_svc *svc, const uuid_t pool, const uuid_t cont, daos_obj_id_t id,
	      uint32_t shard);
/* Call dtx_mend() for what a request on an object uses: that object, and a directory's header. */
bool dtx_mend_used(struct dtx_svc *svc, const struct cont_shard *cont, daos_obj_id_t id,
		   uint32_t shard);

/* Does the object keep more than one copy of things? Then its changes go through dtx_lead(). */
bool dtx_redundant(daos_obj_id_t oid);

/* May this target answer for redundant objects? Not while the map has it away, nor while it is
 * catching up; then it can only take part in changes. */
bool dtx_may_answer(struct dtx_svc *svc, struct pool_shard *pool);
/* In all of its groups? It may not in those of its gaps (cluster/map/rule.h). */
bool dtx_is_whole(struct dtx_svc *svc, struct pool_shard *pool);
/* In the group of this shard? */
bool co_fn dtx_is_current(struct dtx_svc *svc, struct cont_shard *cont, daos_obj_id_t oid,
			  uint32_t shard);
/* pool_map_resyncing() of this target. The pool has a map. */
struct map_target dtx_resyncing(struct dtx_svc *svc, struct pool_shard *pool);

/* Has somebody gone away after this target, and may have what nobody else here has? */
bool dtx_others_first(struct dtx_svc *svc, struct pool_shard *pool);

/* --- leader --- */

/* A change as the leader sees it. The caller fills in all but what is marked. */
struct dtx_change {
	struct rpc_in *in;
	struct cont_shard *cont;
	const struct obj_head *head;
	const daos_key_t *dkey; /* NULL: the whole object */
	bool patient; /* it frees little, so the members need not hear of the commit soon */
	bool conditional;
	bool whole; /* waits until nobody of the group is absent */
	/* Whom it concerns: mask of the group's members, 0: all. The leader is added. */
	uint32_t parts;
	/* An earlier attempt may have concerned fewer members, and not this leader. */
	bool parts_vary;
	/* Not 0: this target cannot even begin it (refused_for_room()). That is the answer, unless
	 * it was done before; nothing below is needed then. */
	int refusal;
	uint32_t opc; /* of the message to members */
	/* The message: head is the original's but for shard and epoch. tail: pieces to send behind
	 * what was encoded, at most *tail_nr of them. */
	int (*build)(struct dtx_change *c, const struct obj_head *head, struct codec_wr *w,
		     const struct iovec **ret_tail, uint32_t *ret_tail_nr);
	struct rpc_bulk *bulk; /* set by build(): what the member is to pull, or NULL */
	/* Do the conditions hold at epoch? NULL when there are none. */
	int co_fn (*would)(struct dtx_change *c, uint64_t epoch);
	/* Keep this target's own part as members do (dtx_keep(), with vos_op.led); head has the
	 * attempt's epoch. Later attempts take over what was kept. */
	int co_fn (*keep)(struct dtx_change *c, const struct obj_head *head, uint64_t *ret_clock);
	/* Without keep, or when nothing of it concerns this target: enter it into the index at
	 * epoch, identity included; durable on return. */
	int co_fn (*commit)(struct dtx_change *c, uint64_t epoch);

	/* dtx_lead's own */
	struct hnode node;
	struct list age;
	bool settled; /* what came of earlier attempts at it is known */
	uint64_t epoch;
	uint32_t map_ver; /* of the attempt under way */
};
/*
 * Carry a change through. 0: committed, *ret_epoch its version (or that of the repetition, if it
 * was committed before). -DER_AGAIN, -DER_STALE: not now, repeat with the same identity. So does
 * -DER_NOTAPPLICABLE, from would() or a member, for a change that must take another form. Anything
 * else is final: it did not happen and never will.
 */
int co_fn dtx_lead(struct dtx_svc *svc, struct dtx_change *c, uint64_t *ret_epoch);

/*
 * Send the members their parts as dtx_lead() would, but without an epoch, so that they only stage
 * them. keep() does the same for this target's part. Nothing is decided, and a failure may leave
 * some parts staged. The codes are those of dtx_lead(). -DER_NONEXIST: this leader has no part.
 */
[[nodiscard]] int co_fn dtx_stage(struct dtx_svc *svc, struct dtx_change *c);

/* --- member --- */

struct vos_op;
/* Keep a change handed over by its leader. parts: as in struct dtx_change. clock: for
 * -DER_TX_RESTART, what would do. The first operation has the key that chooses the leader. */
int co_fn dtx_keep(struct dtx_svc *svc, struct cont_shard *cont, const struct obj_head *head,
		   uint32_t map_ver, uint32_t parts, struct vos_op *op, uint32_t op_nr,
		   uint64_t *ret_clock);

/*
 * A read, or a condition, met intents (struct vos_conflict of a -DER_INPROGRESS). Finds out what
 * became of them. 0: look again, with those in ignore[] left out of sight: the undecided ones are
 * appended (room for VOS_CONFLICT_MAX more). -DER_AGAIN: a leader cannot be asked now. -DER_CSUM:
 * one is decided, but what is here of the index is damaged.
 */
struct vos_conflict;
struct vos_dtx_id;
int co_fn dtx_settle(struct dtx_svc *svc, struct cont_shard *cont,
		     const struct vos_conflict *conflict, struct vos_dtx_id *ignore,
		     uint32_t *ret_ignore_nr);

/* Wait until nothing at or below epoch is undecided here about an object (NULL: any): every intent
 * that old is committed or gone. Leaders must have been kept from committing there before, else
 * there is no end. -DER_AGAIN: not by until_ns (monotonic). For any object, a target that is behind
 * leaves out what it held before it was away: others decide that, and its turn may be far off. */
int co_fn dtx_settle_below(struct dtx_svc *svc, struct cont_shard *cont, const daos_obj_id_t *oid,
			   uint64_t epoch, uint64_t until_ns);

#endif
