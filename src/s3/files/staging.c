/*
 * Receives the data of new objects, and then gives it its name in one step. Meanwhile, large data
 * is in a staging area, which is a hidden directory of the user.
 *
 * A file cannot move between project directories, so each of those has its own area. The area of
 * the root lists the others.
 */
#include <inttypes.h>

#include "s3/files/files.h"
#include "toolkit/s3_wire/digest.h"

enum { AREA_NAME_BYTES = 32 };

static int
area_create_in(const struct bucket *b, dfs_t *dfs, dfs_obj_t *top, const char *name)
{
	CLEANUP(obj_releasep)
	dfs_obj_t *area = NULL;
	daos_obj_id_t wide = {0};
	int rc = daos_der2errno(daos_obj_generate_oid(b->coh, &wide, DAOS_OT_MULTI_HASHED,
						      OC_UNKNOWN, DAOS_OCH_SHD_MAX, 0));

	if (rc == 0)
		rc = dfs_open(dfs, top, name, S_IFDIR | 0700, O_RDWR | O_CREAT | O_EXCL,
			      daos_obj_id2class(wide), 0, NULL, &area);
	if (rc == 0)
		dfs_removexattr(dfs, area, ACL_DEFAULT);
	return rc == EEXIST ? 0 : rc;
}

/* Create the user's area through a second mount that overrides the permissions. Most users may
 * write only somewhere below the top directory, where the area has to be. */
static int
area_create_for_user(const struct bucket *b, dfs_obj_t *top, const char *name)
{
	struct dfs_identity who = b->user->ids;
	CLEANUP(freep)
	void *handle = NULL;
	dfs_obj_t *same = NULL;
	d_iov_t iov = {0};
	dfs_t *dfs;
	int rc = dfs_obj_local2global(b->dfs, top, &iov);

	if (rc == 0)
		rc = dfs_mount_as_made(b->poh, b->coh, O_RDWR, &dfs);
	if (rc != 0)
		return rc;
	who.overrides = true;
	dfs_act_as(dfs, &who);
	handle = must(malloc(iov.iov_buf_len));
	d_iov_set(&iov, handle, iov.iov_buf_len);
	rc = dfs_obj_local2global(b->dfs, top, &iov);
	if (rc == 0)
		rc = dfs_obj_global2local(dfs, O_RDWR, iov, &same);
	if (rc == 0)
		rc = area_create_in(b, dfs, same, name);
	obj_releasep(&same);
	dfs_umount(dfs);
	return rc;
}

static int
area_create(struct bucket *b, dfs_obj_t *top, const char *name)
{
	int rc = area_create_in(b, b->dfs, top, name);

	return rc == EACCES && b->user != NULL ? area_create_for_user(b, top, name) : rc;
}

/* Open the user's area in the directory `top`, and create it if asked. EXDEV: the user has no area
 * of their own there, and cannot create one. */
static int
area_in(struct bucket *b, dfs_obj_t *top, bool create, dfs_obj_t **ret_area)
{
	const uid_t uid = b->user != NULL ? b->user->ids.uid : geteuid();
	char name[AREA_NAME_BYTES];
	struct stat st;
	int rc;

	snprintf(name, sizeof(name), STAGING_PREFIX "%u", uid);
	rc = dir_open(b, top, name, ret_area);
	if (rc == ENOENT && create && (rc = area_create(b, top, name)) == 0)
		rc = dir_open(b, top, name, ret_area);
	if (rc != 0)
		return rc == EACCES || rc == ENOTDIR ? EXDEV : rc;
	/* The area must belong to the user, because another owner could change what is uploaded. */
	dfs_stat_known(*ret_area, &st);
	if (st.st_uid == uid)
		return 0;
	obj_releasep(ret_area);
	return EXDEV;
}

bool
area_may_exist(struct bucket *b, uid_t uid)
{
	CLEANUP(obj_releasep)
	dfs_obj_t *area = NULL;
	char name[AREA_NAME_BYTES];

	snprintf(name, sizeof(name), STAGING_PREFIX "%u", uid);
	return dir_open(b, b->root, name, &area) != ENOENT;
}

static int
area_register(struct bucket *b, const char *key, size_t top_len)
{
	CLEANUP(obj_releasep)
	dfs_obj_t *root_area = NULL;
	CLEANUP(object_fini)
	struct object known = {0};
	CLEANUP(pairs_fini)
	struct pairs fields = {0};
	char name[DIGEST_TEXT_MAX + 2] = "a.";
	int rc = area_in(b, b->root, true, &root_area);

	sha256_hex(key, top_len, name + 2);
	if (rc != 0 || (rc = record_get(b, root_area, name, false, &known)) != ENOENT)
		return rc;
	pairs_addf(&fields, "key", "%.*s", (int)top_len, key);
	return record_put(b, root_area, name, &fields, false);
}

int
area_open(struct bucket *b, const char *key, bool create, dfs_obj_t **ret_area,
	  dfs_obj_info_t *ret_info)
{
	CLEANUP(obj_releasep)
	dfs_obj_t *dir = NULL, *top = NULL;
	CLEANUP(freep)
	char *names = must(strdup(key));
	char *rest = names, *name = strsep(&rest, "/");
	size_t top_len = 0;
	int rc = dfs_dup(b->dfs, b->root, O_PATH, &dir);

	for (; rc == 0 && rest != NULL; name = strsep(&rest, "/")) {
		dfs_obj_t *below;

		rc = dir_open(b, dir, name, &below);
		if (rc != 0)
			break;
		if (project_of_obj(b->dfs, below) != project_of_obj(b->dfs, dir)) {
			obj_releasep(&top);
			top_len = rest - names;
			rc = dfs_dup(b->dfs, below, O_PATH, &top);
		}
		obj_releasep(&dir);
		dir = below;
	}
	if (rc == ENOENT || (rc == ENOTDIR && !create))
		rc = 0;
	if (rc == 0 && create) /* a user who cannot store the key may not stage data */
		rc = dfs_permits(dir, W_OK | X_OK, false);
	if (rc == 0 && ret_info != NULL)
		rc = dfs_obj_get_info(b->dfs, dir, ret_info);
	if (rc == 0 && create && top != NULL)
		rc = area_register(b, key, top_len);
	return rc != 0 ? rc : area_in(b, top != NULL ? top : b->root, create, ret_area);
}

