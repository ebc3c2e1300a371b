/*
 * Orphans: files that have lost their last name and are not freed yet.
 *
 * The transaction that removes the name moves the inode to one of the container's orphan objects.
 * The mount that did so remembers the file. When that has no users, the mount punches its array,
 * and the inode last. A client that dies in between leaks nothing, because a sweep (sweep.c) finds
 * the inode.
 *
 * A rollback may give the file its name back meanwhile. It removes the inode from the orphan
 * object, ends all sessions, and only then restores the array. A mount therefore punches under a
 * session that it already had when it last saw the orphan. Without its agent it gets no session,
 * and punches in a transaction that reads the orphan. A mount "has a timer" if it runs background
 * jobs all the time, as that of dfuse does. A program without one punches before its call returns,
 * because its jobs stand still until its next call.
 *
 * A mount with a timer frees small orphans in batches. One request asks the group that keeps their
 * delegations whether they are open, and one transaction removes all their inodes from an orphan
 * object.
 */
#include "client/dfs/inode/orphan.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/hash.h"
#include "base/hlc.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/core/superblock.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/inode/short.h"
#include "client/lib/losses.h"

enum { REMEMBERED_MAX = 65536 }; /* further orphans are left to a sweep */

enum { BATCH_NR = 64, GATHER_MS = 250, GATHER_STEP_MS = 25 };

/* The state of freeing one orphan. It may outlive its mount. */
struct freeing {
	daos_handle_t coh;
	daos_obj_id_t oid, super;
	struct dfs_inode *inode;      /* counted; NULL: the mount's own users do not matter */
	struct dfs_entry e;           /* its inode, once that is known */
	daos_obj_id_t home;           /* the orphan object that has its inode; nil: none */
	daos_obj_id_t side;           /* nil: it has no side object */
	struct dc_deleg_call at_home; /* the FREE request, which asks whether the file is open */
	uint64_t session; /* a session that began before the orphan was last seen, or 0 */
	daos_handle_t th; /* the transaction, if there is no session */
	bool deferred;    /* the call that removed the file has returned */
	bool ask;         /* ask the servers whether it has users */
	bool read;        /* read its inode first: it may have to stay, or be freed already */
	bool delayed;     /* its inode may not be stored yet */
};

struct orphan {
	struct hnode node;
	struct list link;    /* in waiting; else somebody is working on it, and has a reference */
	struct orphan *next; /* in queued */
	struct orphans *owner;
	struct freeing f;
	uint64_t due_ns;
};

/* --- freeing one --- */

/* Punch a dkey, or with key NULL the whole object. */
static int
punch(daos_handle_t coh, daos_handle_t th, daos_obj_id_t oid, const char *key)
{
	daos_handle_t oh;
	daos_key_t dkey;
	int rc = daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL);

	if (rc != 0)
		return rc;
	if (key != NULL) {
		d_iov_set(&dkey, (void *)key, strlen(key));
		rc = daos_obj_punch_dkeys(oh, th, DAOS_COND_PUNCH, 1, &dkey, NULL);
	} else if (daos_handle_is_valid(th) ||
		   (daos_obj_id2type(oid) == DAOS_OT_ARRAY_BYTE &&
		    (oid.hi >> OID_FMT_META_SHIFT & OID_FMT_META_MAX) == 1)) {
		/* With the condition, the leader would announce a truncation. */
		rc = daos_obj_punch(oh, th, 0, NULL);
	} else {
		/* With the condition, groups that hold nothing write nothing. A lost group refuses
		 * it. */
		rc = daos_obj_punch(oh, DAOS_TX_NONE, DAOS_COND_PUNCH, NULL);
		if (rc == -DER_DATA_LOSS)
			rc = daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL);
	}
	daos_obj_close(oh, NULL);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/* Is the orphan "fresh": an old array that a migration still keeps for its readers? The ctime is by
 * another node's clock. */
static bool
orphan_is_fresh(const struct dfs_entry *e)
{
	int64_t age_ns = (int64_t)(dc_clock_ns(true) - ns_of_time(e->ctime));

	return (e->flags & E_WATCHED) != 0 && (uint64_t)llabs(age_ns) < DFS_WATCHED_MS * MS_NS;
}

