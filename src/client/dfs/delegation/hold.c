/*
 * Getting a delegation, claiming one for delayed changes, and giving it up. table.h defines the
 * terms, and server/object/delegation/README.md the requests.
 */
#include "base/time_units.h"
#include "client/dfs/delegation/delegation.h"
#include "client/dfs/delegation/helper/hooks.h"
#include "client/dfs/delegation/table.h"
#include "client/dfs/core/superblock.h"

enum {
	MISSES_MIN = 2,      /* one lookup is cheaper than a delegation */
	PART_MISSES_MIN = 6, /* more than a stat and an rmdir of a directory make */
	/* An extension is asked after one miss for this many of its groups. They all answer in one
	 * round trip. */
	GROUPS_PER_MISS = 4,
	REFUSED_MS = 1000,
	YOUNG_MS = 500,
	FAILED_MS = 5000,
	CLAIM_AGAIN_MS = 200,
	CLAIMS_AT_ONCE = 32,
	/* With delegations at this many targets, the mount takes few more that need a WAIT. */
	LINKS_MANY = 256,
	NEW_NS = SECOND_NS, /* the lease of a directory that nobody else knows of */
	BRIEF_NS = LEASE_VALID_NS(DELEG_BRIEF_MS),
	LEASE_NS = LEASE_VALID_NS(DELEG_LEASE_MS),
};

uint64_t
deleg_until(const struct delegs *r, const struct cached *c)
{
	uint64_t now_ns, until_ns = UINT64_MAX;
	const struct list *pos;

	if (c == NULL || c->state != DELEG_HELD || c->recalled || c->punch_nr > 0)
		return 0;
	now_ns = mono_ns();
	if (r->dfs->epoch != 0 || c->claim == DELEG_NEW)
		return now_ns + NEW_NS;
	list_for_each (pos, &c->target_leases) {
		const struct target_lease *s =
		    list_entry(pos, const struct target_lease, of_cached);

		until_ns = s->era != s->link->era ? 0 : min(until_ns, s->link->until_ns);
	}
	until_ns = list_empty(&c->target_leases) ? c->until_ns : max(until_ns, c->until_ns);
	return now_ns < until_ns ? until_ns : 0;
}

bool
deleg_holds(const struct delegs *r, const struct cached *c)
{
	return deleg_until(r, c) != 0;
}

bool
deleg_lets_delay(const struct delegs *r, const struct cached *c)
{
	return deleg_holds(r, c) && c->writable && !c->removed && log_may_grow(r);
}

static void
tenure_begin(struct delegs *r, struct cached *c)
{
	if (c->state != DELEG_NONE)
		return;
	c->state = DELEG_HELD;
	c->tenure++;
	if (r->shared != NULL)
		r->shared->holder = r->session;
	c->used_ns = mono_ns();
	list_push_back(&r->held, &c->of_state);
	r->deleg_nr += r->dfs->epoch == 0;
}

static void
claim_add(struct delegs *r, struct cached *c, uint8_t claim, uint64_t seq)
{
	c->claim = claim;
	c->claim_seq = seq;
	c->claimed_ver = 0;
	list_push_back(&r->claims, &c->of_claims);
}

void
deleg_of_new(struct delegs *r, struct cached *c, uint64_t seq)
{
	tenure_begin(r, c);
	c->write = c->writable = c->complete = c->stamp_known = true;
	c->seq = seq;
	claim_add(r, c, DELEG_NEW, seq);
}

void
deleg_leave(struct delegs *r, struct cached *c, bool lost)
{
	if (r->dfs->epoch != 0)
		return;
	lease_publish(r, c, 0);
	watches_end(r, c, (struct recalled_files){.all = UINT64_MAX}, 0);
	if (lost && c->write && c->claim == 0 && c->seq > r->stored_seq)
		claim_add(r, c, DELEG_RECLAIM, 0);
	if (lost)
		r->granted_ns = 0;
	if (c->state == DELEG_HELD && c->delay == NULL && !c->draining) {
		c->draining = true;
		r->draining_nr++;
	}
	if (c->delay != NULL) {
		c->recalled = true;
		c->delay->behind->buffers->recalled(c->delay);
	} else if (c->getting && c->claim == 0) {
		c->recalled = true; /* the getter gives it up */
	} else if (c->state == DELEG_HELD) {
		c->state = DELEG_LEAVING;
		list_del(&c->of_state);
		list_push_back(&r->leaving[c->write], &c->of_state);
	}
}

