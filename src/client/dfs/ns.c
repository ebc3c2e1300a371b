/*
 * The namespace: remove, rename, exchange.
 *
 * What concerns several entries, or a directory and what is in it, is one transaction (tx.c): a
 * rename is never seen half done, a directory is removed only while it is empty, and two renames
 * cannot put two directories into each other. The object of a file goes after its name: a crash in
 * between leaves an object nobody names, never a name without its object.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/dfs_internal.h"

enum { TREE_DEPTH_MAX = 512 };

int
dir_is_empty(daos_handle_t oh, daos_handle_t th, bool *ret_empty)
{
	daos_anchor_t anchor = {0};
	daos_key_desc_t kd;
	char buf[DFS_MAX_NAME + 1];
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	*ret_empty = true;
	while (*ret_empty && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = 1;

		d_iov_set(&iov, buf, sizeof(buf));
		rc = daos_obj_list_dkey(oh, th, &nr, &kd, &sgl, &anchor, NULL);
		if (rc == -DER_KEY2BIG)
			nr = 1;
		else if (rc != 0)
			return daos_der2errno(rc);
		*ret_empty = nr == 0;
	}
	return 0;
}

/*
 * A directory loses its name: only while it is empty. Whoever creates something in it before the
 * transaction is done makes that begin again; who comes later finds the object punched.
 */
static int
dir_end(dfs_t *dfs, daos_handle_t th, const struct dfs_entry *e)
{
	daos_handle_t oh;
	bool empty;
	int rc;

	rc = dir_open_oid(dfs, e->oid, O_RDWR, &oh);
	if (rc != 0)
		return rc;
	rc = dir_is_empty(oh, th, &empty);
	if (rc == 0)
		rc = empty ? daos_der2errno(daos_obj_punch(oh, th, 0, NULL)) : ENOTEMPTY;
	daos_obj_close(oh, NULL);
	return rc;
}

/*
 * Objects that nobody waits for are given a moment when the program ends, in case that the request
 * has to be repeated. Only those of the thread that ends it: each has its own.
 */
static _Thread_local pid_t dropped_by;

__attribute__((destructor)) static void
drops_end(void)
{
	enum { WAIT_MS = 1000 };

	if (dropped_by == getpid())
		dc_later_wait(WAIT_MS);
}

