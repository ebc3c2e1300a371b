/*
 * The type that statfs() reports under libpil4dfs. ROMIO, the MPI-IO layer of MPICH and Open MPI,
 * chooses its DAOS driver by it. The ROMIO of MPICH 3.4 and 4.0 does so even if it was built
 * without that driver, and then cannot open the file. Such a caller gets the type of the mount
 * instead.
 *
 * ROMIO exports no symbol that tells, and may be linked statically. So this looks for two strings
 * in the constant data of the calling program or library.
 */
#include <link.h>
#include <string.h>

#include "posix/preload/standalone.h"

#define FUSE_TYPE   0x65735546
#define ROMIO_MARK  "ROMIO_FSTYPE_FORCE"
#define DRIVER_MARK "romio_daos_chunk_size"

/* The last caller of this thread, so that a loop of calls searches once. */
static THREAD_LOCAL const void *last_caller;
static THREAD_LOCAL bool last_lacks_driver;

static bool
object_maps(const struct dl_phdr_info *info, const void *address)
{
	for (const ElfW(Phdr) *p = info->dlpi_phdr; p < info->dlpi_phdr + info->dlpi_phnum; p++)
		if (p->p_type == PT_LOAD &&
		    (uintptr_t)address - (info->dlpi_addr + p->p_vaddr) < p->p_memsz)
			return true;
	return false;
}

static bool
object_says(const struct dl_phdr_info *info, const char *text)
{
	for (const ElfW(Phdr) *p = info->dlpi_phdr; p < info->dlpi_phdr + info->dlpi_phnum; p++)
		if (p->p_type == PT_LOAD && (p->p_flags & (PF_R | PF_W)) == PF_R &&
		    memmem((const void *)(info->dlpi_addr + p->p_vaddr), p->p_filesz, text,
			   strlen(text)) != NULL)
			return true;
	return false;
}

static int
object_judge(struct dl_phdr_info *info, size_t size, void *caller)
{
	if (!object_maps(info, caller))
		return 0;
	last_lacks_driver = object_says(info, ROMIO_MARK) && !object_says(info, DRIVER_MARK);
	return 1;
}

static void
caller_judge(void *caller)
{
	last_lacks_driver = false;
	dl_iterate_phdr(object_judge, caller);
	last_caller = caller;
}

long
fs_type_for(void *caller)
{
	if (caller != last_caller && !guard_run(caller_judge, caller))
		return DAOS_SUPER_MAGIC;
	return last_lacks_driver ? FUSE_TYPE : DAOS_SUPER_MAGIC;
}

/* It asks by a path, because a descriptor with O_PATH has no extended attributes. */
void
fs_type_of_mount(int fd, const char *path, struct statfs *buf, void *caller)
{
	int saved_errno = errno;
	char own[48];

	if (buf->f_type != FUSE_TYPE)
		return;
	if (path == NULL)
		snprintf(own, sizeof(own), "/proc/thread-self/fd/%d", fd);
	if (REAL(getxattr)(path != NULL ? path : own, IL_XATTR_MOUNT, NULL, 0) > 0)
		buf->f_type = fs_type_for(caller);
	errno = saved_errno;
}
