/*
 * Erasure-coded objects pin old cells for the snapshots that need them. When a snapshot is
 * destroyed, server/ec/ec_unpin.c searches the container for pins to release. This is the state of
 * that search on one target.
 */
#ifndef SERVER_CONT_PINS_H
#define SERVER_CONT_PINS_H

#include "server/cont/cont_snaps.h"

struct pin_search {
	bool running;
	daos_obj_id_t next; /* the object at which the search continues */
	uint64_t skip_to;   /* skip the keys that have not changed after this epoch */
	/* Each pinned version that was overwritten up to this epoch is still needed by a
	 * snapshot. */
	uint64_t clean_to;
	uint32_t layout_ver; /* clean_to is valid only for this layout of the pool */
};

struct cont_pins {
	/* The oldest snapshot that was destroyed since the last search began, or 0. */
	uint64_t destroyed;
	uint64_t destroyed_ns; /* when a snapshot was last destroyed */
	bool restarted;        /* the target may have forgotten a search that was due */
	struct pin_search search;
};

/* Return the container's pins, or NULL if it never had a snapshot. The pointer is valid until the
 * next yield. */
struct cont_pins *cont_pins_of(const struct cont_shard *cont);
/* Have the whole container searched, because pins may have lost their parity. -DER_NOMEM. */
int cont_pins_search_all(struct cont_shard *cont);
/* Have the recent changes searched, if no search has begun since the target's start. */
int cont_pins_resume(struct cont_shard *cont);
/* Tell whether some container of the pool is being searched, or waits for one of the two searches
 * above. */
bool cont_pins_pending(struct cont_tab *tab, const uuid_t pool);

#endif
