/*
 * Choosing whether a mount is buffered, from its flags and from the environment.
 *
 * ROMIO's DAOS driver implements MPI_File_sync() as a barrier, so the environment variable must not
 * make its mounts buffered. It makes the same calls as IOR, often in the same process. What tells
 * them apart is the code on the stack: the driver has the names of its functions as strings, for
 * its messages, also when it is stripped or linked statically.
 */
#include <execinfo.h>
#include <link.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/dfs/entry/inode_table.h"
#include "client/dfs/stream/buffered.h"

enum { FRAME_MAX = 16 };

static const char romio_mark[] = "ADIOI_DAOS";

struct callers {
	void *frames[FRAME_MAX];
	int nr;
};

/* Do these bytes contain the mark? The sanitizers are off, because a segment has their gaps between
 * its variables, and other threads change those variables. */
__attribute__((no_sanitize("address", "thread"))) static bool
has_mark(const char *bytes, size_t len)
{
	for (size_t at = 0, same; at + sizeof(romio_mark) <= len; at++) {
		for (same = 0; romio_mark[same] != '\0' && bytes[at + same] == romio_mark[same];)
			same++;
		/* This file's own copy of the mark ends here. */
		if (romio_mark[same] == '\0' && bytes[at + same] == '_')
			return true;
	}
	return false;
}

static bool
is_caller(const struct dl_phdr_info *object, const struct callers *c)
{
	for (int i = 0; i < object->dlpi_phnum; i++) {
		const ElfW(Phdr) *seg = &object->dlpi_phdr[i];

		for (int k = 0; seg->p_type == PT_LOAD && k < c->nr; k++)
			if ((uintptr_t)c->frames[k] - object->dlpi_addr - seg->p_vaddr <
			    seg->p_memsz)
				return true;
	}
	return false;
}

static int
is_calling_romio(struct dl_phdr_info *object, size_t size, void *arg)
{
	for (int i = is_caller(object, arg) ? object->dlpi_phnum : 0; i-- > 0;) {
		const ElfW(Phdr) *seg = &object->dlpi_phdr[i];
		/* NOLINTNEXTLINE(performance-no-int-to-ptr) */
		const char *bytes = (const char *)(object->dlpi_addr + seg->p_vaddr);

		if (seg->p_type == PT_LOAD && (seg->p_flags & (PF_R | PF_X)) == PF_R &&
		    has_mark(bytes, seg->p_filesz))
			return 1;
	}
	return 0;
}

static bool
caller_may_be_romio(void)
{
	struct callers c;

	c.nr = backtrace(c.frames, FRAME_MAX);
	return c.nr < 3 || dl_iterate_phdr(is_calling_romio, &c) != 0;
}

int
buffering_choose(dfs_t *dfs, int flags)
{
	const char *value = secure_getenv(DFS_BUFFERED_ENV);
	uuid_t pool;

	dc_cont_uuids(dfs->coh, pool, dfs->cont);
	dfs->buffered = (flags & BUFFERING_FLAGS) == DFS_BUFFERED;
	if ((flags & BUFFERING_FLAGS) != 0)
		return (flags & BUFFERING_FLAGS) == BUFFERING_FLAGS ? EINVAL : 0;
	if (value == NULL || value[0] == '\0' || strcmp(value, "0") == 0 || caller_may_be_romio())
		return 0;
	dfs->buffered = strcmp(value, "1") == 0;
	if (!dfs->buffered)
		fputs("libdfs: " DFS_BUFFERED_ENV " has an unknown value; set it to 1 or 0\n",
		      stderr);
	return dfs->buffered ? 0 : EINVAL;
}