/* --- getting --- */

/* One attempt to get a delegation. */
struct asking {
	struct slot s;
	enum want want;
	uint32_t kind;           /* enum get_kind */
	daos_obj_id_t extension; /* or nil */
	struct dc_deleg deleg;
	struct first_page *first; /* may be NULL */
	daos_obj_id_t file, data; /* WANT_PAGES */
};

static uint32_t
kind_choose(const struct cached *c, const struct asking *a)
{
	if (a->want != WANT_WRITE)
		return a->want >= WANT_EXTENSION ? GET_EXTENSION : GET_READ;
	return (c != NULL && c->wide) || dir_is_widened(a->s.dir) ? GET_WRITE | GET_EXTENSION
								  : GET_WRITE;
}

/* Count a miss in a widened directory. Is it time to ask the groups of its extension for the
 * delegation too? */
static bool
extension_is_due(struct delegs *r, struct cached *c, const struct asking *a)
{
	const bool write = a->want == WANT_WRITE;

	if (dir_group_nr(c->oid) != 1 || r->link_nr >= 2 * LINKS_MANY ||
	    (write ? c->write || !log_may_grow(r)
		   : c->state != DELEG_HELD || !deleg_lacks_groups(c)))
		return false;
	return a->want == WANT_LISTING || (!write && c->group_versions != NULL && c->complete) ||
	       ++c->extension_miss_nr >=
		   (write ? 0 : MISSES_MIN) + dir_group_nr(a->extension) / GROUPS_PER_MISS;
}

/* Should the mount send a GET now? This also counts the miss. */
static bool
is_worth_asking(struct delegs *r, struct cached *c, const struct asking *a)
{
	const enum want want = a->want;
	const uint64_t key = a->deleg.key;
	bool write = want == WANT_WRITE;
	uint64_t now_ns = mono_ns();

	if (c == NULL || c->getting || c->state == DELEG_LEAVING || c->removed || r->ending ||
	    now_ns < r->retry_ns)
		return false;
	if (want == WANT_FILE)
		return (c->state == DELEG_NONE || (c->files >> key & 1) == 0) &&
		       (now_ns >= c->retry_ns[GET_READ] || (c->refused >> key & 1) == 0);
	if (want == WANT_FILE_IN_TURN)
		return (c->state == DELEG_NONE || (c->files >> key & 1) == 0) &&
		       r->link_nr < LINKS_MANY;
	if (want == WANT_PART_IN_TURN)
		return c->state == DELEG_NONE && r->link_nr < LINKS_MANY && now_ns >= c->doubted_ns;
	if (want == WANT_PAGES || want == WANT_PAGED_ENTRY)
		return c->state == DELEG_NONE;
	if (now_ns < c->retry_ns[a->kind])
		return false;
	if ((a->kind & GET_EXTENSION) != 0)
		return extension_is_due(r, c, a);
	if ((c->state == DELEG_HELD && (!write || c->write)) || (write && !log_may_grow(r)))
		return false;
	if (want == WANT_PART)
		return r->link_nr < LINKS_MANY && ++c->miss_nr >= PART_MISSES_MIN;
	if (want == WANT_AHEAD || want == WANT_ENTRY)
		return r->link_nr < LINKS_MANY;
	if (c->version != 0 || want == WANT_ALL || write)
		return true;
	if (want == WANT_TIME)
		return r->link_nr < LINKS_MANY;
	return want == WANT_NAME && ++c->miss_nr >= MISSES_MIN;
}

/* A rollback ends all sessions, and changes files without their delegations. */
void
delegs_session_set(struct delegs *r, uint64_t session)
{
	if (r->session != 0 && r->session != session) {
		table_outdate(r);
		r->report = (struct report){0};
	}
	r->session = session;
}

