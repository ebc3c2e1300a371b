/*
 * Searching a tree with the help of the servers, for `daos filesystem find`, `du` and `check`.
 * Results are errno values.
 */
#ifndef CLIENT_DFS_FIND_H
#define CLIENT_DFS_FIND_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include <daos.h>
#include <daos_fs.h>

/*
 * A condition on a directory entry. The servers let an entry pass if it does not store the field: a
 * large file's size, for example, is in its array. So the caller has to test again.
 */
struct dfs_cond {
	enum dfs_cond_op {
		DFS_COND_AND,
		DFS_COND_OR,
		DFS_COND_LIKE, /* the name */
		DFS_COND_UNLIKE,
		DFS_COND_EQ, /* the field */
		DFS_COND_NE,
		DFS_COND_LE,
		DFS_COND_GE,
	} op;
	const struct dfs_cond *a, *b;
	const char *pattern; /* as for SQL's LIKE */
	enum dfs_field {
		DFS_FIELD_TYPE, /* the S_IFMT bits of the mode */
		DFS_FIELD_MODE,
		DFS_FIELD_UID,
		DFS_FIELD_GID,
		DFS_FIELD_SIZE,
		/* The stored time, which may be too early; times are whole seconds. */
		DFS_FIELD_ATIME,
		DFS_FIELD_MTIME,
		DFS_FIELD_CTIME,
		DFS_FIELD_STORED_CTIME, /* which a write to an array does not change */
		DFS_FIELD_NR,
	} field;
	uint32_t mask; /* of a field of 4 bytes: only these bits count; 0: all */
	int64_t value;
};

/* An entry that a walk has found. */
struct dfs_found {
	const char *path; /* the walk's path, and the names below it */
	const char *name; /* in path */
	uint32_t depth;   /* 0: the top */
	daos_obj_id_t oid;
	struct stat st;
	const struct dfs_entry *entry; /* NULL for the top */
	dfs_obj_t *parent;             /* NULL for the top */
	dfs_obj_t *obj;                /* of a directory, and of the top */
	bool has_xattrs;               /* it may have some */
	bool failed;                   /* a part of the directory could not be read */
	/* A counter of the entry's directory, which the caller may add to. It is NULL for the
	 * top. */
	uint64_t *sum;
	uint64_t own_sum; /* for a directory: its own counter, whose first value visit() may set */
	uint64_t *raw_sum, own_raw_sum; /* a second counter that works in the same way */
};

enum { DFS_WALK_DEPTH_MAX = 4096 };

enum dfs_walk_next { DFS_WALK_ON, DFS_WALK_PRUNE, DFS_WALK_STOP };

struct dfs_walk {
	const struct dfs_cond *cond; /* NULL: none. Directories are visited in any case. */
	/* These cost a request for each large file or directory. Without them, the size and the
	 * times in the stat of such an entry are wrong. */
	bool measure_files, measure_dirs;
	/* Read only the entries, and all of them on the client, which verifies their checksums. The
	 * walk then reads nothing else, neither of the top nor of a hard link, and has no limit of
	 * depth. */
	bool raw;
	bool read_atimes; /* without it, access times may be too early */
	/* A callback sets it to end the walk after the entries that have been read already. */
	bool reads_no_more;
	/* A directory comes before its entries. There is no other order. */
	enum dfs_walk_next (*visit)(struct dfs_walk *w, struct dfs_found *f);
	/* Called after everything below a directory. dir is as in visit(), except that failed and
	 * own_sum are final. May be NULL. */
	void (*leave)(struct dfs_walk *w, const struct dfs_found *dir);
	/* A part of the tree cannot be read. The walk goes on with the rest. */
	void (*fail)(struct dfs_walk *w, const char *path, int rc);
	void (*progress)(struct dfs_walk *w);
	uint64_t scanned_nr; /* grows by the entries that were examined */
};

#pragma GCC visibility push(default)
/* Visit top, which is called path, and all below it. Symbolic links are not followed. */
int dfs_walk(dfs_t *dfs, dfs_obj_t *top, const char *path, struct dfs_walk *w);
#pragma GCC visibility pop

#endif
