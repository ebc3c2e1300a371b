/* Features of the kernel that libfuse or the headers may not know. dfuse adds them to the answers.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/lib/delegation.h"
#include "posix/fuse/start/start.h"
#include "posix/fuse/takeover/takeover.h"

/* With this flag, FUSE_INIT has a second word of flags (Linux 5.17). Older headers lack both. */
#define INIT_EXT (1U << 30)
enum { OFFER_FLAGS2_IDX = 4, ANSWER_FLAGS2_IDX = 8 };

/* In flags2: files without a page cache may be mapped shared (Linux 6.6; libfuse 3.16 names it). */
#define DIRECT_IO_ALLOW_MMAP (1U << 4)

/* The same for FUSE_EXPIRE_ONLY (Linux 6.2). */
#define HAS_EXPIRE_ONLY (1U << 3)

/* The same for resending requests (Linux 6.9). */
#define HAS_RESEND (1U << 7)

/* The same for id-mapped mounts (Linux 6.12), which idmap.h explains. */
#define ALLOW_IDMAP (1U << 8)

/* In open_flags: direct writes within the size share the file's lock (Linux 6.2). */
#define PARALLEL_DIRECT_WRITES (1U << 6)

/* For tests, DAOS_TEST_KERNEL=6.5 hides what later kernels offer. */
static uint32_t
hidden_flags2(void)
{
	const char *version = getenv("DAOS_TEST_KERNEL");

	if (version == NULL || version[0] == '\0')
		return 0;
	return (strverscmp(version, "6.2") < 0 ? HAS_EXPIRE_ONLY : 0) |
	       (strverscmp(version, "6.6") < 0 ? DIRECT_IO_ALLOW_MMAP : 0) |
	       (strverscmp(version, "6.9") < 0 ? HAS_RESEND : 0) |
	       (strverscmp(version, "6.12") < 0 ? ALLOW_IDMAP : 0);
}

/* With FUSE_HANDLE_KILLPRIV_V2, ftruncate() asks for no capabilities after a write through the
 * cache. If dfuse sees no caller, nothing else identifies it (pages/failed_write.c). A passed mount
 * has such writes only if it cannot map direct files. */
static bool
needs_capability_queries(const struct dfuse *d)
{
	if (mountpoint_descriptor(d->conf.mountpoint) >= 0)
		return !d->direct_maps;
	return !d->sees_callers && d->async_direct;
}

void
init_amend(struct dfuse *d, const struct fuse_in_header *in, struct fuse_init_out *out)
{
	const struct fuse_init_in *offer = (const struct fuse_init_in *)(in + 1);
	uint32_t flags2 =
	    (offer->flags & INIT_EXT) != 0 ? ((const uint32_t *)offer)[OFFER_FLAGS2_IDX] : 0;
	uint32_t wanted2 = DIRECT_IO_ALLOW_MMAP;

	flags2 &= ~hidden_flags2();
	state_get()->resends = (flags2 & HAS_RESEND) != 0;
	memmove(&state_get()->init, in, MIN(in->len, sizeof(struct short_request)));
	d->direct_maps = (flags2 & DIRECT_IO_ALLOW_MMAP) != 0;
	d->async_direct = offer->minor >= 42; /* Linux 6.14 */
	d->kills_suid =
	    (offer->flags & FUSE_HANDLE_KILLPRIV_V2) != 0 && !needs_capability_queries(d);
	d->waits_for_pages = offer->minor >= 44 && hidden_flags2() == 0; /* Linux 6.16 */
	d->expires_names = (flags2 & HAS_EXPIRE_ONLY) != 0;
	d->may_map_ids = (flags2 & ALLOW_IDMAP) != 0 && is_supervised() && d->sees_callers;
	if (d->may_map_ids)
		wanted2 |= ALLOW_IDMAP;
	/* libfuse stops at 1 MiB. The kernel lowers this to fs.fuse.max_pages_limit. A buffer that
	 * is not aligned has one page more, and each buffer of a writev() takes a page. */
	out->max_write = DFUSE_WRITE_MAX;
	out->max_pages = MAX(DFUSE_WRITE_MAX / getpagesize() + 1, IL_APPEND_PAGES);
	out->flags |= offer->flags & FUSE_PARALLEL_DIROPS; /* before 3.17, libfuse drops it */
	if (d->kills_suid)
		out->flags |= FUSE_HANDLE_KILLPRIV_V2;
	if ((flags2 & wanted2) != 0) {
		out->flags |= INIT_EXT;
		((uint32_t *)out)[ANSWER_FLAGS2_IDX] |= flags2 & wanted2;
	}
}

/*
 * Not every libfuse knows the flag. A kernel that maps direct files can deadlock with it: mmap()
 * holds the lock of the address space while it waits for parallel writes, and the write of another
 * thread needs that lock for its buffer (fuse_file_cached_io_open).
 */
void
open_amend(const struct dfuse *d, const struct iovec *body)
{
	struct fuse_open_out *out =
	    (struct fuse_open_out *)((char *)body->iov_base + body->iov_len) - 1;

	if ((out->open_flags & FOPEN_DIRECT_IO) != 0 && has_parallel_writes(d))
		out->open_flags |= PARALLEL_DIRECT_WRITES;
}
