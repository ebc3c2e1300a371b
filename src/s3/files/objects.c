/*
 * Reads, stores and deletes objects. An object is a file with fields, such as its ETag and its
 * headers, in an extended attribute (README.md lists them).
 *
 * A program may change a file without knowing of those fields. So each field counts only while the
 * file is as it was when the field was stored, which a stamp of its size and time shows.
 */
#include <inttypes.h>

#include "s3/files/files.h"
#include "toolkit/s3_wire/digest.h"

#define EMPTY_MD5 "d41d8cd98f00b204e9800998ecf8427e"

enum { TRIES = 64, STAMP_BYTES = 64, AT_ONCE_BYTES = 256 << 10 };

static char *
stamp(uint64_t size, struct timespec time, char out[STAMP_BYTES])
{
	snprintf(out, STAMP_BYTES, "%" PRIu64 "-%lld.%ld", size, (long long)time.tv_sec,
		 time.tv_nsec);
	return out;
}

static daos_size_t
stamped_size(const char *attr, const struct dfs_entry *e)
{
	CLEANUP(pairs_fini)
	struct pairs meta = {0};
	const char *stored = pairs_parse(&meta, attr) ? or_empty(pairs_get(&meta, "stamp")) : "";
	const uint64_t size = strtoull(stored, NULL, 10);
	char text[STAMP_BYTES];

	return equal(stored, stamp(size, e->mtime, text)) &&
		       equal(stored, stamp(size, e->ctime, text))
		   ? size
		   : 0;
}

int
record_get(struct bucket *b, dfs_obj_t *dir, const char *name, bool with_data, struct object *o)
{
	const struct dfs_whole_ask ask = {.attr_name = META_ATTR,
					  .data_max = with_data ? AT_ONCE_BYTES : 0,
					  .size_of =
					      with_data || o->trusts_stamp ? stamped_size : NULL};
	int rc;

	object_fini(o);
	rc = dfs_whole_get(b->dfs, dir, name, &ask, &o->whole);
	if (rc != 0)
		return rc;
	if (!pairs_parse(&o->meta, or_empty(o->whole.attr)) ||
	    !equal(pairs_get(&o->meta, "v"), "1"))
		pairs_fini(&o->meta);
	o->size = S_ISREG(o->whole.st.st_mode) ? o->whole.st.st_size : 0;
	return 0;
}

/* Make an ETag for a file that has no valid stored one. It ends like that of a multipart upload, so
 * that no client takes it for an MD5. */
static void
etag_invent(struct object *o)
{
	char mtime[STAMP_BYTES], ctime[STAMP_BYTES], hash[DIGEST_TEXT_MAX];
	CLEANUP(text_fini)
	struct text t = {0};

	text_printf(&t, "%" PRIx64 ".%" PRIx64 " %s %s", o->whole.oid.hi, o->whole.oid.lo,
		    stamp(o->size, o->whole.st.st_mtim, mtime),
		    stamp(o->size, o->whole.st.st_ctim, ctime));
	snprintf(o->etag, sizeof(o->etag), "%.32s-1", sha256_hex(t.s, t.len, hash));
}

static void
fields_validate(struct object *o)
{
	const char *stored = pairs_get(&o->meta, "stamp"), *etag;
	char text[STAMP_BYTES];
	bool same_data = equal(stored, stamp(o->size, o->whole.st.st_mtim, text));
	/* A program can set the mtime back, but not the ctime. */
	bool untouched = same_data && equal(stored, stamp(o->size, o->whole.st.st_ctim, text));

	if (!same_data)
		pairs_drop(&o->meta, "h.");
	if (!untouched)
		pairs_drop(&o->meta, "d.");
	etag = or_empty(pairs_get(&o->meta, "d.etag"));
	if (*etag != '\0' && strspn(etag, "0123456789abcdef-") == strlen(etag))
		snprintf(o->etag, sizeof(o->etag), "%s", etag);
	else
		etag_invent(o);
}

int
object_get(struct bucket *b, const struct path *p, bool with_data, struct object *o)
{
	int rc = record_get(b, p->dir, p->name, with_data, o);
	mode_t mode = o->whole.st.st_mode;

	if (rc != 0)
		return rc;
	if (p->is_dir ? !S_ISDIR(mode) || !equal(pairs_get(&o->meta, "dir"), "object")
		      : !S_ISREG(mode))
		return ENOENT;
	if (p->is_dir)
		snprintf(o->etag, sizeof(o->etag), EMPTY_MD5);
	else
		fields_validate(o);
	return 0;
}

int
object_find(struct bucket *b, const char *key, bool with_data, struct object *o)
{
	CLEANUP(path_fini)
	struct path p;
	int rc = path_open(b, key, false, &p);

	if (rc == 0)
		rc = object_get(b, &p, with_data, o);
	if (rc == 0 && !o->whole.readable)
		rc = EACCES;
	return rc == ENOTDIR ? ENOENT : rc;
}

