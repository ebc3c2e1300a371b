/* The file operations of the benchmark's load program (way.h), implemented with libdfs. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <daos.h>
#include <daos_fs.h>

#include "cli/daos/bench/load/phase.h"
#include "cli/daos/bench/load/way.h"

enum { LIST_NR = 128 };

const char way_usage[] = "POOL CONTAINER";

static char **args;
static dfs_t *dfs;
static _Thread_local dfs_obj_t *dir;

bool
way_init(int argc, char **argv)
{
	args = argv;
	return argc == 2;
}

void
way_enter(const char *name)
{
	if (dfs == NULL) {
		phase_check(dfs_init(), "dfs_init");
		phase_check(dfs_connect(args[0], NULL, args[1], O_RDWR, NULL, &dfs), "dfs_connect");
	} else if (dir != NULL) {
		dfs_release(dir);
	}
	phase_check(name[0] == '/' ? dfs_lookup(dfs, name, O_RDWR, &dir, NULL, NULL)
				   : dfs_open(dfs, NULL, name, S_IFDIR | 0755, O_RDWR | O_CREAT, 0,
					      0, NULL, &dir),
		    name);
}

union way_file
way_open(const char *name, int flags)
{
	union way_file file;

	phase_check(dfs_open(dfs, dir, name, S_IFREG | 0644, flags, 0, 0, NULL, &file.obj),
		    "dfs_open");
	return file;
}

void
way_transfer(union way_file file, bool write, void *buf, uint64_t len, uint64_t off)
{
	daos_size_t done = len;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, buf, len);
	phase_check(write ? dfs_write(dfs, file.obj, &sgl, off, NULL)
			  : dfs_read(dfs, file.obj, &sgl, off, &done, NULL),
		    "transfer");
	phase_check(done == len ? 0 : EIO, "short transfer");
}

void
way_sync(union way_file file)
{
	phase_check(dfs_sync(dfs), "dfs_sync");
}

void
way_close(union way_file file)
{
	phase_check(dfs_release(file.obj), "dfs_release");
}

void
way_stat(const char *name)
{
	struct stat st;

	phase_check(dfs_stat(dfs, dir, name, &st), "dfs_stat");
}

void
way_unlink(const char *name)
{
	phase_check(dfs_remove(dfs, dir, name, false, NULL), "dfs_remove");
}

void
way_rename(const char *name, const char *new_name)
{
	phase_check(dfs_move(dfs, dir, name, dir, new_name, NULL), "dfs_move");
}

uint64_t
way_list(void)
{
	static struct dirent names[LIST_NR];
	static struct stat stats[LIST_NR];
	daos_anchor_t anchor = {0};
	uint64_t total = 0;

	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = LIST_NR;

		phase_check(dfs_readdirplus(dfs, dir, &anchor, &nr, names, stats),
			    "dfs_readdirplus");
		total += nr;
	}
	return total;
}

void
way_fini(void)
{
	if (dfs == NULL)
		return;
	dfs_release(dir);
	dfs_disconnect(dfs);
	dfs_fini();
}
