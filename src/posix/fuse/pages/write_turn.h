/* The order of the reads and writes of a file that meet in the page cache. */
#ifndef POSIX_FUSE_WRITE_TURN_H
#define POSIX_FUSE_WRITE_TURN_H

#include "posix/fuse/dfuse.h"

enum turn_kind {
	/*
	 * A write that bypasses the cache. Until dfuse has stored it, pages can have the old
	 * contents, and a mapping can make them dirty. dfuse therefore drops them before it
	 * answers, and copies the data into every page that the kernel writes back until then.
	 */
	TURN_DIRECT,
	TURN_WRITEBACK,
	/* A write through the cache. The kernel unlocks its pages before it sends it, so they can
	 * be dropped and loaded again. Such a load must get the data of the write. */
	TURN_CACHED,
	TURN_LOAD,
};

/* Under the node's lock. */
struct write_turn {
	struct list link;
	enum turn_kind kind;
	char *data;
	size_t size;
	off_t off;
	bool stored;          /* only for a direct write */
	struct node *setting; /* for size_set_end(), after the answer */
	bool recorded;        /* only for a load: a program could map its pages for writing */
	uint32_t generation;  /* of the delegation under which such a load has begun */
	bool counted;         /* in unanswered_nr of struct opened */
	bool awaited;         /* only for a load */
	_Atomic bool stale;   /* only for a load: it has to be repeated */
};

/* Wait for the earlier requests that must come first. They may change the data of a writeback. */
int write_turn_begin(struct node *n, struct write_turn *turn);
/* End a write that went to the offset `at`, with the result rc. Returns the result for the
 * program. */
int write_turn_end(struct node *n, struct write_turn *turn, off_t at, int rc);
/* The same for a direct turn without data, which has cleared its range and left the size alone. */
int zero_turn_end(struct node *n, struct write_turn *turn, int rc);
/* Record that the write request has its answer. */
void write_turn_answered(struct node *n, struct write_turn *turn);
/* Wait, with the lock released, for the loads that are under way. */
void loads_await_locked(struct node *n);
bool has_turn_locked(const struct opened *o, enum turn_kind kind);

#endif
