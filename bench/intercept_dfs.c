/* intercept_io.c through libdfs. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <daos.h>
#include <daos_fs.h>

#include "intercept_io.h"

const char way_usage[] = "intercept_dfs NAME POOL CONTAINER";

static char **args;
static dfs_t *dfs;
static dfs_obj_t *dir, *data;

static dfs_obj_t *
created(dfs_obj_t *parent, const char *name, mode_t mode)
{
	dfs_obj_t *obj = NULL;

	check(dfs_open(dfs, parent, name, mode, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &obj),
	      "dfs_open");
	return obj;
}

bool
way_init(int argc, char **argv)
{
	args = argv;
	return argc == 3;
}

void
way_open(void)
{
	check(dfs_init(), "dfs_init");
	check(dfs_connect(args[1], NULL, args[2], O_RDWR, NULL, &dfs), "dfs_connect");
	dir = created(NULL, args[0], S_IFDIR | 0755);
	data = created(dir, "data", S_IFREG | 0644);
}

void
way_transfer(bool write, void *buf, uint64_t len, uint64_t off)
{
	daos_size_t done = len;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, buf, len);
	check(write ? dfs_write(dfs, data, &sgl, off, NULL)
		    : dfs_read(dfs, data, &sgl, off, &done, NULL),
	      "transfer");
	check(done == len ? 0 : EIO, "short transfer");
}

void
way_create(const char *name)
{
	check(dfs_release(created(dir, name, S_IFREG | 0644)), "dfs_release");
}

void
way_stat(const char *name)
{
	struct stat st;

	check(dfs_stat(dfs, dir, name, &st), "dfs_stat");
}

void
way_unlink(const char *name)
{
	check(dfs_remove(dfs, dir, name, false, NULL), "dfs_remove");
}

void
way_fini(void)
{
	if (dfs == NULL)
		return;
	dfs_release(data);
	dfs_release(dir);
	dfs_disconnect(dfs);
	dfs_fini();
}
