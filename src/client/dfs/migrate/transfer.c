/* The steps by which one file gets a new array. README.md has the protocol. */
#include "client/dfs/migrate/transfer.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/attr/permit.h"
#include "client/dfs/core/layout.h"
#include "client/dfs/inode/opens.h"
#include "client/dfs/inode/orphan.h"
#include "client/lib/placement.h"
#include "client/object/class_fit.h"

enum { UNKNOWN_PAUSE_MS = 500, UNKNOWN_MAX_MS = 2 * DELEG_REOPEN_MS };

/* --- the new layout --- */

/* The class that was asked for when the file was made. A file that got the container's automatic
 * class from an earlier release lacks the X, which means all targets, so it gets today's automatic
 * class. */
static daos_oclass_id_t
class_asked(const dfs_t *dfs, const struct dfs_entry *e)
{
	const daos_oclass_id_t cid = e->oclass != 0 ? e->oclass : daos_obj_id2class(e->oid);

	return cid == dfs->attr.da_file_oclass_id && (e->flags & E_MIGRATED) == 0
		   ? class_of_files(dfs)
		   : cid;
}

int
transfer_plan(dfs_t *dfs, const struct dfs_migration *m, const struct dfs_entry *e,
	      struct dfs_migrated *ret_plan)
{
	const daos_size_t chunk = chunk_for_new(dfs, NULL, e->chunk_size);
	const daos_obj_id_t array = entry_array(e);
	const bool strengthens =
	    m->oclass == 0 && dfs_class_is_weaker(dfs, daos_obj_id2class(array));
	const bool new_class = m->oclass != 0 || strengthens;
	struct dfs_migrated *p = ret_plan;
	daos_obj_id_t today = {0};
	bool same;
	int rc;

	p->oclass = m->oclass != 0 ? m->oclass : class_asked(dfs, e);
	p->chunk_bytes = m->chunk_bytes != 0 ? m->chunk_bytes : chunk;
	if (strengthens)
		p->oclass = class_stronger(dfs, false);
	if (!dc_class_fits(dfs->coh, p->oclass))
		return EINVAL;
	rc = daos_obj_generate_oid(dfs->coh, &today, DAOS_OT_ARRAY_BYTE, p->oclass, 0, 0);
	if (rc != 0)
		return daos_der2errno(rc);
	if (p->oclass == OC_RP_XSF)
		p->oclass = daos_obj_id2class(today);
	if (m->chunk_bytes == 0 &&
	    (new_class || ((dfs->automatic & AUTO_CHUNK) != 0 && chunk == dfs->attr.da_chunk_size)))
		p->chunk_bytes = chunk_fit(dfs, p->oclass, chunk);
	same = daos_obj_id2class(array) == daos_obj_id2class(today) && p->chunk_bytes == chunk;
	/* A small file is not migrated only to record another number of groups in its entry. */
	if ((e->flags & E_SMALL) != 0 ? same || (!new_class && m->chunk_bytes == 0)
				      : same && !oid_lacks_mark(dfs, array))
		return EALREADY;
	return (e->flags & E_HANDED_OUT) != 0 ? ETXTBSY : entry_refusal(dfs, e, E_PROTECTED);
}

/* --- who uses the file --- */

/* Ask a target whether somebody uses the file. Returns EBUSY if so, and EAGAIN if the target does
 * not know yet. */
static int
users_ask(dfs_t *dfs, struct dc_deleg_call call)
{
	int rc;

	call.grant = call.op == DELEG_FREE ? DELEG_ONLY_ASK : 0;
	rc = dc_deleg_call(dfs->coh, &call);
	if (rc == -DER_NONEXIST || (rc == 0 && (call.flags & DELEG_UNSURE) != 0))
		return EAGAIN;
	return rc == 0 && (call.flags & DELEG_OPENED) != 0 ? EBUSY : daos_der2errno(rc);
}

