/*
 * The log of delayed changes. One job stores it from its beginning, a batch at a time, so the
 * servers always have the state after some call. If a change cannot be stored, all later ones are
 * lost with it, because they may depend on it.
 */
#include "client/dfs/delegation/table.h"

#include "base/hash.h"
#include "client/dfs/delegation/delegation.h"
#include "client/object/caller.h"

enum {
	BATCH_NR = 1024,
	LOG_NR = 4 * BATCH_NR, /* beyond these, callers wait */
	LOG_BYTES = 2 * LOG_BATCH_BYTES,
	ACL_INDEX_BYTES = 512, /* for its key and its trees on a target */
	CLAIMS_MS = 60000,
	AGAIN_MS = 1000,
	GIVE_UP_MS = 600000, /* without an answer of the servers */
};

/* --- changes --- */

static struct change *
change_alloc(enum change_kind kind, daos_obj_id_t oid, const char *name, struct dfs_inode *inode)
{
	struct change *c = malloc(sizeof(*c) + strlen(name) + 1);

	if (c == NULL)
		return NULL;
	*c = (struct change){.kind = kind,
			     .caller = dc_caller(),
			     .is_silent = kind == CHANGE_STAMP,
			     .oid = oid,
			     .inode = inode != NULL ? inode_ref(inode) : NULL};
	memcpy(c->name, name, strlen(name) + 1);
	return c;
}

static struct change *
data_new(const struct dfs_entry *e, const struct array_data *data)
{
	struct change *c = change_alloc(CHANGE_DATA, e->oid, "", data->inode);
	size_t len = data->iod->arr_nr * sizeof(*c->ranges);

	if (c == NULL)
		return NULL;
	c->e = *e;
	c->range_nr = data->iod->arr_nr;
	c->ranges = malloc(len);
	c->body = blob_new(data->bytes, data->len);
	if (c->ranges != NULL && c->body != NULL) {
		memcpy(c->ranges, data->iod->arr_rgs, len);
		return c;
	}
	changes_free(data->inode->dfs, c);
	return NULL;
}

struct change *
change_new(struct slot s, enum change_kind kind, const struct dfs_entry *e,
	   const struct entry_more *more)
{
	struct change *c = change_alloc(kind, s.oid, s.key, s.dir);
	bool whole = true;

	if (c == NULL || e == NULL)
		return c;
	c->e = *e;
	c->born = more != NULL && more->born;
	c->is_silent = more != NULL && more->only_ends;
	if (more != NULL && more->body != NULL && more->from != more->to && e->body_len > 0)
		whole = (c->body = blob_new(more->body, e->body_len)) != NULL;
	c->cut_len = more != NULL && more->cut && e->body_len == 0 ? more->to : 0;
	whole = whole && (more == NULL || change_add_xattrs(c, more));
	if (whole && more != NULL && more->data != NULL && more->data->len > 0)
		whole = (c->next = data_new(e, more->data)) != NULL;
	if (!whole)
		changes_free(s.dfs, c);
	return whole ? c : NULL;
}

void
changes_free(dfs_t *dfs, struct change *first)
{
	struct room *room = NULL;

	for (struct change *c = first, *next; c != NULL; c = next) {
		next = c->next;
		inode_put(dfs, c->inode);
		blob_put(c->body);
		for (uint32_t i = 0; i < ACL_NR; i++)
			blob_put(c->acls[i]);
		room_move(&room, &c->room);
		free(c->ranges);
		free(c);
	}
	room_put(dfs->behind, room);
}

static size_t
change_bytes(const struct change *c)
{
	size_t bytes = sizeof(*c) + (c->body != NULL ? c->body->len : 0);

	for (uint32_t i = 0; i < ACL_NR; i++)
		bytes += c->acls[i] != NULL ? ACL_INDEX_BYTES + c->acls[i]->len : 0;
	return bytes;
}

/* --- appending --- */

bool
log_may_grow(const struct delegs *r)
{
	return r->delays && r->dfs->behind != NULL && !r->ending && r->failing_ns == 0 &&
	       r->change_nr < 2 * LOG_NR && r->change_bytes < 4 * (size_t)LOG_BYTES && !r->losing;
}

