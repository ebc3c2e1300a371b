/*
 * The targets at which the mount has delegations. Each has a struct link and a job. The job keeps
 * one WAIT request at the target, which renews the leases and returns with any recalls. table.h
 * defines the terms.
 */
#include "client/dfs/delegation/table.h"

enum {
	LEASE_NS = LEASE_VALID_NS(DELEG_LEASE_MS),
	/* After an answer that took this long, the next request must not wait, or the lease could
	 * expire. */
	LATE_MS = DELEG_WAIT_MS * 5 / 4,
	GONE_MS = 10, /* a pause when the target has no delegations, and some are being given up */
	POLL_MS = 250,
	FAILED_MS = 250,
	DOUBT_MS = 1000,
};

static struct link *
link_find(struct delegs *r, uint64_t session, struct dc_deleg_target target)
{
	struct link *l;
	struct list *pos;

	list_for_each (pos, &r->links) {
		l = list_entry(pos, struct link, link);
		if (l->session == session && l->target.rank == target.rank &&
		    l->target.index == target.index)
			return l;
	}
	return NULL;
}

static void
target_lease_free(struct target_lease *s)
{
	list_del(&s->of_cached);
	list_del(&s->of_link);
	free(s);
}

/* --- the job --- */

/* Give up the delegations that the target has lost, as its answer to a WAIT shows. One that was
 * granted after the request left is kept, because it may be of a later era than the answer. That
 * exception ends if the answer has a newer pool map. */
static void
losses_leave(struct link *l, uint64_t sent_ns, uint32_t map_ver, int rc)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &l->target_leases) {
		struct target_lease *s = list_entry(pos, struct target_lease, of_link);

		if ((s->since_ns >= sent_ns && map_ver <= l->map_ver) ||
		    (rc == 0 && s->era == l->era))
			continue;
		deleg_leave(l->delegs, s->cached, true);
		if (rc == -DER_NONEXIST)
			target_lease_free(s);
	}
	l->map_ver = max(l->map_ver, map_ver);
}

/* The mount does not wait for the answer to a WAIT here: a target that is down may not give one for
 * seconds, and a member that a claim has left out gets no WAIT. */
void
links_follow_map(struct delegs *r)
{
	uint32_t map_ver = dc_map_version(r->dfs->coh);
	struct list *pos;

	if (map_ver <= r->followed_ver)
		return;
	r->followed_ver = map_ver;
	r->map_ver = max(r->map_ver, map_ver);
	list_for_each (pos, &r->links) {
		struct link *l = list_entry(pos, struct link, link);

		if (l->map_ver < map_ver && dc_rank_is_down(r->dfs->coh, l->target.rank))
			losses_leave(l, 0, map_ver, -DER_NONEXIST);
	}
	list_for_each (pos, &r->leaving[true]) {
		struct cached *c = list_entry(pos, struct cached, of_state);

		if (c->claimed_ver != 0 && c->claimed_ver < map_ver)
			deleg_leave(r, c, true);
	}
}

static struct target_lease *
target_lease_find(const struct cached *c, const struct link *l, daos_obj_id_t oid)
{
	struct list *pos;

	list_for_each (pos, &c->target_leases) {
		struct target_lease *s = list_entry(pos, struct target_lease, of_cached);

		if (s->link == l && same_oid(s->oid, oid))
			return s;
	}
	return NULL;
}

/* Find the record of a recalled delegation, or return NULL. The groups of an extension name the
 * extension's id, and not the directory's. */
static struct cached *
recalled_find(const struct link *l, daos_obj_id_t oid)
{
	struct cached *c = cached_find(l->delegs, oid, false);

	if (c != NULL && (c->getting || c->state != DELEG_NONE))
		return c;
	c = oid_is_dir(oid) ? cached_find(l->delegs, dir_with_groups(oid, 1), false) : NULL;
	return c != NULL && (c->getting || target_lease_find(c, l, oid) != NULL) ? c : NULL;
}

/* The recalled homes of which the mount keeps some files. The next WAIT tells the target. */
struct narrowed {
	struct deleg_list homes;
	uint64_t last_grant;
};

/* Handle one recall. Of a home, the mount keeps only the other files that have watches, so that a
 * writer of the next files does not have to recall it again. */
static void
recall_follow(struct delegs *r, struct cached *c, struct recalled_files files,
	      struct narrowed *narrowed)
{
	const bool may_continue =
	    deleg_is_home(c->oid) ? files.all != UINT64_MAX : !deleg_is_part(c->oid);
	uint64_t kept;

