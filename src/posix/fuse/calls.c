/* See calls.h. */
#include "posix/fuse/calls.h"

#include <fcntl.h>
#include <string.h>

#include "posix/fuse/request.h"

#define KIND(kind) (2 + (kind))
enum { UNKNOWN, UNCOUNTED };

static const uint8_t kinds[] = {
    [FUSE_INIT] = UNCOUNTED,
    [FUSE_DESTROY] = UNCOUNTED,
    [FUSE_INTERRUPT] = UNCOUNTED,
    [FUSE_FORGET] = UNCOUNTED,
    [FUSE_BATCH_FORGET] = UNCOUNTED,
    [FUSE_NOTIFY_REPLY] = UNCOUNTED,
    [FUSE_RELEASE] = UNCOUNTED,
    [FUSE_RELEASEDIR] = UNCOUNTED,
    [FUSE_LOOKUP] = KIND(CALL_LOOKUP),
    [FUSE_READLINK] = KIND(CALL_LOOKUP),
    [FUSE_GETATTR] = KIND(CALL_STAT),
    [FUSE_OPEN] = KIND(CALL_OPEN),
    [FUSE_OPENDIR] = KIND(CALL_OPEN),
    [FUSE_FLUSH] = KIND(CALL_CLOSE),
    [FUSE_READ] = KIND(CALL_READ),
    [FUSE_WRITE] = KIND(CALL_WRITE),
    [FUSE_FSYNC] = KIND(CALL_SYNC),
    [FUSE_FSYNCDIR] = KIND(CALL_SYNC),
    [FUSE_CREATE] = KIND(CALL_CREATE),
    [OPCODE_TMPFILE] = KIND(CALL_CREATE),
    [FUSE_MKNOD] = KIND(CALL_CREATE),
    [FUSE_MKDIR] = KIND(CALL_CREATE),
    [FUSE_SYMLINK] = KIND(CALL_CREATE),
    [FUSE_LINK] = KIND(CALL_CREATE),
    [FUSE_UNLINK] = KIND(CALL_REMOVE),
    [FUSE_RMDIR] = KIND(CALL_REMOVE),
    [FUSE_RENAME] = KIND(CALL_RENAME),
    [FUSE_RENAME2] = KIND(CALL_RENAME),
    [FUSE_READDIR] = KIND(CALL_LIST),
    [FUSE_READDIRPLUS] = KIND(CALL_LIST),
    [FUSE_SETATTR] = KIND(CALL_SETATTR),
    [FUSE_GETXATTR] = KIND(CALL_XATTR),
    [FUSE_SETXATTR] = KIND(CALL_XATTR),
    [FUSE_LISTXATTR] = KIND(CALL_XATTR),
    [FUSE_REMOVEXATTR] = KIND(CALL_XATTR),
    [FUSE_GETLK] = KIND(CALL_LOCK),
    [FUSE_SETLK] = KIND(CALL_LOCK),
    [FUSE_SETLKW] = KIND(CALL_LOCK),
    [FUSE_STATFS] = KIND(CALL_OTHER),
    [FUSE_LSEEK] = KIND(CALL_OTHER),
    [FUSE_FALLOCATE] = KIND(CALL_OTHER),
    [FUSE_COPY_FILE_RANGE] = KIND(CALL_OTHER),
    [FUSE_IOCTL] = KIND(CALL_OTHER),
};

bool
call_is_known(uint32_t opcode)
{
	return opcode < sizeof(kinds) && kinds[opcode] != UNKNOWN;
}

/* Without a locked instruction, because only one thread writes. */
static void
add(_Atomic uint64_t *count, uint64_t nr)
{
	atomic_store_explicit(count, atomic_load_explicit(count, memory_order_relaxed) + nr,
			      memory_order_relaxed);
}

/* Would write-behind gather it with others? */
static bool
is_small_write(const struct fuse_write_in *write)
{
	constexpr uint32_t small_bytes = 256 << 10;

	return write->size <= small_bytes && (write->flags & (O_DSYNC | O_DIRECT)) == 0 &&
	       (write->write_flags & FUSE_WRITE_CACHE) == 0;
}

void
call_count(struct call_counts *counts, const struct fuse_in_header *in,
	   const struct fuse_out_header *out, uint64_t ns, bool cached)
{
	const int kind = call_is_known(in->opcode) ? kinds[in->opcode] - KIND(0) : -1;

	if (kind < 0 ||
	    (in->opcode == FUSE_GETXATTR &&
	     usage_is_of_mount((const char *)(in + 1) + sizeof(struct fuse_getxattr_in))))
		return;
	add(&counts->of[kind].nr, 1);
	add(&counts->of[kind].ns, ns);
	add(&counts->of[kind].cached_nr, cached);
	if (kind == CALL_READ)
		add(&counts->of[kind].bytes, out->len - sizeof(*out));
	if (kind == CALL_WRITE && out->error == 0)
		add(&counts->of[kind].bytes, ((const struct fuse_write_in *)(in + 1))->size);
	if (kind == CALL_WRITE && is_small_write((const struct fuse_write_in *)(in + 1)))
		add(&counts->small_write_ns, ns);
}

void
calls_add(const struct call_counts *counts, struct dfuse_calls *sum)
{
	sum->small_write_ns += counts->small_write_ns;
	for (int kind = 0; kind < CALL_KIND_NR; kind++) {
		sum->of[kind].nr += counts->of[kind].nr;
		sum->of[kind].bytes += counts->of[kind].bytes;
		sum->of[kind].ns += counts->of[kind].ns;
		sum->of[kind].cached_nr += counts->of[kind].cached_nr;
	}
}
