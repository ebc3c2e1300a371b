/*
 * Finding an inode by its id.
 *
 * An inode is stored in the entry of its name, so that a lookup reads it in one request. Whatever
 * moves it away leaves a trace under its id, in the same transaction:
 *
 * 1. A rename within one group of a directory writes a forward record into the directory's header,
 *    on the same targets. That record stays until the inode leaves the group.
 * 2. Any other rename writes a forward record into the inode's side object, and a hard link moves
 *    the inode there.
 * 3. An unlink moves an open file's inode to an orphan object.
 *
 * A client that misses the inode at a name looks in these places, in that order. It begins again
 * whenever it finds a record that it has not just followed.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos/common.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "base/ids/oid_range.h"
#include "client/cont/adopt.h"
#include "client/dfs/core/superblock.h"
#include "client/dfs/inode/inode.h"
#include "client/dfs/inode/opens.h"
#include "client/object/multi/multi_get.h"
#include "client/object/obj_position.h"
#include "proto/feature.h"

enum { STEPS_MAX = 1000, OID_BYTES = 16, EARLY_BYTES_MAX = 32 << 20, PROBES_AT_ONCE = 32 };

#define SIDE_DKEY "i"

static void
place_init(struct place *p, enum place_kind at, struct slot s)
{
	p->at = at;
	p->slot = s;
	p->slot.key = p->key;
	p->dir = s.dir;
}

static struct slot
slot_of_super(dfs_t *dfs)
{
	return (struct slot){.oh = dfs->super_oh, .dfs = dfs, .oid = dfs->super_oid};
}

static int
place_open(dfs_t *dfs, enum place_kind at, daos_obj_id_t oid, struct place *ret_p)
{
	int rc;

	place_init(ret_p, at, (struct slot){.dfs = dfs, .oid = oid});
	rc = object_open(dfs, oid, &ret_p->slot.oh);
	if (rc != 0)
		ret_p->at = AT_UNKNOWN;
	return rc;
}

int
place_side(dfs_t *dfs, daos_obj_id_t oid, struct place *ret_p)
{
	memcpy(ret_p->key, SIDE_DKEY, sizeof(SIDE_DKEY));
	return place_open(dfs, AT_SIDE, side_oid(dfs->super_oid, oid), ret_p);
}

int
place_orphan(dfs_t *dfs, daos_obj_id_t oid, struct place *ret_p)
{
	orphan_key(oid, ret_p->key);
	return place_open(dfs, AT_ORPHAN, orphan_home(dfs, oid), ret_p);
}

static uint32_t
group_number(struct slot s)
{
	return dc_obj_anchor_at(s.oh, dc_obj_position(s.oh, s.key, strlen(s.key))).da_shard;
}

/* The key gets the first suffix that puts it into the group. */
int
place_header(dfs_t *dfs, struct dir_group group, uint64_t number, struct place *ret_p)
{
	const int len = snprintf(ret_p->key, sizeof(ret_p->key), "r%016" PRIx64, number);
	const int rc = dir_groups_store_time(group.object)
			   ? place_open(dfs, AT_HEADER, dir_header_oid(group.object), ret_p)
			   : ENOENT;

	for (uint16_t i = 1; rc == 0 && i != 0 && group_number(ret_p->slot) != group.number; i++)
		snprintf(ret_p->key + len, sizeof(ret_p->key) - len, "%x", i);
	return rc;
}

static struct dir_group
group_of(struct slot name)
{
	return dir_group_at(name.dir, dir_position(name.dir, name.key));
}

void
place_put(dfs_t *dfs, struct place *p)
{
	if (p->at != AT_UNKNOWN && p->at != AT_NAME)
		daos_obj_close(p->slot.oh, NULL);
	inode_put(dfs, p->dir);
	p->at = AT_UNKNOWN;
	p->dir = NULL;
}

