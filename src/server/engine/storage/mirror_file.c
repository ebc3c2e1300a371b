/*
 * Reads and writes the file of a mirror on a drive (mirror_file.h). It also gathers the small files
 * of an engine's directory into a mirror, and writes them back from one. The mirror's file has two
 * slots, which are written in turn, so that one is always whole.
 */
#include "server/engine/storage/mirror_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/coding/crc.h"
#include "base/err.h"
#include "runtime/xs.h"
#include "server/engine/storage/superblock.h"
#include "store/crypt/crypt.h"
#include "store/dev/roles.h"

enum {
	SLOT_LEAST = 512 << 10, /* the superblock and the key ring have 128 KiB each */
	/* A slot for the service's state gets 1/SERVICE_SLOT_PART of the drive, up to
	 * SERVICE_SLOT_MOST. That state grows, also after pools have taken all free space. */
	SERVICE_SLOT_MOST = 288 << 20,
	SERVICE_SLOT_PART = 16384, /* of the drive */
	IO_BYTES = 1 << 20,
};

static const struct {
	const char *name, *temp;
	const char *files[7];
} kinds[MIRROR_KIND_NR] = {
    [MIRROR_ENGINE] = {DEV_MIRROR_PREFIX "engine",
		       DEV_MIRROR_PREFIX "engine.new",
		       {SET_FILE, ROLES_FILE, MARKS_FILE, VMD_FILE, KEYRING_FILE, SB_DEV_NAME}},
    [MIRROR_SERVICE] = {DEV_MIRROR_PREFIX "service",
			DEV_MIRROR_PREFIX "service.new",
			/* A new copy makes news obsolete, so it is read after them. */
			{STAMPS_FILE, NEWS_FILE, COPY_FILE}},
};

/* --- the directory --- */

static bool
is_zero(const uint8_t *buf, size_t len)
{
	return buf[0] == 0 && memcmp(buf, buf + 1, len - 1) == 0;
}

static Rec__MirrorPiece *
piece_add(struct arena *a, Rec__Mirror *msg)
{
	Rec__MirrorPiece **all = arena_alloc(a, (msg->n_pieces + 1) * sizeof(Rec__MirrorPiece *));
	Rec__MirrorPiece *piece = all != NULL ? arena_alloc(a, sizeof(*piece)) : NULL;

	if (piece == NULL)
		return NULL;
	for (size_t i = 0; i < msg->n_pieces; i++)
		all[i] = msg->pieces[i];
	rec__mirror_piece__init(piece);
	all[msg->n_pieces++] = piece;
	msg->pieces = all;
	return piece;
}

/* Blocks of zeros are left out of small files, because most blocks of the superblock and the key
 * ring are zero. Large files are taken whole. */
int
mirror_add(struct arena *a, const char *name, uint8_t *buf, size_t len, Rec__Mirror *msg)
{
	Rec__MirrorPiece *piece = NULL;

	for (size_t off = 0; off < len; off += DEV_BLOCK) {
		size_t bytes = MIN(len - off, DEV_BLOCK);

		if (off > 0 && len <= SLOT_LEAST && is_zero(buf + off, bytes)) {
			piece = NULL;
			continue;
		}
		if (piece == NULL) {
			piece = piece_add(a, msg);
			if (piece == NULL)
				return -DER_NOMEM;
			piece->name = (char *)name;
			piece->file_bytes = len;
			piece->offset = off;
			piece->data.data = buf + off;
		}
		piece->data.len += bytes;
	}
	return 0;
}

/* Add one file of the directory to the mirror. The engine writes with direct I/O, so this avoids
 * the page cache too. */
static int
file_gather(struct arena *a, int dir, const char *name, Rec__Mirror *msg)
{
	CLEANUP(close_fdp)
	int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
	struct stat st;
	uint8_t *buf;

	if (fd < 0 || fstat(fd, &st) != 0)
		return errno == ENOENT ? 0 : err_from_errno(errno);
	if (st.st_size > SEALED_MAX)
		return -DER_OVERFLOW;
	if (st.st_size % DEV_BLOCK == 0)
		(void)fcntl(fd, F_SETFL, O_DIRECT);
	buf = arena_alloc(a, st.st_size + DEV_BLOCK);
	if (buf == NULL)
		return -DER_NOMEM;
	buf += -(uintptr_t)buf % DEV_BLOCK;
	if (pread(fd, buf, st.st_size, 0) != st.st_size)
		return -DER_IO;
	return mirror_add(a, name, buf, st.st_size, msg);
}

