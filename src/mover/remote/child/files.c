/*
 * The requests for the files and directories of a mount, as the child process executes them in the
 * other system (../wire.h).
 */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "mover/remote/child/child.h"
#include "client/dfs/core/space.h" /* for struct dfs_charged alone */
#include "client/dfs/dfs_ext.h"    /* for struct dfs_new alone */

enum {
	SET_ATTR_BITS = DFS_SET_ATTR_MODE | DFS_SET_ATTR_ATIME | DFS_SET_ATTR_MTIME |
			DFS_SET_ATTR_SIZE | DFS_SET_ATTR_UID | DFS_SET_ATTR_GID,
	ZERO_BLOCK_BYTES = 4096,
};

/* Return the flags that only name a file, for which no permission on it is needed. */
static int
naming(const struct request *q)
{
	return q->at->access | (q->extras->check_permissions != NULL ? O_PATH : 0);
}

static int
lookup(const struct request *q, int flags, dfs_obj_t **ret, struct stat *ret_st)
{
	if (strcmp(q->name, ".") == 0 && ret_st == NULL)
		return dfs_dup(q->at->dfs, q->at->obj, flags, ret);
	return dfs_lookup_rel(q->at->dfs, q->at->obj, q->name, flags | O_NOFOLLOW, ret, NULL,
			      ret_st);
}

static int
node_release(struct handle *h)
{
	free(h->chunks.keys);
	return dfs_release(h->obj);
}

/* Reply with a handle for obj, if it has this type. Type 0 accepts any. */
static int
node_reply(struct request *q, dfs_obj_t *obj, mode_t type)
{
	struct handle node = {
	    .kind = HANDLE_NODE,
	    .parent = q->at->kind == HANDLE_MOUNT ? q->at : q->at->parent,
	    .release = node_release,
	    .obj = obj,
	    .chunks.lock = PTHREAD_MUTEX_INITIALIZER,
	};

	return type_require(obj, type) ?: handle_reply(q, &node);
}

/* --- data --- */

/* Append at most len bytes of the file. */
static int
data_append(struct codec_wr *wr, dfs_t *dfs, dfs_obj_t *obj, uint64_t off, size_t len)
{
	d_iov_t iov = {.iov_buf_len = len, .iov_len = len};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;
	int rc;

	if (len == 0)
		return 0;
	iov.iov_buf = codec_wr_ref(wr, len);
	if (iov.iov_buf == NULL)
		return ENOMEM;
	rc = dfs_read(dfs, obj, &sgl, off, &got, NULL);
	if (rc == 0)
		wr->len -= len - got;
	return rc;
}

static int
data_write(dfs_t *dfs, dfs_obj_t *obj, uint64_t off, const void *data, size_t len)
{
	d_iov_t iov = {.iov_buf = (void *)data, .iov_buf_len = len, .iov_len = len};

	return len == 0
		   ? 0
		   : dfs_write(dfs, obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, off, NULL);
}

/* Return the end of the blocks from `at` on that are all zeros, or that are all not. */
static size_t
blocks_end(const struct codec_wr *data, size_t at, bool are_zero)
{
	static const uint8_t zeros[ZERO_BLOCK_BYTES];

	while (at < data->len && (memcmp(data->base + at, zeros,
					 MIN(sizeof(zeros), data->len - at)) == 0) == are_zero)
		at += sizeof(zeros);
	return MIN(at, data->len);
}

static int
op_read_sparse(struct request *q)
{
	struct codec_wr data;
	int rc;

	codec_wr_init(&data, WIRE_BODY_MAX);
	rc = data_append(&data, q->at->dfs, q->at->obj, q->number, q->len);
	for (size_t at = 0; rc == 0 && at < data.len;) {
		const size_t begin = blocks_end(&data, at, true),
			     end = blocks_end(&data, begin, false);

		codec_wr_varint(&q->reply, begin - at);
		codec_wr_blob(&q->reply, data.base + begin, end - begin);
		at = end;
	}
	codec_wr_fini(&data);
	return rc;
}

static int
op_write(struct request *q)
{
	return data_write(q->at->dfs, q->at->obj, q->number, q->data, q->len);
}

/* dfs_punch() would shorten a file whose end is in the range. */
static int
op_zero(struct request *q)
{
	CLEANUP(freep)
	void *zeros = NULL;

	if (q->extras->zero != NULL)
		return q->extras->zero(q->at->dfs, q->at->obj, q->number, q->len, false);
	q->data = zeros = calloc(1, q->len + 1);
	return zeros == NULL ? ENOMEM : op_write(q);
}

