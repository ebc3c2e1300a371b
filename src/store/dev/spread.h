/*
 * Several directories or block devices, the parts, as one dev_dir. It creates the files of target
 * t, which are named *.t.*, on the part that has their role for it (roles.h), and finds a file on
 * any part. Its space is what all targets can take in equal shares. Thread-safe.
 *
 * A part may be absent or fail without harm to the others. While it is absent, its targets' files
 * give -DER_IO and are not listed, unlinking them gives -DER_NONEXIST, and no space is free.
 */
#ifndef STORE_DEV_SPREAD_H
#define STORE_DEV_SPREAD_H

#include "store/dev/dev.h"
#include "store/dev/roles.h"

/* Create a directory whose parts are all absent. Closing it closes those that are attached. */
int dev_spread_create(uint32_t nr, uint32_t target_nr, struct dev_dir **ret_dir);
/* Set the roles of the parts, before the first use. Until then every part has the role "data". */
void dev_spread_set_roles(struct dev_dir *dir, const char *digits);
const struct dev_roles *dev_spread_roles(struct dev_dir *dir);
/* Get the space for one role. Roles that share a part each count all of it. */
void co_fn dev_spread_space(struct dev_dir *dir, uint32_t role, uint64_t *ret_free,
			    uint64_t *ret_total);
/* Gives the space of one part. -DER_NONEXIST: it is absent. */
int co_fn dev_spread_part_space(struct dev_dir *dir, uint32_t idx, uint64_t *ret_free,
				uint64_t *ret_total);
/* Call fn with one part, which stays open meanwhile. -DER_IO: it is absent. */
int co_fn dev_spread_call(struct dev_dir *dir, uint32_t idx,
			  int co_fn (*fn)(struct dev_dir *part, void *arg), void *arg);
/* Takes the part over, which must be absent. */
void dev_spread_attach(struct dev_dir *dir, uint32_t idx, struct dev_dir *part);
/* Closes the part, if it is there, when no call uses it. Its open files stay open. */
void co_fn dev_spread_detach(struct dev_dir *dir, uint32_t idx);
bool dev_spread_has(struct dev_dir *dir, uint32_t idx);

/* Open a directory or a block device. read_only: for looking, also while an engine has it open. */
int dev_dir_open_part(const char *path, bool read_only, struct dev_dir **ret_dir);
/* Open such a directory with all of its parts. After a failure *ret_failed is the path that could
 * not be opened. */
int dev_dir_open_spread(const char *const *paths, uint32_t nr, uint32_t target_nr, bool read_only,
			struct dev_dir **ret_dir, const char **ret_failed);

#endif
