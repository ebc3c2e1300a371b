/* What is left of a file's array, and what it says about its chunk size. Results are errno values.
 */
#ifndef DFS_CHECK_ARRAY_H
#define DFS_CHECK_ARRAY_H

#include "client/dfs/names/names.h"

enum array_state {
	ARRAY_WHOLE,
	/* Nothing is missing up to its last byte, or right behind it. But a lost group may have had
	 * more data after a hole. */
	ARRAY_UNCERTAIN_END,
	/* The same, but its last chunk may be full, and the next one would be in a lost group. */
	ARRAY_MAYBE_CUT,
	ARRAY_DAMAGED,
};

struct array_survey {
	enum array_state state;  /* if it is damaged, the rest is incomplete */
	uint64_t nr;             /* of the chunks */
	uint64_t last, last_end; /* the highest dkey, and where its bytes end */
	uint64_t longest, longest_nr;
	bool has_first;
};

/* List the chunks of an array. chunk_size is 0 if it is unknown. */
int array_survey(dfs_t *dfs, daos_obj_id_t oid, daos_size_t chunk_size, struct array_survey *ret_s);
/* Find the state of a file's array, with few requests if it is whole. */
int array_state_of(dfs_t *dfs, const struct dfs_entry *e, enum array_state *ret_state);
/* Read the chunks of a whole array, but not the holes between them, which may be in lost groups. */
int array_chunks_read(dfs_t *dfs, daos_obj_id_t oid);

/* The first is the container's default. */
enum { CHUNK_SIZES_MAX = 32 };
struct chunk_sizes {
	daos_size_t v[CHUNK_SIZES_MAX], largest;
	uint32_t nr;
	bool needs_proof;  /* the container has had a loss */
	daos_size_t limit; /* no file has ever had larger chunks; 0: unknown */
};
void chunk_sizes_add(struct chunk_sizes *sizes, daos_size_t size);
/* Return the chunk size that the chunks show, or 0. in_use has those of the other entries. */
daos_size_t chunk_size_shown(const struct array_survey *s, const struct chunk_sizes *in_use);

#endif
