/* The bulk tier on block devices. */
#ifndef STORE_DEV_BLOCK_H
#define STORE_DEV_BLOCK_H

#include <uuid/uuid.h>

#include "store/dev/dev.h"
#include "store/dev/signature.h"

enum { DEV_BLOCK_DEVICE_MIN = 16 << 20 /* bytes */ };

struct dev_block_id {
	uuid_t set;          /* the same on all devices of one engine */
	uint32_t generation; /* higher than that of the device that this one replaces */
};

/* Write a label without files, and erase every signature of others. Releases before 11.0.0 cannot
 * open a device with our own. -DER_BUSY: it is mounted or open; -DER_NOSPACE: it is too small. */
int dev_block_format(const char *path, const struct dev_block_id *id, bool with_signature);

struct dev_block_info {
	int label_rc; /* as of dev_dir_open_block() */
	struct dev_block_id id;
	uint64_t size_bytes;
	bool has_files; /* other than mirrors */
	bool has_mirror;
	char unusable[160]; /* why no engine can use it, to follow its name; or "" */
	/* Somebody else has written this signature. "": nobody. */
	char foreign[DEV_SIGNATURE_LEN];
	/* The same, or a signature that may be part of what a user has stored in a file. */
	char any[DEV_SIGNATURE_LEN];
	bool probed; /* false: a read failed, so these two may lack something */
};
/* Probe a device's label and foreign signatures. It changes nothing, and works while an engine has
 * the device open. */
void dev_block_probe(const char *path, struct dev_block_info *ret_info);

/*
 * Open a dev_dir on a formatted block device, or on a regular file in its place. Thread-safe. A new
 * file's blocks are undefined until they are written, unless it is zeroed. Free space is
 * discarded in the background. read_only: for looking, also while an
 * engine has it open. -DER_UNINIT: it has no label; -DER_EXIST: it has a foreign signature;
 * -DER_CSUM; -DER_DF_INCOMPT; -DER_BUSY.
 */
int dev_dir_open_block(const char *path, bool read_only, struct dev_dir **ret_dir);

#endif
