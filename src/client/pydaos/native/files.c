/* POSIX containers through libdfs. Every failure is an OSError without a file name. */
#include "native.h"

#include <errno.h>
#include <string.h>

#include <daos/common.h>
#include <daos_fs.h>

/* libdfs exports these for the project's other programs (client/dfs/dfs_ext.h). */
int dfs_connect_checked(const char *pool, const char *cont, int access, dfs_t **dfs);
int dfs_move_exclusive(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
		       const char *new_name);
int dfs_move_over_file(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
		       const char *new_name);
int dfs_replace(dfs_t *dfs, dfs_obj_t *parent, const char *name, const char *new_name,
		const struct stat *expected);
int dfs_append_named(dfs_t *dfs, dfs_obj_t *obj, d_sg_list_t *sgl);
int dfs_permits(dfs_obj_t *obj, int access, bool real);
/* And these (client/dfs/attr/found.h, names/cont_link.h and core/reserved.h). */
int dfs_stat_found(dfs_obj_t *obj, struct stat *ret_st);
void dfs_stop_at_links(dfs_t *dfs);
int dfs_cont_link_describe(dfs_t *dfs, const char *path, char **ret_link, char **ret_url);
unsigned int dfs_name_reserved(const char *name, bool is_dir);
/* And these (client/dfs/stream/ahead.h). */
bool dfs_ahead_stream(struct dfs_ahead **ahead, dfs_obj_t *obj, int64_t file_bytes, void *buf,
		      int64_t len, int64_t off);
void dfs_ahead_destroy(struct dfs_ahead *ahead);

#define ACL_ACCESS  "system.posix_acl_access"
#define MOUNT       "pydaos.mount"
#define FILE_OR_DIR "pydaos.file"

enum { LIST_BATCH_MAX = 4096 };

static void
mount_close(void *dfs)
{
	dfs_disconnect(dfs);
}

static void
file_close(void *object)
{
	struct file *file = object;

	dfs_ahead_destroy(file->ahead);
	dfs_release(file->obj);
	free(file);
}

PyObject *
file_wrap(PyObject *mount, dfs_obj_t *obj)
{
	struct file *file = malloc(sizeof(*file));

	if (file == NULL) {
		dfs_release(obj);
		return PyErr_NoMemory();
	}
	*file =
	    (struct file){.mount = mount, .dfs = PyCapsule_GetPointer(mount, MOUNT), .obj = obj};
	return handle_create(file, FILE_OR_DIR, file_close, mount);
}

int
as_file(PyObject *capsule, struct file **ret_file)
{
	*ret_file = PyCapsule_GetPointer(capsule, FILE_OR_DIR);
	return *ret_file != NULL;
}

PyObject *
raise_either(int rc)
{
	return raise_errno(rc < 0 ? daos_der2errno(rc) : rc);
}

static PyObject *
mount_connect(PyObject *module, PyObject *args)
{
	const char *pool, *cont;
	int writable, rc;
	dfs_t *dfs;

	if (!PyArg_ParseTuple(args, "ssp", &pool, &cont, &writable))
		return NULL;
	WITHOUT_GIL(rc = dfs_connect_checked(pool, cont, writable ? O_RDWR : O_RDONLY, &dfs));
	if (rc != 0)
		return raise_errno(rc);
	dfs_stop_at_links(dfs);
	return handle_create(dfs, MOUNT, mount_close, NULL);
}

/* The management service knows whether the container's handle is still open. */
static int
handle_query(dfs_t *dfs, daos_cont_info_t *ret_info)
{
	daos_handle_t coh;
	int rc;

	if (dfs_cont_get(dfs, &coh) != 0)
		return 0;
	rc = daos_cont_query(coh, ret_info, NULL, NULL);
	dfs_cont_put(dfs, coh);
	return rc;
}

static PyObject *
mount_evicted(PyObject *module, PyObject *handle)
{
	dfs_t *dfs = PyCapsule_GetPointer(handle, MOUNT);
	int rc;

	if (dfs == NULL)
		return NULL;
	WITHOUT_GIL(rc = handle_query(dfs, &(daos_cont_info_t){0}));
	return PyBool_FromLong(rc == -DER_NO_HDL);
}

