/*
 * Erasure-coded objects on one target: the messages between members, and groups as the functions of
 * ec.h want them. Everything runs on the target's xstream.
 */
#ifndef SERVER_EC_SVC_H
#define SERVER_EC_SVC_H

#include "net/rpc/rpc.h"
#include "server/cont/cont_shard.h"
#include "server/dtx/dtx.h"
#include "server/ec/ec.h"

struct ec_svc {
	struct xs *xs;
	struct rpc_ep *ep;
	struct dtx_svc *dtx;
	struct ec_code *codes[EC_DATA_MAX + 1][EC_PARITY_MAX + 1]; /* made when first needed */
	uint64_t bytes_left; /* of memory for records that others ask for */
	struct co_waitq bytes_back;
	struct ec_stats stats;
	/* folding in the background (ec_note.c, ec_bg.c) */
	struct htable noted;
	uint32_t noted_max;
	struct list by_age;
	struct ec_noted *folding; /* taken out of these */
	uint64_t noted_bytes;     /* of all of them */
	uint32_t lacking_nr;      /* those with lost parity */
	uint64_t hurry_until_ns;
	struct co_waitq work;
	struct co_future ended;
	struct co_future scan_ended;       /* ec_scan.c */
	const struct pool_shard *scanning; /* NULL between scans */
	uint64_t rescan_ns; /* when stripes that found no room are tried again; 0: none did */
	bool started, stopping;
	uint32_t catching_nr; /* stripes and parts of values that are computed for ourselves */
	uint64_t client[2];   /* identity of the folds that this life of the target leads */
	uint64_t seq;
};

int ec_svc_init(struct ec_svc *svc, struct rpc_ep *ep, struct dtx_svc *dtx);
/* Folds no more; before the services end that it uses. */
void co_fn ec_svc_stop(struct ec_svc *svc);
/* When the endpoint is closed. */
void ec_svc_fini(struct ec_svc *svc);

/* A part of a stripe was written under this dkey, which is led here: there will be something to
 * fold. bytes: of the replicas that it left here, if known. */
void ec_note(struct ec_svc *svc, const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
	     const daos_key_t *dkey, uint64_t bytes);
/* Nothing at or below this epoch will come any more, and every target of the pool is up to date. If
 * nothing that old waits to be folded, later scans leave it out. */
void co_fn ec_scan_settled(struct ec_svc *svc, struct pool_shard *pool, uint64_t epoch);

/* A group, with what its callbacks need. Not to be moved. */
struct ec_bound {
	struct ec_group g;
	struct ec_svc *svc;
	struct cont_shard *cont;
	daos_obj_id_t oid;
	uint32_t first;               /* shard of member 0 */
	uint32_t target[EC_CELL_MAX]; /* of the members */
	uint32_t map_ver;
	uint32_t away;       /* mask: by that map */
	uint32_t copied;     /* mask: it resyncs, but counts as present for this dkey */
	uint32_t unpinned;   /* mask: in the present fold, these have nothing to release */
	uint64_t busy_bytes; /* of the replicas that ec_fold_dkey() has left until the dkey rests */
	bool moves;          /* a member moves, or the group is lost: nothing is folded */
	bool coming;         /* this target is only the future owner of the shard */
	uint8_t read_flags;  /* for each OPC_EC_READ of records */
	uint64_t deadline_ns; /* of what is asked of others */
};

/* By another map others may be asked: this attempt is over. */
static inline bool
ec_attempt_is_over(const struct ec_bound *b)
{
	return b->svc->stopping || cont_closing(b->cont) || b->cont->pool->map_ver != b->map_ver;
}

/* Are so many members away that a future owner can get its cells only from the present one? */
static inline bool
ec_needs_owner(const struct ec_bound *b)
{
	return b->coming && (b->away & 1u << b->g.me) == 0 &&
	       (uint32_t)__builtin_popcount(b->away) >= b->g.l.p;
}

/*
 * The group of a shard, which is here and keeps parity. The caller has entered the container and
 * stays as long as the group is used. -DER_INVAL: no such shard; -DER_AGAIN: no map, or not known
 * yet what the container is like; -DER_NONEXIST: nothing was ever written here.
 */
int co_fn ec_bind(struct ec_svc *svc, struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
		  uint64_t deadline_ns, struct ec_bound *ret_b);
/* The same for any member, also one that keeps data. */
int co_fn ec_bind_any(struct ec_svc *svc, struct cont_shard *cont, daos_obj_id_t oid,
		      uint32_t shard, uint64_t deadline_ns, struct ec_bound *ret_b);
/* The same for a shard that is fetched: beside a damaged one, or by its future owner. */
int co_fn ec_bind_fetching(struct ec_svc *svc, struct cont_shard *cont, const struct vos_oid *oid,
			   struct ec_bound *ret_b);
/* Tell a data member that a stripe has parity at epoch (see ec_local_release()). */
int co_fn ec_release(struct ec_bound *b, const struct ec_key *key, uint64_t stripe, uint32_t member,
		     uint64_t epoch, const uint64_t *needed, uint32_t needed_nr);

/* A data member has found something damaged that nobody reads any more: have the leader of the dkey
 * look whether it can let go of it. *ret_parity: the oldest parity of a snapshot that may refer to
 * that version; 0: none. */
int co_fn ec_look_again(struct ec_svc *svc, struct cont_shard *cont, const struct vos_damage *d,
			uint64_t deadline_ns, uint64_t *ret_parity);

/* --- ec_part.c: single values that are cut --- */

/*
 * What this member keeps of a single value of `whole` bytes that was written at epoch, computed
 * from the parts of others. -DER_NONEXIST: others have let go of it, so a newer one has taken its
 * place; -DER_DATA_LOSS: more of them are damaged or absent than the class bears; -DER_AGAIN.
 */
