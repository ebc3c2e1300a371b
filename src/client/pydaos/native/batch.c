/*
 * Many lookups, reads or changes at once. Each function takes a tuple of requests and returns a
 * list, in which an errno value stands for a request that has failed.
 */
#include "native.h"

#include <errno.h>

/* client/dfs/names/batch.h */
struct dfs_sample {
	dfs_obj_t *dir;
	const char *name;
	void *buf;
	daos_size_t size;
	int rc;
};
int dfs_batch_read(dfs_t *dfs, struct dfs_sample *samples, size_t nr);
/* client/dfs/names/whole.h */
int dfs_whole_load(dfs_t *dfs, dfs_obj_t *dir, const char *name, void **ret_data,
		   daos_size_t *ret_size, dfs_obj_t **ret_obj);
int dfs_whole_store(dfs_t *dfs, dfs_obj_t *dir, const char *name, mode_t mode, bool exclusive,
		    const void *data, daos_size_t size);
int dfs_whole_remove(dfs_t *dfs, dfs_obj_t *dir, const char *name, const void *seen);

enum { BATCH_IN_FLIGHT = 64, READ_BYTES_MAX = 64 << 20 };

/* --- names --- */

enum verb { LOOK, LOAD, STORE, REMOVE }; /* as in _paths.py */

struct named {
	struct file *dir;
	const char *name;
	int verb, flags, rc;
	mode_t mode;
	const char *stored;
	Py_ssize_t stored_bytes;
	dfs_obj_t *obj;
	void *loaded;
	daos_size_t size;
};

static int
named_call(struct named *n, dfs_t *dfs, dfs_obj_t *dir)
{
	struct stat st = {0};
	int rc;

	switch (n->verb) {
	case LOOK:
		rc = dfs_lookup_rel(dfs, dir, n->name, n->flags, &n->obj, &n->mode,
				    (n->flags & (O_PATH | O_WRONLY)) == 0 ? &st : NULL);
		n->size = st.st_size;
		return rc;
	case LOAD:
		rc = dfs_whole_load(dfs, dir, n->name, &n->loaded, &n->size, &n->obj);
		if (rc != 0 || n->obj == NULL || (rc = dfs_get_mode(n->obj, &n->mode)) != 0)
			return rc;
		return S_ISDIR(n->mode) ? 0 : dfs_get_size(dfs, n->obj, &n->size);
	case STORE:
		return dfs_whole_store(dfs, dir, n->name, n->mode, (n->flags & O_EXCL) != 0,
				       n->stored, n->stored_bytes);
	default:
		return dfs_whole_remove(dfs, dir, n->name, NULL);
	}
}

static int
named_run(void *arg, size_t idx)
{
	struct named *n = (struct named *)arg + idx;

	n->rc = named_call(n, n->dir->dfs, n->dir->obj);
	return 0;
}

static PyObject *
named_result(struct named *n)
{
	dfs_obj_t *obj = n->obj;
	daos_obj_id_t id;

	if (n->loaded != NULL)
		return PyBytes_FromStringAndSize(n->loaded, (Py_ssize_t)n->size);
	if (n->rc != 0 || obj == NULL || (n->rc = dfs_obj2id(obj, &id)) != 0)
		return PyLong_FromLong(n->rc);
	n->obj = NULL;
	return Py_BuildValue("NI(KK)K", file_wrap(n->dir->mount, obj), n->mode,
			     (unsigned long long)id.hi, (unsigned long long)id.lo,
			     (unsigned long long)n->size);
}

static PyObject *
names_run(PyObject *requests, struct named model, struct named *all)
{
	Py_ssize_t nr = PyTuple_Size(requests);
	PyObject *results;
	int rc;

	for (Py_ssize_t i = 0; i < nr; i++) {
		all[i] = model;
		if (!PyArg_ParseTuple(PyTuple_GetItem(requests, i), "O&y|y#I", as_file, &all[i].dir,
				      &all[i].name, &all[i].stored, &all[i].stored_bytes,
				      &all[i].mode))
			return NULL;
	}
	rc = run_each(nr, BATCH_IN_FLIGHT, named_run, all);
	results = rc != 0 ? raise_either(rc) : PyList_New(0);
	for (Py_ssize_t i = 0; i < nr; i++) {
		if (results != NULL && list_take(results, named_result(&all[i])) != 0)
			Py_CLEAR(results);
		if (all[i].obj != NULL)
			dfs_release(all[i].obj);
		free(all[i].loaded);
	}
	return results;
}

static PyObject *
names_each(PyObject *module, PyObject *args)
{
	PyObject *requests, *results;
	struct named model = {0}, *all;

	if (!PyArg_ParseTuple(args, "O!ii", &PyTuple_Type, &requests, &model.verb, &model.flags))
		return NULL;
	all = calloc(PyTuple_Size(requests) + 1, sizeof(*all));
	results = all == NULL ? PyErr_NoMemory() : names_run(requests, model, all);
	free(all);
	return results;
}

/* --- parts of open files --- */

struct range {
	struct file *file;
	Py_ssize_t off, len;
	char *buf;
	int rc;
};