/* Ask all targets that can know of an open of the file. An open delegation moves from an entry to
 * the file's home, so the home is asked last. */
static int
opens_ask(struct transfer *t)
{
	struct dc_deleg_call call = {
	    .op = DELEG_FREE, .user = dfs_user(t->dfs), .tag = file_tag(t->inode->oid)};
	struct {
		uint64_t lo, hi;
		char name[DFS_MAX_NAME + 1];
	} former = {0};
	struct entry_more more = {.value_nr = 1, .values = {{OPENED_AKEY, &former, OPENED_BYTES}}};
	struct dfs_entry e;
	struct place p;
	int rc = inode_read(t->dfs, t->inode, DAOS_TX_NONE, &more, &e, &p);

	if (rc != 0)
		return rc;
	call.oid = slot_object(p.slot);
	call.name = p.key;
	rc = e.serial == t->old.serial ? users_ask(t->dfs, call) : EBUSY;
	place_put(t->dfs, &p);
	call.oid = (daos_obj_id_t){.lo = le64toh(former.lo), .hi = le64toh(former.hi)};
	call.name = former.name;
	if (rc == 0 && (e.flags & E_OPENED) != 0 && former.name[0] != '\0')
		rc = users_ask(t->dfs, call);
	if (rc == EINVAL && dir_group_nr(call.oid) > 1) /* a clone lacks that extension */
		rc = 0;
	return rc == 0 ? users_ask(t->dfs, home_call(t->dfs, e.oid, DELEG_FREE)) : rc;
}

/* Check that nobody has the file open, and wait while the targets do not know. After a new pool
 * map, they first wait for the mounts to tell them again. */
static int
unopened_await(struct transfer *t)
{
	const uint64_t until_ns = mono_ns() + UNKNOWN_MAX_MS * MS_NS;
	int rc;

	while ((rc = opens_ask(t)) == EAGAIN && mono_ns() < until_ns) {
		rc = transfer_tick(t);
		if (rc == 0)
			rc = daos_der2errno(dc_sleep(UNKNOWN_PAUSE_MS * MS_NS));
		if (rc != 0)
			break;
	}
	return rc;
}

/* Ask the file's home whether somebody writes. As for a new set-id bit, the home then makes all
 * later writers read the inode. */
static int
writers_ask(struct transfer *t)
{
	struct dc_deleg_call call = home_call(t->dfs, t->inode->oid, DELEG_RECALL);

	call.tag = file_tag(t->inode->oid);
	return users_ask(t->dfs, call);
}

/* --- the orphan --- */

