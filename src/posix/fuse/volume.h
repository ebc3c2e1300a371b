/* A volume is a container within a mount. A mount has the one that its options name (its home), and
 * opens others when a program follows a link to them or looks them up by name. */
#ifndef POSIX_FUSE_VOLUME_H
#define POSIX_FUSE_VOLUME_H

#include "posix/fuse/dfuse.h"

/* What a volume has told the management service of its open files (renew.c). */
struct opens {
	_Atomic bool counted; /* the service knows that the volume may have open files */
	_Atomic uint32_t handle_nr;
	_Atomic uint64_t used_ns, retry_ns;
	_Atomic bool sending; /* a try-lock for the next three fields */
	bool idle;            /* no report is needed until a file is opened */
	uint64_t ticket, reported_ns;
	uint64_t renewed_ns; /* all open files were renewed after this time */
};

/* The file locks that a volume keeps after programs have unlocked them (README.md, "Kept locks").
 * Guarded by dfuse_lock(). */
struct keeping {
	uint32_t file_nr;  /* files with a kept lock */
	uint32_t taker_nr; /* requests that may be about to get a lock */
	int hold_fd;       /* keeps the session open at the agent; valid while file_nr > 0 */
	/* When the agent may end the session, or 0 for never. It is HOLD_TIMES_OFF plus a Unix
	 * time, because dfuse tells the agent by locking the bytes of hold_fd up to that offset. */
	off_t limit;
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
	struct list link; /* in d->volumes, unless the container has failed */
	struct dfuse *d;
	_Atomic uint64_t refs; /* from nodes and callers; the last is dropped under dfuse_lock() */
	daos_handle_t poh, coh;
	dfs_t *dfs;
	struct dfuse_cache cache;
	ino_t ino_bits; /* high bits that make its inode numbers unique in the mount */
	/* These make its node ids and their generations unique. They are the same on every mount.
	 */
	uint64_t id_bits, generation_bits;
	struct dfs_hints *hints; /* NULL: only known nodes are found by id */
	_Atomic bool storing_hints;
	struct saved_volume *saved; /* its record for a takeover (takeover/); may be NULL */
	/* On a multi-user mount: the owner of the container, once dfuse has checked that this user
	 * has given it access. It then follows that user's links to the container. 0: not checked.
	 */
	_Atomic uid_t admitted_by;
	bool inherited; /* poh and coh come from the dfuse that this one replaced */
	/* The labels or uuids by which it was opened. */
	char pool[DAOS_PROP_MAX_LABEL_BUF_LEN], cont[DAOS_PROP_MAX_LABEL_BUF_LEN];
	char uns_attr[DUNS_MAX_XATTR_LEN + 1]; /* the attribute user.daos of its root */
	/* The answer to statfs, cached for a second. Guarded by dfuse_lock(). */
	struct dfs_space space;
	uint32_t space_project;
	uint64_t space_ns;
	uint32_t holder_nr;            /* holders of file locks; guarded by dfuse_lock() */
	_Atomic uint64_t lock_session; /* the session of the latest file lock */
	struct keeping keeping;
	struct opens opens;
	_Atomic uint32_t unstored_nr; /* 0: write-behind has stored all changes */
	struct refusal_state refusal;

	struct catalog *catalog;          /* of its snapshots; NULL: it shows none */
	void (*free)(struct volume *vol); /* set if it borrows another volume's poh and coh */
};

/* Must the caches allow for other nodes' writes? Not for a snapshot, or if the user has set cache
 * times. */
static inline bool
others_may_write(const struct volume *vol)
{
	return vol->cache.coherent && vol->dfs != NULL && vol->dfs->epoch == 0;
}

/* --- volume.c: containers --- */

/* Open the pool and container that the options name, as d->home. On failure, err has a message. */
int volume_home(struct dfuse *d, char *err, size_t err_len);
void volume_put(struct volume *vol);
/* Iterate over the containers, starting with vol NULL. It drops the reference to vol, and returns
 * the next volume with a new reference, or NULL at the end. */
struct volume *volume_next(struct dfuse *d, struct volume *vol);
/* In a takeover, reopen a volume other than the home from its record. Returns NULL on failure. */
struct volume *volume_resume(struct dfuse *d, struct saved_volume *s);
/* Look up a pool in the root, or a container in a pool. frame is that parent, a volume without dfs.
 */
int volume_lookup(struct volume *frame, const char *name, struct node **ret_node);
/* Get the root of the container that a directory links to. Returns ENODATA if it is not a link, or
 * if the link cannot or may not be followed. */
int volume_follow(struct volume *vol, dfs_obj_t *dir, struct node **ret_node);
/* Count the connected pools and open containers. The caller holds dfuse_lock(). */
void volumes_count(struct dfuse *d, uint64_t *ret_pool_nr, uint64_t *ret_cont_nr);
int volume_space(struct volume *vol, const dfs_obj_t *obj, uid_t uid, struct dfs_space *ret_space);

/* --- handles.c: saved handles --- */

int handles_export(const struct volume *vol, FILE *f);
/* Returns EPROTONOSUPPORT if the pool has not been upgraded to the format of release 10.0.0. */
int handles_import(struct volume *vol, bool read_only, FILE *f);
int handles_dump(const struct volume *vol, const char *path, char *err, size_t err_len);
int handles_read(struct volume *vol, const char *path, bool read_only, char *err, size_t err_len);

/* --- delegation.c: dfuse as the host of the mount's delegations --- */

/* Call once the volume has its cache settings. */
void delegs_begin(struct volume *vol);

#endif
