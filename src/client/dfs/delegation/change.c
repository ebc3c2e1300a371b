/*
 * Reading and changing entries on a mount with delegations. A change is delayed if a delegation
 * allows that: it is applied to the cache, and appended to the log. Otherwise it is direct: it goes
 * to the servers after all delayed changes, and the cache is then updated. table.h defines the
 * terms.
 */
#include "client/dfs/delegation/charge.h"
#include "client/dfs/delegation/helper/hooks.h"
#include "client/dfs/delegation/table.h"

enum { READS_MAX = 16, ATTEMPTS_MAX = 8, DOUBT_MS = 10000 };

/* A transaction. It runs either on the servers, or on the cache so that its changes can be
 * delayed. */
struct txn {
	struct list link;
	uint64_t cookie;
	/* `missed` is set when a delayed transaction turns out to need the servers. */
	bool delayed, missed;
	struct change *first, **last;
	struct {
		daos_obj_id_t oid;
		uint64_t change_nr;
	} reads[READS_MAX];
	uint32_t read_nr;
	/* The oldest delayed change that it has read in an object that is no directory, or 0. */
	uint64_t outside_seq;
};

/* Return an id that chooses the shard of a transaction. */
static daos_obj_id_t
txn_id(uint64_t cookie)
{
	return (daos_obj_id_t){.hi = cookie ^ cookie >> 32};
}

static struct txn *
txn_find(struct delegs *r, daos_handle_t th)
{
	struct txn *found = NULL;
	struct list *pos;

	if (r == NULL || daos_handle_is_inval(th))
		return NULL;
	object_lock(r, txn_id(th.cookie));
	list_for_each (pos, &object_shard(r, txn_id(th.cookie))->txns)
		if (list_entry(pos, struct txn, link)->cookie == th.cookie)
			found = list_entry(pos, struct txn, link);
	object_unlock(r, txn_id(th.cookie));
	return found;
}

static void
txn_begin(struct delegs *r, struct txn *t, uint64_t cookie, bool delayed)
{
	*t = (struct txn){.cookie = cookie, .delayed = delayed, .last = &t->first};
	object_lock(r, txn_id(cookie));
	list_push_back(&object_shard(r, txn_id(cookie))->txns, &t->link);
	object_unlock(r, txn_id(cookie));
}

static bool
txn_writes(const struct txn *t, struct slot s)
{
	for (const struct change *c = t->first; c != NULL; c = c->next)
		if (same_oid(c->oid, s.oid) && strcmp(c->name, s.key) == 0)
			return true;
	return false;
}

/* Take the lock that is needed to delay, begin or end a change. `known` is false at the end of a
 * change whose outcome is unknown. Returns true if the lock is only that of the directory. */
static bool
change_lock(struct delegs *r, const struct change *ch, bool known)
{
	if (known && ch->next == NULL && ch->kind != CHANGE_PUNCH && deleg_possible(ch->oid) &&
	    !(ch->born && S_ISDIR(ch->e.mode))) {
		const struct cached *c;

		object_lock(r, ch->oid);
		c = cached_find(r, ch->oid, false);
		if (c != NULL && !c->removed)
			return true;
		object_unlock(r, ch->oid);
	}
	delegs_lock(r);
	return false;
}

static void
change_unlock(struct delegs *r, const struct change *ch, bool only_dir)
{
	if (only_dir)
		object_unlock(r, ch->oid);
	else
		delegs_unlock(r);
}

static int
txn_miss(struct txn *t)
{
	t->missed = true;
	return DELEGS_MISS;
}

/* --- direct changes --- */

/* Make the change's item busy, so that the cache does not answer for it until the change ends. */
static void
direct_mark(struct delegs *r, struct change *ch)
{
	struct cached *c = cached_find(r, ch->oid, true);
	struct item *item = NULL;

	if (c != NULL && ch->kind != CHANGE_PUNCH)
		item = item_find(r, c, ch->name, true);
	ch->marks = item != NULL || (c != NULL && ch->kind == CHANGE_PUNCH);
	if (!ch->marks)
		return;
	if (item != NULL) {
		item->torn |= item->busy_nr++ > 0;
		item_withdraw(r, item);
	}
	c->punch_nr += item == NULL;
	c->busy_nr++;
	parts_clear(r, ch);
	c->change_nr = ++r->counter;
}

/* Begin a direct change: make its item busy, and wait until the log is stored. No change of the
 * slot is delayed from here on. */
