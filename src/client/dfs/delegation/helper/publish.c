/*
 * Publishing the mount's cached entries and its leases: copying them into the memory that it shares
 * with its helpers (README.md, ../../core/helper_memory.h).
 */
#include "client/dfs/atime/atime.h"
#include "client/dfs/delegation/table.h"
#include "client/dfs/core/superblock.h"
#include "client/dfs/delegation/helper/helper.h"
#include "client/dfs/delegation/helper/hooks.h"

enum {
	CLOCK_LAG_MS = 20, /* helpers read a coarse clock */
	/* Leases are rounded down to this, so that few renewals write to memory that all helpers
	 * read. */
	LEASE_GRAIN_MS = 64,
};

static uint64_t
lease_of(const struct cached *c)
{
	return shared_key_of(c->oid, "").index;
}

void
lease_publish(struct delegs *r, const struct cached *c, uint64_t until_ns)
{
	_Atomic uint64_t *word;
	uint64_t lease, value = 0;

	if (r->shared == NULL || deleg_is_home(c->oid))
		return;
	lease = lease_of(c);
	word = &r->shared->leases[lease % SHARED_LEASE_NR];
	if (until_ns != 0) {
		const uint32_t ms =
		    min(until_ns / MS_NS, mono_ns() / MS_NS + SHARED_LEASE_MS) - CLOCK_LAG_MS;

		value = lease >> 32 << 32 | (ms - ms % LEASE_GRAIN_MS);
	}
	if (*word != value)
		*word = value;
}

bool
lease_is_published(const struct delegs *r, const struct cached *c)
{
	const uint64_t lease = lease_of(c);

	return r->shared != NULL && r->shared->leases[lease % SHARED_LEASE_NR] >> 32 == lease >> 32;
}

/* Fill the attributes that helpers may use. Returns false if stat() needs more than the entry. */
static bool
attrs_get(const dfs_t *dfs, const struct dfs_entry *e, struct shared_attrs *attrs)
{
	uint64_t atime_ms;
	struct stat st;

	*attrs = (struct shared_attrs){.oid = e->oid, .serial = e->serial, .mode = e->mode};
	if (S_ISDIR(e->mode))
		return true;
	if (!S_ISREG(e->mode) || (e->flags & (E_SMALL | E_LINK | E_DELAYED)) != E_SMALL ||
	    (atime_ms = atime_lasts_ms(dfs, e)) == 0)
		return false;
	entry_to_stat(dfs, e, NULL, &st);
	attrs->uid = st.st_uid;
	attrs->gid = st.st_gid;
	attrs->size = st.st_size;
	attrs->block_bytes = st.st_blksize;
	attrs->atime_until_s = (mono_ns() / MS_NS + atime_ms) / 1000;
	attrs->atime = st.st_atim;
	attrs->mtime = st.st_mtim;
	attrs->ctime = st.st_ctim;
	return true;
}

void
item_publish(struct delegs *r, struct item *item, daos_obj_id_t dir)
{
	struct shared_attrs attrs;
	struct shared_name *name;
	struct shared_key key;
	uint64_t atime;
	uint32_t seq;

	if (r->shared == NULL || item->state != ITEM_PRESENT || item->busy_nr > 0 ||
	    (deleg_is_part(item->of->oid) && !S_ISDIR(item->e.mode)) || !deleg_possible(dir) ||
	    !slot_is_coverable(dir, item->name) || !attrs_get(r->dfs, &item->e, &attrs))
		return;
	atime = (uint64_t)attrs.atime.tv_sec << 32 | attrs.atime_until_s;
	if (item->shared_seq != 0 && item->shared_atime == atime &&
	    r->shared->names[item->shared_idx].seq == item->shared_seq)
		return;
	key = shared_key_of(dir, item->name);
	name = &r->shared->names[key.index % SHARED_NAME_NR];
	seq = name->seq;
	if (seq % SEQ_STEP == SEQ_WRITING ||
	    !atomic_compare_exchange_strong(&name->seq, &seq,
					    seq - seq % SEQ_STEP + SEQ_STEP + SEQ_WRITING))
		return;
	/* A reader that sees any of the new fields must also see the changed sequence. */
	atomic_thread_fence(memory_order_release);
	name->lease = lease_of(item->of);
	name->key = key;
	name->attrs = attrs;
	item->shared_idx = key.index % SHARED_NAME_NR;
	item->shared_atime = atime;
	item->shared_seq = ++name->seq;
}

/* The exchange fails if another item has replaced the copy meanwhile. */
void
item_withdraw(struct delegs *r, struct item *item)
{
	uint32_t seq = item->shared_seq;

	if (seq != 0)
		atomic_compare_exchange_strong(&r->shared->names[item->shared_idx].seq, &seq,
					       seq - SEQ_VALID + SEQ_STEP);
	item->shared_seq = 0;
}

bool
dfs_dir_prove(dfs_obj_t *dir, dfs_obj_t *parent, const char *name, struct shared_proof *ret_proof)
{
	const dfs_t *dfs = dir->dfs;
	const struct shared_key key = parent != NULL ? shared_key_of(parent->oid, name)
						     : shared_key_of(dfs->super_oid, ROOT_NAME);
	struct shared_attrs attrs;

	return dfs_obj_trust(dir, false, &(struct dfs_trust){0}) && dfs->delegs->shared != NULL &&
	       shared_name_read(dfs->delegs->shared, key, mono_ns() / MS_NS, &attrs, ret_proof) &&
	       same_oid(attrs.oid, dir->oid) && attrs.serial == inode_entry(dir->inode).serial;
}

void
dfs_accessed(dfs_obj_t *obj, int flags)
{
	const struct delegs *r = obj->dfs->delegs;
	struct dfs_known known;

	dfs_obj_known(obj, &known);
	if (known.gone)
		return;
	atime_note(obj->dfs, &known.e, flags);
	/* This publishes the file again, with its new access time. */
	if ((flags & O_ACCMODE) != O_WRONLY && r != NULL && r->shared != NULL)
		(void)dfs_obj_trust(obj, false, &(struct dfs_trust){0});
}