static int
op_next_data(struct request *q)
{
	daos_off_t off = q->number;
	const int rc = q->extras->seek == NULL
			   ? chunks_next_data(q->at, &off)
			   : q->extras->seek(q->at->dfs, q->at->obj, off, SEEK_DATA, &off);

	codec_wr_u64(&q->reply, off);
	return rc;
}

static int
op_sync(struct request *q)
{
	return dfs_sync(q->at->dfs);
}

/* --- opening and creating --- */

static int
op_open_path(struct request *q)
{
	char path[PATH_MAX];
	dfs_obj_t *obj = NULL;
	int rc = request_read(q, &path);

	if (rc == 0)
		rc = dfs_lookup(q->at->dfs, path, naming(q), &obj, NULL, NULL);
	return rc != 0 ? rc : node_reply(q, obj, S_IFDIR);
}

/* Add the beginning of a file to the reply. After an error it is left out. The mover then asks
 * again, and so meets the error where it can report it. */
static void
head_reply(struct request *q, dfs_t *dfs, dfs_obj_t *obj)
{
	daos_size_t names_len = 0;
	size_t len;

	codec_wr_bool(&q->reply, dfs_listxattr(dfs, obj, NULL, &names_len) != 0 || names_len > 0);
	codec_wr_u32(&q->reply, 0);
	len = q->reply.len;
	if (data_append(&q->reply, dfs, obj, 0, WIRE_HEAD_BYTES) != 0)
		q->reply.len = len;
	codec_wr_patch_u32(&q->reply, len - sizeof(uint32_t), (uint32_t)(q->reply.len - len));
}

static int
op_open(struct request *q)
{
	const uint64_t how = codec_rd_varint_max(&q->args, WIRE_OPEN_HEAD);
	dfs_obj_t *obj = NULL;
	int rc = request_end(q);

	if (rc == 0)
		rc = lookup(q,
			    how <= WIRE_OPEN_DIR     ? naming(q)
			    : how == WIRE_OPEN_WRITE ? O_RDWR
						     : O_RDONLY,
			    &obj, NULL);
	if (rc != 0)
		return rc;
	if (how == WIRE_OPEN_HEAD)
		head_reply(q, q->at->dfs, obj);
	return node_reply(q, obj,
			  how == WIRE_OPEN_ANY   ? 0
			  : how == WIRE_OPEN_DIR ? S_IFDIR
						 : S_IFREG);
}

static uid_t
charged_read(struct request *q)
{
	return codec_rd_left(&q->args) > 0 ? codec_rd_u32(&q->args) : 0;
}

/* Is the new file for another user? Only root gives files away. */
static bool
is_for_another(const struct request *q, uid_t uid)
{
	return uid != 0 && geteuid() == 0 && q->extras->create_charged != NULL;
}

static int
create(const struct request *q, struct dfs_charged what, dfs_obj_t **ret)
{
	if (is_for_another(q, what.uid))
		return q->extras->create_charged(q->at->dfs, q->at->obj, q->name, &what, ret);
	return dfs_open(q->at->dfs, q->at->obj, q->name, what.mode, O_RDWR | O_CREAT | O_EXCL, 0, 0,
			what.target, ret);
}

static int
op_create(struct request *q)
{
	struct dfs_charged what = {.mode = codec_rd_u32(&q->args)};
	dfs_obj_t *obj = NULL;
	int rc;

	what.uid = charged_read(q);
	rc = request_end(q);
	if (rc == 0)
		rc = S_ISDIR(what.mode) || S_ISREG(what.mode) ? create(q, what, &obj) : EINVAL;
	return rc != 0 ? rc : node_reply(q, obj, 0);
}

static int
op_special(struct request *q)
{
	struct dfs_new what = {.owner = {.uid = geteuid(), .gid = getegid()}};
	char target[PATH_MAX];
	dfs_obj_t *obj = NULL;
	struct stat made;
	uid_t charged;
	int rc;

	wire_read(&q->args, &what.mode, &what.device, &target);
	charged = charged_read(q);
	rc = request_end(q);
	if (rc != 0)
		return rc;
	if (!S_ISLNK(what.mode) && !S_ISFIFO(what.mode) && !S_ISSOCK(what.mode) &&
	    !S_ISCHR(what.mode) && !S_ISBLK(what.mode))
		rc = EINVAL;
	else if (S_ISLNK(what.mode) || is_for_another(q, charged))
		rc = create(q, (struct dfs_charged){charged, what.mode, target, what.device}, &obj);
	else if (q->extras->create_as == NULL)
		rc = ENOTSUP;
	else
		rc = q->extras->create_as(q->at->dfs, q->at->obj, q->name, &what, &obj, &made);
	return rc != 0 ? rc : dfs_release(obj);
}

/* Store a whole file. Returns ENOTEMPTY if it must have no extended attributes, but has inherited
 * some. */
