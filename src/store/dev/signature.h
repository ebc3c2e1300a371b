/*
 * Finds and erases signatures, so that a format does not overwrite other data unnoticed. A
 * signature is the magic number by which a file system, a partition table or a pool of the original
 * DAOS is recognized.
 */
#ifndef STORE_DEV_SIGNATURE_H
#define STORE_DEV_SIGNATURE_H

#include <stdint.h>

enum { DEV_SIGNATURE_LEN = 64 };

struct dev_signature {
	char type[DEV_SIGNATURE_LEN]; /* "ext4", "a partition table" */
	char label[DEV_SIGNATURE_LEN];
	bool is_file_system;
	uint64_t off; /* of its magic number */
};

/* Find the first signature that passes the test. Returns 1, 0 if there is none, or an error. */
int dev_signature_find(const char *path, bool (*test)(const struct dev_signature *sig, void *arg),
		       void *arg, struct dev_signature *ret_sig);
/* Erase all signatures of a device. -DER_BUSY: it is mounted or open exclusively. */
int dev_signatures_wipe(const char *path);

#endif
