/*
 * The part of two trees that a diff has looked at. A node is a file, directory or link, known by
 * its id. A name is an entry of a directory, with the node that it has in the old tree and the one
 * that it has in the new tree.
 */
#ifndef CLIENT_DFS_DIFF_GRAPH_H
#define CLIENT_DFS_DIFF_GRAPH_H

#include "base/htable.h"
#include "client/dfs/diff/diff.h"
#include "client/dfs/names/names.h"

enum age { OLD, NEW, AGES };

/* Hashes of an inode; zeros if it was not read. */
struct digest {
	uint64_t data, attrs, ctime;
};

struct node {
	struct hnode link;
	daos_obj_id_t oid; /* the id of its side object until the type is known */
	/* Its names in each tree, chained by name.next. */
	struct name *names[AGES];
	struct digest digest[AGES];
	uint32_t name_nr;  /* the length of names[NEW] */
	uint32_t nlink;    /* in the new tree, if its inode is in the side object */
	uint32_t lacks_nr; /* names that the search still has to find */
	uint32_t walk;     /* the number of the last walk that has queued it */
	uint32_t distance; /* of a queued directory, from the nearest id that is sought */
	uint16_t type;
	bool touched : 1; /* the servers have reported its object or its side object */
	bool written : 1; /* the servers have reported a change of its array */
	bool in_side : 1; /* its side object may hold its inode */
	bool marked : 1;  /* its array may be that of a migrated file, which has another id */
	bool side_read : 1;
	bool listed_old : 1, listed_new : 1;
};

struct name {
	struct hnode link;
	struct node *dir;
	struct node *node[AGES]; /* NULL: there is no such entry */
	struct name *next[AGES]; /* the next name of the same node */
	char text[];
};

/* A growing array of pointers. */
struct pointers {
	void **v;
	uint64_t nr, room;
};

struct graph {
	struct dfs_diff *diff;
	dfs_t *dfs[AGES];
	struct node *top;
	struct htable node_table, name_table;
	struct pointers nodes, names; /* all of them */
	uint64_t lacks_nr;            /* the sum of lacks_nr of all nodes */
};

int pointers_add(struct pointers *p, void *item);

/* Find or create the node of an object. NULL: there is none, or with create no memory. A side
 * object's id finds its owner. */
struct node *node_get(struct graph *g, daos_obj_id_t oid, bool create);
struct name *name_get(struct graph *g, struct node *dir, const char *text);
void name_bind(struct graph *g, struct name *name, enum age age, struct node *node);
void graph_fini(struct graph *g);

/* Do the known names lead from the directory up to the top? */
bool dir_in_tree(const struct graph *g, const struct node *dir, enum age age);
/* Is the directory in both trees? With dfs_diff.by_file, it must also have the same path in
 * both. */
bool dir_survives(const struct graph *g, const struct node *dir);
/* Fill g->diff with the result. */
int graph_changes(struct graph *g);

#endif
