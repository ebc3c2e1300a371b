/*
 * Bytes of the superblock. Little-endian; "v" is a varint, "str" a length and bytes (base/codec.h).
 *
 *	device:	two slots of SB_SLOT_BYTES with the same body, slot seq % 2 written first
 *	slot:	magic 8 | version 4 | crc32c 4 | seq 8 | body length 4 | flags 4 | body
 *	body:	uuid 16 | system uuid 16 | system name str | rank 4 | target_nr 4 | epoch_ceiling 8
 *		| v pool_nr, (uuid 16, scm 8, nvme 8, data_thresh 4) each | v uri_nr, str each
 *		| features 8 (not in version 1)
 *		| with SB_HAS_MARKS: whole_to 8, recorded 8, changed 8 (with SB_HAS_CHANGED),
 *		  v mark_nr, (rank 4, mark 8) each,
 *		  and up to the end as many stamps as fit: (v pool index, v target, v stamp) each
 *
 * The checksum covers everything behind it up to the end of the body.
 */
#ifndef SERVER_SUPERBLOCK_FORMAT_H
#define SERVER_SUPERBLOCK_FORMAT_H

#define SB_MAGIC 0x31424e4745534f44ull /* "DOSEGNB1" */

/* Bits of the features that show which fields follow. Storage has both once it has joined. */
#define SB_HAS_MARKS   (1ull << 13)
#define SB_HAS_CHANGED (1ull << 17)

enum {
	SB_VERSION = 3,
	SB_UNCLOSED = 2, /* the version without the flag SB_CLOSED */
	SB_PLAIN = 1,    /* the version while the system has no features */
	SB_SLOT_BYTES = 64 * 1024,
	SB_HEAD_BYTES = 32,
	SB_CRC_FROM = 16, /* first byte covered */
};

enum sb_flags {
	SB_TWICE = 1, /* what was acknowledged is in both slots; earlier versions: in one of them */
	SB_CLOSED = 2, /*  an orderly stop wrote this, after all shards */
};

#endif
