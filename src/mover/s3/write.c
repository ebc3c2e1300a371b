/*
 * Writing to a bucket. An object appears with all its data and metadata at once, so it needs no
 * temporary name. What an older version already has is copied by the server: the whole object, or
 * the parts of a multipart upload that no change touches. If the server refuses, we send it.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/bisect.h"
#include "mover/s3/s3_internal.h"
#include "client/lib/for_dfs.h"

enum {
	PART_BYTES = 8 << 20,
	PARTS_MAX = 10000,
	OWN_LANES =
	    4, /* further lanes of a file work only while few parts of any file are in flight */
	LANE_WAIT_NS = 50000000,
};

#define COPY_BYTES_MAX   (1ULL << 30) /* S3 allows 5 GB, but its answer would take minutes */
#define OBJECT_BYTES_MAX (PARTS_MAX * (5ULL << 30)) /* a part has at most 5 GiB */

struct upload {
	struct s3 *s3;
	struct fs_file *file;
	const char *name;
	char key[KEY_SIZE];
	uint8_t *buf;
	uint64_t buf_bytes;
	char *version; /* gets that of the new object */

	const struct fs_patch *patch; /* NULL: there is no older version */
	struct text older;            /* as x-amz-copy-source names it */
	char older_etag[ETAG_SIZE];
	bool spares_older; /* the server must not copy it as a whole */

	char *id;      /* of a multipart upload */
	uint64_t mark; /* in its metadata */
	uint64_t part_bytes, part_nr, next_idx;
	uint64_t window_bytes; /* the share of buf that each lane has */
	char (*etags)[ETAG_SIZE];
};

/* Finish the request that makes the object appear, and note the object's version. */
static int
version_note(const struct upload *u, struct s3_request *r, int rc)
{
	if (rc == 0)
		version_keep(u->version, &r->head);
	s3_request_fini(r);
	return rc;
}

/* Name the older version as the source of a copy on the server. While versioning is suspended, the
 * object must not be copied onto itself as a whole. MinIO would then change the metadata of its
 * last version, which an earlier state of the backup still needs. */
static void
older_name(struct upload *u, const struct fs_node *older)
{
	const struct s3_head *head = &older->s3->head;

	text_printf(&u->older, "/%s/", u->s3->bucket);
	text_url(&u->older, older->s3->key, true);
	snprintf(u->older_etag, ETAG_SIZE, "%s", head->etag);
	u->spares_older = strcmp(u->key, older->s3->key) == 0 &&
			  version_is_lasting(head->version) && !s3_has_versions(older->fs);
}

/* Use the older version if it is still the one that the patch describes. Another lane may have
 * replaced it since the caller looked at it. */
static int
older_open(struct upload *u, const struct fs_patch *patch)
{
	scoped_node older = {0};
	int rc = s3_ops.open(patch->dir, patch->name, O_RDONLY, &older);

	if (rc == 0 && older.s3->head.st.st_ino == patch->ino && older.s3->head.etag[0] != '\0' &&
	    (uint64_t)older.s3->head.st.st_size == patch->size) {
		u->patch = patch;
		older_name(u, &older);
	}
	return rc == ENOENT ? 0 : rc;
}

static bool
older_has(const struct upload *u, uint64_t off, uint64_t len)
{
	const struct fs_patch *p = u->patch;
	uint64_t next; /* the first range that ends behind off */

	if (p == NULL || off + len > p->size)
		return false;
	next = BISECT(i, 0, p->range_nr, p->ranges[i].rg_idx + p->ranges[i].rg_len <= off);
	return next == p->range_nr || p->ranges[next].rg_idx >= off + len;
}

static int
copy_run(const struct upload *u, struct s3_request *r)
{
	pairs_add(&r->headers, "x-amz-copy-source", u->older.s);
	pairs_add(&r->headers, "x-amz-copy-source-if-match", u->older_etag);
	r->result = "ETag";
	r->has_fallback = true;
	return s3_request_run(u->s3, r);
}

/* --- in one request --- */

static int
whole_copy(struct upload *u)
{
	struct s3_request r = {.method = "PUT", .key = u->key};
	int rc = meta_add(u->s3, &r, u->name, u->file);

	pairs_add(&r.headers, "x-amz-metadata-directive", "REPLACE");
	if (rc == 0)
		rc = copy_run(u, &r);
	return version_note(u, &r, rc);
}

