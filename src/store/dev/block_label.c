/*
 * Reads, changes and writes the label of a block device, which lists its files and their extents
 * (block_label.h). It also finds free space for files.
 *
 * The device has two copies of the label. Both get every state, one after the other, so a torn
 * write leaves the other one and an acknowledged state survives the loss of either. The valid copy
 * with the higher sequence counts.
 */
#include "store/dev/block_label.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/codec.h"
#include "base/compare.h"
#include "base/coding/crc.h"
#include "base/mem.h"
#include "base/os/vmem.h"

static uint64_t
units_for(uint64_t bytes)
{
	return bytes / BLOCK_UNIT_BYTES + (bytes % BLOCK_UNIT_BYTES != 0);
}

/* Return where a copy of the label begins in its unit. */
static uint32_t
copy_at(const struct block_label *label, uint64_t unit)
{
	return unit == 0 && label->has_signature ? BLOCK_SIGNATURE_BYTES : 0;
}

/* --- files --- */

struct block_file *
block_label_find(const struct block_label *label, const char *name)
{
	for (uint32_t i = 0; i < label->file_nr; i++)
		if (strcmp(label->files[i].name, name) == 0)
			return &label->files[i];
	return NULL;
}

int
block_label_insert(struct block_label *label, const struct block_file *file)
{
	uint32_t i = label->file_nr;
	int rc = mem_grow(&label->files, NULL, &label->file_cap, i + 1, sizeof(*file));

	if (rc != 0)
		return rc;
	for (; i > 0 && strcmp(label->files[i - 1].name, file->name) > 0; i--)
		label->files[i] = label->files[i - 1];
	label->files[i] = *file;
	label->file_nr++;
	for (const struct block_extent *x = file->extents; x < file->extents + file->extent_nr; x++)
		if (x->start + x->nr > label->used_nr)
			label->used_nr = x->start + x->nr;
	return 0;
}

struct block_file
block_label_remove(struct block_label *label, struct block_file *file)
{
	struct block_file removed = *file;

	label->file_nr--;
	memmove(file, file + 1, (label->files + label->file_nr - file) * sizeof(*file));
	return removed;
}

void
block_label_fini(struct block_label *label)
{
	for (uint32_t i = 0; i < label->file_nr; i++)
		free(label->files[i].extents);
	free(label->files);
	*label = (struct block_label){.seq = 0};
}

/* --- space --- */

uint64_t
block_label_free_units(const struct block_label *label)
{
	uint64_t nr = label->unit_nr - BLOCK_LABEL_UNITS;

	for (uint32_t i = 0; i < label->file_nr; i++)
		nr -= units_for(label->files[i].size_bytes);
	return nr;
}

bool
block_label_covers(const struct block_label *label, uint64_t off, bool files)
{
	uint64_t unit = off / BLOCK_UNIT_BYTES;

	if (unit < BLOCK_LABEL_UNITS)
		return off % BLOCK_UNIT_BYTES >= copy_at(label, unit) &&
		       off % BLOCK_UNIT_BYTES - copy_at(label, unit) < label->copy_bytes[unit];
	return files && unit < label->used_nr;
}

int
block_label_gaps(const struct block_label *label, struct block_extent **ret_gaps, size_t *ret_nr)
{
	struct block_extent *all;
	uint64_t end = BLOCK_LABEL_UNITS;
	size_t nr = 1;

	for (uint32_t i = 0; i < label->file_nr; i++)
		nr += label->files[i].extent_nr;
	all = mem_calloc(nr, sizeof(*all));
	if (all == NULL)
		return -DER_NOMEM;
	all[0] = (struct block_extent){.start = label->unit_nr};
	for (uint32_t i = 0, k = 1; i < label->file_nr; k += label->files[i++].extent_nr)
		memcpy(all + k, label->files[i].extents, label->files[i].extent_nr * sizeof(*all));
	qsort(all, nr, sizeof(*all), compare_u64);
	for (size_t i = 0; i < nr; i++) {
		struct block_extent used = all[i];

		if (used.start < end) {
			free(all);
			return -DER_CSUM;
		}
		all[i] = (struct block_extent){.start = end, .nr = used.start - end};
		end = used.start + used.nr;
	}
	*ret_gaps = all;
	*ret_nr = nr;
	return 0;
}