static int
direct_begin(struct delegs *r, struct change *ch)
{
	const bool only_dir = change_lock(r, ch, true);
	uint64_t seq;
	int rc;

	direct_mark(r, ch);
	seq = r->seq;
	change_unlock(r, ch, only_dir);
	rc = ch->marks ? log_settle(r, seq) : ENOMEM;
	return rc == 0 && r->dfs->behind != NULL ? call_refusal(r->dfs->behind) : rc;
}

bool
change_was_refused(int rc)
{
	return rc == ENOENT || rc == EEXIST || rc == ENOTEMPTY || rc == ENOTDIR || rc == EISDIR ||
	       rc == EINVAL || rc == ERESTART || no_room(rc) || rc == EPERM || rc == EMLINK ||
	       rc == EXDEV;
}

/* Empty an object's cache, give up its delegation, and ask for none for a while. A request with an
 * unknown outcome may still be executed, and would recall nothing. */
static void
doubt(struct delegs *r, struct cached *c)
{
	if (c == NULL)
		return;
	cached_clear(r, c);
	c->version = 0;
	c->doubted_ns = mono_ns() + DOUBT_MS * MS_NS;
	for (uint32_t kind = 0; kind < GET_KIND_NR; kind++)
		c->retry_ns[kind] = c->doubted_ns;
	deleg_leave(r, c, false);
}

/* Call doubt() for a directory and its parts. With `create`, the mount also refrains from the
 * delegations that it has not had so far. */
static void
slot_doubt(struct delegs *r, daos_obj_id_t dir, const char *name, bool create)
{
	doubt(r, cached_find(r, dir, create));
	doubt(r, cached_find(r, deleg_part_id(dir, "", 0), create));
	doubt(r, cached_find(r, deleg_part_id(dir, ".", 1), create));
	doubt(r, cached_find(r, deleg_part_id(dir, name, strlen(name)), create));
}

/* Update the cache after a direct change that has succeeded, or whose outcome is unknown. */
static void
direct_apply(struct delegs *r, const struct change *ch, int rc)
{
	struct cached *c = cached_find(r, ch->oid, false);
	struct item *item = c != NULL ? item_find(r, c, ch->name, false) : NULL;
	struct cached *born =
	    rc == 0 && ch->born && S_ISDIR(ch->e.mode) ? cached_find(r, ch->e.oid, true) : NULL;

	if (born != NULL)
		born->born_ns = mono_ns();
	if (c == NULL)
		return;
	INVARIANT(rc != 0 || item == NULL || item->seq <= r->stored_seq);
	if (rc == 0 && item != NULL && !item->torn) {
		item_change(r, item, ch);
	} else if (rc == 0 && item != NULL) {
		item_forget(r, item);
	} else if (deleg_possible(c->oid)) {
		slot_doubt(r, c->oid, ch->name, rc != 0);
		c->removed |= rc == 0 && ch->kind == CHANGE_PUNCH; /* so that its record is freed */
	}
}

static void
direct_unmark(struct delegs *r, const struct change *ch)
{
	struct cached *c = cached_find(r, ch->oid, false);
	struct item *item = ch->kind != CHANGE_PUNCH ? item_find(r, c, ch->name, false) : NULL;

	INVARIANT(c->busy_nr > 0 && (item != NULL ? item->busy_nr : c->punch_nr) > 0);
	INVARIANT(item == NULL || item->shared_seq == 0);
	parts_clear(r, ch);
	c->busy_nr--;
	c->punch_nr -= item == NULL;
	c->change_nr = ++r->counter;
	if (item != NULL && --item->busy_nr == 0) {
		item->torn = false;
		if (c->state == DELEG_HELD)
			item_publish(r, item, c->oid);
		item_tidy(r, item);
	}
	cached_tidy(r, c);
}

/* End the direct changes of one call, whose result is rc, and free them. */
static void
direct_end(struct delegs *r, struct change *first, int rc)
{
	bool only_dir;

	if (first == NULL)
		return;
	dfs_helpers_follow(r->dfs); /* a helper's change may have come first */
	only_dir = change_lock(r, first, first->marks && (rc == 0 || change_was_refused(rc)));
	for (const struct change *ch = first; ch != NULL && !change_was_refused(rc); ch = ch->next)
		direct_apply(r, ch, rc);
	for (const struct change *ch = first; ch != NULL; ch = ch->next)
		if (ch->marks)
			direct_unmark(r, ch);
	change_unlock(r, first, only_dir);
	table_trim_if_full(r);
	if (!only_dir && !change_was_refused(rc))
		jobs_start(r);
	changes_free(r->dfs, first);
}

