/* daos_cont_rollback() that tells how far it is: for the command line, exported by libdaos. */
#ifndef CLIENT_ROLLBACK_H
#define CLIENT_ROLLBACK_H

#include <daos_types.h>

struct rollback_count {
	uint64_t obj_nr;  /* of the snapshot or of now; while they are counted, so far */
	uint64_t done_nr; /* of these */
	uint64_t bytes;   /* read of the snapshot */
	bool counted;
};

/* Called often, in the caller's thread; it must not call the library. */
typedef void (*rollback_tell_t)(const struct rollback_count *count, void *arg);

__attribute__((visibility("default"))) int dc_cont_rollback(daos_handle_t coh, daos_epoch_t epoch,
							    rollback_tell_t tell, void *arg);

#endif
