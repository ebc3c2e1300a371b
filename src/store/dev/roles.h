/*
 * Decides which of an engine's devices holds which file. A device has one or more roles, as in the
 * setting bdev_roles: it holds data, metadata or write-ahead logs. If n devices have a role, target
 * t uses number t % n of them. If none has it, the files of that role stay in the engine's
 * directory.
 */
#ifndef STORE_DEV_ROLES_H
#define STORE_DEV_ROLES_H

#include <stdint.h>

/* The numbers are stored, and are part of metrics.proto. */
enum dev_role {
	DEV_ROLE_DATA = 1,
	DEV_ROLE_META = 2,
	DEV_ROLE_WAL = 4,
	DEV_ROLE_ALL = 7,
};
enum { DEV_ROLES_DEVICE_MAX = 128 };

#define DEV_MIRROR_PREFIX "mirror." /* of the files that an engine keeps on each device */

struct dev_roles {
	uint32_t nr;
	uint8_t of[DEV_ROLES_DEVICE_MAX]; /* the mask of each device's roles */
};

/* Return the role of a file by its name, or 0 if it is no file of a pool. */
uint32_t dev_role_of(const char *name);
/* Return the names of the roles in a mask, as in "data,meta,wal". */
const char *dev_role_names(uint32_t mask);

/* As text, roles are one digit for each device, which is its mask. Devices without a digit have
 * only "data". */
struct dev_roles dev_roles_parse(const char *digits, uint32_t nr);
char *dev_roles_text(const struct dev_roles *roles, char digits[DEV_ROLES_DEVICE_MAX + 1]);

/* Return the roles that any device has. */
uint32_t dev_roles_any(const struct dev_roles *roles);
/* Return the device that has this role for the target; roles->nr if there is none. */
uint32_t dev_roles_device(const struct dev_roles *roles, uint32_t role, uint32_t target);
/* Return the roles that the device has for this target. 0: the target does not use it. */
uint32_t dev_roles_for(const struct dev_roles *roles, uint32_t device, uint32_t target);
/* Return for how many of the targets the device has this role. */
uint32_t dev_roles_load(const struct dev_roles *roles, uint32_t device, uint32_t role,
			uint32_t target_nr);

struct dev_dir;
/* Put the files of these roles into the second directory of dev_dir_tiers(). Call it before the
 * first use. */
void dev_tiers_set_roles(struct dev_dir *dir, uint32_t mask);

#endif
