/*
 * The access keys of a user's S3 gateways in one pool. README.md says where they are stored.
 * Results are DER codes. -DER_NO_PERM also means that the container of the keys is not private.
 */
#ifndef CLIENT_S3_KEYS_KEYS_H
#define CLIENT_S3_KEYS_KEYS_H

#include <stdbool.h>
#include <stdint.h>

#include <daos.h>

enum { S3_KEY_ID_LEN = 20, S3_SECRET_LEN = 40, S3_KEY_BUCKETS_MAX = 2000, S3_KEYS_LABEL_MAX = 32 };

struct s3_key {
	char id[S3_KEY_ID_LEN + 1];
	char secret[S3_SECRET_LEN + 1];
	bool read_only;
	int64_t created;                      /* seconds since 1970 */
	char buckets[S3_KEY_BUCKETS_MAX + 1]; /* names with commas between; * matches any text */
};

char *s3_keys_label(char label[S3_KEYS_LABEL_MAX]);
bool s3_key_buckets_valid(const char *buckets);
bool s3_key_covers(const struct s3_key *key, const char *bucket);
/* The caller sets buckets and read_only, and gets the other fields. */
int s3_key_create(daos_handle_t poh, struct s3_key *key);
int s3_key_delete(daos_handle_t poh, const char *id);
/* Oldest first. The caller frees *ret_keys. */
int s3_keys_load(daos_handle_t poh, struct s3_key **ret_keys, uint32_t *ret_nr);

#endif
