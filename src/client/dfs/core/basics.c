/* Clocks, checks of arguments, and other small functions that need no state of a higher layer. */
#include <string.h>
#include <time.h>

#include <daos/common.h>

#include "base/time_units.h"
#include "client/dfs/core/superblock.h"

bool
file_settles(const struct dfs_entry *e)
{
	return class_is_ec(daos_obj_id2class(entry_array(e)));
}

bool
entry_is_measured(const struct dfs_entry *e)
{
	return S_ISDIR(e->mode) || (S_ISREG(e->mode) && (e->flags & E_SMALL) == 0);
}

int
dir_is_empty(daos_handle_t oh, daos_handle_t th, bool *ret_empty)
{
	daos_anchor_t anchor = {0};
	daos_key_desc_t kd;
	char buf[DFS_MAX_NAME + 1];
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	*ret_empty = true;
	while (*ret_empty && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = 1;

		d_iov_set(&iov, buf, sizeof(buf));
		rc = daos_obj_list_dkey(oh, th, &nr, &kd, &sgl, &anchor, NULL);
		if (rc == -DER_KEY2BIG)
			nr = 1;
		else if (rc != 0)
			return daos_der2errno(rc);
		*ret_empty = nr == 0;
	}
	return 0;
}

int
name_check(const char *name, size_t *ret_len)
{
	size_t len;

	if (name == NULL || name[0] == '\0' || strchr(name, '/') != NULL)
		return EINVAL;
	len = strlen(name);
	if (len > DFS_MAX_NAME)
		return ENAMETOOLONG;
	if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return EINVAL;
	if (ret_len != NULL)
		*ret_len = len;
	return 0;
}

uint32_t
name_slot(const struct dfs_inode *dir, const char *name)
{
	uint64_t hash = dir == NULL ? 0 : dir->oid.lo << 32 ^ dir->oid.hi;

	for (; *name != '\0'; name++)
		hash = (hash ^ (uint8_t)*name) * 0x100000001b3ULL;
	return (hash * 0x9e3779b97f4a7c15ULL >> 32) % DFS_NAME_SLOTS;
}

struct dfs_obj *
dir_or_root(dfs_t *dfs, dfs_obj_t *parent)
{
	return parent != NULL ? parent : dfs->root;
}

int
open_errno(int rc)
{
	return rc == -DER_NOSYS ? ENOTSUP : daos_der2errno(rc);
}

int
object_open(dfs_t *dfs, daos_obj_id_t oid, daos_handle_t *ret_oh)
{
	return open_errno(daos_obj_open(
	    dfs->coh, oid, dfs->amode == O_RDONLY ? DAOS_OO_RO : DAOS_OO_RW, ret_oh, NULL));
}

uint64_t
mono_ns(void)
{
	return dc_clock_ns(false);
}

uint64_t
slot_hash(daos_obj_id_t oid, const char *name)
{
	uint64_t hash = (oid.lo * 0xff51afd7ed558ccdULL ^ oid.hi) * 0x9e3779b97f4a7c15ULL;

	for (; *name != '\0'; name++)
		hash = (hash ^ (uint8_t)*name) * 0x100000001b3ULL;
	hash = (hash ^ hash >> 32) * 0x9e3779b97f4a7c15ULL;
	return hash ^ hash >> 32;
}

void
now(struct timespec *ts)
{
	uint64_t ns = dc_clock_ns(true);

	*ts = (struct timespec){.tv_sec = ns / SECOND_NS, .tv_nsec = ns % SECOND_NS};
}

struct timespec
ctime_next(const struct dfs_entry *e)
{
	struct timespec t;

	now(&t);
	return time_after(t, e->ctime) ? t : time_of_ns(ns_of_time(e->ctime) + 1);
}

int
writable(const dfs_t *dfs)
{
	if (dfs->amode != O_RDONLY)
		return 0;
	return dfs->epoch != 0 || dfs->layout < LAYOUT_VERSION ? EROFS : EPERM;
}