/* --- changes of helpers --- */

void
helper_change_begin(struct delegs *r, struct slot s, struct change *ch)
{
	if (ch != NULL) {
		const bool only_dir = change_lock(r, ch, true);
		struct cached *c;

		direct_mark(r, ch);
		c = cached_find(r, s.oid, false);
		/* The change of another node may have come after it. */
		if (ch->marks && c->cleared_nr > r->shared->followed_nr)
			item_find(r, c, s.key, false)->torn = true;
		change_unlock(r, ch, only_dir);
	}
	if (ch == NULL || !ch->marks) {
		delegs_lock(r);
		slot_doubt(r, s.oid, s.key, true);
		delegs_unlock(r);
	}
}

/* Update the cache with the outcome of a helper's change. The helper does not pass on the data or
 * the attributes that it has stored with the inode. */
static void
outcome_apply(struct delegs *r, const struct change *ch, const struct shared_slot *slot)
{
	struct item *item = item_find(r, cached_find(r, ch->oid, false), ch->name, false);
	const struct dfs_entry *e = slot->outcome == OUTCOME_PRESENT ? &slot->e : NULL;
	struct cached *born;

	item_forget(r, item);
	if (!item->torn)
		item_set(r, item, e, NULL);
	time_advance(r, ch->oid, slot->time_ns);
	if (e != NULL && !ch->of_file && (born = cached_find(r, e->oid, true)) != NULL)
		born->born_ns = slot->born_ns;
}

void
helper_change_end(struct delegs *r, struct change *ch, const struct shared_slot *slot)
{
	const bool only_dir = change_lock(r, ch, slot != NULL && ch->marks && ch->of_file);

	if (slot == NULL || !ch->marks)
		slot_doubt(r, ch->oid, ch->name, true);
	else if (slot->outcome != OUTCOME_SAME)
		outcome_apply(r, ch, slot);
	if (ch->marks)
		direct_unmark(r, ch);
	change_unlock(r, ch, only_dir);
	table_trim_if_full(r);
}

/* --- one change --- */

/* A call of entry_insert(), entry_replace() or entry_remove(). */
struct request {
	struct slot s;
	daos_handle_t th;
	const struct dfs_entry *old, *e;
	const struct entry_more *more;
};

static int
request_send(const struct request *q)
{
	if (q->e == NULL)
		return entry_punch(q->s, q->th, q->old);
	return q->old == NULL ? entry_store_new(q->s, q->th, q->e, q->more)
			      : entry_store_over(q->s, q->th, q->old, q->e, q->more);
}

/* Send the request of a mount without delegations. It may be the helper of one that has some. */
static int
request_send_plain(const struct request *q)
{
	int rc = helper_request_begin(q->s, q->e, q->more != NULL && q->more->born);

	if (rc == 0)
		rc = request_send(q);
	if (daos_handle_is_inval(q->th))
		helper_request_end(q->s.dfs, rc);
	return rc;
}

/* Is the request of a kind that can be delayed? */
static bool
request_is_plain(const struct request *q)
{
	if (q->more != NULL && !values_are_acls(q->more->values, q->more->value_nr))
		return false;
	return q->e == NULL || q->more == NULL || !q->more->born || !S_ISDIR(q->e->mode) ||
	       dc_right_possible(q->s.dfs->coh, q->e->oid, true);
}

/* Check the request's condition as the servers would. known is what the slot holds, or NULL. */
static int
condition_check(const struct request *q, const struct dfs_entry *known)
{
	if (q->e != NULL && q->old == NULL)
		return known == NULL ? 0 : EEXIST;
	if (known == NULL)
		return ENOENT;
	if (q->old == NULL)
		return known->flags == E_PLAIN_SMALL ? 0 : ENOENT;
	if ((known->flags & E_EXTENDED) == 0)
		return DELEGS_MISS;
	return same_oid(known->oid, q->old->oid) && known->serial == q->old->serial ? 0 : ENOENT;
}

enum { NEEDS_ITEM = DELEGS_MISS + 1, NEEDS_ROOM };

/* Try to delay the change. NEEDS_ITEM: the entry has to be read first. NEEDS_ROOM: space has to be
 * reserved first. */
