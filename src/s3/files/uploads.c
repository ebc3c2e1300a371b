/*
 * Multipart uploads. Servers cannot join files, so parts go to their probable place in one shared
 * file, which then becomes the object. README.md has the rules that make this safe.
 */
#include <inttypes.h>

#include "base/time_units.h"
#include "s3/files/files.h"

#define RECORD "upload"
#define STRIDE "stride"
#define SHARED "data"
#define SEALED "sealed"

enum { PART_NAME_BYTES = 16, TEMPORARY_EXPIRY_S = 6 * HOUR_S };

static char *
part_name(char kind, uint32_t number, char name[PART_NAME_BYTES])
{
	snprintf(name, PART_NAME_BYTES, "%c.%u", kind, number);
	return name;
}

static bool
id_is_valid(const char *id)
{
	uint8_t bytes[UPLOAD_ID_LEN / 2];

	return hex_decode(id, bytes, sizeof(bytes));
}

time_t
upload_began(const char *id)
{
	char digits[17];

	snprintf(digits, sizeof(digits), "%s", id);
	return (time_t)(strtoull(digits, NULL, 16) / SECOND_NS);
}

int
upload_create(struct bucket *b, const char *key, struct pairs *meta, char id[UPLOAD_ID_LEN + 1])
{
	CLEANUP(upload_fini)
	struct upload u = {.bucket = b};
	CLEANUP(obj_releasep)
	dfs_obj_t *shared = NULL;
	dfs_obj_info_t info;
	int rc = area_open(b, key, true, &u.area, &info);

	snprintf(u.name, sizeof(u.name), "u.%s", unique_name(id));
	pairs_add(meta, "key", key);
	if (rc == 0)
		rc = dfs_open(b->dfs, u.area, u.name, S_IFDIR | 0700, O_RDWR | O_CREAT | O_EXCL,
			      OC_UNKNOWN, 0, NULL, &u.dir);
	if (rc != 0)
		return rc;
	rc = staged_create(b, u.dir, SHARED, &info, &shared);
	obj_releasep(&shared);
	if (rc == 0)
		rc = record_put(b, u.dir, RECORD, meta, true);
	if (rc != 0)
		upload_remove(&u);
	return rc;
}

/* The caller has set the bucket and the area. */
static int
upload_open_in_area(struct upload *u, const char *key, const char *id)
{
	int rc;

	snprintf(u->name, sizeof(u->name), "u.%s", id);
	rc = id_is_valid(id) ? dir_open(u->bucket, u->area, u->name, &u->dir) : ENOENT;
	if (rc == 0)
		rc = record_get(u->bucket, u->dir, RECORD, false, &u->record);
	if (rc == 0 && !equal(pairs_get(&u->record.meta, "key"), key))
		rc = ENOENT;
	return rc;
}

int
upload_open(struct bucket *b, const char *key, const char *id, struct upload *u)
{
	int rc = id_is_valid(id) ? area_open(b, key, false, &u->area, NULL) : ENOENT;

	u->bucket = b;
	return rc != 0 ? rc : upload_open_in_area(u, key, id);
}

static int
name_collect(const char *name, mode_t mode, void *names)
{
	pairs_add(names, name, "");
	return 0;
}

struct removal {
	struct upload *upload;
	struct pairs names;
};

static int
name_remove(void *arg, uint32_t i)
{
	struct removal *r = arg;
	int rc =
	    dfs_remove(r->upload->bucket->dfs, r->upload->dir, r->names.v[i].name, false, NULL);

	return rc == ENOENT ? 0 : rc;
}

/* The record goes first, so that an upload that has lost a part no longer exists. */
int
upload_remove(struct upload *u)
{
	struct removal r = {.upload = u};
	int rc = dfs_remove(u->bucket->dfs, u->dir, RECORD, false, NULL);

	if (rc == 0 || rc == ENOENT)
		rc = dir_each(u->bucket, u->dir, name_collect, &r.names);
	if (rc == 0)
		rc = in_parallel(r.names.nr, name_remove, &r);
	if (rc == 0)
		rc = dfs_remove(u->bucket->dfs, u->area, u->name, true, NULL);
	pairs_fini(&r.names);
	return rc == ENOENT ? 0 : rc;
}

void
upload_fini(struct upload *u)
{
	object_fini(&u->record);
	obj_releasep(&u->dir);
	obj_releasep(&u->area);
}

/* --- all uploads of a bucket --- */

struct search {
	struct bucket *bucket;
	const char *key, *id;
	bool found;
};

