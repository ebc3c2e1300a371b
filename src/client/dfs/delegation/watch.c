/*
 * Watches on open files whose pages the kernel caches (host.h). The kernel uses a mapped page
 * without asking, so the host has to hear when the file may change. A watch ties the file to the
 * delegation that such a change recalls, and keeps that in use. One WAIT renews all delegations at
 * a target, so a watched file causes no request of its own.
 */
#include "client/cont/adopt.h"
#include "client/dfs/delegation/table.h"
#include "proto/feature.h"

/* The delegations that a change of a file's data recalls: that of its home, or for a small file in
 * a directory those of its entry and of the directory. */
struct cover {
	daos_obj_id_t home;
	daos_obj_id_t data; /* the object that the writers of a home's file change */
	uint64_t key;
	bool needs_pages;      /* as in struct dfs_watch */
	struct dfs_inode *dir; /* holds a reference; NULL: the home covers the file */
	char name[DFS_MAX_NAME + 1];
};

/* Find what covers the file. Returns false if the file can change without any recall. Otherwise the
 * caller releases ret_cover->dir. */
static bool
cover_get(const dfs_obj_t *obj, struct cover *ret_cover)
{
	dfs_t *dfs = obj->dfs;
	uint32_t flags;
	uint8_t at;

	inode_lock(obj->inode);
	flags = obj->inode->e.flags;
	at = obj->inode->gone ? AT_UNKNOWN : obj->inode->at;
	inode_unlock(obj->inode);
	if (dfs->delegs == NULL || at == AT_UNKNOWN || (flags & (E_HANDED_OUT | E_DELAYED)) != 0)
		return false;
	ret_cover->home = file_home(dfs, obj->oid, &ret_cover->key);
	ret_cover->dir = NULL;
	ret_cover->needs_pages = false;
	ret_cover->data = (flags & E_SMALL) == 0 ? inode_array(obj->inode)
			  : at == AT_SIDE        ? side_oid(dfs->super_oid, obj->oid)
						 : orphan_home(dfs, obj->oid);
	if ((flags & E_SMALL) == 0 || at == AT_SIDE || at == AT_ORPHAN)
		return true;
	ret_cover->dir = inode_parent(obj->inode, ret_cover->name);
	return ret_cover->dir != NULL;
}

/* With the lock of the cover's object: return the record of the entry's part, or of the file's page
 * delegation. */
static struct cached *
cover_part(struct delegs *r, const struct cover *cover)
{
	return cover->dir != NULL ? part_find(r, cover->dir->oid, cover->name)
				  : cached_find(r, deleg_pages_id(cover->home, cover->key), false);
}

/* Is the home's read delegation enough for a watch? Not if the file has exclusive pages, because
 * takes reach only the holders of page delegations. */
static bool
home_suffices(const struct cached *home, const struct cover *cover)
{
	return !cover->needs_pages && ((home->files & ~home->exclusive) >> cover->key & 1) != 0;
}

/* Lock the cover's object, and return the delegations that the mount holds of it: the part, and
 * the whole. Either may be NULL. */
static daos_obj_id_t
cover_lock(struct delegs *r, const struct cover *cover, struct cached *ret_held[2])
{
	const daos_obj_id_t oid = cover->dir != NULL ? cover->dir->oid : cover->home;
	const uint32_t group_nr =
	    cover->dir != NULL ? dir_group_nr(slot_object(slot_in(cover->dir, cover->name))) : 0;
	struct cached *part, *whole;

	object_lock(r, oid);
	part = cover_part(r, cover);
	whole = cached_find(r, oid, false);
	ret_held[0] = deleg_holds(r, part) && (cover->dir == NULL || part->group_nr == group_nr)
			  ? part
			  : NULL;
	ret_held[1] = deleg_holds(r, whole) && (cover->dir != NULL || home_suffices(whole, cover))
			  ? whole
			  : NULL;
	return oid;
}

static bool
cover_is_held(struct delegs *r, const struct cover *cover)
{
	struct cached *held[2];

	object_unlock(r, cover_lock(r, cover, held));
	return held[0] != NULL || held[1] != NULL;
}

void
dfs_watch_prepare(dfs_obj_t *obj)
{
	struct cover cover;

	if (!cover_get(obj, &cover))
		return;
	if (cover.dir == NULL)
		delegs_generation(obj->dfs, obj->oid, GENERATION_OBTAIN);
	else if (!cover_is_held(obj->dfs->delegs, &cover) &&
		 !deleg_obtain(slot_in(cover.dir, ""), WANT_ALL))
		deleg_obtain(slot_in(cover.dir, cover.name), WANT_ENTRY);
	inode_put(obj->dfs, cover.dir);
}