/* Get the session for a GET. -DER_BUSY: the mount still has delegations of another one. A write
 * delegation always checks that the session is alive, because delayed changes need that. */
static int
session_choose(struct delegs *r, bool write, uint64_t *session)
{
	int rc = 0;

	if (*session == 0 || write || dc_session_ended(r->dfs->coh, *session, false))
		rc = dc_holder_get(r->dfs->coh, session);
	delegs_lock(r);
	if (rc == 0 && (r->session == 0 || (r->deleg_nr == 0 && r->getting_nr == 1 && !r->first)))
		delegs_session_set(r, *session);
	if (rc != 0 && rc != -DER_OP_CANCELED)
		r->retry_ns = mono_ns() + REFUSED_MS * MS_NS;
	if (rc == 0 && r->session != *session)
		rc = -DER_BUSY;
	delegs_unlock(r);
	return rc;
}

/* Give a new generation to each file of the home that may have changed. `held` has the files that
 * the mount has held without a break. */
static void
generations_advance(struct delegs *r, struct cached *home, const struct dc_deleg *deleg,
		    uint64_t held)
{
	const uint64_t same = home->version == 0 ? 0
			      : deleg->unchanged ? UINT64_MAX
						 : deleg->unchanged_files | held;
	const uint64_t generation = ++r->counter;

	for (uint32_t key = 0; key < DELEG_HOME_FILES; key++)
		if ((same >> key & 1) == 0)
			home->generations[key] = generation;
}

/* Record a delegation that was granted, and drop what the answer does not confirm. */
static void
granted(struct delegs *r, struct cached *c, const struct dc_deleg *deleg, uint64_t held,
	uint64_t until_ns)
{
	if (deleg_is_home(c->oid)) {
		generations_advance(r, c, deleg, held);
		watches_end(r, c, (struct recalled_files){.all = ~held}, 0);
	}
	if (!deleg->unchanged || c->version == 0) {
		cached_clear(r, c);
		c->known_ns = mono_ns();
		c->wide = deleg->wide;
	}
	/* The target would still know the time of any change in so young a directory. It has named
	 * none, so the directory is empty. */
	if (deleg->time_ns == 0 && !deleg->opened && c->version == 0 && !c->wide &&
	    c->born_ns != 0 && mono_ns() - c->born_ns < YOUNG_MS * MS_NS)
		c->complete = c->stamp_known = true;
	if (deleg_is_home(c->oid) || !daos_obj_id_is_nil(c->file)) {
		c->exclusive |= deleg->time_ns;
	} else if (deleg->time_ns != 0 && !c->wide) {
		c->stamp_ns = max(c->stamp_ns, deleg->time_ns);
		c->stamp_known = true;
	}
	c->version = deleg_is_part(c->oid) ? 0 : deleg->version;
	c->grantor = deleg->targets[0];
	c->files = deleg->files;
	c->ranges_nr = 0;
	c->has_retried = false;
	c->opened = deleg->opened;
	c->until_ns = until_ns;
	if ((deleg->flags & DELEG_BRIEF) == 0)
		return;
	if (mono_ns() >= r->brief_until_ns)
		r->brief_ver = deleg->map_ver;
	r->brief_until_ns = max(r->brief_until_ns, until_ns);
}

/* Record a GET that has failed, and when to try again. */
static void
refused(struct cached *c, const struct dc_deleg *deleg, uint32_t kind, int rc)
{
	uint64_t now_ns = mono_ns(), *retry_ns = &c->retry_ns[kind];
	uint64_t bit = 1ULL << deleg->key % 64; /* the key of a part is a hash */

	c->refused = rc != -DER_BUSY ? UINT64_MAX : now_ns < *retry_ns ? c->refused | bit : bit;
	if (kind == GET_READ && *retry_ns != 0) /* this GET has waited for its time */
		c->has_retried = false;
	if (rc != -DER_BUSY || now_ns >= *retry_ns)
		*retry_ns = now_ns + (rc == -DER_BUSY ? REFUSED_MS : FAILED_MS) * MS_NS;
}

