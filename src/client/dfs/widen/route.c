/*
 * Sending a request about a directory to the right one of its objects. A widened directory has two:
 * its base and its extension (README.md).
 *
 * A listing has the names of the base first. The last bytes of an anchor, which libdaos does not
 * use, say which object it is in. The positions of the extension follow all those of the base.
 */
#include <daos/common.h>

#include "client/dfs/widen/layout.h"
#include "client/object/obj_position.h"

#define EXTENSION_POSITION (1ull << OBJ_POSITION_BITS)

enum { BASE, EXTENSION };
enum { ANCHOR_PART = DAOS_ANCHOR_BUF_MAX - 1, AT_POSITION = 2 /* of the extension, in da_buf */ };
enum { TRIES_MAX = 100, PAUSE_MS = 100 };

static struct dir_objects
objects_of(const struct dfs_inode *dir, const struct dir_layout *layout)
{
	if (layout != NULL)
		return layout->objects;
	return (struct dir_objects){
	    .generation = DIR_NARROW, .nr = 1, .oids = {dir->oid}, .ohs = {dir->oh}};
}

static uint32_t
part_of(const struct dfs_inode *dir, const struct dir_layout *layout, const char *name)
{
	return layout == NULL ||
		       record_accepts(layout->record, dc_obj_position(dir->oh, name, strlen(name)))
		   ? BASE
		   : EXTENSION;
}

/* Read the layout again after a target has refused it. If it is unchanged, then either a
 * transaction reads at an earlier epoch, or a rollback has restored only some of the headers so
 * far. */
static int
layout_renew(struct dfs_inode *dir, daos_handle_t th, struct dir_layout **layout)
{
	const uint32_t refused = objects_of(dir, *layout).generation;
	int rc;

	layout_put(*layout);
	rc = layout_read(dir, DAOS_TX_NONE, layout);
	if (rc != 0 || objects_of(dir, *layout).generation != refused)
		return rc;
	if (daos_handle_is_inval(th))
		return dc_sleep(PAUSE_MS * MS_NS);
	layout_put(*layout);
	return layout_read(dir, th, layout);
}

static int
with_layout(struct dfs_inode *dir, daos_handle_t th,
	    int (*fn)(struct dfs_inode *dir, const struct dir_layout *layout, void *arg), void *arg)
{
	struct dir_layout *layout = layout_get(dir);
	int rc = fn(dir, layout, arg);

	for (uint32_t i = 0; rc == -DER_MISMATCH && i < TRIES_MAX; i++)
		if ((rc = layout_renew(dir, th, &layout)) == 0)
			rc = fn(dir, layout, arg);
	layout_put(layout);
	if (rc != -DER_MISMATCH)
		return rc;
	D_ERROR("directory %" PRIu64 ".%" PRIu64 ": its groups disagree about its layout; if a "
		"rollback of the container was interrupted, repeat it\n",
		dir->oid.hi, dir->oid.lo);
	return -DER_IO;
}

/* --- all objects --- */

struct whole {
	int (*fn)(const struct dir_objects *objects, void *arg);
	void *arg;
};

static int
whole_run(struct dfs_inode *dir, const struct dir_layout *layout, void *arg)
{
	const struct dir_objects objects = objects_of(dir, layout);
	const struct whole *w = arg;

	return w->fn(&objects, w->arg);
}

int
dir_call(struct dfs_inode *dir, daos_handle_t th,
	 int (*fn)(const struct dir_objects *objects, void *arg), void *arg)
{
	return with_layout(dir, th, whole_run, &(struct whole){.fn = fn, .arg = arg});
}

/* --- one name --- */

static struct slot
slot_route(struct slot s, const struct dir_layout *layout)
{
	if (layout != NULL) {
		uint32_t part = part_of(s.dir, layout, s.key);

		s.oid = layout->objects.oids[part];
		s.oh = layout->objects.ohs[part];
	}
	return s;
}

struct named {
	struct slot s;
	int (*fn)(struct slot s, void *arg);
	void *arg;
};