/* The file gets the first free range that holds all of it. If there is none, it gets the free
 * ranges in order. */
int
block_label_allocate(const struct block_label *label, struct block_file *file)
{
	uint64_t left = units_for(file->size_bytes);
	struct block_extent *gaps;
	size_t nr, first = 0;
	int rc = left > block_label_free_units(label) ? -DER_NOSPACE
						      : block_label_gaps(label, &gaps, &nr);

	if (rc != 0)
		return rc;
	while (first < nr && gaps[first].nr < left)
		first++;
	file->extents = gaps;
	file->extent_nr = 0;
	for (size_t i = first < nr ? first : 0; left > 0; i++) {
		struct block_extent taken = {gaps[i].start, gaps[i].nr < left ? gaps[i].nr : left};

		if (taken.nr > 0)
			file->extents[file->extent_nr++] = taken;
		left -= taken.nr;
	}
	return 0;
}

/* Append as much of the extents as *left units allow. */
static void
extents_take(struct block_file *to, const struct block_file *from, uint64_t *left)
{
	for (uint32_t i = 0; i<from->extent_nr && * left> 0; i++) {
		struct block_extent x = from->extents[i];
		struct block_extent *last =
		    to->extent_nr > 0 ? &to->extents[to->extent_nr - 1] : NULL;

		x.nr = x.nr < *left ? x.nr : *left;
		*left -= x.nr;
		if (last != NULL && last->start + last->nr == x.start)
			last->nr += x.nr;
		else
			to->extents[to->extent_nr++] = x;
	}
}

int
block_label_resized(struct block_label *label, const struct block_file *file, uint64_t size,
		    struct block_file *ret_file)
{
	uint64_t has = units_for(file->size_bytes), left = units_for(size);
	struct block_file more = {.size_bytes = left > has ? (left - has) * BLOCK_UNIT_BYTES : 0};
	struct block_file f = *file;
	int rc = more.size_bytes > 0 ? block_label_allocate(label, &more) : 0;

	if (rc != 0)
		return rc;
	f.size_bytes = size;
	f.extent_nr = 0;
	f.extents = mem_calloc(file->extent_nr + more.extent_nr, sizeof(*f.extents));
	if (f.extents != NULL) {
		extents_take(&f, file, &left);
		extents_take(&f, &more, &left);
		*ret_file = f;
	}
	for (uint32_t i = 0; i < more.extent_nr; i++)
		if (more.extents[i].start + more.extents[i].nr > label->used_nr)
			label->used_nr = more.extents[i].start + more.extents[i].nr;
	free(more.extents);
	return f.extents != NULL ? 0 : -DER_NOMEM;
}

/* --- encoding --- */

static void
body_encode(const struct block_label *label, struct codec_wr *wr)
{
	codec_wr_uuid(wr, label->set);
	codec_wr_varint(wr, label->unit_nr);
	codec_wr_varint(wr, label->file_nr);
	for (const struct block_file *f = label->files; f < label->files + label->file_nr; f++) {
		codec_wr_str(wr, f->name);
		codec_wr_varint(wr, f->size_bytes);
		codec_wr_varint(wr, f->extent_nr);
		for (uint32_t i = 0; i < f->extent_nr; i++) {
			codec_wr_varint(wr, f->extents[i].start);
			codec_wr_varint(wr, f->extents[i].nr);
		}
	}
}

static int
file_decode(struct block_label *label, struct codec_rd *rd)
{
	struct block_file f = {.size_bytes = 0};
	uint64_t units = 0;
	int rc;

	codec_rd_str(rd, f.name, sizeof(f.name));
	f.size_bytes = codec_rd_varint_max(rd, label->unit_nr * BLOCK_UNIT_BYTES);
	f.extent_nr = codec_rd_varint_max(rd, BLOCK_UNIT_BYTES / 2);
	f.extents = mem_calloc(f.extent_nr + 1, sizeof(*f.extents));
	if (f.extents == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < f.extent_nr; i++) {
		f.extents[i].start = codec_rd_varint_max(rd, label->unit_nr);
		f.extents[i].nr = codec_rd_varint_max(rd, label->unit_nr - f.extents[i].start);
		units += f.extents[i].nr;
	}
	rc = rd->err != 0 || units != units_for(f.size_bytes) ? -DER_CSUM
							      : block_label_insert(label, &f);
	if (rc != 0)
		free(f.extents);
	return rc;
}