/* Record the answer to a GET. Returns whether the mount has the delegation now. */
static bool
answer_note(struct delegs *r, struct cached *c, const struct dc_deleg *deleg, uint32_t kind,
	    uint64_t sent_ns, int rc)
{
	bool write = (deleg->flags & DELEG_WRITE) != 0;
	uint64_t lease_ns = (deleg->flags & DELEG_BRIEF) != 0 ? BRIEF_NS : LEASE_NS;
	uint64_t until_ns = report_limit(r, deleg->map_ver, sent_ns + lease_ns);
	const uint64_t held = files_held_throughout(c, deleg);

	if (rc == 0 && until_ns == 0)
		rc = -DER_BUSY;
	c->getting = false;
	r->getting_nr--;
	if (deleg->target_nr > 0) {
		tenure_begin(r, c);
		c->write |= write;
		c->grant = deleg->grant;
	}
	if (!target_leases_add(r, c, c->oid, deleg))
		rc = -DER_NOMEM;
	if (rc == 0)
		granted(r, c, deleg, held, until_ns);
	else
		refused(c, deleg, kind, rc);
	if (c->recalled || (rc != 0 && deleg->target_nr > 0))
		deleg_leave(r, c, false);
	c->recalled = false;
	return rc == 0 && c->state != DELEG_LEAVING;
}

/* Record the answers for the further objects that a GET has asked for (regain.c). After an error,
 * the target may have granted any of them. One that it has not granted is asked for alone later. */
static void
further_note(struct delegs *r, const struct dc_deleg *first, uint64_t sent_ns, int rc)
{
	struct dc_deleg deleg = *first;

	deleg.files = UINT64_MAX;
	deleg.time_ns = 0;
	deleg.unchanged = deleg.opened = true;
	for (uint32_t i = 0; i < first->further->nr; i++) {
		struct cached *c = cached_find(r, first->further->v[i].oid, false);

		deleg.version = first->further->v[i].grant;
		if (rc == 0 ? (first->further_granted >> i & 1) != 0 : first->target_nr > 0) {
			answer_note(r, c, &deleg, GET_READ, sent_ns, rc);
			continue;
		}
		c->getting = c->recalled = false;
		r->getting_nr--;
	}
}

/* Send the GETs, and return whether the mount has the delegation. The lock is held on return. */
static bool
ask_and_lock(struct delegs *r, struct cached *c, struct asking *a)
{
	struct dc_deleg deleg = a->deleg;
	struct deleg_list further = {0};
	struct extension_get *groups = NULL;
	bool extends = (a->kind & GET_EXTENSION) != 0, has_page, has;
	int rc = session_choose(r, a->want == WANT_WRITE, &deleg.session);
	uint64_t sent_ns;

	if (rc == 0 && extends)
		rc = extension_learn(r, c, a->s.dir, &a->extension);
	deleg.further = &further;
	delegs_lock(r);
	if (rc == 0 && deleg.flags == 0 && !extends)
		regain_choose(r, c, &further);
	if (further.nr > 0) /* above that of any release of them */
		deleg.grant = ++r->grant;
	delegs_unlock(r);
	sent_ns = mono_ns();
	if (rc == 0)
		rc = a->first != NULL ? first_page_ask(a->first, &deleg)
				      : dc_right_get(r->dfs->coh, a->s.oid, &deleg);
	if (rc == 0 && a->want == WANT_PAGES && deleg.opened)
		rc = dc_deleg_call(
		    r->dfs->coh,
		    &(struct dc_deleg_call){.op = DELEG_MARK, .oid = a->data, .user = deleg.user});
	extends &= rc == 0;
	if (extends)
		groups = extension_ask(r, c, a->extension, &deleg);
	if (deleg.flags == DELEG_BRIEF)
		deleg.target_nr = 0;
	delegs_lock(r);
	r->map_ver = max(r->map_ver, deleg.map_ver);
	if (rc == 0 && !report_holding(r))
		r->retry_ns = mono_ns() + REFUSED_MS * MS_NS;
	if (extends)
		rc = extension_note(r, c, groups, &deleg, rc);
	if (rc == 0 && deleg.unchanged)
		regain_count(r);
	further_note(r, &deleg, sent_ns, rc);
	has_page = first_page_is_current(a->first, c);
	has = answer_note(r, c, &deleg, a->kind, sent_ns, rc);
	if (has && has_page)
		first_page_note(r, c, a->first);
	c->ahead = has && a->want == WANT_AHEAD;
	return has;
}