/* Will the mount soon have the part, or be able to ask for it again? */
static bool
part_is_in_transit(struct delegs *r, const struct cover *cover, bool in_recall)
{
	const daos_obj_id_t locked = cover_lock(r, cover, (struct cached *[2]){0});
	const struct cached *c = cover_part(r, cover);
	const bool is_in_transit =
	    c != NULL && (c->getting || (c->state != DELEG_NONE && !in_recall));

	object_unlock(r, locked);
	return is_in_transit;
}

bool
dfs_watch_obtain(dfs_obj_t *obj, const struct dfs_watch *watch, bool in_recall)
{
	const uint64_t until_ns = mono_ns() + DELEG_LEASE_MS * MS_NS;
	struct delegs *r = obj->dfs->delegs;
	uint32_t refusal_nr = 0;
	uint64_t pause_ns = 0;
	struct cover cover;
	bool is_held;

	if (!cover_get(obj, &cover))
		return false;
	cover.needs_pages = watch->needs_pages;
	while (!(is_held = cover_is_held(r, &cover))) {
		if (cover.dir != NULL)
			deleg_obtain(slot_in(cover.dir, cover.name), WANT_PAGED_ENTRY);
		else
			deleg_obtain_pages(r, obj->oid, cover.data);
		is_held = cover_is_held(r, &cover);
		if (is_held || (!part_is_in_transit(r, &cover, in_recall) && ++refusal_nr == 2) ||
		    mono_ns() >= until_ns || jobs_pause(&pause_ns) != 0)
			break;
	}
	inode_put(obj->dfs, cover.dir);
	return is_held;
}

bool
dfs_entry_cover(dfs_obj_t *obj)
{
	struct cover cover = {};
	bool is_named, is_removed, covered;

	inode_lock(obj->inode);
	is_named = obj->inode->at == AT_NAME && !obj->inode->gone;
	is_removed = obj->inode->at == AT_ORPHAN && (obj->inode->e.flags & E_LINKABLE) == 0;
	inode_unlock(obj->inode);
	if (is_removed) /* the home covers its inode */
		return true;
	if (is_named && obj->dfs->delegs != NULL)
		cover.dir = inode_parent(obj->inode, cover.name);
	covered = cover.dir != NULL && (cover_is_held(obj->dfs->delegs, &cover) ||
					deleg_obtain(slot_in(cover.dir, cover.name), WANT_ENTRY));
	inode_put(obj->dfs, cover.dir);
	return covered;
}

bool
dfs_watch_is_current(dfs_obj_t *obj, const struct dfs_watch *watch)
{
	struct cached *held[2];
	struct cover cover;
	bool is_current = false;
	daos_obj_id_t locked;

	if (!cover_get(obj, &cover))
		return false;
	locked = cover_lock(obj->dfs->delegs, &cover, held);
	for (int i = 0; i < 2; i++)
		is_current |= held[i] != NULL && same_oid(held[i]->oid, watch->by) &&
			      !list_empty(&watch->link);
	object_unlock(obj->dfs->delegs, locked);
	inode_put(obj->dfs, cover.dir);
	return is_current;
}

static void
watch_unlink(dfs_t *dfs, struct dfs_watch *watch)
{
	if (daos_obj_id_is_nil(watch->by) || dfs->delegs == NULL)
		return;
	object_lock(dfs->delegs, watch->by);
	list_del(&watch->link);
	object_unlock(dfs->delegs, watch->by);
	watch->by = (daos_obj_id_t){0};
}

/* The watch prefers an entry's delegation to its directory's, because changes of other names do not
 * recall it. It prefers a home's to a page delegation, which costs the writers more. */
bool
dfs_watch_begin(dfs_obj_t *obj, struct dfs_watch *watch, bool has_pages)
{
	const bool is_current = !daos_obj_id_is_nil(watch->by) && dfs_watch_is_current(obj, watch);
	struct cached *held[2], *c;
	struct cover cover;
	daos_obj_id_t locked;

	if (is_current &&
	    (watch->kind == WATCHES_ENTRY || (watch->kind == WATCHES_HOME && !watch->needs_pages)))
		return true;
	if (!is_current)
		watch_unlink(obj->dfs, watch);
	if (!cover_get(obj, &cover))
		return false;
	if (is_current && cover.dir != NULL) /* the file has just moved */
		watch_unlink(obj->dfs, watch);
	locked = cover_lock(obj->dfs->delegs, &cover, held);
	if (cover.dir != NULL)
		c = held[0] ?: held[1];
	else if (held[0] != NULL && has_pages &&
		 (held[1] == NULL || watch->needs_pages || held[0]->exclusive != 0))
		c = held[0];
	else
		c = watch->needs_pages && has_pages && !is_current ? NULL : held[1];
	if (!daos_obj_id_is_nil(watch->by))
		list_del(&watch->link);
	if (c != NULL && cover.dir == NULL && c == held[0] && watch->needs_pages) {
		struct cached *home = cached_find(obj->dfs->delegs, cover.home, false);

		c->exclusive = UINT64_MAX;
		if (home != NULL) /* the mount's own store has not recalled it */
			home->exclusive |= 1ULL << cover.key;
	}
	if (c != NULL) {
		watch->may_be_exclusive |=
		    cover.dir == NULL && c == held[0] && !is_current && c->exclusive != 0;
		watch->by = c->oid;
		watch->file = 1ULL << cover.key;
		watch->kind = cover.dir != NULL ? WATCHES_ENTRY
			      : c == held[1]    ? WATCHES_HOME
						: WATCHES_PAGES;
		list_push_back(&c->watches, &watch->link);
	}
	object_unlock(obj->dfs->delegs, locked);
	inode_put(obj->dfs, cover.dir);
	return c != NULL;
}

