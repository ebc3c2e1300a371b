/* A file system that loses more than its redundancy, and a model of what survives. */
#ifndef SIM_SALVAGE_H
#define SIM_SALVAGE_H

#include "client/dfs/names/names.h"
#include "nodes.h"
#include "proto/object/obj_groups.h"

#define OK(call)  SC_RC(call)
#define FOUND_DIR "found"

enum { DIR_NR = 6, FILES_MAX = 400, FILE_BYTES_MAX = 2 << 20, PATH_BYTES = 200 };

struct name {
	uint32_t dir;
	char text[8]; /* "": there is no such name */
	bool survives;
};

struct dir {
	struct name name;
	daos_obj_id_t oid;
	bool damaged; /* it has lost a name */
};

enum fate {
	OUTCOME_LOST,
	OUTCOME_INTACT,
	FATE_UNCERTAIN_END, /* all its data survives, but a lost group may have had more */
	/* It has holes, or has lost only its last chunks, so nothing tells it from a shorter file.
	 * A beginning of it may appear as a file with an uncertain end. */
	FATE_UNDECIDABLE,
};

struct file {
	struct name names[2];
	daos_obj_id_t oid, array; /* they differ after a migration */
	uint32_t size, chunk;
	uint32_t hole_from, hole_to;
	bool small;
	struct obj_groups used;
	/* What the oracle says: */
	bool inode_survives;
	enum fate fate;
	/* What the last search has found: */
	uint32_t found_nr, nlink;
	char path[PATH_BYTES];
	uint32_t grown_size;
};

struct site {
	struct sc sc;
	struct node *node;
	struct process process;
	dfs_t *dfs;
	uint32_t rd_fac;
	uint32_t lost_ranks; /* a mask */
	bool has_remains;    /* one of them had been refilled but for the last step */
	struct dir dirs[DIR_NR];
	struct file files[FILES_MAX];
	uint32_t file_nr;
};

static inline uint32_t
roll(struct site *s, uint32_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

/* Return the bytes that are used of the pool's bulk tier, and its size. */
uint64_t bulk_used(struct site *s, uint64_t *ret_total);
/* Create directories and files until so many percent of the bulk tier are used. */
void tree_create(struct site *s, uint32_t percent);
/* Give a third of the arrays another class and chunk size. They get one group. */
void files_migrate(struct site *s);
/* Compute from the placement whether a dkey survives without s->lost_ranks. */
bool dkey_survives(struct site *s, daos_obj_id_t oid, const void *dkey, size_t len);
/* Compute from the placement what survives without s->lost_ranks. */
void oracle_judge(struct site *s);
/* Check that a tree with lost parts gives errors, and no wrong data or short listing. */
void damage_check(struct site *s, dfs_t *dfs);
/* Check that the container has the survivors at their paths, and nothing else. */
void survivors_check(struct site *s);
/* Have each survivor grow into further groups. */
void survivors_grow(struct site *s);
/* Rename each survivor, and then remove everything. */
void tree_remove(struct site *s);
/* Find the file with this id. */
struct file *file_of(struct site *s, daos_obj_id_t oid);

#endif