static int
op_put(struct request *q)
{
	char name[NAME_MAX + 1];
	daos_size_t names_len = 0;
	dfs_obj_t *obj = NULL;
	daos_obj_id_t oid;
	const void *data;
	struct stat st;
	int what, rc, close_rc;
	size_t len;
	bool bare;

	codec_rd_str(&q->args, name, sizeof(name));
	wire_rd_stat(&q->args, &st, &oid);
	what = (int)(codec_rd_u32(&q->args) & SET_ATTR_BITS);
	bare = codec_rd_bool(&q->args);
	data = wire_rd_rest(&q->args, &len);
	rc = request_end(q);
	if (rc == 0)
		rc = create(q, (struct dfs_charged){st.st_uid, S_IFREG | 0600}, &obj);
	if (rc != 0)
		return rc;
	if (bare && (rc = dfs_listxattr(q->at->dfs, obj, NULL, &names_len)) == 0 && names_len > 0)
		rc = ENOTEMPTY;
	if (rc == 0)
		rc = data_write(q->at->dfs, obj, 0, data, len);
	if (rc == 0)
		rc = dfs_osetattr(q->at->dfs, obj, &st, what);
	close_rc = dfs_release(obj);
	if (rc == 0 && (rc = close_rc) == 0)
		rc = dfs_move(q->at->dfs, q->at->obj, q->name, q->at->obj, name, NULL);
	if (rc != 0 && rc != ENOENT)
		dfs_remove(q->at->dfs, q->at->obj, q->name, false, NULL);
	return rc;
}

/* --- names --- */

static int
op_list(struct request *q)
{
	struct dirent *names;
	uint32_t nr = 0;
	int rc;

	if (atomic_exchange(&q->at->listing, true))
		return EBUSY;
	names = calloc(WIRE_NAMES_MAX, sizeof(*names));
	rc = names == NULL ? ENOMEM : 0;
	while (rc == 0 && nr == 0 && !daos_anchor_is_eof(&q->at->anchor)) {
		nr = WIRE_NAMES_MAX;
		rc = dfs_readdir(q->at->dfs, q->at->obj, &q->at->anchor, &nr, names);
	}
	codec_wr_bool(&q->reply, daos_anchor_is_eof(&q->at->anchor));
	q->at->listing = false;
	codec_wr_varint(&q->reply, nr);
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		codec_wr_str(&q->reply, names[i].d_name);
	free(names);
	return rc;
}

static int
op_read_link(struct request *q)
{
	char target[PATH_MAX + 1] = "";
	daos_size_t size = PATH_MAX;
	dfs_obj_t *obj = NULL;
	int rc = lookup(q, O_RDONLY, &obj, NULL);

	if (rc != 0)
		return rc;
	rc = dfs_get_symlink_value(obj, target, &size);
	dfs_release(obj);
	codec_wr_str(&q->reply, target);
	return rc == 0 && size > PATH_MAX ? ENAMETOOLONG : rc;
}

/* Read a second directory of the same mount, and a name in it. */
static int
target_read(struct request *q, const struct handle **ret_dir, char (*name)[NAME_MAX + 1])
{
	*ret_dir = request_handle(q, HANDLE_NODE);
	return request_read(q, name) ?: (*ret_dir)->dfs != q->at->dfs ? EXDEV : 0;
}

static int
op_link(struct request *q)
{
	const struct handle *dir;
	const int rc = target_read(q, &dir, &q->name);

	if (rc != 0 || q->extras->link == NULL)
		return rc != 0 ? rc : ENOTSUP;
	return q->extras->link(dir->dfs, q->at->obj, dir->obj, q->name);
}

static int
op_rename(struct request *q)
{
	const struct handle *dir;
	char name[NAME_MAX + 1];
	const int rc = target_read(q, &dir, &name);

	return rc != 0 ? rc : dfs_move(dir->dfs, q->at->obj, q->name, dir->obj, name, NULL);
}

static int
op_remove(struct request *q)
{
	return dfs_remove(q->at->dfs, q->at->obj, q->name, false, NULL);
}

/* --- attributes --- */

static int
op_stat(struct request *q)
{
	daos_obj_id_t oid = {0};
	dfs_obj_t *obj = NULL;
	struct stat st = {0};
	int rc = q->name[0] == '\0' ? dfs_ostat(q->at->dfs, q->at->obj, &st)
				    : lookup(q, naming(q), &obj, &st);

	if (rc == 0)
		rc = dfs_obj2id(obj != NULL ? obj : q->at->obj, &oid);
	if (obj != NULL)
		dfs_release(obj);
	wire_wr_stat(&q->reply, &st, oid);
	return rc;
}

