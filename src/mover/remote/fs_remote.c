/*
 * A POSIX container behind the child. Each call is at most one round trip, and closing a node that
 * was not written is none. In a mount that is only read, opening a file also brings its beginning.
 */
#include <assert.h>
#include <errno.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/hash.h"
#include "mover/remote/remote.h"
#include "client/dfs/attr/ctime.h"
#include "client/dfs/dfs_types.h"

static_assert((int)WIRE_NAMES_MAX <= (int)FS_PAGE_NR, "a reply fits a page");

struct remote_node {
	uint64_t handle;
	bool writes;
	bool listed;    /* to its end */
	bool no_xattrs; /* for certain */
	size_t head_len;
	uint8_t head[];
};

/* Begin a request about a node, or with a name about an entry of it. */
static void
call_begin(struct remote_call *c, const struct fs_node *node, const char *name)
{
	remote_call_init(c, node->fs->remote);
	codec_wr_u64(&c->args, node->remote->handle);
	if (name != NULL)
		codec_wr_str(&c->args, name);
}

static int
call_send(struct remote_call *c, uint32_t op)
{
	const int rc = remote_call(c, op);

	return rc < 0 ? EIO : rc;
}

/* For a request without results. */
static int
call_run(struct remote_call *c, uint32_t op)
{
	return remote_call_end(c, call_send(c, op));
}

/* Send a request that opens a node. */
static int
call_open(struct remote_call *c, uint32_t op, enum wire_open how, const struct fs *fs,
	  struct fs_node *ret)
{
	struct remote_node fields = {.writes = how == WIRE_OPEN_WRITE}, *node = NULL;
	const void *head = "";
	int rc = call_send(c, op);

	if (rc == 0 && how == WIRE_OPEN_HEAD) {
		fields.no_xattrs = !codec_rd_bool(&c->reply);
		fields.head_len = codec_rd_u32(&c->reply);
		if (fields.head_len > WIRE_HEAD_BYTES)
			codec_rd_fail(&c->reply);
		head = codec_rd_ref(&c->reply, fields.head_len);
	}
	if (rc == 0)
		fields.handle = codec_rd_u64(&c->reply);
	if (rc == 0 && c->reply.err == 0)
		node = malloc(sizeof(*node) + fields.head_len);
	if (node != NULL) {
		*node = fields;
		memcpy(node->head, head, fields.head_len);
	}
	rc = remote_call_end(c, rc);
	if (rc == 0 && node == NULL) {
		remote_release_later(fs->remote, fields.handle);
		return ENOMEM;
	}
	if (rc == 0)
		*ret = (struct fs_node){.fs = fs, .remote = node};
	else
		free(node);
	return rc;
}

static int
remote_open_path(const struct fs *fs, const char *path, struct fs_node *ret)
{
	struct remote_call c;

	remote_call_init(&c, fs->remote);
	codec_wr_u64(&c.args, fs->mount);
	codec_wr_str(&c.args, path);
	return call_open(&c, WIRE_OPEN_PATH, WIRE_OPEN_DIR, fs, ret);
}

static int
remote_open_entry(const struct fs_node *dir, const char *name, int flags, struct fs_node *ret)
{
	const enum wire_open how = flags == O_PATH               ? WIRE_OPEN_ANY
				   : flags == O_DIRECTORY        ? WIRE_OPEN_DIR
				   : flags == O_RDWR             ? WIRE_OPEN_WRITE
				   : dir->fs->access == O_RDONLY ? WIRE_OPEN_HEAD
								 : WIRE_OPEN_READ;
	struct remote_call c;

	call_begin(&c, dir, name);
	codec_wr_varint(&c.args, how);
	return call_open(&c, WIRE_OPEN, how, dir->fs, ret);
}

static int
remote_create(const struct fs_node *dir, const char *name, const struct fs_new *what,
	      struct fs_node *ret)
{
	const bool is_special = !S_ISREG(what->mode) && !S_ISDIR(what->mode);
	struct remote_call c;

	call_begin(&c, dir, name);
	codec_wr_u32(&c.args, what->mode);
	if (is_special) {
		codec_wr_u64(&c.args, what->device);
		codec_wr_str(&c.args, S_ISLNK(what->mode) ? what->target : "");
	}
	if ((remote_hello(dir->fs->remote)->caps & WIRE_CAP_CHARGES) != 0)
		codec_wr_u32(&c.args, what->uid);
	return is_special
		   ? call_run(&c, WIRE_SPECIAL)
		   : call_open(&c, WIRE_CREATE,
			       S_ISDIR(what->mode) ? WIRE_OPEN_DIR : WIRE_OPEN_WRITE, dir->fs, ret);
}

