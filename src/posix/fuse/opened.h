/* What a node has only while it is open. */
#ifndef POSIX_FUSE_OPENED_H
#define POSIX_FUSE_OPENED_H

#include "posix/fuse/dfuse.h"

/* It changes under the node's lock. The states of all mechanisms follow it in memory. */
struct opened {
	struct list handles; /* of a file, oldest first */
	uint32_t handle_nr;
	uint32_t reader_nr;         /* handles that can be read or mapped */
	_Atomic uint32_t mapper_nr; /* of them, those that allow a writable mapping */
	_Atomic uint32_t cached_writer_nr, cached_nr; /* handles that are not direct */
	_Atomic uint32_t lost_nr, lost_writer_nr;     /* handles that have lost something */
	struct locks *locks;                          /* NULL: there have been none */
	_Atomic bool is_kept;                         /* the mount keeps its lock */
	_Atomic uint64_t lock_session; /* in which this mount holds locks on it; 0: it holds none */
	uint64_t looked_ns; /* of the last lookup that keeps it open (gone.c); 0: none does */
	struct bypass_file bypass;
};

/* A source file that keeps state for each open node, in a type that only it sees. */
struct mechanism {
	size_t bytes;
	void (*init)(void *state, struct node *n); /* it gets zeros; may be NULL */
	void (*fini)(void *state);                 /* may be NULL */
	size_t offset;                             /* opened.c sets this */
};

extern struct mechanism ahead_mechanism, chains_mechanism, coherence_mechanism, eof_hole_mechanism,
    exclusive_mechanism, flush_mechanism, holes_mechanism, interest_mechanism, lower_mechanism,
    overtaking_mechanism, page_io_mechanism, pages_mechanism, parts_mechanism, reloads_mechanism,
    short_load_mechanism, size_mechanism, sorted_names_mechanism, split_call_mechanism,
    tell_mechanism, told_mechanism, version_mechanism, writeback_mechanism, zeroing_mechanism;

static inline void *
mechanism_state(const struct opened *o, const struct mechanism *mechanism)
{
	return (char *)o + mechanism->offset;
}

/* NULL: no memory. */
struct opened *opened_create(struct node *n);
/* o may be NULL. */
void opened_destroy(struct opened *o);

#endif
