/* The mover's back end (../fs.h) for a bucket: its struct fs_ops, and the operations that read. */
#include <errno.h>
#include <inttypes.h>
#include <linux/limits.h>
#include <stdlib.h>

#include "base/codec.h"
#include "base/time_units.h"
#include "mover/s3/s3_internal.h"
#include "toolkit/cmdline/cli.h"
#include "client/lib/for_dfs.h"

enum { FETCHED_BYTES_PER_THREAD = 16 << 20, ROOM_WAIT_NS = MS_NS, READ_BYTES = 8 << 20 };

/* --- objects --- */

/* Mix the size and time into the device number of an object, so that two versions of a file with
 * hard links do not pass for one inode. */
static dev_t
version_dev(dev_t stored, const struct stat *st)
{
	return hash_combine(hash_combine(stored, (uint64_t)st->st_size),
			    hash_bytes(&st->st_mtim, sizeof(st->st_mtim), 0));
}

static bool
bucket_links_match(const struct stat *src, const struct stat *object)
{
	return object->st_nlink == src->st_nlink &&
	       (src->st_nlink == 1 ||
		(object->st_ino == src->st_ino &&
		 object->st_dev == version_dev(hash_u64(src->st_dev) | 1, src)));
}

static int
object_read(struct s3 *s3, const char *key, const char *version, struct fs_range into,
	    struct s3_head *ret)
{
	struct stat *st = &ret->st;
	int rc = object_get(s3, key, version, into, ret);

	if (st->st_dev == 0)
		st->st_ino =
		    hash_bytes(key, strlen(key), hash_bytes(s3->bucket, strlen(s3->bucket), 0));
	st->st_dev = version_dev(st->st_dev, st);
	head_add_etag(ret);
	return rc == 0 && ret->damaged ? EPROTO : rc;
}

int
object_head(struct s3 *s3, const char *key, struct s3_head *ret)
{
	return object_read(s3, key, "", (struct fs_range){0}, ret);
}

/* A name that we would hash is first tried as it is, because another program may have stored it
 * so. */
int
key_find(const struct fs_node *dir, const char *name, char key[KEY_SIZE])
{
	if (dir->fs->s3->shown_ms == 0 && name_is_safe(name) && name_is_hashed(name) &&
	    !name_is_reserved(name) && cli_is_utf8(name) &&
	    key_join(key, dir->s3->key, name) == 0 && key_is_used(dir->fs->s3, key))
		return 0;
	memcpy(key, dir->s3->key, KEY_SIZE);
	return key_append(key, name);
}

/* --- nodes --- */

static int
node_make(const struct fs *fs, const char *key, bool is_dir, struct fs_node *ret)
{
	struct s3_node *node = calloc(1, sizeof(*node));
	const char *slash = is_dir && path_name(key)[0] != '\0' ? "/" : "";
	const int rc = node == NULL ? ENOMEM : key_join(node->key, key, slash);

	if (rc != 0) {
		free(node);
		return rc;
	}
	node->is_dir = is_dir;
	*ret = (struct fs_node){.fs = fs, .s3 = node};
	return 0;
}

static int
bucket_close(struct fs_node *node)
{
	if (node->s3->data != NULL)
		node->fs->s3->fetched_bytes -= (uint64_t)node->s3->head.st.st_size;
	index_put(node->s3->index);
	free(node->s3->data);
	free(node->s3->xattrs);
	free(node->s3->next_page);
	free(node->s3);
	return 0;
}

int
dir_head(struct s3 *s3, const char *prefix, const char *version, struct s3_head *ret)
{
	char key[KEY_SIZE];
	int rc = version != NULL && key_join(key, prefix, DIR_OBJECT) == 0
		     ? object_read(s3, key, version, (struct fs_range){0}, ret)
		     : ENOENT;

	if (rc == 0 && !S_ISDIR(ret->st.st_mode))
		rc = ENOENT;
	if (rc == ENOENT) {
		head_begin(s3, ret);
		ret->st.st_mode = S_IFDIR | (0777 & ~s3->umask);
		clock_gettime(CLOCK_REALTIME, &ret->st.st_mtim);
		ret->st.st_atim = ret->st.st_mtim;
		ret->unknown |= FS_TIMES;
	}
	ret->st.st_dev = hash_bytes(s3->bucket, strlen(s3->bucket), 0);
	ret->st.st_ino = hash_bytes(prefix, strlen(prefix), 0);
	return rc;
}

