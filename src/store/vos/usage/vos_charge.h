/*
 * Keeping the usage counters in step with a heap transaction. Private to VOS.
 *
 * Code that changes an object does so between vos_charge_begin() and vos_charge_end(). Code that
 * may change whether a dkey counts as an entry also calls vos_entry_counts() before and after.
 *
 * A project is a directory tree with its own usage (base/ids/usage.h). A stray is a shard that a
 * rebuild is copying to this target, and that does not count here yet. scm is the metadata tier,
 * and nvme the bulk tier.
 */
#ifndef STORE_VOS_CHARGE_H
#define STORE_VOS_CHARGE_H

#include "store/vos/usage/vos_usage.h"
#include "store/vos/vos_internal.h"

struct vos_charge {
	uint32_t project; /* 0: there is no project to charge */
	bool stray;
	int64_t scm, blk; /* the transaction's bytes and blocks before the change */
};

int vos_project_add(struct vos_tx *t, uint32_t project, int64_t scm, int64_t nvme, int64_t entries);

/* Tell whether this shard is a stray. Call this and the next two functions (vos_strays.c) only if
 * pool->strays is set. */
bool vos_strays_has(const struct vos_cont *cont, const struct vos_oid *oid);
/* Add to what the strays use. It takes effect if vos_strays_tx_end() reports a commit. */
void vos_strays_add(struct vos_cont *cont, uint32_t project, int64_t scm, int64_t nvme,
		    int64_t entries);
void vos_strays_tx_end(struct vos_pool *pool, bool committed);
/* Subtract what the strays use from an account's usage. */
void vos_strays_deduct(const struct vos_pool *pool, const uuid_t cont, uint32_t project,
		       struct vos_usage *usage);

static inline bool
vos_is_stray(const struct vos_tx *t, const struct vos_oid *oid)
{
	return t->pool->strays != NULL && vos_strays_has(t->cont, oid);
}

static inline struct vos_charge
vos_charge_now(const struct vos_tx *t, uint32_t project, bool stray)
{
	return (struct vos_charge){
	    .project = project,
	    .stray = stray,
	    .scm = heap_tx_net_bytes(t->tx) - t->shared_bytes,
	    .blk = t->pool->space == NULL ? 0 : space_tx_net_blk(t->pool->space),
	};
}

static inline struct vos_charge
vos_charge_begin(const struct vos_tx *t, const struct vos_oid *oid)
{
	uint32_t project = t->cont->df->usage != 0 ? project_of(oid->id) : 0;
	bool stray = vos_is_stray(t, oid);

	return project != 0 || stray ? vos_charge_now(t, project, stray) : (struct vos_charge){0};
}

/* Charge the space that a change has used since `begin`. rc is the result of the change, and is
 * returned unless charging fails. */
static inline int
vos_charge_end(struct vos_tx *t, const struct vos_charge *begin, int rc)
{
	struct vos_charge end;
	int64_t scm, nvme;
	int rc2;

	if ((begin->project == 0 && !begin->stray) || rc < 0)
		return rc;
	end = vos_charge_now(t, begin->project, begin->stray);
	scm = end.scm - begin->scm;
	nvme = (end.blk - begin->blk) * SPACE_BLOCK;
	if (begin->stray)
		vos_strays_add(t->cont, begin->project, scm, nvme, 0);
	rc2 = begin->project != 0 ? vos_project_add(t, begin->project, scm, nvme, 0) : 0;
	return rc2 != 0 ? rc2 : rc;
}

/* Do the shard's dkeys count as directory entries? Not in the highest shard number, which holds the
 * set of used groups. */
static inline bool
vos_has_entries(const struct vos_cont_df *df, const struct vos_oid *oid)
{
	return df->usage != 0 && usage_is_directory(oid->id) && oid->shard != UINT32_MAX;
}

/* Tell whether the shard's entries count for the whole container. Stand-ins, which only count a
 * file for its user's quota, do not, except in an older count. */
static inline bool
vos_counts_for_container(const struct vos_usage_df *df, const struct vos_oid *oid)
{
	return !df->omits_stand_ins || !usage_is_stand_ins(oid->id);
}

/* Return what one replica of an entry counts, so that all replicas add up to ENTRY_UNIT. */
static inline int64_t
vos_entry_weight(const struct vos_oid *oid)
{
	uint32_t nr = usage_replica_nr(oid->id);

	return nr == 0 ? 0 : ENTRY_UNIT / nr;
}

/*
 * Results of vos_entry_counts() and vos_entry_find(), which tell whether a dkey counts as a
 * directory entry. The first takes the dkey's offset, or 0 if there is none. Both can also return
 * an error.
 *
 * A dkey counts if it holds something that is newer than its own punches. A punch of the object is
 * ignored, because its effect on many dkeys cannot be counted at once. They stop counting when they
 * are dropped.
 */
enum {
	VOS_ENTRY_NO,
	VOS_ENTRY_YES,     /* and no update can change that */
	VOS_ENTRY_BY_ORDER /* yes, but it was punched at the epoch of its newest update */
};
int vos_entry_counts(struct heap *heap, uint64_t dkey);
int vos_entry_find(struct vos_cont *cont, const struct vos_oid *oid, const struct vos_key *name);
/* Update the count of entries. was and is are the results of vos_entry_counts() before and after
 * the change. If one of them is an error, that is returned. */
int vos_entry_changed(struct vos_tx *t, const struct vos_oid *oid, const struct vos_key *name,
		      int was, int is);
/* If the transaction has committed, report its entries to the callback of vos_entries_watch(). */
void vos_entries_tx_end(const struct vos_tx *t, bool committed);
/* Start the count over, because it cannot be trusted any more. */
int vos_entries_forget(struct vos_tx *t, const struct vos_oid *oid);

/* Create and destroy a container's usage record. Repeat vos_usage_destroy() until *ret_done is
 * true. */
int vos_usage_create(struct vos_tx *t, uint64_t cont_off, bool empty);
int vos_usage_destroy(struct vos_tx *t, bool *ret_done);

static inline struct btree
vos_project_tree(struct heap *heap, uint64_t usage_off)
{
	return btree_at(heap, usage_off + offsetof(struct vos_usage_df, projects));
}

/* Note an account for vos_usage_changes(). A note of a transaction that aborts is harmless. */
void vos_usage_note(struct vos_cont *cont, uint32_t project);
void vos_usage_note_all(struct vos_pool *pool);

#endif