static int
place_unused(const struct freeing *f, struct dc_deleg_call call)
{
	int rc = dc_deleg_call(f->coh, &call);

	/* A group that is absent may come back with its delegations, unless it is lost. */
	if (rc == -DER_NONEXIST)
		return 0;
	return rc == 0 && (call.flags & DELEG_OPENED) != 0 ? EBUSY : daos_der2errno(rc);
}

/* Return EBUSY if another mount has the file open. `opened` names the entry that the file has left.
 * A holder moves its delegation from there to the home, so the home is asked last. */
static int
unused(const struct freeing *f, const struct value *opened)
{
	struct dc_deleg_call call = {
	    .op = DELEG_FREE, .user = f->at_home.user, .tag = file_tag(f->oid)};
	char name[DFS_MAX_NAME + 1] = "";
	uint64_t id[2];
	int rc = 0;

	if (opened != NULL && opened->len > sizeof(id)) {
		memcpy(id, opened->buf, sizeof(id));
		memcpy(name, (char *)opened->buf + sizeof(id), opened->len - sizeof(id));
		call.oid = (daos_obj_id_t){.lo = le64toh(id[0]), .hi = le64toh(id[1])};
		call.name = name;
		rc = place_unused(f, call);
		if (rc == EINVAL && dir_group_nr(call.oid) > 1) /* a clone lacks that extension */
			rc = 0;
	}
	return rc == 0 ? place_unused(f, f->at_home) : rc;
}

/* Read the orphan's inode into f->e. ENOENT: the file is no orphan. EBUSY: it is fresh, or open in
 * this mount. */
static int
inode_check(struct freeing *f, struct entry_more *more)
{
	char key[ORPHAN_KEY_BYTES];
	struct slot s = {.key = orphan_key(f->oid, key)};
	int rc = daos_der2errno(daos_obj_open(f->coh, f->home, DAOS_OO_RO, &s.oh, NULL));

	if (rc != 0)
		return rc;
	rc = entry_fetch(s, f->th, more, &f->e);
	daos_obj_close(s.oh, NULL);
	if (rc != 0)
		return rc;
	return orphan_is_fresh(&f->e) || (f->inode != NULL && !opens_exclude(f->inode)) ? EBUSY : 0;
}

/* Clear E_LINKABLE, so that an O_TMPFILE file can no longer get a name. It may have got one, and
 * been closed, since its inode was read. A full pool refuses the update, and the link too. ENOENT:
 * it is no orphan. */
static int
link_forbid(struct freeing *f)
{
	char key[ORPHAN_KEY_BYTES];
	struct slot s = {.key = orphan_key(f->oid, key)};
	struct dfs_entry old;
	int rc = daos_der2errno(daos_obj_open(f->coh, f->home, DAOS_OO_RW, &s.oh, NULL));

	if (rc != 0)
		return rc;
	rc = entry_fetch(s, DAOS_TX_NONE, NULL, &old);
	if (rc == 0) {
		f->e = old;
		f->e.flags &= ~E_LINKABLE;
		entry_advance(&f->e);
		rc = entry_store_over(s, DAOS_TX_NONE, &old, &f->e, NULL);
	}
	daos_obj_close(s.oh, NULL);
	return no_room(rc) ? inode_check(f, NULL) : rc;
}

/* Check that nobody uses the orphan, and that nobody can any more. EBUSY: it is in use. ENOENT: the
 * file is no orphan. */
static int
may_free(struct freeing *f)
{
	uint8_t place[OPENED_BYTES];
	struct entry_more more = {.value_nr = 1, .values = {{OPENED_AKEY, place, sizeof(place)}}};
	int rc = f->read ? inode_check(f, &more) : 0;

	if (rc == 0 && f->ask)
		rc = unused(f, f->read ? more.values : NULL);
	if (rc == 0 && (f->e.flags & E_LINKABLE) != 0)
		return link_forbid(f);
	if (rc != 0 || (f->e.flags & E_STAGED) == 0)
		return rc;
	/* Without its ticket the migration cannot take the array, but it may just have done so. */
	rc = ticket_revoke(f->coh, side_oid(f->super, entry_array(&f->e)), &f->e);
	return rc == 0 || rc == ENOENT ? inode_check(f, NULL) : rc;
}

/* Punch the new array of a migration that was given up. After a loss of data, an older copy of the
 * orphan may have missed the exchange that gave its array to the file. The array then stays, and
 * the checker finds it if no file has it. */
