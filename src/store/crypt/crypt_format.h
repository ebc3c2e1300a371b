/*
 * Bytes of encrypted storage. Numbers are little-endian. HKDF(key, salt, info) is that of RFC 5869
 * with SHA-256.
 *
 * An envelope holds bytes under a master key. A backup of the management service is one.
 *
 *	envelope:	magic 8 | version 4 | crc32c 4 | key id 4 | length 4 | salt 32
 *			| ciphertext of that length | tag 16
 *
 * The checksum covers everything behind it, and tells damage from a wrong key. The key id is the
 * first 4 bytes of HKDF(master key, no salt, "daos key id"). The cipher is AES-256-GCM. Its key and
 * its nonce are the first 32 and the next 12 bytes of HKDF(master key, salt, "daos envelope"). The
 * salt is random. The associated data is the head from the key id to the end of the salt.
 *
 * The file engine.keys has two slots of KEYRING_SLOT_BYTES. Each is an envelope followed by zeros.
 * Of those that open, the one with the higher seq counts.
 *
 *	contents:	seq 8 | engine's key 32 | pool_nr 4 | (uuid 16, pool's key 32) each
 *
 * Every other file is encrypted with AES-256-XTS, and keeps its size. A data unit is a block of
 * 4,096 bytes, and its tweak is the block's number in the file, as 16 bytes. A sector of 512 bytes
 * that is all zeros on the device stands for zeros. The 64 bytes of a file's key are
 * HKDF(key, no salt, "daos file " + stem):
 *
 *	name				key		stem
 *	[lost.]POOL.N.KIND[.*]		the pool's	POOL.N.KIND
 *	any other, such as ms.meta	the engine's	the name up to its first dot
 */
#ifndef STORE_CRYPT_FORMAT_H
#define STORE_CRYPT_FORMAT_H

#define ENVELOPE_MAGIC 0x31564e45534f4144ull /* "DAOSENV1" */

#define INFO_KEY_ID   "daos key id"
#define INFO_ENVELOPE "daos envelope"
#define INFO_FILE     "daos file "

enum {
	ENVELOPE_VERSION = 1,
	ENVELOPE_CRC_AT = 12,
	ENVELOPE_CRC_FROM = 16, /* first byte covered, and of the associated data */
	ENVELOPE_SALT_BYTES = 32,
	ENVELOPE_HEAD_BYTES = 56,
	ENVELOPE_NONCE_BYTES = 12,
	ENVELOPE_TAG_BYTES = 16,
	KEYRING_SLOT_BYTES = 64 * 1024,
	KEYRING_POOL_MAX = 1280,
	FILE_KEY_BYTES = 64,
};

#endif