int
object_read(struct bucket *b, const struct object *o, void *buf, uint64_t off, size_t len)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;
	int rc;

	if (off > o->size || len > o->size - off)
		return ESTALE;
	if (len == 0)
		return 0;
	if (o->whole.data != NULL) {
		memcpy(buf, o->whole.data + off, len);
		return 0;
	}
	d_iov_set(&iov, buf, len);
	rc = dfs_read(b->dfs, o->whole.file, &sgl, off, &got, NULL);
	return rc == 0 && got != len ? ESTALE : rc;
}

int
object_check(struct bucket *b, const struct object *o)
{
	struct stat st;
	int rc;

	if (o->whole.file == NULL || o->whole.data != NULL)
		return 0;
	rc = dfs_ostat(b->dfs, o->whole.file, &st);
	if (rc == 0 && (st.st_size != o->whole.st.st_size ||
			ns_of_time(st.st_mtim) != ns_of_time(o->whole.st.st_mtim)))
		rc = ESTALE;
	return rc == ENOENT ? ESTALE : rc;
}

void
object_fini(struct object *o)
{
	dfs_whole_fini(&o->whole);
	pairs_fini(&o->meta);
}

/* --- changes --- */

static int
conditions_check(const struct conditions *c, const struct object *o)
{
	uint64_t size;
	time_t mtime;

	if ((c->match != NULL && !etag_matches(c->match, o->etag)) ||
	    (c->none_match != NULL && etag_matches(c->none_match, o->etag)) ||
	    (c->size != NULL && (!decimal_parse(c->size, &size) || size != o->size)) ||
	    (c->mtime != NULL && (!date_parse(c->mtime, &mtime) || mtime != o->whole.st.st_mtime)))
		return PRECONDITION;
	return 0;
}

/* Check a request's conditions against the object at that path. *ret_oid is the object for which
 * they hold, or zero if none exists. */
static int
conditions_meet(struct bucket *b, const struct path *p, const struct conditions *c,
		daos_obj_id_t *ret_oid)
{
	CLEANUP(object_fini)
	struct object o = {0};
	int rc = object_get(b, p, false, &o);

	*ret_oid = rc == 0 ? o.whole.oid : (daos_obj_id_t){0};
	if (rc == ENOENT)
		return c->match != NULL ? ENODATA : 0;
	return rc != 0 ? rc : conditions_check(c, &o);
}

static int
fields_store(struct bucket *b, const struct path *p, const struct object *seen, struct pairs *meta)
{
	CLEANUP(text_fini)
	struct text t = {0};

	pairs_drop(meta, "v");
	pairs_add(meta, "v", "1");
	pairs_encode(meta, &t);
	return dfs_whole_set_attr(b->dfs, p->dir, p->name, &seen->whole, META_ATTR, t.s);
}

void
dir_mark_made(struct bucket *b, dfs_obj_t *parent, const char *name, struct timespec ctime)
{
	CLEANUP(object_fini)
	struct object o = {0};
	const struct path p = {.dir = parent, .name = name};
	char text[STAMP_BYTES];
	int rc = ESTALE;

	for (int i = 0; rc == ESTALE && i < TRIES; i++) {
		if (record_get(b, parent, name, false, &o) != 0 || !S_ISDIR(o.whole.st.st_mode) ||
		    pairs_get(&o.meta, "made") != NULL)
			return;
		pairs_add(&o.meta, "made", stamp(0, ctime, text));
		rc = fields_store(b, &p, &o, &o.meta);
	}
}

bool
dir_is_disposable(const struct object *o)
{
	char text[STAMP_BYTES];

	return !equal(pairs_get(&o->meta, "dir"), "object") &&
	       equal(pairs_get(&o->meta, "made"), stamp(0, o->whole.st.st_ctim, text));
}

static int
marker_put(struct bucket *b, const struct path *p, struct pairs *meta, const struct conditions *c)
{
	CLEANUP(obj_releasep)
	dfs_obj_t *dir = NULL;
	CLEANUP(object_fini)
	struct object o = {0};
	int rc = c->match != NULL ? 0 : dir_make(b, p->dir, p->name, &dir);

	if (rc != 0)
		return rc;
	rc = object_get(b, p, false, &o);
	if (rc == 0)
		rc = conditions_check(c, &o);
	else if (rc == ENOENT && c->match != NULL)
		rc = ENODATA;
	else if (rc == ENOENT && S_ISDIR(o.whole.st.st_mode))
		rc = 0;
	pairs_drop(meta, "dir");
	pairs_add(meta, "dir", "object");
	pairs_drop(meta, "made");
	pairs_copy(meta, &o.meta, "made");
	return rc != 0 ? rc : fields_store(b, p, &o, meta);
}