/* Run is_worth_asking() under the lock of the object alone, which decides most cases. After true,
 * obtain() decides again under the lock of the mount, and counts the miss. */
static bool
may_be_worth_asking(struct delegs *r, daos_obj_id_t id, struct asking *a)
{
	bool worth = a->want != WANT_KNOWN;
	struct cached *c;

	object_lock(r, id);
	c = cached_find(r, id, false);
	if (c != NULL) {
		const uint32_t miss_nr = c->miss_nr, extension_miss_nr = c->extension_miss_nr;

		a->kind = kind_choose(c, a);
		worth = is_worth_asking(r, c, a);
		if (worth) {
			c->miss_nr = miss_nr;
			c->extension_miss_nr = extension_miss_nr;
		}
	}
	object_unlock(r, id);
	return worth;
}

static uint32_t
tag_of(enum want want)
{
	switch (want) {
	case WANT_AHEAD:
		return DELEG_AHEAD;
	case WANT_FILE_IN_TURN:
		return DELEG_IN_TURN;
	case WANT_PART_IN_TURN:
	case WANT_PAGED_ENTRY:
		return DELEG_FOR_PAGES;
	default:
		return 0;
	}
}

static bool
obtain(struct slot s, enum want want, uint64_t key, const daos_obj_id_t file_and_data[2])
{
	struct delegs *r = s.dfs->delegs;
	struct asking a = {
	    .s = s,
	    .want = want,
	    .deleg = {.flags = want == WANT_WRITE ? DELEG_WRITE : 0,
		      .user = dfs_user(r->dfs),
		      .tag = tag_of(want),
		      .name = deleg_possible(s.oid) && deleg_is_super(s.oid) ? ROOT_NAME : NULL,
		      .key = key}};
	daos_obj_id_t id = s.oid;
	struct dfs_inode *dir;
	struct cached *c;
	uint32_t tenure;
	bool has, reads;
	int rc;

	if (dc_job_self() == NULL)
		return false;
	if (want == WANT_PAGES) {
		id = deleg_pages_id(s.oid, key);
		a.deleg.flags = DELEG_PART;
		a.file = file_and_data[0];
		a.data = file_and_data[1];
	} else if (want >= WANT_PART && want <= WANT_PAGED_ENTRY) {
		id = deleg_part_id(s.oid, s.key, strlen(s.key));
		a.deleg.flags = DELEG_PART;
		a.deleg.key = id.lo;
		a.deleg.name = s.key[0] != '\0' && strcmp(s.key, ".") != 0 ? s.key : NULL;
		a.s.oid = a.deleg.name != NULL ? slot_object(s) : s.oid;
	}
	if (want == WANT_WRITE || want == WANT_EXTENSION)
		a.extension = extension_known(s.dir);
	if (!may_be_worth_asking(r, id, &a))
		return false;
	reads =
	    want < WANT_WRITE && s.dir != NULL && !dir_is_widened(s.dir) && dfs_delegates(s.dfs);
	delegs_lock(r);
	c = cached_find(r, id, want != WANT_KNOWN);
	a.kind = kind_choose(c, &a);
	has = is_worth_asking(r, c, &a);
	if (has && s.dfs->epoch != 0) {
		tenure_begin(r, c);
	} else if (has) {
		c->getting = true;
		r->getting_nr++;
		a.deleg.session = r->session;
		a.deleg.grant = ++r->grant;
		a.deleg.version = c->version;
		c->file = a.file;
		c->group_nr = dir_group_nr(a.s.oid);
		if (want == WANT_FILE && c->state == DELEG_NONE && r->link_nr >= LINKS_MANY)
			a.deleg.flags = DELEG_BRIEF;
		if (a.kind == (GET_WRITE | GET_EXTENSION))
			a.deleg.flags |= DELEG_ALL_GROUPS;
		a.first = reads ? first_page_create(r, c, s.dir) : NULL;
	}
	table_trim(r);
	delegs_unlock(r);
	if (!has || s.dfs->epoch != 0)
		return has;

	dir = (a.kind & GET_EXTENSION) != 0 ? inode_ref(s.dir) : NULL;
	has = ask_and_lock(r, c, &a);
	if (has && c->extended == NULL) {
		c->extended = dir;
		dir = NULL;
	}
	tenure = c->tenure;
	c->pin_nr++;
	delegs_unlock(r);
	inode_put(s.dfs, dir);
	free(a.first);
	table_trim_if_full(r);
	jobs_start(r);

	/* From now on nobody can remove the directory, but somebody may have before. */
	rc = has && want == WANT_WRITE ? r->inodes->dir_there(s.dfs, DAOS_TX_NONE, s.dir) : ENOENT;
	delegs_lock(r);
	c->pin_nr--;
	c->writable |= rc == 0 && c->state == DELEG_HELD && c->tenure == tenure;
	delegs_unlock(r);
	return has;
}

