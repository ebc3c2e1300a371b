/*
 * What a client does when it meets a file with E_DELAYED, whose changes another mount (the delayer)
 * has not stored yet. It recalls the delay and waits. If the delayer is dead, the client has its
 * session fenced and takes the file over. ../behind/README.md has the protocol.
 */
#include "client/dfs/delayed/state.h"

#include "base/time_units.h"
#include "client/dfs/inode/holes.h"
#include "proto/session.h"

enum {
	WAIT_MIN_NS = MS_NS,
	WAIT_MAX_NS = 50000000,
	ALIVE_CHECK_MS = 500,
	NOTICE_MS = 1200,    /* a mount that delays writes notices another client within this */
	UNCLAIMED_MS = 7000, /* and it signals its progress well before this */
	/* A round that takes longer shows an outage of the servers. A recall alone never does. */
	OUTAGE_MS = DELEG_LEASE_MS * 3 / 2,
};

/* A delay has a home of its own. Its id has bit 31 set, which the home of no file has. */
struct dc_deleg_call
delay_call(dfs_t *dfs, daos_obj_id_t file, enum deleg_op op)
{
	struct dc_deleg_call call = home_call(dfs, file, op);

	call.oid.hi = (call.oid.hi & ~(uint64_t)UINT32_MAX) | (uint32_t)file.hi | 1u << 31;
	call.key = 0;
	return call;
}

/* Recall the delay. *ret_busy tells whether the delayer has signalled that it is storing the
 * changes. */