static int
delay_attempt(struct delegs *r, const struct request *q, struct change *ch)
{
	const bool only_dir = change_lock(r, ch, true);
	const struct cached *c = cached_find(r, q->s.oid, false);
	struct dfs_entry known;
	struct probe probe;
	int rc = item_read(r, q->s, NULL, &known, &probe);

	if (!deleg_lets_delay(r, c) || probe.change_nr == 0)
		rc = DELEGS_MISS;
	else if (rc == DELEGS_MISS)
		rc = NEEDS_ITEM;
	else
		rc = condition_check(q, rc == 0 ? &known : NULL);
	if (rc == 0 && q->s.note != NULL && (q->s.note->m.flags & NOTE_UNOPENED) != 0 && c->opened)
		rc = DELEGS_MISS;
	if (rc == 0 && !ch->has_room)
		rc = NEEDS_ROOM;
	if (rc == 0 && !log_append(r, ch))
		rc = DELEGS_MISS;
	change_unlock(r, ch, only_dir);
	if (rc == 0 && !only_dir) /* a new directory has to be claimed */
		jobs_start(r);
	return rc;
}

/* Delay the change if possible. Returns 0 if the log has it, and DELEGS_MISS if it has to be
 * direct. */
static int
request_delay(struct delegs *r, const struct request *q, struct change *ch)
{
	struct dfs_entry e;
	int rc;

	if (!r->delays || q->s.dir == NULL || !request_is_plain(q))
		return DELEGS_MISS;
	rc = delay_attempt(r, q, ch);
	if (rc == DELEGS_MISS && deleg_obtain(q->s, WANT_WRITE))
		rc = delay_attempt(r, q, ch);
	if (rc == NEEDS_ITEM) {
		slot_read(r, q->s, NULL, &e);
		rc = delay_attempt(r, q, ch);
	}
	if (rc == NEEDS_ROOM && changes_reserve(r, ch))
		rc = delay_attempt(r, q, ch);
	if (rc == 0)
		log_throttle(r);
	return rc > DELEGS_MISS ? DELEGS_MISS : rc;
}

static int
txn_add(struct delegs *r, struct txn *t, struct slot s, struct change *ch)
{
	bool again = txn_writes(t, s);

	*t->last = ch;
	t->last = &ch->next;
	return t->delayed || again ? 0 : direct_begin(r, ch);
}

static int
request_run(const struct request *q)
{
	struct delegs *r = delegs_of(q->s);
	struct txn *t = txn_find(r, q->th);
	bool with_data = q->more != NULL && q->more->data != NULL;
	struct change *ch;
	int rc;

	if (r == NULL)
		return with_data ? ENOTSUP : request_send_plain(q);
	if (t != NULL && t->delayed && !request_is_plain(q))
		return txn_miss(t);
	if (t == NULL && (rc = behind_pass(r->dfs)) != 0)
		return rc;
	ch = change_new(q->s, q->e != NULL ? CHANGE_PUT : CHANGE_REMOVE, q->e, q->more);
	if (ch == NULL)
		return ENOMEM;
	ch->inserts = q->e != NULL && q->old == NULL;
	ch->of_file = t == NULL && (q->e != NULL ? !S_ISDIR(q->e->mode) : q->old == NULL);
	if (t != NULL) {
		rc = txn_add(r, t, q->s, ch);
		return rc != 0 || t->delayed ? rc : request_send(q);
	}
	rc = request_delay(r, q, ch);
	if (rc == DELEGS_MISS && !with_data) {
		rc = direct_begin(r, ch);
		if (rc != 0) {
			direct_end(r, ch, EPERM); /* nothing was sent */
			return rc;
		}
		rc = request_send(q);
		direct_end(r, ch, rc);
	} else if (rc != 0) {
		changes_free(r->dfs, ch);
	}
	return rc == DELEGS_MISS ? ENOTSUP : rc;
}

/* Copy the values to the name's stand-in, if it has one (charge.h). */
static int
values_charge(struct slot s, daos_handle_t th, daos_obj_id_t oid, const struct entry_more *more,
	      uint64_t flags)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && more != NULL && i < more->value_nr; i++)
		rc = stand_in_change(s, th, oid, &more->values[i], flags);
	return rc;
}

