/* Copying objects between containers, whatever they hold. Results are 0 or -DER_*. */
#ifndef MOVER_OBJECTS_H
#define MOVER_OBJECTS_H

#include "mover/objects_source.h"
#include "toolkit/cmdline/progress.h"

struct objects_copy {
	const struct objects_source *src; /* a snapshot */
	daos_handle_t dst_coh;
	struct progress *progress;
	bool (*skips)(daos_obj_id_t oid, const daos_key_t *dkey); /* NULL: nothing is left out */
	/* Continue an earlier copy: leave alone the objects that the destination has, and compare
	 * each new one with its source. -DER_MISMATCH: it differs. */
	bool completes;

	uint64_t total_nr, done_nr, bytes;
	bool counted; /* total_nr is final */
	/* After an error: the object that it concerns, and whether the destination refused its id.
	 */
	daos_obj_id_t failed_oid;
	bool failed, class_refused;
};

/* Copy every object of the snapshot under its own id. */
int objects_copy(struct objects_copy *copy);
/* Remove each object of the destination that differs from the source's. dst_epoch: a snapshot of
 * the destination's present state. */
int objects_prune(struct objects_copy *copy, daos_epoch_t dst_epoch);

#endif
