/*
 * Stores S3's buckets, objects and multipart uploads as containers, files and directories
 * (../README.md). Unless a comment says otherwise, functions return 0 or an errno value.
 */
#ifndef S3_FILES_FILES_H
#define S3_FILES_FILES_H

#include "client/dfs/core/space.h"
#include "client/common/acl_eval.h"
#include "client/dfs/attr/identity.h"
#include "client/dfs/mount/path_cache.h"
#include "client/dfs/names/cont_link.h"
#include "client/dfs/core/reserved.h"
#include "s3/gateway.h"

/* All that the gateway stores about a file is in this attribute, as a query string. */
#define META_ATTR "user.daos.s3"

enum {
	KEY_MAX = 1024,
	ETAG_BYTES = 48,
	UPLOAD_ID_LEN = 32,
	BUCKET_IDLE_S = 3,
	PRECONDITION = EBADE,  /* a result: a condition of the request does not hold */
	LINKED = EREMOTE,      /* a result: the key reaches a link to another container */
	SYMLINKED = EMULTIHOP, /* a result: a change would go through a symbolic link */
	UNKNOWN_USER = EUSERS, /* a result */
};

static inline void
obj_releasep(dfs_obj_t **obj)
{
	if (*obj != NULL)
		dfs_release(*obj);
	*obj = NULL;
}

static inline uint32_t
project_of_obj(dfs_t *dfs, dfs_obj_t *obj)
{
	daos_obj_id_t oid;

	dfs_obj2id(obj, &oid);
	return dfs_project_of(dfs, oid);
}

/* --- users.c. A NULL user is the gateway's own, whose rights the servers check. --- */

struct user {
	char *name;
	struct dfs_identity ids;
	struct acl_who who;
	const char *group;    /* the principal of ids.gid; NULL: it has no name */
	uint64_t pool_rights; /* DAOS_ACL_PERM_* */
	struct user *next;
	_Atomic uint64_t until_ns; /* it is read again after this time */
};

/* Does the user have one of these rights in the pool? */
static inline bool
user_may(const struct user *u, uint64_t rights)
{
	return u == NULL || (u->pool_rights & rights) != 0;
}

struct users *users_create(void);
/* Find a user. The empty name gives NULL. EPERM: the user may not connect to the pool. */
int user_get(struct gateway *gw, const char *name, const struct user **ret_user);
/* Get what a container's ACL grants. The result is a DER code. */
int user_rights_in(const struct user *u, daos_handle_t coh, uint64_t *ret_rights);

/* --- buckets.c: open containers --- */

/* A container as one user sees it. */
struct bucket {
	struct gateway *gw;
	const struct user *user;
	uint64_t rights; /* user_rights_in() */
	char name[DAOS_PROP_LABEL_MAX_LEN + 1];
	uuid_t uuid;
	daos_handle_t poh, coh;
	dfs_t *dfs;
	dfs_obj_t *root;
	/* See bucket_path_cache(): */
	_Atomic uint64_t lookup_nr;
	daos_handle_t path_cache_coh;
	dfs_t *_Atomic path_cache;
	/* Under the lock of buckets.c: */
	struct bucket *next;
	uint32_t user_nr;
	uint64_t used_ns;
	uint64_t named_ns; /* the last time at which the name and rights were known to be current */
	bool listed;       /* new requests find it */
};

/* Connect to the pool, and start the thread that closes idle buckets. The result is a DER code. */
int buckets_start(struct gateway *gw);
void buckets_stop(struct gateway *gw);
/* Call fn with the pool's handle, and again with a new one if that was evicted. DER codes. */
int pool_call(struct gateway *gw, int (*fn)(daos_handle_t poh, void *arg), void *arg);
/* Get a reference to a user's open bucket. ENOENT also for a container that is not POSIX. */
int bucket_get(struct gateway *gw, const struct user *user, const char *name,
	       struct bucket **ret_bucket);
void bucket_putp(struct bucket **bucket);
/* Count a request's lookup of a directory. Returns the cache for it, or NULL if there is none. */
dfs_t *bucket_path_cache(struct bucket *b);
/* Set an attribute of the container. The empty value removes it. */
int bucket_attr_set(struct bucket *b, const char *name, const char *value);
/* List the labels of the pool's containers, as sorted names. */
int buckets_list(struct gateway *gw, struct pairs *labels);
int bucket_create(struct gateway *gw, const struct user *user, const char *name);
/* Destroy a bucket. ENOTEMPTY; EMLINK: it has snapshots; EBUSY: somebody has it open. */
int bucket_destroy(struct gateway *gw, const struct user *user, const char *name);

/* --- paths.c: from keys to directories --- */

/* Return why no file can have this key, or NULL if one can. ret_too_long may be NULL. */
const char *key_refusal(const char *key, bool *ret_too_long);

/* The last name of a key, and its directory. */
struct path {
	dfs_obj_t *dir;
	const char *name;
	bool is_dir; /* the key ends with a slash */
	char names[KEY_MAX + 1];
};

