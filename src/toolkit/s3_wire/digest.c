/* Checksums and hashes (digest.h). ISA-L 2.30 lacks the CRC of NVMe, so that one is here. */
#include "toolkit/s3_wire/digest.h"

#include <endian.h>
#include <pthread.h>
#include <strings.h>

#include <isa-l/crc.h>
#include <openssl/evp.h>

#include "base/coding/crc.h"
#include "toolkit/s3_wire/text.h"

const struct algorithm_info algorithms[] = {
    [ALG_CRC32] = {"CRC32", "x-amz-checksum-crc32", "ChecksumCRC32", 4, 0xedb88320},
    [ALG_CRC32C] = {"CRC32C", "x-amz-checksum-crc32c", "ChecksumCRC32C", 4, 0x82f63b78},
    [ALG_CRC64NVME] = {"CRC64NVME", "x-amz-checksum-crc64nvme", "ChecksumCRC64NVME", 8,
		       0x9a6c9329ac4bc9b5},
    [ALG_SHA1] = {"SHA1", "x-amz-checksum-sha1", "ChecksumSHA1", 20},
    [ALG_SHA256] = {"SHA256", "x-amz-checksum-sha256", "ChecksumSHA256", SHA256_BYTES},
    [ALG_MD5] = {"MD5", "content-md5", NULL, MD5_BYTES},
};

/* Constant after tables_fill(). */
static uint64_t crc64_table[8][256];
static EVP_MD *hashes[ALG_MD5 + 1];

static void
tables_fill(void)
{
	for (int i = 0; i < 256; i++) {
		uint64_t crc = i;

		for (int bit = 0; bit < 64; bit++) {
			crc =
			    crc >> 1 ^ ((crc & 1) != 0 ? algorithms[ALG_CRC64NVME].polynomial : 0);
			crc64_table[bit / 8][i] = crc;
		}
	}
	/* MD5 only names objects, so it is also used where FIPS rules apply. */
	for (enum algorithm a = ALG_SHA1; a <= ALG_MD5; a++)
		hashes[a] = EVP_MD_fetch(NULL, algorithms[a].name, a == ALG_MD5 ? "-fips" : NULL);
}

static uint64_t
crc64_nvme(uint64_t crc, const uint8_t *p, size_t len)
{
	crc = ~crc;
	for (; len >= 8; p += 8, len -= 8) {
		uint64_t w;

		memcpy(&w, p, sizeof(w));
		w = le64toh(w) ^ crc;
		crc = crc64_table[7][w & 0xff] ^ crc64_table[6][w >> 8 & 0xff] ^
		      crc64_table[5][w >> 16 & 0xff] ^ crc64_table[4][w >> 24 & 0xff] ^
		      crc64_table[3][w >> 32 & 0xff] ^ crc64_table[2][w >> 40 & 0xff] ^
		      crc64_table[1][w >> 48 & 0xff] ^ crc64_table[0][w >> 56];
	}
	for (; len > 0; len--)
		crc = crc >> 8 ^ crc64_table[0][(crc ^ *p++) & 0xff];
	return ~crc;
}

enum algorithm
algorithm_named(const char *name)
{
	for (enum algorithm a = ALG_CRC32; name != NULL && a < ALG_MD5; a++)
		if (strcasecmp(name, algorithms[a].name) == 0)
			return a;
	return ALG_NONE;
}

static void
digest_restart(struct digest *d)
{
	d->crc = 0;
	if (d->md != NULL && EVP_DigestInit_ex(d->md, hashes[d->algorithm], NULL) != 1)
		must(NULL);
}

void
digest_init(struct digest *d, enum algorithm algorithm)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, tables_fill);
	d->algorithm = algorithm;
	d->md = algorithm >= ALG_SHA1 ? must(EVP_MD_CTX_new()) : NULL;
	digest_restart(d);
}

void
digest_add(struct digest *d, const void *bytes, size_t len)
{
	if (d->md != NULL)
		EVP_DigestUpdate(d->md, bytes, len);
	else if (d->algorithm == ALG_CRC32)
		d->crc = crc32_gzip_refl(d->crc, bytes, len);
	else if (d->algorithm == ALG_CRC32C)
		d->crc = crc32c(d->crc, bytes, len);
	else if (d->algorithm == ALG_CRC64NVME)
		d->crc = crc64_nvme(d->crc, bytes, len);
}

/* The product of two reflected polynomials, modulo that of the CRC. */
static uint64_t
multiply(const struct algorithm_info *info, uint64_t a, uint64_t b)
{
	uint64_t product = 0;

	for (uint64_t bit = 1ULL << (info->bytes * 8 - 1); bit != 0; bit >>= 1) {
		if ((a & bit) != 0)
			product ^= b;
		b = b >> 1 ^ ((b & 1) != 0 ? info->polynomial : 0);
	}
	return product;
}

/* crc(A B) = crc(A) * x^(8 |B|) + crc(B) */
void
digest_add_crc(struct digest *d, const uint8_t *crc, uint64_t len)
{
	const struct algorithm_info *info = &algorithms[d->algorithm];
	uint64_t power = 1ULL << (info->bytes * 8 - 9);

	for (; len != 0; len >>= 1, power = multiply(info, power, power))
		if ((len & 1) != 0)
			d->crc = multiply(info, d->crc, power);
	for (size_t i = 0; i < info->bytes; i++)
		d->crc ^= (uint64_t)crc[i] << 8 * (info->bytes - 1 - i);
}

void
digest_end(struct digest *d, uint8_t out[DIGEST_MAX])
{
	size_t bytes = algorithms[d->algorithm].bytes;

	if (d->md != NULL)
		EVP_DigestFinal_ex(d->md, out, NULL);
	for (size_t i = 0; d->md == NULL && i < bytes; i++)
		out[i] = d->crc >> 8 * (bytes - 1 - i);
	digest_restart(d);
}

char *
digest_hex(struct digest *d, char out[DIGEST_TEXT_MAX])
{
	uint8_t bytes[DIGEST_MAX] = {0};

	digest_end(d, bytes);
	return hex_encode(bytes, algorithms[d->algorithm].bytes, out);
}

char *
digest_base64(struct digest *d, char out[DIGEST_TEXT_MAX])
{
	uint8_t bytes[DIGEST_MAX] = {0};

	digest_end(d, bytes);
	return base64_encode(bytes, algorithms[d->algorithm].bytes, out);
}

void
digest_fini(struct digest *d)
{
	EVP_MD_CTX_free(d->md);
	*d = (struct digest){0};
}

char *
sha256_hex(const void *bytes, size_t len, char out[DIGEST_TEXT_MAX])
{
	CLEANUP(digest_fini)
	struct digest d;

	digest_init(&d, ALG_SHA256);
	digest_add(&d, bytes, len);
	return digest_hex(&d, out);
}
