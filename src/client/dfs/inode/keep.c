/*
 * Keeping the open delegations of all files of a mount.
 *
 * An open delegation keeps other clients from freeing a file. It does not expire, but a target can
 * lose its table of delegations, as in a restart. A file is *due* until it has a delegation of its
 * own, and is renewed by itself for that long. It is then *counted* at its targets, and one request
 * to each tells whether they still have all. After a loss, the files of that target are due again.
 */
#include "client/dfs/inode/keep.h"

#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/inode/opens.h"
#include "client/lib/opens.h"

enum { AT_ONCE = 16 };

/* --- a request for each of some files --- */

struct batch {
	dfs_t *dfs;
	/* Called for each file after execution_announce(). May be NULL. */
	void (*fn)(struct batch *b, struct dfs_inode *inode);
	struct dfs_inode **inodes; /* the batch counts as a user of each file */
	size_t nr, next, capacity;
	uint64_t renewed_ns; /* the result of dfs_opens_renew() */
};

static void
batch_add_locked(struct batch *b, struct dfs_open *o)
{
	if (b->nr == b->capacity) {
		size_t capacity = 2 * b->capacity + 16;
		struct dfs_inode **more =
		    reallocarray(b->inodes, capacity, sizeof(struct dfs_inode *));

		if (more == NULL) {
			b->renewed_ns = 0;
			return;
		}
		b->inodes = more;
		b->capacity = capacity;
	}
	o->open_nr++;
	o->user_nr++;
	b->inodes[b->nr++] = inode_ref(o->inode);
}

static int
batch_worker(void *arg, uint32_t worker)
{
	struct batch *b = arg;

	while (b->next < b->nr) {
		struct dfs_inode *inode = b->inodes[b->next++];

		execution_announce(inode);
		if (b->fn != NULL)
			b->fn(b, inode);
		file_leave(b->dfs, inode, true);
	}
	return 0;
}

static void
batch_run(struct batch *b)
{
	if (b->nr > 0 && together(min(b->nr, AT_ONCE), batch_worker, b) != 0)
		batch_worker(b, 0);
	free(b->inodes);
}

/* Call fn for each file that is due, with its lock. It may take the file out of the list. */
static void
due_visit(dfs_t *dfs, void (*fn)(struct dfs_open *o, void *arg), void *arg)
{
	struct list *pos, *next;

	for (uint32_t i = 0; i < DFS_SHARD_NR; i++) {
		struct inode_shard *shard = &dfs->shards[i];

		if (!shard->has_due)
			continue;
		shard_lock(i);
		list_for_each_safe (pos, next, &shard->due)
			fn(list_entry(pos, struct dfs_open, of_due), arg);
		shard->has_due = !list_empty(&shard->due);
		shard_unlock(i);
	}
}

/* --- files that were opened under a read delegation --- */

struct announcing {
	struct batch opens, executions;
	bool (*among)(daos_obj_id_t oid, void *arg);
	void *arg;
};

/* Must the file get its own open delegation before these read delegations end? A delayed rename
 * leaves its open delegation at the former name. */
static bool
lacks_open_locked(const struct dfs_open *o, const struct announcing *a)
{
	const struct dfs_inode *inode = o->inode;

	if (o->at_home_asked || open_lacks_home_locked(inode))
		return !o->at_home_asked;
	if (o->granted_ns != 0 && !o->moved)
		return false;
	return (inode->dir != NULL && a->among(inode->dir->oid, a->arg)) ||
	       (inode->at == AT_SIDE && a->among(file_home(inode->dfs, inode->oid, NULL), a->arg));
}

static void
announcing_add_locked(struct dfs_open *o, void *arg)
{
	struct announcing *a = arg;

	if (lacks_open_locked(o, a))
		batch_add_locked(&a->opens, o);
	else if (execution_is_unknown_locked(o))
		batch_add_locked(&a->executions, o);
}

