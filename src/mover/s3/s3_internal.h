/*
 * What the files of the mover's S3 back end share. README.md describes what a bucket holds. The
 * head of an object is its metadata. To show a backup is to make reads return the versions that its
 * manifest names. Results are 0 or an errno value. ETIMEDOUT: every attempt has failed, or the keys
 * have expired. ENOMEDIUM: the object is archived.
 */
#ifndef MOVER_S3_INTERNAL_H
#define MOVER_S3_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/hash.h"
#include "mover/s3/config.h"
#include "mover/s3/s3.h"
#include "toolkit/s3_wire/digest.h"
#include "toolkit/s3_wire/xml.h"

#define DIR_OBJECT ".daos-dir" /* in a directory: its attributes */
/* Followed by a hash, it stands for a name that a key cannot hold. */
#define NAME_PREFIX ".daos-name."
/* Followed by a hash, it names an object with extended attributes that are too long for the
 * metadata. */
#define XATTRS_PREFIX ".daos-xattrs."
#define UPLOAD_HEADER "x-amz-meta-daos-upload"
#define NULL_VERSION  "null" /* the next write without versioning replaces it */

enum {
	KEY_SIZE = 1025,
	ETAG_SIZE = 128,
	HASH_DIGITS = 32,
	VERSION_SIZE = FS_VERSION_SIZE,
	REFUSAL_NR = 256,          /* how many of the latest refusals are kept */
	INLINE_XATTRS_BYTES = 720, /* with the name and the rest, metadata stays below 2 KB */
};

struct s3 {
	char bucket[S3_BUCKET_SIZE];
	struct s3_endpoint endpoint;
	uint32_t thread_nr;
	_Atomic uint32_t part_nr; /* the parts of all uploads that are in flight */

	/* The window is the most requests that may be in flight. It is halved when the server
	 * throttles, and grows by one after as many successes as its size. */
	pthread_mutex_t window_lock;        /* guards the window and the counts below */
	_Atomic uint32_t window, flying_nr; /* flying_nr: requests in flight; window 0: no limit */
	uint64_t pause_us; /* a pause between requests, if one at a time is still too many */
	/* The successes so far, and their number when the window last grew and when the pause last
	 * grew. */
	_Atomic uint64_t success_nr, grown_nr, paused_nr;

	/* Guards the next three; no coroutine yields while it holds it. */
	pthread_mutex_t keys_lock;
	struct s3_credentials keys;
	uint32_t keys_version;
	time_t keys_read;        /* when it last tried to read the keys */
	char *_Atomic keys_lost; /* not NULL: why no keys are valid; no more requests are sent */

	/* Whether `trouble` is empty (0), being written (1) or set (2). */
	_Atomic int trouble_state;
	char trouble[1024];
	pthread_mutex_t refusals_lock; /* guards these two */
	struct refusal {
		uint64_t name_hash;
		int err;
		char *text;
	} refusals[REFUSAL_NR];
	uint64_t refusal_nr;

	bool is_unsigned;
	mode_t umask;
	_Atomic uint64_t fetched_bytes; /* in all nodes */
	_Atomic bool has_versions;      /* the answer to a write has named a version id */

	/* The earlier state of a backup that is shown. */
	uint64_t shown_ms;      /* when the server stored it; 0: the present objects are shown */
	uint64_t null_state_ms; /* likewise of a state that has the version NULL_VERSION */
	struct manifest *shown;
	char shown_top[KEY_SIZE];
};

/* What the headers of an object say. */
struct s3_head {
	struct stat st;
	char etag[ETAG_SIZE], region[REGION_SIZE];
	uint64_t upload;         /* the random number of its multipart upload (UPLOAD_HEADER) */
	char name[NAME_MAX + 1]; /* "" unless its key has a hash instead */
	bool xattrs_outside;
	size_t xattrs_len;
	uint8_t xattrs[INLINE_XATTRS_BYTES];
	/* `unknown` is as in struct fs_facts. `lacks` is the value that the mover's own metadata
	 * has for it. */
	int unknown, lacks;
	bool damaged;
	bool is_ours;
	bool is_later;  /* it has replaced the version of the shown state */
	bool has_mtime; /* in its metadata */
	time_t stored;  /* by the server's clock */
	char version[VERSION_SIZE], xattrs_version[VERSION_SIZE]; /* "": not known */
};

/* A key or common prefix of a listing. */
struct listed {
	char *rest; /* the key without the listing's prefix */
	uint64_t size;
	struct timespec stored;
};

struct s3_node {
	char key[KEY_SIZE]; /* of a directory with a slash at its end; "" for the bucket */
	char name[NAME_MAX + 1];
	bool is_dir, has_head;
	uint64_t id;                /* of a directory in the shown manifest; 0: none */
	char version[VERSION_SIZE]; /* as that manifest has it, or as it was stored */
	bool is_source;             /* a directory of the source that a walk has entered */
	bool is_foreign;            /* the directory has no DIR_OBJECT */
	struct s3_head head;
	uint8_t *xattrs; /* NULL until they are read */
	size_t xattrs_len;
	uint8_t *data;   /* all of it; NULL: it is not fetched */
	char *next_page; /* the token with which the listing goes on */
	bool listed;
	struct index *index;     /* NULL: the directory is listed page by page */
	size_t first, next, end; /* the range of its keys in the index */
};

/* --- request.c --- */

