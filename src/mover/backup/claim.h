/*
 * A lock between backup processes, called a claim. It is an attribute of a container. The mover and
 * its child process (../remote) both use it. Results are 0 or -DER_*.
 */
#ifndef MOVER_BACKUP_CLAIM_H
#define MOVER_BACKUP_CLAIM_H

#include <daos.h>

enum { CLAIM_FAMILY_SIZE = 48, LOCK_NAME_SIZE = 96 };

/* Two claims of one family conflict, unless they have the same part_nr and different part_idx. */
struct claim {
	char family[CLAIM_FAMILY_SIZE];
	uint32_t part_idx, part_nr;
};

/* A container handle, with pointers to dc_cont_token() and dc_cont_silence(). The child cannot link
 * with those functions. */
struct claimer {
	daos_handle_t coh;
	int (*token)(daos_handle_t coh, uint64_t *ret_token);
	int (*silence)(daos_handle_t coh, uint64_t token, uint32_t *ret_ms);
};

/* Take the lock, and get the name of its attribute. -DER_BUSY: a live process has or wants it. */
int claim_try(const struct claimer *who, const struct claim *claim, char name[LOCK_NAME_SIZE]);
/* The same test without taking it. */
int claim_test(const struct claimer *who, const struct claim *claim);
/* Release the lock. name may be "", and is "" afterwards. */
void claim_release(daos_handle_t coh, char name[LOCK_NAME_SIZE]);

#endif