static void
file_announce(struct batch *b, struct dfs_inode *inode)
{
	open_announce(b->dfs, inode);
}

void
files_announce(dfs_t *dfs, bool (*among)(daos_obj_id_t oid, void *arg), void *arg)
{
	struct announcing a = {.opens = {.dfs = dfs, .fn = file_announce},
			       .executions.dfs = dfs,
			       .among = among,
			       .arg = arg};

	if (dfs_delegates(dfs))
		due_visit(dfs, announcing_add_locked, &a);
	batch_run(&a.executions);
	batch_run(&a.opens);
}

/* --- counted files --- */

static void
uncount_locked(struct dfs_open *o)
{
	for (int i = 0; i < OPEN_GRANT_NR; i++) {
		if (o->counted[i] != NULL)
			o->counted[i]->grant_nr--;
		o->counted[i] = NULL;
	}
}

void
keep_due_locked(struct dfs_open *o)
{
	dfs_t *dfs = o->inode->dfs;
	struct inode_shard *shard = &dfs->shards[shard_idx(o->inode->by_id.hash)];

	if ((!dfs->serves && dfs->delegs == NULL) || !dfs_delegates(dfs) || o->user_nr == 0 ||
	    !list_empty(&o->of_due))
		return;
	list_push_back(&shard->due, &o->of_due);
	shard->has_due = true;
}

void
keep_moved(dfs_t *dfs, daos_obj_id_t oid)
{
	struct dfs_inode *inode = inode_find(dfs, oid);

	if (inode == NULL)
		return;
	inode_lock(inode);
	if (inode->open != NULL) {
		inode->open->moved = true;
		keep_due_locked(inode->open);
	}
	inode_unlock(inode);
	inode_put(dfs, inode);
}

void
keep_end_locked(struct dfs_open *o)
{
	uncount_locked(o);
	list_del(&o->of_due);
	o->granted_ns = 0;
}

static struct open_target *
target_count(dfs_t *dfs, struct dc_deleg_target target, uint64_t asked_ns)
{
	struct open_target *t = dfs->open_targets;

	while (t != NULL && memcmp(&t->target, &target, sizeof(target)) != 0)
		t = t->next;
	if (t == NULL) {
		t = malloc(sizeof(*t));
		if (t == NULL)
			return NULL;
		*t = (struct open_target){.next = dfs->open_targets, .target = target};
		dfs->open_targets = t;
	}
	t->sure_ns = t->grant_nr++ == 0 ? asked_ns : min(t->sure_ns, asked_ns);
	return t;
}

static bool
count_locked(struct dfs_open *o)
{
	const struct file_grant *grants[OPEN_GRANT_NR] = {&o->at_entry, &o->at_home, &o->executing};

	for (int i = 0; i < OPEN_GRANT_NR; i++) {
		if (grants[i]->grant == 0)
			continue;
		o->counted[i] =
		    target_count(o->inode->dfs, grants[i]->target,
				 grants[i] == &o->executing ? o->executing_ns : o->granted_ns);
		if (o->counted[i] == NULL)
			return false;
		o->counted[i]->has_executions |= grants[i] == &o->executing;
	}
	return true;
}

/* Make a file due again if one of its targets has lost its delegations. */
static void
lost_note_locked(struct dfs_open *o)
{
	bool is_lost = false;

	for (int i = 0; i < OPEN_GRANT_NR; i++)
		is_lost |= o->counted[i] != NULL && o->counted[i]->sure_ns == 0;
	if (!is_lost)
		return;
	uncount_locked(o);
	o->granted_ns = o->executing_ns = 0;
	o->renew_ns = min(o->renew_ns, mono_ns());
	keep_due_locked(o);
}

struct renewing {
	dfs_t *dfs;
	struct open_target *next;
	bool has_lost;
};

