/* The nodes and names of a diff, and the changes that follow from them. */
#include "client/dfs/diff/graph.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/list.h"

int
pointers_add(struct pointers *p, void *item)
{
	if (p->nr == p->room) {
		void **v = reallocarray(p->v, p->room * 2 + 64, sizeof(*v));

		if (v == NULL)
			return ENOMEM;
		p->v = v;
		p->room = p->room * 2 + 64;
	}
	p->v[p->nr++] = item;
	return 0;
}

struct node *
node_get(struct graph *g, daos_obj_id_t oid, bool create)
{
	const uint64_t hash = hash_combine(hash_u64(oid.lo), (uint32_t)oid.hi);
	struct node *node;

	for (struct hnode *n = htable_first(&g->node_table, hash); n != NULL; n = htable_next(n)) {
		node = container_of(n, struct node, link);
		if (node->oid.lo == oid.lo && (uint32_t)node->oid.hi == (uint32_t)oid.hi)
			return node;
	}
	node = create ? calloc(1, sizeof(*node)) : NULL;
	if (node == NULL || pointers_add(&g->nodes, node) != 0) {
		free(node);
		return NULL;
	}
	node->oid = oid;
	htable_insert(&g->node_table, &node->link, hash);
	return node;
}

struct name *
name_get(struct graph *g, struct node *dir, const char *text)
{
	const size_t len = strlen(text);
	const uint64_t hash = hash_bytes(text, len, dir->link.hash);
	struct name *name;

	for (struct hnode *n = htable_first(&g->name_table, hash); n != NULL; n = htable_next(n)) {
		name = container_of(n, struct name, link);
		if (name->dir == dir && strcmp(name->text, text) == 0)
			return name;
	}
	name = calloc(1, sizeof(*name) + len + 1);
	if (name == NULL || pointers_add(&g->names, name) != 0) {
		free(name);
		return NULL;
	}
	name->dir = dir;
	memcpy(name->text, text, len + 1);
	htable_insert(&g->name_table, &name->link, hash);
	return name;
}

void
name_bind(struct graph *g, struct name *name, enum age age, struct node *node)
{
	name->node[age] = node;
	name->next[age] = node->names[age];
	node->names[age] = name;
	node->name_nr += age == NEW;
	if (age == NEW && node->lacks_nr > 0) {
		node->lacks_nr--;
		g->lacks_nr--;
	}
}

static void
pointers_free_all(struct pointers *p)
{
	for (uint64_t i = 0; i < p->nr; i++)
		free(p->v[i]);
	free(p->v);
}

void
graph_fini(struct graph *g)
{
	htable_fini(&g->node_table);
	htable_fini(&g->name_table);
	pointers_free_all(&g->nodes);
	pointers_free_all(&g->names);
}

/* --- places --- */

/* The count bounds the walk, because a damaged container may have a loop of directories. */
bool
dir_in_tree(const struct graph *g, const struct node *dir, enum age age)
{
	for (uint64_t i = 0; dir != g->top && dir->names[age] != NULL && i < g->nodes.nr; i++)
		dir = dir->names[age]->dir;
	return dir == g->top;
}

bool
dir_survives(const struct graph *g, const struct node *dir)
{
	if (!dir_in_tree(g, dir, OLD) || !dir_in_tree(g, dir, NEW))
		return false;
	for (; g->diff->by_file && dir != g->top; dir = dir->names[NEW]->dir)
		if (dir->names[OLD] != dir->names[NEW])
			return false;
	return true;
}

/* Build the path of a name by following the names of one age upwards. With follow_renames, it
 * changes to the new names at the first directory that survives. Returns the length. If `end` is
 * not NULL, it writes the path so that it ends there. */
static size_t
path_trace(const struct graph *g, const struct name *name, enum age age, bool follow_renames,
	   char *end)
{
	size_t len = 0;

	for (;;) {
		const size_t part = strlen(name->text);

		len += part;
		if (end != NULL)
			memcpy(end - len, name->text, part);
		if (name->dir == g->top)
			return len;
		len++;
		if (end != NULL)
			*(end - len) = '/';
		if (age == OLD && follow_renames && dir_survives(g, name->dir))
			age = NEW;
		name = name->dir->names[age];
	}
}

/* Return a new string with the path of a name, or with that of the top if `name` is NULL. */
static char *
path_make(const struct graph *g, const struct name *name, enum age age, bool follow_renames)
{
	const size_t len = name != NULL ? path_trace(g, name, age, follow_renames, NULL) : 0;
	char *path = calloc(1, len + 1);

	if (path != NULL && name != NULL)
		path_trace(g, name, age, follow_renames, path + len);
	return path;
}

/* --- changes --- */

struct result {
	struct graph *g;
	uint64_t room;
};

