/* The module's definition, its tables of constants, and what files.c and kv.c share. */
#include "native.h"

#include <errno.h>

#include <daos_fs.h>
#include <daos_uns.h>

/* libdaos exports this for the project's other libraries (client/event/event.h). */
int dc_together(uint32_t nr, int (*fn)(void *arg, uint32_t i), void *arg);

static PyObject *der_error;

PyObject *
raise_errno(int err)
{
	errno = err;
	return PyErr_SetFromErrno(PyExc_OSError);
}

PyObject *
raise_der(int rc)
{
	PyObject *code = PyLong_FromLong(rc);

	if (code != NULL)
		PyErr_SetObject(der_error, code);
	Py_XDECREF(code);
	return NULL;
}

int
list_take(PyObject *list, PyObject *item)
{
	int rc = item == NULL ? -1 : PyList_Append(list, item);

	Py_XDECREF(item);
	return rc;
}

struct each {
	size_t next_idx, nr;
	int (*fn)(void *arg, size_t idx);
	void *arg;
	int rc;
};

static int
each_lane(void *arg, uint32_t lane)
{
	struct each *each = arg;

	while (each->rc == 0 && each->next_idx < each->nr) {
		int rc = each->fn(each->arg, each->next_idx++);

		if (each->rc == 0)
			each->rc = rc;
	}
	return 0;
}

int
run_each(size_t nr, size_t in_flight, int (*fn)(void *arg, size_t idx), void *arg)
{
	struct each each = {.nr = nr, .fn = fn, .arg = arg};
	size_t lane_nr = Py_MAX(Py_MIN(Py_MIN(nr, in_flight), IN_FLIGHT_MAX), 1);
	int rc;

	WITHOUT_GIL(rc = dc_together(lane_nr, each_lane, &each));
	return rc != 0 ? rc : each.rc;
}

static PyObject *
describe_error(PyObject *module, PyObject *args)
{
	int rc;

	if (!PyArg_ParseTuple(args, "i", &rc))
		return NULL;
	return Py_BuildValue("ss", d_errstr(rc), d_errdesc(rc));
}

static PyObject *
class_names(PyObject *module, PyObject *unused)
{
	size_t size = (size_t)daos_oclass_nr(0) * 32 + 1;
	char *text = calloc(1, size);
	PyObject *result;
	ssize_t rc;

	if (text == NULL)
		return PyErr_NoMemory();
	rc = daos_oclass_names_list(size, text);
	result = rc < 0 ? raise_der(rc) : PyUnicode_FromString(text);
	free(text);
	return result;
}

static PyObject *
class_id(PyObject *module, PyObject *args)
{
	const char *name;

	if (!PyArg_ParseTuple(args, "s", &name))
		return NULL;
	return PyLong_FromUnsignedLong((daos_oclass_id_t)daos_oclass_name2id(name));
}

static PyObject *
resolve_path(PyObject *module, PyObject *args)
{
	struct duns_attr_t attr = {0};
	const char *path;
	PyObject *result;
	int rc;

	if (!PyArg_ParseTuple(args, "y", &path))
		return NULL;
	WITHOUT_GIL(rc = duns_resolve_path(path, &attr));
	result = rc != 0 ? raise_errno(rc) : Py_BuildValue("ss", attr.da_pool, attr.da_cont);
	duns_destroy_attr(&attr);
	return result;
}

static int
add_constants(PyObject *module)
{
	return PyModule_AddIntMacro(module, DAOS_COO_RO) ||
	       PyModule_AddIntMacro(module, DAOS_COO_RW) ||
	       PyModule_AddIntMacro(module, DAOS_COO_EX) ||
	       PyModule_AddIntMacro(module, DAOS_COND_KEY_INSERT) ||
	       PyModule_AddIntMacro(module, DAOS_COND_KEY_REMOVE) ||
	       PyModule_AddIntMacro(module, DER_INVAL) ||
	       PyModule_AddIntMacro(module, DER_NO_HDL) ||
	       PyModule_AddIntMacro(module, DER_NONEXIST);
}

static PyMethodDef module_methods[] = {
    {"describe_error", describe_error, METH_VARARGS},
    {"class_names", class_names, METH_NOARGS},
    {"class_id", class_id, METH_VARARGS},
    {"resolve_path", resolve_path, METH_VARARGS},
    {NULL},
};

static struct PyModuleDef module_def = {PyModuleDef_HEAD_INIT, .m_name = "pydaos._native",
					.m_size = -1, .m_methods = module_methods};

PyMODINIT_FUNC PyInit__native(void);

/*
 * dfs_init() contacts nobody, so the import works without a system. dfs_fini() is never called:
 * Python frees objects in no fixed order at its end, and other threads may still be in a call.
 */
PyMODINIT_FUNC
PyInit__native(void)
{
	PyObject *module;
	int rc = dfs_init();

	if (rc != 0)
		return PyErr_Format(PyExc_ImportError, "pydaos: cannot initialize libdaos: %s",
				    strerror(rc));
	(void)Py_AtExit(handles_close_all); /* without room for it, the agent closes them */
	module = PyModule_Create(&module_def);
	if (module == NULL)
		return NULL;
	der_error = PyErr_NewException("pydaos._native.DerError", NULL, NULL);
	if (der_error == NULL || PyObject_SetAttrString(module, "DerError", der_error) != 0 ||
	    add_constants(module) != 0 || PyModule_AddFunctions(module, file_methods) != 0 ||
	    PyModule_AddFunctions(module, batch_methods) != 0 ||
	    PyModule_AddFunctions(module, kv_methods) != 0 ||
	    PyModule_AddFunctions(module, memory_methods) != 0 ||
	    PyModule_AddFunctions(module, vector_methods) != 0 ||
	    PyModule_AddFunctions(module, system_methods) != 0)
		Py_CLEAR(module);
	return module;
}
