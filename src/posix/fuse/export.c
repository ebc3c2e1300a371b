/*
 * File handles. The kernel makes one of a node's id and generation. It turns one back into a file
 * by looking up "." under that id, and compares the generation. It then connects a directory to the
 * root by looking up "..".
 */
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/serve/serve.h"

enum { STORE_DELAY_MS = 200 };

static void
hints_store(void *arg)
{
	struct volume *vol = arg;

	if (!serve_ending(vol->d))
		job_wait(&vol->hints, STORE_DELAY_MS * MS_NS);
	vol->storing_hints = false;
	dfs_hints_store(vol->hints);
	volume_put(vol);
}

void
export_note(const struct node *n)
{
	struct volume *vol = n->vol;

	if (!vol->d->conf.exported || vol->hints == NULL || !dfs_hint_note(vol->hints, n->obj) ||
	    atomic_exchange(&vol->storing_hints, true))
		return;
	if (job_start(hints_store, vol) == 0)
		vol->refs++;
	else
		vol->storing_hints = false;
}

/* The numbers of files are small, and the bits of another volume make one look random. Returns a
 * reference, or NULL. */
static struct volume *
volume_of_id(struct dfuse *d, fuse_ino_t id)
{
	struct volume *best = NULL;
	struct list *pos;

	dfuse_lock(d);
	list_for_each (pos, &d->volumes) {
		struct volume *vol = list_entry(pos, struct volume, link);

		if (vol->hints != NULL &&
		    (best == NULL || (id ^ vol->id_bits) < (id ^ best->id_bits)))
			best = vol;
	}
	if (best != NULL)
		best->refs++;
	dfuse_unlock(d);
	return best;
}

static int
node_find(struct dfuse *d, fuse_ino_t id, struct node **ret_node)
{
	struct volume *vol = volume_of_id(d, id);
	dfs_obj_t *obj;
	int rc;

	if (vol == NULL)
		return ESTALE;
	rc = dfs_lookup_number(vol->hints, id ^ vol->id_bits, &obj);
	if (rc == 0)
		rc = node_get(vol, obj, ret_node);
	volume_put(vol);
	return rc;
}

/* The node with its present attributes and a reference. */
static int
node_load(struct dfuse *d, fuse_ino_t id, struct node **ret_node)
{
	struct node *n = node_by_id(d, id);
	struct stat st = {.st_nlink = 1};
	int rc;

	if (n == NULL)
		return node_find(d, id, ret_node);
	rc = n->unread ? dfs_obj_check(n->obj) : 0;
	if (rc == 0 && n->obj != NULL)
		rc = dfs_ostat(n->vol->dfs, n->obj, &st);
	if (rc == ENOENT || (rc == 0 && st.st_nlink == 0))
		rc = ESTALE;
	if (rc != 0)
		node_forget(n, 1);
	else
		*ret_node = n;
	return rc;
}

static int
parent_load(struct node *dir, struct node **ret_node)
{
	struct dfs_known known = {0};

	if (dir->obj != NULL)
		dfs_obj_known(dir->obj, &known);
	if (daos_obj_id_is_nil(known.parent))
		return ESTALE;
	return node_load(dir->vol->d, il_ino(known.parent) ^ dir->vol->id_bits, ret_node);
}

void
export_lookup(fuse_req_t req, fuse_ino_t id, bool parent)
{
	struct fuse_entry_param e;
	struct node *n = NULL;
	int rc = node_load(dfuse_of(req), id, &n);

	if (rc == 0 && parent) {
		struct node *dir = n;

		rc = parent_load(dir, &n);
		node_forget(dir, 1);
	}
	if (rc != 0) {
		reply_rc(req, rc);
		return;
	}
	node_count(n);
	e = node_entry(n);
	e.attr_timeout = node_stat(n, request_began_ns(), &e.attr);
	if (fuse_reply_entry(req, &e) == -ENOENT)
		node_forget(n, 1);
}