static int
body_decode(struct block_label *label, struct codec_rd *rd)
{
	CLEANUP(freep)
	struct block_extent *gaps = NULL;
	size_t nr;
	int rc = 0;

	codec_rd_uuid(rd, label->set);
	label->unit_nr = codec_rd_varint_max(rd, UINT64_MAX / BLOCK_UNIT_BYTES);
	nr = codec_rd_varint_max(rd, BLOCK_UNIT_BYTES);
	for (size_t i = 0; rc == 0 && i < nr; i++)
		rc = file_decode(label, rd);
	if (rc == 0 && codec_rd_end(rd) != 0)
		rc = -DER_CSUM;
	return rc != 0 ? rc : block_label_gaps(label, &gaps, &nr);
}

/* --- the two copies --- */

/* Read the trailer that begins at byte `at` of a copy, and set label->used_nr. Returns its length,
 * or 0 if it is not valid. */
static uint32_t
trailer_read(const uint8_t *buf, uint32_t at, struct block_label *label)
{
	struct codec_rd rd;

	if (at <= BLOCK_UNIT_BYTES - BLOCK_TRAILER_BYTES) {
		codec_rd_init(&rd, buf + at, BLOCK_TRAILER_BYTES);
		label->used_nr = codec_rd_u64(&rd);
		if (codec_rd_u32(&rd) == crc32c(0, buf + BLOCK_CRC_AT, at + 8 - BLOCK_CRC_AT) &&
		    label->used_nr >= BLOCK_LABEL_UNITS)
			return BLOCK_TRAILER_BYTES;
	}
	label->used_nr = label->unit_nr;
	return 0;
}

static bool
has_magic(const uint8_t *buf)
{
	struct codec_rd rd;

	codec_rd_init(&rd, buf, sizeof(uint64_t));
	return codec_rd_u64(&rd) == BLOCK_MAGIC;
}

static int
copy_read(int fd, int idx, uint8_t *buf, struct block_label *label, uint32_t *ret_bytes)
{
	ssize_t n = pread(fd, buf, BLOCK_UNIT_BYTES, (off_t)idx * BLOCK_UNIT_BYTES);
	uint32_t version, crc, len;
	struct codec_rd rd;
	int rc;

	if (n < 0)
		return -DER_IO;
	if (n == BLOCK_UNIT_BYTES && idx == 0 && !has_magic(buf))
		memmove(buf, buf + BLOCK_SIGNATURE_BYTES, BLOCK_UNIT_BYTES - BLOCK_SIGNATURE_BYTES);
	if (n != BLOCK_UNIT_BYTES || !has_magic(buf))
		return -DER_UNINIT;
	codec_rd_init(&rd, buf + sizeof(uint64_t), BLOCK_HEAD_BYTES - sizeof(uint64_t));
	version = codec_rd_u32(&rd);
	crc = codec_rd_u32(&rd);
	label->seq = codec_rd_u64(&rd);
	len = codec_rd_u32(&rd);
	if (len > BLOCK_UNIT_BYTES - BLOCK_HEAD_BYTES ||
	    crc32c(0, buf + BLOCK_CRC_FROM, BLOCK_HEAD_BYTES - BLOCK_CRC_FROM + len) != crc)
		return -DER_CSUM;
	if (version != BLOCK_VERSION && version != BLOCK_VERSION_UNSIGNED)
		return -DER_DF_INCOMPT;
	label->has_signature = version == BLOCK_VERSION;
	codec_rd_init(&rd, buf + BLOCK_HEAD_BYTES, len);
	rc = body_decode(label, &rd);
	len += BLOCK_HEAD_BYTES;
	if (rc == 0)
		*ret_bytes = len + trailer_read(buf, len, label);
	return rc;
}

