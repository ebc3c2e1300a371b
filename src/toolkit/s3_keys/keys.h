/*
 * The access keys of a user's S3 gateways in one pool. README.md says where they are stored.
 * Results are DER codes. -DER_NO_PERM also means that the container of the keys is not private.
 */
#ifndef TOOLKIT_S3_KEYS_KEYS_H
#define TOOLKIT_S3_KEYS_KEYS_H

#include <stdbool.h>
#include <stdint.h>

#include <daos.h>

enum { S3_KEY_ID_LEN = 20, S3_SECRET_LEN = 40, S3_KEY_BUCKETS_MAX = 2000, S3_KEYS_LABEL_MAX = 32 };
enum { S3_KEY_PREFIX_MAX = 1024, S3_KEY_USER_MAX = 254 };

struct s3_key {
	char id[S3_KEY_ID_LEN + 1];
	char secret[S3_SECRET_LEN + 1];
	bool read_only;
	int64_t created;                      /* seconds since 1970 */
	char buckets[S3_KEY_BUCKETS_MAX + 1]; /* names with commas between; * matches any text */
	/* Further limits. Zero or empty: there is none. */
	int64_t expires;
	char prefix[S3_KEY_PREFIX_MAX + 1];
	char user[S3_KEY_USER_MAX + 1];
};

char *s3_keys_label(char label[S3_KEYS_LABEL_MAX]);
bool s3_key_buckets_valid(const char *buckets);
bool s3_key_has_limits(const struct s3_key *key);
bool s3_key_covers(const struct s3_key *key, const char *bucket);
/* Create an access key. The caller sets buckets, read_only and the limits, and gets the other
 * fields. */
int s3_key_create(daos_handle_t poh, struct s3_key *key);
int s3_key_delete(daos_handle_t poh, const char *id);

/* Sorted by id. */
struct s3_keys {
	struct s3_key *v;
	uint32_t nr;
};

const struct s3_key *s3_keys_find(const struct s3_keys *keys, const char *id);
/* Load the access keys. A key never changes, so the known ones cost no request. known may be
 * NULL. */
int s3_keys_load(daos_handle_t poh, const struct s3_keys *known, struct s3_keys *ret_keys);
void s3_keys_fini(struct s3_keys *keys);

#endif
