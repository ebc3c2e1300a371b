/*
 * pydaos._native: the calls of libdfs and libdaos that the Python package needs. _native.pyi has
 * their signatures. README.md has the rules for handles and for the GIL.
 */
#ifndef PYDAOS_NATIVE_H
#define PYDAOS_NATIVE_H

#include <patchlevel.h>

/* One build serves every Python from 3.11 on. Before that, the stable ABI has no buffers. */
#if PY_VERSION_HEX >= 0x030b0000
#define Py_LIMITED_API 0x030b0000
#endif
#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include <daos.h>
#include <daos_fs.h>

#if PY_VERSION_HEX < 0x030a0000
static inline PyObject *
Py_NewRef(PyObject *object)
{
	Py_INCREF(object);
	return object;
}
#endif

extern unsigned int running_call_nr; /* the threads that are within WITHOUT_GIL() */

/* Runs the statement while other Python threads run. It must not touch a Python object. */
#define WITHOUT_GIL(statement)                                                                     \
	do {                                                                                       \
		PyThreadState *saved_state;                                                        \
                                                                                                   \
		running_call_nr++;                                                                 \
		saved_state = PyEval_SaveThread();                                                 \
		statement;                                                                         \
		PyEval_RestoreThread(saved_state);                                                 \
		running_call_nr--;                                                                 \
	} while (0)

/* Wraps the object in a capsule that closes it, and that keeps the parent open until then. A
 * connection has no parent, and is closed without the GIL. On failure the object is closed too. */
PyObject *handle_create(void *object, const char *name, void (*close)(void *object),
			PyObject *parent);
/* Closes the handles that the interpreter has left at its end, unless a thread may still use one.
 */
void handles_close_all(void);

enum { IN_FLIGHT_MAX = 256 };

/* client/dfs/core/zip_crc.h */
uint32_t dfs_zip_crc(const void *buf, size_t len);

/* An open file or directory. It keeps its mount connected. */
struct file {
	PyObject *mount;
	dfs_t *dfs;
	dfs_obj_t *obj;
	struct dfs_ahead *ahead;
};

/* Takes obj over, also on failure. */
PyObject *file_wrap(PyObject *mount, dfs_obj_t *obj);
/* Convert a Python object to a file, for the format "O&". */
int as_file(PyObject *capsule, struct file **ret_file);

extern PyMethodDef batch_methods[];
extern PyMethodDef file_methods[];
extern PyMethodDef kv_methods[];
extern PyMethodDef memory_methods[];
extern PyMethodDef system_methods[];
extern PyMethodDef vector_methods[];

/* These set an exception and return NULL: OSError for an errno value, DerError for a DER code. */
PyObject *raise_errno(int err);
PyObject *raise_der(int rc);
/* Raise OSError for an errno value from libdfs, or for the DER code of a run_each() that cannot
 * begin. */
PyObject *raise_either(int rc);

/*
 * Calls fn(arg, 0) to fn(arg, nr - 1) without the GIL, at most in_flight at a time. The calls are
 * coroutines of this thread. None begins after one has failed, and that one's result is returned.
 */
int run_each(size_t nr, size_t in_flight, int (*fn)(void *arg, size_t idx), void *arg);

/* Appends item and drops the reference to it. Fails with an exception if item is NULL. */
int list_take(PyObject *list, PyObject *item);

#endif
