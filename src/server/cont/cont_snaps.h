/*
 * What the containers of one target must keep for snapshots: lists that the management service
 * told, and holds for snapshots that are being taken. Belongs to the target's xstream.
 */
#ifndef SERVER_CONT_SNAPS_H
#define SERVER_CONT_SNAPS_H

#include "base/hash.h"
#include "server/cont/cont_shard.h"

/* Take over the list of a container unless a newer one is known. Yields when the container is in
 * use here. -DER_NOMEM, or the store's errors. */
int co_fn cont_snaps_set(struct cont_tab *tab, const uuid_t pool, const uuid_t cont,
			 uint64_t version, const uint64_t *epochs, uint32_t nr);
/* Every list has come: from now on containers that are opened are set to what is known. */
int co_fn cont_snaps_complete(struct cont_tab *tab);

/* The epoch of the container's newest snapshot; 0: it has none. */
uint64_t cont_snaps_newest(const struct cont_shard *cont);
/* Has it ever had one? */
bool cont_snaps_ever(const struct cont_shard *cont);
/* Is there one at this epoch, or about to be? */
bool cont_snaps_has(const struct cont_shard *cont, uint64_t epoch);
/* The first epoch from this one on where there is one, or may be; UINT64_MAX: none. */
uint64_t cont_snaps_next(const struct cont_shard *cont, uint64_t epoch);
/* When the attempt that has a hold last sent a request (monotonic); 0: there is no hold. */
uint64_t cont_snaps_asked_ns(const struct cont_shard *cont);
/* May there be one that its store does not know yet? */
bool cont_snaps_unsure(const struct cont_shard *cont, const struct vos_cont *vos);

/* Keep all history from `from` on, durably, for the snapshot that attempt `id` is about. The
 * engine has a lease, and so knows all snapshots. */
int co_fn cont_snaps_hold(struct cont_tab *tab, const uuid_t pool, const uuid_t cont, uint64_t id,
			  uint64_t from);
/* The snapshot will be at epoch: no change comes at or below it any more. -DER_NONEXIST: there is
 * no hold of this attempt. */
int co_fn cont_snaps_close(struct cont_tab *tab, const uuid_t pool, const uuid_t cont, uint64_t id,
			   uint64_t epoch);
/* It will not be taken. */
int co_fn cont_snaps_release(struct cont_tab *tab, const uuid_t pool, const uuid_t cont,
			     uint64_t id);
/* End all holds that were asked for last before this moment (monotonic). */
int co_fn cont_snaps_expire(struct cont_tab *tab, uint64_t before_ns);

/* A transaction that only reads does so at epoch: what is there stays for it, for a while. True:
 * cont_snaps_view_age() is to be called every few seconds from now on, until that says false. */
bool co_fn cont_snaps_view(struct cont_shard *cont, uint64_t epoch);
bool co_fn cont_snaps_view_age(struct cont_shard *cont);
/* Space is running out: it is to be called at once. */
bool cont_snaps_view_pressed(const struct cont_shard *cont);

/* One slice of aggregation up to `below`, or as far as holds allow. */
int co_fn cont_snaps_aggregate(struct cont_shard *cont, struct vos_cont *vos, uint64_t below,
			       uint64_t budget_ns, bool *ret_more);
/* One slice of dropping what snapshots, holds and views have kept and need no longer. */
int co_fn cont_snaps_sweep(struct cont_shard *cont, struct vos_cont *vos, uint64_t budget_ns,
			   bool *ret_more);

/* --- for cont_shard.c --- */

/* Tell a VOS container that was just opened, and that nobody else has, what it must keep. */
int co_fn cont_snaps_apply(struct cont_tab *tab, const uuid_t pool, const uuid_t cont,
			   struct vos_cont *vos);
/* Forget one container of a pool, or (cont NULL) all. */
void cont_snaps_forget(struct cont_tab *tab, const uuid_t pool, const uint8_t *cont);
void cont_snaps_init(struct cont_tab *tab);
void cont_snaps_fini(struct cont_tab *tab);

/* The epoch of the container's newest change on this target, or 0. It is at most `since` if only
 * access times have changed after that. */
int co_fn cont_snaps_newest_change(struct cont_tab *tab, const uuid_t pool, const uuid_t cont,
				   uint64_t since, uint64_t *ret_epoch);

static inline uint64_t
cont_hash(const uuid_t pool, const uuid_t cont)
{
	uint64_t a, b;

	memcpy(&a, pool, sizeof(a));
	memcpy(&b, cont, sizeof(b));
	return hash_combine(a, b);
}

#endif