static int
node_head(const struct fs_node *node)
{
	struct s3_node *n = node->s3;
	int rc = 0;

	if (!n->has_head)
		rc = n->is_dir ? dir_head(node->fs->s3, n->key, n->version, &n->head)
			       : object_read(node->fs->s3, n->key, n->version, (struct fs_range){0},
					     &n->head);
	if (rc == ENOENT && n->is_dir)
		rc = 0;
	n->has_head = rc == 0;
	return rc;
}

static struct fs_facts
bucket_describe(const struct fs_node *node)
{
	const struct s3_head *h = &node->s3->head;

	return node_head(node) != 0
		   ? (struct fs_facts){.unknown = ~0}
		   : (struct fs_facts){h->unknown, hash_bytes(h->etag, strlen(h->etag), 0),
				       h->is_ours, h->is_later};
}

/* Prepare a directory for the walk. If its index shows that another program has written it, its
 * attributes take no request. */
static int
bucket_enter(const struct fs_node *parent, struct fs_node *dir, bool recorded)
{
	struct s3_node *n = dir->s3;
	int rc = index_take(dir->fs->s3, parent != NULL ? parent->s3 : NULL, n);

	n->is_source = true;
	if (rc != 0 && (rc != ENOENT || !recorded))
		return rc == ENOENT ? FS_PASSED : rc;
	rc = dir_head(dir->fs->s3, n->key,
		      !recorded && index_lacks(n, DIR_OBJECT) ? NULL : n->version, &n->head);
	n->is_foreign = rc == ENOENT;
	n->has_head = rc == 0 || rc == ENOENT;
	return n->has_head ? 0 : rc;
}

static int
node_open(const struct fs_node *dir, const char *name, bool is_dir, struct fs_node *ret)
{
	char key[KEY_SIZE];
	int rc;

	if (is_dir && strcmp(name, ".") == 0) {
		rc = node_make(dir->fs, dir->s3->key, true, ret);
		name = dir->s3->name;
	} else if ((rc = key_find(dir, name, key)) == 0) {
		rc = node_make(dir->fs, key, is_dir, ret);
	}
	if (rc != 0)
		return rc;
	snprintf(ret->s3->name, sizeof(ret->s3->name), "%s", name);
	return node_place(dir->fs->s3, dir->s3, ret->s3);
}

/* A directory is only a prefix, so opening it takes no request. */
static int
bucket_open(const struct fs_node *dir, const char *name, int flags, struct fs_node *ret)
{
	struct fs_node node = {0};
	const int rc = node_open(dir, name, flags == O_DIRECTORY, &node)
			   ?: flags == O_DIRECTORY ? 0
						   : node_head(&node);

	if (rc == 0)
		*ret = node;
	else
		fs_close(&node);
	return rc;
}

/*
 * Fetch an object's attributes and data with one request. `size` comes from a listing, and may be
 * out of date. After any refusal, the caller's request for the attributes alone meets the error
 * again if it matters.
 *
 * It waits while too much fetched data is in memory. The lanes that hold data never wait for one
 * that holds none, so the wait ends.
 */
static int
data_fetch(struct s3 *s3, struct s3_node *n, uint64_t size)
{
	int rc;

	while (atomic_fetch_add(&s3->fetched_bytes, size) + size >
	       (uint64_t)s3->thread_nr * FETCHED_BYTES_PER_THREAD) {
		s3->fetched_bytes -= size;
		dc_sleep(ROOM_WAIT_NS);
	}
	n->data = must(malloc(size));
	rc = object_read(s3, n->key, n->version, (struct fs_range){.buf = n->data, .len = size},
			 &n->head);
	n->has_head = rc == 0 && (uint64_t)n->head.st.st_size == size;
	if (!n->has_head) {
		free(steal_ptr(n->data));
		s3->fetched_bytes -= size;
	}
	return rc == ETIMEDOUT || rc == ENOENT ? rc : 0;
}