bool
deleg_obtain(struct slot s, enum want want)
{
	if (want >= WANT_PART && s.dir == NULL)
		return false;
	return obtain(s, want, 0, NULL);
}

bool
deleg_obtain_file(struct delegs *r, daos_obj_id_t home, uint64_t key, enum want want)
{
	return obtain((struct slot){.dfs = r->dfs, .oid = home}, want, key, NULL);
}

bool
deleg_obtain_pages(struct delegs *r, daos_obj_id_t file, daos_obj_id_t data)
{
	uint64_t key;
	const struct slot home = {.dfs = r->dfs, .oid = file_home(r->dfs, file, &key)};

	return obtain(home, WANT_PAGES, key, (daos_obj_id_t[]){file, data});
}

bool
delegs_others_open(struct slot s)
{
	struct delegs *r = s.dfs->delegs;
	const struct cached *c;
	bool opened;

	object_lock(r, s.oid);
	c = cached_find(r, s.oid, false);
	opened = c != NULL && c->opened;
	object_unlock(r, s.oid);
	return opened;
}

void
delegs_note_lock(struct slot s)
{
	struct delegs *r = delegs_of(s);
	struct cached *c;

	if (r == nullptr)
		return;
	object_lock(r, s.oid);
	c = cached_find(r, s.oid, false);
	if (c != nullptr && !c->has_retried && mono_ns() < c->retry_ns[GET_READ] &&
	    mono_ns() >= c->doubted_ns) {
		c->has_retried = true;
		c->retry_ns[GET_READ] = 0;
	}
	object_unlock(r, s.oid);
}

/* --- claiming --- */

struct claiming {
	struct delegs *delegs;
	struct cached *v[CLAIMS_AT_ONCE];
	uint32_t nr;
	bool failed;
	struct deleg_unreached unreached; /* by this pass */
};

/* Send one claim. After a refusal the targets refuse the delayed changes too, and the log reports
 * that. */
