/*
 * Changes of names that belong together, as one: libdfs's use of transactions.
 *
 * Always: what concerns more than one entry, or a directory and what is in it (rename, exchange,
 * removal of a directory). In balanced mode also everything else that changes a name. Creating a
 * name is one request, and so atomic by itself; there the transaction adds that the directory is
 * still there.
 */
#include <errno.h>
#include <stdbool.h>

#include <daos/common.h>

#include "client/cont/adopt.h"
#include "client/dfs/delegation/helper/hooks.h"
#include "client/dfs/inode/inode.h"
#include "client/dfs/inode/opens.h"
#include "client/lib/for_dfs.h"
#include "proto/feature.h"

/* Refused because of what is there, or is not? */
static bool
refused(int rc)
{
	return rc == ENOENT || rc == EEXIST || rc == ENOTEMPTY || rc == ENOTDIR || rc == EISDIR ||
	       rc == EINVAL;
}

static void
note_time_set(struct dc_note *note, struct name_change *nc)
{
	note->m.time_ns = nc->time_ns;
	note->ret_time_ns = &nc->time_ns;
	note->has_waited = true; /* for its reads, or for a delegation */
}

void
slot_note(struct slot *s, struct dc_note *note, uint8_t flags, struct name_change *nc)
{
	if (s->note == NULL) {
		*note = (struct dc_note){.m.user = dfs_user(s->dfs)};
		s->note = note;
	}
	s->note->m.flags |= flags;
	note_time_set(s->note, nc);
}

static int
commit_now(void *th)
{
	return daos_tx_commit(*(daos_handle_t *)th, NULL);
}

static int
commit(dfs_t *dfs, daos_handle_t th, struct name_change *nc)
{
	struct dc_note note = {0};

	if (nc == NULL)
		return commit_now(&th);
	note.m = (struct deleg_note){.user = dfs_user(dfs),
				     .flags = (nc->checks ? NOTE_UNOPENED : 0) |
					      (nc->removes ? NOTE_REMOVES : 0) |
					      (nc->renames ? NOTE_RENAMES : 0),
				     .tag = nc->dir_tag};
	note_time_set(&note, nc);
	if (nc->of_files && !nc->of_dirs)
		note.m.flags |= NOTE_OF_FILES;
	return dc_noted(&note, commit_now, &th);
}

/* *ret_refused: by fn, not by the commit. */
static int
run_once(dfs_t *dfs, tx_fn_t fn, void *arg, struct name_change *nc, bool *ret_refused,
	 daos_epoch_t *ret_epoch)
{
	uint64_t began_ns = mono_ns();
	daos_handle_t th;
	int rc;

	*ret_refused = false;
	rc = daos_der2errno(daos_tx_open(dfs->coh, &th, DC_TF_NO_HISTORY, NULL));
	if (rc != 0)
		return rc;
	/* Who makes us begin again has done its own work: of all together one always gets on. */
	do {
		struct txn *txn;

		rc = delegs_tx_begin(dfs, th, &txn);
		if (rc == 0)
			rc = fn(dfs, th, arg);
		*ret_refused = refused(rc);
		if (rc != 0) {
			delegs_tx_end(dfs, txn, ERESTART);
			continue;
		}
		rc = daos_der2errno(commit(dfs, th, nc));
		delegs_tx_end(dfs, txn, rc);
	} while (rc == ERESTART && (rc = daos_der2errno(daos_tx_restart(th, NULL))) == 0);
	if (rc == 0 && ret_epoch != NULL)
		(void)daos_tx_hdl2epoch(th, ret_epoch);
	daos_tx_close(th, NULL);
	return rc == 0 ? dir_writes_end(dfs, began_ns) : rc;
}

/*
 * A transaction reads everything as it was at one time, by the clock of the engine that it asks
 * first. Another engine's clock may be ahead, and what somebody did there, and told us, be missing.
 * So a refusal counts when it comes twice: the second time is later than all clocks that the first
 * one met.
 */
static int
run(dfs_t *dfs, tx_fn_t fn, void *arg, struct name_change *nc, daos_epoch_t *ret_epoch)
{
	bool again;
	int rc = 0, before;

	do {
		before = rc;
		rc = run_once(dfs, fn, arg, nc, &again, ret_epoch);
		/* Another mount has one of the files open. */
		if (rc == EEXIST && !again && nc != NULL && nc->checks) {
			if (helper_yields(dfs))
				return ETXTBSY;
			nc->keeps = again = true;
			before = 0;
		}
	} while (again && rc != before);
	return rc;
}