static int
pool_query(dfs_t *dfs, daos_pool_info_t *ret_info)
{
	daos_handle_t poh;
	int rc;

	if (dfs_pool_get(dfs, &poh) != 0)
		return -DER_NO_HDL;
	rc = daos_pool_query(poh, NULL, ret_info, NULL, NULL);
	dfs_pool_put(dfs, poh);
	return rc;
}

static PyObject *
mount_uuids(PyObject *module, PyObject *handle)
{
	dfs_t *dfs = PyCapsule_GetPointer(handle, MOUNT);
	char pool_text[DAOS_UUID_STR_SIZE], cont_text[DAOS_UUID_STR_SIZE];
	daos_pool_info_t pool = {0};
	daos_cont_info_t cont = {0};
	int rc;

	if (dfs == NULL)
		return NULL;
	WITHOUT_GIL(rc = pool_query(dfs, &pool));
	if (rc == 0)
		WITHOUT_GIL(rc = handle_query(dfs, &cont));
	if (rc != 0)
		return raise_either(rc);
	uuid_unparse_lower(pool.pi_uuid, pool_text);
	uuid_unparse_lower(cont.ci_uuid, cont_text);
	return Py_BuildValue("ss", pool_text, cont_text);
}

/* --- names --- */

static PyObject *
file_lookup(PyObject *module, PyObject *args)
{
	PyObject *mount;
	const char *path;
	dfs_obj_t *obj;
	int flags, rc;
	mode_t mode;
	dfs_t *dfs;

	if (!PyArg_ParseTuple(args, "Oyi", &mount, &path, &flags))
		return NULL;
	dfs = PyCapsule_GetPointer(mount, MOUNT);
	if (dfs == NULL)
		return NULL;
	WITHOUT_GIL(rc = dfs_lookup(dfs, path, flags, &obj, &mode, NULL));
	return rc != 0 ? raise_errno(rc) : Py_BuildValue("NI", file_wrap(mount, obj), mode);
}

static PyObject *
cont_link_find(PyObject *module, PyObject *args)
{
	PyObject *mount, *result;
	char *link, *url;
	const char *path;
	dfs_t *dfs;
	int rc;

	if (!PyArg_ParseTuple(args, "Oy", &mount, &path))
		return NULL;
	dfs = PyCapsule_GetPointer(mount, MOUNT);
	if (dfs == NULL)
		return NULL;
	WITHOUT_GIL(rc = dfs_cont_link_describe(dfs, path, &link, &url));
	if (rc != 0)
		return raise_errno(rc);
	result = Py_BuildValue("yy", link, url);
	free(link);
	free(url);
	return result;
}

static PyObject *
name_reserved(PyObject *module, PyObject *args)
{
	const char *name;
	int is_dir;

	if (!PyArg_ParseTuple(args, "yp", &name, &is_dir))
		return NULL;
	return PyLong_FromLong(dfs_name_reserved(name, is_dir));
}

static PyObject *
file_create(PyObject *module, PyObject *args)
{
	unsigned long long chunk_bytes;
	unsigned int mode, class;
	struct file *dir;
	const char *name;
	dfs_obj_t *obj;
	int rc;

	if (!PyArg_ParseTuple(args, "O&yIIK", as_file, &dir, &name, &mode, &class, &chunk_bytes))
		return NULL;
	WITHOUT_GIL(rc = dfs_open(dir->dfs, dir->obj, name, mode, O_RDWR | O_CREAT | O_EXCL, class,
				  chunk_bytes, NULL, &obj));
	return rc != 0 ? raise_errno(rc) : file_wrap(dir->mount, obj);
}

static PyObject *
link_read(PyObject *module, PyObject *args)
{
	char target[DFS_MAX_PATH + 1] = "";
	daos_size_t size = DFS_MAX_PATH;
	struct file *link;
	int rc;

	if (!PyArg_ParseTuple(args, "O&", as_file, &link))
		return NULL;
	WITHOUT_GIL(rc = dfs_get_symlink_value(link->obj, target, &size));
	return rc != 0 ? raise_errno(rc) : PyBytes_FromString(target);
}

static PyObject *
file_require(PyObject *module, PyObject *args)
{
	struct file *file;
	int access, rc;

	if (!PyArg_ParseTuple(args, "O&i", as_file, &file, &access))
		return NULL;
	WITHOUT_GIL(rc = dfs_permits(file->obj, access, false));
	return rc != 0 ? raise_errno(rc) : Py_NewRef(Py_None);
}