/* Reserve space on the servers for one change. Returns whether it has some. */
static bool
change_reserve(struct delegs *r, uint64_t session, struct change *ch)
{
	const bool is_entry = ch->inode != NULL && oid_is_dir(ch->oid);
	const daos_obj_id_t oid = is_entry ? slot_object(slot_in(ch->inode, ch->name)) : ch->oid;

	ch->has_room =
	    ch->has_room ||
	    room_take_slot(r->dfs->behind, session, oid, ch->name, change_bytes(ch) - sizeof(*ch),
			   ch->inserts && oid_is_dir(ch->oid), &ch->room);
	return ch->has_room;
}

/* A job that stores a buffer of write-behind has reserved its space already. If the servers refuse,
 * they may grant more once the log is stored. */
bool
changes_reserve(struct delegs *r, struct change *first)
{
	bool stores = job_stores(r->dfs->behind);
	const uint64_t session = r->session, seq = r->seq;

	for (struct change *ch = first; ch != NULL; ch = ch->next) {
		ch->has_room |= stores;
		if (!change_reserve(r, session, ch) &&
		    (seq <= r->stored_seq || log_wait(r, seq) != 0 ||
		     !change_reserve(r, session, ch)))
			return false;
	}
	return true;
}

static bool
makes_dir(const struct change *ch)
{
	return ch->born && S_ISDIR(ch->e.mode);
}

/* Can the change be delayed now? This also allocates all that change_apply() needs. */
static bool
change_fits(struct delegs *r, const struct change *ch)
{
	const struct item *item;
	struct cached *c;

	if (ch->kind == CHANGE_DATA)
		return true;
	if (ch->kind == CHANGE_STAMP)
		return deleg_lets_delay(r, cached_find(r, ch->inode->oid, false));
	c = cached_find(r, ch->oid, true);
	if (c == NULL || c->punch_nr > 0 || (oid_is_dir(ch->oid) && !deleg_lets_delay(r, c)))
		return false;
	if (ch->kind == CHANGE_PUNCH)
		return c->busy_nr == 0;
	item = item_find(r, c, ch->name, true);
	return item != NULL && item->busy_nr == 0 &&
	       (!makes_dir(ch) || cached_find(r, ch->e.oid, true) != NULL);
}

/* Apply a delayed change to the cache. */
static void
change_apply(struct delegs *r, struct change *ch)
{
	struct cached *c = cached_find(r, ch->oid, false);
	struct item *item;
	struct list *pos;

	if (ch->kind == CHANGE_DATA) {
		/* NOLINTNEXTLINE: a change of data has an inode */
		ch->inode->data_seq = ch->seq;
		return;
	}
	if (ch->kind == CHANGE_STAMP) {
		c = cached_find(r, ch->inode->oid, false);
		c->seq = ch->seq;
		c->logged_stamp_ns = ns_of_time(ch->e.mtime);
		return;
	}
	INVARIANT(!oid_is_dir(c->oid) ||
		  (c->write && c->state == DELEG_HELD && !deleg_lacks_groups(c)));
	parts_clear(r, ch);
	c->seq = ch->seq;
	c->change_nr = ++r->counter;
	if (ch->kind == CHANGE_PUNCH) {
		c->removed = true;
		list_for_each (pos, &c->items)
			item_set(r, list_entry(pos, struct item, link), NULL, NULL);
		return;
	}
	item = item_find(r, c, ch->name, false);
	INVARIANT(item->busy_nr == 0);
	ch->inserts = item->state == ITEM_ABSENT;
	ch->of_widened = c->extended != NULL;
	item->seq = ch->seq;
	item_change(r, item, ch);
	if (makes_dir(ch))
		deleg_of_new(r, cached_find(r, ch->e.oid, false), ch->seq);
}

/* With the lock: free the change's item and object if nothing needs them. */
static void
change_tidy(struct delegs *r, const struct change *ch)
{
	struct cached *c = ch->kind < CHANGE_DATA ? cached_find(r, ch->oid, false) : NULL;
	struct item *item = c != NULL ? item_find(r, c, ch->name, false) : NULL;

	if (item != NULL)
		item_tidy(r, item);
	if (c != NULL)
		cached_tidy(r, c);
}

