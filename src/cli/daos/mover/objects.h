/* Copying objects between containers, whatever they hold. */
#ifndef CLI_MOVER_OBJECTS_H
#define CLI_MOVER_OBJECTS_H

#include <daos.h>

struct objects_copy {
	daos_handle_t src_coh, dst_coh;
	daos_epoch_t epoch; /* of a snapshot of the source */
	/* Called often. A result other than 0 ends the copy. */
	int (*tell)(const struct objects_copy *copy);
	void *arg;
	bool (*skips)(daos_obj_id_t oid, const daos_key_t *dkey); /* NULL: nothing is left out */

	uint64_t total_nr, done_nr, bytes;
	bool counted; /* total_nr is final */
	/* After an error: the object that it concerns, and whether the destination refused its id.
	 */
	daos_obj_id_t failed_oid;
	bool failed, class_refused;
};

/* Copy every object of the snapshot under its own id. Returns 0 or -DER_*. */
int objects_copy(struct objects_copy *copy);

#endif