int
entry_insert(struct slot s, daos_handle_t th, const struct dfs_entry *e,
	     const struct entry_more *more)
{
	struct value body = {.akey = "body", .buf = (void *)"", .len = 1};
	int rc = request_run(&(struct request){.s = s, .th = th, .e = e, .more = more});

	if (rc != 0 || !name_has_stand_in(s.dir, e->oid))
		return rc;
	if (S_ISLNK(e->mode) && more != NULL && more->body != NULL)
		body = (struct value){body.akey, more->body, more->to};
	rc = stand_in_change(s, th, e->oid, &body, 0);
	return rc != 0 ? rc : values_charge(s, th, e->oid, more, 0);
}

int
entry_replace(struct slot s, daos_handle_t th, const struct dfs_entry *old,
	      const struct dfs_entry *e, const struct entry_more *more)
{
	const int rc = values_charge(s, th, e->oid, more, DAOS_COND_DKEY_UPDATE);

	if (rc != 0)
		return rc;
	return request_run(&(struct request){.s = s, .th = th, .old = old, .e = e, .more = more});
}

int
entry_remove(struct slot s, daos_handle_t th, const struct dfs_entry *old)
{
	const int rc = request_run(&(struct request){.s = s, .th = th, .old = old});

	return rc != 0 || old == NULL ? rc : stand_in_change(s, th, old->oid, NULL, 0);
}

/* --- reads --- */

/* With the lock: record that the transaction depends on the object as it is now. Returns false if
 * it has too many reads. */
static bool
read_note(struct txn *t, const struct cached *c)
{
	if (t->read_nr == READS_MAX)
		return false;
	t->reads[t->read_nr].oid = c->oid;
	t->reads[t->read_nr++].change_nr = c->change_nr;
	return true;
}

/* Read an entry from the cache for a delayed transaction. No delegation covers a slot outside the
 * directories. Such a slot is this mount's alone for as long as no other client can have seen its
 * last change. */
static int
delayed_read_attempt(struct delegs *r, struct txn *t, struct slot s, struct entry_more *more,
		     struct dfs_entry *ret_e)
{
	struct probe probe;
	struct cached *c;
	bool own;
	int rc;

	object_lock(r, s.oid);
	rc = item_read(r, s, more, ret_e, &probe);
	c = cached_find(r, s.oid, false);
	own = s.dir != NULL ? deleg_lets_delay(r, c) : probe.seq > r->closed_seq;
	if (own && rc == DELEGS_MISS)
		rc = s.dir != NULL ? NEEDS_ITEM : rc;
	else if (!own || !read_note(t, c))
		rc = DELEGS_MISS;
	if (own && s.dir == NULL && (t->outside_seq == 0 || probe.seq < t->outside_seq))
		t->outside_seq = probe.seq;
	object_unlock(r, s.oid);
	return rc;
}

static int
delayed_read(struct delegs *r, struct txn *t, struct slot s, struct entry_more *more,
	     struct dfs_entry *ret_e)
{
	int rc;

	if (txn_writes(t, s))
		return txn_miss(t);
	rc = delayed_read_attempt(r, t, s, more, ret_e);
	if (rc == DELEGS_MISS && s.dir != NULL && deleg_obtain(s, WANT_WRITE))
		rc = delayed_read_attempt(r, t, s, more, ret_e);
	if (rc == NEEDS_ITEM) {
		slot_read(r, s, more, ret_e);
		rc = delayed_read_attempt(r, t, s, more, ret_e);
	}
	return rc >= DELEGS_MISS ? txn_miss(t) : rc;
}

int
entry_read(struct slot s, daos_handle_t th, struct entry_more *more, struct dfs_entry *ret_e)
{
	struct delegs *r = delegs_of(s);
	struct txn *t = txn_find(r, th);
	int rc;

	if (t != NULL && t->delayed)
		return delayed_read(r, t, s, more, ret_e);
	if (r != NULL && t == NULL)
		return slot_read(r, s, more, ret_e);
	rc = r != NULL ? delegs_settle(s.dfs, s.oid) : 0;
	return rc != 0 ? rc : entry_fetch(s, th, more, ret_e);
}

/* --- transactions --- */