/* Give the changes of one call the next number, append them to the log, and apply them to the
 * cache. */
static void
log_link(struct delegs *r, struct change *first)
{
	const uint64_t now_ns = mono_ns();
	struct change *last = first;
	uint32_t nr = 0;
	size_t bytes = 0;
	uint64_t seq;

	for (struct change *ch = first; ch != NULL; ch = ch->next, nr++) {
		INVARIANT(ch->has_room || ch->kind == CHANGE_DATA);
		ch->made_ns = now_ns;
		bytes += ch->bytes = change_bytes(ch);
		last = ch;
	}
	r->change_nr += nr;
	r->change_bytes += bytes;
	pthread_mutex_lock(&r->log_lock);
	if (r->first == NULL)
		behind_count(r->dfs->behind, 1);
	seq = ++r->seq;
	if (!first->is_silent || first != last)
		r->call_seq = seq;
	*r->last = first;
	r->last = &last->next;
	pthread_mutex_unlock(&r->log_lock);
	for (struct change *ch = first; ch != NULL; ch = ch == last ? NULL : ch->next) {
		ch->seq = seq;
		change_apply(r, ch);
	}
}

bool
log_append(struct delegs *r, struct change *first)
{
	bool fits = log_may_grow(r) && call_may_delay(r->dfs->behind);

	for (const struct change *ch = first; fits && ch != NULL; ch = ch->next)
		fits = ch->has_room && change_fits(r, ch);
	for (const struct change *ch = first; !fits && ch != NULL; ch = ch->next)
		change_tidy(r, ch);
	if (fits)
		log_link(r, first);
	return fits;
}

bool
log_adopt_session(dfs_t *dfs, uint64_t session)
{
	struct delegs *r = dfs->delegs;

	if (r->session != session) {
		delegs_lock(r);
		if (r->deleg_nr == 0 && r->getting_nr == 0 && r->first == NULL)
			delegs_session_set(r, session);
		delegs_unlock(r);
	}
	return r->session == session && log_may_grow(r);
}

/* The writes have been acknowledged, so they go to the log whatever its state. */
int
log_add_data(dfs_t *dfs, const struct array_data *data)
{
	const struct dfs_entry e = inode_entry(data->inode);
	struct change *c = data_new(&e, data);
	struct delegs *r = dfs->delegs;
	bool alive;

	if (c == NULL)
		return ENOMEM;
	object_lock(r, e.oid);
	alive = r->session == job_session() && !dc_session_ended(dfs->coh, r->session, false);
	if (alive)
		log_link(r, c);
	object_unlock(r, e.oid);
	if (alive)
		log_throttle(r);
	else
		changes_free(dfs, c);
	return alive ? 0 : ESTALE;
}

void
log_keep_room(dfs_t *dfs, struct room **room)
{
	struct delegs *r = dfs->delegs;

	if (!delegs_delays(dfs) || *room == NULL)
		return;
	pthread_mutex_lock(&r->log_lock);
	if (r->first != NULL)
		room_move(&container_of(r->last, struct change, next)->room, room);
	pthread_mutex_unlock(&r->log_lock);
}

/* Start the log's jobs if they are needed. `running` is read without the lock. That is safe because
 * the caller has held a lock since it made the work, so a job that ends meanwhile has seen it. */
static void
log_jobs_start(struct delegs *r)
{
	if (!r->jobs[JOB_KEEP].running || (!r->jobs[JOB_STORE].running && log_is_due(r)))
		jobs_start(r);
}

bool
delegs_stamp_delay(struct dfs_inode *dir, uint64_t ns)
{
	struct delegs *r = dir->dfs->delegs;
	struct change *c;
	bool delayed;

	if (!delegs_delays(dir->dfs))
		return false;
	c = change_alloc(CHANGE_STAMP, dir_stamp_object(dir->dfs, dir->oid), "t0", dir);
	if (c == NULL)
		return false;
	c->e.mtime = time_of_ns(ns);
	object_lock(r, dir->oid);
	delayed = change_fits(r, c);
	object_unlock(r, dir->oid);
	delayed = delayed && changes_reserve(r, c);
	object_lock(r, dir->oid);
	delayed = delayed && log_append(r, c);
	object_unlock(r, dir->oid);
	if (delayed)
		log_jobs_start(r);
	else
		changes_free(r->dfs, c);
	return delayed;
}