struct visit {
	struct bucket *bucket;
	dfs_obj_t *root_area;
	int (*fn)(dfs_obj_t *area, void *arg);
	void *arg;
};

static int
area_visit(const char *name, mode_t mode, void *arg)
{
	const struct visit *v = arg;
	CLEANUP(obj_releasep)
	dfs_obj_t *area = NULL;
	CLEANUP(object_fini)
	struct object record = {0};
	int rc;

	if (!starts_with(name, "a."))
		return 0;
	rc = record_get(v->bucket, v->root_area, name, false, &record);
	if (rc == 0)
		rc = area_open(v->bucket, or_empty(pairs_get(&record.meta, "key")), false, &area,
			       NULL);
	if (rc == 0 &&
	    project_of_obj(v->bucket->dfs, area) != project_of_obj(v->bucket->dfs, v->root_area))
		return v->fn(area, v->arg);
	return rc == ENOENT || rc == EXDEV || rc == EACCES || rc == LINKED ? 0 : rc;
}

int
areas_each(struct bucket *b, int (*fn)(dfs_obj_t *area, void *arg), void *arg)
{
	CLEANUP(obj_releasep)
	dfs_obj_t *root_area = NULL;
	int rc = area_in(b, b->root, false, &root_area);

	if (rc != 0)
		return rc == ENOENT || rc == EXDEV ? 0 : rc;
	rc = fn(root_area, arg);
	if (rc == 0)
		rc = dir_each(b, root_area, area_visit, &(struct visit){b, root_area, fn, arg});
	return rc;
}

char *
unique_name(char name[UPLOAD_ID_LEN + 1])
{
	snprintf(name, UPLOAD_ID_LEN + 1, "%016" PRIx64 "%016" PRIx64, ns_of_time(wall_time()),
		 dc_random());
	return name;
}

int
staged_create(struct bucket *b, dfs_obj_t *dir, const char *name, const dfs_obj_info_t *info,
	      dfs_obj_t **ret_file)
{
	return dfs_open(b->dfs, dir, name, S_IFREG | 0600, O_RDWR | O_CREAT | O_EXCL,
			info->doi_file_oclass_id, info->doi_chunk_size, NULL, ret_file);
}

/* --- sinks, which take the data of one new object --- */

static int
sink_stage(struct sink *s)
{
	dfs_obj_info_t info;
	int rc = area_open(s->bucket, s->key, true, &s->dir, &info);

	s->name[0] = 't';
	s->name[1] = '.';
	unique_name(s->name + 2);
	if (rc == 0)
		rc = staged_create(s->bucket, s->dir, s->name, &info, &s->file);
	s->temporary = rc == 0;
	return rc;
}

static int
file_write(struct sink *s, const void *data, size_t len, uint64_t off)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc = s->file == NULL ? sink_stage(s) : 0;

	d_iov_set(&iov, (void *)data, len);
	return rc != 0 || len == 0 ? rc : dfs_write(s->bucket->dfs, s->file, &sgl, off, NULL);
}

int
sink_write(struct sink *s, const void *data, size_t len, bool last)
{
	int rc = 0;

	if (s->file != NULL || !last || len > DFS_WHOLE_MAX)
		rc = file_write(s, data, len, s->off + s->size);
	else if (len > 0)
		s->small = memcpy(must(malloc(len)), data, len);
	s->size += len;
	return rc;
}

int
sink_publish(struct sink *s, dfs_obj_t *dir, const char *name, const struct pairs *meta,
	     struct timespec time, const daos_obj_id_t *replaces)
{
	CLEANUP(text_fini)
	struct text attr = {0};
	struct dfs_whole_new file = {
	    .what = {.mode = S_IFREG | 0666, .owner.umask = s->bucket->gw->conf.umask},
	    .time = time,
	    .attr_name = META_ATTR,
	    .size = s->size,
	    .data = s->small,
	    .replaces = replaces};
	int rc;

	text_str(&attr, "v=1&");
	pairs_encode(meta, &attr);
	file.attr = attr.s;
	if (s->dir == NULL) {
		rc = dfs_whole_put(s->bucket->dfs, dir, name, &file);
		if (rc != ENOTSUP || s->key == NULL ||
		    (rc = file_write(s, s->small, s->size, 0)) != 0)
			return rc;
	}
	obj_releasep(&s->file);
	file.staged_dir = s->dir;
	file.staged_name = s->name;
	rc = dfs_whole_put(s->bucket->dfs, dir, name, &file);
	if (rc == 0)
		s->temporary = false;
	return rc;
}

void
sink_fini(struct sink *s)
{
	obj_releasep(&s->file);
	if (s->temporary)
		dfs_remove(s->bucket->dfs, s->dir, s->name, false, NULL);
	obj_releasep(&s->dir);
	free(s->small);
}

int
record_put(struct bucket *b, dfs_obj_t *dir, const char *name, const struct pairs *fields,
	   bool exclusive)
{
	return sink_publish(&(struct sink){.bucket = b}, dir, name, fields, wall_time(),
			    exclusive ? &(daos_obj_id_t){0} : NULL);
}