static int
head_find(const struct fs_node *dir, const char *name, struct s3_head *ret)
{
	struct s3 *s3 = dir->fs->s3;
	scoped_node node = {0};
	char key[KEY_SIZE];
	int rc;

	if (s3->shown != NULL) { /* the manifest tells the type */
		rc = node_open(dir, name, is_shown_dir(s3, dir->s3, name), &node)
			 ?: node_head(&node);
		if (rc == 0)
			*ret = node.s3->head;
		return rc;
	}
	rc = key_find(dir, name, key);
	if (rc != 0)
		return rc;
	rc = object_head(s3, key, ret);
	if (rc == 0 && S_ISDIR(ret->st.st_mode))
		return EPROTO;
	/* Keys that are limited to a prefix may not ask for its name without the slash. */
	if ((rc == ENOENT || rc == EACCES) && key_append_text(key, "/") == 0) {
		int dir_rc = dir_head(s3, key, "", ret);

		if (dir_rc == ENOENT)
			dir_rc = prefix_probe(s3, key, false);
		rc = dir_rc == ENOENT ? rc : dir_rc;
	}
	return rc;
}

static int
bucket_stat(const struct fs_node *node, const char *name, struct stat *ret)
{
	struct s3_head head;
	const int rc = name == NULL ? node_head(node) : head_find(node, name, &head);

	if (rc == 0)
		*ret = name == NULL ? node->s3->head.st : head.st;
	return rc;
}

/* A small object takes one request for its attributes and its data. */
static int
bucket_look(const struct fs_node *dir, struct fs_entry *e, bool with_data, struct fs_node *ret)
{
	struct s3_head found, *head = &found;
	int rc = ret != NULL ? node_open(dir, e->name, false, ret) : head_find(dir, e->name, head);

	if (rc == 0 && ret != NULL) {
		head = &ret->s3->head;
		rc = (with_data ? data_fetch(dir->fs->s3, ret->s3, (uint64_t)e->st.st_size) : 0)
			 ?: node_head(ret);
		/* Only a listing has the fraction of a second, which tells two quick versions
		 * apart. */
		if (dir->s3->is_foreign && !head->has_mtime && head->stored == e->st.st_mtime)
			head->st.st_mtim = e->st.st_mtim;
	}
	if (rc != 0)
		return rc;
	e->st = head->st;
	e->is_bare = head->xattrs_len == 0 && !head->xattrs_outside;
	return ret != NULL && S_ISDIR(e->st.st_mode) ? EPROTO : 0;
}

static int
bucket_open_place(const struct fs *fs, const char *path, struct fs_node *ret)
{
	scoped_node root = {0};
	int rc = node_make(fs, "", true, &root);

	if (rc == 0)
		rc = node_place(fs->s3, NULL, root.s3);
	return rc != 0 ? rc : fs_open_below(&root, path + 1, strlen(path + 1), ret);
}

static int
bucket_open_path(const struct fs *fs, const char *path, struct fs_node *ret)
{
	struct stat st = {.st_mode = S_IFDIR};
	scoped_node root = {0};
	int rc = bucket_open_place(fs, "/", &root);

	if (rc == 0 && path[1] != '\0')
		rc = fs_stat_below(&root, path + 1, &st);
	if (rc != 0)
		return rc;
	return S_ISDIR(st.st_mode) ? bucket_open_place(fs, path, ret) : ENOTDIR;
}

/* --- data and attributes --- */

/* Returns ESTALE if the object was replaced since it was opened. */
static int
bucket_read(const struct fs_node *file, struct fs_range range)
{
	const struct s3_node *n = file->s3;
	struct s3_request r = {.method = "GET", .key = n->key, .into = range};
	int rc;

	if (range.len == 0)
		return 0;
	if (n->data != NULL) {
		if (range.off + range.len > (uint64_t)n->head.st.st_size)
			return ENODATA;
		memcpy(range.buf, n->data + range.off, range.len);
		return 0;
	}
	if (file->fs->s3->shown_ms != 0)
		s3_request_pin(&r, n->head.version);
	pairs_addf(&r.headers, "range", "bytes=%" PRIu64 "-%" PRIu64, range.off,
		   range.off + range.len - 1);
	if (n->head.etag[0] != '\0')
		pairs_add(&r.headers, "if-match", n->head.etag);
	rc = s3_request_run(file->fs->s3, &r);
	if (rc == 0 && r.status != 206 && range.off != 0)
		rc = EPROTO;
	if (rc == 0 && n->head.etag[0] != '\0' && r.head.etag[0] != '\0' &&
	    !equal(r.head.etag, n->head.etag))
		rc = ESTALE; /* not every server heeds If-Match */
	s3_request_fini(&r);
	return rc == 0 && r.received_bytes < range.len ? ENODATA : rc;
}

