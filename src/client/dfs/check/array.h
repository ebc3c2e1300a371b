/*
 * Examines the array that holds a file's data: whether lost groups have damaged it, and which chunk
 * size it was written with. The checker needs that size to relink a file whose entry is lost. Chunk
 * n has the dkey n, counted from 1. Functions that return int return 0 or an errno value.
 */
#ifndef DFS_CHECK_ARRAY_H
#define DFS_CHECK_ARRAY_H

#include "client/dfs/names/names.h"

enum array_state {
	ARRAY_WHOLE,
	/* The data is complete up to the last surviving byte, and no lost data directly follows it.
	 * But if the file was sparse, a lost group may have held data further on. */
	ARRAY_UNCERTAIN_END,
	/* The data is complete up to the last surviving chunk. But that chunk may be full, and the
	 * next one would be in a lost group, so the file may have been longer. */
	ARRAY_MAYBE_CUT,
	ARRAY_DAMAGED, /* data may be missing before the last surviving byte */
};

struct array_survey {
	enum array_state state; /* with ARRAY_DAMAGED, the other fields are incomplete */
	uint64_t nr;            /* the number of chunks found */
	uint64_t last;          /* the number of the last chunk */
	uint64_t last_end;      /* the length of that chunk */
	uint64_t longest;       /* the length of the longest chunk */
	uint64_t longest_nr;    /* how many chunks have that length */
	bool has_first;         /* chunk 1 exists */
};

/* List the chunks of an array. chunk_size is 0 if it is unknown. */
int array_survey(dfs_t *dfs, daos_obj_id_t oid, daos_size_t chunk_size, struct array_survey *ret_s);
/* Find the state of a file's array, with few requests if it is whole. */
int array_state_of(dfs_t *dfs, const struct dfs_entry *e, enum array_state *ret_state);
/* Read the chunks of a whole array, but not the holes between them, which may be in lost groups. */
int array_chunks_read(dfs_t *dfs, daos_obj_id_t oid);

enum { CHUNK_SIZES_MAX = 32 };

/* The distinct chunk sizes that the checker has seen in a container's entries. */
struct chunk_sizes {
	daos_size_t v[CHUNK_SIZES_MAX]; /* v[0] is the container's default */
	daos_size_t largest;            /* of all sizes seen, even if v was full */
	uint32_t nr;
	bool needs_proof;  /* the container has lost data, so a size must not be guessed */
	daos_size_t limit; /* no file has ever had larger chunks; 0: unknown */
};

void chunk_sizes_add(struct chunk_sizes *sizes, daos_size_t size);
/* Infer an array's chunk size from the lengths of its chunks, and from the sizes that other files
 * use. Returns 0 if they do not determine it. */
daos_size_t chunk_size_shown(const struct array_survey *s, const struct chunk_sizes *in_use);

#endif
