/*
 * Answering lookups and listings from the mount's cache, and filling that cache from the servers.
 * table.h defines the terms.
 */
#include "client/dfs/delegation/table.h"

enum {
	LOAD_MAX = 1 << 16,  /* names of a directory that are read ahead */
	MISSES_PER_PAGE = 2, /* so reading ahead adds at most half to the requests */
	BODY_CREDIT = 8,     /* lookups that also read the data, after one file was read */
	AHEAD_NR = 16,       /* small files that are read together */
	NEAR_NR = 64,        /* names that are searched for them */
	WHOLE_MIN = 4, /* files, and one in WHOLE_SHARE of all, that show that all will be read */
	WHOLE_SHARE = 8,
	WHOLE_BYTES = 32 << 20, /* more would push each other out of the cache */
};

/* Copy a cached entry, and the body or values that `more` asks for. DELEGS_MISS: the cache lacks
 * something. */
static int
item_give(const struct item *item, struct entry_more *more, struct dfs_entry *ret_e)
{
	const struct dfs_entry *e = &item->e;
	bool has_values = (e->flags & (E_XATTRS | E_LOCKS)) != 0;

	INVARIANT(item->busy_nr == 0);
	/* The lease may have run out since the caller looked, so this checks only the tenure. */
	INVARIANT((item->of->state == DELEG_HELD && !item->of->recalled) ||
		  (!oid_is_dir(item->of->oid) && item->seq != 0));
	if (item->state != ITEM_PRESENT)
		return item->state == ITEM_ABSENT ? ENOENT : DELEGS_MISS;
	if (more != NULL && more->body != NULL && e->body_len > 0) {
		item->of->body_credit = BODY_CREDIT;
		if (item->body == NULL)
			return DELEGS_MISS;
		memcpy(more->body, item->body->bytes, e->body_len);
	}
	if (more != NULL && more->value_nr > 0 && has_values && !xattrs_give(item, more))
		return DELEGS_MISS;
	for (uint32_t i = 0; more != NULL && !has_values && i < more->value_nr; i++)
		more->values[i].len = 0;
	*ret_e = *e;
	return 0;
}

/* Read an entry under the delegation of that entry alone. Such a part has an item only for a
 * subdirectory or a regular file, and keeps no file open. */
static int
part_read(struct delegs *r, struct slot s, struct entry_more *more, struct dfs_entry *ret_e,
	  struct probe *probe)
{
	struct cached *part = part_find(r, s.oid, s.key);
	const struct item *item;

	if (!deleg_holds(r, part))
		return DELEGS_MISS;
	item = item_find(r, part, s.key, false);
	if (s.note != NULL && (s.note->m.flags & NOTE_OPENS) != 0 &&
	    (item == NULL || !S_ISDIR(item->e.mode)))
		return DELEGS_MISS;
	probe->of = part->oid;
	probe->change_nr = part->change_nr;
	if (item == NULL)
		return DELEGS_MISS;
	cached_use(r, part);
	return item_give(item, more, ret_e);
}

int
item_read(struct delegs *r, struct slot s, struct entry_more *more, struct dfs_entry *ret_e,
	  struct probe *ret_probe)
{
	struct cached *c = cached_find(r, s.oid, false);
	struct item *item;
	bool delayed, holds;

	*ret_probe = (struct probe){.of = s.oid};
	if (c == NULL)
		return part_read(r, s, more, ret_e, ret_probe);
	holds = slot_is_coverable(s.oid, s.key) && deleg_holds(r, c);
	if (holds)
		cached_use(r, c);
	item = item_find(r, c, s.key, false);
	delayed = item != NULL && item->seq > r->stored_seq;
	ret_probe->seq = c->removed ? c->seq : delayed ? item->seq : 0;
	if (item != NULL && item->busy_nr > 0)
		return DELEGS_MISS;
	ret_probe->change_nr = holds ? c->change_nr : 0;
	ret_probe->lacks_groups = holds && deleg_lacks_groups(c);
	ret_probe->opens = holds && !ret_probe->lacks_groups;
	ret_probe->wants_body = holds && c->body_credit > 0;
	/* Others reach an inode outside the directories only through one of them. */
	if (!oid_is_dir(s.oid) && delayed)
		return item_give(item, more, ret_e);
	if (!oid_is_dir(s.oid) && c->removed && c->seq > r->stored_seq)
		return ENOENT;
	if (!holds)
		return ret_probe->seq == 0 ? part_read(r, s, more, ret_e, ret_probe) : DELEGS_MISS;
	if (!ret_probe->opens && s.note != NULL && (s.note->m.flags & NOTE_OPENS) != 0)
		return DELEGS_MISS;
	return item != NULL ? item_give(item, more, ret_e) : c->complete ? ENOENT : DELEGS_MISS;
}