static int
staged_punch(const struct freeing *f)
{
	uint64_t older_to;
	int rc = dc_losses_older_to(f->coh, &older_to);

	if (rc != 0 || (older_to != 0 && ns_of_time(f->e.ctime) <= hlc_to_ns(older_to)))
		return rc;
	return punch(f->coh, f->th, f->oid, NULL);
}

static int
array_punch(const struct freeing *f)
{
	const bool other = (f->e.flags & E_MIGRATED) != 0;
	const daos_obj_id_t array = other ? entry_array(&f->e) : f->oid;
	int rc = punch(f->coh, f->th, array, NULL);

	return rc == 0 && other ? punch(f->coh, f->th, side_oid(f->super, array), OWNER_DKEY) : rc;
}

static int
objects_punch(void *freeing)
{
	const struct freeing *f = freeing;
	int rc = (f->e.flags & E_STAGED) != 0 ? staged_punch(f) : array_punch(f);

	return rc == 0 && !daos_obj_id_is_nil(f->side) ? punch(f->coh, f->th, f->side, NULL) : rc;
}

static int
punch_in_tx(struct freeing *f)
{
	int rc =
	    daos_der2errno(daos_tx_open(f->coh, &f->th, DC_TF_NO_HISTORY | DC_TF_NO_WAIT, NULL));

	if (rc != 0)
		return rc;
	rc =
	    inode_check(f, NULL) ?: daos_der2errno(objects_punch(f) ?: daos_tx_commit(f->th, NULL));
	daos_tx_close(f->th, NULL);
	f->th = DAOS_TX_NONE;
	return rc;
}

/* Punch the orphan's objects in a way that a rollback stops. A rollback may have ended the former
 * session, so with a new one it checks the inode again. ENOENT: the file is no orphan. */
static int
punch_guarded(struct freeing *f)
{
	const uint64_t former = f->session;
	int rc = 0;

	if (f->deferred && dc_session_get(f->coh, &f->session) != 0)
		return punch_in_tx(f);
	if (f->session != former)
		rc = inode_check(f, NULL);
	if (rc != 0)
		return rc;
	return daos_der2errno(f->session != 0 ? dc_session_run(f->session, objects_punch, f)
					      : objects_punch(f));
}

/* Free the orphan's data if it is unused. *ret_left tells whether its inode remains to be
 * removed. */
static int
data_free(struct freeing *f, bool *ret_left)
{
	int rc = may_free(f) ?: punch_guarded(f);

	*ret_left = rc == 0 && !daos_obj_id_is_nil(f->home);
	return rc == ENOENT && !f->delayed ? 0 : rc;
}

static int
inode_remove(const struct freeing *f)
{
	char key[ORPHAN_KEY_BYTES];

	return daos_der2errno(punch(f->coh, f->th, f->home, orphan_key(f->oid, key)));
}

static int
free_now(struct freeing *f)
{
	bool left;
	int rc = data_free(f, &left);

	return left ? inode_remove(f) : rc;
}

static struct freeing
freeing_of(dfs_t *dfs, daos_obj_id_t oid)
{
	struct freeing f = {.coh = dfs->coh,
			    .oid = oid,
			    .super = dfs->super_oid,
			    .home = orphan_home(dfs, oid),
			    .at_home = home_call(dfs, oid, DELEG_FREE),
			    .ask = true};

	/* Until its removal is stored, the file has a name on the servers. */
	f.read = f.delayed = delegs_is_delayed(dfs, f.home);
	return f;
}

static bool
has_timer(const dfs_t *dfs)
{
	return dfs->serves || dfs->delegs != NULL;
}

static int
drop_job(void *arg)
{
	free_now(arg);
	free(arg);
	return 0;
}

void
objects_drop(dfs_t *dfs, const struct dfs_entry *e)
{
	struct freeing f = {.coh = dfs->coh, .oid = e->oid, .super = dfs->super_oid, .e = *e};
	struct freeing *copy = has_timer(dfs) ? malloc(sizeof(f)) : NULL;

	if ((e->flags & E_SIDE) != 0)
		f.side = side_oid(dfs->super_oid, e->oid);
	if (has_timer(dfs)) /* a full pool needs the room even if there is no session */
		(void)dc_session_get(dfs->coh, &f.session);
	if (copy != NULL)
		later_run(drop_job, memcpy(copy, &f, sizeof(f)));
	else
		free_now(&f);
}