int
place_last(dfs_t *dfs, struct dfs_inode *inode, struct place *ret_p)
{
	struct dfs_inode *dir = NULL;
	daos_obj_id_t former;
	enum place_kind at;
	int rc;

	if (same_oid(inode->oid, dfs->root_oid)) {
		place_init(ret_p, AT_NAME, slot_of_super(dfs));
		memcpy(ret_p->key, ROOT_NAME, sizeof(ROOT_NAME));
		return 0;
	}
	inode_lock(inode);
	at = inode->at;
	former = inode->former_dir;
	inode_unlock(inode);
	if (at == AT_NAME || !daos_obj_id_is_nil(former))
		dir = inode_parent(inode, ret_p->key);
	if (dir == NULL && !daos_obj_id_is_nil(former) &&
	    (rc = inode_get(dfs, former, S_IFDIR, &dir)) != 0)
		return rc;
	if (dir != NULL)
		place_init(ret_p, AT_NAME, slot_in(dir, ""));
	else if (at == AT_ORPHAN)
		return place_orphan(dfs, inode->oid, ret_p);
	else
		return place_side(dfs, inode->oid, ret_p);
	return 0;
}

/* --- forward records: the directory's id, and the name --- */

/* It puts p. */
static int
record_write(struct place *p, daos_handle_t th, const struct dfs_entry *e,
	     const struct dfs_inode *dir, const char *name)
{
	const uint64_t id[2] = {htole64(dir->oid.lo), htole64(dir->oid.hi)};
	struct dfs_entry record = {.oid = e->oid,
				   .mode = e->mode & S_IFMT,
				   .flags = E_EXTENDED | E_FORWARD,
				   .body_len = OID_BYTES + strlen(name),
				   .serial = e->serial};
	uint8_t body[OID_BYTES + DFS_MAX_NAME];
	int rc;

	memcpy(body, id, OID_BYTES);
	memcpy(body + OID_BYTES, name, record.body_len - OID_BYTES);
	rc = entry_insert(p->slot, th, &record,
			  &(struct entry_more){.body = body, .to = record.body_len});
	place_put(dir->dfs, p);
	return rc;
}

int
forward_write(dfs_t *dfs, daos_handle_t th, const struct dfs_entry *e, const struct dfs_inode *dir,
	      const char *name)
{
	struct place side;

	return place_side(dfs, e->oid, &side) ?: record_write(&side, th, e, dir, name);
}

/* The header counts for the directory's project. */
static bool
stays_in_group(const struct dfs_entry *e, struct slot from, struct slot to)
{
	const struct dir_group old = group_of(from), new = group_of(to);

	return same_oid(old.object, new.object) &&
	       old.number == new.number &&dir_groups_store_time(old.object) &&
	       project_of(e->oid) == project_of(old.dir);
}

int
trace_write(daos_handle_t th, struct dfs_entry *e, struct slot from, struct slot to)
{
	struct place p;

	if (!stays_in_group(e, from, to)) {
		e->flags |= E_SIDE;
		return forward_write(from.dfs, th, e, to.dir, to.key) ?: trace_drop(th, e, from);
	}
	e->flags |= E_RENAMED;
	return place_header(from.dfs, group_of(from), oid_ino(e->oid), &p)
		   ?: record_write(&p, th, e, to.dir, to.key);
}

/* After a clone, a client of release 9 may have moved the inode with its flag. */
int
trace_drop(daos_handle_t th, struct dfs_entry *e, struct slot from)
{
	const bool has_record = (e->flags & E_RENAMED) != 0 && from.dir != NULL;
	struct place p;
	int rc = has_record ? place_header(from.dfs, group_of(from), oid_ino(e->oid), &p) : ENOENT;

	e->flags &= ~E_RENAMED;
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = entry_remove(p.slot, th, NULL);
	place_put(from.dfs, &p);
	return rc;
}

static int
forward_follow(dfs_t *dfs, const struct dfs_entry *record, const uint8_t *body, struct place *ret_p)
{
	struct dfs_inode *dir;
	uint64_t id[2];
	int rc;

	if (record->body_len <= OID_BYTES || record->body_len > OID_BYTES + DFS_MAX_NAME)
		return EIO;
	memcpy(id, body, OID_BYTES);
	rc = inode_get(dfs, (daos_obj_id_t){.lo = le64toh(id[0]), .hi = le64toh(id[1])}, S_IFDIR,
		       &dir);
	if (rc != 0)
		return rc;
	place_init(ret_p, AT_NAME, slot_in(dir, ""));
	memcpy(ret_p->key, body + OID_BYTES, record->body_len - OID_BYTES);
	ret_p->key[record->body_len - OID_BYTES] = '\0';
	return 0;
}

/* --- reading --- */