/* The home forgets the exclusive pages of a file with its last page delegation. */
void
dfs_watch_end(dfs_t *dfs, struct dfs_watch *watch)
{
	const daos_obj_id_t by = watch->by;
	struct delegs *r = dfs->delegs;
	struct cached *c;

	watch_unlink(dfs, watch);
	if (r == NULL || daos_obj_id_is_nil(by) || watch->kind != WATCHES_PAGES ||
	    !watch->needs_pages)
		return;
	delegs_lock(r);
	c = cached_find(r, by, false);
	if (c != NULL && !c->getting && list_empty(&c->watches))
		deleg_leave(r, c, false);
	delegs_unlock(r);
	jobs_start(r);
}

uint64_t
watched_files(const struct cached *c)
{
	const struct list *pos;
	uint64_t files = 0;

	list_for_each (pos, &c->watches)
		files |= list_entry(pos, const struct dfs_watch, link)->file;
	return files;
}

static uint64_t
lease_end(const struct cached *c)
{
	uint64_t end_ns = list_empty(&c->target_leases) ? 0 : UINT64_MAX;
	const struct list *pos;

	list_for_each (pos, &c->target_leases)
		end_ns =
		    min(end_ns, list_entry(pos, struct target_lease, of_cached)->link->lease_ns);
	return max(max(end_ns, c->until_ns), 1);
}

void
watches_end(struct delegs *r, struct cached *c, struct recalled_files files, uint64_t until_ns)
{
	struct list *pos, *next;

	list_for_each_safe (pos, next, &c->watches) {
		struct dfs_watch *watch = list_entry(pos, struct dfs_watch, link);

		if ((watch->file & files.all) == 0)
			continue;
		list_del(&watch->link);
		watch->until_ns = until_ns;
		watch->lease_ns = lease_end(c);
		watch->is_entry_changing = watch->kind == WATCHES_ENTRY && files.changing != 0;
		r->ops->watch_ended(r->host, watch,
				    watch->is_entry_changing ? files.changing == UINT64_MAX
							     : (watch->file & files.changing) != 0);
	}
}

uint64_t
dfs_watches_expire(dfs_t *dfs)
{
	struct delegs *r = dfs->delegs;
	const uint64_t now_ns = mono_ns();
	uint64_t next_ns = UINT64_MAX;
	struct list *pos, *at;

	if (r == NULL)
		return next_ns;
	delegs_lock(r);
	list_for_each (pos, &r->links) {
		const struct link *l = list_entry(pos, const struct link, link);

		if (now_ns < l->until_ns) {
			next_ns = min(next_ns, l->until_ns);
			continue;
		}
		list_for_each (at, &l->target_leases) {
			struct cached *c = list_entry(at, struct target_lease, of_link)->cached;

			if (list_empty(&c->watches))
				continue;
			if (deleg_holds(r, c))
				next_ns = min(next_ns, lease_end(c));
			else
				watches_end(r, c, (struct recalled_files){.all = UINT64_MAX}, 0);
		}
	}
	delegs_unlock(r);
	return next_ns;
}

/* --- changes under a page delegation --- */

struct following {
	struct link *link;
	struct cached *cached;
	struct deleg_range range;
	uint64_t number;
};

/* Have the host apply another client's change, and then acknowledge that to the home. A delegation
 * without a watch is given up, so that the writer need not report its next changes. */
