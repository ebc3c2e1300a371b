/*
 * Formats and opens raw block devices. Each holds a flat directory of files (a dev_dir), whose
 * extents are listed in a label at the start of the device (block_format.h). A signature is a magic
 * number by which blkid recognizes a device's contents (signature.h).
 */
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

/* Write a label without files, and erase all foreign signatures. with_signature also writes the
 * engine's own signature, and releases before 11.0.0 then cannot open the device. -DER_BUSY: the
 * device is mounted or open. -DER_NOSPACE: it is too small. */
int dev_block_format(const char *path, const struct dev_block_id *id, bool with_signature);

struct dev_block_info {
	int label_rc; /* the result of reading the label, as in dev_dir_open_block() */
	struct dev_block_id id;
	uint64_t size_bytes;
	bool has_files; /* it has files other than the engine's mirrors */
	bool has_mirror;
	/* Why no engine can use the device, as the rest of a sentence that starts with its name.
	 * Empty if the device is usable. */
	char unusable[160];
	/* The type of a signature that another program has written, or "". */
	char foreign[DEV_SIGNATURE_LEN];
	/* Like `foreign`, but this signature may also be data that a user has stored in a file. */
	char any[DEV_SIGNATURE_LEN];
	bool probed; /* false: a read failed, so `foreign` and `any` may be incomplete */
};
/* Probe a device's label and foreign signatures. It changes nothing, and works while an engine has
 * the device open. */
void dev_block_probe(const char *path, struct dev_block_info *ret_info);

/*
 * Open a dev_dir on a formatted block device, or on a regular file in its place. Thread-safe. A new
 * file's blocks are undefined until they are written, unless it is zeroed. Free space is discarded
 * in the background. With read_only, this also works while an engine has the device open.
 * -DER_UNINIT: it has no label; -DER_EXIST: it has a foreign signature; -DER_CSUM; -DER_DF_INCOMPT;
 * -DER_BUSY.
 */
int dev_dir_open_block(const char *path, bool read_only, struct dev_dir **ret_dir);

#endif
