/* The source or the destination of a copy or a clone, and a container's settings. */
#ifndef CLI_MOVER_SIDE_H
#define CLI_MOVER_SIDE_H

#include "cli/daos/daos_cmd.h"
#include "cli/daos/mover/fs.h"

/* Zero-initialise; side_close() in every case. */
struct side {
	const char *text;         /* as typed */
	char local[PATH_MAX];     /* absolute and without links; "" for daos://... */
	bool exists;              /* local does */
	bool in_mount, read_only; /* local is in a FUSE mount; in a read-only one */
	struct target t;          /* t.pool is "" if the path leads to no container */
	uint64_t layout;          /* that a link to a container names; POSIX for daos://... */
	char path[PATH_MAX];      /* within the container */
	bool is_root;             /* path names the whole container */
	struct fs fs;             /* after side_mount() */
	bool created;             /* the container, by this run */
};

/* --- side.c. All report their errors. --- */

/* Find out what the value of an option names. */
int side_resolve(struct cli *cli, const char *opt, struct side *s);
/* Choose between the kernel and libdfs, and open the container if it exists. */
int side_open(struct cli *cli, struct side *s, bool write);
/* Create the POSIX container that side_open() did not find. settings may be NULL. */
int side_create(struct cli *cli, struct side *s, const json_t *settings);
/* The open container as a file system that checks no permissions; epoch 0: not a snapshot. */
int side_mount(struct cli *cli, struct side *s, int access, daos_epoch_t epoch);
void side_unmount(struct side *s);
void side_close(struct side *s);
/* The names of both sides, for -j. */
json_t *sides_json(const struct side *src, const struct side *dst);

/* --- settings.c: {"properties": {NAME: NUMBER}, "group": NAME, "acl": [ENTRY], "attributes":
 * {NAME: TEXT or [BYTE]}}. These return 0 or -DER_*. --- */

int settings_get(daos_handle_t coh, json_t **ret_settings);
/* Properties for creating a container; *ret is NULL if there are none. */
int settings_props(const json_t *settings, daos_prop_t **ret);
int settings_set_attrs(const json_t *settings, daos_handle_t coh);

#endif