static int
whole_put(struct upload *u, struct fs_range body)
{
	struct s3_request r = {.method = "PUT", .key = u->key, .body = body};
	const bool is_own = u->file->what == FS_MODE && S_ISREG(u->file->st.st_mode); /* a state */
	int rc = is_own ? 0 : meta_add(u->s3, &r, u->name, u->file);

	if (rc == 0)
		rc = s3_request_run(u->s3, &r);
	return version_note(u, &r, rc);
}

/* --- in parts --- */

static int
part_copy(struct upload *u, struct s3_request *r, struct fs_range part, char etag[ETAG_SIZE])
{
	int rc;

	pairs_addf(&r->headers, "x-amz-copy-source-range", "bytes=%" PRIu64 "-%" PRIu64, part.off,
		   part.off + part.len - 1);
	rc = copy_run(u, r);
	if (rc == 0 && snprintf(etag, ETAG_SIZE, "%s", xml_text(r->doc, "ETag")) >= ETAG_SIZE)
		rc = EPROTO;
	return rc;
}

static int
part_put(struct upload *u, struct s3_request *r, struct fs_range part, char etag[ETAG_SIZE])
{
	int rc;

	r->body = part;
	r->source = u->file->source;
	r->window_bytes = u->window_bytes;
	rc = s3_request_run(u->s3, r);
	u->file->source_failed |= r->source_failed;
	if (rc == 0)
		*u->file->sent_bytes += part.len;
	memcpy(etag, r->head.etag, ETAG_SIZE);
	return rc;
}

static int
part_send(struct upload *u, uint64_t lane, uint64_t idx)
{
	const uint64_t off = idx * u->part_bytes;
	const struct fs_range part = {.buf = u->buf + lane * u->window_bytes,
				      .off = off,
				      .len =
					  MIN(u->part_bytes, (uint64_t)u->file->st.st_size - off)};
	CLEANUP(s3_request_fini)
	struct s3_request put = {.method = "PUT", .key = u->key}, copy = put;
	int rc = ENOENT;

	pairs_addf(&put.query, "partNumber", "%" PRIu64, idx + 1);
	pairs_add(&put.query, "uploadId", u->id);
	pairs_copy(&copy.query, &put.query, "");
	if (older_has(u, part.off, part.len))
		rc = part_copy(u, &copy, part, u->etags[idx]);
	if (rc != 0 && rc != ETIMEDOUT)
		rc = part_put(u, &put, part, u->etags[idx]);
	return rc == 0 && u->etags[idx][0] == '\0' ? EPROTO : rc;
}

static int
lane_parts(void *arg, uint32_t unused, uint64_t lane)
{
	struct upload *u = arg;
	int rc = 0;

	while (rc == 0 && u->next_idx < u->part_nr) {
		if (lane >= OWN_LANES && u->s3->part_nr >= u->s3->thread_nr) {
			dc_sleep(LANE_WAIT_NS);
			continue;
		}
		u->s3->part_nr++;
		rc = part_send(u, lane, u->next_idx++);
		u->s3->part_nr--;
	}
	u->next_idx = u->part_nr;
	return rc;
}

static void
parts_abort(const struct upload *u, const char *id)
{
	CLEANUP(s3_request_fini)
	struct s3_request r = {.method = "DELETE", .key = u->key, .has_fallback = true};

	pairs_add(&r.query, "uploadId", id);
	s3_request_run(u->s3, &r);
}

/* Abort the uploads of this key that a killed run has left. Their parts take space until then. */
static void
leftovers_abort(const struct upload *u)
{
	CLEANUP(s3_request_fini)
	struct s3_request r = {.method = "GET", .key = "", .has_fallback = true};

	pairs_add(&r.query, "prefix", u->key);
	pairs_add(&r.query, "uploads", "");
	if (s3_request_run(u->s3, &r) != 0)
		return;
	r.doc = xml_parse(r.text.s, r.text.len);
	for (const struct xml *e = xml_child(r.doc, "Upload"); e != NULL; e = xml_next(e))
		if (equal(xml_text(e, "Key"), u->key) && *or_empty(xml_text(e, "UploadId")) != '\0')
			parts_abort(u, xml_text(e, "UploadId"));
}