static void
attrs_write(struct codec_wr *wr, const struct stat *st, int what)
{
	struct stat set = {.st_mode = st->st_mode, .st_uid = st->st_uid, .st_gid = st->st_gid};

	if (what & FS_TIMES) {
		set.st_atim = st->st_atim;
		set.st_mtim = st->st_mtim;
	}
	if (what & FS_SIZE)
		set.st_size = st->st_size;
	wire_wr_stat(wr, &set, (daos_obj_id_t){0});
	codec_wr_u32(wr, dfs_flags_of(what));
}

/* The child creates the file with a mode of its own, and refuses what is unusual. */
static int
remote_store(const struct fs_node *dir, struct fs_file *f)
{
	char temp[TEMP_NAME_SIZE];
	struct remote_call c;
	int rc = ENOTSUP;

	if ((f->what & FS_MODE) != 0 && f->st.st_size <= WIRE_DATA_MAX) {
		call_begin(&c, dir, temp_name(f->name, temp));
		codec_wr_str(&c.args, f->name);
		attrs_write(&c.args, &f->st, f->what);
		codec_wr_bool(&c.args, (f->what & FS_XATTRS) != 0);
		c.data = f->data;
		c.data_len = (size_t)f->st.st_size;
		rc = call_run(&c, WIRE_PUT);
	}
	return rc == 0 || rc == ETIMEDOUT ? rc : fs_store_in_steps(dir, f);
}

/* The child's user counts, and ids keep their numbers. */
static void
remote_fit_owner(const struct fs *fs, struct stat *st)
{
	const struct wire_hello *user = remote_hello(fs->remote);
	bool is_member = user->uid == 0;

	for (uint32_t i = 0; i < user->group_nr; i++)
		is_member |= user->groups[i] == st->st_gid;
	st->st_uid = user->uid == 0 ? st->st_uid : user->uid;
	st->st_gid = is_member ? st->st_gid : user->gid;
}

static int
remote_close_node(struct fs_node *node)
{
	struct remote_call c;
	int rc = 0;

	if (node->remote->writes) {
		call_begin(&c, node, NULL);
		rc = call_run(&c, WIRE_RELEASE);
	} else {
		remote_release_later(node->fs->remote, node->remote->handle);
	}
	free(node->remote);
	node->remote = NULL;
	return rc;
}

static int
remote_list(struct fs_node *dir, struct fs_entry *entries, uint32_t *ret_nr)
{
	struct remote_call c;
	bool ends = false;
	uint32_t nr = 0;
	int rc;

	*ret_nr = 0;
	if (dir->remote->listed)
		return 0;
	call_begin(&c, dir, NULL);
	rc = call_send(&c, WIRE_LIST);
	if (rc == 0) {
		ends = codec_rd_bool(&c.reply);
		nr = (uint32_t)codec_rd_varint_max(&c.reply, WIRE_NAMES_MAX);
	}
	for (uint32_t i = 0; i < nr; i++) {
		codec_rd_str(&c.reply, entries[i].name, sizeof(entries[i].name));
		if (!name_is_safe(entries[i].name))
			codec_rd_fail(&c.reply);
	}
	rc = remote_call_end(&c, rc);
	if (rc == 0) {
		dir->remote->listed = ends;
		*ret_nr = nr;
	}
	return rc;
}

static bool
type_is_known(mode_t mode)
{
	return S_ISREG(mode) || S_ISDIR(mode) || S_ISLNK(mode) || S_ISFIFO(mode) ||
	       S_ISSOCK(mode) || S_ISCHR(mode) || S_ISBLK(mode);
}

static int
remote_stat(const struct fs_node *node, const char *name, struct stat *ret)
{
	struct remote_call c;
	daos_obj_id_t oid;
	int rc;

	call_begin(&c, node, name != NULL ? name : "");
	rc = call_send(&c, WIRE_STAT);
	if (rc == 0) {
		wire_rd_stat(&c.reply, ret, &oid);
		fs_identify(node->fs, oid, ret);
	}
	rc = remote_call_end(&c, rc);
	return rc == 0 && !type_is_known(ret->st_mode) ? EIO : rc;
}