	if (!deleg_is_home(c->oid) || c->getting)
		files.all = UINT64_MAX;
	watches_end(r, c, files, may_continue ? deleg_until(r, c) : 0);
	kept = watched_files(c);
	if (kept == 0) {
		deleg_leave(r, c, false);
		return;
	}
	c->files &= kept;
	narrowed->homes.v[narrowed->homes.nr++] = (struct deleg_ref){c->oid, kept};
	narrowed->last_grant = r->grant;
}

/* Handle the recalls of a reply. Those of delegations that the mount does not know stay in the
 * reply's list. */
static void
recalls_leave(struct link *l, struct deleg_rep *rep, struct narrowed *narrowed)
{
	struct deleg_list *list = &rep->recalled;
	uint32_t unknown_nr = 0;

	narrowed->homes.nr = 0;
	for (uint32_t i = 0; i < list->nr; i++) {
		struct cached *c = recalled_find(l, list->v[i].oid);

		if (deleg_is_part(list->v[i].oid) &&
		    rep->recalled_files[i].all < rep->recalled_files[i].changing)
			pages_change_follow(l, list->v[i], rep->recalled_files[i]);
		else if (c != NULL)
			recall_follow(l->delegs, c, rep->recalled_files[i], narrowed);
		else
			list->v[unknown_nr++] = list->v[i];
	}
	list->nr = unknown_nr;
}

/* Send one WAIT, and handle its answer. Returns whether the next request may wait at the target. */
static bool
link_renew(struct link *l, bool waits, uint32_t map_ver, struct narrowed *narrowed)
{
	struct delegs *r = l->delegs;
	struct deleg_rep rep = {0};
	uint64_t sent_ns = mono_ns();
	int rc = dc_rights_wait(r->dfs->coh, l->session, l->target, !waits, &narrowed->homes,
				narrowed->last_grant, &map_ver, &rep);

	delegs_lock(r);
	if (l->era != rep.era)
		l->told = 0;
	recalls_leave(l, &rep, narrowed);
	if (rc != 0 || l->era != rep.era)
		l->until_ns = 0;
	l->era = rep.era;
	/* The target renews no home that it has recalled. */
	if (rc == 0 && (rep.flags & DELEG_GRANTED) != 0 && narrowed->homes.nr == 0)
		l->until_ns = report_limit(r, map_ver, sent_ns + LEASE_NS);
	l->lease_ns = max(l->lease_ns, l->until_ns);
	losses_leave(l, sent_ns, map_ver, rc);
	links_follow_map(r);
	delegs_unlock(r);
	jobs_start(r);
	if (rep.recalled.nr > 0)
		dc_rights_release(r->dfs->coh, l->session, dfs_user(r->dfs), l->target,
				  &rep.recalled, 0);
	if (narrowed->homes.nr > 0) {
		homes_narrow(r, &narrowed->homes);
		return false;
	}
	if (rc != 0 || (rep.flags & DELEG_POLL) != 0)
		r->ops->sleep(r->host, (rc != 0 ? FAILED_MS : POLL_MS) * MS_NS);
	if (rc != 0 || (rep.flags & DELEG_GRANTED) == 0)
		dc_sleep(GONE_MS * MS_NS);
	return rc == 0 && mono_ns() - sent_ns < LATE_MS * MS_NS;
}

/* After a release has failed, release all delegations at the target whose number is up to up_to. A
 * write delegation that the target kept would get the session fenced one day, and a read delegation
 * would keep removed files from being freed. */
static void
doubt_end(struct link *l, uint64_t up_to)
{
	struct delegs *r = l->delegs;
	int rc = up_to == 0 ? -DER_AGAIN
			    : dc_rights_release(r->dfs->coh, l->session, dfs_user(r->dfs),
						l->target, &(struct deleg_list){0}, up_to);

	if (rc != 0 && rc != -DER_NONEXIST && rc != -DER_EVICTED && rc != -DER_NO_HDL) {
		r->ops->sleep(r->host, DOUBT_MS * MS_NS);
		return;
	}
	delegs_lock(r);
	l->doubt = false;
	delegs_unlock(r);
}

