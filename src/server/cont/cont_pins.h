/* What a target remembers of a container's destroyed snapshots, for server/ec/ec_unpin.c. */
#ifndef SERVER_CONT_PINS_H
#define SERVER_CONT_PINS_H

#include "server/cont/cont_snaps.h"

struct pin_search {
	bool running;
	daos_obj_id_t next; /* the object with which it goes on */
	uint64_t skip_to;   /* it leaves out the keys that have not changed after this epoch */
	/* A snapshot sees each pinned version that was hidden up to this epoch. */
	uint64_t clean_to;
	uint32_t layout_ver; /* of the pool map for which that holds */
};

struct cont_pins {
	uint64_t destroyed;    /* the oldest snapshot that went since the last search began, or 0 */
	uint64_t destroyed_ns; /* when the latest one went */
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
/* Does a container of the pool wait for one of these two searches, or for the end of any? */
bool cont_pins_pending(struct cont_tab *tab, const uuid_t pool);

#endif