/* If `name` is NULL, the node itself is the link. */
static int
bucket_read_link(const struct fs_node *node, const char *name, char target[PATH_MAX])
{
	scoped_node own = {0};
	const struct fs_node *link = name != NULL ? &own : node;
	int rc = name != NULL ? bucket_open(node, name, O_RDONLY, &own) : 0;

	if (rc == 0 && link->s3->head.st.st_size >= PATH_MAX)
		rc = ENAMETOOLONG;
	if (rc == 0) {
		target[link->s3->head.st.st_size] = '\0';
		rc = bucket_read(link,
				 (struct fs_range){target, 0, (uint64_t)link->s3->head.st.st_size});
	}
	return rc;
}

static int
xattrs_load(const struct fs_node *node, struct codec_rd *rd)
{
	struct s3_node *n = node->s3;
	char own[KEY_SIZE], key[KEY_SIZE];
	struct s3_request r = {.method = "GET", .key = key};
	int rc = node_head(node);

	if (rc == 0 && n->head.xattrs_outside && n->xattrs == NULL) {
		rc = key_join(own, n->key, n->is_dir ? DIR_OBJECT : "");
		if (rc == 0)
			rc = key_of_xattrs(own, key);
		if (rc == 0 && node->fs->s3->shown_ms != 0 &&
		    (rc = object_get(node->fs->s3, key, n->head.xattrs_version,
				     (struct fs_range){0}, &r.head)) == 0)
			s3_request_pin(&r, r.head.version);
		if (rc == 0 && (rc = s3_request_run(node->fs->s3, &r)) == 0) {
			n->xattrs = (uint8_t *)steal_ptr(r.text.s);
			n->xattrs_len = r.text.len;
		}
		s3_request_fini(&r);
	}
	if (n->xattrs != NULL)
		codec_rd_init(rd, n->xattrs, n->xattrs_len);
	else
		codec_rd_init(rd, n->head.xattrs, n->head.xattrs_len);
	return rc;
}

static int
bucket_get_xattr(const struct fs_node *node, const char *name, void *buf, size_t *size)
{
	const size_t room = *size;
	struct codec_rd rd;
	struct xattr x;
	int rc = xattrs_load(node, &rd);

	for (*size = 0; rc == 0 && (rc = xattr_next(&rd, &x)) == 0;) {
		const size_t len = name != NULL ? x.size : strlen(x.name) + 1;

		if (name != NULL && strcmp(x.name, name) != 0)
			continue;
		if (room != 0 && *size + len > room)
			return ERANGE;
		if (room != 0 && len != 0)
			memcpy((char *)buf + *size, name != NULL ? x.value : x.name, len);
		*size += len;
		if (name != NULL)
			break;
	}
	return rc == ENODATA && name == NULL ? 0 : rc;
}

static const char *
bucket_reason(int err)
{
	if (err == ETIME)
		return "a later backup has replaced its object while the bucket's versioning was "
		       "suspended, so only its owner gets access";
	return err == ENOMEDIUM
		   ? "it is in an archive class of its bucket; restore the object there first"
		   : NULL;
}

const struct fs_ops s3_ops = {
    .traits = {.kind = "S3",
	       .noun = "bucket",
	       .lists_types = true,
	       .is_far = true,
	       .has_exact_times = true,
	       .lane_nr = FS_LANE_NR,
	       .whole_bytes = UINT64_MAX,
	       .read_bytes = READ_BYTES},
    .open_path = bucket_open_path,
    .open = bucket_open,
    .create = bucket_create,
    .close = bucket_close,
    .list = bucket_list,
    .stat = bucket_stat,
    .read_link = bucket_read_link,
    .unlink = bucket_unlink,
    .rmdir = bucket_rmdir,
    .read = bucket_read,
    .get_xattr = bucket_get_xattr,
    .store = bucket_store,
    .look = bucket_look,
    .enter = bucket_enter,
    .open_place = bucket_open_place,
    .describe = bucket_describe,
    .version = bucket_version,
    .links_match = bucket_links_match,
    .versions = &s3_versions,
    .reason = bucket_reason,
    .trouble = bucket_trouble,
    .explain = bucket_explain,
};

/* --- the bucket --- */

