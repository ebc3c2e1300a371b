/* Presigned URLs with AWS Signature Version 2, which boto3 and awscli 1 make by default. */
#ifndef TOOLKIT_S3_WIRE_SIGV2_H
#define TOOLKIT_S3_WIRE_SIGV2_H

#include "toolkit/s3_wire/text.h"

/* What a URL says of its signature. */
struct sigv2 {
	char key_id[129];
	char signature[29]; /* empty if it is too long */
	uint64_t expires;   /* seconds since 1970 */
};

/* Returns whether the request has this kind of signature and no other. */
bool sigv2_is_used(const struct pairs *headers, const struct pairs *query);
/* Takes the signature out of the query, and moves the parameters that stand for headers into
 * `headers`. Returns false if a parameter is missing or malformed, or contradicts a header. */
bool sigv2_take(struct sigv2 *s, struct pairs *headers, struct pairs *query);
/* Returns the name of a remaining parameter that no signature covers, or NULL. */
const char *sigv2_unsigned_parameter(const struct pairs *query);
/* Verifies the signature. path begins with the bucket, and is encoded as it was sent. */
bool sigv2_verify(const struct sigv2 *s, const char *secret, const char *method, const char *path,
		  const struct pairs *headers, const struct pairs *query);

#endif