static int
parts_begin(struct upload *u)
{
	CLEANUP(s3_request_fini)
	struct s3_request r = {.method = "POST", .key = u->key, .result = "UploadId"};
	int rc = meta_add(u->s3, &r, u->name, u->file);

	pairs_addf(&r.headers, UPLOAD_HEADER, "%" PRIx64, u->mark = dc_random() | 1);
	pairs_add(&r.query, "uploads", "");
	leftovers_abort(u);
	if (rc == 0)
		rc = s3_request_run(u->s3, &r);
	if (rc == 0)
		u->id = must(strdup(xml_text(r.doc, "UploadId")));
	return rc;
}

/* Join the parts. If the answer is lost, the next attempt finds the object in place of the upload,
 * and recognizes it by its mark. */
static int
parts_complete(const struct upload *u)
{
	CLEANUP(text_fini)
	struct text t = {0};
	struct s3_request r = {.method = "POST", .key = u->key, .result = "ETag"};
	struct s3_head head;
	int rc;

	text_str(&t, "<CompleteMultipartUpload>");
	for (uint64_t i = 0; i < u->part_nr; i++) {
		text_str(&t, "<Part>");
		text_number(&t, "PartNumber", i + 1);
		text_element(&t, "ETag", u->etags[i]);
		text_str(&t, "</Part>");
	}
	text_str(&t, "</CompleteMultipartUpload>");
	r.body = (struct fs_range){.buf = t.s, .len = t.len};
	pairs_add(&r.query, "uploadId", u->id);
	rc = version_note(u, &r, s3_request_run(u->s3, &r));
	if (rc != ESTALE || object_head(u->s3, u->key, &head) != 0 || head.upload != u->mark)
		return rc;
	version_keep(u->version, &head);
	return 0;
}

/* The lanes share the thread's buffer, so memory depends on neither the parts' number nor size. */
static int
parts_send(struct upload *u)
{
	uint32_t lane_nr;
	int rc;

	u->part_nr = howmany((uint64_t)u->file->st.st_size, u->part_bytes);
	lane_nr = (uint32_t)MIN(u->part_nr, u->s3->thread_nr);
	for (u->window_bytes = u->buf_bytes; u->window_bytes * lane_nr > u->buf_bytes;)
		u->window_bytes /= 2;
	u->etags = calloc(u->part_nr, ETAG_SIZE);
	rc = u->etags == NULL ? ENOMEM : parts_begin(u);
	if (rc == 0)
		rc = lanes_run(lane_nr, lane_nr, lane_parts, u);
	if (rc == 0)
		rc = fs_is_still(u->file->source, u->file->seen) ?: parts_complete(u);
	if (rc != 0 && rc != ETIMEDOUT && u->id != NULL)
		parts_abort(u, u->id);
	free(u->etags);
	free(u->id);
	return rc;
}

/* --- files --- */

static int
data_send(struct upload *u)
{
	const struct fs_range all = {.buf = u->buf, .len = (uint64_t)u->file->st.st_size};
	int rc;

	if (all.len > u->part_bytes)
		return parts_send(u);
	rc = (all.len > 0 ? fs_read(u->file->source, all) : 0)
		 ?: fs_is_still(u->file->source, u->file->seen);
	u->file->source_failed = rc != 0;
	if (rc == 0)
		rc = whole_put(u, all);
	if (rc == 0)
		*u->file->sent_bytes += all.len;
	return rc;
}

static int
file_send(struct upload *u)
{
	const uint64_t size = (uint64_t)u->file->st.st_size;
	uint8_t *own = NULL;
	int rc = ENOENT;

	if (size > OBJECT_BYTES_MAX)
		return EFBIG;
	if (older_has(u, 0, size) && u->patch->size == size && size <= COPY_BYTES_MAX &&
	    !u->spares_older)
		rc = fs_is_still(u->file->source, u->file->seen) ?: whole_copy(u);
	if (rc == 0 || rc == ETIMEDOUT)
		return rc;
	u->part_bytes = MAX(PART_BYTES, roundup(howmany(size, PARTS_MAX), FS_BUFFER_BYTES));
	if (u->buf_bytes < MIN(size, PART_BYTES)) {
		u->buf_bytes = MIN(size, PART_BYTES);
		u->buf = own = malloc(u->buf_bytes);
		if (own == NULL)
			return ENOMEM;
	}
	rc = data_send(u);
	free(own);
	return rc;
}