/* --- pages --- */

/* An item that exists is newer than the page. */
bool
page_add(struct delegs *r, struct cached *c, const struct page *p)
{
	for (uint32_t i = 0; i < p->nr; i++) {
		struct item *item;

		if (item_find(r, c, p->dirs[i].d_name, false) != NULL)
			continue;
		item = item_find(r, c, p->dirs[i].d_name, true);
		if (item == NULL)
			return false;
		item_set(r, item, &p->entries[i], NULL);
	}
	c->complete = daos_anchor_is_eof((daos_anchor_t *)&p->anchor);
	if (!c->complete && c->anchor == NULL)
		c->anchor = malloc(sizeof(*c->anchor));
	if (c->anchor != NULL)
		*c->anchor = p->anchor;
	return c->complete || c->anchor != NULL;
}

bool
page_load(struct delegs *r, struct slot s)
{
	struct page *p = NULL;
	uint64_t content_nr;
	struct cached *c;
	bool added;
	int rc;

	object_lock(r, s.oid);
	c = cached_find(r, s.oid, false);
	if (oid_is_dir(s.oid) && deleg_holds(r, c) && !c->complete && !c->loading &&
	    !deleg_lacks_groups(c) && c->item_nr[ITEM_PRESENT] < LOAD_MAX)
		p = malloc(sizeof(*p));
	if (p == NULL) {
		object_unlock(r, s.oid);
		return false;
	}
	p->anchor = c->anchor != NULL ? *c->anchor : (daos_anchor_t){0};
	p->nr = PAGE_NR;
	content_nr = c->content_nr;
	c->loading = true;
	c->pin_nr++;
	object_unlock(r, s.oid);

	rc = dir_entries_read(s.dir, &p->anchor, &p->nr, p->dirs, p->entries);
	object_lock(r, s.oid);
	added = rc == 0 && c->content_nr == content_nr && page_add(r, c, p);
	c->loading = false;
	c->pin_nr--;
	object_unlock(r, s.oid);
	table_trim_if_full(r);
	free(p);
	return added;
}

/* --- one entry --- */

/* item_read() with the lock. *ret_loads tells whether a miss makes it worth reading another page of
 * the directory. */
static int
lookup(struct delegs *r, struct slot s, struct entry_more *more, struct dfs_entry *ret_e,
       struct probe *probe, bool *ret_loads)
{
	struct cached *c;
	int rc;

	object_lock(r, s.oid);
	rc = item_read(r, s, more, ret_e, probe);
	c = rc == DELEGS_MISS && probe->change_nr != 0 ? cached_find(r, s.oid, false) : NULL;
	*ret_loads = c != NULL && item_find(r, c, s.key, false) == NULL &&
		     (c->anchor == NULL || ++c->miss_nr % MISSES_PER_PAGE == 0);
	object_unlock(r, s.oid);
	return rc;
}

/* May the part cache this entry? Not for a file that is being changed: the kernel may keep its
 * attributes, and does not hear when an interception library's change ends. */
static bool
part_may_have(struct delegs *r, struct slot s, const struct dfs_entry *e)
{
	struct cached *dir = cached_find(r, s.oid, false);
	const struct item *item = dir != NULL ? item_find(r, dir, s.key, false) : NULL;

	return e != NULL &&
	       (S_ISDIR(e->mode) || (S_ISREG(e->mode) && (item == NULL || item->busy_nr == 0)));
}

/* Cache what the servers have answered, unless the object has changed since the probe. e is NULL if
 * the name does not exist. */