bool
orphan_home_is_lost(dfs_t *dfs, daos_obj_id_t oid)
{
	struct freeing f = freeing_of(dfs, oid);

	return dfs->orphan_object_nr > 0 && inode_check(&f, NULL) == EIO;
}

int
file_unused(dfs_t *dfs, struct slot s, const struct dfs_entry *e)
{
	const struct freeing f = freeing_of(dfs, e->oid);
	uint8_t place[OPENED_BYTES];
	struct entry_more more = {.value_nr = 1, .values = {{OPENED_AKEY, place, sizeof(place)}}};
	struct dfs_entry now;
	int rc;

	if ((e->flags & E_OPENED) == 0)
		return unused(&f, NULL);
	rc = entry_fetch(s, DAOS_TX_NONE, &more, &now);
	if (rc != 0)
		return rc;
	return same_oid(now.oid, e->oid) ? unused(&f, more.values) : ENOENT;
}

int
orphan_free(dfs_t *dfs, daos_obj_id_t oid)
{
	struct freeing f = freeing_of(dfs, oid);

	f.read = true;
	f.ask = false;
	return free_now(&f);
}

int
orphan_forget(dfs_t *dfs, daos_obj_id_t oid)
{
	const struct freeing f = freeing_of(dfs, oid);

	return inode_remove(&f);
}

int
array_free(dfs_t *dfs, daos_obj_id_t array)
{
	return daos_der2errno(punch(dfs->coh, DAOS_TX_NONE, array, NULL));
}

/* --- the orphans of a mount --- */

struct orphans *
orphans_create(void)
{
	struct orphans *t = calloc(1, sizeof(*t));

	if (t == NULL)
		return NULL;
	t->refs = 1;
	htable_init(&t->all);
	list_init(&t->waiting);
	for (uint32_t i = 0; i < THREAD_SHARD_NR; i++)
		list_init(&t->closings[i].list);
	return t;
}

void
orphans_put(struct orphans *t)
{
	struct list *pos, *next;

	if (--t->refs != 0)
		return;
	list_for_each_safe (pos, next, &t->waiting)
		free(list_entry(pos, struct orphan, link));
	closings_free(t);
	htable_fini(&t->all);
	free(t);
}

static struct orphan *
orphan_get_locked(struct orphans *t, daos_obj_id_t oid)
{
	uint64_t hash = hash_combine(oid.lo, oid.hi);
	struct orphan *o;

	for (struct hnode *n = htable_first(&t->all, hash); n != NULL; n = htable_next(n))
		if (same_oid(container_of(n, struct orphan, node)->f.oid, oid))
			return container_of(n, struct orphan, node);
	o = htable_nr(&t->all) < REMEMBERED_MAX ? malloc(sizeof(*o)) : NULL;
	if (o == NULL) {
		atomic_store(&t->swept_ns, 0);
		return NULL;
	}
	*o = (struct orphan){.owner = t, .f.oid = oid};
	htable_insert(&t->all, &o->node, hash);
	list_push_back(&t->waiting, &o->link);
	return o;
}

/* Begin to work on an orphan. NULL: somebody else does, or a sweep will. */
static struct orphan *
orphan_begin(dfs_t *dfs, daos_obj_id_t oid)
{
	struct freeing f = freeing_of(dfs, oid);
	struct orphan *o;

	if (inode_get(dfs, oid, S_IFREG, &f.inode) != 0)
		return NULL;
	dfs_lock(DFS_LOCK_MOUNTS);
	o = orphan_get_locked(dfs->orphans, oid);
	if (o != NULL && list_empty(&o->link))
		o = NULL;
	if (o != NULL) {
		list_del(&o->link);
		o->owner->refs++;
		o->f = f;
		o->f.deferred = true;
		o->f.session = o->owner->session;
	}
	dfs_unlock(DFS_LOCK_MOUNTS);
	if (o == NULL)
		inode_put(dfs, f.inode);
	return o;
}

static void
orphan_end(struct orphan *o, bool freed)
{
	struct orphans *t = o->owner;

	inode_put(o->f.inode->dfs, o->f.inode);
	dfs_lock(DFS_LOCK_MOUNTS);
	t->session = o->f.session ?: t->session;
	if (freed)
		htable_remove(&t->all, &o->node);
	else
		list_push_back(&t->waiting, &o->link);
	dfs_unlock(DFS_LOCK_MOUNTS);
	if (freed)
		free(o);
	orphans_put(t);
}

