/* What the files of this folder share. Results are 0 or an errno value. */
#ifndef CLI_MOVER_S3_INTERNAL_H
#define CLI_MOVER_S3_INTERNAL_H

#include "cli/daos/mover/s3/config.h"
#include "cli/daos/mover/s3/s3.h"
#include "client/s3_wire/digest.h"
#include "client/s3_wire/xml.h"

#define DIR_OBJECT    ".daos-dir"     /* in a directory: its attributes */
#define NAME_PREFIX   ".daos-name."   /* and a hash: stands for a name that a key cannot hold */
#define XATTRS_PREFIX ".daos-xattrs." /* and a hash: extended attributes that are too long */

enum {
	KEY_SIZE = 1025,
	ETAG_SIZE = 128,
	INLINE_XATTRS_BYTES = 720, /* with the name and the rest, metadata stays below 2 KB */
};

struct s3 {
	char bucket[S3_BUCKET_SIZE];
	struct s3_endpoint endpoint;
	_Atomic uint32_t part_nr; /* of all uploads, in flight */

	pthread_mutex_t keys_lock; /* guards these two; nobody yields with it */
	struct s3_credentials keys;
	uint32_t keys_version;
	char *_Atomic keys_lost; /* not NULL: why no keys are valid; no more requests are sent */

	_Atomic int trouble_state; /* 0: none, 1: being written, 2: there */
	char trouble[1024];
};

/* What the headers of an object say. */
struct s3_head {
	struct stat st;
	char etag[ETAG_SIZE];
	char name[NAME_MAX + 1]; /* "" unless its key has a hash instead */
	bool xattrs_outside;
	size_t xattrs_len;
	uint8_t xattrs[INLINE_XATTRS_BYTES + 2];
	bool damaged;
};

struct s3_node {
	char key[KEY_SIZE]; /* of a directory with a slash at its end; "" for the bucket */
	char name[NAME_MAX + 1];
	bool is_dir, has_head;
	struct s3_head head;
	uint8_t *xattrs; /* NULL until they are read */
	size_t xattrs_len;
	char *next_page; /* the token with which the listing goes on */
	bool listed;
};

/* --- request.c --- */

/* Zero-initialise the results; s3_request_fini() in every case. */
struct s3_request {
	const char *method, *key;
	struct pairs query, headers; /* not encoded; the names of headers in lower case */
	struct fs_range body;        /* to send */
	/* Not NULL: the body is that range of this file, and passes through window_bytes at
	 * body.buf. */
	const struct fs_node *source;
	uint64_t window_bytes;
	struct fs_range into; /* where the body of a success goes; without buf, to text */
	const char *result;   /* the XML element that a success must contain; may be NULL */
	bool has_fallback;    /* a refusal is no trouble */
	bool is_probe;        /* a server that cannot be reached gets few attempts */

	long status;
	uint64_t received_bytes;
	uint64_t read_bytes; /* of the source */
	bool source_failed;
	struct text text;
	struct xml *doc; /* of a refusal, or with `result` */
	struct s3_head head;
};
/* Repeats the request as long as that may help. Other lanes run meanwhile. */
int s3_request_run(struct s3 *s3, struct s3_request *r);
void s3_request_fini(struct s3_request *r);

/* --- meta.c --- */

/* Is the name stored under a hash? */
bool name_is_hashed(const char *name);
bool name_is_reserved(const char *name);
/* Append the part that stands for a name. EILSEQ: no entry can have that name. */
int key_append(char key[KEY_SIZE], const char *name);
int key_append_text(char key[KEY_SIZE], const char *text);
/* Get the key of the object that holds the long extended attributes of another. */
int key_of_xattrs(const char *key, char ret[KEY_SIZE]);
void head_begin(struct s3_head *head);
void head_take(struct s3_head *head, const char *name, char *value);
/* Add the headers that describe an entry; store long extended attributes. node may be NULL. */
int meta_add(struct s3 *s3, struct s3_request *r, const char *name, const struct stat *st,
	     const struct fs_node *node);

/* --- read.c, write.c --- */

extern const struct fs_ops s3_ops;
/* Get the key of a name in a directory. */
int key_find(const struct fs_node *dir, const char *name, char key[KEY_SIZE]);
int object_head(struct s3 *s3, const char *key, struct s3_head *ret);
/* Return 0 if a key has this prefix, and ENOENT if none has. */
int prefix_probe(struct s3 *s3, const char *prefix, bool is_first);
/* Call fn with the rest of each key and common prefix of a directory's next page. */
int page_list(struct s3 *s3, struct s3_node *dir, int (*fn)(void *arg, const char *rest),
	      void *arg);
int bucket_create(const struct fs_node *dir, const char *name, mode_t type, struct fs_node *ret);
int bucket_unlink(const struct fs_node *dir, const char *name);
int bucket_rmdir(const struct fs_node *dir, const char *name);

#endif
