/*
 * The mover's back end (../fs.h) for a POSIX container in another system, which it reaches through
 * a child process. Each call is at most one round trip, and closing a node that was not written is
 * none. In a mount that is only read, opening a file also brings its beginning.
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
	bool listed;    /* the directory has been listed to its end */
	bool no_xattrs; /* it is known to have no extended attributes */
	size_t head_len;
	uint8_t head[];
};

/* remote_call_of() and remote_ask() with a node as the first argument. */
#define node_call(node, ...)                                                                       \
	remote_call_of((node)->fs->remote, (node)->remote->handle __VA_OPT__(, ) __VA_ARGS__)
#define node_ask(node, op, arguments, results)                                                     \
	errno_of(remote_ask((node)->fs->remote, op,                                                \
			    ((node)->remote->handle, WIRE_LIST_OF arguments), results))

static int
errno_of(int status)
{
	return status < 0 ? EIO : status;
}

static bool
child_has(const struct fs *fs, enum wire_cap cap)
{
	return (remote_hello(fs->remote)->caps & cap) != 0;
}

/* For a request without results. */
static int
call_run(struct remote_call *c, uint32_t op)
{
	return errno_of(remote_call_end(c, remote_call(c, op)));
}

/* Send a request that opens a node. */
static int
call_open(struct remote_call *c, uint32_t op, enum wire_open how, const struct fs *fs,
	  struct fs_node *ret)
{
	struct remote_node fields = {.writes = how == WIRE_OPEN_WRITE}, *node = NULL;
	const void *head = "";
	int rc = errno_of(remote_call(c, op));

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
	struct remote_call c = remote_call_of(fs->remote, fs->mount, path);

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
	struct remote_call c = node_call(dir, name);

	codec_wr_varint(&c.args, how);
	return call_open(&c, WIRE_OPEN, how, dir->fs, ret);
}

static int
remote_create(const struct fs_node *dir, const char *name, const struct fs_new *what,
	      struct fs_node *ret)
{
	const bool is_special = !S_ISREG(what->mode) && !S_ISDIR(what->mode);
	struct remote_call c = node_call(dir, name, what->mode);

	if (is_special)
		wire_write(&c.args, what->device, S_ISLNK(what->mode) ? what->target : "");
	if (child_has(dir->fs, WIRE_CAP_CHARGES))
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

/* Store a whole file with one request if possible. The child creates the file with a mode of its
 * own, and refuses what is unusual. */
static int
remote_store(const struct fs_node *dir, struct fs_file *f)
{
	char temp[TEMP_NAME_SIZE];
	int rc = ENOTSUP;

	if ((f->what & FS_MODE) != 0 && f->st.st_size <= WIRE_DATA_MAX) {
		struct remote_call c = node_call(dir, temp_name(f->name, temp), f->name);

		attrs_write(&c.args, &f->st, f->what);
		codec_wr_bool(&c.args, (f->what & FS_XATTRS) != 0);
		c.data = f->data;
		c.data_len = (size_t)f->st.st_size;
		rc = call_run(&c, WIRE_PUT);
	}
	return rc == 0 || rc == ETIMEDOUT ? rc : fs_store_in_steps(dir, f);
}

/* Fit the owner to what the child's user can give a file. Ids keep their numbers. */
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
	int rc = 0;

	if (node->remote->writes)
		rc = node_ask(node, WIRE_RELEASE, (), ());
	else
		remote_release_later(node->fs->remote, node->remote->handle);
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
	c = node_call(dir);
	rc = errno_of(remote_call(&c, WIRE_LIST));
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
	struct remote_call c = node_call(node, name != NULL ? name : "");
	int rc = errno_of(remote_call(&c, WIRE_STAT));
	daos_obj_id_t oid;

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
	struct remote_call c = node_call(node, name != NULL ? name : "");

	attrs_write(&c.args, st, what);
	return call_run(&c, WIRE_SET_ATTR);
}

static int
remote_read_link(const struct fs_node *dir, const char *name, char target[PATH_MAX])
{
	return node_ask(dir, WIRE_READ_LINK, (name), ((char(*)[PATH_MAX])target));
}

static int
remote_link(const struct fs_node *dir, const char *name, const struct fs_node *new_dir,
	    const char *new_name)
{
	scoped_node file = {0};
	int rc = child_has(dir->fs, WIRE_CAP_HARD_LINKS)
		     ? remote_open_entry(dir, name, O_PATH, &file)
		     : ENOTSUP;

	return rc != 0 ? rc : node_ask(&file, WIRE_LINK, (new_dir->remote->handle, new_name), ());
}

static int
remote_rename(const struct fs_node *dir, const char *name, const struct fs_node *new_dir,
	      const char *new_name)
{
	return node_ask(dir, WIRE_RENAME, (name, new_dir->remote->handle, new_name), ());
}

