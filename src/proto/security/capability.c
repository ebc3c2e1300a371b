/*
 * Capabilities: fixed little-endian layout plus an HMAC-SHA256 over it (RFC 2104, RFC 6234).
 *
 *	u8 version | pool 16 | cont 16 | handle 16 | u64 rights | u64 expires_ms | u64 generation |
 *	u32 csum_type | u32 csum_chunk | u8 1 | u8 placement | u32 ec_cell | signature 32
 *
 * The key is one per system: the management service makes it, engines get it when they join. A
 * capability is a bearer token, so its content is never secret but its signature must not be
 * guessable: the comparison takes the same time wherever the bytes differ.
 */
#include "proto/security/capability.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <daos_errno.h>

#include "base/codec.h"
#include "base/hash.h"
#include "proto/metrics/load.h"

enum { BY_RANK = 1, VERSION_2 = 2 }; /* bits of placement */
enum { RD_FAC_SHIFT = 2 };           /* its other bits are rd_fac_max + 1 */
enum { CAP_BODY_BYTES = CAP_BYTES - CAP_SIG_BYTES };
static_assert(CAP_BODY_BYTES == 87, "layout of a capability");

static bool
cap_sign(const uint8_t *body, const uint8_t key[CAP_KEY_BYTES], uint8_t ret_sig[CAP_SIG_BYTES])
{
	unsigned int len = CAP_SIG_BYTES;

	return HMAC(EVP_sha256(), key, CAP_KEY_BYTES, body, CAP_BODY_BYTES, ret_sig, &len) !=
		   NULL &&
	       len == CAP_SIG_BYTES;
}

int
cap_key_derive(const struct mac_key *system, const uint8_t stored[CAP_KEY_BYTES],
	       uint8_t ret_key[CAP_KEY_BYTES])
{
	if (system != NULL)
		return key_mac(system, "capability", stored, CAP_KEY_BYTES, ret_key);
	memcpy(ret_key, stored, CAP_KEY_BYTES);
	return 0;
}

int
cap_encode(const struct capability *cap, const uint8_t key[CAP_KEY_BYTES], uint8_t out[CAP_BYTES])
{
	uint64_t num[3] = {htole64(cap->rights), htole64(cap->expires_ms),
			   htole64(cap->generation)};
	uint32_t csum[2] = {htole32(cap->csum_type), htole32(cap->csum_chunk)};
	uint32_t ec_cell = htole32(cap->ec_cell);

	out[0] = CAP_VERSION;
	memcpy(out + 1, cap->pool, 16);
	memcpy(out + 17, cap->cont, 16);
	memcpy(out + 33, cap->handle, 16);
	memcpy(out + 49, num, 24);
	memcpy(out + 73, csum, 8);
	out[81] = 1; /* with 0, targets of release 9 would not verify checksums */
	out[82] = (cap->rank_level ? BY_RANK : 0) | (cap->placement_2 ? VERSION_2 : 0);
	out[82] |= (uint8_t)((cap->rd_fac_max + 1) << RD_FAC_SHIFT);
	memcpy(out + 83, &ec_cell, 4);
	if (!cap_sign(out, key, out + CAP_BODY_BYTES)) {
		memset(out, 0, CAP_BYTES);
		return -DER_MISC;
	}
	return 0;
}

int
cap_decode(const uint8_t *buf, size_t len, const uint8_t key[CAP_KEY_BYTES],
	   struct capability *ret_cap)
{
	uint8_t sig[CAP_SIG_BYTES];
	struct capability cap;
	struct codec_rd rd;
	uint8_t placement;

	if (len != CAP_BYTES || buf[0] != CAP_VERSION)
		return -DER_INVAL;
	if (!cap_sign(buf, key, sig))
		return -DER_MISC;
	if (CRYPTO_memcmp(sig, buf + CAP_BODY_BYTES, CAP_SIG_BYTES) != 0)
		return -DER_NO_PERM;

	codec_rd_init(&rd, buf + 1, CAP_BODY_BYTES - 1);
	codec_rd_bytes(&rd, cap.pool, sizeof(uuid_t));
	codec_rd_bytes(&rd, cap.cont, sizeof(uuid_t));
	codec_rd_bytes(&rd, cap.handle, sizeof(uuid_t));
	cap.rights = codec_rd_u64(&rd);
	cap.expires_ms = codec_rd_u64(&rd);
	cap.generation = codec_rd_u64(&rd);
	cap.csum_type = codec_rd_u32(&rd);
	cap.csum_chunk = codec_rd_u32(&rd);
	(void)codec_rd_u8(&rd);
	placement = codec_rd_u8(&rd);
	cap.rank_level = (placement & BY_RANK) != 0;
	cap.placement_2 = (placement & VERSION_2) != 0;
	cap.rd_fac_max = (uint8_t)((placement >> RD_FAC_SHIFT) - 1);
	cap.ec_cell = codec_rd_u32(&rd);
	if (codec_rd_end(&rd) != 0)
		return -DER_INVAL;
	*ret_cap = cap;
	return 0;
}

uint64_t
cap_rights(const uint8_t *encoded)
{
	uint64_t rights;

	memcpy(&rights, encoded + 49, sizeof(rights));
	return le64toh(rights);
}

void
cap_id(const uint8_t *encoded, uint8_t ret_id[16])
{
	memcpy(ret_id, encoded + CAP_BODY_BYTES, 16);
}

uint64_t
cap_who(const char *user, const char *job)
{
	uint64_t of_user = (uint32_t)hash_bytes(user, strlen(user), 0) ?: 1, of_job = 0;
	char text[NAME_TEXT_LEN];

	if (job != NULL && job[0] != '\0')
		of_job =
		    (uint32_t)hash_bytes(text, strlen(name_escape(job, text)), 0) >> CAP_JOB_SHIFT
			?: 1;
	return of_user << CAP_USER_SHIFT | of_job << CAP_JOB_SHIFT;
}