/* A file without an ACL takes away the one that its successor has inherited. */
static int
acl_copy(const struct file *from, const struct file *to)
{
	daos_size_t len = DFS_MAX_XATTR_LEN;
	void *acl = malloc(len);
	int rc = acl == NULL ? ENOMEM : dfs_getxattr(from->dfs, from->obj, ACL_ACCESS, acl, &len);

	if (rc == 0)
		rc = dfs_setxattr(to->dfs, to->obj, ACL_ACCESS, acl, len, 0);
	else if (rc == ENODATA)
		rc = dfs_removexattr(to->dfs, to->obj, ACL_ACCESS);
	free(acl);
	return rc == ENODATA ? 0 : rc;
}

/* A writer who may not give the file away stays its owner. */
static int
attr_copy(const struct file *to, struct stat st, int which)
{
	int rc = dfs_osetattr(to->dfs, to->obj, &st, which);

	return rc == EPERM && which != DFS_SET_ATTR_MODE ? 0 : rc;
}

static int
permissions_copy(const struct file *from, const struct file *to)
{
	struct stat old;
	int rc = dfs_ostat(from->dfs, from->obj, &old);

	old.st_mode &= 0777;
	if (rc == 0)
		rc = attr_copy(to, old, DFS_SET_ATTR_GID);
	if (rc == 0)
		rc = acl_copy(from, to);
	if (rc == 0)
		rc = attr_copy(to, old, DFS_SET_ATTR_MODE);
	return rc == 0 ? attr_copy(to, old, DFS_SET_ATTR_UID) : rc;
}

static PyObject *
file_copy_permissions(PyObject *module, PyObject *args)
{
	struct file *from, *to;
	int rc;

	if (!PyArg_ParseTuple(args, "O&O&", as_file, &from, as_file, &to))
		return NULL;
	WITHOUT_GIL(rc = permissions_copy(from, to));
	return rc != 0 ? raise_errno(rc) : Py_NewRef(Py_None);
}

static PyObject *
file_remove(PyObject *module, PyObject *args)
{
	struct file *dir;
	const char *name;
	int recursive, rc;

	if (!PyArg_ParseTuple(args, "O&yp", as_file, &dir, &name, &recursive))
		return NULL;
	WITHOUT_GIL(rc = dfs_remove(dir->dfs, dir->obj, name, recursive, NULL));
	return rc != 0 ? raise_errno(rc) : Py_NewRef(Py_None);
}

static PyObject *
file_move(PyObject *module, PyObject *args)
{
	const char *name, *new_name;
	struct file *dir, *new_dir;
	int exclusive = false, only_over_file = false, rc;

	if (!PyArg_ParseTuple(args, "O&yO&y|pp", as_file, &dir, &name, as_file, &new_dir, &new_name,
			      &exclusive, &only_over_file))
		return NULL;
	if (dir->dfs != new_dir->dfs)
		return raise_errno(EXDEV);
	if (exclusive)
		WITHOUT_GIL(
		    rc = dfs_move_exclusive(dir->dfs, dir->obj, name, new_dir->obj, new_name));
	else if (only_over_file)
		WITHOUT_GIL(
		    rc = dfs_move_over_file(dir->dfs, dir->obj, name, new_dir->obj, new_name));
	else
		WITHOUT_GIL(rc = dfs_move(dir->dfs, dir->obj, name, new_dir->obj, new_name, NULL));
	return rc != 0 ? raise_errno(rc) : Py_NewRef(Py_None);
}

/* The size of a file, and the bytes by which file_replace() recognises its present contents. What
 * a lookup of the name has just found spares a second one. */
static PyObject *
file_version(PyObject *module, PyObject *args)
{
	struct stat st = {0};
	struct file *dir, *found = NULL;
	const char *name;
	int rc = ESTALE;

	if (!PyArg_ParseTuple(args, "O&y|O&", as_file, &dir, &name, as_file, &found))
		return NULL;
	if (found != NULL)
		WITHOUT_GIL(rc = dfs_stat_found(found->obj, &st));
	if (rc != 0)
		WITHOUT_GIL(rc = dfs_stat(dir->dfs, dir->obj, name, &st));
	return rc != 0 ? raise_errno(rc)
		       : Py_BuildValue("Ly#", (long long)st.st_size, &st, (Py_ssize_t)sizeof(st));
}