static struct dfs_change
change_of(const struct node *node, enum dfs_change_kind kind)
{
	const struct digest *was = &node->digest[OLD], *is = &node->digest[NEW];
	const bool compared = kind == DFS_STAYED || kind == DFS_RENAMED;

	return (struct dfs_change){
	    .type = node->type,
	    .kind = kind,
	    .data = compared && (node->written || was->data != is->data),
	    .attrs = compared &&
		     (was->attrs != is->attrs || (kind == DFS_STAYED && was->ctime != is->ctime)),
	    .linked = node->nlink > 1,
	};
}

static int
change_add(struct result *r, const struct node *node, enum dfs_change_kind kind,
	   const struct name *const names[AGES])
{
	struct dfs_diff *diff = r->g->diff;
	struct dfs_change *c;

	if (diff->nr == r->room) {
		c = reallocarray(diff->changes, r->room * 2 + 64, sizeof(*c));
		if (c == NULL)
			return ENOMEM;
		diff->changes = c;
		r->room = r->room * 2 + 64;
	}
	c = &diff->changes[diff->nr++];
	*c = change_of(node, kind);
	c->oid = node->oid;
	if (kind != DFS_ADDED && names[OLD] != NULL)
		c->old_dir = names[OLD]->dir->oid;
	c->path = kind == DFS_REMOVED ? path_make(r->g, names[OLD], OLD, true)
				      : path_make(r->g, names[NEW], NEW, false);
	if (kind != DFS_ADDED)
		c->old_path = path_make(r->g, names[OLD], OLD, false);
	if (c->path == NULL || (kind != DFS_ADDED && c->old_path == NULL))
		return ENOMEM;
	if (kind != DFS_ADDED && strcmp(c->path, c->old_path) == 0) {
		free(c->old_path);
		c->old_path = c->path;
	}
	return 0;
}

static bool
name_stays(const struct graph *g, const struct name *name)
{
	return name->node[OLD] == name->node[NEW] && dir_survives(g, name->dir);
}

/* How many names the node has in one tree only, and one of them. */
static uint32_t
names_unmatched(const struct graph *g, const struct node *node, enum age age,
		const struct name **ret_name)
{
	uint32_t nr = 0;

	for (const struct name *name = node->names[age]; name != NULL; name = name->next[age])
		if (dir_in_tree(g, name->dir, age) && !name_stays(g, name)) {
			*ret_name = name;
			nr++;
		}
	return nr;
}

static int
node_changes(struct result *r, const struct node *node)
{
	const struct graph *g = r->g;
	const struct name *moved[AGES] = {NULL};
	const uint32_t gone_nr = names_unmatched(g, node, OLD, &moved[OLD]);
	const uint32_t came_nr = names_unmatched(g, node, NEW, &moved[NEW]);
	const bool renamed =
	    gone_nr == 1 && came_nr == 1 && !(g->diff->by_file && S_ISDIR(node->type));
	const struct dfs_change stayed = change_of(node, DFS_STAYED);
	const bool differs = node->touched || stayed.data || stayed.attrs || came_nr > 0;
	int rc = renamed ? change_add(r, node, DFS_RENAMED, moved) : 0;

	for (enum age age = OLD; age < AGES; age++)
		for (const struct name *name = node->names[age]; rc == 0 && name != NULL;
		     name = name->next[age]) {
			const struct name *const same[AGES] = {name, name};

			if (name_stays(g, name))
				rc = age == NEW && differs ? change_add(r, node, DFS_STAYED, same)
							   : 0;
			else if (!renamed && dir_in_tree(g, name->dir, age))
				rc =
				    change_add(r, node, age == OLD ? DFS_REMOVED : DFS_ADDED, same);
		}
	return rc;
}

static int
change_cmp(const void *a, const void *b)
{
	const struct dfs_change *x = a, *y = b;
	const int order = strcmp(x->path, y->path);

	return order != 0 ? order : x->kind - y->kind;
}

int
graph_changes(struct graph *g)
{
	const struct name *const nameless[AGES] = {NULL};
	struct result r = {.g = g};
	int rc = change_add(&r, g->top, DFS_STAYED, nameless);

	for (uint64_t i = 0; rc == 0 && i < g->nodes.nr; i++)
		if (g->nodes.v[i] != g->top)
			rc = node_changes(&r, g->nodes.v[i]);
	if (rc == 0)
		qsort(g->diff->changes, g->diff->nr, sizeof(*g->diff->changes), change_cmp);
	return rc;
}

void
dfs_diff_free(struct dfs_diff *diff)
{
	for (uint64_t i = 0; i < diff->nr; i++) {
		struct dfs_change *c = &diff->changes[i];

		if (c->old_path != c->path)
			free(c->old_path);
		free(c->path);
	}
	free(diff->changes);
	diff->changes = NULL;
	diff->nr = 0;
}