static int
free_job(void *arg)
{
	struct orphan *o = arg;

	orphan_end(o, free_now(&o->f) == 0);
	return 0;
}

static int
forget_job(void *arg)
{
	struct orphan *o = arg;

	orphan_end(o, inode_remove(&o->f) == 0);
	return 0;
}

/* The mount may have freed the file since it last saw the inode. */
static void
free_if_unused(dfs_t *dfs, daos_obj_id_t oid)
{
	struct orphan *o = orphan_begin(dfs, oid);

	if (o == NULL)
		return;
	o->f.read = true;
	orphan_end(o, !file_has_users(dfs, oid) && free_now(&o->f) == 0);
}

/* --- batches --- */

struct batch {
	uint32_t nr, next;
	struct orphan *v[BATCH_NR];
	bool asked[BATCH_NR], left[BATCH_NR], freed[BATCH_NR];
};

static bool
asks_only_home(const struct freeing *f, daos_obj_id_t home)
{
	return f->ask && !f->read && same_oid(f->at_home.oid, home);
}

/* Read the inodes of the batch. An orphan that was never open at its entry can then join the one
 * request to its home. */
static int
read_worker(void *arg, uint32_t worker)
{
	struct batch *b = arg;

	while (b->next < b->nr) {
		struct freeing *f = &b->v[b->next++]->f;
		uint8_t place[OPENED_BYTES];
		struct entry_more more = {.value_nr = 1,
					  .values = {{OPENED_AKEY, place, sizeof(place)}}};

		if (f->read && inode_check(f, &more) == 0 && more.values->len == 0)
			f->read = false;
	}
	return 0;
}

/* One request asks about all files of a home. Those that it finds in use are asked about alone. */
static int
home_worker(void *arg, uint32_t worker)
{
	struct batch *b = arg;

	while (b->next < b->nr) {
		const uint32_t first = b->next++;
		struct dc_deleg_call call = b->v[first]->f.at_home;

		for (uint32_t i = first; i < b->nr; i++) {
			if (!b->asked[i] && asks_only_home(&b->v[i]->f, call.oid)) {
				b->asked[i] = true;
				call.files |= 1ULL << b->v[i]->f.at_home.key;
			}
		}
		if (call.files == 0 || dc_deleg_call(b->v[first]->f.coh, &call) != 0)
			continue;
		for (uint32_t i = first; i < b->nr; i++)
			if (asks_only_home(&b->v[i]->f, call.oid))
				b->v[i]->f.ask = (call.files >> b->v[i]->f.at_home.key & 1) == 0;
	}
	return 0;
}

static int
data_worker(void *arg, uint32_t worker)
{
	struct batch *b = arg;

	while (b->next < b->nr) {
		uint32_t i = b->next++;

		b->freed[i] = data_free(&b->v[i]->f, &b->left[i]) == 0 && !b->left[i];
	}
	return 0;
}

/* Remove the inodes with these indexes, which are in one object, in one transaction. After a
 * failure the caller punches them one by one: a pool that is full of orphans may have room only for
 * single punches. */
static int
inodes_remove(const struct batch *b, const uint32_t *idx, uint32_t nr)
{
	const struct freeing *f = &b->v[idx[0]]->f;
	char key[ORPHAN_KEY_BYTES];
	struct slot s = {.key = key};
	daos_handle_t th;
	int rc = daos_der2errno(daos_obj_open(f->coh, f->home, DAOS_OO_RW, &s.oh, NULL));

	if (rc != 0)
		return rc;
	rc = daos_der2errno(daos_tx_open(f->coh, &th, DC_TF_NO_HISTORY | DC_TF_NO_WAIT, NULL));
	if (rc == 0) {
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			orphan_key(b->v[idx[i]]->f.oid, key);
			rc = entry_punch(s, th, NULL);
		}
		if (rc == 0)
			rc = daos_der2errno(daos_tx_commit(th, NULL));
		daos_tx_close(th, NULL);
	}
	daos_obj_close(s.oh, NULL);
	return rc;
}