static int
abort_in_area(dfs_obj_t *area, void *arg)
{
	struct search *s = arg;
	CLEANUP(upload_fini)
	struct upload u = {.bucket = s->bucket};
	int rc = dfs_dup(s->bucket->dfs, area, O_PATH, &u.area);

	if (rc == 0)
		rc = upload_open_in_area(&u, s->key, s->id);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	s->found = true;
	return upload_remove(&u);
}

int
upload_abort(struct bucket *b, const char *key, const char *id)
{
	struct search s = {.bucket = b, .key = key, .id = id};
	CLEANUP(upload_fini)
	struct upload u = {0};
	int rc = upload_open(b, key, id, &u);

	if (rc != ENOENT)
		return rc != 0 ? rc : upload_remove(&u);
	rc = areas_each(b, abort_in_area, &s);
	return rc == 0 && !s.found ? ENOENT : rc;
}

struct survey {
	struct bucket *bucket;
	dfs_obj_t *area;
	name_fn_t fn;
	struct pairs *uploads;
};

static int
area_survey(dfs_obj_t *area, void *arg)
{
	struct survey *s = arg;

	s->area = area;
	return dir_each(s->bucket, area, s->fn, s);
}

static int
upload_collect(const char *name, mode_t mode, void *arg)
{
	const struct survey *s = arg;
	CLEANUP(upload_fini)
	struct upload u = {0};
	int rc;

	if (!starts_with(name, "u.") || !id_is_valid(name + 2))
		return 0;
	rc = dir_open(s->bucket, s->area, name, &u.dir);
	if (rc == 0)
		rc = record_get(s->bucket, u.dir, RECORD, false, &u.record);
	if (rc == 0)
		pairs_add(s->uploads, or_empty(pairs_get(&u.record.meta, "key")), name + 2);
	return rc == ENOENT ? 0 : rc;
}

int
uploads_list(struct bucket *b, struct pairs *uploads)
{
	struct survey s = {.bucket = b, .fn = upload_collect, .uploads = uploads};
	int rc = areas_each(b, area_survey, &s);

	pairs_sort(uploads);
	return rc;
}

/* Each part changes a name, and with it the mtime of the upload's directory. */
static int
name_expire(const char *name, mode_t mode, void *arg)
{
	const struct survey *s = arg;
	CLEANUP(upload_fini)
	struct upload u = {.bucket = s->bucket};
	time_t expiry_s = (time_t)s->bucket->gw->conf.upload_expiry_s;
	struct stat st;
	int rc;

	if (starts_with(name, "t."))
		expiry_s = min(expiry_s, TEMPORARY_EXPIRY_S);
	else if (!starts_with(name, "u."))
		return 0;
	rc = id_is_valid(name + 2) ? dfs_stat(s->bucket->dfs, s->area, name, &st) : ENOENT;
	if (rc != 0 || wall_time().tv_sec - st.st_mtime <= expiry_s)
		return rc == ENOENT ? 0 : rc;
	snprintf(u.name, sizeof(u.name), "%s", name);
	if (!S_ISDIR(mode))
		rc = dfs_remove(s->bucket->dfs, s->area, name, false, NULL);
	else if ((rc = dfs_dup(s->bucket->dfs, s->area, O_PATH, &u.area)) == 0 &&
		 (rc = dir_open(s->bucket, s->area, name, &u.dir)) == 0)
		rc = upload_remove(&u);
	return rc == ENOENT ? 0 : rc;
}

int
uploads_expire(struct bucket *b)
{
	return areas_each(b, area_survey, &(struct survey){.bucket = b, .fn = name_expire});
}

/* --- parts --- */

/* The distance between parts in the shared file, or 0. The first part that cannot be a short last
 * one sets it. */
static int
stride_get(struct upload *u, uint32_t number, uint64_t size, uint64_t *ret_stride)
{
	CLEANUP(pairs_fini)
	struct pairs fields = {0};
	CLEANUP(object_fini)
	struct object o = {0};
	int rc = record_get(u->bucket, u->dir, STRIDE, false, &o);

	*ret_stride = 0;
	if (rc == ENOENT && (number == 1 || size >= PART_BYTES_MIN)) {
		pairs_addf(&fields, "size", "%" PRIu64, size);
		rc = record_put(u->bucket, u->dir, STRIDE, &fields, true);
		if (rc == 0 || rc == ESTALE)
			rc = record_get(u->bucket, u->dir, STRIDE, false, &o);
	}
	if (rc == 0)
		decimal_parse(pairs_get(&o.meta, "size"), ret_stride);
	return rc == ENOENT ? 0 : rc;
}

