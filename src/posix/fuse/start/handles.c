/*
 * Saved handles. One dfuse writes its pool, container and DFS handles to a file, and others mount
 * with them, so that a job of many nodes connects once. The file gives access, so only its owner
 * may read it. It holds a magic number, and each handle after its length.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/cont/adopt.h"
#include "client/dfs/mount/resume.h"
#include "posix/fuse/volume.h"

enum { POOL, CONT, DFS, HANDLE_NR, HANDLE_BYTES_MAX = 16 << 20 };

[[gnu::nonstring]] static const char magic[8] = "dfuse-h1";

static int
handle_export(const struct volume *vol, int which, d_iov_t *global)
{
	if (which == DFS)
		return dfs_local2global(vol->dfs, global);
	return daos_der2errno(which == POOL ? daos_pool_local2global(vol->poh, global)
					    : daos_cont_local2global(vol->coh, global));
}

static int
handle_write(const struct volume *vol, int which, FILE *f)
{
	d_iov_t global = {0};
	int rc = handle_export(vol, which, &global);
	uint64_t len = global.iov_buf_len;

	if (rc != 0)
		return rc;
	d_iov_set(&global, calloc(1, len), len);
	rc = global.iov_buf == NULL ? ENOMEM : handle_export(vol, which, &global);
	if (rc == 0 &&
	    (fwrite(&len, sizeof(len), 1, f) != 1 || fwrite(global.iov_buf, len, 1, f) != 1))
		rc = errno;
	free(global.iov_buf);
	return rc;
}

int
handles_export(const struct volume *vol, FILE *f)
{
	int rc = 0;

	for (int which = 0; rc == 0 && which < HANDLE_NR; which++)
		rc = handle_write(vol, which, f);
	return rc;
}

/* The file appears whole, since other nodes may be waiting for it. */
int
handles_dump(const struct volume *vol, const char *path, char *err, size_t err_len)
{
	char temp[PATH_MAX];
	int rc =
	    snprintf(temp, sizeof(temp), "%s.XXXXXX", path) < (int)sizeof(temp) ? 0 : ENAMETOOLONG;
	int fd = rc == 0 ? mkostemp(temp, O_CLOEXEC) : -1;
	FILE *f = fd >= 0 ? fdopen(fd, "w") : NULL;

	if (rc == 0 && (f == NULL || fwrite(magic, sizeof(magic), 1, f) != 1))
		rc = errno != 0 ? errno : EIO;
	if (rc == 0)
		rc = handles_export(vol, f);
	if (f != NULL && fclose(f) != 0 && rc == 0)
		rc = errno;
	if (rc == 0 && rename(temp, path) != 0)
		rc = errno;
	if (rc != 0 && fd >= 0)
		unlink(temp);
	if (rc != 0)
		snprintf(err, err_len, "--dump-handles %s: %s", path, strerror(rc));
	return rc;
}

static int
pool_import(d_iov_t global, daos_handle_t *ret_poh)
{
	const int rc = daos_pool_global2local(global, ret_poh);

	return rc == -DER_DF_INCOMPT ? EPROTONOSUPPORT : daos_der2errno(rc);
}

static int
handle_read(struct volume *vol, int which, bool read_only, FILE *f)
{
	d_iov_t global;
	uint64_t len;
	int rc;

	if (fread(&len, sizeof(len), 1, f) != 1 || len == 0 || len > HANDLE_BYTES_MAX)
		return EINVAL;
	d_iov_set(&global, malloc(len), len);
	if (global.iov_buf == NULL)
		return ENOMEM;
	if (fread(global.iov_buf, len, 1, f) != 1)
		rc = EINVAL;
	else if (which == POOL)
		rc = pool_import(global, &vol->poh);
	else if (which == CONT)
		rc = daos_der2errno(daos_cont_global2local(vol->poh, global, &vol->coh));
	else if (vol == vol->d->home && vol->d->conf.role == ROLE_SUCCESSOR)
		rc = dfs_inherit(vol->poh, vol->coh, global, &vol->dfs);
	else /* flags of 0 mean "as exported" */
		rc = dfs_global2local(vol->poh, vol->coh, read_only ? O_RDONLY | DFS_BALANCED : 0,
				      global, &vol->dfs);
	free(global.iov_buf);
	return rc;
}

int
handles_import(struct volume *vol, bool read_only, FILE *f)
{
	int rc = 0;

	for (int which = 0; rc == 0 && which < HANDLE_NR; which++)
		rc = handle_read(vol, which, read_only, f);
	if (rc != 0)
		return rc;
	/* The engines would accept a closed handle until its capability expires. */
	return daos_der2errno(dc_cont_verify(vol->coh));
}

int
handles_read(struct volume *vol, const char *path, bool read_only, char *err, size_t err_len)
{
	FILE *f = fopen(path, "re");
	char head[sizeof(magic)];
	int rc = EINVAL;

	if (f == NULL) {
		rc = errno;
		snprintf(err, err_len, "--read-handles %s: %s", path, strerror(rc));
		return rc;
	}
	if (fread(head, sizeof(head), 1, f) == 1 && memcmp(head, magic, sizeof(magic)) == 0)
		rc = handles_import(vol, read_only, f);
	fclose(f);
	if (rc != 0)
		snprintf(err, err_len,
			 "--read-handles %s: %s; write it with --dump-handles of the same release, "
			 "and keep "
			 "that dfuse running",
			 path,
			 rc == EINVAL ? "it holds no open handles"

				      : strerror(rc));
	return rc;
}
