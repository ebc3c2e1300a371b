/*
 * Bytes of a block device that holds a dev_dir. Little-endian; "v" is a varint, "str" a length and
 * bytes (base/codec.h). Space is counted in units of BLOCK_UNIT_BYTES from the start of the device.
 *
 *	device:	unit 0 and unit 1 hold the label, each a whole copy | the files' units
 *	label:	magic 8 | version 4 | crc32c 4 | seq 8 | body length 4 | body | trailer
 *	body:	set 16 | v units of the device | v file_nr, and for each file:
 *		name str | v size in bytes | v extent_nr, (v first unit, v units) each
 *	trailer: used units 8 | crc32c 4
 *
 * In version 2, unit 0 begins with a signature for blkid, and its copy of the label follows at
 * BLOCK_SIGNATURE_BYTES. The signature is the superblock of an external journal of ext4, without a
 * UUID or a size, and with the name BLOCK_SIGNATURE_LABEL. Every blkid knows that type, and nothing
 * mounts or activates it. A device keeps the version with which it was formatted.
 *
 * The first checksum covers everything behind it up to the end of the body. The second covers the
 * first one and all that lies between them. Files are in name order. The upper half of seq is the
 *generation.
 *
 * No file has ever had a unit at or above "used units". Release 750b0af9 neither reads nor writes
 * the trailer; without a valid one, all units count as used.
 */
#ifndef STORE_DEV_BLOCK_FORMAT_H
#define STORE_DEV_BLOCK_FORMAT_H

#define BLOCK_MAGIC 0x314b4c42534f4144ull /* "DAOSBLK1" */

#define BLOCK_SIGNATURE_TYPE  "jbd"
#define BLOCK_SIGNATURE_LABEL "daos_engine"

enum {
	BLOCK_VERSION = 2,
	BLOCK_VERSION_UNSIGNED = 1,
	BLOCK_SIGNATURE_BYTES = 4096,
	BLOCK_UNIT_BYTES = 1 << 20,
	BLOCK_LABEL_UNITS = 2,
	BLOCK_CRC_AT = 12,
	BLOCK_CRC_FROM = 16, /* first byte covered */
	BLOCK_HEAD_BYTES = 28,
	BLOCK_TRAILER_BYTES = 12,
	BLOCK_GENERATION_SHIFT = 32,
};

#endif
