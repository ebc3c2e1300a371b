/* The checksums and hashes of S3. Results are big-endian bytes. */
#ifndef TOOLKIT_S3_WIRE_DIGEST_H
#define TOOLKIT_S3_WIRE_DIGEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A client may choose any algorithm before ALG_MD5 for an object's checksum. */
enum algorithm { ALG_NONE, ALG_CRC32, ALG_CRC32C, ALG_CRC64NVME, ALG_SHA1, ALG_SHA256, ALG_MD5 };
enum { MD5_BYTES = 16, SHA256_BYTES = 32, DIGEST_MAX = 32, DIGEST_TEXT_MAX = 2 * DIGEST_MAX + 1 };

struct algorithm_info {
	const char *name, *header, *element;
	size_t bytes;
	uint64_t polynomial; /* of a CRC, reflected */
};
extern const struct algorithm_info algorithms[];

/* Return the algorithm of this name, or ALG_NONE if name is NULL or unknown. */
enum algorithm algorithm_named(const char *name);

/* A running checksum. One that is all zeros computes nothing. */
struct digest {
	enum algorithm algorithm;
	uint64_t crc;
	struct evp_md_ctx_st *md;
};

void digest_init(struct digest *d, enum algorithm algorithm);
void digest_add(struct digest *d, const void *bytes, size_t len);
/* For a CRC: add len bytes of which only the CRC is known. */
void digest_add_crc(struct digest *d, const uint8_t *crc, uint64_t len);
/* These three give the result and begin again. */
void digest_end(struct digest *d, uint8_t out[DIGEST_MAX]);
char *digest_hex(struct digest *d, char out[DIGEST_TEXT_MAX]);
char *digest_base64(struct digest *d, char out[DIGEST_TEXT_MAX]);
void digest_fini(struct digest *d);

char *sha256_hex(const void *bytes, size_t len, char out[DIGEST_TEXT_MAX]);

#endif
