/*
 * The NVMe tier of an engine has a file POOL.TARGET.data for each shard. A directory is shown as a
 * device, whose state says whether it is there. What pools have on it is read from the names, so it
 * is true also while the engine is down.
 */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <uuid/uuid.h>

#include "server/control/storage/smd.h"
#include "server/control/storage/storage.h"

enum { UUID_TEXT = 36 };

/* "POOL.TARGET.data". */
static bool
shard_name(const char *name, char pool[UUID_TEXT + 1], uint32_t *ret_target)
{
	uuid_t uuid;
	char *end;

	if (strlen(name) < UUID_TEXT + 2 || name[UUID_TEXT] != '.' || name[UUID_TEXT + 1] < '0' ||
	    name[UUID_TEXT + 1] > '9')
		return false;
	memcpy(pool, name, UUID_TEXT);
	pool[UUID_TEXT] = '\0';
	*ret_target = (uint32_t)strtoul(name + UUID_TEXT + 1, &end, 10);
	/* The null uuid marks the scratch files of a benchmark. */
	return uuid_parse(pool, uuid) == 0 && !uuid_is_null(uuid) && strcmp(end, ".data") == 0;
}

static json_t *
pool_get(json_t *pools, const char *uuid, int64_t rank)
{
	json_t *o;
	size_t i;

	json_array_foreach (pools, i, o) {
		if (strcmp(json_string_value(json_object_get(o, "uuid")), uuid) == 0 &&
		    json_integer_value(json_object_get(o, "rank")) == rank)
			return o;
	}
	o = json_pack("{s:s,s:[],s:[],s:I}", "uuid", uuid, "tgt_ids", "blobs", "rank",
		      (json_int_t)rank);
	json_array_append_new(pools, o);
	return o;
}

struct listing {
	const char *name;
	int64_t rank;
	json_t *pools;
};

static int
shard_add(const char *name, uint64_t size, void *arg)
{
	const struct listing *l = arg;
	char uuid[UUID_TEXT + 1], path[PATH_MAX];
	json_t *pool, *targets;
	struct stat st;
	uint32_t target;
	size_t at = 0;

	if (!shard_name(name, uuid, &target))
		return 0;
	snprintf(path, sizeof(path), "%s/%s", l->name, name);
	pool = pool_get(l->pools, uuid, l->rank);
	targets = json_object_get(pool, "tgt_ids");
	while (at < json_array_size(targets) &&
	       json_integer_value(json_array_get(targets, at)) < target)
		at++;
	json_array_insert_new(targets, at, json_integer(target));
	json_array_insert_new(json_object_get(pool, "blobs"), at,
			      json_integer(stat(path, &st) == 0 ? (json_int_t)st.st_ino : 0));
	return 0;
}

json_t *
smd_device(const struct conf_engine *e, const struct smd_device *d, json_t *pools)
{
	struct dev_dir *dir = d->state == NULL ? storage_bulk_open(d->name) : NULL;
	struct listing l = {d->name, d->rank, pools};
	json_t *targets = json_array();
	uint64_t total = 0, avail = 0;
	const char *state = d->state != NULL ? d->state : "UNPLUGGED";

	if (dir != NULL && dir->ops->space(dir, &avail, &total) == 0) {
		state = "NORMAL";
		dir->ops->list(dir, shard_add, &l);
	}
	dev_dir_close(dir);
	for (uint32_t t = 0; !d->is_new && t < *e->targets; t++)
		if (dev_roles_for(&e->roles, d->place, t) != 0)
			json_array_append_new(targets, json_integer(t));
	return json_pack("{s:s,s:o,s:I,s:I,s:I,s:s,s:b,s:I,s:{s:s,s:s,s:s}}", "uuid", d->uuid,
			 "tgt_ids", targets, "rank", (json_int_t)d->rank, "total_bytes",
			 (json_int_t)total, "avail_bytes", (json_int_t)avail, "roles",
			 dev_role_names(e->roles.of[d->place]), "has_sys_xs", 0,
			 "ctrlr_namespace_id", (json_int_t)0, "ctrlr", "pci_addr", d->name,
			 "dev_state", state, "led_state", "NA");
}