int
mirror_gather(struct arena *a, const char *path, enum mirror_kind kind, Rec__Mirror *msg)
{
	CLEANUP(close_fdp)
	int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int rc = dir < 0 ? err_from_errno(errno) : 0;

	for (const char *const *name = kinds[kind].files; rc == 0 && *name != NULL; name++)
		if (mirror_piece(msg, *name) == NULL)
			rc = file_gather(a, dir, *name, msg);
	if (rc == 0 && faccessat(dir, SB_DEV_NAME, F_OK, 0) != 0)
		rc = -DER_NONEXIST;
	return rc;
}

const Rec__MirrorPiece *
mirror_piece(const Rec__Mirror *msg, const char *name)
{
	for (size_t i = 0; i < msg->n_pieces; i++)
		if (strcmp(msg->pieces[i]->name, name) == 0)
			return msg->pieces[i];
	return NULL;
}

uint32_t
mirror_crc(const Rec__Mirror *msg, const char *name, bool others)
{
	uint32_t crc = 0;

	for (size_t i = 0; i < msg->n_pieces; i++)
		if ((strcmp(msg->pieces[i]->name, name) != 0) == others)
			crc = crc32c(crc, msg->pieces[i]->data.data, msg->pieces[i]->data.len);
	return crc;
}

int
mirror_join(const Rec__Mirror *msg, const char *name, uint8_t *buf, uint64_t bytes)
{
	for (size_t i = 0; i < msg->n_pieces; i++) {
		const Rec__MirrorPiece *piece = msg->pieces[i];

		if (strcmp(piece->name, name) != 0 || piece->data.len == 0)
			continue;
		if (piece->offset > bytes || piece->data.len > bytes - piece->offset)
			return -DER_CSUM;
		memcpy(buf + piece->offset, piece->data.data, piece->data.len);
	}
	return 0;
}

static int
file_scatter(int dir, const char *name, uint64_t bytes, const Rec__Mirror *msg)
{
	static const char temp[] = ".restoring";
	CLEANUP(freep)
	uint8_t *buf = bytes <= SEALED_MAX ? mem_calloc(1, bytes + 1) : NULL;
	CLEANUP(close_fdp)
	int fd = -1;

	if (buf == NULL)
		return bytes <= SEALED_MAX ? -DER_NOMEM : -DER_CSUM;
	if (mirror_join(msg, name, buf, bytes) != 0)
		return -DER_CSUM;
	errno = ENOSPC; /* for a short write */
	fd = openat(dir, temp, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0 || write(fd, buf, bytes) != (ssize_t)bytes || fsync(fd) != 0 ||
	    renameat(dir, temp, dir, name) != 0 || fsync(dir) != 0)
		return err_from_errno(errno);
	return 0;
}

int
mirror_scatter(const char *path, enum mirror_kind kind, const Rec__Mirror *msg)
{
	CLEANUP(close_fdp)
	int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int rc = dir < 0 ? err_from_errno(errno) : 0;

	for (const char *const *name = kinds[kind].files; rc == 0 && *name != NULL; name++) {
		const Rec__MirrorPiece *first = mirror_piece(msg, *name);

		if (first != NULL)
			rc = file_scatter(dir, *name, first->file_bytes, msg);
		else if (unlinkat(dir, *name, 0) != 0 && errno != ENOENT)
			rc = err_from_errno(errno);
	}
	return rc;
}

/* --- reading a drive --- */

static uint64_t
slot_bytes(const struct dev *dev)
{
	return dev->size_bytes / 2 / DEV_BLOCK * DEV_BLOCK;
}

static int co_fn
slot_read(struct arena *a, struct dev *dev, uint32_t slot, Rec__Mirror **ret_msg)
{
	uint64_t at = slot * slot_bytes(dev), len;
	uint8_t *buf = dev_buf_alloc(DEV_BLOCK);
	int rc = buf != NULL ? dev_read(dev, at, buf, DEV_BLOCK) : -DER_NOMEM;

	len = rc == 0 ? sealed_len(buf) : 0;
	free(buf);
	if (len == 0 || len > slot_bytes(dev))
		return rc != 0 ? rc : -DER_CSUM;
	len = roundup(len, DEV_BLOCK);
	buf = dev_buf_alloc(len);
	if (buf == NULL)
		return -DER_NOMEM;
	for (uint64_t off = 0; rc == 0 && off < len; off += IO_BYTES)
		rc = dev_read(dev, at + off, buf + off, MIN(len - off, IO_BYTES));
	if (rc == 0)
		rc = unseal(a, buf, len, &rec__mirror__descriptor, (void *)ret_msg);
	free(buf);
	return rc == 0 && (*ret_msg)->uuid.len != sizeof(uuid_t) ? -DER_CSUM : rc;
}

