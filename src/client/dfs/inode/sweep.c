/*
 * Finding the orphans of clients that have died.
 *
 * A sweep lists the orphan objects, of which a large pool has a thousand. Mounts therefore share
 * sweeps: the superblock has the time at which the last one began, and the mount that replaces this
 * time makes the next. A program without background jobs sweeps only a few objects, chosen at
 * random.
 */
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/hlc.h"
#include "client/dfs/core/superblock.h"
#include "client/dfs/inode/orphan.h"
#include "client/lib/losses.h"

enum {
	PAGE = 64,
	YOUNG_MS = 3000,  /* for this long an orphan is left to the mount that made it */
	AGAIN_MS = 30000, /* a mount that removes files wants another sweep after this */
	OBJECT_MS = 50,   /* two shared sweeps begin at least this far apart, for each object */
};

#define SWEEP_DKEY "sweep"
#define SWEEP_AKEY "t"

/* Which orphans a sweep frees: unused ones older than YOUNG_MS, all unused ones, or even those that
 * are open. */
enum reach { OLD_ONES, UNUSED_ONES, ALL };

struct sweep {
	dfs_t *dfs;
	enum reach reach;
	uint32_t next_idx, left_nr; /* the next orphan object, and how many are left */
	int rc;
};

struct page {
	const struct sweep *s;
	uint64_t older_to; /* as in struct dc_losses */
	uint32_t nr, next_idx;
	daos_key_desc_t kds[PAGE];
	bool there[PAGE];
	uint8_t inodes[PAGE][DFS_INODE_BYTES];
	char keys[PAGE * ORPHAN_KEY_BYTES];
};

static uint32_t
object_nr(const dfs_t *dfs)
{
	return max(dfs->orphan_object_nr, 1);
}

static uint64_t
age_ms(uint64_t wall_ns)
{
	return (uint64_t)llabs((int64_t)(dc_clock_ns(true) - wall_ns)) / MS_NS;
}

/* Free one orphan. After a loss of data, an older copy may have missed the rollback that gave the
 * file its name back, so only its inode is removed. If the file has no name, the checker finds its
 * array. The staged orphan of a migration also has a ticket, so orphan.c handles it. */
static int
orphan_sweep(const struct page *p, const struct dfs_entry *e)
{
	if (p->older_to != 0 && (e->flags & E_STAGED) == 0 &&
	    ns_of_time(e->ctime) <= hlc_to_ns(p->older_to))
		return orphan_forget(p->s->dfs, e->oid);
	return orphan_found(p->s->dfs, e, p->s->reach == ALL);
}

static int
page_worker(void *arg, uint32_t worker)
{
	struct page *p = arg;
	int rc = 0;

	while (p->next_idx < p->nr) {
		uint32_t i = p->next_idx++;
		struct dfs_entry e;

		/* The superblock also has the inode of the root. */
		if (!p->there[i] || entry_decode(p->inodes[i], &e) != 0 || !S_ISREG(e.mode))
			continue;
		if (p->s->reach == OLD_ONES && age_ms(ns_of_time(e.ctime)) < YOUNG_MS)
			orphans_add(p->s->dfs->orphans, e.oid, YOUNG_MS);
		else if (orphan_sweep(p, &e) != 0)
			rc = EIO;
	}
	return rc;
}

static int
pages_sweep(daos_handle_t oh, struct page *p)
{
	daos_anchor_t anchor = {0};
	d_iov_t iov, akey;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc = 0;

	d_iov_set(&akey, INODE_AKEY, strlen(INODE_AKEY));
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		p->nr = PAGE;
		p->next_idx = 0;
		d_iov_set(&iov, p->keys, sizeof(p->keys));
		rc = daos_der2errno(dc_obj_list_values(oh, &p->nr, p->kds, &sgl, &anchor, &akey,
						       DFS_INODE_BYTES, p->inodes, p->there));
		/* A loss may be accepted while the listing waits. */
		if (rc == 0 && p->nr > 0)
			rc = daos_der2errno(dc_losses_older_to(p->s->dfs->coh, &p->older_to));
		if (rc == 0 && p->nr > 0)
			rc = together(min(p->nr, ORPHANS_AT_ONCE), page_worker, p);
	}
	return rc;
}

static int
object_sweep(const struct sweep *s, uint32_t idx)
{
	struct page *p = malloc(sizeof(*p));
	daos_handle_t oh;
	int rc = p == NULL ? ENOMEM : object_open(s->dfs, orphan_object(s->dfs, idx), &oh);

	if (rc == 0) {
		p->s = s;
		rc = s->reach == OLD_ONES && dc_obj_is_down(oh) ? EAGAIN : pages_sweep(oh, p);
		daos_obj_close(oh, NULL);
	}
	free(p);
	return rc;
}

