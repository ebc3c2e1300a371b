/* The snapshots of a container as a mount knows them: their names, and their mounts in libdfs. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "posix/fuse/snapshots/internal.h"

#define DIR_ATTR         "dfuse-snapshot-dir"
#define DIR_NAME_DEFAULT ".snapshots"

static bool
is_file_name(const char *name)
{
	return name[0] != '\0' && strchr(name, '/') == NULL && strcmp(name, ".") != 0 &&
	       strcmp(name, "..") != 0;
}

/* The name is "" if the container wants no such directory. */
static int
dir_name_read(daos_handle_t coh, char name[DFS_MAX_NAME + 1], char *err, size_t err_len)
{
	const char *attr = DIR_ATTR;
	char text[DFS_MAX_NAME + 2] = "";
	void *buf = text;
	size_t size = sizeof(text) - 1;

	if (daos_cont_get_attr(coh, 1, &attr, &buf, &size, NULL) != 0 ||
	    strcasecmp(text, "on") == 0 || strcasecmp(text, "true") == 0) {
		snprintf(text, sizeof(text), DIR_NAME_DEFAULT);
	} else if (strcasecmp(text, "off") == 0 || strcasecmp(text, "false") == 0) {
		text[0] = '\0';
	} else if (strlen(text) > DFS_MAX_NAME || !is_file_name(text)) {
		snprintf(err, err_len,
			 "container attribute " DIR_ATTR
			 ": '%.40s' is neither off nor a file name of up to %d bytes",
			 text, DFS_MAX_NAME);
		return EINVAL;
	}
	memcpy(name, text, DFS_MAX_NAME + 1);
	return 0;
}

int
catalog_create(struct volume *vol, char *err, size_t err_len)
{
	struct catalog *c;
	int rc;

	if (vol->dfs == NULL || vol->dfs->epoch != 0)
		return 0;
	c = calloc(1, sizeof(*c));
	if (c == NULL)
		return ENOMEM;
	rc = dir_name_read(vol->coh, c->dir_name, err, err_len);
	if (rc != 0 || c->dir_name[0] == '\0') {
		free(c);
		return rc;
	}
	c->vol = vol;
	list_init(&c->mounts);
	for (uint32_t i = 0; i < SNAPDIR_BUCKET_NR; i++)
		list_init(&c->snapdirs[i]);
	vol->catalog = c;
	return 0;
}

void
catalog_destroy(struct catalog *c)
{
	if (c != NULL)
		free(c->snaps);
	free(c);
}

const char *
catalog_dir_name(const struct volume *vol)
{
	return vol->catalog != NULL ? vol->catalog->dir_name : "";
}

/* --- names --- */

/* A snapshot whose name no file could have is shown by its epoch. */
static int
catalog_refresh(struct catalog *c)
{
	uint64_t asked_ns = dfuse_now_ns();
	struct dfs_snapshot *snaps, *dropped;
	uint32_t nr;
	int rc = dfs_snapshots_list(c->vol->coh, &snaps, &nr);

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < nr; i++)
		if (!is_file_name(snaps[i].name))
			snprintf(snaps[i].name, sizeof(snaps[i].name), "0x%" PRIx64,
				 snaps[i].epoch);
	dropped = snaps;
	dfuse_lock(c->vol->d);
	if (asked_ns > c->listed_ns) {
		dropped = c->snaps;
		c->snaps = snaps;
		c->snap_nr = nr;
		c->listed_ns = asked_ns;
	}
	dfuse_unlock(c->vol->d);
	free(dropped);
	return 0;
}

int
catalog_list(struct catalog *c, struct dfs_snapshot **ret_snaps, uint32_t *ret_nr)
{
	int rc = catalog_refresh(c);

	if (rc != 0)
		return rc;
	dfuse_lock(c->vol->d);
	*ret_nr = c->snap_nr;
	*ret_snaps = calloc(c->snap_nr + 1, sizeof(**ret_snaps));
	if (*ret_snaps != NULL)
		memcpy(*ret_snaps, c->snaps, c->snap_nr * sizeof(**ret_snaps));
	dfuse_unlock(c->vol->d);
	return *ret_snaps != NULL ? 0 : ENOMEM;
}

/* 0 if there is none, or if the list is from before since_ns. */
static daos_epoch_t
epoch_known(struct catalog *c, const char *name, uint64_t since_ns)
{
	daos_epoch_t epoch = 0;

	dfuse_lock(c->vol->d);
	for (uint32_t i = 0; epoch == 0 && c->listed_ns >= since_ns && i < c->snap_nr; i++)
		if (name == NULL || strcmp(c->snaps[i].name, name) == 0)
			epoch = c->snaps[i].epoch;
	dfuse_unlock(c->vol->d);
	return epoch;
}

int
catalog_find(struct catalog *c, const char *name, daos_epoch_t *ret_epoch)
{
	uint64_t trusted_ns = c->vol->cache.dentry_dir > 0 ? SECOND_NS : 0;
	int rc = 0;

	*ret_epoch = epoch_known(c, name, dfuse_now_ns() - trusted_ns);
	if (*ret_epoch == 0 && (rc = catalog_refresh(c)) == 0)
		*ret_epoch = epoch_known(c, name, 0);
	return rc == 0 && *ret_epoch == 0 ? ENOENT : rc;
}

/* No two epochs have the same bits. diff and cmp do not read files of the same number. */
ino_t
snap_ino_bits(const struct catalog *c, daos_epoch_t epoch)
{
	return c->vol->ino_bits ^ epoch * 0x9e3779b97f4a7c15ULL;
}

/* --- mounts --- */

static struct snap_mount *
mount_find_locked(struct catalog *c, daos_epoch_t epoch)
{
	struct list *pos;

	list_for_each (pos, &c->mounts) {
		struct snap_mount *mount = list_entry(pos, struct snap_mount, link);

		if (mount->dfs->epoch == epoch) {
			mount->refs++;
			return mount;
		}
	}
	return NULL;
}

int
snap_mount_get(struct catalog *c, daos_epoch_t epoch, struct snap_mount **ret_mount)
{
	struct volume *vol = c->vol;
	struct snap_mount *fresh;
	int rc;

	dfuse_lock(vol->d);
	*ret_mount = mount_find_locked(c, epoch);
	dfuse_unlock(vol->d);
	if (*ret_mount != NULL)
		return 0;
	fresh = calloc(1, sizeof(*fresh));
	rc = fresh == NULL ? ENOMEM
			   : dfs_mount_snap(vol->poh, vol->coh, O_RDONLY, epoch, NULL, &fresh->dfs);
	if (rc != 0) {
		free(fresh);
		return rc;
	}
	dfs_serve(fresh->dfs);
	fresh->refs = 1;
	list_init(&fresh->link);
	dfuse_lock(vol->d);
	*ret_mount = mount_find_locked(c, epoch);
	if (*ret_mount == NULL) {
		*ret_mount = fresh;
		list_push_back(&c->mounts, &fresh->link);
	}
	dfuse_unlock(vol->d);
	if (*ret_mount != fresh)
		snap_mount_put(c, fresh);
	return 0;
}

void
snap_mount_put(struct catalog *c, struct snap_mount *mount)
{
	bool last;

	dfuse_lock(c->vol->d);
	last = --mount->refs == 0;
	if (last)
		list_del(&mount->link);
	dfuse_unlock(c->vol->d);
	if (last) {
		dfs_umount(mount->dfs);
		free(mount);
	}
}