bool
log_is_due(const struct delegs *r)
{
	return r->change_nr > 0 && (r->wanted_seq > r->stored_seq || r->change_nr >= BATCH_NR ||
				    r->change_bytes >= LOG_BATCH_BYTES);
}

void
log_throttle(struct delegs *r)
{
	const uint64_t first_seq = r->stored_seq + 1;

	table_trim_if_full(r);
	log_jobs_start(r);
	if (r->change_nr > LOG_NR || r->change_bytes > LOG_BYTES)
		log_wait(r, min(first_seq, r->seq));
}

/* --- waiting --- */

void
log_hurry(dfs_t *dfs, uint64_t seq)
{
	struct delegs *r = dfs->delegs;

	delegs_lock(r);
	r->wanted_seq = max(r->wanted_seq, min(seq, r->seq));
	r->closed_seq = max(r->closed_seq, r->wanted_seq);
	delegs_unlock(r);
	log_jobs_start(r);
}

int
log_wait(struct delegs *r, uint64_t seq)
{
	const uint32_t failure_nr = r->failure_nr;
	uint64_t pause_ns = 0;
	int rc = 0;

	if (seq > r->stored_seq)
		log_hurry(r->dfs, seq);
	while (rc == 0 && seq > r->stored_seq) {
		rc = jobs_pause(&pause_ns);
		if (rc == 0 && failure_nr != r->failure_nr)
			rc = EIO;
		log_jobs_start(r);
	}
	return seq <= r->stored_seq ? 0 : rc;
}

int
log_settle(struct delegs *r, uint64_t seq)
{
	uint32_t loss_nr = r->loss_nr;
	int rc = log_wait(r, seq);

	return rc == 0 && loss_nr != r->loss_nr ? r->loss_err : rc;
}

uint64_t
delegs_seq(dfs_t *dfs, daos_obj_id_t oid)
{
	struct delegs *r = dfs->delegs;
	const struct cached *c;
	uint64_t seq;

	if (!delegs_delays(dfs))
		return 0;
	object_lock(r, oid);
	c = cached_find(r, oid, false);
	seq = c != NULL ? c->seq : 0;
	object_unlock(r, oid);
	return seq;
}

int
delegs_settle_all(dfs_t *dfs)
{
	int rc = behind_pass(dfs);

	return rc == 0 && delegs_delays(dfs) ? log_wait(dfs->delegs, dfs->delegs->seq) : rc;
}

int
behind_settle(dfs_t *dfs, bool only_calls)
{
	struct delegs *r = dfs->delegs;
	int rc;

	if (!behind_is_ahead(dfs))
		return 0;
	rc = behind_pass(dfs);
	return rc ?: log_settle(r, only_calls ? r->call_seq : r->seq) ?: call_refusal(dfs->behind);
}

void
log_check(dfs_t *dfs)
{
	struct delegs *r = dfs->delegs;

	if (delegs_delays(dfs) && r->change_nr > 0 && session_is_fenced(dfs->behind, r->session))
		log_wait(r, r->seq);
}

int
delegs_settle(dfs_t *dfs, daos_obj_id_t oid)
{
	return delegs_delays(dfs) ? log_settle(dfs->delegs, delegs_seq(dfs, oid)) : 0;
}

bool
delegs_is_delayed(dfs_t *dfs, daos_obj_id_t oid)
{
	return delegs_delays(dfs) && delegs_seq(dfs, oid) > dfs->delegs->stored_seq;
}

int
delegs_settle_data(dfs_t *dfs, const struct dfs_inode *inode)
{
	return delegs_delays(dfs) ? log_settle(dfs->delegs, inode->data_seq) : 0;
}

bool
delegs_data_is_delayed(dfs_t *dfs, const struct dfs_inode *inode)
{
	return delegs_delays(dfs) && inode->data_seq > dfs->delegs->stored_seq;
}

/* --- storing --- */