static int
stage_open(dfs_t *dfs, struct stage *s)
{
	struct dc_deleg_call call = home_call(dfs, s->e.oid, DELEG_OPEN);
	int rc;

	s->opened_ns = mono_ns();
	call.grant = s->open.grant != 0 ? s->open.grant : dc_random() | 1;
	rc = dc_deleg_call(dfs->coh, &call);
	if (call.sent)
		s->open = (struct file_grant){call.user, call.grant, call.target};
	return rc == -DER_UNREACH || rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

int
stage_free(dfs_t *dfs, struct stage *s)
{
	grant_close(dfs, s->e.oid, s->open);
	s->open.grant = 0;
	return orphan_free(dfs, s->e.oid);
}

static int
unchanged_read(struct transfer *t, daos_handle_t th, struct place *ret_p)
{
	struct dfs_entry e;
	int rc = inode_read(t->dfs, t->inode, th, NULL, &e, ret_p);

	if (rc != 0 || (e.serial == t->old.serial && ret_p->at != AT_ORPHAN))
		return rc;
	place_put(t->dfs, ret_p);
	return e.nlink == 0 ? ENOENT : EBUSY;
}

int
transfer_tick(struct transfer *t)
{
	struct place p;
	int rc;

	if (!t->m->progress(t->m))
		return ECANCELED;
	if (t->stage.e.mode == 0 || mono_ns() - t->stage.opened_ns < DFS_USE_RENEW_MS * MS_NS)
		return 0;
	rc = stage_open(t->dfs, &t->stage);
	if (rc == 0 && (rc = unchanged_read(t, DAOS_TX_NONE, &p)) == 0)
		place_put(t->dfs, &p);
	return rc;
}

/* Write an entry: that of the orphan with this id if `key` is NULL, and otherwise that key of the
 * id's side object. */
static int
record_write(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid, const char *key,
	     const struct dfs_entry *e)
{
	struct place p;
	int rc = key != NULL ? place_side_key(dfs, oid, key, &p) : place_orphan(dfs, oid, &p);

	if (rc == 0)
		rc = entry_store_new(p.slot, th, e, NULL);
	place_put(dfs, &p);
	return rc;
}

/* The caller puts the place after a success. */
static int
change_begin(struct transfer *t, daos_handle_t th, struct place *ret_p)
{
	int rc = unchanged_read(t, th, ret_p);

	if (rc != 0)
		return rc;
	t->change.of_files = true;
	if (ret_p->at == AT_SIDE)
		rc = side_change_begin(t->dfs, th, &t->change, &t->old);
	if (rc == 0 && t->change.keeps)
		rc = EBUSY;
	if (rc != 0)
		place_put(t->dfs, ret_p);
	return rc;
}

static int
begin_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct transfer *t = arg;
	struct place p;
	int rc = change_begin(t, th, &p);

	if (rc != 0)
		return rc;
	rc = entry_insert(p.slot, th, &t->e, NULL);
	place_put(dfs, &p);
	if (rc == 0)
		rc = record_write(dfs, th, t->old.oid, TICKET_DKEY, &t->stage.e);
	return rc == 0 ? record_write(dfs, th, t->stage.e.oid, NULL, &t->stage.e) : rc;
}

/* Mark the file as migrating, and write its orphan and its ticket. These two hold the file's id in
 * the field in which other inodes hold that of their array. */
static int
begin(struct transfer *t)
{
	struct dfs_entry *s = &t->stage.e;
	int rc = chunk_announce(t->dfs, t->result.chunk_bytes);

	if (rc == 0)
		rc = array_oid_new(t->dfs, project_of(t->old.oid), t->result.oclass, true, &s->oid);
	if (rc != 0)
		return rc;
	s->mode = S_IFREG;
	s->uid = t->old.uid;
	s->gid = t->old.gid;
	s->flags = E_EXTENDED | E_STAGED;
	entry_array_set(s, t->old.oid);
	now(&s->ctime);
	entry_advance(s);
	t->e = t->old;
	t->e.flags |= E_MIGRATING;
	entry_advance(&t->e);
	t->change = (struct name_change){0};
	rc = stage_open(t->dfs, &t->stage);
	if (rc == 0)
		rc = tx_run_names(t->dfs, begin_tx, t, &t->change);
	if (rc == 0)
		t->old = t->e;
	return rc;
}

/* --- the copy --- */

static uint64_t
raw_bytes_of(const dfs_t *dfs, const struct dfs_entry *e, daos_oclass_id_t entry_class,
	     uint64_t bytes)
{
	return dfs_raw_bytes(
	    dfs->coh, (e->flags & E_SMALL) != 0 ? entry_class : daos_obj_id2class(entry_array(e)),
	    chunk_for_new(dfs, NULL, e->chunk_size), bytes);
}

static void
raw_sizes_set(struct transfer *t, daos_oclass_id_t entry_class)
{
	t->result.old_raw_bytes = raw_bytes_of(t->dfs, &t->old, entry_class, t->result.bytes);
	t->result.raw_bytes = raw_bytes_of(t->dfs, &t->e, entry_class, t->result.bytes);
}

static int
room_check(const struct transfer *t)
{
	if (transfer_is_too_large(t))
		return t->shortage.rc;
	return reserve_allows(t->reserve, &t->result, t->alone) ? 0 : ENOSPC;
}

