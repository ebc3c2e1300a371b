/* The search for damage in a snapshot: see snap_check.h. */
#include "cli/daos/snap_check.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/dfs_ext.h"
#include "client/dfs/find/find.h"

struct seen_name {
	daos_obj_id_t oid;
	nlink_t nlink;
};

struct damage_search {
	struct dfs_walk walk; /* the first member */
	int rc;
	struct seen_name *names;
	size_t nr, room;
};

static enum dfs_walk_next
name_visit(struct dfs_walk *w, struct dfs_found *f)
{
	struct damage_search *s = (struct damage_search *)w;

	if (s->nr == s->room) {
		const size_t room = s->room + s->room / 2 + 64;
		struct seen_name *more = reallocarray(s->names, room, sizeof(*more));

		if (more == NULL) {
			s->rc = -DER_NOMEM;
			return DFS_WALK_STOP;
		}
		s->names = more;
		s->room = room;
	}
	s->names[s->nr++] = (struct seen_name){f->oid, S_ISDIR(f->st.st_mode) ? 1 : f->st.st_nlink};
	return s->rc != 0 ? DFS_WALK_STOP : DFS_WALK_ON;
}

static void
damage_note(struct dfs_walk *w, const char *path, int rc)
{
	((struct damage_search *)w)->rc = -DER_DATA_LOSS;
}

/* Order names by object id, and within an id with the lowest link count last. */
static int
seen_cmp(const void *a, const void *b)
{
	const struct seen_name *x = a, *y = b;

	return memcmp(&x->oid, &y->oid, sizeof(x->oid))
		   ?: (x->nlink < y->nlink) - (x->nlink > y->nlink);
}

/* Return -DER_DATA_LOSS if an object has more names than its link count allows. */
static int
names_count(struct seen_name *v, size_t nr)
{
	if (nr > 0)
		qsort(v, nr, sizeof(*v), seen_cmp);
	for (size_t i = 1, first = 0; i < nr; i++) {
		if (memcmp(&v[i].oid, &v[first].oid, sizeof(v->oid)) != 0)
			first = i;
		else if (i - first >= v[i].nlink)
			return -DER_DATA_LOSS;
	}
	return 0;
}

/* Reading the size of each file is enough, because the rollback itself fails on an array that has
 * lost only a part. */
int
snapshot_check(const struct target *t, daos_epoch_t epoch)
{
	struct damage_search s = {
	    .walk = {.measure_files = true, .visit = name_visit, .fail = damage_note}};
	dfs_obj_t *root;
	dfs_t *dfs;
	int rc = dfs_mount_snap(t->poh, t->coh, O_RDONLY, epoch, NULL, &dfs);

	if (rc != 0)
		return -DER_DATA_LOSS;
	rc = dfs_lookup(dfs, "/", O_RDONLY, &root, NULL, NULL);
	if (rc == 0) {
		rc = dfs_walk(dfs, root, "/", &s.walk);
		dfs_release(root);
	}
	dfs_umount(dfs);
	if (s.rc == 0)
		s.rc = rc != 0 ? -DER_DATA_LOSS : names_count(s.names, s.nr);
	free(s.names);
	return s.rc;
}