static int
op_set_attr(struct request *q)
{
	dfs_obj_t *obj = NULL;
	daos_obj_id_t oid;
	struct stat st;
	int what, rc;

	wire_rd_stat(&q->args, &st, &oid);
	what = (int)(codec_rd_u32(&q->args) & SET_ATTR_BITS);
	rc = request_end(q);
	if (rc == 0 && q->name[0] != '\0')
		rc = lookup(q, naming(q), &obj, NULL);
	if (rc == 0)
		rc = dfs_osetattr(q->at->dfs, obj != NULL ? obj : q->at->obj, &st, what);
	if (obj != NULL)
		dfs_release(obj);
	return rc;
}

static int
op_layout(struct request *q)
{
	dfs_obj_info_t *info = WITH_ROOM(dfs_obj_info_t);
	const int rc = dfs_obj_get_info(q->at->dfs, q->at->obj, info);

	wire_write(&q->reply, info->doi_oclass_id, info->doi_file_oclass_id, info->doi_chunk_size);
	return rc;
}

static int
op_protection(struct request *q)
{
	if (q->extras->protection == NULL)
		return ENOSYS;
	codec_wr_u32(&q->reply, q->extras->protection(q->at->obj));
	return 0;
}

/* Add the value of an extended attribute to the reply, or with name NULL the list of names. */
static int
xattr_reply(struct request *q, const char *name)
{
	void *buf = calloc(1, XATTR_SIZE_MAX);
	daos_size_t len = XATTR_SIZE_MAX;
	int rc = buf == NULL    ? ENOMEM
		 : name == NULL ? dfs_listxattr(q->at->dfs, q->at->obj, buf, &len)
				: dfs_getxattr(q->at->dfs, q->at->obj, name, buf, &len);

	if (rc == 0 && len > XATTR_SIZE_MAX)
		rc = E2BIG;
	if (rc == 0)
		codec_wr_bytes(&q->reply, buf, len);
	free(buf);
	return rc;
}

static int
op_list_xattr(struct request *q)
{
	return xattr_reply(q, NULL);
}

static int
op_get_xattr(struct request *q)
{
	return xattr_reply(q, q->name);
}

static int
op_set_xattr(struct request *q)
{
	const bool removes = codec_rd_bool(&q->args);
	size_t len;
	const void *value = wire_rd_rest(&q->args, &len);
	const int rc = request_end(q);

	if (rc != 0)
		return rc;
	return removes ? dfs_removexattr(q->at->dfs, q->at->obj, q->name)
		       : dfs_setxattr(q->at->dfs, q->at->obj, q->name, value, len, 0);
}

const struct child_op file_ops[] = {
    {WIRE_OPEN_PATH, op_open_path, HANDLE_MOUNT | OP_MORE},
    {WIRE_OPEN, op_open, HANDLE_NODE | OP_NAME | OP_MORE},
    {WIRE_CREATE, op_create, HANDLE_NODE | OP_NAME | OP_MORE},
    {WIRE_SPECIAL, op_special, HANDLE_NODE | OP_NAME | OP_MORE},
    {WIRE_PUT, op_put, HANDLE_NODE | OP_NAME | OP_MORE},
    {WIRE_LIST, op_list, HANDLE_NODE},
    {WIRE_STAT, op_stat, HANDLE_NODE | OP_NAME},
    {WIRE_SET_ATTR, op_set_attr, HANDLE_NODE | OP_NAME | OP_MORE},
    {WIRE_LAYOUT, op_layout, HANDLE_NODE},
    {WIRE_PROTECTION, op_protection, HANDLE_NODE},
    {WIRE_READ_LINK, op_read_link, HANDLE_NODE | OP_NAME},
    {WIRE_LINK, op_link, HANDLE_NODE | OP_MORE},
    {WIRE_RENAME, op_rename, HANDLE_NODE | OP_NAME | OP_MORE},
    {WIRE_REMOVE, op_remove, HANDLE_NODE | OP_NAME},
    {WIRE_READ_SPARSE, op_read_sparse, HANDLE_NODE | OP_NUMBER | OP_LEN},
    {WIRE_WRITE, op_write, HANDLE_NODE | OP_NUMBER | OP_DATA},
    {WIRE_ZERO, op_zero, HANDLE_NODE | OP_NUMBER | OP_LEN},
    {WIRE_NEXT_DATA, op_next_data, HANDLE_NODE | OP_NUMBER},
    {WIRE_SYNC, op_sync, HANDLE_NODE},
    {WIRE_LIST_XATTR, op_list_xattr, HANDLE_NODE},
    {WIRE_GET_XATTR, op_get_xattr, HANDLE_NODE | OP_NAME},
    {WIRE_SET_XATTR, op_set_xattr, HANDLE_NODE | OP_NAME | OP_MORE},
    {0},
};
