/*
 * daos_server's view of an engine's storage: checking its state, formatting it, and measuring its
 * free space.
 *
 * The metadata tier is a directory, on which the server may mount a device or a tmpfs. The bulk
 * tier is directories or block devices (store/dev/block.h). A random id, the set, ties the devices
 * to the metadata tier, because the kernel may give devices other names after a reboot.
 */
#ifndef SERVER_CONTROL_STORAGE_H
#define SERVER_CONTROL_STORAGE_H

#include "runtime/co.h"
#include "server/control/config/server_conf.h"
#include "store/dev/dev.h"

/* Mount the devices whose files affect how the configuration is interpreted. Returns true if it has
 * mounted one, and the caller must then load the configuration again. */
bool storage_mount_early(const struct server_conf *conf);
/* When the server starts: check the devices of all engines, and mount formatted metadata tiers. */
int storage_attach(struct server_conf *conf, char err[CONF_ERR_LEN]);
/* Report what storage_attach() would find wrong with bdev_list, without changing anything. */
int storage_attach_check(const struct server_conf *conf, char err[CONF_ERR_LEN]);

/* Has an engine stored anything in this directory? */
bool storage_formatted(const char *dir);
/* Does this directory have a replica of the management service? */
bool storage_has_replica(const char *dir);

enum storage_state {
	STORAGE_READY,      /* though the engine may have to do without some devices (bulk.h) */
	STORAGE_EMPTY,      /* the metadata tier is empty */
	STORAGE_INCOMPLETE, /* all devices of the bulk tier are missing, blank, or other ones */
};
/* Return the state of an engine's storage. why is set for STORAGE_INCOMPLETE. */
enum storage_state storage_state(const struct conf_engine *e, char why[CONF_ERR_LEN]);

struct format_opts {
	bool force;      /* overwrite file systems, and the data of pools */
	bool replace;    /* give up the data of pools whose metadata tier is gone */
	bool new_system; /* form a system although other servers are silent */
	bool signs;      /* give devices the signature for blkid, which needs level 11 */
};
/* Returns whether the directory holds files of the original DAOS, and none of ours. */
bool original_found(const char *dir);
/* Would storage_format() go ahead? It changes nothing. */
int storage_format_check(const struct server_conf *conf, const struct conf_engine *e,
			 struct format_opts opts, char err[CONF_ERR_LEN]);
/* Mount and label the devices that need it. The engine creates its files when it starts. */
int storage_format(const struct server_conf *conf, const struct conf_engine *e,
		   struct format_opts opts, char err[CONF_ERR_LEN]);

/* Run fn as a coroutine of a new event loop, as devices need it, and return its result. */
int storage_run(int co_fn (*fn)(void *arg), void *arg);

/* --- storage_space.c --- */

/* Open one part of the bulk tier read-only, or return NULL. */
struct dev_dir *storage_bulk_open(const char *name);

struct tier_space {
	uint64_t total_bytes;
	uint64_t avail_bytes; /* what a new pool can take, if it takes all of every tier */
};
struct tier_space storage_scm_space(const struct server_conf *conf, const struct conf_engine *e);
struct tier_space storage_bulk_space(const struct server_conf *conf, const struct conf_engine *e);

#endif
