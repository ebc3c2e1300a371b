/*
 * What dfuse needs to give a mount a cache under delegations (README.md). dfuse is the mount's
 * host: it runs the background jobs, and has caches of its own in the kernel. All calls on such a
 * mount have to be made in jobs, which are coroutines. Results are errno values.
 *
 * server/object/delegation/README.md explains a file's home, page delegations, exclusive pages and
 * takes. In short, a page that a mapping has stored into is exclusive to one node, and a take makes
 * that node store and drop it.
 */
#ifndef CLIENT_DFS_DELEGS_HOST_H
#define CLIENT_DFS_DELEGS_HOST_H

#include "client/dfs/dfs_types.h"
#include "proto/deleg_defs.h"

/* A watch on an open file whose pages the kernel caches. It keeps the delegation of the file's data
 * in use, and the host hears when that delegation ends (watch.c). The host must not make two calls
 * on one watch at the same time. */
struct dfs_watch {
	struct list link; /* empty: the watch has ended */
	daos_obj_id_t by; /* the delegation's object */
	uint64_t file;    /* the file's bit among the files of its home */
	enum { WATCHES_ENTRY, WATCHES_HOME, WATCHES_PAGES } kind;
	/* Set when the watch ends. If dfs_watch_obtain() gets a delegation before this time, the
	 * watch can go on without a break. */
	uint64_t until_ns;
	uint64_t lease_ns; /* after its end: when the lease would have ended without a renewal */
	/* Set when the watch ends: another client is about to change the entry, or one in its
	 * directory. */
	bool is_entry_changing;
	/* The host sets this while it knows of exclusive pages, for which only the page delegation
	 * will do. */
	_Atomic bool needs_pages;
	/* The watch has begun on a file that may have exclusive pages. The host clears this. */
	bool may_be_exclusive;
};

/* The answer to dfs_obj_take(). */
struct dfs_take {
	uint64_t number; /* events with a higher one have come later */
	/* The first extent of exclusive pages in the range, if other mounts have pages. */
	struct deleg_range extent;
	bool is_exclusive; /* the file has exclusive pages */
	bool is_shared;    /* another mount has pages of the file */
};

/* The position of a list of ranges among those that the mount has sent to a file's home: the number
 * of the page delegation, and that of the list under it. */
struct dfs_ranges_turn {
	uint64_t grant;
	uint32_t nr;
};

/* The host's callbacks. */
struct dfs_host {
	/* Run fn as a job that is never cancelled. It ends by itself soon after ending(). */
	int (*start)(void *host, void (*fn)(void *arg), void *arg);
	/* Sleep, but not beyond the moment when ending() becomes true. */
	void (*sleep)(void *host, uint64_t ns);
	bool (*ending)(void *host);
	/* The mount is giving up the delegations of these directories and homes. Return when the
	 * host keeps nothing under them. May be NULL. */
	void (*recall)(void *host, const daos_obj_id_t *oids, uint32_t nr);
	/* A watch has ended, and recall() follows. is_changing: another client is about to change
	 * the file's data, or that of another in its directory. The caller holds a lock, so this
	 * must not call libdfs. */
	void (*watch_ended)(void *host, struct dfs_watch *watch, bool is_changing);
	/*
	 * Another client has changed or is taking these bytes of a file whose page delegation the
	 * mount holds. number % PAGES_EVENT_NR is the enum pages_event, and is_exact says that a
	 * program has written each of the bytes. Return when the host has stored and dropped the
	 * bytes, and knows the size. Return true if a take has found a page that was stored into.
	 */
	bool (*pages_changed)(void *host, daos_obj_id_t file, struct deleg_range range,
			      uint64_t number, bool is_exact);
	/* Is the running job the lookup of a file that its caller opens for reading? May be NULL.
	 */
	bool (*opens_to_read)(void *host);
	/* Should the log keep trying for ever while the servers do not answer? Only a mount that
	 * delays changes needs this. */
	bool (*waits_without_limit)(void *host);
};

/* Permission for the host to cache something. It lasts until until_ns, or until the delegation of
 * an object in `by` is recalled. */
struct dfs_trust {
	uint64_t until_ns; /* monotonic */
	uint32_t nr;
	daos_obj_id_t by[2];
};

/* The names that a directory had at one moment. */
struct dfs_listing;

#pragma GCC visibility push(default)

/*
 * Turn delegations on for the mount. Call before the handle has a session, and let no other mount
 * use the handle. With delays and dfs_behind_begin(), a change is durable only after
 * dfs_obj_sync(). ENOTSUP: the pool or the container is too old.
 */
int dfs_rights_begin(dfs_t *dfs, const struct dfs_host *ops, void *host, bool delays);

/*
 * Tell whether a delegation guarantees what the mount has cached. None of these makes a request.
 *
 * - dfs_name_trust(): name in dir leads to oid. With name NULL it asks about all of dir's names.
 * - dfs_obj_trust(): the mount knows obj's present inode, and with `measured` its size and times.
 * - dfs_data_trust(): no other client changes obj's data.
 */