static int
targets_worker(void *arg, uint32_t worker)
{
	struct renewing *r = arg;
	struct open_target *t;

	while ((t = r->next) != NULL) {
		const uint64_t sent_ns = mono_ns();
		uint32_t age_ms = 0;

		r->next = t->next;
		if (t->grant_nr == 0 ||
		    sent_ns - t->sure_ns <
			(t->has_executions ? DFS_USE_RENEW_MS : TARGET_RENEW_MS) * MS_NS)
			continue;
		(void)dc_deleg_renew(r->dfs->coh, dfs_user(r->dfs), t->target, &age_ms);
		t->sure_ns = LEASE_VALID_NS(age_ms) > mono_ns() - t->sure_ns ? sent_ns : 0;
		r->has_lost |= t->sure_ns == 0;
	}
	return 0;
}

static void
targets_renew(dfs_t *dfs)
{
	struct renewing r = {.dfs = dfs, .next = dfs->open_targets};
	struct list *pos;

	if (r.next != NULL && together(r.next->next != NULL ? AT_ONCE : 1, targets_worker, &r) != 0)
		targets_worker(&r, 0);
	for (uint32_t i = 0; r.has_lost && i < DFS_SHARD_NR; i++) {
		shard_lock(i);
		list_for_each (pos, &dfs->shards[i].opens)
			lost_note_locked(list_entry(pos, struct dfs_open, link));
		shard_unlock(i);
	}
}

/* Free the unused targets. Returns the time at which the others had all their delegations. */
static uint64_t
targets_tidy(dfs_t *dfs)
{
	uint64_t sure_ns = UINT64_MAX;

	for (struct open_target **link = &dfs->open_targets, *t; (t = *link) != NULL;) {
		if (t->grant_nr > 0) {
			sure_ns = min(sure_ns, t->sure_ns);
			link = &t->next;
		} else {
			*link = t->next;
			free(t);
		}
	}
	return sure_ns;
}

/* --- files that are due --- */

/* Count a due file at its targets if it has its delegations, and otherwise add it to the batch when
 * its renewal is due. A file that was taken over from an earlier dfuse is renewed by itself first,
 * because only then may that process's delegations end. */
static void
due_file_sort_locked(struct dfs_open *o, void *arg)
{
	struct batch *b = arg;
	const bool announces = execution_is_unknown_locked(o);

	uncount_locked(o);
	if (o->granted_ns != 0 && o->kept && !o->resumed && !announces && count_locked(o)) {
		if (!o->moved)
			list_del(&o->of_due);
	} else if (announces || mono_ns() >= o->renew_ns || open_lacks_home_locked(o->inode))
		batch_add_locked(b, o);
	else
		b->renewed_ns = min(b->renewed_ns, o->asked_ns);
}

/* Renew one file. A read delegation may answer the renewal, but the mount would have to keep
 * renewing that for as long as the file is open, so the file gets an open delegation too. A file
 * that was freed needs nothing more. */
static void
due_file_renew(struct batch *b, struct dfs_inode *inode)
{
	const uint64_t renewed_ns = open_renew(b->dfs, inode);
	bool lacks_grant;

	b->renewed_ns = min(b->renewed_ns, renewed_ns);
	inode_lock(inode);
	lacks_grant = inode->open->granted_ns == 0 && inode->open->kept && !inode->gone;
	if (inode->gone && inode->open->kept && inode->open->execution_nr == 0)
		list_del(&inode->open->of_due);
	inode_unlock(inode);
	if (lacks_grant)
		open_announce(b->dfs, inode);
}

uint64_t
dfs_opens_renew(dfs_t *dfs)
{
	struct batch b = {.dfs = dfs, .fn = due_file_renew, .renewed_ns = UINT64_MAX};
	uint64_t sure_ns;

	dc_impatient(true);
	targets_renew(dfs);
	due_visit(dfs, due_file_sort_locked, &b);
	batch_run(&b);
	dc_impatient(false);
	sure_ns = targets_tidy(dfs);
	return min(b.renewed_ns, sure_ns);
}