static void
following_run(void *arg)
{
	const struct following f = *(struct following *)arg;
	struct delegs *r = f.link->delegs;
	struct cached *c = f.cached;
	struct dc_deleg_call call = home_call(r->dfs, c->file, DELEG_HEARD);
	const bool is_take = f.number % PAGES_EVENT_NR == PAGES_TAKEN;
	const bool is_exact = f.range.end >= PAGES_END_EXACT && f.range.end != UINT64_MAX &&
			      dc_cont_has_feature(r->dfs->coh, FEAT_LEVEL_11);
	const struct deleg_range range = {f.range.off,
					  f.range.end - (is_exact ? PAGES_END_EXACT : 0)};

	free(arg);
	if (r->ops->pages_changed(r->host, c->file, range, f.number, is_exact))
		call.tag = PAGES_STORED;
	delegs_lock(r);
	c->told_nr -= !is_take;
	if (c->told_nr == 0 && list_empty(&c->watches) && !c->getting)
		deleg_leave(r, c, false);
	if (c->state != DELEG_LEAVING)
		call.grant = is_take ? f.number : c->told_nr == 0 ? c->told : 0;
	c->pin_nr--;
	delegs_unlock(r);
	jobs_start(r);
	if (call.grant != 0)
		(void)dc_deleg_call(r->dfs->coh, &call);
	delegs_lock(r);
	f.link->pin_nr--;
	delegs_unlock(r);
}

/* The target repeats a change until it has had the answer, and lists them in order. */
void
pages_change_follow(struct link *l, struct deleg_ref change, struct recalled_files range)
{
	struct delegs *r = l->delegs;
	struct cached *c = cached_find(r, change.oid, false);
	struct following *f;

	if (change.grant <= l->told || c == NULL || (!c->getting && c->state != DELEG_HELD))
		return;
	l->told = change.grant;
	if (change.grant % PAGES_EVENT_NR != PAGES_WRITTEN)
		c->exclusive = UINT64_MAX;
	f = malloc(sizeof(*f));
	if (f != NULL)
		*f = (struct following){l, c, {range.all, range.changing}, change.grant};
	if (f == NULL || r->ops->start(r->host, following_run, f) != 0) {
		free(f);
		deleg_leave(r, c, false);
		return;
	}
	if (change.grant % PAGES_EVENT_NR != PAGES_TAKEN) {
		c->told = change.grant;
		c->told_nr++;
	}
	c->pin_nr++;
	l->pin_nr++;
}

bool
dfs_watch_is_possible(dfs_obj_t *obj)
{
	struct cover cover;

	if (!cover_get(obj, &cover))
		return false;
	inode_put(obj->dfs, cover.dir);
	return true;
}

static int
take_call(dfs_obj_t *obj, struct dc_deleg_call *call, struct dfs_take *ret_take)
{
	const int der = dc_deleg_call(obj->dfs->coh, call);

	*ret_take =
	    (struct dfs_take){call->number, call->exclusive, (call->flags & DELEG_EXCLUSIVE) != 0,
			      (call->flags & DELEG_PAGED) != 0};
	return der == -DER_NONEXIST ? 0 : daos_der2errno(der);
}

int
dfs_obj_take(dfs_obj_t *obj, struct deleg_range range, bool only_asks, struct dfs_take *ret_take)
{
	struct dc_deleg_call call = home_call(obj->dfs, obj->oid, DELEG_TAKE);

	call.tag = only_asks ? DELEG_ONLY_ASK : 0;
	call.grant = range.off;
	call.files = range.end;
	return take_call(obj, &call, ret_take);
}

/* --- ranges --- */

bool
dfs_ranges_are_possible(dfs_obj_t *obj)
{
	return obj->dfs->delegs != NULL && dc_cont_has_feature(obj->dfs->coh, FEAT_LEVEL_11);
}

/* Add nr to the count of lists of ranges under the file's page delegation, and return the last
 * turn. It is all zeros without that delegation. */
static struct dfs_ranges_turn
turn_advance(dfs_obj_t *obj, uint32_t nr)
{
	struct delegs *r = obj->dfs->delegs;
	struct dfs_ranges_turn turn = {};
	daos_obj_id_t home;
	struct cached *c;
	uint64_t key;

	if (r == NULL)
		return turn;
	home = file_home(obj->dfs, obj->oid, &key);
	object_lock(r, home);
	c = cached_find(r, deleg_pages_id(home, key), false);
	if (c != NULL && c->state != DELEG_NONE)
		turn = (struct dfs_ranges_turn){c->grant, c->ranges_nr += nr};
	object_unlock(r, home);
	return turn;
}

bool
dfs_ranges_are_named(dfs_obj_t *obj)
{
	return turn_advance(obj, 0).nr != 0;
}

bool
dfs_ranges_begin(dfs_obj_t *obj, struct dfs_ranges_turn *ret_turn)
{
	*ret_turn = turn_advance(obj, 1);
	return ret_turn->nr != 0;
}

int
dfs_ranges_send(dfs_obj_t *obj, struct dfs_ranges_turn turn, const struct deleg_list *ranges,
		struct dfs_take *ret_take)
{
	struct dc_deleg_call call = home_call(obj->dfs, obj->oid, DELEG_RANGES);

	call.grant = turn.grant;
	call.tag = turn.nr;
	call.ranges = ranges;
	return take_call(obj, &call, ret_take);
}