/* A request and its results. Zero the results, and call s3_request_fini() in every case. */
struct s3_request {
	const char *method, *key;
	struct pairs query, headers; /* not encoded; the names of headers in lower case */
	struct fs_range body;        /* to send */
	/* If not NULL, the body is the range `body` of this file. It is read in pieces through the
	 * window_bytes at body.buf. */
	const struct fs_node *source;
	uint64_t window_bytes;
	struct fs_range into; /* where the body of a success goes; if buf is NULL, into `text` */
	const char *result;   /* the XML element that a success must contain; may be NULL */
	bool has_fallback; /* the caller has another way, so a refusal is not recorded as trouble */
	bool is_probe;     /* a server that cannot be reached gets few attempts */

	long status;
	uint64_t received_bytes;
	uint64_t read_bytes; /* of the source */
	bool source_failed;
	struct text text;
	struct xml *doc; /* of a refusal, or with `result` */
	struct s3_head head;
};
/* Send the request, and repeat it as long as that may help. Other coroutines run meanwhile. */
int s3_request_run(struct s3 *s3, struct s3_request *r);
void s3_request_fini(struct s3_request *r);
/* Make the request name this version of its object, unless version is "". */
void s3_request_pin(struct s3_request *r, const char *version);
const char *bucket_trouble(const struct fs *fs, bool forgets);
void bucket_explain(const struct fs *fs, const char *name, int err, char *text, size_t size);

/* --- meta.c --- */

/* Is the name stored under a hash? */
bool name_is_hashed(const char *name);
bool name_is_reserved(const char *name);
/* Append the component of a key that stands for a name. EILSEQ: no entry can have that name. */
int key_append(char key[KEY_SIZE], const char *name);
int key_append_text(char key[KEY_SIZE], const char *text);
/* Make a key of two texts. */
int key_join(char key[KEY_SIZE], const char *head, const char *tail);
/* Get the key of the object that holds the long extended attributes of another. */
int key_of_xattrs(const char *key, char ret[KEY_SIZE]);
/* Parse a date of RFC 3339 in UTC, with its fraction. text may be NULL. */
bool time_parse(const char *text, struct timespec *ret);
void head_begin(const struct s3 *s3, struct s3_head *head);
void head_take(struct s3_head *head, const char *name, char *value);
/* Give a complete head the extended attribute ETAG_XATTR if another program has chosen the object's
 * time. That time then does not show whether the data has changed. */
void head_add_etag(struct s3_head *head);
/* Add the headers that describe an entry, and store long extended attributes. */
int meta_add(struct s3 *s3, struct s3_request *r, const char *name, const struct fs_file *f);

/* --- list.c --- */

/* Return 0 if a key has this prefix, and ENOENT if none has. */
int prefix_probe(struct s3 *s3, const char *prefix, bool is_first);
/* Call fn with each key and common prefix of a directory's next page. */
int page_list(struct s3 *s3, struct s3_node *dir, int (*fn)(void *arg, const struct listed *l),
	      void *arg);
int bucket_list(struct fs_node *dir, struct fs_entry *entries, uint32_t *ret_nr);
/* Give a directory an index of all keys below it, unless they are too many. parent may be NULL.
 * ENOENT: there are none. */
int index_take(struct s3 *s3, const struct s3_node *parent, struct s3_node *dir);
void index_put(struct index *index);
/* Is the directory known to have keys, and none for this name? */
bool index_lacks(const struct s3_node *dir, const char *name);
/* Is it the key of an object or the name of a directory? A refusal means no. */
bool key_is_used(struct s3 *s3, const char *key);

/* --- versions.c --- */

extern const struct fs_versions s3_versions;

/* Get an object's head, and with a buffer its data, as the shown state has them. version is what
 * its manifest says, or "". */
int object_get(struct s3 *s3, const char *key, const char *version, struct fs_range into,
	       struct s3_head *ret);
/* Tell a new node what the shown manifest says of it. dir NULL: the node is the bucket's root. */
int node_place(struct s3 *s3, const struct s3_node *dir, struct s3_node *node);
/* Is it a directory in the shown manifest? */
bool is_shown_dir(struct s3 *s3, const struct s3_node *dir, const char *name);
bool s3_has_versions(const struct fs *fs);
int bucket_version(const struct fs_node *dir, const char *name, char ret[VERSION_SIZE]);
/* Tell whether later writes leave this version as it is. */
bool version_is_lasting(const char *version);
/* Keep the version that a write was given. Without versions, an object has the version "null". */
void version_keep(char to[VERSION_SIZE], const struct s3_head *answer);

/* --- read.c, write.c --- */

/* Get the key of a name in a directory. */
int key_find(const struct fs_node *dir, const char *name, char key[KEY_SIZE]);
int object_head(struct s3 *s3, const char *key, struct s3_head *ret);
/* Get the head of a directory. If it has no object of its own, the result is ENOENT and *ret has
 * default attributes. version is as for object_get(), or NULL if the caller knows that there is no
 * such object. */
int dir_head(struct s3 *s3, const char *prefix, const char *version, struct s3_head *ret);
int bucket_create(const struct fs_node *dir, const char *name, const struct fs_new *what,
		  struct fs_node *ret);
int bucket_store(const struct fs_node *dir, struct fs_file *f);
int bucket_unlink(const struct fs_node *dir, const char *name);
int bucket_rmdir(const struct fs_node *dir, const char *name);

#endif