/* Open a subdirectory. ENOTDIR: it is something else, also a symbolic link. */
int dir_open(struct bucket *b, dfs_obj_t *parent, const char *name, dfs_obj_t **ret_dir);
/* Like dir_open(), but create the directory if it is missing. path_prune() may remove it again. */
int dir_make(struct bucket *b, dfs_obj_t *parent, const char *name, dfs_obj_t **ret_dir);
/* Open the directory that holds a key, and with create make it if necessary. Only a request may
 * call this. Call path_fini() in any case. */
int path_open(struct bucket *b, const char *key, bool create, struct path *p);
void path_fini(struct path *p);
/* Remove the empty directories above the key for which dir_is_disposable() holds. */
void path_prune(struct bucket *b, const char *key);
/* Tell whether path_prune() may remove this directory. That costs at most one request. */
bool dir_may_go(struct bucket *b, dfs_obj_t *dir);
/* Call fn for each name, in no order, until it returns something but 0. */
typedef int (*name_fn_t)(const char *name, mode_t mode, void *arg);
int dir_each(struct bucket *b, dfs_obj_t *dir, name_fn_t fn, void *arg);
/* Call fn for 0 to nr - 1, a bounded number at a time. */
int in_parallel(uint32_t nr, int (*fn)(void *arg, uint32_t i), void *arg);

/* --- empty.c. ENOTEMPTY: there is more than directories, or one of them is an object. --- */

int root_check_empty(struct bucket *b);
int tree_remove_empty(struct bucket *b, dfs_obj_t *parent, const char *name);

/* --- objects.c --- */

/* Zero-initialize it, and call object_fini() in any case. */
struct object {
	struct dfs_whole whole;
	struct pairs meta; /* the fields of README.md that are still valid */
	uint64_t size;
	char etag[ETAG_BYTES];
	bool trusts_stamp; /* set by a caller that accepts a size which may be outdated */
};

/* Read the object at a path. Returns ENOENT for anything that is no object. */
int object_get(struct bucket *b, const struct path *p, bool with_data, struct object *o);
int object_find(struct bucket *b, const char *key, bool with_data, struct object *o);
/* Read a file of a staging area, with all its fields. */
int record_get(struct bucket *b, dfs_obj_t *dir, const char *name, bool with_data,
	       struct object *o);
/* Read exactly these bytes, or return ESTALE. */
int object_read(struct bucket *b, const struct object *o, void *buf, uint64_t off, size_t len);
/* Return ESTALE if a program has written the file since object_get(). */
int object_check(struct bucket *b, const struct object *o);
void object_fini(struct object *o);

/* Record that a gateway has created this directory, which got that ctime. */
void dir_mark_made(struct bucket *b, dfs_obj_t *parent, const char *name, struct timespec ctime);
/* May the directory be removed once it is empty? It may if a gateway has created it, it is not
 * itself an object, and no program has changed anything but the names in it. */
bool dir_is_disposable(const struct object *o);

/* What a write or delete expects of the present object. NULL: anything. */
struct conditions {
	const char *match, *none_match, *size, *mtime;
};

struct sink;
/* Store the sink's data as the object with this key. This adds the fields to meta that show whether
 * the others are still valid. ENODATA: c->match is set, and there is no object. */
int object_put(struct bucket *b, const char *key, struct sink *sink, struct pairs *meta,
	       const struct conditions *c);
/* Delete an object. A missing object is no error. */
int object_delete(struct bucket *b, const char *key, const struct conditions *c);
/* Replace the fields that begin with one of the prefixes by those of `with`. */
int object_amend(struct bucket *b, const char *key, const char *const *prefixes,
		 const struct pairs *with, const struct conditions *c);

/* --- symlinks.c. `reach` is the prefix to which the access key is limited. The result is ENOENT
 * without --follow-symlinks, and where a link loops or leaves that prefix. --- */

/* Open the file or directory that a key leads to. */
int symlink_open(struct bucket *b, const char *reach, const char *key, dfs_obj_t **ret_obj,
		 bool *ret_is_dir);
/* Find an object as object_find() does, but also through symbolic links. */
int object_follow(struct bucket *b, const char *reach, const char *key, bool with_data,
		  struct object *o);
/* Return the result for a change that has found no object: SYMLINKED, or else ENOENT. */
int symlink_refusal(struct bucket *b, const char *key);

/* --- staging.c: hidden directories (staging areas) for data that has no name yet --- */

/* Open the staging area for a key. *ret_info, if not NULL, gets the defaults of the key's
 * directory. */
int area_open(struct bucket *b, const char *key, bool create, dfs_obj_t **ret_area,
	      dfs_obj_info_t *ret_info);