static int
named_run(struct dfs_inode *dir, const struct dir_layout *layout, void *arg)
{
	const struct named *n = arg;

	return n->fn(slot_route(n->s, layout), n->arg);
}

int
slot_call(struct slot s, daos_handle_t th, int (*fn)(struct slot s, void *arg), void *arg)
{
	if (s.dir == NULL)
		return fn(s, arg);
	return with_layout(s.dir, th, named_run, &(struct named){.s = s, .fn = fn, .arg = arg});
}

int
slot_insert(struct slot s, int (*fn)(struct slot s, void *arg), void *arg)
{
	struct dir_layout *layout = s.dir != NULL ? layout_get(s.dir) : NULL;
	int rc = fn(slot_route(s, layout), arg);

	if (rc == -DER_NONEXIST && s.dir != NULL) {
		const uint32_t refused = objects_of(s.dir, layout).generation;

		layout_put(layout);
		rc = layout_read(s.dir, DAOS_TX_NONE, &layout);
		if (rc == 0)
			rc = objects_of(s.dir, layout).generation != refused
				 ? fn(slot_route(s, layout), arg)
				 : -DER_NONEXIST;
	}
	layout_put(layout);
	return rc;
}

daos_obj_id_t
slot_object(struct slot s)
{
	struct dir_layout *layout = s.dir != NULL ? layout_get(s.dir) : NULL;

	s = slot_route(s, layout);
	layout_put(layout);
	return s.oid;
}

/* --- listings --- */

struct listing {
	daos_anchor_t *anchor;
	int (*fn)(daos_handle_t oh, daos_anchor_t *anchor, void *arg);
	void *arg;
};

static int
listing_run(struct dfs_inode *dir, const struct dir_layout *layout, void *arg)
{
	const struct dir_objects objects = objects_of(dir, layout);
	const struct listing *l = arg;
	daos_anchor_t anchor = *l->anchor;
	uint32_t part = anchor.da_buf[ANCHOR_PART] == BASE ? BASE : EXTENSION;
	uint64_t position;
	int rc;

	if (part >= objects.nr) {
		l->anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
		return 0;
	}
	if (anchor.da_buf[ANCHOR_PART] == AT_POSITION) {
		memcpy(&position, anchor.da_buf, sizeof(position));
		anchor = dc_obj_anchor_at(objects.ohs[part], position);
	}
	rc = daos_anchor_is_eof(&anchor) ? 0 : l->fn(objects.ohs[part], &anchor, l->arg);
	if (rc != 0)
		return rc;
	if (daos_anchor_is_eof(&anchor) && part + 1 < objects.nr) {
		anchor = (daos_anchor_t){.da_type = DAOS_ANCHOR_TYPE_KEY};
		part++;
	}
	anchor.da_buf[ANCHOR_PART] = part;
	*l->anchor = anchor;
	return 0;
}

int
dir_list(struct dfs_inode *dir, daos_handle_t th, daos_anchor_t *anchor,
	 int (*fn)(daos_handle_t oh, daos_anchor_t *anchor, void *arg), void *arg)
{
	struct listing l = {.anchor = anchor, .fn = fn, .arg = arg};
	struct dir_layout *layout = NULL;
	int rc = 0;

	if (daos_anchor_is_eof(anchor))
		return 0;
	/* The anchor comes from a process that already knows of a widening. */
	if (anchor->da_buf[ANCHOR_PART] != BASE && !dir_is_widened(dir))
		rc = layout_read(dir, DAOS_TX_NONE, &layout);
	layout_put(layout);
	return rc != 0 ? rc : with_layout(dir, th, listing_run, &l);
}

struct names {
	daos_handle_t th;
	uint32_t most, nr;
	daos_key_desc_t *kds;
	d_iov_t iov;
};

static int
names_list(daos_handle_t oh, daos_anchor_t *anchor, void *arg)
{
	struct names *n = arg;
	d_iov_t iov = n->iov;
	uint32_t nr = n->most;
	int rc = daos_obj_list_dkey(oh, n->th, &nr, n->kds,
				    &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, anchor, NULL);

	n->nr = rc == 0 ? nr : 0;
	return rc;
}