/* Copy the data if there is space for it. st_blocks counts whole chunks, so a sparse file may fit
 * although it seems too large. Its data is then counted first. */
static int
copy_if_fits(struct transfer *t, const struct measure *old, daos_oclass_id_t entry_class)
{
	uint64_t raw_bytes;
	int rc;

	reserve_measure(t->reserve, t->dfs, t->alone);
	rc = room_check(t) != 0 ? transfer_copy(t, old, true) : 0;
	raw_sizes_set(t, entry_class);
	if (rc != 0 || (rc = room_check(t)) != 0)
		return rc;
	raw_bytes = t->result.raw_bytes;
	t->reserve->begun_bytes += raw_bytes;
	rc = transfer_copy(t, old, false);
	t->reserve->ended_bytes += raw_bytes;
	raw_sizes_set(t, entry_class);
	return rc;
}

/* Make the file's new entry, and copy its data. The entry keeps the old times, because the writes
 * to the new array must not count as changes. A small file leaves its entry only if that tolerates
 * too few failures. */
static int
fill(struct transfer *t, daos_oclass_id_t entry_class)
{
	struct dfs_entry *e = &t->e;
	struct measure old, made;
	struct stat st;
	int rc = entry_measure(t->dfs, &t->old, &old);

	if (rc != 0)
		return rc;
	entry_to_stat(t->dfs, &t->old, &old, &st);
	e->flags &= ~(E_MIGRATING | E_SETTLED | E_ARRAY_TIME);
	if (class_failures(entry_class) < class_failures(t->result.oclass))
		e->flags &= ~E_SMALL;
	entry_array_set(e, t->stage.e.oid);
	e->oclass = t->result.oclass;
	e->chunk_size = t->result.chunk_bytes;
	e->mtime = st.st_mtim;
	e->ctime = st.st_ctim;
	t->result.bytes = min((uint64_t)st.st_size, (uint64_t)st.st_blocks * 512);
	raw_sizes_set(t, entry_class);
	if ((e->flags & E_SMALL) != 0)
		return 0;
	e->body_len = 0;
	rc = copy_if_fits(t, &old, entry_class);
	if (rc == 0)
		rc = entry_measure(t->dfs, e, &made);
	if (rc != 0)
		return rc;
	e->obj_hlc = max(made.changed, 1);
	e->flags |= file_settles(e) ? E_SETTLED : 0;
	return made.size == (uint64_t)st.st_size ? 0 : EBUSY;
}

/* --- the exchange --- */

static int
ticket_use(struct transfer *t, daos_handle_t th)
{
	struct dfs_entry ticket;
	struct place p;
	int rc = place_side_key(t->dfs, t->old.oid, TICKET_DKEY, &p);

	if (rc == 0)
		rc = entry_fetch(p.slot, th, NULL, &ticket);
	if (rc == ENOENT || (rc == 0 && !same_oid(ticket.oid, t->stage.e.oid)))
		rc = EBUSY;
	if (rc == 0)
		rc = entry_punch(p.slot, th, NULL);
	place_put(t->dfs, &p);
	return rc;
}

/* The entry is punched first, so that its targets refuse the commit if the file is open. */
static int
inode_replace(struct transfer *t, daos_handle_t th)
{
	struct entry_copy *copy = NULL;
	struct place p;
	int rc = change_begin(t, th, &p);

	if (rc != 0)
		return rc;
	t->change.checks = true;
	rc = entry_copy_read(p.slot, th, &t->old, NULL, &copy);
	if (rc == 0)
		rc = entry_remove(p.slot, th, &t->old);
	if (rc == 0)
		rc = entry_copy_write(copy, &t->e, p.slot, th);
	entry_copy_free(copy);
	place_put(t->dfs, &p);
	return rc;
}

/* Give the file its new array, and the orphan the old one. The orphan's ctime is set so that no
 * sweep frees it for ARRAY_GRACE_MS, in case this process ends. */