static PyObject *
file_replace(PyObject *module, PyObject *args)
{
	const char *name, *new_name, *version;
	struct stat expected;
	struct file *dir;
	Py_ssize_t len;
	int rc;

	if (!PyArg_ParseTuple(args, "O&yyy#", as_file, &dir, &name, &new_name, &version, &len))
		return NULL;
	if (len != sizeof(expected))
		return raise_errno(EINVAL);
	memcpy(&expected, version, sizeof(expected));
	WITHOUT_GIL(rc = dfs_replace(dir->dfs, dir->obj, name, new_name, &expected));
	return rc != 0 ? raise_errno(rc) : Py_NewRef(Py_None);
}

static PyObject *
stat_tuple(const struct stat *st)
{
	return Py_BuildValue("ILdIId", st->st_mode, (long long)st->st_size,
			     (double)st->st_mtim.tv_sec + (double)st->st_mtim.tv_nsec / 1e9,
			     st->st_uid, st->st_gid,
			     (double)st->st_ctim.tv_sec + (double)st->st_ctim.tv_nsec / 1e9);
}

/* What a lookup has just found needs no second read of its entry. */
static PyObject *
file_stat(PyObject *module, PyObject *args)
{
	int is_just_found = false, rc = ESTALE;
	struct file *file;
	struct stat st;

	if (!PyArg_ParseTuple(args, "O&|p", as_file, &file, &is_just_found))
		return NULL;
	if (is_just_found)
		WITHOUT_GIL(rc = dfs_stat_found(file->obj, &st));
	if (rc == ESTALE)
		WITHOUT_GIL(rc = dfs_ostat(file->dfs, file->obj, &st));
	return rc != 0 ? raise_errno(rc) : stat_tuple(&st);
}

/* Unlike a stat, this needs no entry, so it works for a file that was just renamed. */
static PyObject *
file_size(PyObject *module, PyObject *args)
{
	struct file *file;
	daos_size_t size;
	int rc;

	if (!PyArg_ParseTuple(args, "O&", as_file, &file))
		return NULL;
	WITHOUT_GIL(rc = dfs_get_size(file->dfs, file->obj, &size));
	return rc != 0 ? raise_errno(rc) : PyLong_FromUnsignedLongLong(size);
}

static PyObject *
file_truncate(PyObject *module, PyObject *args)
{
	struct file *file;
	long long size;
	int rc;

	if (!PyArg_ParseTuple(args, "O&L", as_file, &file, &size))
		return NULL;
	WITHOUT_GIL(rc = dfs_punch(file->dfs, file->obj, size, DFS_MAX_FSIZE));
	return rc != 0 ? raise_errno(rc) : Py_NewRef(Py_None);
}

static int
list_into(PyObject *list, const struct file *dir, uint32_t batch, struct dirent *names,
	  struct stat *stats)
{
	daos_anchor_t anchor = {0};

	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = batch;
		int rc;

		WITHOUT_GIL(rc = dfs_readdirplus(dir->dfs, dir->obj, &anchor, &nr, names, stats));
		if (rc != 0) {
			raise_errno(rc);
			return -1;
		}
		for (uint32_t i = 0; i < nr; i++)
			if (list_take(list, Py_BuildValue("yN", names[i].d_name,
							  stat_tuple(&stats[i]))) != 0)
				return -1;
		if (PyErr_CheckSignals() != 0)
			return -1;
	}
	return 0;
}

static PyObject *
dir_list(PyObject *module, PyObject *args)
{
	struct dirent *names;
	struct stat *stats;
	struct file *dir;
	Py_ssize_t batch;
	PyObject *list;

	if (!PyArg_ParseTuple(args, "O&n", as_file, &dir, &batch))
		return NULL;
	batch = Py_MAX(Py_MIN(batch, LIST_BATCH_MAX), 1);
	names = calloc(batch, sizeof(*names));
	stats = calloc(batch, sizeof(*stats));
	list = names == NULL || stats == NULL ? PyErr_NoMemory() : PyList_New(0);
	if (names != NULL && stats != NULL && list != NULL &&
	    list_into(list, dir, batch, names, stats) != 0)
		Py_CLEAR(list);
	free(names);
	free(stats);
	return list;
}

