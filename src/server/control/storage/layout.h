/*
 * Where an engine keeps the logs and the metadata of its pools.
 *
 * By default they are in scm_mount, beside the engine's own files. With the roles "wal" and "meta"
 * they are on the devices (by_roles), and the engine's own files have a directory of their own.
 * Earlier releases do not look in that directory, so they refuse the devices.
 *
 * Invariant: formatting fixes the layout. No later bdev_roles moves a file or hides one.
 */
#ifndef SERVER_CONTROL_LAYOUT_H
#define SERVER_CONTROL_LAYOUT_H

#include "server/control/config/server_conf.h"

/* The name of the directory for the engine's own files. Under control_metadata, the engine's index
 * is appended. */
#define LAYOUT_DIR "daos_engine"

/* Choose the layout, and set e->scm_dir and e->by_roles. `wanted` has the configured roles other
 * than "data". meta_device is the device that releases up to 4.0.0 would mount on scm_mount, or
 * NULL. */
int layout_choose(struct server_conf *conf, struct conf_engine *e, uint32_t wanted,
		  const char *meta_device, char err[CONF_ERR_LEN]);
/* Replace the configured roles by those that the storage was formatted with. */
int layout_restore(const struct server_conf *conf, struct conf_engine *e, const char *key,
		   char err[CONF_ERR_LEN]);

/* Compare the roles of two lists of devices. Their order does not matter, because each device's
 * label says where in the list it belongs. */
bool layout_roles_equal(const struct dev_roles *a, const struct dev_roles *b);
/* Tells whether the engine has roles, and a reboot would lose its own files. */
bool layout_is_in_memory(const struct conf_engine *e);
/* Tell whether the engine's logs are on block devices that hold nothing else. */
bool layout_has_log_drives(const struct conf_engine *e);
/* Return the largest preferred write size among the block devices with its logs, or 0. */
uint32_t layout_log_write_bytes(const struct conf_engine *e);

/* Check, and store, the layout of an engine that is being formatted. The check changes nothing. */
int layout_check(const struct server_conf *conf, const struct conf_engine *e,
		 char err[CONF_ERR_LEN]);
int layout_store(const struct conf_engine *e, char err[CONF_ERR_LEN]);

#endif