int
bucket_store(const struct fs_node *dir, struct fs_file *f)
{
	struct upload u = {
	    .s3 = dir->fs->s3,
	    .file = f,
	    .name = f->name ?: dir->s3->name,
	    .buf = f->buffer.buf,
	    .buf_bytes = f->buffer.len,
	    .version = f->name != NULL ? f->version : dir->s3->version,
	};
	const struct fs_range data = {(void *)f->data, 0,
				      f->data != NULL ? (uint64_t)f->st.st_size : 0};
	int rc = f->name != NULL ? key_find(dir, f->name, u.key)
				 : key_join(u.key, dir->s3->key, DIR_OBJECT);

	if (rc == 0 && f->patch != NULL)
		rc = older_open(&u, f->patch);
	if (rc == 0)
		rc = f->source != NULL ? file_send(&u) : whole_put(&u, data);
	text_fini(&u.older);
	return rc;
}

/* --- names --- */

/* A directory with a hashed name gets its object at once, because a listing needs that for the real
 * name. A new file is not opened. */
int
bucket_create(const struct fs_node *dir, const char *name, const struct fs_new *what,
	      struct fs_node *ret)
{
	const mode_t type = what->mode & S_IFMT;
	struct fs_file f = {.name = type == S_IFDIR ? NULL : name,
			    .st = {.st_mode = type | 0700, .st_nlink = 1},
			    .what = FS_MODE};
	struct stat st;
	int rc = s3_ops.stat(dir, name, &st);

	if (rc != ENOENT)
		return rc != 0 ? rc : type == S_IFDIR && !S_ISDIR(st.st_mode) ? ENOTDIR : EEXIST;
	if (type != S_IFDIR)
		return bucket_store(dir, &f);
	rc = s3_ops.open(dir, name, O_DIRECTORY, ret);
	if (rc == 0 && name_is_hashed(name) && (rc = bucket_store(ret, &f)) != 0)
		fs_close(ret);
	return rc;
}

static int
key_delete(struct s3 *s3, const char *key)
{
	CLEANUP(s3_request_fini)
	struct s3_request r = {.method = "DELETE", .key = key};
	const int rc = s3_request_run(s3, &r);

	return rc == ENOENT ? 0 : rc;
}

int
bucket_unlink(const struct fs_node *dir, const char *name)
{
	char key[KEY_SIZE], xattrs[KEY_SIZE];
	struct s3 *s3 = dir->fs->s3;
	struct s3_head head = {0};
	int rc = key_find(dir, name, key);

	if (rc == 0 && (rc = object_head(s3, key, &head)) == EPROTO)
		rc = 0;
	if (rc == 0)
		rc = key_delete(s3, key);
	if (rc == 0 && head.xattrs_outside && (rc = key_of_xattrs(key, xattrs)) == 0)
		rc = key_delete(s3, xattrs);
	return rc;
}

/* Delete one key of a directory that is being removed. Only our own objects, and the marker of a
 * folder that other programs make, may be left in it. */
static int
remnant_delete(void *arg, const struct listed *l)
{
	const struct fs_node *dir = arg;
	char key[KEY_SIZE];
	int rc;

	if (key_join(key, dir->s3->key, l->rest) != 0)
		return EPROTO;
	if (strcmp(l->rest, DIR_OBJECT) == 0)
		return 0;
	if (l->rest[0] == '\0' || starts_with(l->rest, XATTRS_PREFIX))
		return key_delete(dir->fs->s3, key);
	rc = path_name(key)[0] == '\0' ? prefix_probe(dir->fs->s3, key, false) : 0;
	return rc == ENOENT ? 0 : rc != 0 ? rc : ENOTEMPTY;
}

int
bucket_rmdir(const struct fs_node *dir, const char *name)
{
	scoped_node node = {0};
	int rc = s3_ops.open(dir, name, O_DIRECTORY, &node);

	while (rc == 0 && !node.s3->listed)
		rc = page_list(dir->fs->s3, node.s3, remnant_delete, &node);
	if (rc == 0 && key_append_text(node.s3->key, DIR_OBJECT) == 0)
		rc = key_delete(dir->fs->s3, node.s3->key);
	return rc;
}