struct search {
	dfs_t *dfs;
	struct dfs_inode *inode;
	daos_handle_t th;
	struct entry_more *more; /* the caller's */
	uint8_t *own_body;       /* for forward records, if the caller wants no body */
	uint64_t followed[3];    /* serials of the last records of a side object and two headers */
	daos_obj_id_t next_dir;  /* nil, or the directory whose base has the next header to read */
	bool linkable;           /* it may have left its orphan object for a name */
	struct dfs_entry e;
	struct place *p;
};

enum { SEARCH_ON = -1 };

/* Go on after the inode has left an entry of this group. A name of the extension may have been in
 * the base before the directory widened. */
static int
search_after_name(struct search *s, struct dir_group group)
{
	const int rc = place_header(s->dfs, group, oid_ino(s->inode->oid), s->p);

	s->next_dir = same_oid(group.object, group.dir) ? (daos_obj_id_t){0} : group.dir;
	return rc == ENOENT ? place_side(s->dfs, s->inode->oid, s->p) : rc;
}

/* Look at one place. SEARCH_ON: s->p is now the next one. */
static int
search_step(struct search *s, struct entry_more more)
{
	enum place_kind at = s->p->at;
	struct slot slot = s->p->slot;
	const bool has_records = at == AT_SIDE || at == AT_HEADER;
	const bool precedes_base = at == AT_HEADER && !daos_obj_id_is_nil(s->next_dir);
	uint64_t *followed = &s->followed[(at == AT_HEADER) + precedes_base];
	struct dir_group group = {s->next_dir, s->next_dir};
	bool found;
	int rc;

	if (has_records && more.body == NULL) {
		if (s->own_body == NULL)
			s->own_body = malloc(DFS_SMALL_MAX);
		if (s->own_body == NULL)
			return ENOMEM;
		more.body = s->own_body;
	}
	if (more.opening != NULL)
		opening_begin(s->dfs, more.opening, &slot, s->inode->oid);
	rc = entry_read(slot, s->th, &more, &s->e);
	found = rc == 0 && same_oid(s->e.oid, s->inode->oid);
	if (rc == ERANGE || (found && (s->e.flags & (E_LINK | E_FORWARD)) == 0)) {
		if (more.opening != NULL)
			more.opening->found = rc == 0;
		if (s->more != NULL)
			memcpy(s->more->values, more.values, sizeof(more.values));
		return rc;
	}
	if (rc != 0 && rc != ENOENT)
		return rc;
	if (at == AT_NAME && slot.dir != NULL)
		group = group_of(slot);
	place_put(s->dfs, s->p);
	if (at == AT_NAME && !found && slot.dir != NULL) {
		rc = search_after_name(s, group);
	} else if (has_records && found && s->e.serial != *followed) {
		*followed = s->e.serial;
		rc = forward_follow(s->dfs, &s->e, more.body, s->p);
	} else if (precedes_base) {
		rc = search_after_name(s, group);
	} else if (at == AT_NAME || at == AT_HEADER || (at == AT_ORPHAN && s->linkable)) {
		s->linkable &= at != AT_ORPHAN;
		rc = place_side(s->dfs, s->inode->oid, s->p);
	} else if (at == AT_SIDE && S_ISREG(s->inode->type)) {
		rc = place_orphan(s->dfs, s->inode->oid, s->p);
	} else {
		rc = ENOENT;
	}
	return rc != 0 ? rc : SEARCH_ON;
}

static bool
is_unplaced(const struct dfs_inode *inode)
{
	bool unknown;

	inode_lock(inode);
	unknown = inode->at == AT_UNKNOWN && daos_obj_id_is_nil(inode->former_dir);
	inode_unlock(inode);
	return unknown;
}

/* --- inodes with hard links, under the delegation of their home --- */

bool
inode_is_covered(struct dfs_inode *inode, enum generation_kind kind)
{
	uint64_t generation;

	inode_lock(inode);
	generation = inode->at == AT_SIDE && !inode->gone ? inode->generation : 0;
	inode_unlock(inode);
	return generation != 0 && generation == delegs_generation(inode->dfs, inode->oid, kind);
}

struct generation_probe
generation_probe(struct dfs_inode *inode)
{
	struct generation_probe probe = {
	    .generation = delegs_generation(inode->dfs, inode->oid, GENERATION_OBTAIN)};

	inode_lock(inode);
	probe.change_nr = inode->change_nr;
	inode_unlock(inode);
	return probe;
}