static int
inode_worker(void *arg, uint32_t worker)
{
	struct batch *b = arg;

	while (b->next < b->nr) {
		uint32_t first = b->next++, idx[BATCH_NR], nr = 0;
		bool removed;

		for (uint32_t i = first; i < b->nr; i++) {
			if (b->left[i] && same_oid(b->v[i]->f.home, b->v[first]->f.home)) {
				b->left[i] = false;
				idx[nr++] = i;
			}
		}
		removed = nr > 1 && inodes_remove(b, idx, nr) == 0;
		for (uint32_t i = 0; i < nr; i++)
			b->freed[idx[i]] = removed || inode_remove(&b->v[idx[i]]->f) == 0;
	}
	return 0;
}

/* Free some of the queued orphans. Returns how many it has tried. */
static uint32_t
batch_free(struct orphans *t)
{
	struct batch b = {0};

	dfs_lock(DFS_LOCK_MOUNTS);
	for (; t->queued != NULL && b.nr < BATCH_NR; t->queued = t->queued->next)
		b.v[b.nr++] = t->queued;
	t->queued_nr -= b.nr;
	dfs_unlock(DFS_LOCK_MOUNTS);
	if (b.nr == 0)
		return 0;
	together(min(b.nr, ORPHANS_AT_ONCE), read_worker, &b);
	b.next = 0;
	together(min(b.nr, ORPHANS_AT_ONCE), home_worker, &b);
	b.next = 0;
	together(min(b.nr, ORPHANS_AT_ONCE), data_worker, &b);
	b.next = 0;
	together(min(b.nr, ORPHANS_AT_ONCE), inode_worker, &b);
	for (uint32_t i = 0; i < b.nr; i++)
		orphan_end(b.v[i], b.freed[i]);
	return b.nr;
}

/* Returns how many are queued. */
static uint32_t
enqueue(struct orphan *o)
{
	struct orphans *t = o->owner;
	uint32_t nr;

	dfs_lock(DFS_LOCK_MOUNTS);
	o->next = t->queued;
	t->queued = o;
	nr = ++t->queued_nr;
	dfs_unlock(DFS_LOCK_MOUNTS);
	return nr;
}

static int
full_batch_job(void *arg)
{
	batch_free(arg);
	orphans_put(arg);
	return 0;
}

static void
gather(const struct orphans *t)
{
	bool ending = false;

	for (uint32_t ms = 0; ms < GATHER_MS && !ending; ms += GATHER_STEP_MS) {
		(void)dc_sleep(GATHER_STEP_MS * MS_NS);
		dfs_lock(DFS_LOCK_MOUNTS);
		ending = t->ending;
		dfs_unlock(DFS_LOCK_MOUNTS);
	}
}

/* Free the queued orphans. The first is freed at once, and those that follow it closely are
 * collected into batches. */
static int
gathering_job(void *arg)
{
	struct orphans *t = arg;
	bool more;

	do {
		if (batch_free(t) < BATCH_NR)
			gather(t);
		dfs_lock(DFS_LOCK_MOUNTS);
		more = t->batching = t->queued != NULL;
		dfs_unlock(DFS_LOCK_MOUNTS);
	} while (more);
	orphans_put(t);
	return 0;
}

/* Only a small file may wait for a batch, because a program may need the space of any other at
 * once. */
static bool
is_known_small(dfs_t *dfs, daos_obj_id_t oid)
{
	return size_last_seen(dfs, oid) <= DC_SHORT_BYTES;
}

static void
free_in_batch(struct orphan *o)
{
	struct orphans *t = o->owner;
	bool full = enqueue(o) % BATCH_NR == 0, first;

	dfs_lock(DFS_LOCK_MOUNTS);
	first = !t->batching;
	t->batching = true;
	t->refs += first || full;
	dfs_unlock(DFS_LOCK_MOUNTS);
	if (first || full)
		later_run(first ? gathering_job : full_batch_job, t);
}

/* --- trying again --- */

/* Queue the orphan that has waited longest, if it is due. Returns how many are queued, or 0. */
static uint32_t
waiting_enqueue(dfs_t *dfs)
{
	struct list *waiting = &dfs->orphans->waiting;
	uint64_t now_ns = mono_ns();
	daos_obj_id_t oid = {0};
	struct orphan *o;

	dfs_lock(DFS_LOCK_MOUNTS);
	if (!list_empty(waiting)) {
		o = list_entry(waiting->next, struct orphan, link);
		list_del(&o->link);
		list_push_back(waiting, &o->link);
		oid = o->due_ns <= now_ns ? o->f.oid : oid;
	}
	dfs_unlock(DFS_LOCK_MOUNTS);
	o = daos_obj_id_is_nil(oid) || file_has_users(dfs, oid) ? NULL : orphan_begin(dfs, oid);
	if (o == NULL)
		return 0;
	o->f.read = true;
	return enqueue(o);
}