int
block_label_read(int fd, struct block_label *ret_label, bool *ret_both)
{
	uint8_t *buf = vmem_map(BLOCK_UNIT_BYTES);
	struct block_label copies[2] = {{.seq = 0}, {.seq = 0}};
	uint32_t bytes[2] = {0};
	int rcs[2], best;

	if (buf == NULL)
		return -DER_NOMEM;
	for (int i = 0; i < 2; i++)
		rcs[i] = copy_read(fd, i, buf, &copies[i], &bytes[i]);
	vmem_unmap(buf, BLOCK_UNIT_BYTES);
	best = rcs[0] == -DER_UNINIT ||
	       (rcs[1] == 0 && (rcs[0] != 0 || copies[1].seq > copies[0].seq));
	*ret_both = rcs[0] == 0 && rcs[1] == 0 && copies[0].seq == copies[1].seq;
	block_label_fini(&copies[!best]);
	memcpy(copies[best].copy_bytes, bytes, sizeof(bytes));
	if (rcs[best] == 0)
		*ret_label = copies[best];
	else
		block_label_fini(&copies[best]);
	return rcs[best];
}

/* Fill in the fields of an ext4 superblock by which blkid knows a journal. */
static void
signature_encode(uint8_t *unit)
{
	enum {
		SUPERBLOCK_AT = 1024,
		MAGIC_AT = 0x38,
		INCOMPAT_AT = 0x60,
		NAME_AT = 0x78,
		JOURNAL_DEV = 8
	};
	uint8_t *superblock = unit + SUPERBLOCK_AT;

	superblock[MAGIC_AT] = 0x53;
	superblock[MAGIC_AT + 1] = 0xef;
	superblock[INCOMPAT_AT] = JOURNAL_DEV;
	memcpy(superblock + NAME_AT, BLOCK_SIGNATURE_LABEL, sizeof(BLOCK_SIGNATURE_LABEL));
}

int
block_label_write(int fd, struct block_label *label)
{
	uint8_t *unit = vmem_map(BLOCK_UNIT_BYTES), *buf;
	struct codec_wr head, body, trailer;
	ssize_t len;
	int rc;

	if (unit == NULL)
		return -DER_NOMEM;
	if (label->has_signature)
		signature_encode(unit);
	buf = unit + copy_at(label, 0);
	codec_wr_init_fixed(&body, buf + BLOCK_HEAD_BYTES,
			    BLOCK_UNIT_BYTES - copy_at(label, 0) - BLOCK_HEAD_BYTES -
				BLOCK_TRAILER_BYTES);
	body_encode(label, &body);
	rc = codec_wr_err(&body) != 0 ? -DER_NOSPACE : 0;
	codec_wr_init_fixed(&head, buf, BLOCK_HEAD_BYTES);
	codec_wr_u64(&head, BLOCK_MAGIC);
	codec_wr_u32(&head, label->has_signature ? BLOCK_VERSION : BLOCK_VERSION_UNSIGNED);
	codec_wr_u32(&head, 0);
	codec_wr_u64(&head, ++label->seq);
	codec_wr_u32(&head, (uint32_t)body.len);
	codec_wr_patch_u32(
	    &head, BLOCK_CRC_AT,
	    crc32c(0, buf + BLOCK_CRC_FROM, BLOCK_HEAD_BYTES - BLOCK_CRC_FROM + body.len));
	len = BLOCK_HEAD_BYTES + body.len;
	codec_wr_init_fixed(&trailer, buf + len, BLOCK_TRAILER_BYTES);
	codec_wr_u64(&trailer, label->used_nr);
	codec_wr_u32(&trailer, crc32c(0, buf + BLOCK_CRC_AT, len + 8 - BLOCK_CRC_AT));
	len = (len + BLOCK_TRAILER_BYTES + DEV_BLOCK - 1) / DEV_BLOCK * DEV_BLOCK;
	for (off_t i = 0; rc == 0 && i < 2; i++) {
		const ssize_t at = copy_at(label, i);

		if (pwrite(fd, buf - at, at + len, i * BLOCK_UNIT_BYTES) != at + len ||
		    fdatasync(fd) != 0)
			rc = -DER_IO;
	}
	vmem_unmap(unit, BLOCK_UNIT_BYTES);
	return rc;
}