int co_fn
mirror_read(struct arena *a, struct dev_dir *drive, enum mirror_kind kind, Rec__Mirror **ret_msg,
	    uint32_t *slot)
{
	CLEANUP(dev_closep)
	struct dev *dev = NULL;
	Rec__Mirror *msgs[2] = {NULL, NULL};
	int rcs[2], best, rc = drive->ops->open(drive, co_xs(), kinds[kind].name, true, &dev);

	*slot = 0;
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < 2; i++) {
		rcs[i] = slot_read(a, dev, i, &msgs[i]);
		if (rcs[i] == -DER_NOMEM || rcs[i] == -DER_DF_INCOMPT)
			return rcs[i];
	}
	best = rcs[1] == 0 && (rcs[0] != 0 || msgs[1]->seq > msgs[0]->seq);
	*slot = !best;
	if (rcs[best] == 0)
		*ret_msg = msgs[best];
	return rcs[best];
}

/* --- writing a drive --- */

static int co_fn
slot_write(struct dev *dev, uint32_t slot, const struct blob *sealed, uint64_t len)
{
	size_t size = MIN(len, IO_BYTES);
	uint8_t *buf = dev_buf_alloc(size);
	int rc = buf != NULL ? 0 : -DER_NOMEM;

	for (uint64_t off = 0; rc == 0 && off < len; off += size) {
		size_t used = off < sealed->len ? MIN(sealed->len - off, size) : 0;

		if (used > 0)
			memcpy(buf, sealed->data + off, used);
		memset(buf + used, 0, size - used);
		rc = dev_write(dev, slot * slot_bytes(dev) + off, buf, MIN(len - off, size),
			       DEV_WRITE_SYNC);
	}
	free(buf);
	return rc;
}

static int co_fn
slots_write(struct dev *dev, struct mirror_write *w, bool both)
{
	uint64_t len = roundup(w->sealed->len, DEV_BLOCK);
	int rc = 0;

	if (both && w->kind == MIRROR_ENGINE)
		len = slot_bytes(dev);
	for (int i = 0; rc == 0 && i <= both; i++) {
		rc = slot_write(dev, w->slot, w->sealed, len);
		w->slot ^= rc == 0;
	}
	return rc;
}

/* Choose the size of a new mirror file, or 0 if it does not fit. It leaves the space of the pools
 * free, whose files may not exist yet on a drive that has just been replaced. */
static uint64_t co_fn
size_choose(struct dev_dir *drive, const struct mirror_write *w)
{
	uint64_t least = roundup(w->sealed->len, SLOT_LEAST), wanted = least, room, total;

	if (drive->ops->space(drive, &room, &total) != 0)
		return 2 * least;
	room = MIN(room, total - MIN(total, w->pool_bytes));
	if (room < 2 * least)
		return 0;
	if (w->kind == MIRROR_SERVICE)
		wanted = MAX(2 * w->sealed->len, MIN(total / SERVICE_SLOT_PART, SERVICE_SLOT_MOST));
	return 2 * MAX(least, MIN(wanted, room / 4) / SLOT_LEAST * SLOT_LEAST);
}

/* Create the mirror's file. A new file may hold anything, so it gets its name only when both slots
 * are written. */
static int co_fn
create(struct dev_dir *drive, struct mirror_write *w)
{
	const char *temp = kinds[w->kind].temp;
	struct mirror_write first = *w;
	struct dev *dev = NULL;
	uint64_t size;
	int rc = drive->ops->unlink(drive, temp);

	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	size = size_choose(drive, w);
	rc = size > 0 ? drive->ops->create(drive, co_xs(), temp, size, false, &dev) : -DER_NOSPACE;
	if (rc != 0)
		return rc;
	rc = slots_write(dev, &first, true);
	dev_close(dev);
	return rc != 0 ? rc : drive->ops->rename(drive, temp, kinds[w->kind].name);
}

int co_fn
mirror_write(struct dev_dir *drive, struct mirror_write *w)
{
	struct dev *dev = NULL;
	int rc = drive->ops->open(drive, co_xs(), kinds[w->kind].name, false, &dev);
	bool fits = rc == 0 && w->sealed->len <= slot_bytes(dev);

	if (rc != 0 && rc != -DER_NONEXIST && rc != -DER_DF_INVAL)
		return rc;
	if (fits)
		rc = slots_write(dev, w, w->both);
	dev_close(dev);
	return fits ? rc : create(drive, w);
}