static void
fill(struct delegs *r, struct slot s, const struct probe *probe, const struct dfs_entry *e,
     const struct entry_more *more)
{
	const bool is_part = deleg_is_part(probe->of);
	/* The mount may have learned only now that the directory has widened. */
	const uint32_t group_nr = is_part ? dir_group_nr(slot_object(s)) : 0;
	const uint8_t *bytes = more != NULL ? more->body : NULL;
	struct blob *body =
	    e != NULL && bytes != NULL && e->body_len > 0 ? blob_new(bytes, e->body_len) : NULL;
	struct item *item = NULL;
	struct cached *c;

	object_lock(r, probe->of);
	c = cached_find(r, probe->of, false);
	if (c != NULL && c->change_nr == probe->change_nr &&
	    (!is_part || (part_may_have(r, s, e) && c->group_nr == group_nr)))
		item = item_find(r, c, s.key, true);
	if (item != NULL) {
		c->body_credit -= c->body_credit > 0;
		item_set(r, item, e, body);
		if (e != NULL && more != NULL && more->value_nr == 1)
			xattrs_fill(r, item, more->values);
		item_tidy(r, item);
	}
	object_unlock(r, probe->of);
	table_trim_if_full(r);
	blob_put(body);
}

static int
fetch(struct delegs *r, struct slot s, struct entry_more *more, struct dfs_entry *ret_e,
      const struct probe *probe)
{
	struct entry_more own = {0};
	int rc;

	if (probe->wants_body && (more == NULL || (more->body == NULL && more->value_nr == 0))) {
		own.body = malloc(DFS_SMALL_MAX);
		more = &own;
	}
	if (probe->opens)
		s.note = NULL;
	rc = entry_fetch(s, DAOS_TX_NONE, more, ret_e);
	if (probe->change_nr != 0 && (rc == 0 || rc == ENOENT))
		fill(r, s, probe, rc == 0 ? ret_e : NULL, more);
	free(own.body);
	return rc;
}

/* --- the small files of a directory that is read in order, or whole --- */

struct ahead {
	struct slot s;
	struct probe probe;
	uint32_t nr;
	char names[AHEAD_NR][DFS_MAX_NAME + 1];
};

static bool
has_data(const struct item *item)
{
	return item->state == ITEM_PRESENT && (item->e.flags & E_SMALL) != 0 &&
	       item->e.body_len > 0;
}

/* Has the small file before this one in the listing been read? */
static bool
is_next(const struct item *item)
{
	const struct list *pos = item->link.prev;

	for (uint32_t i = 0; i < NEAR_NR && pos != &item->of->items; i++, pos = pos->prev)
		if (has_data(list_entry(pos, const struct item, link)))
			return list_entry(pos, const struct item, link)->body != NULL;
	return false;
}

/* Does the program seem to read all files of the directory? One that sorts or shuffles the names
 * follows no order that the mount knows. */
static bool
is_read_whole(const struct item *item)
{
	const struct cached *c = item->of;
	uint64_t name_nr = c->item_nr[ITEM_PRESENT];

	return c->complete && c->body_miss_nr >= max(WHOLE_MIN, name_nr / WHOLE_SHARE) &&
	       name_nr * item->e.body_len <= WHOLE_BYTES;
}

/* With the lock: choose the small files whose data is fetched together with that of a->s. */
static void
ahead_choose(struct delegs *r, struct ahead *a)
{
	struct cached *c = cached_find(r, a->s.oid, false);
	const struct item *item = c != NULL ? item_find(r, c, a->s.key, false) : NULL;
	const struct list *pos;
	uint32_t step_nr;

	if (item == NULL || !has_data(item))
		return;
	c->body_miss_nr++;
	step_nr = c->item_nr[ITEM_PRESENT] + 1; /* once around the list, at most */
	if (!is_read_whole(item))
		step_nr = is_next(item) ? min(step_nr, NEAR_NR) : 0;
	pos = &item->link;
	for (uint32_t i = 0; i < step_nr && a->nr < AHEAD_NR; i++, pos = pos->next) {
		if (pos == &c->items)
			continue;
		item = list_entry(pos, const struct item, link);
		if (has_data(item) && item->body == NULL && item->busy_nr == 0 &&
		    item->seq <= r->stored_seq)
			memcpy(a->names[a->nr++], item->name, strlen(item->name) + 1);
	}
}

/* Whoever needs a file that fails here reads it again, and gets the error then. */
static int
ahead_fetch(void *arg, uint32_t i)
{
	const struct ahead *a = arg;
	struct slot s = a->s;
	struct dfs_entry e;

	s.key = a->names[i];
	(void)fetch(s.dfs->delegs, s, NULL, &e, &a->probe);
	return 0;
}

