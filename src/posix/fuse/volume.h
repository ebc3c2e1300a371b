/* The containers within a mount. */
#ifndef POSIX_FUSE_VOLUME_H
#define POSIX_FUSE_VOLUME_H

#include "posix/fuse/dfuse.h"

/* What a volume has told the management service of its open files (renew.c). */
struct opens {
	_Atomic bool counted; /* the service knows that it may have some */
	_Atomic uint32_t handle_nr;
	_Atomic uint64_t used_ns, retry_ns;
	_Atomic bool sending; /* whoever has set it may use the next three */
	bool idle;            /* no report is needed until a file is opened */
	uint64_t ticket, reported_ns;
	uint64_t renewed_ns; /* all open files were renewed after this time */
};

/* The locks that a volume keeps (ops/kept_locks.c), under the mount's lock. */
struct keeping {
	uint32_t file_nr;
	uint32_t taker_nr; /* requests that may be about to get a lock */
	int hold_fd;       /* of the session, while there are such files */
	off_t limit;       /* the last byte of that hold's time, or 0 */
	uint64_t session;
	uint64_t lapsed; /* the last session whose limit has passed, or 0 */
};

/* Whether a volume refuses changes (loss.h). */
struct refusal_state {
	_Atomic bool is_on;
	uint32_t path_nr;
	struct saved_loss *paths[LOST_PATH_NR];
};

/* A container within the mount. One without dfs is a directory above containers: the root, or a
 * pool. */
struct volume {
	struct list link; /* of the mount's volumes, unless it has failed */
	struct dfuse *d;
	_Atomic uint64_t refs; /* nodes and callers; the last goes under the mount's lock */
	daos_handle_t poh, coh;
	dfs_t *dfs;
	struct dfuse_cache cache;
	ino_t ino_bits; /* set its inode numbers apart */
	/* The same for its node ids and their generations, but equal on every mount. */
	uint64_t id_bits, generation_bits;
	struct dfs_hints *hints; /* NULL: only known nodes are found by id */
	_Atomic bool storing_hints;
	struct saved_volume *saved; /* may be NULL */
	_Atomic uid_t admitted_by;  /* its owner, whose links to it are followed; 0: none */
	bool inherited;             /* it has the handles of a predecessor */
	char pool[DAOS_PROP_MAX_LABEL_BUF_LEN],
	    cont[DAOS_PROP_MAX_LABEL_BUF_LEN]; /* as asked for */
	char uns_attr[DUNS_MAX_XATTR_LEN + 1]; /* user.daos of its root */
	struct dfs_space space;                /* of statfs, for a second; under the lock */
	uint32_t space_project;
	uint64_t space_ns;
	uint32_t holder_nr;            /* under the lock */
	_Atomic uint64_t lock_session; /* in which the last of them took its lock */
	struct keeping keeping;
	struct opens opens;
	_Atomic uint32_t unstored_nr; /* as write-behind counts */
	struct refusal_state refusal;

	struct catalog *catalog;          /* of its snapshots; NULL: it shows none */
	void (*free)(struct volume *vol); /* of one that borrows its handles, or NULL */
};

/* False for a snapshot, and if the user has set cache times. */
static inline bool
others_may_write(const struct volume *vol)
{
	return vol->cache.coherent && vol->dfs != NULL && vol->dfs->epoch == 0;
}

/* --- volume.c: containers --- */

/* Connect to what the options name. err: one line when it fails. */
int volume_home(struct dfuse *d, char *err, size_t err_len);
void volume_put(struct volume *vol);
/* Return the container after vol, or with NULL the first, with a reference. It puts vol. */
struct volume *volume_next(struct dfuse *d, struct volume *vol);
/* A further volume of the predecessor, or NULL. */
struct volume *volume_resume(struct dfuse *d, struct saved_volume *s);
/* The node that a name in a volume without dfs leads to. */
int volume_lookup(struct volume *frame, const char *name, struct node **ret_node);
/* The root of the container that a directory links to. ENODATA: there is none to be had. */
int volume_follow(struct volume *vol, dfs_obj_t *dir, struct node **ret_node);
/* Under the lock: the connected pools and open containers. */
void volumes_count(struct dfuse *d, uint64_t *ret_pool_nr, uint64_t *ret_cont_nr);
int volume_space(struct volume *vol, const dfs_obj_t *obj, uid_t uid, struct dfs_space *ret_space);

/* --- handles.c: saved handles --- */

int handles_export(const struct volume *vol, FILE *f);
/* EPROTONOSUPPORT: the pool is below level 10. */
int handles_import(struct volume *vol, bool read_only, FILE *f);
int handles_dump(const struct volume *vol, const char *path, char *err, size_t err_len);
int handles_read(struct volume *vol, const char *path, bool read_only, char *err, size_t err_len);

/* --- delegation.c: dfuse as the host of the mount's delegations --- */

/* Call once the volume has its cache settings. */
void delegs_begin(struct volume *vol);

#endif
