/* Work on the memory of tensors and buffers, during which other Python threads run. */
#include "native.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* Less than this takes less time than giving the GIL away. */
enum { UNLOCKED_BYTES_MIN = 4096 };

static void
bytes_copy(void *to, const Py_buffer *from)
{
	if (from->len < UNLOCKED_BYTES_MIN)
		memmove(to, from->buf, from->len);
	else
		WITHOUT_GIL(memmove(to, from->buf, from->len));
}

static PyObject *
memory_copy(PyObject *module, PyObject *args)
{
	Py_buffer to, from;
	bool fits;

	if (!PyArg_ParseTuple(args, "w*y*", &to, &from))
		return NULL;
	fits = from.len <= to.len;
	if (fits)
		bytes_copy(to.buf, &from);
	PyBuffer_Release(&to);
	PyBuffer_Release(&from);
	return fits ? Py_NewRef(Py_None) : PyErr_Format(PyExc_ValueError, "the copy does not fit");
}

static PyObject *
memory_copied(PyObject *module, PyObject *data)
{
	PyObject *result;
	Py_buffer from;

	if (PyObject_GetBuffer(data, &from, PyBUF_SIMPLE) != 0)
		return NULL;
	result = PyBytes_FromStringAndSize(NULL, from.len);
	if (result != NULL)
		bytes_copy(PyBytes_AsString(result), &from);
	PyBuffer_Release(&from);
	return result;
}

static PyObject *
memory_at(PyObject *module, PyObject *args)
{
	unsigned long long address;
	static char nothing;
	Py_ssize_t len;

	if (!PyArg_ParseTuple(args, "Kn", &address, &len))
		return NULL;
	if (len < 0 || (len > 0 && address == 0))
		return PyErr_Format(PyExc_ValueError, "the tensor has no memory");
	/* NOLINTNEXTLINE(performance-no-int-to-ptr): PyTorch gives addresses as numbers */
	return PyMemoryView_FromMemory(len > 0 ? (char *)(uintptr_t)address : &nothing, len,
				       PyBUF_WRITE);
}

static PyObject *
memory_address(PyObject *module, PyObject *data)
{
	PyObject *result;
	Py_buffer buffer;

	if (PyObject_GetBuffer(data, &buffer, PyBUF_SIMPLE) != 0)
		return NULL;
	result = PyLong_FromVoidPtr(buffer.buf);
	PyBuffer_Release(&buffer);
	return result;
}

/* The kernel may refuse, as it does for locked memory. The pages then stay as they are. */
static PyObject *
pages_advise(PyObject *data, int advice)
{
	const size_t page_bytes = sysconf(_SC_PAGESIZE);
	Py_buffer buffer;
	size_t skipped;

	if (PyObject_GetBuffer(data, &buffer, PyBUF_WRITABLE) != 0)
		return NULL;
	skipped = -(uintptr_t)buffer.buf % page_bytes;
	if ((size_t)buffer.len >= skipped + page_bytes)
		WITHOUT_GIL(madvise((char *)buffer.buf + skipped,
				    (buffer.len - skipped) / page_bytes * page_bytes, advice));
	PyBuffer_Release(&buffer);
	return Py_NewRef(Py_None);
}

static PyObject *
pages_free(PyObject *module, PyObject *data)
{
	return pages_advise(data, MADV_DONTNEED);
}

static PyObject *
pages_prefer_huge(PyObject *module, PyObject *data)
{
	return pages_advise(data, MADV_HUGEPAGE);
}

static PyObject *
crc_compute(PyObject *module, PyObject *data)
{
	Py_buffer buffer;
	uint32_t crc;

	if (PyObject_GetBuffer(data, &buffer, PyBUF_SIMPLE) != 0)
		return NULL;
	if (buffer.len < UNLOCKED_BYTES_MIN)
		crc = dfs_zip_crc(buffer.buf, buffer.len);
	else
		WITHOUT_GIL(crc = dfs_zip_crc(buffer.buf, buffer.len));
	PyBuffer_Release(&buffer);
	return PyLong_FromUnsignedLong(crc);
}

/* Multiplies two polynomials modulo the generator of CRC-32. The highest bit stands for x^0. */
static uint32_t
crc_product(uint32_t a, uint32_t b)
{
	uint32_t sum = 0;

	for (; a != 0; a <<= 1) {
		if (a >> 31 != 0)
			sum ^= b;
		b = b >> 1 ^ (0xedb88320 & -(b & 1));
	}
	return sum;
}

/* Each further byte multiplies the first piece's checksum by x^8. */
static PyObject *
crc_join(PyObject *module, PyObject *args)
{
	unsigned long long second_bytes;
	unsigned int first, second;

	if (!PyArg_ParseTuple(args, "IIK", &first, &second, &second_bytes))
		return NULL;
	for (uint32_t power = 1u << 23; first != 0 && second_bytes != 0; second_bytes >>= 1) {
		if ((second_bytes & 1) != 0)
			first = crc_product(first, power);
		power = crc_product(power, power);
	}
	return PyLong_FromUnsignedLong(first ^ second);
}

PyMethodDef memory_methods[] = {
    {"copy", memory_copy, METH_VARARGS},
    {"copied", memory_copied, METH_O},
    {"memory_at", memory_at, METH_VARARGS},
    {"address", memory_address, METH_O},
    {"free_pages", pages_free, METH_O},
    {"prefer_huge_pages", pages_prefer_huge, METH_O},
    {"crc", crc_compute, METH_O},
    {"join_crcs", crc_join, METH_VARARGS},
    {NULL},
};
