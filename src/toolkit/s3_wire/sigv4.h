/* AWS Signature Version 4, as S3 uses it. */
#ifndef TOOLKIT_S3_WIRE_SIGV4_H
#define TOOLKIT_S3_WIRE_SIGV4_H

#include "toolkit/s3_wire/digest.h"
#include "toolkit/s3_wire/text.h"

#define SIGV4_ALGORITHM "AWS4-HMAC-SHA256"
#define SIGV4_UNSIGNED  "UNSIGNED-PAYLOAD"

/* What a request says of its signature. */
struct sigv4 {
	char key_id[129];
	char scope[128]; /* DATE/REGION/s3/aws4_request */
	char date[17];   /* 20260131T120000Z */
	char signed_headers[4096];
	char signature[DIGEST_TEXT_MAX]; /* the last one that was verified, in a chunked body */
	time_t time;
	bool presigned;
	uint64_t expires_s;
	uint8_t key[SHA256_BYTES]; /* set by sigv4_verify() */
};

enum sigv4_result { SIGV4_OK, SIGV4_ABSENT, SIGV4_OTHER_VERSION, SIGV4_MALFORMED, SIGV4_NO_DATE };

/* Parse a request's signature. The names of headers are in lower case. */
enum sigv4_result sigv4_parse(struct sigv4 *s, const struct pairs *headers,
			      const struct pairs *query);
/* Return the name of a header that must be signed and is not, or NULL. */
const char *sigv4_unsigned_header(const struct sigv4 *s, const struct pairs *headers);
/* Verify a request's signature. path and query must be decoded. */
bool sigv4_verify(struct sigv4 *s, const char *secret, const char *method, const char *path,
		  const struct pairs *headers, const struct pairs *query);
/* Verify the next chunk of the body, or its trailer, by its SHA-256 in hexadecimal. */
bool sigv4_verify_next(struct sigv4 *s, bool trailer, const char *hash, const char *signature);

struct sigv4_signer {
	const char *key_id, *secret, *region;
	time_t time;
};

/* Add x-amz-date, and an authorization that covers all headers. */
void sigv4_sign(const struct sigv4_signer *by, const char *method, const char *path,
		struct pairs *headers, const struct pairs *query);

#endif