static void
link_run(void *arg)
{
	struct link *l = arg;
	struct delegs *r = l->delegs;
	struct narrowed narrowed = {0};
	bool waits = true;

	delegs_lock(r);
	while (!list_empty(&l->target_leases) || l->pin_nr > 0 ||
	       (l->doubt && !r->ending && !r->ops->ending(r->host))) {
		uint64_t up_to = r->getting_nr == 0 ? r->grant : 0;
		uint32_t map_ver = l->map_ver;
		bool renews = !list_empty(&l->target_leases), releasing = l->pin_nr > 0;

		delegs_unlock(r);
		if (renews)
			waits = link_renew(l, waits, map_ver, &narrowed);
		else if (releasing)
			dc_sleep(MS_NS);
		else
			doubt_end(l, up_to);
		delegs_lock(r);
	}
	list_del(&l->link);
	r->link_nr--;
	delegs_unlock(r);
	free(l);
}

/* --- leases --- */

static struct link *
link_get(struct delegs *r, uint64_t session, struct dc_deleg_target target)
{
	struct link *l = link_find(r, session, target);

	if (l != NULL || (l = malloc(sizeof(*l))) == NULL)
		return l;
	*l =
	    (struct link){.delegs = r, .session = session, .target = target, .map_ver = UINT32_MAX};
	list_init(&l->target_leases);
	if (r->ops->start(r->host, link_run, l) != 0) {
		free(l);
		return NULL;
	}
	list_push_back(&r->links, &l->link);
	r->link_nr++;
	return l;
}

static struct target_lease *
target_lease_get(struct cached *c, struct link *l, daos_obj_id_t oid)
{
	struct target_lease *s = target_lease_find(c, l, oid);

	if (s != NULL)
		return s;
	s = malloc(sizeof(*s));
	if (s == NULL)
		return NULL;
	*s = (struct target_lease){.cached = c, .link = l, .oid = oid};
	list_push_back(&c->target_leases, &s->of_cached);
	list_push_back(&l->target_leases, &s->of_link);
	return s;
}

bool
target_leases_add(struct delegs *r, struct cached *c, daos_obj_id_t oid,
		  const struct dc_deleg *deleg)
{
	for (uint32_t i = 0; i < deleg->target_nr; i++) {
		struct link *l = link_get(r, deleg->session, deleg->targets[i]);
		struct target_lease *s = l != NULL ? target_lease_get(c, l, oid) : NULL;

		if (s == NULL)
			return false;
		l->map_ver = min(l->map_ver, deleg->map_ver);
		s->era = deleg->eras[i];
		s->since_ns = mono_ns();
	}
	return true;
}

/* A target begins a new era when it revokes a delegation, or has had none of the session. */
uint64_t
files_held_throughout(const struct cached *c, const struct dc_deleg *deleg)
{
	const struct target_lease *s =
	    list_first(&c->target_leases, struct target_lease, of_cached);

	return s != NULL && deleg->target_nr > 0 && s->era == deleg->eras[0]
		   ? c->files & deleg->files
		   : 0;
}

struct releasing {
	struct delegs *delegs;
	struct cached **v;
	uint32_t nr;
};

/* With the lock: take the leases that the objects have at one target. NULL: none are left. */
static struct link *
target_leases_take(const struct releasing *rel, struct deleg_list *list)
{
	struct link *l = NULL;
	struct list *pos, *next;

	list->nr = 0;
	for (uint32_t i = 0; i < rel->nr; i++) {
		list_for_each_safe (pos, next, &rel->v[i]->target_leases) {
			struct target_lease *s = list_entry(pos, struct target_lease, of_cached);

			l = l != NULL ? l : s->link;
			if (s->link != l || list->nr == DELEG_LIST_MAX)
				continue;
			list->v[list->nr++] = (struct deleg_ref){s->oid, rel->v[i]->grant};
			target_lease_free(s);
		}
	}
	return l;
}

static int
release_worker(void *arg, uint32_t worker)
{
	const struct releasing *rel = arg;
	struct delegs *r = rel->delegs;
	struct deleg_list list;
	struct link *l;

	delegs_lock(r);
	while ((l = target_leases_take(rel, &list)) != NULL) {
		int rc;

		l->pin_nr++;
		delegs_unlock(r);
		rc = dc_rights_release(r->dfs->coh, l->session, dfs_user(r->dfs), l->target, &list,
				       0);
		delegs_lock(r);
		l->pin_nr--;
		l->doubt |= rc != 0;
	}
	delegs_unlock(r);
	return 0;
}

void
target_leases_release(struct delegs *r, struct cached **v, uint32_t nr)
{
	enum { AT_ONCE = 8 };
	struct releasing rel = {.delegs = r, .v = v, .nr = nr};

	if (together(AT_ONCE, release_worker, &rel) != 0)
		release_worker(&rel, 0);
}