static int
remote_set_attr(const struct fs_node *node, const char *name, const struct stat *st, int what)
{
	struct remote_call c;

	call_begin(&c, node, name != NULL ? name : "");
	attrs_write(&c.args, st, what);
	return call_run(&c, WIRE_SET_ATTR);
}

static int
remote_read_link(const struct fs_node *dir, const char *name, char target[PATH_MAX])
{
	struct remote_call c;
	int rc;

	call_begin(&c, dir, name);
	rc = call_send(&c, WIRE_READ_LINK);
	if (rc == 0)
		codec_rd_str(&c.reply, target, PATH_MAX);
	return remote_call_end(&c, rc);
}

static int
remote_link(const struct fs_node *dir, const char *name, const struct fs_node *new_dir,
	    const char *new_name)
{
	struct fs_node file = {0};
	struct remote_call c;
	int rc = (remote_hello(dir->fs->remote)->caps & WIRE_CAP_HARD_LINKS) == 0
		     ? ENOTSUP
		     : remote_open_entry(dir, name, O_PATH, &file);

	if (rc == 0) {
		call_begin(&c, &file, NULL);
		codec_wr_u64(&c.args, new_dir->remote->handle);
		codec_wr_str(&c.args, new_name);
		rc = call_run(&c, WIRE_LINK);
	}
	fs_close(&file);
	return rc;
}

static int
remote_rename(const struct fs_node *dir, const char *name, const struct fs_node *new_dir,
	      const char *new_name)
{
	struct remote_call c;

	call_begin(&c, dir, name);
	codec_wr_u64(&c.args, new_dir->remote->handle);
	codec_wr_str(&c.args, new_name);
	return call_run(&c, WIRE_RENAME);
}

static int
remote_unlink(const struct fs_node *dir, const char *name)
{
	struct remote_call c;

	call_begin(&c, dir, name);
	return call_run(&c, WIRE_REMOVE);
}

/* Call fn for pieces of the range that fit a request. */
static int
pieces_run(const struct fs_node *file, struct fs_range r,
	   int (*fn)(const struct fs_node *file, struct fs_range r))
{
	int rc = 0;

	for (uint64_t at = 0; rc == 0 && at < r.len; at += WIRE_DATA_MAX)
		rc = fn(file, (struct fs_range){(uint8_t *)r.buf + at, r.off + at,
						MIN(WIRE_DATA_MAX, r.len - at)});
	return rc;
}

/* Decode a reply to WIRE_READ_SPARSE, and return the number of bytes that it stands for. */
static size_t
sparse_take(struct codec_rd *rd, struct fs_range into)
{
	uint8_t *buf = into.buf;
	size_t at = 0;

	while (rd->err == 0 && codec_rd_left(rd) > 0) {
		const size_t zero_nr = codec_rd_varint_max(rd, into.len - at);
		size_t len = 0;
		const void *data = codec_rd_blob(rd, into.len - at - zero_nr, &len);

		if (rd->err != 0)
			break;
		memset(buf + at, 0, zero_nr);
		if (len > 0)
			memcpy(buf + at + zero_nr, data, len);
		at += zero_nr + len;
	}
	return at;
}

static int
piece_read(const struct fs_node *file, struct fs_range r)
{
	const bool is_sparse = (remote_hello(file->fs->remote)->caps & WIRE_CAP_READ_SPARSE) != 0;
	struct remote_call c;
	size_t len = 0;
	int rc;

	if (r.off <= file->remote->head_len && r.len <= file->remote->head_len - r.off) {
		memcpy(r.buf, file->remote->head + r.off, r.len);
		return 0;
	}
	call_begin(&c, file, NULL);
	codec_wr_u64(&c.args, r.off);
	codec_wr_varint(&c.args, r.len);
	c.expected_bytes = r.len;
	rc = call_send(&c, is_sparse ? WIRE_READ_SPARSE : WIRE_READ);
	if (rc == 0 && is_sparse) {
		len = sparse_take(&c.reply, r);
	} else if (rc == 0) {
		len = MIN(r.len, codec_rd_left(&c.reply));
		codec_rd_bytes(&c.reply, r.buf, len);
	}
	rc = remote_call_end(&c, rc);
	return rc == 0 && len < r.len ? ENODATA : rc;
}