/* Check in the cache that a directory is empty, before a delayed transaction removes it. */
static int
delayed_dir_check(struct delegs *r, struct txn *t, daos_obj_id_t oid)
{
	struct dfs_inode *dir = inode_find(r->dfs, oid);
	struct cached *c;
	int rc = DELEGS_MISS;

	if (dir == NULL)
		return txn_miss(t);
	if (!dir_is_widened(dir)) { /* a batch punches no extension */
		deleg_obtain(slot_in(dir, ""), WANT_WRITE);
		page_load(r, slot_in(dir, ""));
	}
	inode_put(r->dfs, dir);
	object_lock(r, oid);
	c = cached_find(r, oid, false);
	if (deleg_lets_delay(r, c) && !c->wide && c->busy_nr == 0 && read_note(t, c)) {
		if (c->item_nr[ITEM_PRESENT] > 0)
			rc = ENOTEMPTY;
		else if (c->complete && c->item_nr[ITEM_UNKNOWN] == 0)
			rc = 0;
	}
	object_unlock(r, oid);
	return rc == DELEGS_MISS ? txn_miss(t) : rc;
}

int
delegs_tx_punch(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid)
{
	struct slot s = {.key = "", .dfs = dfs, .oid = oid};
	struct txn *t = txn_find(dfs->delegs, th);
	struct change *ch;
	int rc;

	if (t == NULL)
		return DELEGS_MISS;
	rc = t->delayed && oid_is_dir(oid) ? delayed_dir_check(dfs->delegs, t, oid) : 0;
	if (rc != 0)
		return rc == DELEGS_MISS ? EAGAIN : rc;
	ch = change_new(s, CHANGE_PUNCH, NULL, NULL);
	rc = ch != NULL ? txn_add(dfs->delegs, t, s, ch) : ENOMEM;
	return rc == 0 && !t->delayed ? DELEGS_MISS : rc;
}

bool
delegs_tx_is_delayed(dfs_t *dfs, daos_handle_t th)
{
	const struct txn *t = txn_find(dfs != NULL ? dfs->delegs : NULL, th);

	return t != NULL && t->delayed;
}

int
delegs_tx_miss(dfs_t *dfs, daos_handle_t th)
{
	return txn_miss(txn_find(dfs->delegs, th));
}

/* Is all that the transaction has read still unchanged and covered? */
static bool
reads_hold(struct delegs *r, const struct txn *t)
{
	for (uint32_t i = 0; i < t->read_nr; i++) {
		const struct cached *c = cached_find(r, t->reads[i].oid, false);

		if (c == NULL || c->change_nr != t->reads[i].change_nr ||
		    (oid_is_dir(c->oid) && !deleg_lets_delay(r, c)))
			return false;
	}
	return t->outside_seq == 0 || t->outside_seq > r->closed_seq;
}

int
delegs_tx_delay(dfs_t *dfs, int (*fn)(dfs_t *dfs, daos_handle_t th, void *arg), void *arg)
{
	struct delegs *r = dfs->delegs;
	int rc = behind_pass(dfs);

	rc = rc != 0 ? rc : ERESTART;
	for (uint32_t i = 0; delegs_delays(dfs) && rc == ERESTART && i < ATTEMPTS_MAX; i++) {
		struct txn t;

		txn_begin(r, &t, (uintptr_t)&t, true);
		rc = fn(dfs, (daos_handle_t){t.cookie}, arg);
		if (rc == 0 && !t.missed && t.first != NULL)
			t.missed = dfs->behind == NULL || !changes_reserve(r, t.first);
		delegs_lock(r);
		list_del(&t.link);
		if (t.missed)
			rc = DELEGS_MISS;
		else if (!reads_hold(r, &t))
			rc = ERESTART;
		else if (rc == 0 && t.first != NULL && !log_append(r, t.first))
			rc = DELEGS_MISS;
		delegs_unlock(r);
		if (rc == 0)
			log_throttle(r);
		else
			changes_free(dfs, t.first);
	}
	return rc == ERESTART ? DELEGS_MISS : rc;
}

int
delegs_tx_begin(dfs_t *dfs, daos_handle_t th, struct txn **ret_txn)
{
	*ret_txn = dfs->delegs != NULL ? malloc(sizeof(**ret_txn)) : NULL;
	if (*ret_txn != NULL)
		txn_begin(dfs->delegs, *ret_txn, th.cookie, false);
	return dfs->delegs != NULL && *ret_txn == NULL ? ENOMEM : 0;
}

void
delegs_tx_end(dfs_t *dfs, struct txn *txn, int rc)
{
	helper_request_end(dfs, rc);
	if (txn == NULL)
		return;
	object_lock(dfs->delegs, txn_id(txn->cookie));
	list_del(&txn->link);
	object_unlock(dfs->delegs, txn_id(txn->cookie));
	direct_end(dfs->delegs, txn->first, rc);
	free(txn);
}
