/*
 * Where an engine keeps the logs and the metadata of its pools.
 *
 * By default they are in scm_mount, beside the engine's own files. With the roles "wal" and "meta"
 * they are on the devices (by_roles), and the engine's own files have a directory of their own.
 * Earlier releases do not look there, so they refuse the devices.
 *
 * Invariant: formatting fixes the layout. No later bdev_roles moves a file or hides one.
 */
#ifndef SERVER_CONTROL_LAYOUT_H
#define SERVER_CONTROL_LAYOUT_H

#include "server/control/config/server_conf.h"

/* The name of that directory. In control_metadata, the engine's index follows. */
#define LAYOUT_DIR "daos_engine"

/* Sets scm_dir and by_roles. wanted: the roles besides "data" that the configuration names.
 * meta_device: the one that releases up to 4.0.0 would mount on scm_mount, or NULL. */
int layout_choose(struct server_conf *conf, struct conf_engine *e, uint32_t wanted,
		  const char *meta_device, char err[CONF_ERR_LEN]);
/* Replace the configured roles by those that the storage was formatted with. */
int layout_restore(const struct server_conf *conf, struct conf_engine *e, const char *key,
		   char err[CONF_ERR_LEN]);

/* The order does not count, because each device's label tells its place. */
bool layout_roles_equal(const struct dev_roles *a, const struct dev_roles *b);
/* Tells whether the engine has roles, and a reboot would lose its own files. */
bool layout_is_in_memory(const struct conf_engine *e);
/* Tells whether its logs are on block devices that hold nothing else. */
bool layout_has_log_drives(const struct conf_engine *e);
/* Return the largest preferred write size among the block devices with its logs, or 0. */
uint32_t layout_log_write_bytes(const struct conf_engine *e);

/* Check, and store, the layout of an engine that is being formatted. The check changes nothing. */
int layout_check(const struct server_conf *conf, const struct conf_engine *e,
		 char err[CONF_ERR_LEN]);
int layout_store(const struct conf_engine *e, char err[CONF_ERR_LEN]);

#endif