static int
sweep_worker(void *arg, uint32_t worker)
{
	struct sweep *s = arg;

	while (s->left_nr > 0) {
		int rc;

		s->left_nr--;
		rc = object_sweep(s, s->next_idx++ % object_nr(s->dfs));
		s->rc = s->rc != 0 ? s->rc : rc;
	}
	return 0;
}

static int
sweep(dfs_t *dfs, enum reach reach, uint32_t nr)
{
	struct sweep s = {
	    .dfs = dfs, .reach = reach, .next_idx = dc_random() % object_nr(dfs), .left_nr = nr};
	int rc = together(min(nr, ORPHANS_AT_ONCE), sweep_worker, &s);

	return rc != 0 ? rc : s.rc;
}

int
orphans_sweep(dfs_t *dfs, bool force)
{
	return sweep(dfs, force ? ALL : UNUSED_ONES, object_nr(dfs));
}

void
orphans_sweep_some(dfs_t *dfs)
{
	enum { FEW_NR = 8, SAMPLE_NR = 2 };

	sweep(dfs, OLD_ONES, object_nr(dfs) <= FEW_NR ? object_nr(dfs) : SAMPLE_NR);
}

int
dfs_sweep(dfs_t *dfs, bool *ret_waiting)
{
	int rc = dfs->amode == O_RDONLY ? 0 : orphans_sweep(dfs, false);

	*ret_waiting = orphans_retry(dfs) || rc != 0;
	return rc;
}

/* --- shared sweeps --- */

/* Try to claim the next shared sweep. 0: this mount sweeps. EALREADY: another has begun to. EAGAIN:
 * it is too early. */
static int
turn_take(dfs_t *dfs)
{
	uint64_t stored = 0, own, gap_ms = (uint64_t)object_nr(dfs) * OBJECT_MS, since_ms;
	daos_recx_t recx = {.rx_nr = sizeof(stored)};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t dkey, iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	if (mono_ns() < dfs->orphans->turn_ns)
		return EAGAIN;
	d_iov_set(&dkey, SWEEP_DKEY, strlen(SWEEP_DKEY));
	d_iov_set(&iod.iod_name, SWEEP_AKEY, strlen(SWEEP_AKEY));
	d_iov_set(&iov, &stored, sizeof(stored));
	rc = daos_obj_fetch(dfs->super_oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	since_ms = age_ms(le64toh(stored));
	if (le64toh(stored) >= dfs->orphans->wanted_ns && since_ms < gap_ms + AGAIN_MS)
		return EALREADY;
	if (since_ms < gap_ms) {
		dfs->orphans->turn_ns = mono_ns() + (gap_ms - since_ms) * MS_NS;
		return EAGAIN;
	}
	own = htole64(dc_clock_ns(true));
	d_iov_set(&iov, &own, sizeof(own));
	iod.iod_size = 1;
	rc = daos_der2errno(stored == 0
				? daos_obj_update(dfs->super_oh, DAOS_TX_NONE,
						  DAOS_COND_DKEY_INSERT, &dkey, 1, &iod, &sgl, NULL)
				: dc_obj_update_seen(dfs->super_oh, DAOS_COND_DKEY_UPDATE, &dkey, 1,
						     &iod, &sgl, &iod, &stored));
	if (rc == EEXIST || rc == ENOENT)
		return EALREADY;
	return no_room(rc) ? 0 : rc;
}

bool
dfs_orphans_tend(dfs_t *dfs)
{
	struct orphans *t = dfs->orphans;
	bool evicted = dc_cont_evicted(dfs->coh), again = !evicted && predecessors_close(dfs);
	uint64_t swept_ns = atomic_load(&t->swept_ns);
	int rc;

	if (dfs->amode == O_RDONLY || evicted)
		return again;
	if (t->wanted_ns == 0 && (swept_ns == 0 || mono_ns() - swept_ns > AGAIN_MS * MS_NS))
		t->wanted_ns = dc_clock_ns(true);
	if (t->wanted_ns != 0) {
		atomic_store(&t->swept_ns, mono_ns());
		rc = object_nr(dfs) > ORPHANS_AT_ONCE ? turn_take(dfs) : 0;
		if (rc == 0 && (rc = sweep(dfs, OLD_ONES, object_nr(dfs))) != 0)
			t->wanted_ns = dc_clock_ns(true);
		/* EIO: the object is lost. */
		if (rc == 0 || rc == EALREADY || rc == EIO)
			t->wanted_ns = 0;
	}
	return orphans_retry(dfs) || again || t->wanted_ns != 0 || atomic_load(&t->swept_ns) == 0;
}