bool dfs_name_trust(dfs_obj_t *dir, const char *name, daos_obj_id_t oid,
		    struct dfs_trust *ret_trust);
bool dfs_obj_trust(dfs_obj_t *obj, bool measured, struct dfs_trust *ret_trust);
bool dfs_data_trust(dfs_obj_t *obj, struct dfs_trust *ret_trust);
/* Return a number that stays the same while no other client can have changed the file's array. 0:
 * the mount has no read delegation of the file. obtain: ask for one. */
uint64_t dfs_obj_cover(dfs_obj_t *obj, bool obtain);
/* Get the delegation of an open file's entry, unless the mount holds its directory. Returns whether
 * it has either. */
bool dfs_entry_cover(dfs_obj_t *obj);
/* After a lock, get the delegations of an open file and of its directory's time, although other
 * nodes have changed them lately. Returns whether the mount has those of the file. */
bool dfs_turn_cover(dfs_obj_t *obj);
/* Give the file's write delegation back, so that the next holder of a lock can have the read
 * delegation. Returns whether the mount has done so. */
bool dfs_write_return(dfs_obj_t *obj);
/* Ask for a read delegation that a watch of an open file can use. */
void dfs_watch_prepare(dfs_obj_t *obj);
/* Get a delegation for such a watch even if others are changing the file. Returns whether the mount
 * has one. Set in_recall if dfs_host.recall is waiting for the caller: no release can finish
 * meanwhile, so the call does not wait for one. */
bool dfs_watch_obtain(dfs_obj_t *obj, const struct dfs_watch *watch, bool in_recall);
/*
 * Begin a watch, or move it to the delegation that covers the file now. Returns false if the mount
 * lacks that delegation. A page delegation counts only with has_pages. What the mount reads
 * afterwards may be cached if dfs_watch_is_current() is still true after the read. These three
 * calls make no request.
 */
bool dfs_watch_begin(dfs_obj_t *obj, struct dfs_watch *watch, bool has_pages);
bool dfs_watch_is_current(dfs_obj_t *obj, const struct dfs_watch *watch);
void dfs_watch_end(dfs_t *dfs, struct dfs_watch *watch);
/* End the watches whose leases have run out before the mount's jobs have noticed. Returns the
 * next time at which one may, or UINT64_MAX. */
uint64_t dfs_watches_expire(dfs_t *dfs);
/* A write or an append of this mount to an array returns before other mounts have dropped their
 * pages. If dfs_obj_must_tell() is true, the host has to call dfs_obj_tell() before it answers the
 * program. */
bool dfs_obj_must_tell(const dfs_obj_t *obj);
int dfs_obj_tell(dfs_obj_t *obj, enum pages_event event, struct deleg_range range);
/* Can the file have a watch even while others change it, and so exclusive pages? */
bool dfs_watch_is_possible(dfs_obj_t *obj);
/* Call before loading pages: make the other mounts store and drop the range, if it has exclusive
 * pages. With only_asks, just find out whether it has any. */
int dfs_obj_take(dfs_obj_t *obj, struct deleg_range range, bool only_asks,
		 struct dfs_take *ret_take);
/* A mount can ask the home to report only the changes in certain ranges of a file. These calls tell
 * whether that is possible, and whether the mount has done so. If it has, it must name a range
 * before it loads a page there. Neither makes a request. */
bool dfs_ranges_are_possible(dfs_obj_t *obj);
bool dfs_ranges_are_named(dfs_obj_t *obj);
/* Begin a list of all ranges that the host needs to hear of. It replaces those of earlier turns.
 * False: the mount has no page delegation. This makes no request. */
bool dfs_ranges_begin(dfs_obj_t *obj, struct dfs_ranges_turn *ret_turn);
/* Send that list. The answer has no extent. */
int dfs_ranges_send(dfs_obj_t *obj, struct dfs_ranges_turn turn, const struct deleg_list *ranges,
		    struct dfs_take *ret_take);
/* dfs_get_size() for an object that need not be open. */
int dfs_obj_size(dfs_obj_t *obj, daos_size_t *ret_size);
/* Read from the beginning of the file that was fetched together with its size (first_chunk.c).
 * Returns false unless the mount has all the bytes. */
bool dfs_read_first_chunk(dfs_obj_t *obj, void *buf, size_t len, uint64_t off);
/* Ask for a delegation that covers a directory's time. False: each look at it costs requests. */
bool dfs_dir_time_cover(dfs_obj_t *dir);

/* List a directory from the cache. NULL: the directory has to be listed by the servers. The caller
 * frees the result. */
struct dfs_listing *dfs_listing_get(dfs_obj_t *dir);
/* Would a new listing have the same entries? This makes no request. */
bool dfs_listing_is_current(const struct dfs_listing *listing, dfs_obj_t *dir);
/* As dfs_readdir_entries(), from the entry at *idx on. Threads may share the listing. */
int dfs_listing_read(const struct dfs_listing *listing, uint32_t *idx, dfs_obj_t *dir,
		     daos_anchor_t *anchor, uint32_t *nr, struct dirent *dirs,
		     struct dfs_entry *entries, dfs_obj_t **objs);

#pragma GCC visibility pop

#endif