static int
range_read(void *arg, size_t idx)
{
	struct range *r = (struct range *)arg + idx;

	for (Py_ssize_t done = 0; r->rc == 0 && done < r->len; done += READ_BYTES_MAX) {
		daos_size_t got, len = Py_MIN(r->len - done, READ_BYTES_MAX);
		d_iov_t iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		d_iov_set(&iov, r->buf + done, len);
		r->rc = dfs_read(r->file->dfs, r->file->obj, &sgl, r->off + done, &got, NULL);
		if (r->rc == 0 && got < len)
			r->rc = ESTALE;
	}
	return 0;
}

/* An error takes the place of its buffer. */
static int
error_put(PyObject *results, Py_ssize_t idx, int err)
{
	PyObject *number;

	if (err == 0)
		return 0;
	number = PyLong_FromLong(err);
	return number == NULL ? -1 : PyList_SetItem(results, idx, number);
}

static int
ranges_run(PyObject *requests, struct range *ranges, PyObject *results)
{
	Py_ssize_t nr = PyTuple_Size(requests);
	int rc;

	for (Py_ssize_t i = 0; i < nr; i++) {
		struct range *r = &ranges[i];

		if (!PyArg_ParseTuple(PyTuple_GetItem(requests, i), "O&nn", as_file, &r->file,
				      &r->off, &r->len) ||
		    list_take(results, PyBytes_FromStringAndSize(NULL, r->len)) != 0)
			return -1;
		r->buf = PyBytes_AsString(PyList_GetItem(results, i));
	}
	rc = run_each(nr, BATCH_IN_FLIGHT, range_read, ranges);
	if (rc != 0)
		raise_either(rc);
	for (Py_ssize_t i = 0; rc == 0 && i < nr; i++)
		rc = error_put(results, i, ranges[i].rc);
	return rc;
}

static PyObject *
ranges_read(PyObject *module, PyObject *args)
{
	PyObject *requests, *results;
	struct range *ranges;

	if (!PyArg_ParseTuple(args, "O!", &PyTuple_Type, &requests))
		return NULL;
	ranges = calloc(PyTuple_Size(requests) + 1, sizeof(*ranges));
	if (ranges == NULL)
		return PyErr_NoMemory();
	results = PyList_New(0);
	if (results != NULL && ranges_run(requests, ranges, results) != 0)
		Py_CLEAR(results);
	free(ranges);
	return results;
}

/* --- many whole files --- */

/* The lists get the objects that the sample points into. Nobody clears the buffer. */
static int
sample_prepare(PyObject *request, PyObject *names, PyObject *buffers, struct dfs_sample *ret_sample,
	       dfs_t **ret_dfs)
{
	PyObject *name, *buffer;
	struct file *dir;
	Py_ssize_t size;

	if (!PyArg_ParseTuple(request, "O&nO&", as_file, &dir, &size, PyUnicode_FSConverter,
			      &name) ||
	    list_take(names, name) != 0)
		return -1;
	buffer = PyByteArray_FromStringAndSize(NULL, size);
	if (list_take(buffers, buffer) != 0)
		return -1;
	*ret_sample = (struct dfs_sample){.dir = dir->obj,
					  .name = PyBytes_AsString(name),
					  .buf = PyByteArray_AsString(buffer),
					  .size = size};
	*ret_dfs = dir->dfs;
	return 0;
}

/* glibc would return the memory of each batch to the kernel, and the page faults of the next cost
 * more than reading it. Once a program has freed a large block, glibc keeps twice that much. */
static void
heap_keep(size_t batch_bytes)
{
	enum { BLOCK_MAX = 31 << 20 }; /* a larger one does not count */
	static size_t block_bytes;     /* under the GIL */
	void *volatile block;

	if (Py_MIN(batch_bytes, BLOCK_MAX) <= block_bytes)
		return;
	block_bytes = Py_MIN(2 * batch_bytes, BLOCK_MAX);
	block = malloc(block_bytes);
	free(block);
}

/* The samples are of one mount. */
static int
samples_read(PyObject *requests, struct dfs_sample *samples, PyObject *names, PyObject *results)
{
	Py_ssize_t nr = PyTuple_Size(requests);
	dfs_t *dfs = NULL;
	size_t bytes = 0;
	int rc;

	for (Py_ssize_t i = 0; i < nr; i++) {
		if (sample_prepare(PyTuple_GetItem(requests, i), names, results, &samples[i],
				   &dfs) != 0)
			return -1;
		bytes += samples[i].size;
	}
	heap_keep(bytes);
	WITHOUT_GIL(rc = dfs_batch_read(dfs, samples, nr));
	for (Py_ssize_t i = 0; i < nr; i++)
		if (error_put(results, i, rc != 0 ? rc : samples[i].rc) != 0)
			return -1;
	return 0;
}

static PyObject *
files_read(PyObject *module, PyObject *args)
{
	PyObject *requests, *names, *results;
	struct dfs_sample *samples;

	if (!PyArg_ParseTuple(args, "O!", &PyTuple_Type, &requests))
		return NULL;
	samples = calloc(PyTuple_Size(requests) + 1, sizeof(*samples));
	if (samples == NULL)
		return PyErr_NoMemory();
	names = PyList_New(0);
	results = names != NULL ? PyList_New(0) : NULL;
	if (results != NULL && samples_read(requests, samples, names, results) != 0)
		Py_CLEAR(results);
	Py_XDECREF(names);
	free(samples);
	return results;
}

PyMethodDef batch_methods[] = {
    {"call_each", names_each, METH_VARARGS},
    {"read_ranges", ranges_read, METH_VARARGS},
    {"read_files", files_read, METH_VARARGS},
    {NULL},
};
