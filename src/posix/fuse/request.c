/* The kinds of FUSE request. */
#include "posix/fuse/request.h"

#include <fcntl.h>
#include <linux/fs.h>

/* An opcode that is missing here counts as a change. dfuse itself answers COPY_FILE_RANGE with a
 * refusal, after which the kernel writes. */
static const uint8_t effects[] = {
    [FUSE_INIT] = CHANGES_NOTHING,
    [FUSE_DESTROY] = CHANGES_NOTHING,
    [FUSE_INTERRUPT] = CHANGES_NOTHING,
    [FUSE_FORGET] = CHANGES_NOTHING,
    [FUSE_BATCH_FORGET] = CHANGES_NOTHING,
    [FUSE_LOOKUP] = CHANGES_NOTHING, /* bypass/open.c has its own check */
    [FUSE_GETATTR] = CHANGES_NOTHING,
    [FUSE_ACCESS] = CHANGES_NOTHING,
    [FUSE_READLINK] = CHANGES_NOTHING,
    [FUSE_GETXATTR] = CHANGES_NOTHING,
    [FUSE_LISTXATTR] = CHANGES_NOTHING,
    [FUSE_STATFS] = CHANGES_NOTHING,
    [FUSE_READ] = CHANGES_NOTHING, /* mapping_write() has its own check */
    [FUSE_LSEEK] = CHANGES_NOTHING,
    [FUSE_POLL] = CHANGES_NOTHING,
    [FUSE_COPY_FILE_RANGE] = CHANGES_NOTHING,
    [FUSE_FLUSH] = CHANGES_NOTHING,
    [FUSE_FSYNC] = CHANGES_NOTHING,
    [FUSE_RELEASE] = CHANGES_NOTHING,
    [FUSE_GETLK] = CHANGES_NOTHING,
    [FUSE_SETLK] = CHANGES_NOTHING,
    [FUSE_SETLKW] = CHANGES_NOTHING,
    [FUSE_OPENDIR] = CHANGES_NOTHING,
    [FUSE_READDIR] = CHANGES_NOTHING,
    [FUSE_READDIRPLUS] = CHANGES_NOTHING,
    [FUSE_FSYNCDIR] = CHANGES_NOTHING,
    [FUSE_RELEASEDIR] = CHANGES_NOTHING,
    [FUSE_CREATE] = ADDS_NAME,
    [OPCODE_TMPFILE] = ADDS_NAME,
    [FUSE_MKNOD] = ADDS_NAME,
    [FUSE_MKDIR] = ADDS_NAME,
    [FUSE_SYMLINK] = ADDS_NAME,
    [FUSE_LINK] = ADDS_NAME,
    [FUSE_UNLINK] = REMOVES_NAME,
    [FUSE_RMDIR] = REMOVES_NAME,
    [FUSE_RENAME] = MOVES_NAME,
    [FUSE_RENAME2] = MOVES_NAME,
};

enum effect
request_effect(const struct fuse_in_header *in)
{
	const struct fuse_write_in *write = (const void *)(in + 1);
	const struct fuse_open_in *open = (const void *)(in + 1);
	const struct fuse_ioctl_in *control = (const void *)(in + 1);

	switch (in->opcode) {
	case FUSE_IOCTL: /* the others only ask, or hand a file to a library */
		return control->cmd == FS_IOC_SETFLAGS || control->cmd == FS_IOC_FSSETXATTR
			   ? CHANGES_NODE
			   : CHANGES_NOTHING;
	case FUSE_WRITE:
		return (write->write_flags & FUSE_WRITE_CACHE) != 0 ? CHANGES_PAGES : CHANGES_NODE;
	case FUSE_OPEN:
		return (open->flags & O_TRUNC) != 0 ? CHANGES_NODE : CHANGES_NOTHING;
	default:
		return in->opcode < sizeof(effects) ? effects[in->opcode] : CHANGES_NODE;
	}
}

const char *
request_old_name(const struct fuse_in_header *in)
{
	const size_t skip = in->opcode == FUSE_RENAME    ? sizeof(struct fuse_rename_in)
			    : in->opcode == FUSE_RENAME2 ? sizeof(struct fuse_rename2_in)
							 : 0;

	return (const char *)(in + 1) + skip;
}

static struct handle *
handle_at(uint64_t fh)
{
	return handle_of(&(struct fuse_file_info){.fh = fh});
}

struct handle *
request_handle(const struct fuse_in_header *in)
{
	const struct fuse_getattr_in *get = (const void *)(in + 1);
	const struct fuse_setattr_in *set = (const void *)(in + 1);

	switch (in->opcode) {
	case FUSE_READ:
	case FUSE_WRITE:
	case FUSE_FLUSH:
	case FUSE_FSYNC:
	case FUSE_FALLOCATE:
	case FUSE_LSEEK:
	case FUSE_GETLK:
	case FUSE_SETLK:
	case FUSE_SETLKW:
		return handle_at(*(const uint64_t *)(in + 1)); /* each of them begins with it */
	case FUSE_GETATTR:
		return (get->getattr_flags & FUSE_GETATTR_FH) != 0 ? handle_at(get->fh) : NULL;
	case FUSE_SETATTR:
		return (set->valid & FATTR_FH) != 0 ? handle_at(set->fh) : NULL;
	default:
		return NULL;
	}
}