/* Return the last change of the next batch. Other threads append only behind the tail. */
static struct change *
batch_choose(struct delegs *r, const struct change *tail, uint32_t *ret_nr)
{
	uint32_t most = r->batch_nr != 0 ? r->batch_nr : BATCH_NR;
	struct change *last = r->first;
	size_t bytes = last->bytes;

	for (*ret_nr = 1; last != tail; ++*ret_nr) {
		if (last->next->seq != last->seq && (*ret_nr >= most || bytes >= LOG_BATCH_BYTES))
			break;
		last = last->next;
		bytes += last->bytes;
	}
	return last;
}

/* Choose the user whom the batch's request names. It is the author of a pseudo-random byte of the
 * batch, so that over time each user is charged for their own share. */
static const struct obj_caller *
batch_payer(const struct change *first, const struct change *last)
{
	uint64_t bytes = last->bytes;

	for (const struct change *c = first; c != last; c = c->next)
		bytes += c->bytes;
	for (bytes = hash_u64(last->seq) % bytes; bytes >= first->bytes; first = first->next)
		bytes -= first->bytes;
	return first->caller;
}

/* Prepare to store the changes up to seq, which others may see from now on. It waits for the claims
 * that those need, because nobody may find a new directory before its targets know of the
 * delegation. */
static int
batch_close(struct delegs *r, uint64_t seq)
{
	uint64_t until_ns = mono_ns() + CLAIMS_MS * MS_NS, pause_ns = 0;

	for (;;) {
		const struct list *pos;
		bool waits = false;

		delegs_lock(r);
		r->closed_seq = max(r->closed_seq, seq);
		list_for_each (pos, &r->claims)
			waits |= list_entry(pos, const struct cached, of_claims)->claim_seq <= seq;
		delegs_unlock(r);
		if (!waits || mono_ns() > until_ns)
			return waits ? ETIMEDOUT : 0;
		jobs_start(r);
		jobs_pause(&pause_ns);
	}
}

/* After a loss: empty an object's cache, and give up its delegation. */
static void
object_forget(struct delegs *r, daos_obj_id_t oid)
{
	struct cached *c = cached_find(r, oid, false);

	if (c == NULL)
		return;
	cached_clear(r, c);
	c->version = 0;
	c->removed = false;
	deleg_leave(r, c, false);
}

static bool
is_unclaimed(struct delegs *r, daos_obj_id_t dir)
{
	const struct cached *c = cached_find(r, dir, false);

	return c != NULL && c->claim == DELEG_NEW;
}

/* With the lock: take the changes up to last from the log. */
static struct change *
log_cut(struct delegs *r, struct change *last, bool lost)
{
	struct change *first = r->first;
	uint32_t nr = 0;
	size_t bytes = 0;

	INVARIANT(first->seq == r->stored_seq + 1);
	INVARIANT(last->next == NULL || (!lost && last->next->seq == last->seq + 1));
	INVARIANT(lost || last->seq <= r->closed_seq);
	pthread_mutex_lock(&r->log_lock);
	r->first = last->next;
	if (r->first == NULL) {
		r->last = &r->first;
		behind_count(r->dfs->behind, -1);
	}
	pthread_mutex_unlock(&r->log_lock);
	last->next = NULL;
	r->failing_ns = 0;
	r->stored_seq = last->seq;
	for (const struct change *ch = first; ch != NULL; ch = ch->next, nr++) {
		INVARIANT(lost || !makes_dir(ch) || !is_unclaimed(r, ch->e.oid));
		bytes += ch->bytes;
		if (lost)
			object_forget(r, ch->oid);
		if (lost && makes_dir(ch))
			object_forget(r, ch->e.oid);
		/* The delegation of a directory outlasts its changes, and so keeps their items. */
		if (lost || ch->kind != CHANGE_PUT || !oid_is_dir(ch->oid))
			change_tidy(r, ch);
	}
	r->change_nr -= nr;
	r->change_bytes -= bytes;
	return first;
}