int
tx_run(dfs_t *dfs, tx_fn_t fn, void *arg)
{
	return run(dfs, fn, arg, NULL, NULL);
}

int
tx_run_dated(dfs_t *dfs, tx_fn_t fn, void *arg, daos_epoch_t *ret_epoch)
{
	return run(dfs, fn, arg, NULL, ret_epoch);
}

struct changing {
	tx_fn_t fn;
	void *arg;
	struct name_change *nc;
};

static void
attempt_end(dfs_t *dfs, struct name_change *nc)
{
	side_changes_end(dfs, nc);
	while (nc->leaving_nr > 0)
		leaving_end(dfs, nc->leaving[--nc->leaving_nr]);
	nc->checks = nc->of_files = nc->of_dirs = false;
	nc->expected_nr = nc->side.len = 0;
}

/* Here the slot of the condition has only the file's id. */
static int
side_condition_add(dfs_t *dfs, daos_handle_t th, struct expected_entry *x)
{
	struct place side;
	int rc = place_side(dfs, x->s.oid, &side);

	x->s = side.slot;
	if (rc == 0)
		rc = entry_expect(th, x);
	place_put(dfs, &side);
	return rc;
}

static int
attempt(dfs_t *dfs, daos_handle_t th, void *arg)
{
	const struct changing *c = arg;
	struct name_change *nc = c->nc;
	int rc;

	attempt_end(dfs, nc);
	rc = c->fn(dfs, th, c->arg);
	/* As after any refusal, the next attempt reads in the transaction. */
	for (uint32_t i = 0; rc == 0 && i < nc->expected_nr; i++)
		rc = entry_expect(th, &nc->expected[i]) == 0 ? 0 : ENOENT;
	if (rc == 0 && nc->side.len != 0)
		rc = side_condition_add(dfs, th, &nc->side) == 0 ? 0 : ENOENT;
	nc->conditional &= nc->expected_nr == 0;
	return rc;
}

int
name_read(struct name_change *nc, struct slot s, daos_handle_t th, struct entry_more *more,
	  struct dfs_entry *ret_e)
{
	bool expects = nc->conditional && !delegs_tx_is_delayed(s.dfs, th);
	int rc = entry_read(s, expects ? DAOS_TX_NONE : th, more, ret_e);

	if (expects)
		expected_init(&nc->expected[nc->expected_nr++], s, rc == 0 ? ret_e : NULL);
	nc->of_dirs |= rc == 0 && S_ISDIR(ret_e->mode);
	nc->of_files |= rc == 0 && !S_ISDIR(ret_e->mode);
	return rc == 0 ? helper_entry_check(s.dfs, ret_e) : rc;
}

/* What the mount remembers is good enough for a condition, but not for a refusal. */
bool
side_expect(dfs_t *dfs, struct name_change *nc, daos_obj_id_t oid, uint32_t min_nlink,
	    struct dfs_entry *ret_e)
{
	struct dfs_inode *inode = nc->expected_nr > 0 ? inode_find(dfs, oid) : NULL;
	bool usable;

	if (inode == NULL)
		return false;
	inode_lock(inode);
	*ret_e = inode->e;
	usable = inode->at == AT_SIDE && !inode->gone && ret_e->nlink >= min_nlink &&
		 ret_e->nlink < NLINK_MAX && (ret_e->flags & E_PROTECTED) == 0;
	inode_unlock(inode);
	inode_put(dfs, inode);
	if (usable)
		expected_init(&nc->side, (struct slot){.oid = oid}, ret_e);
	return usable;
}

int
tx_run_names(dfs_t *dfs, tx_fn_t fn, void *arg, struct name_change *nc)
{
	struct changing c = {.fn = fn, .arg = arg, .nc = nc};
	int rc;

	rc = nc->may_delay ? delegs_tx_delay(dfs, attempt, &c) : DELEGS_MISS;
	if (rc == DELEGS_MISS && (rc = delegs_settle_all(dfs)) == 0)
		rc = run(dfs, attempt, &c, nc, NULL);
	attempt_end(dfs, nc);
	return rc;
}