static int
exchange_tx(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct transfer *t = arg;
	const struct dfs_entry owner = {
	    .oid = t->old.oid, .mode = S_IFREG, .flags = E_EXTENDED | E_LINK};
	struct dfs_entry orphan = t->stage.e;
	int rc = inode_replace(t, th);

	orphan.flags = E_EXTENDED | E_WATCHED;
	entry_array_set(&orphan, entry_array(&t->old));
	orphan.ctime = time_of_ns(dc_clock_ns(true) - (DFS_WATCHED_MS - ARRAY_GRACE_MS) * MS_NS);
	if (rc == 0)
		rc = ticket_use(t, th);
	if (rc == 0)
		rc = record_write(dfs, th, orphan.oid, OWNER_DKEY, &owner);
	if (rc == 0)
		rc = record_write(dfs, th, orphan.oid, NULL, &orphan);
	t->may_have_won = rc == 0;
	return rc;
}

/* Run exchange_tx(), and repeat it after a refusal. That may have been for a new pool map, or for a
 * reader that has gone again. */
static int
exchange(struct transfer *t)
{
	enum { ATTEMPTS = 3 };
	int rc = 0;

	entry_advance(&t->e);
	for (int i = 1; rc == 0; i++) {
		t->change = (struct name_change){0};
		rc = tx_run_names(t->dfs, exchange_tx, t, &t->change);
		if (rc != EBUSY || !t->change.keeps || i == ATTEMPTS)
			break;
		rc = unopened_await(t);
	}
	return rc;
}

/* A sweep may have freed the orphan while the copy went on, so the array is punched in any case. If
 * E_MIGRATING stays set, that only costs the next writer a request. */
void
transfer_abandon(struct transfer *t)
{
	int rc = ticket_revoke(t->dfs->coh, side_oid(t->dfs->super_oid, t->old.oid), &t->stage.e);

	if (rc == 0 || !t->may_have_won) {
		t->may_have_won = false;
		(void)array_free(t->dfs, t->stage.e.oid);
	}
	if (rc == 0)
		(void)migration_cancel(t->dfs, t->inode);
}

static int
steps_run(struct transfer *t)
{
	daos_oclass_id_t entry_class;
	struct place p;
	int rc = inode_read(t->dfs, t->inode, DAOS_TX_NONE, &(struct entry_more){.body = t->body},
			    &t->old, &p);

	if (rc != 0)
		return rc;
	entry_class = daos_obj_id2class(p.slot.oid);
	place_put(t->dfs, &p);
	rc = t->old.nlink == 0 ? ENOENT : transfer_plan(t->dfs, t->m, &t->old, &t->result);
	if (rc == 0)
		rc = may_set_defaults(t->dfs, t->inode);
	if (rc == 0)
		rc = (t->old.flags & E_DELAYED) != 0 ? EBUSY : unopened_await(t);
	if (rc == 0)
		rc = begin(t);
	if (rc == 0)
		rc = unopened_await(t);
	if (rc == 0)
		rc = writers_ask(t);
	t->commit_ns = mono_ns() + MIGRATION_MIN_MS * MS_NS;
	return rc == 0 ? fill(t, entry_class) : rc;
}

int
transfer_prepare(struct transfer *t)
{
	int rc = file_recall(t->dfs, t->inode);

	t->stage = (struct stage){0};
	t->may_have_won = false;
	t->body = malloc(DFS_SMALL_MAX);
	if (rc == 0)
		rc = t->body == NULL ? ENOMEM : steps_run(t);
	if (rc != 0 && t->stage.e.mode != 0)
		transfer_abandon(t);
	free(t->body);
	t->body = NULL;
	return rc;
}

int
transfer_commit(struct transfer *t)
{
	int rc = exchange(t);

	if (rc != 0)
		transfer_abandon(t);
	return rc;
}