/* Report the files and names whose changes, up to last, are lost. */
static void
changes_lose(struct delegs *r, const struct change *last, int err)
{
	struct losing l = {.behind = r->dfs->behind, .err = err};
	const struct change *told = NULL;

	for (const struct change *c = r->first; c != NULL; c = c == last ? NULL : c->next) {
		if (c->is_silent) /* no call has made it */
			continue;
		if (c->kind == CHANGE_DATA && (told == NULL || !same_oid(told->e.oid, c->oid))) {
			loss_of_inode(&l, c->inode);
			told = c;
		} else if (c->kind != CHANGE_DATA && c->e.mode != 0) {
			loss_of_file(&l, c->e.oid, c->born);
		}
		if (c->kind == CHANGE_DATA || c->inode == NULL ||
		    (told != NULL && told->inode == c->inode && strcmp(told->name, c->name) == 0))
			continue;
		loss_of_name(&l, c->inode, c->name);
		told = c;
	}
	loss_end(&l);
}

/* Drop the whole log, and report the loss. The session ends first. Nothing that depends on the lost
 * changes can then be stored, and nobody waits for a file whose E_DELAYED they would have
 * cleared. */
static void
log_lose(struct delegs *r, uint64_t session, int err)
{
	struct change *first, *last;

	dc_session_abandon(r->dfs->coh, session);
	delegs_lock(r);
	r->losing = true;
	last = container_of(r->last, struct change, next);
	delegs_unlock(r);
	changes_lose(r, last, err);
	delegs_lock(r);
	r->loss_err = no_room(err) ? err : EIO;
	r->loss_nr++;
	r->batch_nr = 0;
	r->losing = false;
	first = log_cut(r, last, true);
	delegs_unlock(r);
	changes_free(r->dfs, first);
}

/* Record that the servers have not said whether they have the batch. Returns whether to try again.
 * An unmount is no reason to give up, because the calls that made the changes have succeeded. */
static bool
silence_note(struct delegs *r)
{
	uint64_t now_ns = mono_ns();
	bool again;

	delegs_lock(r);
	r->failure_nr++;
	if (r->failing_ns == 0)
		r->failing_ns = now_ns;
	again = r->ops->waits_without_limit(r->host) || now_ns - r->failing_ns < GIVE_UP_MS * MS_NS;
	delegs_unlock(r);
	if (again)
		dc_sleep(AGAIN_MS * MS_NS);
	return again;
}

static bool
is_refusal(int rc)
{
	return no_room(rc) || rc == E2BIG || rc == EOVERFLOW || rc == EINVAL || rc == EPERM;
}

void
log_store(struct delegs *r)
{
	struct change *first, *last;
	uint64_t session;
	uint32_t nr;
	bool repeats;
	int rc;

	delegs_lock(r);
	first = r->first;
	last = container_of(r->last, struct change, next);
	session = r->session;
	repeats = r->failing_ns != 0;
	delegs_unlock(r);
	last = batch_choose(r, last, &nr);
	rc = batch_close(r, last->seq);
	dc_session_bind(session);
	(void)dc_caller_bind(batch_payer(first, last));
	if (rc == 0)
		rc = batch_store(r, first, last, repeats, false);
	if (rc == E2BIG && first->seq == last->seq)
		rc = batch_store(r, first, last, repeats, true);
	dc_session_bind(0);
	(void)dc_caller_bind(NULL);

	if (rc != 0 || r->dfs->behind->delay_nr == 0)
		batch_arrays_close(r);
	if (rc == 0) {
		delegs_lock(r);
		r->batch_nr =
		    r->batch_nr == 0 ? 0 : min(r->batch_nr + r->batch_nr / 8 + 1, BATCH_NR);
		if (r->stored_seq < r->leave_seq && list_empty(&r->releasing[true]))
			r->progress_ns = mono_ns();
		first = log_cut(r, last, false);
		delegs_unlock(r);
		changes_free(r->dfs, first);
	} else if (dc_session_ended(r->dfs->coh, session, false)) {
		log_lose(r, session, ESTALE);
	} else if (is_refusal(rc) && first->seq != last->seq) {
		/* Store what can be, and find the change that cannot. A batch has whole calls, so
		 * the next one is shorter only if it ends before the last call. */
		r->batch_nr = 0;
		for (const struct change *c = first; c->seq != last->seq && r->batch_nr < nr / 2;
		     c = c->next)
			r->batch_nr++;
	} else if (is_refusal(rc) || !silence_note(r)) {
		log_lose(r, session, rc == EPERM ? ESTALE : rc);
	}
}