/* --- one file, in chunks --- */

struct transfer {
	struct file *file;
	Py_buffer buffer;
	Py_ssize_t off, chunk_bytes;
	bool write;
	size_t done_bytes; /* of a read: up to the first chunk that was short */
};

static int
transfer_chunk(void *arg, size_t idx)
{
	struct transfer *t = arg;
	size_t begin = idx * t->chunk_bytes;
	size_t len = Py_MIN((size_t)t->chunk_bytes, t->buffer.len - begin);
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got;
	int rc;

	d_iov_set(&iov, (char *)t->buffer.buf + begin, len);
	if (t->write)
		return dfs_write(t->file->dfs, t->file->obj, &sgl, t->off + begin, NULL);
	rc = dfs_read(t->file->dfs, t->file->obj, &sgl, t->off + begin, &got, NULL);
	if (rc == 0 && got < len)
		t->done_bytes = Py_MIN(t->done_bytes, begin + got);
	return rc;
}

static PyObject *
transfer(PyObject *args, bool write)
{
	struct transfer t = {.write = write};
	Py_ssize_t in_flight;
	int rc = EINVAL;

	if (!PyArg_ParseTuple(args, write ? "O&y*nnn" : "O&w*nnn", as_file, &t.file, &t.buffer,
			      &t.off, &t.chunk_bytes, &in_flight))
		return NULL;
	t.done_bytes = t.buffer.len;
	if (t.off >= 0 && t.chunk_bytes > 0)
		rc = run_each((t.done_bytes + t.chunk_bytes - 1) / t.chunk_bytes, in_flight,
			      transfer_chunk, &t);
	PyBuffer_Release(&t.buffer);
	return rc != 0 ? raise_either(rc) : PyLong_FromSize_t(t.done_bytes);
}

static PyObject *
file_read(PyObject *module, PyObject *args)
{
	return transfer(args, false);
}

static PyObject *
file_read_ahead(PyObject *module, PyObject *args)
{
	Py_ssize_t off, size;
	struct file *file;
	Py_buffer buffer;
	bool served;

	if (!PyArg_ParseTuple(args, "O&w*nn", as_file, &file, &buffer, &off, &size))
		return NULL;
	WITHOUT_GIL(
	    served = dfs_ahead_stream(&file->ahead, file->obj, size, buffer.buf, buffer.len, off));
	PyBuffer_Release(&buffer);
	return PyBool_FromLong(served);
}

static PyObject *
file_write(PyObject *module, PyObject *args)
{
	return transfer(args, true);
}

static PyObject *
file_append(PyObject *module, PyObject *args)
{
	struct file *file;
	Py_buffer buffer;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	if (!PyArg_ParseTuple(args, "O&y*", as_file, &file, &buffer))
		return NULL;
	d_iov_set(&iov, buffer.buf, buffer.len);
	WITHOUT_GIL(rc = dfs_append_named(file->dfs, file->obj, &sgl));
	PyBuffer_Release(&buffer);
	return rc != 0 ? raise_errno(rc) : Py_NewRef(Py_None);
}

PyMethodDef file_methods[] = {
    {"connect", mount_connect, METH_VARARGS},
    {"lookup", file_lookup, METH_VARARGS},
    {"find_cont_link", cont_link_find, METH_VARARGS},
    {"reserved", name_reserved, METH_VARARGS},
    {"create", file_create, METH_VARARGS},
    {"remove", file_remove, METH_VARARGS},
    {"move", file_move, METH_VARARGS},
    {"version", file_version, METH_VARARGS},
    {"replace", file_replace, METH_VARARGS},
    {"stat", file_stat, METH_VARARGS},
    {"size", file_size, METH_VARARGS},
    {"truncate", file_truncate, METH_VARARGS},
    {"list_dir", dir_list, METH_VARARGS},
    {"read", file_read, METH_VARARGS},
    {"read_ahead", file_read_ahead, METH_VARARGS},
    {"write", file_write, METH_VARARGS},
    {"append", file_append, METH_VARARGS},
    {"read_link", link_read, METH_VARARGS},
    {"uuids", mount_uuids, METH_O},
    {"evicted", mount_evicted, METH_O},
    {"require", file_require, METH_VARARGS},
    {"copy_permissions", file_copy_permissions, METH_VARARGS},
    {NULL},
};