/* Read the slot's file and those after it in one round trip. Returns whether it has. */
static bool
ahead_load(struct delegs *r, struct slot s, uint64_t change_nr)
{
	struct ahead *a = malloc(sizeof(*a));
	bool loaded;

	if (a == NULL)
		return false;
	*a = (struct ahead){
	    .s = s,
	    .probe = {.change_nr = change_nr, .of = s.oid, .opens = true, .wants_body = true}};
	object_lock(r, s.oid);
	ahead_choose(r, a);
	object_unlock(r, s.oid);
	loaded = a->nr > 1 && together(a->nr, ahead_fetch, a) == 0;
	free(a);
	return loaded;
}

int
slot_read(struct delegs *r, struct slot s, struct entry_more *more, struct dfs_entry *ret_e)
{
	struct probe probe;
	bool loads;
	int rc = lookup(r, s, more, ret_e, &probe, &loads);

	if (rc == DELEGS_MISS && probe.change_nr == 0 && slot_is_coverable(s.oid, s.key) &&
	    deleg_obtain(s, WANT_NAME))
		rc = lookup(r, s, more, ret_e, &probe, &loads);
	if (rc == DELEGS_MISS && probe.lacks_groups && deleg_obtain(s, WANT_EXTENSION))
		rc = lookup(r, s, more, ret_e, &probe, &loads);
	if (rc == DELEGS_MISS && loads && page_load(r, s))
		rc = lookup(r, s, more, ret_e, &probe, &loads);
	if (rc == DELEGS_MISS && probe.opens && more != NULL && more->body != NULL &&
	    more->value_nr == 0 && ahead_load(r, s, probe.change_nr))
		rc = lookup(r, s, more, ret_e, &probe, &loads);
	if (rc != DELEGS_MISS)
		return rc;
	rc = log_wait(r, probe.seq);
	if (rc == 0)
		rc = fetch(r, s, more, ret_e, &probe);
	if (rc == 0 && probe.change_nr == 0 && S_ISDIR(ret_e->mode))
		deleg_obtain(s, WANT_PART);
	return rc;
}

int
subdir_entry_read(struct slot s, struct dfs_entry *ret_e)
{
	struct delegs *r = delegs_of(s);
	struct probe probe;
	int rc = lookup(r, s, nullptr, ret_e, &probe, &(bool){});

	if (rc != DELEGS_MISS)
		return rc;
	rc = fetch(r, s, nullptr, ret_e, &probe);
	if (rc == 0 && probe.change_nr == 0 && S_ISDIR(ret_e->mode))
		deleg_obtain(s, WANT_PART);
	return rc;
}

/* --- whole directories --- */

/* With the lock: return the directory's record if the cache has all its entries, and otherwise
 * NULL. */
static struct cached *
whole_find(struct delegs *r, const struct dfs_inode *dir)
{
	struct cached *c = cached_find(r, dir->oid, false);

	if (!deleg_holds(r, c) || deleg_lacks_groups(c))
		return NULL;
	cached_use(r, c);
	return c->complete && c->busy_nr == 0 && c->item_nr[ITEM_UNKNOWN] == 0 ? c : NULL;
}

static struct dfs_listing *
listing_make(const struct cached *c)
{
	size_t head = sizeof(struct dfs_listing) +
		      c->item_nr[ITEM_PRESENT] * sizeof(struct listed_name),
	       bytes = head;
	const struct list *pos;
	struct dfs_listing *l;
	char *names;

	list_for_each (pos, &c->items)
		bytes += strlen(list_entry(pos, const struct item, link)->name) + 1;
	l = malloc(bytes);
	if (l == NULL)
		return NULL;
	*l = (struct dfs_listing){
	    .began_ns = mono_ns(), .content_nr = c->content_nr, .set_nr = c->set_nr};
	names = (char *)l + head;
	list_for_each (pos, &c->items) {
		const struct item *item = list_entry(pos, const struct item, link);

		if (item->state != ITEM_PRESENT)
			continue;
		l->v[l->nr++] = (struct listed_name){.e = item->e, .name = names};
		names = stpcpy(names, item->name) + 1;
	}
	return l;
}

struct dfs_listing *
dfs_listing_get(dfs_obj_t *dir)
{
	struct slot s = slot_in(dir->inode, "");
	struct delegs *r = delegs_of(s);
	struct dfs_listing *l;
	struct cached *c;

	if (r == NULL)
		return NULL;
	walk_obtain(dir->inode, WANT_ALL);
	deleg_obtain(s, WANT_LISTING);
	while (page_load(r, s))
		;
	object_lock(r, dir->oid);
	c = whole_find(r, dir->inode);
	l = c != NULL ? listing_make(c) : NULL;
	if (c != NULL)
		c->listed = true;
	object_unlock(r, dir->oid);
	return l;
}