uint64_t
generation_of_locked(const struct dfs_inode *inode, struct generation_probe probe)
{
	return inode->change_nr == probe.change_nr && (inode->e.flags & E_HANDED_OUT) == 0 &&
		       (inode->open == NULL || !inode->open->lent)
		   ? probe.generation
		   : 0;
}

static void
side_generation_note(struct dfs_inode *inode, const struct dfs_entry *e,
		     struct generation_probe probe)
{
	inode_lock(inode);
	if (probe.generation != 0 && inode->e.serial == e->serial &&
	    (inode->at == AT_SIDE || (inode->at == AT_ORPHAN && (e->flags & E_LINKABLE) == 0)))
		inode->generation = generation_of_locked(inode, probe);
	inode_unlock(inode);
}

/* NULL: the file has no data in its entry. */
static struct early_body *
early_body_create(const struct dfs_entry *e, const uint8_t *body)
{
	struct early_body *b =
	    (e->flags & E_SMALL) != 0 && e->body_len > 0 ? malloc(sizeof(*b) + e->body_len) : NULL;

	if (b == NULL)
		return NULL;
	b->serial = e->serial;
	b->len = e->body_len;
	memcpy(b->bytes, body, b->len);
	return b;
}

/* Remember an inode that was read from its side object after the probe. It takes early, which may
 * be NULL. */
static void
side_note(struct dfs_inode *inode, const struct dfs_entry *e, const struct sighting *seen,
	  struct generation_probe probe, struct early_body *early)
{
	inode_note(inode->dfs, inode, e, NULL, seen);
	side_generation_note(inode, e, probe);
	if (early != NULL)
		free(early_body_swap(inode, early));
}

/* Answer a read of the inode, and of its data unless body is NULL, without a request. */
static bool
covered_read(struct dfs_inode *inode, enum generation_kind kind, uint8_t *body,
	     struct dfs_entry *ret_e)
{
	struct early_body *b = body != NULL ? early_body_swap(inode, NULL) : NULL;
	bool known = (body == NULL || b != NULL) && inode_is_covered(inode, kind);
	const struct dfs_entry e = inode_entry(inode);

	known = known && (b == NULL || (b->serial == e.serial && b->len == e.body_len));
	if (known && b != NULL)
		inode_note_body(inode, &e, memcpy(body, b->bytes, b->len));
	if (known)
		*ret_e = e;
	free(b);
	return known;
}

/* --- by id, and by a hard link --- */

int
inode_read(dfs_t *dfs, struct dfs_inode *inode, daos_handle_t th, struct entry_more *more,
	   struct dfs_entry *ret_e, struct place *ret_p)
{
	struct place own;
	struct search s = {
	    .dfs = dfs, .inode = inode, .th = th, .more = more, .p = ret_p != NULL ? ret_p : &own};
	struct sighting seen = {.body = more != NULL ? more->body : NULL};
	struct entry_more asked = more != NULL ? *more : (struct entry_more){0};
	struct generation_probe probe = {0};
	int rc;

	if (daos_handle_is_inval(th) && ret_p == NULL && asked.value_nr == 0 && !asked.fresh &&
	    covered_read(inode, asked.opening != NULL ? GENERATION_OPENS : GENERATION_OBTAIN,
			 asked.body, ret_e)) {
		if (asked.opening != NULL)
			asked.opening->found = true;
		return 0;
	}
	rc = asked.left != NULL && is_unplaced(inode) ? search_after_name(&s, *asked.left)
						      : place_last(dfs, inode, s.p);
	if (rc != 0)
		return rc;
	if (daos_handle_is_inval(th) && S_ISREG(inode->type) && !asked.fresh &&
	    (s.p->at == AT_SIDE ||
	     (s.p->at == AT_ORPHAN && dfs->delegs != NULL && asked.opening == NULL)))
		probe = generation_probe(inode);
	s.linkable = (inode_entry(inode).flags & E_LINKABLE) != 0;
	rc = SEARCH_ON;
	for (uint32_t step = 0; rc == SEARCH_ON && step < STEPS_MAX; step++) {
		seen.began_ns = mono_ns();
		rc = search_step(&s, asked);
		asked.opening = NULL;
	}
	free(s.own_body);
	if (rc == ENOENT && is_unplaced(inode))
		rc = ENOTSUP;
	if (rc == ENOENT && daos_handle_is_inval(th))
		inode_note_gone(inode, false);
	if (rc == 0 && daos_handle_is_inval(th)) {
		seen.at = s.p->at;
		seen.dir = s.p->dir;
		seen.name = seen.at == AT_NAME ? s.p->key : NULL;
		inode_note(dfs, inode, &s.e, NULL, &seen);
		side_generation_note(inode, &s.e, probe);
	}
	if (rc == 0)
		*ret_e = s.e;
	if (rc != 0 || ret_p == NULL)
		place_put(dfs, s.p);
	return rc == SEARCH_ON ? EAGAIN : rc;
}