static int
claim_make(void *arg, uint32_t i)
{
	struct claiming *cl = arg;
	struct delegs *r = cl->delegs;
	struct cached *c = cl->v[i];
	struct dc_deleg deleg = {.user = dfs_user(r->dfs)};
	uint64_t sent_ns = mono_ns();
	int rc = -DER_BUSY;
	struct extension_get *groups = NULL;
	daos_obj_id_t extension;
	bool needed, extends, whole;

	delegs_lock(r);
	deleg.session = r->session;
	deleg.grant = ++r->grant;
	needed = c->seq > r->stored_seq;
	extends = needed && c->extended != NULL;
	extension = c->extension;
	deleg.flags = DELEG_WRITE | c->claim | (extends ? DELEG_ALL_GROUPS : 0);
	c->getting = true;
	r->getting_nr++;
	delegs_unlock(r);
	if (needed)
		rc = dc_right_get(r->dfs->coh, c->oid, &deleg);
	if (extends)
		groups = extension_ask(r, c, extension, &deleg);
	whole = dc_right_possible(r->dfs->coh, c->oid, true) &&
		dc_map_version(r->dfs->coh) == deleg.map_ver;
	delegs_lock(r);
	c->getting = false;
	r->getting_nr--;
	c->grant = deleg.grant;
	if (extends)
		rc = extension_note(r, c, groups, &deleg, rc);
	if (!target_leases_add(r, c, c->oid, &deleg))
		rc = -DER_NOMEM;
	/* The mount may have reported the newer map already. */
	if (rc == 0 && deleg.map_ver < r->map_ver)
		rc = -DER_STALE;
	c->claimed_ver = c->claim == DELEG_RECLAIM || !whole ? deleg.map_ver : 0;
	if (c->claim == DELEG_NEW && rc == 0) {
		c->version = deleg.version;
		c->until_ns = report_limit(r, deleg.map_ver, sent_ns + LEASE_NS);
	}
	if (rc == 0 || rc == -DER_BUSY || rc == -DER_EVICTED) {
		c->claim = 0;
		list_del(&c->of_claims);
		if (rc != 0 || !whole)
			deleg_leave(r, c, false);
	} else {
		cl->failed = true;
		if (c->claim == DELEG_RECLAIM)
			deleg_unreached_add(&cl->unreached, deleg.unreached.ranks,
					    deleg.unreached.nr);
		deleg_unreached_add(&r->unreached, cl->unreached.ranks, cl->unreached.nr);
		list_del(&c->of_claims);
		list_push_back(&r->claims, &c->of_claims);
	}
	delegs_unlock(r);
	return 0;
}

/* Try each claim once. Those that fail or are added meanwhile go to the end of the list. */
void
claims_make(struct delegs *r)
{
	struct claiming cl = {.delegs = r};
	uint32_t left = 0;
	struct list *pos;
	int rc = 0;

	delegs_lock(r);
	list_for_each (pos, &r->claims)
		left++;
	for (; rc == 0 && left > 0; left -= cl.nr) {
		pos = r->claims.next;
		for (cl.nr = 0; cl.nr < min(left, CLAIMS_AT_ONCE); pos = pos->next)
			cl.v[cl.nr++] = list_entry(pos, struct cached, of_claims);
		delegs_unlock(r);
		rc = together(cl.nr, claim_make, &cl);
		delegs_lock(r);
	}
	cl.failed |= rc != 0;
	if (rc == 0)
		r->unreached = cl.unreached;
	delegs_unlock(r);
	jobs_start(r);
	if (cl.failed)
		dc_sleep(CLAIM_AGAIN_MS * MS_NS);
}

/* --- giving up --- */

struct leaving {
	dfs_t *dfs;
	struct cached *v[DELEG_LIST_MAX];
	daos_obj_id_t oids[DELEG_LIST_MAX];
	uint32_t nr;
};

static bool
is_leaving(daos_obj_id_t oid, void *arg)
{
	const struct leaving *l = arg;

	for (uint32_t i = 0; i < l->nr; i++)
		if (same_oid(l->oids[i], oid))
			return true;
	return false;
}

/* Wait until the log is stored and the leaving delegations are claimed. All changes are stored, and
 * not only those of these directories, because an inode with hard links is outside its
 * directory. */
static void
changes_store(struct delegs *r, const struct leaving *l)
{
	uint64_t seq, pause_ns = 0;

	delegs_lock(r);
	seq = r->leave_seq = r->seq;
	delegs_unlock(r);
	while (log_wait(r, seq) != 0)
		;
	delegs_lock(r);
	for (uint32_t i = 0; i < l->nr; i++) {
		while (l->v[i]->claim != 0) {
			delegs_unlock(r);
			jobs_start(r);
			jobs_pause(&pause_ns);
			delegs_lock(r);
		}
	}
	delegs_unlock(r);
}

/* Store a directory's time before its write delegation ends. Delayed changes do not tell the target
 * their time, and the host may not have stored it yet. */
