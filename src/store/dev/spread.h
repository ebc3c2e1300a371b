/*
 * Combines several directories or block devices into one dev_dir. Each of them is a "part". A file
 * of target t has a name of the form *.t.*, and is created on the part that holds that kind of file
 * for that target (roles.h). An existing file is found on any part. The reported space is what the
 * targets can use if each takes the same amount. Thread-safe.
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
/* Call fn with one part, which stays open meanwhile. -DER_IO: the part is absent. */
int co_fn dev_spread_call(struct dev_dir *dir, uint32_t idx,
			  int co_fn (*fn)(struct dev_dir *part, void *arg), void *arg);
/* Attach a directory as part idx, which must be absent so far. dir then owns it. */
void dev_spread_attach(struct dev_dir *dir, uint32_t idx, struct dev_dir *part);
/* Make part idx absent, and close it as soon as no call uses it. Its open files stay open. */
void co_fn dev_spread_detach(struct dev_dir *dir, uint32_t idx);
bool dev_spread_has(struct dev_dir *dir, uint32_t idx);

/* Open a directory or a block device. With read_only, this also works while an engine has it
 * open. */
int dev_dir_open_part(const char *path, bool read_only, struct dev_dir **ret_dir);
/* Open all paths, and combine them into one directory. After a failure, *ret_failed is the path
 * that could not be opened. */
int dev_dir_open_spread(const char *const *paths, uint32_t nr, uint32_t target_nr, bool read_only,
			struct dev_dir **ret_dir, const char **ret_failed);

#endif