/* May that user have a staging area in the container? */
bool area_may_exist(struct bucket *b, uid_t uid);
int areas_each(struct bucket *b, int (*fn)(dfs_obj_t *area, void *arg), void *arg);
/* Return a new name that sorts by time. */
char *unique_name(char name[UPLOAD_ID_LEN + 1]);
int staged_create(struct bucket *b, dfs_obj_t *dir, const char *name, const dfs_obj_info_t *info,
		  dfs_obj_t **ret_file);

/* Receives the data of an object or part, in memory if it is small and otherwise in a file. Set
 * bucket and key, zero the rest, and call sink_fini() in any case. */
struct sink {
	struct bucket *bucket;
	const char *key;
	uint64_t size;
	void *small;     /* all the data, if it needs no file */
	dfs_obj_t *dir;  /* where the file is; NULL: there is none */
	dfs_obj_t *file; /* open while it is written */
	uint64_t off;    /* of the data in the file */
	bool temporary;  /* sink_fini() removes the file */
	char name[UPLOAD_ID_LEN + 3];
};

/* Append data. last: nothing follows. */
int sink_write(struct sink *s, const void *data, size_t len, bool last);
/* Give the sink's data a name, as dfs_whole_put() does. */
int sink_publish(struct sink *s, dfs_obj_t *dir, const char *name, const struct pairs *meta,
		 struct timespec time, const daos_obj_id_t *replaces);
void sink_fini(struct sink *s);
/* Create an empty file with these fields. With exclusive, ESTALE if the name exists. */
int record_put(struct bucket *b, dfs_obj_t *dir, const char *name, const struct pairs *fields,
	       bool exclusive);

/* --- uploads.c: multipart uploads. ENOENT means that the upload does not exist. --- */

enum { PART_NUMBER_MAX = 10000, PART_BYTES_MIN = 5 << 20 };

/* Zero-initialize it, and call upload_fini() in any case. */
struct upload {
	struct bucket *bucket;
	dfs_obj_t *area, *dir;
	char name[UPLOAD_ID_LEN + 3];
	struct object record;
};

struct part {
	uint32_t number;
	bool found;
	uint64_t size;
	int64_t off; /* in the shared file; -1: the part has its own */
	daos_obj_id_t oid;
	time_t mtime;
	char etag[ETAG_BYTES], checksum[ETAG_BYTES];
};

/* Begin a multipart upload. meta: the fields that the object will have. */
int upload_create(struct bucket *b, const char *key, struct pairs *meta,
		  char id[UPLOAD_ID_LEN + 1]);
int upload_open(struct bucket *b, const char *key, const char *id, struct upload *u);
int upload_remove(struct upload *u);
/* Abort a multipart upload. It also finds an upload whose key has come into another project
 * directory since it began. */
int upload_abort(struct bucket *b, const char *key, const char *id);
void upload_fini(struct upload *u);
/* List the keys of all uploads as names, with their ids as values, sorted. */
int uploads_list(struct bucket *b, struct pairs *uploads);
time_t upload_began(const char *id);
/* Direct the sink to the part's place in the file that all parts share, if that is safe. size is
 * UINT64_MAX if it is not known. */
int part_begin(struct upload *u, uint32_t number, uint64_t size, struct sink *sink);
int part_commit(struct upload *u, uint32_t number, struct sink *sink, struct pairs *meta);
/* Mark the upload's parts in present, which has PART_NUMBER_MAX + 1 elements. */
int parts_list(struct upload *u, bool *present);
/* Read the records of parts. The caller sets their numbers. */
int parts_get(struct upload *u, struct part *parts, uint32_t nr);
/* End all writing to the shared file. If it holds exactly these parts, it becomes the sink's
 * file. */
int upload_seal(struct upload *u, const struct part *parts, uint32_t nr, struct sink *sink);
/* Open the file that holds a part, after upload_seal(). ESTALE: the part was sent again. */
int part_open(struct upload *u, const struct part *part, struct object *o);
/* Remove the uploads and temporary files that nobody has written for too long. */
int uploads_expire(struct bucket *b);

/* --- listing.c: keys in order --- */

struct listing {
	const char *prefix, *delimiter, *after; /* may be empty */
	const char *reach;                      /* the prefix to which the access key is limited */
	uint32_t max;
	/* Pages with the same id continue one listing, and may use what an earlier one has read.
	 * With id 0, only a page that begins exactly where an earlier one ended does so. */
	uint64_t id;
	bool fresh;     /* this is a first page */
	bool with_dirs; /* each directory is a common prefix, also without a delimiter */
	/* The result: */
	struct listed {
		char *key;
		bool is_prefix;
		bool gone; /* skip it */
		uint64_t size;
		time_t mtime;
		char etag[ETAG_BYTES];
		dfs_obj_t *dir;
	} * items;
	uint32_t nr;
	bool truncated;
};

struct cursors *cursors_create(void);
/* Free the saved listings that no client has continued. Returns whether any are left. */
bool cursors_expire(struct cursors *all);
int listing_read(struct bucket *b, struct listing *l);
void listing_fini(struct listing *l);

#endif