int co_fn ec_part_compute(struct ec_bound *b, const struct ec_key *key, uint64_t epoch,
			  uint32_t whole, uint8_t *buf);
/* The part of another member (ec_svc.c). */
int co_fn ec_part_ask(struct ec_bound *b, uint32_t member, const struct ec_key *key, uint64_t epoch,
		      uint32_t whole, uint8_t *buf);

/* --- ec_walk.c: what is led here --- */

/* What a function returns but 0 ends the walk over the object; -DER_CANCELED the whole walk. */
typedef int co_fn (*ec_dkey_fn)(struct ec_bound *b, const daos_key_t *dkey, void *arg);
typedef int co_fn (*ec_array_fn)(struct ec_bound *b, const struct ec_key *key, void *arg);
/* Call fn for each dkey of the container's erasure-coded objects that is led here, from that
 * object on. Those that have not changed after skip_to may be left out. */
int co_fn ec_each_led(struct ec_svc *svc, struct cont_shard *cont, daos_obj_id_t from,
		      uint64_t skip_to, ec_dkey_fn fn, void *arg);
/* ... for each akey of a dkey, also if it holds a single value. */
int co_fn ec_each_array(struct ec_bound *b, const daos_key_t *dkey, ec_array_fn fn, void *arg);

/* As dtx_svc.compute. */
int co_fn ec_catch(void *arg, struct cont_shard *cont, const struct vos_io *io,
		   const struct ec_extents *extents, bool had);

struct ec_msg;
/* Send a request to a member. The call has its opcode, and needs rpc_call_fini() after a success.
 */
int co_fn ec_send(struct ec_bound *b, uint32_t member, const struct ec_msg *m,
		  struct rpc_call *call);
/* One request to a member, whose reply has len bytes. */
int co_fn ec_call(struct ec_bound *b, uint32_t member, uint32_t opc, const struct ec_msg *m,
		  uint8_t *buf, uint64_t len);
/* Memory for the records of a request that is being served. */
void co_fn ec_bytes_get(struct ec_svc *svc, uint64_t bytes);
void ec_bytes_put(struct ec_svc *svc, uint64_t bytes);

/* --- ec_parity_rebuild.c --- */
/* As dtx_svc.encode. */
int co_fn ec_parity_rebuild(void *arg, struct cont_shard *cont, const struct vos_io *io);
void co_fn ec_pin_handle(struct rpc_in *in, void *arg);

/* --- ec_resync_aggregate.c --- */
/* As dtx_svc.copied. */
void co_fn ec_resync_aggregate_request(void *arg, struct cont_shard *cont,
				       const struct vos_oid *oid, const daos_key_t *dkey);
/* Aggregate the dkey on its leader, for such a request. */
int co_fn ec_resync_aggregate_serve(struct ec_svc *svc, struct cont_shard *cont,
				    const struct ec_msg *m, const struct rpc_in *in);

/* --- ec_forward.c --- */
/* The mask of the other members whose cells this future owner computes too. If there are any,
 * ret_targets has the future owners of all members. */
uint32_t ec_forward_members(const struct ec_bound *b, uint32_t *ret_targets);
/* Try to store a computed cell of the version that io describes on its future owner. */
void co_fn ec_forward_cell(const struct ec_bound *b, uint32_t member, uint32_t target_id,
			   const struct vos_io *io, const daos_recx_t *cell, uint8_t *data);
void co_fn ec_forward_handle(struct rpc_in *in, void *arg);

/* --- ec_invalidate.c --- */
/* Have the parity members store their cells of the version that io describes as lost. */
int co_fn ec_invalidate_parity(struct ec_bound *b, const struct vos_io *io, uint64_t stripe);
void co_fn ec_invalidate_handle(struct rpc_in *in, void *arg);

/* --- between ec_svc.c, ec_bg.c and ec_scan.c --- */
void co_fn ec_scan_run(struct ec_svc *svc);
/* Something of the pool was written, and could not be noted. */
void ec_scan_again(struct ec_svc *svc, struct pool_shard *pool);
/* A stripe was left for want of room. */
void ec_scan_later(struct ec_svc *svc);
/* Are changes of the dkey led here, by the map of the moment? */
bool ec_leads(const struct ec_bound *b, const daos_key_t *dkey);
struct ec_msg;
/* A data member still holds cells of a stripe for older parity, and they are damaged: perhaps it
 * was not told to let go of them. *ret_parity as in ec_look_again(). */
int co_fn ec_release_again(struct ec_svc *svc, struct cont_shard *cont, const struct ec_msg *m,
			   uint64_t deadline_ns, uint64_t *ret_parity);
/* Fold what is to be folded in it. written: lately, so that data members may hold older cells also
 * of stripes that stay as they are. rests: as ec_noted_rests() says. */
int co_fn ec_fold_dkey(struct ec_bound *b, const daos_key_t *dkey, bool written, bool rests);
struct ec_msg;
struct ec_msg ec_msg_of(const struct ec_bound *b, uint32_t member, const struct ec_key *key,
			const daos_recx_t *recx, uint64_t epoch);
int ec_admit(struct ec_svc *svc, const struct rpc_in *in, const struct ec_msg *m,
	     struct cont_shard **ret_cont);
/* Before a fence for a fold at this epoch: it is to hold after a restart too. -DER_AGAIN. */
int co_fn ec_fence_begin(struct ec_svc *svc, struct cont_shard *cont, uint64_t epoch);
int ec_bg_init(struct ec_svc *svc);
void ec_bg_fini(struct ec_svc *svc);

#endif