static int
remote_unlink(const struct fs_node *dir, const char *name)
{
	return node_ask(dir, WIRE_REMOVE, (name), ());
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
	const bool is_sparse = child_has(file->fs, WIRE_CAP_READ_SPARSE);
	struct remote_call c = node_call(file, r.off);
	size_t len = 0;
	int rc;

	codec_wr_varint(&c.args, r.len);
	c.expected_bytes = r.len;
	rc = errno_of(remote_call(&c, is_sparse ? WIRE_READ_SPARSE : WIRE_READ));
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
remote_read(const struct fs_node *file, struct fs_range r)
{
	int rc = 0;

	if (r.len > 0 && r.off <= file->remote->head_len &&
	    r.len <= file->remote->head_len - r.off) {
		memcpy(r.buf, file->remote->head + r.off, r.len);
		return 0;
	}
	for (uint64_t at = 0; rc == 0 && at < r.len; at += WIRE_DATA_MAX)
		rc = piece_read(file, (struct fs_range){(uint8_t *)r.buf + at, r.off + at,
							MIN(WIRE_DATA_MAX, r.len - at)});
	return rc;
}

static int
remote_write(const struct fs_node *file, struct fs_range r)
{
	int rc = 0;

	for (uint64_t at = 0; rc == 0 && at < r.len; at += WIRE_DATA_MAX) {
		struct remote_call c = node_call(file, r.off + at);

		c.data = (uint8_t *)r.buf + at;
		c.data_len = MIN(WIRE_DATA_MAX, r.len - at);
		rc = call_run(&c, WIRE_WRITE);
	}
	return rc;
}

static int
remote_punch(const struct fs_node *file, struct fs_range r)
{
	int rc = 0;

	for (uint64_t at = 0; rc == 0 && at < r.len; at += WIRE_DATA_MAX) {
		struct remote_call c = node_call(file, r.off + at);

		codec_wr_varint(&c.args, MIN(WIRE_DATA_MAX, r.len - at));
		rc = call_run(&c, WIRE_ZERO);
	}
	return rc;
}

static uint64_t
remote_next_data(const struct fs_node *file, uint64_t off)
{
	uint64_t data = off;

	return child_has(file->fs, WIRE_CAP_HOLES) &&
		       node_ask(file, WIRE_NEXT_DATA, (off), (&data)) == 0 && data > off
		   ? data
		   : off;
}

/* In this project's libdfs a write is durable when it returns. */
static int
remote_sync(const struct fs_node *file)
{
	return child_has(file->fs, WIRE_CAP_OURS) ? 0 : node_ask(file, WIRE_SYNC, (), ());
}

/* Does each name of the list end with a zero byte, within XATTR_NAME_MAX bytes? */
static bool
names_are_valid(const char *names, size_t len)
{
	for (size_t at = 0; at < len; at += strlen(names + at) + 1)
		if (memchr(names + at, '\0', MIN(len - at, XATTR_NAME_MAX + 1)) == NULL)
			return false;
	return true;
}

/* Get an extended attribute, or the list of names if `name` is NULL. */
static int
remote_get_xattr(const struct fs_node *node, const char *name, void *buf, size_t *size)
{
	const size_t room = *size;
	struct remote_call c;
	const char *bytes;
	int rc;

	if (node->remote->no_xattrs) {
		*size = 0;
		return name != NULL ? ENODATA : 0;
	}
	c = name != NULL ? node_call(node, name) : node_call(node);
	rc = errno_of(remote_call(&c, name != NULL ? WIRE_GET_XATTR : WIRE_LIST_XATTR));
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
remote_set_xattr(const struct fs_node *node, const char *name, const void *buf, size_t size)
{
	const bool has_acls = child_has(node->fs, WIRE_CAP_OURS);
	struct remote_call c;

	if (strncmp(name, "system.", strlen("system.")) == 0 &&
	    (!has_acls || (strcmp(name, ACL_ACCESS) != 0 && strcmp(name, ACL_DEFAULT) != 0)))
		return ENOTSUP; /* libdfs would store an ACL that nothing enforces */
	c = node_call(node, name, (bool)(buf == NULL));
	c.data = buf;
	c.data_len = buf != NULL ? size : 0;
	return call_run(&c, WIRE_SET_XATTR);
}

static int
remote_layout(const struct fs_node *node, const struct stat *st, struct fs_layout *ret)
{
	const int etag_rc = S_ISDIR(st->st_mode)
				? ENODATA
				: remote_get_xattr(node, DFS_S3_XATTR, NULL, &(size_t){0});

	ret->ctime_ns = etag_rc == 0 ? time_ns(st->st_ctim) : 0;
	return node_ask(node, WIRE_LAYOUT, (),
			(&ret->oclass, &ret->default_oclass, &ret->chunk_bytes))
		   ?: etag_rc == ENODATA ? 0
					 : etag_rc;
}

static const struct fs_ops remote_ops = {
    .traits = {.kind = "DAOS",
	       .noun = "container",
	       .is_container = true,
	       .renames = true,
	       .is_far = true,
	       .has_exact_times = true,
	       .has_account = true,
	       .lane_nr = FS_LANE_NR,
	       .thread_nr = 16,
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
    .get_xattr = remote_get_xattr,
    .set_xattr = remote_set_xattr,
};

int
remote_protection(const struct fs_node *node, uint32_t *ret_flags)
{
	return node_ask(node, WIRE_PROTECTION, (), (ret_flags));
}

/* The group and the ACL are not sent, because their names belong to this system. */
int
remote_cont_create(struct remote *r, uint64_t pool, const char *label, const dfs_attr_t *attr,
		   uuid_t ret_uuid)
{
	const uint32_t nr = attr->da_props != NULL ? attr->da_props->dpp_nr : 0;
	struct remote_call c = remote_call_of(r, pool, label, attr->da_dir_oclass_id,
					      attr->da_file_oclass_id, attr->da_chunk_size);
	int rc;

	for (uint32_t i = 0; i < nr; i++) {
		const struct daos_prop_entry *e = &attr->da_props->dpp_entries[i];

		if (wire_prop_is_number(e->dpe_type))
			wire_write(&c.args, e->dpe_type, e->dpe_val);
	}
	rc = errno_of(remote_call(&c, WIRE_CONT_CREATE));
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
	const bool writes = access != O_RDONLY;
	const int rc =
	    errno_of(remote_ask(r, WIRE_MOUNT, (cont, writes, checks, epoch), (&fs.mount)));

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