static int
delay_ask(dfs_t *dfs, struct dfs_inode *inode, bool *ret_busy)
{
	struct dc_deleg_call call = delay_call(dfs, inode->oid, DELEG_RECALL);
	int rc = dc_deleg_call(dfs->coh, &call);

	*ret_busy = rc == -DER_NONEXIST || (call.flags & DELEG_OPENED) != 0;
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

static int
delay_break_fn(struct edit *ed, void *arg)
{
	if ((ed->e.flags & E_DELAYED) == 0 || ed->e.delayer != *(const uint64_t *)arg)
		return EDIT_NOTHING;
	ed->e.flags &= ~(E_DELAYED | E_DENSE);
	ed->e.delayer = 0;
	return 0;
}

struct waiting {
	uint64_t pause_ns, began_ns, checked_ns, claimed_ns, judged_ns;
	uint8_t *body;
	bool busy; /* the delayer has signalled its progress at least once */
};

/* Has this mount already waited in vain for the file's delayer? A read-only mount cannot clear the
 * flag, so it remembers that. A delayer that returns ends the delays from before its absence, but
 * it may begin new ones. */
static bool
was_awaited(const dfs_t *dfs, const struct dfs_entry *e)
{
	bool found = false;

	dfs_lock(DFS_LOCK_MOUNTS);
	for (const struct absent_delayer *a = dfs->absent; a < dfs->absent + DFS_ABSENT_NR; a++)
		found |= a->delayer == e->delayer && ns_of_time(e->ctime) <= a->since_ns;
	dfs_unlock(DFS_LOCK_MOUNTS);
	return found;
}

static void
awaited_note(dfs_t *dfs, const struct dfs_entry *e, const struct waiting *w)
{
	uint64_t since_ns = dc_clock_ns(true) - (mono_ns() - w->began_ns);

	if (was_awaited(dfs, e))
		return;
	dfs_lock(DFS_LOCK_MOUNTS);
	dfs->absent[dfs->absent_nr++ % DFS_ABSENT_NR] =
	    (struct absent_delayer){e->delayer, max(since_ns, ns_of_time(e->ctime))};
	dfs_unlock(DFS_LOCK_MOUNTS);
}

/*
 * Take the file from a delayer that is dead, or signals no progress. EBUSY: wait for it instead. A
 * mount without an agent may still store its writes, so it gets the time to notice this client,
 * unless the recall has waited for it. A read-only mount takes nothing, and only stops waiting.
 */
static int
delay_break(dfs_t *dfs, struct dfs_inode *inode, struct waiting *w, const struct dfs_entry *e)
{
	uint64_t now_ns = mono_ns(), delayer = e->delayer;
	bool noticed = now_ns - w->began_ns >= NOTICE_MS * MS_NS || !w->busy;
	bool unclaimed = now_ns - w->claimed_ns >= UNCLAIMED_MS * MS_NS;
	uint32_t silent_ms = 0;
	int rc = 0;

	if (!w->busy && was_awaited(dfs, e))
		return 0;
	if (!unclaimed && now_ns - w->checked_ns >= ALIVE_CHECK_MS * MS_NS) {
		w->checked_ns = now_ns;
		rc = daos_der2errno(dc_cont_silence(dfs->coh, delayer, &silent_ms));
	}
	if (rc != 0)
		return rc;
	if (!unclaimed && silent_ms != DC_CLIENT_ENDED &&
	    (silent_ms < SESSION_SILENT_MS || !noticed))
		return EBUSY;
	if (dfs->amode == O_RDONLY) {
		if (unclaimed)
			awaited_note(dfs, e, w);
		return 0;
	}
	if (dc_session_ended(dfs->coh, delayer, false)) /* it is not this process's own */
		rc = daos_der2errno(dc_session_fence(dfs->coh, delayer, unclaimed));
	if (rc == 0)
		rc = delay_cut(dfs, inode, delayer);
	if (rc == 0)
		inode_edit(dfs, inode, EDIT_AT_ONCE, delay_break_fn, &delayer);
	return rc;
}

/* Recall the delay once, and read the inode again. EBUSY: the caller has to repeat that. */
static int
delay_wait(dfs_t *dfs, struct dfs_inode *inode, struct waiting *w, struct dfs_entry *e)
{
	struct entry_more more = {.body = w->body};
	bool busy = false;
	int rc = delay_ask(dfs, inode, &busy);

	w->busy |= busy;
	if (busy)
		w->claimed_ns = mono_ns();
	if (rc == 0)
		rc = inode_read(dfs, inode, DAOS_TX_NONE, &more, e, NULL);
	if (rc != 0 || (e->flags & E_DELAYED) == 0)
		return rc;
	/* The delayer could not signal its progress while the servers were away. */
	if (mono_ns() - w->judged_ns > OUTAGE_MS * MS_NS)
		w->claimed_ns = mono_ns();
	w->judged_ns = mono_ns();
	rc = delay_break(dfs, inode, w, e);
	if (rc != EBUSY)
		return rc == 0 ? inode_read(dfs, inode, DAOS_TX_NONE, &more, e, NULL) : rc;
	rc = daos_der2errno(dc_sleep(w->pause_ns));
	w->pause_ns = min(2 * w->pause_ns, WAIT_MAX_NS);
	return rc != 0 ? rc : EBUSY;
}

static bool
is_delayed_elsewhere(const dfs_t *dfs, const struct dfs_inode *inode, struct dfs_entry *ret_e)
{
	bool delayed;

	if (!S_ISREG(inode->type) || dfs->epoch != 0)
		return false;
	inode_lock(inode);
	*ret_e = inode->e;
	delayed =
	    (ret_e->flags & E_DELAYED) != 0 && (inode->open == NULL || !inode->open->delaying);
	inode_unlock(inode);
	return delayed;
}

int
file_opened(dfs_t *dfs, struct dfs_inode *inode)
{
	struct waiting w = {.pause_ns = WAIT_MIN_NS};
	struct dfs_entry e;
	int rc = EBUSY;

	if (!is_delayed_elsewhere(dfs, inode, &e))
		return file_register(dfs, inode);
	w.began_ns = w.claimed_ns = w.judged_ns = mono_ns();
	w.body = malloc(DFS_SMALL_MAX);
	if (w.body == NULL)
		return ENOMEM;
	while (rc == EBUSY)
		rc = delay_wait(dfs, inode, &w, &e);
	free(w.body);
	return rc == 0 ? file_register(dfs, inode) : rc;
}

/* A file gets E_DELAYED only while no other client has it open. A client that does not have it open
 * may have an old copy of the inode, so it reads that first. */
int
file_recall(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dfs_entry e;
	int rc;

	if (!is_delayed_elsewhere(dfs, inode, &e))
		return 0;
	rc = inode_read(dfs, inode, DAOS_TX_NONE, NULL, &e, NULL);
	if (rc == 0 && (e.flags & E_DELAYED) != 0 && (rc = file_enter(dfs, inode, true)) == 0) {
		rc = file_opened(dfs, inode);
		file_leave(dfs, inode, true);
	}
	return rc == ENOENT || rc == ESTALE ? 0 : rc;
}