static int
punch(dfs_t *dfs, daos_obj_id_t oid, mode_t mode, bool later)
{
	daos_handle_t oh;
	int rc;

	if (!S_ISREG(mode))
		return 0;
	rc = daos_obj_open(dfs->coh, oid, DAOS_OO_RW, &oh, NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	/* most groups of most files hold nothing: they need not write down that it is gone */
	rc = later ? dc_obj_punch_later(oh)
		   : daos_obj_punch(oh, DAOS_TX_NONE, DAOS_COND_PUNCH, NULL);
	daos_obj_close(oh, NULL);
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

int
object_punch(dfs_t *dfs, daos_obj_id_t oid, mode_t mode)
{
	return punch(dfs, oid, mode, false);
}

int
object_drop(dfs_t *dfs, daos_obj_id_t oid, mode_t mode)
{
	dropped_by = getpid();
	return punch(dfs, oid, mode, true);
}

int
dfs_punch_object(dfs_t *dfs, daos_obj_id_t oid, mode_t mode)
{
	int rc;

	if (dfs == NULL)
		return EINVAL;
	rc = writable(dfs);
	return rc == 0 ? object_punch(dfs, oid, mode) : rc;
}

/* A name of this kind went: paths through a directory or a link may lead elsewhere now. */
static void
paths_changed(dfs_t *dfs, mode_t mode)
{
	if (!S_ISREG(mode))
		atomic_fetch_add(&dfs->dir_gen, 1);
}

int
name_prepare(dfs_t *dfs, dfs_obj_t **parent, const char *name)
{
	int rc;

	if (dfs == NULL)
		return EINVAL;
	rc = name_check(name, NULL);
	if (rc == 0)
		rc = writable(dfs);
	if (rc != 0)
		return rc;
	*parent = dir_or_root(dfs, *parent);
	return S_ISDIR((*parent)->mode) ? 0 : ENOTDIR;
}

/* --- remove --- */

struct removal {
	daos_handle_t dir;
	const char *name;
	bool dirs;          /* directories, too */
	struct dfs_entry e; /* what was found there; mode 0: nothing */
};

static int
remove_fn(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct removal *r = arg;
	int rc;

	r->e.mode = 0;
	rc = entry_fetch_in(r->dir, th, r->name, &r->e);
	if (rc == 0 && S_ISDIR(r->e.mode))
		rc = r->dirs && daos_handle_is_valid(th) ? dir_end(dfs, th, &r->e) : EISDIR;
	return rc == 0 ? entry_remove(r->dir, th, r->name, &r->e) : rc;
}

static int
remove_name(dfs_t *dfs, struct removal *r)
{
	int rc;

	/* removed or replaced since it was looked at: what is there is looked at, too */
	do
		rc = tx_run_balanced(dfs, remove_fn, r);
	while (rc == ENOENT && r->e.mode != 0);
	if (rc == EISDIR && r->dirs)
		rc = tx_run(dfs, remove_fn, r);
	if (rc == 0)
		paths_changed(dfs, r->e.mode);
	return rc;
}

struct names {
	char (*v)[DFS_MAX_NAME + 1];
	uint32_t nr;
};

static int
collect(dfs_t *dfs, dfs_obj_t *obj, const char name[], void *arg)
{
	struct names *n = arg;

	snprintf(n->v[n->nr++], DFS_MAX_NAME + 1, "%s", name);
	return 0;
}

static int remove_tree(dfs_t *dfs, struct removal *r, bool force, uint32_t depth);

/* Remove everything in a directory, some names at a time. */
static int
remove_children(dfs_t *dfs, const struct dfs_entry *e, uint32_t depth)
{
	static const daos_obj_id_t none;
	enum { BATCH = 64 };
	struct names n = {.v = malloc(BATCH * sizeof(*n.v))};
	dfs_obj_t *dir = NULL;
	int rc;

	rc = n.v == NULL ? ENOMEM : obj_open_entry(dfs, &none, NULL, "", e, O_RDWR, NULL, &dir);
	while (rc == 0) {
		daos_anchor_t anchor = {0};
		uint32_t i;

		/* from the start each time: what was listed is gone */
		n.nr = 0;
		while (rc == 0 && n.nr == 0 && !daos_anchor_is_eof(&anchor)) {
			uint32_t nr = BATCH;

			rc = dfs_iterate(dfs, dir, &anchor, &nr, BATCH * (DFS_MAX_NAME + 1),
					 collect, &n);
		}
		if (rc != 0 || n.nr == 0)
			break;
		for (i = 0; rc == 0 && i < n.nr; i++) {
			struct removal r = {.dir = dir->oh, .name = n.v[i], .dirs = true};

			rc = remove_tree(dfs, &r, true, depth + 1);
			if (rc == ENOENT)
				rc = 0; /* somebody else was faster */
		}
	}
	if (dir != NULL)
		dfs_release(dir);
	free(n.v);
	return rc;
}

static int
remove_tree(dfs_t *dfs, struct removal *r, bool force, uint32_t depth)
{
	int rc;

	if (depth > TREE_DEPTH_MAX)
		return ELOOP;
	while ((rc = remove_name(dfs, r)) == ENOTEMPTY && force) {
		rc = remove_children(dfs, &r->e, depth);
		if (rc != 0)
			return rc;
	}
	return rc == 0 ? object_drop(dfs, r->e.oid, r->e.mode) : rc;
}

int
dfs_remove(dfs_t *dfs, dfs_obj_t *parent, const char *name, bool force, daos_obj_id_t *oid)
{
	struct removal r = {.name = name, .dirs = true};
	int rc;

	rc = name_prepare(dfs, &parent, name);
	if (rc != 0)
		return rc;
	r.dir = parent->oh;
	rc = remove_tree(dfs, &r, force, 0);
	if (rc == 0 && oid != NULL)
		*oid = r.e.oid;
	return rc;
}

int
dfs_unlink_entry(dfs_t *dfs, dfs_obj_t *parent, const char *name, daos_obj_id_t *ret_oid,
		 mode_t *ret_mode)
{
	struct removal r = {.name = name};
	int rc;

	rc = name_prepare(dfs, &parent, name);
	if (rc != 0)
		return rc;
	r.dir = parent->oh;
	rc = remove_name(dfs, &r);
	if (rc == 0) {
		*ret_oid = r.e.oid;
		*ret_mode = r.e.mode;
	}
	return rc;
}

int
dfs_unlink_expected(dfs_t *dfs, dfs_obj_t *parent, const char *name, daos_obj_id_t oid)
{
	const struct dfs_entry e = {.mode = S_IFREG, .oid = oid};
	int rc = name_prepare(dfs, &parent, name);

	if (rc != 0)
		return rc;
	if (dfs->balanced || daos_obj_id2type(oid) != DAOS_OT_ARRAY_BYTE)
		return ENOENT;
	return entry_remove(parent->oh, DAOS_TX_NONE, name, &e);
}

/* --- which directory is in which --- */

/* Is the directory oid somewhere below top? By looking at everything there. */
static int
tree_holds(dfs_t *dfs, daos_handle_t th, daos_obj_id_t top, daos_obj_id_t oid, uint32_t depth,
	   bool *ret)
{
	enum { BATCH = 64, BYTES = BATCH * (DFS_MAX_NAME + 1) };
	struct page {
		daos_key_desc_t kds[BATCH];
		char buf[BYTES];
	} *page = malloc(sizeof(*page));
	daos_anchor_t anchor = {0};
	daos_handle_t oh;
	int rc;

	if (depth > TREE_DEPTH_MAX || page == NULL) {
		free(page);
		return depth > TREE_DEPTH_MAX ? ELOOP : ENOMEM;
	}
	rc = dir_open_oid(dfs, top, O_RDONLY, &oh);
	if (rc != 0) {
		free(page);
		return rc;
	}
	while (rc == 0 && !*ret && !daos_anchor_is_eof(&anchor)) {
		char *p = page->buf;
		uint32_t nr = BATCH;
		d_iov_t iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&iov, page->buf, BYTES);
		rc =
		    daos_der2errno(daos_obj_list_dkey(oh, th, &nr, page->kds, &sgl, &anchor, NULL));
		for (uint32_t i = 0; rc == 0 && !*ret && i < nr; p += page->kds[i++].kd_key_len) {
			char name[DFS_MAX_NAME + 1];
			struct dfs_entry e;

			snprintf(name, sizeof(name), "%.*s", (int)page->kds[i].kd_key_len, p);
			rc = entry_fetch_in(oh, th, name, &e);
			if (rc != 0 || !S_ISDIR(e.mode))
				continue;
			*ret = same_oid(e.oid, oid);
			if (!*ret)
				rc = tree_holds(dfs, th, e.oid, oid, depth + 1, ret);
		}
	}
	daos_obj_close(oh, NULL);
	free(page);
	return rc;
}

/*
 * Is dir the directory oid, or in it? Found by going up the way that one came, whose every step is
 * read in the transaction: if somebody moves one of these directories, it begins again. When the
 * way is out of date, or only known in part, everything below oid is looked at instead.
 */
static int
dir_within(dfs_t *dfs, daos_handle_t th, const dfs_obj_t *dir, daos_obj_id_t oid, bool *ret)
{
	struct dfs_node *node = dfs_node_get(dir->node), *up;
	char name[DFS_MAX_NAME + 1];
	bool known = true;
	struct dfs_entry e;
	daos_handle_t oh;
	int rc = 0;

	*ret = same_oid(node->oid, oid);
	while (rc == 0 && known && !*ret && !same_oid(node->oid, dfs->root_oid)) {
		up = dfs_node_place(node, name);
		rc = up == NULL ? ENOENT : dir_open_oid(dfs, up->oid, O_RDONLY, &oh);
		if (up != NULL && rc == 0) {
			rc = entry_fetch_in(oh, th, name, &e);
			daos_obj_close(oh, NULL);
		}
		known = rc == 0 && same_oid(e.oid, node->oid);
		if (rc == ENOENT)
			rc = 0;
		dfs_node_put(node);
		node = up;
		*ret = known && same_oid(node->oid, oid);
	}
	dfs_node_put(node);
	return rc == 0 && !known ? tree_holds(dfs, th, oid, dir->oid, 0, ret) : rc;
}

/* May the entry e come from another directory into dir? */
static int
check_goes_into(dfs_t *dfs, daos_handle_t th, const struct dfs_entry *e, const dfs_obj_t *dir)
{
	bool within = false;
	int rc;

	if (S_ISDIR(e->mode))
		rc = dir_within(dfs, th, dir, e->oid, &within);
	else
		rc = 0;
	if (rc == 0 && within)
		rc = EINVAL;
	return rc == 0 ? dir_there(dfs, th, dir) : rc;
}

/* --- rename --- */

struct move {
	const dfs_obj_t *parent, *new_parent;
	const char *name, *new_name;
	bool noreplace;
	struct dfs_entry src;
	struct dfs_entry dst; /* what was replaced; mode 0: nothing */
};

/* May the entry take the place of that one? If so, that one goes. */
static int
replace(dfs_t *dfs, daos_handle_t th, const struct move *m)
{
	if (m->noreplace)
		return EEXIST;
	if (same_oid(m->src.oid, m->dst.oid))
		return 0; /* both names, from a rename in two steps: one stays */
	if (!S_ISDIR(m->dst.mode))
		return S_ISDIR(m->src.mode) ? ENOTDIR : 0;
	if (S_ISDIR(m->src.mode))
		return dir_end(dfs, th, &m->dst);
	/* the file is in there: what kernels say then */
	return dfs_node_is_below(m->parent->node, m->dst.oid) ? ENOTEMPTY : EISDIR;
}

static int
move_fn(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct move *m = arg;
	struct entry_copy *copy = NULL;
	bool same_dir = same_oid(m->parent->oid, m->new_parent->oid);
	int rc;

	rc = entry_fetch_in(m->parent->oh, th, m->name, &m->src);
	if (rc == 0 && !same_dir)
		rc = check_goes_into(dfs, th, &m->src, m->new_parent);
	m->dst.mode = 0;
	if (rc != 0 || (same_dir && strcmp(m->name, m->new_name) == 0))
		return rc == 0 && m->noreplace ? EEXIST : rc;
	rc = entry_fetch_in(m->new_parent->oh, th, m->new_name, &m->dst);
	if (rc != 0 && rc != ENOENT)
		return rc;
	rc = m->dst.mode != 0 ? replace(dfs, th, m) : 0;
	if (rc == 0)
		rc = entry_copy_read(m->parent->oh, th, m->name, &m->src, &copy);
	if (rc == 0 && m->dst.mode != 0)
		rc = entry_remove(m->new_parent->oh, th, m->new_name, &m->dst);
	if (rc == 0)
		rc = entry_copy_write(copy, m->new_parent->oh, th, m->new_name);
	if (rc == 0)
		rc = entry_remove(m->parent->oh, th, m->name, &m->src);
	entry_copy_free(copy);
	return rc;
}

static int
move_run(dfs_t *dfs, dfs_obj_t *parent, dfs_obj_t *new_parent, struct move *m)
{
	int rc;

	rc = name_prepare(dfs, &parent, m->name);
	if (rc == 0)
		rc = name_prepare(dfs, &new_parent, m->new_name);
	if (rc != 0)
		return rc;
	m->parent = parent;
	m->new_parent = new_parent;
	rc = tx_run(dfs, move_fn, m);
	if (rc != 0)
		return rc;
	paths_changed(dfs, m->src.mode);
	if (m->dst.mode != 0)
		paths_changed(dfs, m->dst.mode);
	return 0;
}

int
dfs_move_noreplace(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
		   const char *new_name)
{
	struct move m = {.name = name, .new_name = new_name, .noreplace = true};

	return move_run(dfs, parent, new_parent, &m);
}

int
dfs_move_keep(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
	      const char *new_name, daos_obj_id_t *ret_oid, mode_t *ret_mode)
{
	struct move m = {.name = name, .new_name = new_name};
	int rc = move_run(dfs, parent, new_parent, &m);

	if (rc != 0)
		return rc;
	*ret_oid = (daos_obj_id_t){0};
	*ret_mode = 0;
	/* a file that had both names, as a rename in two steps could leave it, lives on */
	if (m.dst.mode != 0 && !S_ISLNK(m.dst.mode) && !same_oid(m.src.oid, m.dst.oid)) {
		*ret_oid = m.dst.oid;
		*ret_mode = m.dst.mode;
	}
	return 0;
}

int
dfs_move(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
	 const char *new_name, daos_obj_id_t *oid)
{
	daos_obj_id_t old = {0};
	mode_t mode = 0;
	int rc;

	rc = dfs_move_keep(dfs, parent, name, new_parent, new_name, &old, &mode);
	if (rc == 0 && mode != 0)
		rc = object_drop(dfs, old, mode);
	if (rc == 0 && oid != NULL)
		*oid = old;
	return rc;
}

/* --- exchange --- */

struct exchange {
	const dfs_obj_t *parent[2];
	const char *name[2];
	struct dfs_entry e[2];
};

static int
exchange_fn(dfs_t *dfs, daos_handle_t th, void *arg)
{
	struct exchange *x = arg;
	struct entry_copy *copy[2] = {NULL, NULL};
	bool same_dir = same_oid(x->parent[0]->oid, x->parent[1]->oid);
	int rc = 0;

	for (int i = 0; rc == 0 && i < 2; i++)
		rc = entry_fetch_in(x->parent[i]->oh, th, x->name[i], &x->e[i]);
	if (rc != 0 || (same_dir && strcmp(x->name[0], x->name[1]) == 0))
		return rc;
	for (int i = 0; rc == 0 && !same_dir && i < 2; i++)
		rc = check_goes_into(dfs, th, &x->e[i], x->parent[1 - i]);
	for (int i = 0; rc == 0 && i < 2; i++)
		rc = entry_copy_read(x->parent[i]->oh, th, x->name[i], &x->e[i], &copy[i]);
	for (int i = 0; rc == 0 && i < 2; i++) {
		rc = entry_remove(x->parent[i]->oh, th, x->name[i], &x->e[i]);
		if (rc == 0)
			rc = entry_copy_write(copy[1 - i], x->parent[i]->oh, th, x->name[i]);
	}
	entry_copy_free(copy[0]);
	entry_copy_free(copy[1]);
	return rc;
}

int
dfs_exchange(dfs_t *dfs, dfs_obj_t *parent1, const char *name1, dfs_obj_t *parent2,
	     const char *name2)
{
	struct exchange x = {.name = {name1, name2}};
	int rc;

	rc = name_prepare(dfs, &parent1, name1);
	if (rc == 0)
		rc = name_prepare(dfs, &parent2, name2);
	if (rc != 0)
		return rc;
	x.parent[0] = parent1;
	x.parent[1] = parent2;
	rc = tx_run(dfs, exchange_fn, &x);
	if (rc == 0) {
		paths_changed(dfs, x.e[0].mode);
		paths_changed(dfs, x.e[1].mode);
	}
	return rc;
}