static int
piece_write(const struct fs_node *file, struct fs_range r)
{
	struct remote_call c;

	call_begin(&c, file, NULL);
	codec_wr_u64(&c.args, r.off);
	c.data = r.buf;
	c.data_len = r.len;
	return call_run(&c, WIRE_WRITE);
}

static int
piece_punch(const struct fs_node *file, struct fs_range r)
{
	struct remote_call c;

	call_begin(&c, file, NULL);
	codec_wr_u64(&c.args, r.off);
	codec_wr_varint(&c.args, r.len);
	return call_run(&c, WIRE_ZERO);
}

static int
remote_read(const struct fs_node *file, struct fs_range r)
{
	return pieces_run(file, r, piece_read);
}

static int
remote_write(const struct fs_node *file, struct fs_range r)
{
	return pieces_run(file, r, piece_write);
}

static int
remote_punch(const struct fs_node *file, struct fs_range r)
{
	return pieces_run(file, r, piece_punch);
}

static uint64_t
remote_next_data(const struct fs_node *file, uint64_t off)
{
	struct remote_call c;
	uint64_t data = off;
	int rc;

	if ((remote_hello(file->fs->remote)->caps & WIRE_CAP_HOLES) == 0)
		return off;
	call_begin(&c, file, NULL);
	codec_wr_u64(&c.args, off);
	rc = call_send(&c, WIRE_NEXT_DATA);
	if (rc == 0)
		data = codec_rd_u64(&c.reply);
	return remote_call_end(&c, rc) == 0 && data > off ? data : off;
}

/* In this project's libdfs a write is durable when it returns. */
static int
remote_sync(const struct fs_node *file)
{
	struct remote_call c;

	if ((remote_hello(file->fs->remote)->caps & WIRE_CAP_OURS) != 0)
		return 0;
	call_begin(&c, file, NULL);
	return call_run(&c, WIRE_SYNC);
}

/* Each name of a list has its end, and fits an entry's. */
static bool
names_are_valid(const char *names, size_t len)
{
	for (size_t at = 0; at < len; at += strlen(names + at) + 1)
		if (memchr(names + at, '\0', MIN(len - at, XATTR_NAME_MAX + 1)) == NULL)
			return false;
	return true;
}

/* name NULL: the list of names. */
static int
xattr_fetch(const struct fs_node *node, const char *name, void *buf, size_t *size)
{
	const size_t room = *size;
	struct remote_call c;
	const char *bytes;
	int rc;

	if (node->remote->no_xattrs) {
		*size = 0;
		return name != NULL ? ENODATA : 0;
	}
	call_begin(&c, node, name);
	rc = call_send(&c, name != NULL ? WIRE_GET_XATTR : WIRE_LIST_XATTR);
	if (rc == 0) {
		bytes = wire_rd_rest(&c.reply, size);
		if (*size > XATTR_SIZE_MAX || (name == NULL && !names_are_valid(bytes, *size)))
			codec_rd_fail(&c.reply);
		else if (*size <= room && *size > 0)
			memcpy(buf, bytes, *size);
	}
	rc = remote_call_end(&c, rc);
	return rc == 0 && room != 0 && *size > room ? ERANGE : rc;
}

static int
remote_list_xattr(const struct fs_node *node, char *buf, size_t *size)
{
	return xattr_fetch(node, NULL, buf, size);
}

static int
remote_set_xattr(const struct fs_node *node, const char *name, const void *buf, size_t size)
{
	const bool has_acls = (remote_hello(node->fs->remote)->caps & WIRE_CAP_OURS) != 0;
	struct remote_call c;

	if (strncmp(name, "system.", strlen("system.")) == 0 &&
	    (!has_acls || (strcmp(name, ACL_ACCESS) != 0 && strcmp(name, ACL_DEFAULT) != 0)))
		return ENOTSUP; /* libdfs would store an ACL that nothing enforces */
	call_begin(&c, node, name);
	codec_wr_bool(&c.args, buf == NULL);
	c.data = buf;
	c.data_len = buf != NULL ? size : 0;
	return call_run(&c, WIRE_SET_XATTR);
}