/* The inode of a hard link is in the side object, or the link has been removed since. The data
 * of a small file comes along, because it would take a request of its own. */
static int
link_follow(struct dfs_inode *inode, struct dfs_entry *e, struct sighting seen, uint8_t *body)
{
	dfs_t *dfs = inode->dfs;
	struct generation_probe probe = {0};
	CLEANUP(freep)
	uint8_t *early = NULL;
	struct place side;
	int rc;

	if (covered_read(inode, GENERATION_OBTAIN, body, e))
		return 0;
	if (S_ISREG(inode->type))
		probe = generation_probe(inode);
	rc = place_side(dfs, e->oid, &side);
	if (rc != 0)
		return rc;
	if (body == NULL && probe.generation != 0 && dfs->early_bytes < EARLY_BYTES_MAX)
		body = early = malloc(DFS_SMALL_MAX);
	seen.at = AT_SIDE;
	seen.body = body;
	seen.began_ns = mono_ns();
	rc = entry_read(side.slot, DAOS_TX_NONE, &(struct entry_more){.body = body}, e);
	place_put(dfs, &side);
	if (rc != 0 || (e->flags & (E_LINK | E_FORWARD)) != 0)
		return rc != 0 ? rc : EIO;
	side_note(inode, e, &seen, probe, early != NULL ? early_body_create(e, early) : NULL);
	return 0;
}

/* --- link_follow() for the hard links of a listing together --- */

struct listed_links {
	uint32_t nr, next;
	struct listed_link {
		uint32_t idx; /* in the listing */
		struct dfs_inode *inode;
		struct generation_probe probe;
		bool is_covered, is_read;
		struct dfs_entry e;
		struct early_body *early;
	} v[];
};

static int
links_probe(void *arg, uint32_t worker)
{
	struct listed_links *l = arg;

	while (l->next < l->nr) {
		struct listed_link *link = &l->v[l->next++];

		link->is_covered = inode_is_covered(link->inode, GENERATION_OBTAIN);
		if (!link->is_covered && S_ISREG(link->inode->type))
			link->probe = generation_probe(link->inode);
	}
	return 0;
}

static void
link_arrived(uint32_t i, const d_iov_t arrays[2], void *arg)
{
	struct listed_link *link = &((struct listed_links *)arg)->v[i];

	if (link->is_read || arrays[0].iov_len != DFS_INODE_BYTES ||
	    entry_decode(arrays[0].iov_buf, &link->e) != 0 ||
	    (link->e.flags & (E_LINK | E_FORWARD)) != 0)
		return;
	link->is_read = true;
	if (link->probe.generation != 0 && arrays[1].iov_len >= link->e.body_len)
		link->early = early_body_create(&link->e, arrays[1].iov_buf);
}

/* Drop the links that need no request, or that the log has changed, and read the others. */
static void
links_read(dfs_t *dfs, struct listed_links *l, daos_obj_id_t *sides)
{
	struct dc_multi_get get = {
	    .oids = sides, .lens = {DFS_INODE_BYTES}, .fn = link_arrived, .arg = l};

	for (uint32_t i = 0; i < l->nr; i++) {
		sides[get.nr] = side_oid(dfs->super_oid, l->v[i].inode->oid);
		if (l->v[i].is_covered || delegs_is_delayed(dfs, sides[get.nr])) {
			inode_put(dfs, l->v[i].inode);
			continue;
		}
		if (l->v[i].probe.generation != 0 && dfs->early_bytes < EARLY_BYTES_MAX)
			get.lens[1] = DFS_SMALL_MAX;
		l->v[get.nr++] = l->v[i];
	}
	l->nr = get.nr;
	d_iov_set(&get.dkey, SIDE_DKEY, strlen(SIDE_DKEY));
	d_iov_set(&get.akeys[0], INODE_AKEY, strlen(INODE_AKEY));
	d_iov_set(&get.akeys[1], BODY_AKEY, strlen(BODY_AKEY));
	if (get.nr > 1)
		dc_obj_multi_get(dfs->coh, &get);
}