bool
dfs_listing_is_current(const struct dfs_listing *listing, dfs_obj_t *dir)
{
	struct delegs *r = dir->dfs->delegs;
	const struct cached *c;
	bool is_current;

	object_lock(r, dir->oid);
	c = whole_find(r, dir->inode);
	is_current =
	    c != NULL && c->content_nr == listing->content_nr && c->set_nr == listing->set_nr;
	object_unlock(r, dir->oid);
	return is_current;
}

uint64_t
delegs_listing_begin(struct dfs_inode *dir)
{
	struct delegs *r = dir->dfs->delegs;
	const struct cached *c;
	uint64_t change_nr;

	if (r == NULL)
		return 0;
	object_lock(r, dir->oid);
	c = cached_find(r, dir->oid, false);
	change_nr =
	    deleg_holds(r, c) && c->busy_nr == 0 && c->seq <= r->stored_seq ? c->change_nr : 0;
	object_unlock(r, dir->oid);
	return change_nr;
}

void
delegs_listing_end(struct dfs_inode *dir, uint64_t begun, const struct dirent *dirs,
		   const struct dfs_entry *entries, uint32_t nr)
{
	struct delegs *r = dir->dfs->delegs;
	struct cached *c;

	if (begun == 0)
		return;
	object_lock(r, dir->oid);
	c = cached_find(r, dir->oid, false);
	for (uint32_t i = 0; c != NULL && c->change_nr == begun && i < nr; i++) {
		struct item *item = item_find(r, c, dirs[i].d_name, true);

		if (item != NULL && item->state == ITEM_UNKNOWN)
			item_set(r, item, &entries[i], NULL);
	}
	object_unlock(r, dir->oid);
	table_trim_if_full(r);
}

/* With the lock: get the number of subdirectories from the part that covers it. A count may or may
 * not include a change that is under way, whose end clears it. */
static bool
subdirs_of_part(struct delegs *r, daos_obj_id_t dir, int *ret_nr, uint64_t *ret_begun)
{
	struct cached *part = part_find(r, dir, ".");

	if (!deleg_holds(r, part))
		return false;
	cached_use(r, part);
	*ret_begun = part->change_nr;
	*ret_nr = part->complete ? (int)part->subdir_nr : -1;
	return part->complete;
}

void
delegs_subdirs_note(struct dfs_inode *dir, uint64_t begun, int nr)
{
	struct delegs *r = dir->dfs->delegs;
	struct cached *part;
	bool holds;

	if (r == NULL)
		return;
	object_lock(r, dir->oid);
	holds = deleg_holds(r, cached_find(r, dir->oid, false));
	part = part_find(r, dir->oid, ".");
	if (part != NULL && part->change_nr == begun) {
		part->subdir_nr = nr;
		part->complete = true;
	}
	object_unlock(r, dir->oid);
	if (!holds && dir->dfs->epoch == 0)
		deleg_obtain(slot_in(dir, "."), WANT_PART);
}

bool
delegs_subdirs(struct dfs_inode *dir, uint32_t most, int *ret_nr, uint64_t *ret_begun)
{
	struct delegs *r = dir->dfs->delegs;
	struct cached *c;
	bool many, loads, known;

	*ret_begun = 0;
	if (r == NULL)
		return false;
	deleg_obtain(slot_in(dir, ""), WANT_KNOWN);
	object_lock(r, dir->oid);
	c = cached_find(r, dir->oid, false);
	loads = deleg_holds(r, c) && !c->complete && c->anchor == NULL;
	object_unlock(r, dir->oid);
	if (loads)
		page_load(r, slot_in(dir, ""));
	object_lock(r, dir->oid);
	c = cached_find(r, dir->oid, false);
	many = deleg_holds(r, c) &&
	       (c->item_nr[ITEM_PRESENT] > most || (c->anchor != NULL && !c->complete));
	c = many ? NULL : whole_find(r, dir);
	*ret_nr = c != NULL ? (int)c->subdir_nr : -1;
	known = many || c != NULL || subdirs_of_part(r, dir->oid, ret_nr, ret_begun);
	object_unlock(r, dir->oid);
	return known;
}