static uint64_t
orphans_count(const struct orphans *t)
{
	uint64_t nr;

	dfs_lock(DFS_LOCK_MOUNTS);
	nr = htable_nr(&t->all);
	dfs_unlock(DFS_LOCK_MOUNTS);
	return nr;
}

bool
orphans_retry(dfs_t *dfs)
{
	atomic_store(&dfs->orphans->retried_ns, mono_ns());
	for (uint64_t left_nr = orphans_count(dfs->orphans); left_nr > 0; left_nr--)
		if (waiting_enqueue(dfs) >= BATCH_NR)
			batch_free(dfs->orphans);
	while (batch_free(dfs->orphans) == BATCH_NR)
		;
	return orphans_count(dfs->orphans) > 0;
}

void
orphans_end(dfs_t *dfs)
{
	bool added;

	dfs->orphans->ending = true;
	dc_later_wait(0);
	dfs_closings_send(dfs, &added);
	orphans_retry(dfs);
	orphans_put(dfs->orphans);
}

/* A program that has no timer does the remaining work when it removes another file. */
static void
catch_up(dfs_t *dfs)
{
	struct orphans *t = dfs->orphans;
	uint64_t now_ns = mono_ns(), never = 0;

	if (now_ns - atomic_load(&t->retried_ns) > DFS_WATCHED_MS * MS_NS)
		orphans_retry(dfs);
	if (atomic_compare_exchange_strong(&t->swept_ns, &never, now_ns))
		orphans_sweep_some(dfs);
}

void
orphan_try(dfs_t *dfs, const struct dfs_entry *e)
{
	struct orphan *o = dfs->helps ? NULL : orphan_begin(dfs, e->oid);
	const bool later = has_timer(dfs);
	bool left;
	int rc;

	if (!later && !dfs->helps)
		catch_up(dfs);
	if (o == NULL)
		return;
	o->f.e = *e;
	o->f.read |= (e->flags & E_OPENED) != 0;
	if (o->f.delayed || orphan_is_fresh(e)) {
		orphan_end(o, false);
	} else if (later && is_known_small(dfs, e->oid)) {
		free_in_batch(o);
	} else if (later) {
		later_run(free_job, o);
	} else {
		o->f.deferred = false;
		o->f.session = 0;
		rc = data_free(&o->f, &left);
		if (left)
			later_run(forget_job, o);
		else
			orphan_end(o, rc == 0);
	}
}

void
orphan_closed(dfs_t *dfs, daos_obj_id_t oid)
{
	if (has_timer(dfs))
		dfs_orphan_adopt(dfs, oid);
	else if (dfs->amode != O_RDONLY)
		free_if_unused(dfs, oid);
}

void
dfs_orphan_adopt(dfs_t *dfs, daos_obj_id_t oid)
{
	struct orphan *o = dfs->amode == O_RDONLY ? NULL : orphan_begin(dfs, oid);

	if (o == NULL)
		return;
	o->f.read = true;
	if (o->f.delayed || file_has_users(dfs, oid))
		orphan_end(o, false);
	else if (is_known_small(dfs, oid))
		free_in_batch(o);
	else
		later_run(free_job, o);
}

int
orphan_found(dfs_t *dfs, const struct dfs_entry *e, bool force)
{
	struct freeing f = freeing_of(dfs, e->oid);

	f.e = *e;
	f.ask = false;
	if (force)
		return free_now(&f);
	free_if_unused(dfs, e->oid);
	return 0;
}

void
orphans_add(struct orphans *t, daos_obj_id_t oid, uint32_t pause_ms)
{
	uint64_t due_ns = mono_ns() + pause_ms * MS_NS;
	struct orphan *o;

	dfs_lock(DFS_LOCK_MOUNTS);
	o = orphan_get_locked(t, oid);
	t->added = true;
	if (o != NULL && daos_obj_id_is_nil(o->f.home)) /* the mount has not worked on it */
		o->due_ns = due_ns;
	dfs_unlock(DFS_LOCK_MOUNTS);
}

void
dfs_help(dfs_t *dfs)
{
	dfs->helps = true;
}

void
dfs_serve(dfs_t *dfs)
{
	dfs->serves = true;
}
