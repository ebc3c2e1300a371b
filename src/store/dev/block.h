/* The bulk tier on block devices, and on several of them. */
#ifndef STORE_DEV_BLOCK_H
#define STORE_DEV_BLOCK_H

#include <uuid/uuid.h>

#include "store/dev/dev.h"

enum { DEV_BLOCK_DEVICE_MIN = 16 << 20 /* bytes */ };

/* Write a label without files, whatever the device holds. The devices of one engine get the same
 * set. -DER_BUSY: it is mounted or open; -DER_NOSPACE: it is too small. */
int dev_block_format(const char *path, const uuid_t set);

/*
 * A dev_dir on a formatted block device, or on a regular file in its place. Thread-safe. A new file
 * holds whatever the device held, unless it is zeroed. read_only: for looking, also while an engine
 * has it open. -DER_UNINIT: it has no label; -DER_CSUM; -DER_DF_INCOMPT; -DER_BUSY. ret_set may be
 * NULL.
 */
int dev_dir_open_block(const char *path, bool read_only, struct dev_dir **ret_dir, uuid_t ret_set);

/*
 * Directories and block devices as one dev_dir. It creates the files of target t, which are named
 * *.t.*, on number t % nr, and finds a file on any of them. Its space is what all targets can take
 * in equal parts. After a failure *ret_failed is the path that could not be opened.
 */
int dev_dir_open_spread(const char *const *paths, uint32_t nr, uint32_t target_nr, bool read_only,
			struct dev_dir **ret_dir, const char **ret_failed);

#endif
