/*
 * Probing, checking and formatting single devices. Only the files of server/control/storage use
 * this.
 */
#ifndef SERVER_CONTROL_STORAGE_INTERNAL_H
#define SERVER_CONTROL_STORAGE_INTERNAL_H

#include <limits.h>
#include <stdio.h>
#include <sys/types.h>

#include "server/control/storage/storage.h"
#include "store/dev/block.h"

#define refuse(err, rc, ...) (snprintf(err, CONF_ERR_LEN, __VA_ARGS__), rc)

/* A configured block device, and what device_probe() has found on it. */
struct device {
	const char *name; /* as configured */
	char path[PATH_MAX];
	dev_t number;
	struct dev_block_info info;
};

/* --- storage.c --- */
int device_probe(const char *name, struct device *d, char err[CONF_ERR_LEN]);
/* Write to err that the device could not be read for lack of memory or descriptors, and return
 * -DER_NOMEM. */
int device_unread(const char *name, char err[CONF_ERR_LEN]);
/* Does it have the label of this engine? */
bool device_is_of(const struct device *d, const struct conf_engine *e);
int device_may_overwrite(const struct server_conf *conf, const struct conf_engine *e,
			 const struct device *d, struct format_opts opts, char err[CONF_ERR_LEN]);
int device_format(const struct conf_engine *e, const struct device *d, uint32_t generation,
		  bool signs, char err[CONF_ERR_LEN]);

/* --- control_device.c: the device of the setting control_metadata --- */
/* Mount the device if it has a file system. Returns true if this call has mounted it. */
bool control_device_mount(const struct server_conf *conf);
/* Adds a warning to the configuration if the device cannot be used. */
void control_device_warn(const struct server_conf *conf);
/* Checks the device for an engine that is to be formatted. Returns 1 if it is blank and needs
 * control_device_format(), 0 if nothing has to be done, or an error. */
int control_device_check(const struct server_conf *conf, const struct conf_engine *e,
			 char err[CONF_ERR_LEN]);
int control_device_format(const struct server_conf *conf, const struct conf_engine *e,
			  char err[CONF_ERR_LEN]);

/* --- original.c: storage that the original DAOS has left --- */
int original_erase(const struct conf_engine *e, char err[CONF_ERR_LEN]);

/* --- storage_space.c --- */
/* Fails if the device cannot hold its part of even a small pool. */
int device_check_size(const struct conf_engine *e, unsigned idx, const struct device *d,
		      char err[CONF_ERR_LEN]);

/* --- bulk.c --- */
/* Tell whether d is the device that belongs at index idx of the engine's list. If not, `why` says
 * what it is. */
bool bulk_is_own(const struct conf_engine *e, unsigned idx, const struct device *d,
		 char why[CONF_ERR_LEN]);
/* Sort the engine's devices into the order that they had, whatever their names are now. */
int bulk_sort(struct conf_engine *e, char err[CONF_ERR_LEN]);
/* Remove the struct bulk_mark of all the engine's devices, because it starts with empty storage. */
void bulk_marks_forget(const struct conf_engine *e);

#endif