int
dir_names_read(struct dfs_inode *dir, daos_handle_t th, daos_anchor_t *anchor, uint32_t *nr,
	       daos_key_desc_t *kds, char *buf, size_t size)
{
	struct names n = {.th = th, .most = *nr, .kds = kds};
	int rc;

	d_iov_set(&n.iov, buf, size);
	rc = dir_list(dir, th, anchor, names_list, &n);
	*nr = n.nr;
	return daos_der2errno(rc);
}

int
dir_has_names(struct dfs_inode *dir, daos_handle_t th, bool *ret_has)
{
	char name[DFS_MAX_NAME + 1];
	daos_anchor_t anchor = {0};
	struct names n = {.th = th, .most = 1, .kds = &(daos_key_desc_t){0}};
	int rc = 0;

	d_iov_set(&n.iov, name, sizeof(name));
	while (rc == 0 && n.nr == 0 && !daos_anchor_is_eof(&anchor))
		rc = dir_list(dir, th, &anchor, names_list, &n);
	*ret_has = n.nr > 0 || rc == -DER_KEY2BIG;
	return *ret_has ? 0 : daos_der2errno(rc);
}

/* --- positions --- */

int
dir_anchor_of(struct dfs_inode *dir, const char *name, daos_anchor_t *ret_anchor)
{
	struct dir_layout *layout;
	int rc = layout_read(dir, DAOS_TX_NONE, &layout);
	const uint32_t part = part_of(dir, layout, name);
	daos_key_t dkey;

	d_iov_set(&dkey, (void *)name, strlen(name));
	if (rc == 0)
		rc = daos_obj_key2anchor(objects_of(dir, layout).ohs[part], DAOS_TX_NONE, &dkey,
					 NULL, ret_anchor, NULL);
	if (rc == 0)
		ret_anchor->da_buf[ANCHOR_PART] = part;
	layout_put(layout);
	return daos_der2errno(rc);
}

/* A position in the extension is halved, so that an offset stays below 2^63. */
uint64_t
dir_position(const struct dfs_inode *dir, const char *name)
{
	struct dir_layout *layout = layout_get(dir);
	uint64_t position = dc_obj_position(dir->oh, name, strlen(name));

	if (layout != NULL && !record_accepts(layout->record, position))
		position = EXTENSION_POSITION +
			   dc_obj_position(layout->objects.ohs[EXTENSION], name, strlen(name)) / 2;
	layout_put(layout);
	return position;
}

daos_anchor_t
dir_anchor_at(const struct dfs_inode *dir, uint64_t position)
{
	daos_anchor_t anchor = {.da_type = DAOS_ANCHOR_TYPE_KEY,
				.da_buf[ANCHOR_PART] = AT_POSITION};

	if (position < EXTENSION_POSITION)
		return dc_obj_anchor_at(dir->oh, position);
	position = (position - EXTENSION_POSITION) * 2;
	memcpy(anchor.da_buf, &position, sizeof(position));
	return anchor;
}

struct dir_group
dir_group_at(const struct dfs_inode *dir, uint64_t position)
{
	struct dir_layout *layout = layout_get(dir);
	const struct dir_objects objects = objects_of(dir, layout);
	const uint32_t part = position >= EXTENSION_POSITION && layout != NULL ? EXTENSION : BASE;
	const daos_anchor_t anchor = dc_obj_anchor_at(
	    objects.ohs[part], part == BASE ? position : (position - EXTENSION_POSITION) * 2);

	layout_put(layout);
	return (struct dir_group){dir->oid, objects.oids[part], anchor.da_shard};
}

bool
dir_position_is_outdated(const struct dfs_inode *dir, uint64_t position)
{
	struct dir_layout *layout = layout_get(dir);
	bool outdated = layout != NULL && position < EXTENSION_POSITION &&
			!record_accepts(layout->record, position);

	layout_put(layout);
	return outdated;
}