static int
remote_layout(const struct fs_node *node, const struct stat *st, struct fs_layout *ret)
{
	const int etag_rc =
	    S_ISDIR(st->st_mode) ? ENODATA : xattr_fetch(node, DFS_S3_XATTR, NULL, &(size_t){0});
	struct remote_call c;
	int rc;

	call_begin(&c, node, NULL);
	rc = call_send(&c, WIRE_LAYOUT);
	if (rc == 0) {
		*ret = (struct fs_layout){.oclass = codec_rd_u32(&c.reply),
					  .ctime_ns = etag_rc == 0 ? time_ns(st->st_ctim) : 0};
		ret->default_oclass = codec_rd_u32(&c.reply);
		ret->chunk_bytes = codec_rd_u64(&c.reply);
	}
	return remote_call_end(&c, rc) ?: etag_rc == ENODATA ? 0 : etag_rc;
}

static const struct fs_ops remote_ops = {
    .traits = {.kind = "DAOS",
	       .is_container = true,
	       .renames = true,
	       .is_far = true,
	       .has_exact_times = true,
	       .lane_nr = FS_LANE_NR,
	       .whole_bytes = FS_BUFFER_BYTES},
    .open_path = remote_open_path,
    .open = remote_open_entry,
    .create = remote_create,
    .store = remote_store,
    .layout = remote_layout,
    .fit_owner = remote_fit_owner,
    .sync_all = remote_sync,
    .close = remote_close_node,
    .list = remote_list,
    .stat = remote_stat,
    .set_attr = remote_set_attr,
    .read_link = remote_read_link,
    .link = remote_link,
    .rename = remote_rename,
    .unlink = remote_unlink,
    .rmdir = remote_unlink,
    .read = remote_read,
    .write = remote_write,
    .punch = remote_punch,
    .next_data = remote_next_data,
    .sync = remote_sync,
    .list_xattr = remote_list_xattr,
    .get_xattr = xattr_fetch,
    .set_xattr = remote_set_xattr,
};

int
remote_protection(const struct fs_node *node, uint32_t *ret_flags)
{
	struct remote_call c;
	int rc;

	call_begin(&c, node, NULL);
	rc = call_send(&c, WIRE_PROTECTION);
	if (rc == 0)
		*ret_flags = codec_rd_u32(&c.reply);
	return remote_call_end(&c, rc);
}

/* The group and the ACL stay behind: their names belong to this system. */
int
remote_cont_create(struct remote *r, uint64_t pool, const char *label, const dfs_attr_t *attr,
		   uuid_t ret_uuid)
{
	const uint32_t nr = attr->da_props != NULL ? attr->da_props->dpp_nr : 0;
	struct remote_call c;
	int rc;

	remote_call_init(&c, r);
	codec_wr_u64(&c.args, pool);
	codec_wr_str(&c.args, label);
	codec_wr_u32(&c.args, attr->da_dir_oclass_id);
	codec_wr_u32(&c.args, attr->da_file_oclass_id);
	codec_wr_u64(&c.args, attr->da_chunk_size);
	for (uint32_t i = 0; i < nr; i++) {
		const struct daos_prop_entry *e = &attr->da_props->dpp_entries[i];

		if (wire_prop_is_number(e->dpe_type)) {
			codec_wr_u32(&c.args, e->dpe_type);
			codec_wr_u64(&c.args, e->dpe_val);
		}
	}
	rc = call_send(&c, WIRE_CONT_CREATE);
	if (rc == 0)
		codec_rd_uuid(&c.reply, ret_uuid);
	return remote_call_end(&c, rc);
}

int
remote_mount(struct remote *r, uint64_t cont, const uuid_t uuid, int access, daos_epoch_t epoch,
	     bool checks, struct fs *ret)
{
	struct fs fs = {.ops = &remote_ops,
			.remote = r,
			.account = remote_hello(r)->uid,
			.access = access,
			.epoch = epoch,
			.dev = hash_bytes(uuid, sizeof(uuid_t), 0)};
	struct remote_call c;
	int rc;

	remote_call_init(&c, r);
	codec_wr_u64(&c.args, cont);
	codec_wr_bool(&c.args, access != O_RDONLY);
	codec_wr_bool(&c.args, checks);
	codec_wr_u64(&c.args, epoch);
	rc = call_send(&c, WIRE_MOUNT);
	if (rc == 0)
		fs.mount = codec_rd_u64(&c.reply);
	rc = remote_call_end(&c, rc);
	if (rc == 0)
		*ret = fs;
	return rc;
}

void
remote_unmount(struct fs *fs)
{
	if (fs->remote != NULL)
		remote_release_later(fs->remote, fs->mount);
	fs->remote = NULL;
}
