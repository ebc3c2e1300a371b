/* daos_cont_rollback() that tells how far it is: for the command line, exported by libdaos. */
#ifndef CLIENT_ROLLBACK_H
#define CLIENT_ROLLBACK_H

#include <daos_types.h>

#include "proto/rollback.h"

/* A target that has too little space for a rollback. */
struct rollback_lack {
	uint32_t rank, target;
	bool bulk;                  /* the tier; else it is that of metadata */
	uint64_t bytes, free_bytes; /* what the rollback may need, and what there is; 0: no lack */
};

/* A quota that leaves too little for a rollback. */
struct rollback_excess {
	const char *kind; /* quota_kind_name(); NULL: there is none */
	char name[128];   /* of the directory, user or group */
	bool files;       /* the unit; else it is bytes */
	uint64_t need, left;
};

struct rollback_count {
	uint64_t obj_nr;  /* of the snapshot or of now; while they are counted, so far */
	uint64_t done_nr; /* of these */
	uint64_t bytes;   /* read of the snapshot */
	bool counted;     /* from here on the container changes */
	char kept[48];    /* ROLLBACK_KEEPS: the name of the snapshot, or "" while there is none */
	bool cannot_keep; /* the error is that of taking it */
	struct rollback_lack lack;
	struct rollback_excess excess;
};

/* Called often, in the caller's thread; it must not call the library. */
typedef void (*rollback_tell_t)(const struct rollback_count *count, void *arg);

enum rollback_flags {
	ROLLBACK_FORCE = 1, /* evict the other handles instead of failing with -DER_BUSY */
	/* The caller has found no damaged file in the snapshot. Otherwise one from before a reset
	 * of lost groups gives -DER_DATA_LOSS, because it would bring back the entries of lost
	 * files, which would then read as empty. So does one of a POSIX container from before the
	 * pool went on with older copies, in which a file may have a name too many. */
	ROLLBACK_INTACT = 2,
	ROLLBACK_STAYS = 4,   /* the caller has more to do, and then calls dc_cont_rollback_end() */
	ROLLBACK_ACCEPTS = 8, /* for dc_cont_rollback_end(): the rollback is not complete */
	/* Take a snapshot of the present state first. Nothing is freed then, so the whole rollback
	 * must fit under the quotas of the container and its owner. */
	ROLLBACK_KEEPS = 16,
};

#pragma GCC visibility push(default)
int dc_cont_rollback(daos_handle_t coh, daos_epoch_t epoch, unsigned flags, rollback_tell_t tell,
		     void *arg);
/* Let others open the container again. -DER_NONEXIST: it has no unfinished rollback. */
int dc_cont_rollback_end(daos_handle_t coh, unsigned flags);
#pragma GCC visibility pop

#endif
