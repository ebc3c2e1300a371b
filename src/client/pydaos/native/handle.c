/*
 * The lifetime of handles. Python does not free the objects that a daemon thread can reach, such as
 * the globals of its module. Those handles are closed after the interpreter has ended, so that the
 * next step of a job finds their containers closed.
 */
#include "native.h"

#include <sys/queue.h>

struct handle {
	LIST_ENTRY(handle) link;
	void *object;
	void (*close)(void *object);
	PyObject *parent;
};

/* The GIL guards both. The newest handle comes first, so each comes before its parent. */
static LIST_HEAD(, handle) handles;
unsigned int running_call_nr;

static void
handle_close(const struct handle *handle)
{
	if (handle->parent != NULL)
		handle->close(handle->object);
	else
		WITHOUT_GIL(handle->close(handle->object));
}

static void
capsule_free(PyObject *capsule)
{
	struct handle *handle = PyCapsule_GetContext(capsule);

	LIST_REMOVE(handle, link);
	handle_close(handle);
	Py_XDECREF(handle->parent);
	free(handle);
}

PyObject *
handle_create(void *object, const char *name, void (*close)(void *object), PyObject *parent)
{
	const struct handle wanted = {.object = object, .close = close, .parent = parent};
	struct handle *handle = malloc(sizeof(*handle));
	PyObject *capsule =
	    handle == NULL ? PyErr_NoMemory() : PyCapsule_New(object, name, capsule_free);

	if (handle == NULL || capsule == NULL) {
		handle_close(&wanted);
		free(handle);
		return NULL;
	}
	*handle = wanted;
	Py_XINCREF(parent);
	LIST_INSERT_HEAD(&handles, handle, link);
	PyCapsule_SetContext(capsule, handle);
	return capsule;
}

void
handles_close_all(void)
{
	while (running_call_nr == 0 && !LIST_EMPTY(&handles)) {
		struct handle *handle = LIST_FIRST(&handles);

		LIST_REMOVE(handle, link);
		handle->close(handle->object);
	}
}
