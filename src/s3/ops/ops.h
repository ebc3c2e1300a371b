/* The operations of S3. Each returns 0 or FAILED, as in http/request.h. */
#ifndef S3_OPS_OPS_H
#define S3_OPS_OPS_H

#include <inttypes.h>

#include "s3/http/request.h"

#define PUT_BYTES_MAX (5ULL << 30)
#define ONLY_VERSION  "The bucket is unversioned, so the only version id is null."

enum { PAGE_MAX = 1000 };

/* --- route.c --- */

void request_handle(struct request *r);
const char *operation_name(uint32_t operation);
/* Check that a file can have this key, and that the request may use it. */
int key_verify(struct request *r, const char *key);
/* Parse a parameter or header that limits a page, cut to PAGE_MAX. */
int page_size_parse(struct request *r, const char *name, const char *value, uint32_t *ret_max);
int part_number_parse(struct request *r, uint32_t *ret_number);
const char *owner_name(const struct request *r);
void owner_write(const struct request *r, struct text *t, const char *element);
void etag_write(struct text *t, const char *etag);

/* --- metadata.c --- */

/* Add the request's stored headers, and the tags of x-amz-tagging, to the fields of an object. */
int headers_take(struct request *r, struct pairs *meta);
int tags_take(struct request *r, struct pairs *meta);
/* Put the stored headers into the reply. */
void headers_give(struct request *r, const struct pairs *meta);
void checksum_add(struct pairs *meta, enum algorithm algorithm, const char *checksum);
enum algorithm checksum_algorithm(const struct pairs *meta);
const char *checksum_type(const struct pairs *meta);
/* Put an object's checksum into the reply's headers, with this value, or write it as XML
 * elements. */
void checksum_give(struct request *r, const struct pairs *meta, const char *checksum);
void checksum_write(struct text *t, const struct pairs *meta);
/* Get the algorithm that x-amz-checksum-algorithm names, if any. */
int algorithm_take(struct request *r, enum algorithm *algorithm);
int op_get_tags(struct request *r);
int op_put_tags(struct request *r);
int op_delete_tags(struct request *r);
int op_get_acl(struct request *r);
int op_put_acl(struct request *r);

/* --- bucket.c, list.c --- */

int op_list_buckets(struct request *r);
int op_create_bucket(struct request *r);
int op_head_bucket(struct request *r);
int op_delete_bucket(struct request *r);
int op_get_location(struct request *r);
int op_list_objects(struct request *r);
int op_get_versioning(struct request *r);
/* These four answer that the bucket has no such setting. */
int op_get_policy(struct request *r);
int op_get_lifecycle(struct request *r);
int op_get_encryption(struct request *r);
int op_get_object_lock(struct request *r);
int op_list_versions(struct request *r);
int op_list_uploads(struct request *r);

/* --- cors.c --- */

struct cors_cache *cors_cache_create(void);
/* Add the headers for a request that names its origin. */
void cors_give(struct request *r);
int op_preflight(struct request *r);
int op_get_cors(struct request *r);
int op_put_cors(struct request *r);
int op_delete_cors(struct request *r);

/* --- get.c --- */

enum verdict { CONDITIONS_HOLD, CONDITIONS_FAIL, NOT_MODIFIED };
/* Evaluate If-Match and its three relatives, with this prefix before their names. */
enum verdict conditions_judge(const struct request *r, const char *prefix, const struct object *o);
int op_get_object(struct request *r);
int op_get_attributes(struct request *r);

/* --- put.c --- */

struct conditions write_conditions(const struct request *r);
/* Append a range of an object to the sink, and to the digests unless they are NULL. Returns 0 or an
 * errno value. */
int range_copy(struct request *r, struct bucket *from, const struct object *o, uint64_t off,
	       uint64_t len, struct sink *sink, struct digest digests[2], bool last);
int op_put_object(struct request *r);
int op_copy_object(struct request *r);
int op_upload_part(struct request *r);
int op_copy_part(struct request *r);

/* --- delete.c, multipart.c --- */

int op_delete_object(struct request *r);
int op_delete_objects(struct request *r);
int op_create_upload(struct request *r);
int op_complete_upload(struct request *r);
int op_abort_upload(struct request *r);
int op_list_parts(struct request *r);

#endif
