/*
 * Expands the address of an Intel Volume Management Device (VMD) in bdev_list into the drives
 * behind it, and records those drives at a format (vmd.h).
 */
#include "server/control/storage/vmd.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "toolkit/cmdline/json_fields.h"
#include "server/control/storage/disks.h"
#include "server/control/storage/storage_internal.h"
#include "server/engine/storage/mirror_file.h"

static json_t *
recorded_behind(const struct conf_engine *e, const char *address)
{
	json_t *names = json_array();
	char line[PATH_MAX];
	FILE *f;

	if (e->scm_dir == NULL || !storage_formatted(e->scm_dir))
		return names;
	snprintf(line, sizeof(line), "%s/" VMD_FILE, e->scm_dir);
	f = fopen(line, "re");
	while (f != NULL && fgets(line, sizeof(line), f) != NULL)
		if (disks_is_behind_vmd(line, address))
			json_array_append_new(names, json_stringn(line, strcspn(line, "\n")));
	if (f != NULL)
		(void)fclose(f);
	return names;
}

/* Return the drives that the format recorded behind a VMD, or without a record those that are
 * present. A new drive in another slot replaces a recorded one that is gone. */
static json_t *
drives_behind(const struct conf_engine *e, const char *address)
{
	json_auto_t *present = disks_behind_vmd("/sys", address);
	json_auto_t *recorded = recorded_behind(e, address);

	for (size_t i = 0; i < json_array_size(recorded); i++)
		for (size_t k = 0; k < json_array_size(present); k++)
			if (!json_array_has(present, json_array_get(recorded, i)) &&
			    !json_array_has(recorded, json_array_get(present, k)))
				json_array_set(recorded, i, json_array_get(present, k));
	return json_incref(json_array_size(recorded) > 0 ? recorded : present);
}

int
vmd_expand(struct conf_file *file, struct conf_engine *e, const struct conf_storage *tier,
	   char *names[VMD_LIST_MAX])
{
	int nr = 0;

	for (unsigned i = 0; i < tier->bdev_list_count && nr < VMD_LIST_MAX; i++) {
		char path[PATH_MAX];
		json_auto_t *drives = NULL;

		if (!disks_path("/sys", tier->bdev_list[i], path)) {
			e->has_vmd = true;
			drives = drives_behind(e, tier->bdev_list[i]);
		}
		if (json_array_size(drives) == 0)
			names[nr++] = tier->bdev_list[i];
		for (size_t k = 0; k < json_array_size(drives) && nr < VMD_LIST_MAX; k++) {
			names[nr] = (char *)conf_printf(
			    file, "%s", json_string_value(json_array_get(drives, k)));
			if (names[nr++] == NULL)
				return -DER_NOMEM;
		}
	}
	return nr;
}

int
vmd_store(const struct conf_engine *e, char err[CONF_ERR_LEN])
{
	CLEANUP(close_fdp)
	int dir = -1, fd = -1;
	bool ok;

	if (!e->has_vmd)
		return 0;
	dir = open(e->scm_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (dir >= 0)
		fd = openat(dir, VMD_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	ok = fd >= 0;
	for (unsigned i = 0; ok && i < e->bulk_nr; i++)
		ok = dprintf(fd, "%s\n", (const char *)e->bulk[i].name) > 0;
	if (!ok || fsync(fd) != 0 || fsync(dir) != 0)
		return refuse(err, -DER_IO, "%.200s/" VMD_FILE ": %s", e->scm_dir, strerror(errno));
	return 0;
}
