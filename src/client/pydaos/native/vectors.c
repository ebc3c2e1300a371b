/* Reads and writes of several ranges at once, each with a list of the caller's buffers. */
#include "native.h"

#include <errno.h>

struct vector {
	struct file *file;
	Py_ssize_t off;
	d_sg_list_t sgl;
	uint32_t *crcs; /* of each buffer */
	int rc;
};

/* The last three arrays have an element for each buffer of all vectors. */
struct vectors {
	int write, wants_crcs;
	Py_ssize_t nr, buffer_nr;
	struct vector *all;
	Py_buffer *buffers;
	d_iov_t *iovs;
	uint32_t *crcs;
};

/* The checksums follow at once, while the data is still in the processor's cache. */
static int
vector_read(struct vector *v, bool wants_crcs)
{
	daos_size_t got, len = 0;
	int rc;

	for (uint32_t i = 0; i < v->sgl.sg_nr; i++)
		len += v->sgl.sg_iovs[i].iov_buf_len;
	rc = dfs_read(v->file->dfs, v->file->obj, &v->sgl, v->off, &got, NULL);
	if (rc == 0 && got < len)
		return ESTALE;
	for (uint32_t i = 0; rc == 0 && wants_crcs && i < v->sgl.sg_nr; i++)
		v->crcs[i] = dfs_zip_crc(v->sgl.sg_iovs[i].iov_buf, v->sgl.sg_iovs[i].iov_buf_len);
	return rc;
}

static int
vector_run(void *arg, size_t idx)
{
	const struct vectors *vs = arg;
	struct vector *v = &vs->all[idx];

	v->rc = vs->write ? dfs_write(v->file->dfs, v->file->obj, &v->sgl, v->off, NULL)
			  : vector_read(v, vs->wants_crcs);
	return v->rc;
}

/* Returns the request's tuple of buffers. */
static PyObject *
vector_parse(PyObject *request, struct vector *ret_vector)
{
	PyObject *buffers;

	if (!PyArg_ParseTuple(request, "O&nO!", as_file, &ret_vector->file, &ret_vector->off,
			      &PyTuple_Type, &buffers))
		return NULL;
	return buffers;
}

static int
vectors_alloc(struct vectors *vs, PyObject *requests)
{
	Py_ssize_t nr = 1;

	vs->nr = PyTuple_Size(requests);
	for (Py_ssize_t i = 0; i < vs->nr; i++) {
		PyObject *buffers = vector_parse(PyTuple_GetItem(requests, i), &(struct vector){0});

		if (buffers == NULL)
			return -1;
		nr += PyTuple_Size(buffers);
	}
	vs->all = calloc(vs->nr + 1, sizeof(*vs->all));
	vs->buffers = calloc(nr, sizeof(*vs->buffers));
	vs->iovs = calloc(nr, sizeof(*vs->iovs));
	vs->crcs = calloc(nr, sizeof(*vs->crcs));
	if (vs->all != NULL && vs->buffers != NULL && vs->iovs != NULL && vs->crcs != NULL)
		return 0;
	PyErr_NoMemory();
	return -1;
}

static int
vector_add(struct vectors *vs, PyObject *request, struct vector *v)
{
	PyObject *buffers = vector_parse(request, v);

	if (buffers == NULL)
		return -1;
	v->sgl = (d_sg_list_t){.sg_nr = PyTuple_Size(buffers), .sg_iovs = &vs->iovs[vs->buffer_nr]};
	v->crcs = &vs->crcs[vs->buffer_nr];
	for (uint32_t i = 0; i < v->sgl.sg_nr; i++) {
		Py_buffer *buffer = &vs->buffers[vs->buffer_nr];

		if (PyObject_GetBuffer(PyTuple_GetItem(buffers, i), buffer,
				       vs->write ? PyBUF_SIMPLE : PyBUF_WRITABLE) != 0)
			return -1;
		d_iov_set(&vs->iovs[vs->buffer_nr++], buffer->buf, buffer->len);
	}
	return 0;
}

static void
vectors_free(struct vectors *vs)
{
	for (Py_ssize_t i = 0; i < vs->buffer_nr; i++)
		PyBuffer_Release(&vs->buffers[i]);
	free(vs->all);
	free(vs->buffers);
	free(vs->iovs);
	free(vs->crcs);
}

static PyObject *
vectors_run(struct vectors *vs, PyObject *requests, Py_ssize_t in_flight)
{
	PyObject *crcs;
	int rc;

	if (vectors_alloc(vs, requests) != 0)
		return NULL;
	for (Py_ssize_t i = 0; i < vs->nr; i++)
		if (vector_add(vs, PyTuple_GetItem(requests, i), &vs->all[i]) != 0)
			return NULL;
	rc = run_each(vs->nr, in_flight, vector_run, vs);
	if (rc != 0)
		return raise_either(rc);
	crcs = PyList_New(0);
	for (Py_ssize_t i = 0; crcs != NULL && vs->wants_crcs && i < vs->buffer_nr; i++)
		if (list_take(crcs, PyLong_FromUnsignedLong(vs->crcs[i])) != 0)
			Py_CLEAR(crcs);
	return crcs;
}

static PyObject *
vectors_transfer(PyObject *args, bool write)
{
	struct vectors vs = {.write = write};
	PyObject *requests, *result;
	Py_ssize_t in_flight;

	if (!PyArg_ParseTuple(args, "O!n|p", &PyTuple_Type, &requests, &in_flight, &vs.wants_crcs))
		return NULL;
	result = vectors_run(&vs, requests, in_flight);
	vectors_free(&vs);
	return result;
}

static PyObject *
vectors_read(PyObject *module, PyObject *args)
{
	return vectors_transfer(args, false);
}

static PyObject *
vectors_write(PyObject *module, PyObject *args)
{
	return vectors_transfer(args, true);
}

PyMethodDef vector_methods[] = {
    {"read_vectors", vectors_read, METH_VARARGS},
    {"write_vectors", vectors_write, METH_VARARGS},
    {NULL},
};