static int
time_store(void *arg, uint32_t i)
{
	const struct cached *c = ((struct leaving *)arg)->v[i];
	dfs_t *dfs = ((struct leaving *)arg)->dfs;
	struct dfs_inode *dir;
	bool due;

	object_lock(dfs->delegs, c->oid);
	due = c->seq != 0 && c->stamp_ns > c->logged_stamp_ns && !c->removed;
	object_unlock(dfs->delegs, c->oid);
	dir = due ? inode_find(dfs, c->oid) : NULL;
	if (dir != NULL)
		dir_time_store(dir, true);
	inode_put(dfs, dir);
	return 0;
}

static void
leaving_choose(struct delegs *r, struct list *from, struct leaving *l)
{
	delegs_lock(r);
	for (struct list *pos = from->next; pos != from && l->nr < DELEG_LIST_MAX;
	     pos = pos->next) {
		l->v[l->nr] = list_entry(pos, struct cached, of_state);
		l->oids[l->nr] = l->v[l->nr]->oid;
		l->nr++;
	}
	delegs_unlock(r);
}

void
delegs_leave(struct delegs *r, bool write)
{
	struct leaving l = {.dfs = r->dfs};

	leaving_choose(r, &r->leaving[write], &l);
	if (write) {
		changes_store(r, &l);
		together(l.nr, time_store, &l);
	}
	if (r->ops->recall != NULL)
		r->ops->recall(r->host, l.oids, l.nr);
	delegs_lock(r);
	for (uint32_t i = 0; i < l.nr; i++) {
		l.v[i]->draining = false;
		list_del(&l.v[i]->of_state);
		list_push_back(&r->releasing[write], &l.v[i]->of_state);
	}
	r->draining_nr -= l.nr;
	delegs_unlock(r);
}

void
homes_narrow(struct delegs *r, const struct deleg_list *homes)
{
	struct leaving l = {.dfs = r->dfs, .nr = homes->nr};

	for (uint32_t i = 0; i < l.nr; i++)
		l.oids[i] = homes->v[i].oid;
	if (r->ops->recall != NULL)
		r->ops->recall(r->host, l.oids, l.nr);
	r->inodes->announce(r->dfs, is_leaving, &l);
}

/* Assert that the mount no longer relies on these delegations. Others may change the objects, or
 * see them, as soon as the targets hear of the release. */
static void
release_check(struct delegs *r, const struct leaving *l)
{
	delegs_lock(r);
	for (uint32_t i = 0; i < l->nr; i++) {
		const struct cached *c = l->v[i];

		INVARIANT(c->state == DELEG_LEAVING && !c->draining);
		INVARIANT(!lease_is_published(r, c));
		INVARIANT(!oid_is_dir(c->oid) || c->seq <= r->stored_seq);
		INVARIANT(c->delay == NULL);
	}
	delegs_unlock(r);
}

void
delegs_release(struct delegs *r, bool write)
{
	struct dfs_inode *extended[DELEG_LIST_MAX];
	struct leaving l = {.dfs = r->dfs};

	leaving_choose(r, &r->releasing[write], &l);
	if (!r->ops->ending(r->host) || r->dfs->hands_over)
		r->inodes->announce(r->dfs, is_leaving, &l);
	if (invariants_are_checked())
		release_check(r, &l);
	target_leases_release(r, l.v, l.nr);

	delegs_lock(r);
	if (write)
		r->progress_ns = mono_ns();
	for (uint32_t i = 0; i < l.nr; i++) {
		struct cached *c = l.v[i];

		list_del(&c->of_state);
		c->state = DELEG_NONE;
		c->write = c->writable = false;
		c->claimed_ver = 0;
		c->until_ns = c->files = c->exclusive = c->miss_nr = c->extension_miss_nr = 0;
		extended[i] = c->extended;
		c->extended = NULL;
		r->deleg_nr--;
		if (c->version == 0 || c->removed)
			cached_clear(r, c);
		cached_tidy(r, c);
	}
	delegs_unlock(r);
	for (uint32_t i = 0; i < l.nr; i++)
		inode_put(r->dfs, extended[i]);
}