int
part_begin(struct upload *u, uint32_t number, uint64_t size, struct sink *sink)
{
	char claim[PART_NAME_BYTES];
	uint64_t stride = 0;
	int rc = size == UINT64_MAX || size == 0 ? 0 : stride_get(u, number, size, &stride);

	if (rc != 0 || stride == 0 || size > stride)
		return rc;
	/* The claim comes before the lookup, and upload_seal() renames before it counts claims. */
	rc = record_put(u->bucket, u->dir, part_name('c', number, claim), &(struct pairs){0}, true);
	if (rc == 0)
		rc = dfs_lookup_rel(u->bucket->dfs, u->dir, SHARED, O_RDWR | O_NOFOLLOW,
				    &sink->file, NULL, NULL);
	if (rc == 0)
		sink->off = (number - 1) * stride;
	return rc == ESTALE || rc == ENOENT ? 0 : rc;
}

int
part_commit(struct upload *u, uint32_t number, struct sink *sink, struct pairs *meta)
{
	char name[PART_NAME_BYTES];

	part_name('p', number, name);
	pairs_addf(meta, "size", "%" PRIu64, sink->size);
	if (sink->file == NULL || sink->temporary)
		return sink_publish(sink, u->dir, name, meta, wall_time(), NULL);
	obj_releasep(&sink->file);
	pairs_addf(meta, "offset", "%" PRIu64, sink->off);
	return record_put(u->bucket, u->dir, name, meta, false);
}

static int
part_note(const char *name, mode_t mode, void *present)
{
	uint64_t number;

	if (starts_with(name, "p.") && decimal_parse(name + 2, &number) &&
	    number <= PART_NUMBER_MAX)
		((bool *)present)[number] = true;
	return 0;
}

int
parts_list(struct upload *u, bool *present)
{
	return dir_each(u->bucket, u->dir, part_note, present);
}

struct parts {
	struct upload *upload;
	struct part *v;
};

static int
part_get(void *arg, uint32_t i)
{
	const struct parts *all = arg;
	CLEANUP(object_fini)
	struct object o = {0};
	struct part *p = &all->v[i];
	char name[PART_NAME_BYTES];
	uint64_t off;
	int rc = record_get(all->upload->bucket, all->upload->dir, part_name('p', p->number, name),
			    false, &o);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	p->found = decimal_parse(pairs_get(&o.meta, "size"), &p->size);
	p->off = decimal_parse(pairs_get(&o.meta, "offset"), &off) ? (int64_t)off : -1;
	p->oid = o.whole.oid;
	p->mtime = o.whole.st.st_mtime;
	snprintf(p->etag, sizeof(p->etag), "%s", or_empty(pairs_get(&o.meta, "d.etag")));
	snprintf(p->checksum, sizeof(p->checksum), "%s",
		 or_empty(pairs_get(&o.meta, "d.checksum")));
	return 0;
}

int
parts_get(struct upload *u, struct part *parts, uint32_t nr)
{
	return in_parallel(nr, part_get, &(struct parts){u, parts});
}

static int
claim_count(const char *name, mode_t mode, void *nr)
{
	*(uint32_t *)nr += starts_with(name, "c.");
	return 0;
}

int
upload_seal(struct upload *u, const struct part *parts, uint32_t nr, struct sink *sink)
{
	uint32_t claim_nr = 0;
	uint64_t size = 0;
	int rc = dfs_move_exclusive(u->bucket->dfs, u->dir, SHARED, u->dir, SEALED);

	if (rc != 0 && rc != ENOENT)
		return rc;
	for (uint32_t i = 0; i < nr; size += parts[i++].size)
		if (parts[i].off != (int64_t)size)
			return 0;
	rc = dir_each(u->bucket, u->dir, claim_count, &claim_nr);
	if (rc != 0 || claim_nr != nr)
		return rc;
	sink->size = size;
	snprintf(sink->name, sizeof(sink->name), SEALED);
	return dfs_dup(u->bucket->dfs, u->dir, O_PATH, &sink->dir);
}

int
part_open(struct upload *u, const struct part *part, struct object *o)
{
	char name[PART_NAME_BYTES];
	int rc = record_get(u->bucket, u->dir,
			    part->off >= 0 ? SEALED : part_name('p', part->number, name), true, o);

	if (rc == 0 && !o->whole.readable)
		rc = EACCES;
	return rc == 0 && part->off < 0 && !same_oid(o->whole.oid, part->oid) ? ESTALE : rc;
}