void
links_follow(struct dfs_inode *dir, const struct dirent *dirs, struct dfs_entry *entries,
	     uint32_t nr, struct dfs_inode **ret_inodes)
{
	struct sighting seen = {.at = AT_SIDE, .dir = dir};
	dfs_t *dfs = dir->dfs;
	CLEANUP(freep)
	struct listed_links *l = calloc(1, sizeof(*l) + nr * sizeof(l->v[0]));
	CLEANUP(freep)
	daos_obj_id_t *sides = malloc(nr * sizeof(*sides));

	if (l == NULL || sides == NULL)
		return;
	for (uint32_t i = 0; i < nr; i++)
		if ((entries[i].flags & E_LINK) != 0 &&
		    inode_get(dfs, entries[i].oid, entries[i].mode, &l->v[l->nr].inode) == 0)
			l->v[l->nr++].idx = i;
	if (dfs->delegs != NULL)
		(void)together(min(l->nr, PROBES_AT_ONCE), links_probe, l);
	seen.began_ns = mono_ns();
	links_read(dfs, l, sides);
	for (const struct listed_link *link = l->v; link < l->v + l->nr; link++) {
		if (!link->is_read) {
			inode_put(dfs, link->inode);
			continue;
		}
		seen.name = dirs[link->idx].d_name;
		side_note(link->inode, &link->e, &seen, link->probe, link->early);
		entries[link->idx] = link->e;
		ret_inodes[link->idx] = link->inode;
	}
}

/* --- by name --- */

int
inode_of_entry(dfs_t *dfs, struct dfs_entry *e, const struct sighting *seen, uint8_t *body,
	       struct dfs_inode **ret_inode)
{
	int rc = inode_get(dfs, e->oid, e->mode, ret_inode);

	if (rc == 0 && (e->flags & E_LINK) == 0)
		inode_note(dfs, *ret_inode, e, NULL, seen);
	else if (rc == 0 && (rc = link_follow(*ret_inode, e, *seen, body)) != 0)
		inode_put(dfs, *ret_inode);
	return rc;
}

struct for_open *
for_open_create(bool with_body)
{
	struct for_open *open = malloc(sizeof(*open) + (with_body ? DFS_SMALL_MAX : 0));

	if (open != NULL)
		*open = (struct for_open){.body = with_body ? (uint8_t *)(open + 1) : NULL};
	return open;
}

void
for_open_destroy(dfs_t *dfs, struct for_open *open)
{
	if (open != NULL)
		opening_end(dfs, &open->opening, NULL);
	free(open);
}

int
inode_of_name(dfs_t *dfs, struct dfs_inode *dir, const char *name, struct for_open *open,
	      struct dfs_entry *ret_e, struct dfs_inode **ret_inode)
{
	uint8_t *body = open != NULL ? open->body : NULL;
	struct slot s = slot_in(dir, name);
	struct sighting seen = {.at = AT_NAME, .dir = dir, .name = name, .body = body};
	struct entry_more more = {.body = body};
	daos_obj_id_t missed = {0};
	int rc;

	for (;;) {
		seen.began_ns = mono_ns();
		if (open != NULL && dfs_delegates(dfs)) {
			opening_end(dfs, &open->opening, NULL);
			opening_begin(dfs, &open->opening, &s, (daos_obj_id_t){0});
		}
		rc = entry_read(s, DAOS_TX_NONE, &more, ret_e);
		if (rc != 0)
			return rc;
		if (open != NULL)
			open->opening.found = (ret_e->flags & E_LINK) == 0;
		if (same_oid(ret_e->oid, missed))
			return EIO; /* a link without its inode */
		missed = ret_e->oid;
		rc = inode_of_entry(dfs, ret_e, &seen, body, ret_inode);
		if (rc != ENOENT)
			return rc;
	}
}

int
dir_there(dfs_t *dfs, daos_handle_t th, struct dfs_inode *dir)
{
	struct dfs_entry e;

	/* The right that a delayed change needs keeps the directory there. */
	return same_oid(dir->oid, dfs->root_oid) || delegs_tx_is_delayed(dfs, th)
		   ? 0
		   : inode_read(dfs, dir, th, NULL, &e, NULL);
}
