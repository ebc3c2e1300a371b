/*
 * Keeping other clients from writing a program that is running (execution.h). A mount that executes
 * a file gets a second open delegation at the file's home, the group that keeps its delegations. A
 * writer asks the home first.
 *
 * While the mount holds a read delegation of the file, it need not tell the home at once, so a
 * cached program starts without a request. A writer recalls the read delegations. The mount tells
 * the home before it releases one, or else within a second.
 */
#include "client/dfs/inode/execution.h"

#include <unistd.h>

#include <daos/common.h>

#include "base/hash.h"
#include "client/dfs/inode/opens.h"

enum { EXECUTE_BITS = S_IXUSR | S_IXGRP | S_IXOTH };

/* --- the node that runs a program --- */

bool
execution_is_unknown_locked(const struct dfs_open *o)
{
	return o->execution_nr > 0 && o->executing_ns == 0;
}

/* After a failure the next renewal tries again. The program runs in any case. */
void
execution_announce(struct dfs_inode *inode)
{
	struct dc_deleg_call call = home_call(inode->dfs, inode->oid, DELEG_OPEN);
	struct dfs_open *o = inode->open;
	const uint64_t asked_ns = mono_ns();
	struct file_grant unused;
	int rc;

	inode_lock(inode);
	if (execution_is_unknown_locked(o))
		call.grant = dc_random() | 1;
	inode_unlock(inode);
	if (call.grant == 0)
		return;
	call.tag = DELEG_EXECUTES;
	rc = dc_deleg_call(inode->dfs->coh, &call);
	unused = (struct file_grant){call.user, call.sent ? call.grant : 0, call.target};
	inode_lock(inode);
	if (rc == 0 && execution_is_unknown_locked(o)) {
		const struct file_grant former = o->executing;

		o->executing = unused;
		o->executing_ns = asked_ns;
		unused = former;
		keep_due_locked(o);
	}
	inode_unlock(inode);
	grant_close_soon(inode->dfs, inode->oid, unused);
}

/* Does the mount hold a read delegation that every writer of the file recalls? A brief delegation
 * is not recalled, and that of a single entry only by the write itself, so neither counts. */
static bool
is_recalled_by_writers(dfs_obj_t *obj)
{
	struct dfs_trust trust;

	return delegs_generation(obj->dfs, obj->oid, GENERATION_OPENS) != 0 ||
	       ((inode_entry(obj->inode).flags & E_SMALL) != 0 &&
		dfs_obj_trust(obj, false, &trust) && !deleg_is_home(trust.by[0]) &&
		!deleg_is_part(trust.by[0]));
}

/* The execution is counted before the delegation is checked. A recall therefore either finds the
 * count, or has already ended the delegation. */
void
dfs_obj_execute(dfs_obj_t *obj, bool announce)
{
	if (!obj->is_user || !dfs_delegates(obj->dfs))
		return;
	inode_lock(obj->inode);
	obj->inode->open->execution_nr += !obj->executes;
	obj->executes = true;
	keep_due_locked(obj->inode->open);
	inode_unlock(obj->inode);
	if (announce && !is_recalled_by_writers(obj))
		execution_announce(obj->inode);
}

void
execution_end(dfs_obj_t *obj)
{
	struct dfs_open *o = obj->inode->open;
	struct file_grant g = {0};

	inode_lock(obj->inode);
	if (--o->execution_nr == 0) {
		g = o->executing;
		o->executing.grant = o->executing_ns = 0;
		keep_due_locked(o);
	}
	inode_unlock(obj->inode);
	grant_close_soon(obj->dfs, obj->oid, g);
}

/* --- writers --- */

/* Only a file that may be running costs its writers a request. */
static bool
may_be_running(dfs_t *dfs, const struct dfs_entry *e)
{
	return S_ISREG(e->mode) &&
	       ((e->mode & EXECUTE_BITS) != 0 || (e->flags & E_WAS_EXECUTABLE) != 0) &&
	       dfs_delegates(dfs);
}

void
edit_set_mode(struct edit *ed, mode_t mode)
{
	if ((mode & EXECUTE_BITS) != 0)
		ed->e.flags &= ~E_WAS_EXECUTABLE;
	else if (may_be_running(ed->dfs, &ed->e))
		ed->e.flags |= E_WAS_EXECUTABLE;
	ed->e.mode = mode;
}

/* Recall the delegations of a small file's directory, so that their holders report the programs
 * that they run. The write would recall them anyway. */
static int
directory_recall(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dc_deleg_call call = {.op = DELEG_CHANGE, .user = dfs_user(dfs)};
	struct place p;
	int rc = place_last(dfs, inode, &p);

	if (rc != 0)
		return rc;
	if (p.at == AT_NAME) {
		call.oid = p.dir->oid;
		call.grant = hash_combine(call.oid.lo, call.oid.hi) | 1;
		rc = change_send(dfs, &call);
	}
	place_put(dfs, &p);
	return rc;
}

static int
executors_ask(dfs_obj_t *obj, uint32_t tag, char *ret_machines)
{
	struct dc_deleg_call call = home_call(obj->dfs, obj->oid, DELEG_EXECUTORS);
	int rc;

	call.tag = tag;
	call.machines = ret_machines;
	rc = dc_deleg_call(obj->dfs->coh, &call);
	if (rc != 0)
		return rc == -DER_NONEXIST ? EIO : daos_der2errno(rc);
	return (call.flags & DELEG_OPENED) != 0 ? ETXTBSY : 0;
}

/* An empty small file cannot be running. That saves many requests, because the interception
 * libraries create a file before they open it, and many programs ask for mode 0777. */
static bool
is_empty(const struct dfs_entry *e)
{
	return (e->flags & (E_SMALL | E_DELAYED)) == E_SMALL && e->body_len == 0;
}

/* No other client has a file open that this mount delays. */
int
dfs_obj_may_write(dfs_obj_t *obj)
{
	const struct dfs_entry e = inode_entry(obj->inode);
	int rc = 0;

	if (!may_be_running(obj->dfs, &e) || is_empty(&e) || obj->inode->delay != NULL ||
	    obj->dfs->amode == O_RDONLY)
		return 0;
	if ((e.flags & E_SMALL) != 0)
		rc = directory_recall(obj->dfs, obj->inode);
	return rc == 0 ? executors_ask(obj, DELEG_FOR_WRITER, NULL) : rc;
}

int
dfs_obj_executors(dfs_obj_t *obj, char ret_machines[DC_MACHINES_BYTES])
{
	const struct dfs_entry e = inode_entry(obj->inode);
	int rc;

	ret_machines[0] = '\0';
	if (geteuid() != 0 && geteuid() != e.uid)
		return EPERM;
	rc = may_be_running(obj->dfs, &e) ? executors_ask(obj, 0, ret_machines) : 0;
	return rc == ETXTBSY ? 0 : rc;
}