static int
put_once(struct bucket *b, const char *key, struct sink *sink, struct pairs *meta,
	 const struct conditions *c)
{
	bool conditional = c->match != NULL || c->none_match != NULL;
	CLEANUP(path_fini)
	struct path p;
	char text[STAMP_BYTES];
	struct timespec now;
	daos_obj_id_t old;
	int rc = path_open(b, key, c->match == NULL, &p);

	if (rc != 0)
		return rc == ENOENT && c->match != NULL ? ENODATA : rc;
	if (p.is_dir)
		return marker_put(b, &p, meta, c);
	if (conditional && (rc = conditions_meet(b, &p, c, &old)) != 0)
		return rc;
	now = wall_time();
	pairs_drop(meta, "stamp");
	pairs_add(meta, "stamp", stamp(sink->size, now, text));
	rc = sink_publish(sink, p.dir, p.name, meta, now, conditional ? &old : NULL);
	if (rc != EISDIR)
		return rc;
	rc = tree_remove_empty(b, p.dir, p.name);
	return rc == 0 || rc == ENOTDIR ? ESTALE : rc == ENOTEMPTY ? EISDIR : rc;
}

/* This tries again after ENOENT, when a delete has removed a directory on the way, and after
 * ESTALE, when the name has changed. */
int
object_put(struct bucket *b, const char *key, struct sink *sink, struct pairs *meta,
	   const struct conditions *c)
{
	int rc = ESTALE;

	for (int i = 0; i < TRIES && (rc == ENOENT || rc == ESTALE); i++)
		rc = put_once(b, key, sink, meta, c);
	if (rc != 0)
		path_prune(b, key);
	return rc == ENOENT || rc == ESTALE ? EAGAIN : rc;
}

/* Delete an object that is a directory. The directory is removed if it is empty. Otherwise it stays
 * as if it had never been an object. */
static int
marker_delete(struct bucket *b, const struct path *p, const struct object *o)
{
	CLEANUP(pairs_fini)
	struct pairs meta = {0};
	daos_obj_id_t oid;
	int rc;

	pairs_copy(&meta, &o->meta, "made");
	rc = fields_store(b, p, o, &meta);
	if (rc == 0)
		dfs_rmdir(b->dfs, p->dir, p->name, &oid);
	return rc;
}

static int
delete_once(struct bucket *b, const struct path *p, const struct conditions *c)
{
	CLEANUP(object_fini)
	struct object o = {.trusts_stamp = c->match == NULL && c->size == NULL && c->mtime == NULL};
	daos_obj_id_t oid;
	int rc = object_get(b, p, false, &o);

	if (rc == ENOENT && p->is_dir && S_ISDIR(o.whole.st.st_mode)) {
		rc = dfs_rmdir(b->dfs, p->dir, p->name, &oid);
		return rc == ENOTEMPTY ? ENOENT : rc;
	}
	if (rc == 0)
		rc = conditions_check(c, &o);
	if (rc != 0 || p->is_dir)
		return rc != 0 ? rc : marker_delete(b, p, &o);
	return dfs_whole_remove(b->dfs, p->dir, p->name, &o.whole);
}

int
object_delete(struct bucket *b, const char *key, const struct conditions *c)
{
	CLEANUP(path_fini)
	struct path p;
	int rc = path_open(b, key, false, &p);

	for (int i = 0; (i == 0 ? rc == 0 : rc == ESTALE) && i < TRIES; i++)
		rc = delete_once(b, &p, c);
	if (rc == 0 && (p.is_dir || dir_may_go(b, p.dir)))
		path_prune(b, key);
	if (rc == ENOENT || rc == ENOTDIR)
		rc = symlink_refusal(b, key);
	return rc == ENOENT ? 0 : rc == ESTALE ? EAGAIN : rc;
}

static int
amend_once(struct bucket *b, const struct path *p, const char *const *prefixes,
	   const struct pairs *with, const struct conditions *c)
{
	CLEANUP(object_fini)
	struct object o = {0};
	char text[STAMP_BYTES];
	int rc = object_get(b, p, false, &o);

	if (rc == 0)
		rc = o.whole.readable ? conditions_check(c, &o) : EACCES;
	if (rc != 0)
		return rc;
	for (; *prefixes != NULL; prefixes++) {
		pairs_drop(&o.meta, *prefixes);
		pairs_copy(&o.meta, with, *prefixes);
	}
	pairs_drop(&o.meta, "stamp");
	pairs_add(&o.meta, "stamp", stamp(o.size, o.whole.st.st_mtim, text));
	return fields_store(b, p, &o, &o.meta);
}

int
object_amend(struct bucket *b, const char *key, const char *const *prefixes,
	     const struct pairs *with, const struct conditions *c)
{
	CLEANUP(path_fini)
	struct path p;
	int rc = path_open(b, key, false, &p);

	for (int i = 0; (i == 0 ? rc == 0 : rc == ESTALE) && i < TRIES; i++)
		rc = amend_once(b, &p, prefixes, with, c);
	if (rc == ENOENT || rc == ENOTDIR)
		rc = symlink_refusal(b, key);
	return rc == ESTALE ? EAGAIN : rc;
}