const char *
s3_url_parse(const char *url, char *bucket, char path[PATH_MAX])
{
	const char *name = url + strlen(S3_SCHEME);
	const size_t name_len =
	    strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_");
	const char *at = name + name_len;
	size_t len = strlen(at);

	snprintf(path, PATH_MAX, "/");
	if (name_len == 0 || name_len >= S3_BUCKET_SIZE || name[0] == '.' ||
	    (*at != '/' && *at != '\0'))
		return "this is not of the form s3://BUCKET[/PREFIX]";
	if (len >= KEY_SIZE)
		return "a prefix has at most 1,024 bytes";
	if (len >= 2 && strcmp(at + len - 2, "/.") == 0)
		len--;
	if (len > 0 && at[len - 1] == '/')
		len--;
	if (len > 0)
		snprintf(path, PATH_MAX, "%.*s", (int)len, at);
	for (size_t i = 0; i < len; i += 1 + strcspn(path + i + 1, "/")) {
		char part[KEY_SIZE];

		snprintf(part, sizeof(part), "%.*s", (int)strcspn(path + i + 1, "/"), path + i + 1);
		if (!name_is_safe(part))
			return "a part of the prefix is empty, is \".\" or \"..\", or has over 255 "
			       "bytes";
	}
	if (bucket != NULL)
		snprintf(bucket, S3_BUCKET_SIZE, "%.*s", (int)name_len, name);
	return NULL;
}

int
s3_open(const struct mover *mover, const char *url, bool write, struct fs *ret)
{
	struct ui *ui = mover->ui;
	char path[PATH_MAX], *why;
	scoped_node top = {0};
	int rc;

	*ret = (struct fs){.ops = &s3_ops, .s3 = calloc(1, sizeof(struct s3))};
	if (ret->s3 == NULL)
		return ui_fail_errno(ui, ENOMEM, "%s", url);
	s3_url_parse(url, ret->s3->bucket, path);
	pthread_mutex_init(&ret->s3->window_lock, NULL);
	ret->s3->keys_read = time(NULL);
	pthread_mutex_init(&ret->s3->keys_lock, NULL);
	pthread_mutex_init(&ret->s3->refusals_lock, NULL);
	ret->s3->thread_nr = mover->opt.thread_nr ?: MOVER_THREADS;
	ret->s3->umask = umask(0);
	umask(ret->s3->umask);
	ret->s3->is_unsigned = !write && mover->opt.no_sign_request;
	why = endpoint_read(ret->s3->bucket, &ret->s3->endpoint);
	if (why == NULL && !ret->s3->is_unsigned)
		why = credentials_read(&ret->s3->keys);
	rc = why != NULL ? ui_fail(ui, -DER_INVAL, "%s: %s%s", url, why,
				   !write && strstr(why, "no keys") != NULL
				       ? "; a copy from a public bucket needs --no-sign-request"
				       : "")
			 : 0;
	free(why);
	if (rc != 0)
		return rc;
	rc = bucket_open_place(ret, path, &top);
	if (rc == 0)
		rc = prefix_probe(ret->s3, top.s3->key, true);
	/* A bucket may give its objects to those who may not list it. */
	if (rc == EACCES && !write && path[1] != '\0' &&
	    object_head(ret->s3, path + 1, &(struct s3_head){0}) == 0) {
		fs_trouble_forget(ret);
		rc = 0;
	}
	if (rc == 0 || rc == ENOENT)
		return 0;
	if (fs_trouble(ret) == NULL)
		return ui_fail_errno(ui, rc, "%s", url);
	return ui_fail(ui,
		       rc == EACCES  ? -DER_NO_PERM
		       : rc == ENXIO ? -DER_NONEXIST
				     : -DER_UNREACH,
		       "%s: %s", url, fs_trouble(ret));
}

void
s3_close(struct fs *fs)
{
	if (fs->s3 == NULL)
		return;
	for (int i = 0; i < REFUSAL_NR; i++)
		free(fs->s3->refusals[i].text);
	free(fs->s3->keys_lost);
	free(fs->s3);
	fs->s3 = NULL;
}

bool
s3_is_below(const struct fs *fs, const char *path, const struct fs *other, const char *other_path)
{
	return other->s3 != NULL && strcmp(fs->s3->bucket, other->s3->bucket) == 0 &&
	       (other_path[1] == '\0' || path_is_within(path, other_path));
}
