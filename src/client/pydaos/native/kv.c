/* Containers of key-value objects through libdaos. Every failure is a DerError. */
#include "native.h"

#define CONT "pydaos.cont"
#define KV   "pydaos.kv"

enum {
	KV_IN_FLIGHT = 32,
	KEY_PAGE_NR = 512,
	KEY_PAGE_BYTES = 1024 * 1024, /* the longest key; untouched memory costs nothing */
	OID_PAGE_NR = 128,
	GET_TRIES = 16, /* for a value that keeps growing while it is read */
};

struct cont {
	daos_handle_t poh, coh;
};

/* An open key-value object. It keeps its container open. */
struct kv {
	daos_handle_t oh;
};

/* Converters for "O&". */
static int
as_cont(PyObject *capsule, struct cont **ret_cont)
{
	*ret_cont = PyCapsule_GetPointer(capsule, CONT);
	return *ret_cont != NULL;
}

static int
as_kv(PyObject *capsule, struct kv **ret_kv)
{
	*ret_kv = PyCapsule_GetPointer(capsule, KV);
	return *ret_kv != NULL;
}

static PyObject *
oid_tuple(daos_obj_id_t oid)
{
	return Py_BuildValue("KK", oid.hi, oid.lo);
}

/* --- containers --- */

static void
cont_close(void *object)
{
	struct cont *cont = object;

	if (daos_handle_is_valid(cont->coh))
		daos_cont_close(cont->coh, NULL);
	if (daos_handle_is_valid(cont->poh))
		daos_pool_disconnect(cont->poh, NULL);
	free(cont);
}

static PyObject *
cont_open(PyObject *module, PyObject *args)
{
	const char *pool, *label;
	struct cont *cont;
	unsigned int flags;
	int rc;

	if (!PyArg_ParseTuple(args, "ssI", &pool, &label, &flags))
		return NULL;
	cont = calloc(1, sizeof(*cont));
	if (cont == NULL)
		return PyErr_NoMemory();
	WITHOUT_GIL(rc = daos_pool_connect(pool, NULL, DAOS_PC_RO, &cont->poh, NULL, NULL));
	if (rc == 0)
		WITHOUT_GIL(rc = daos_cont_open(cont->poh, label, flags, &cont->coh, NULL, NULL));
	if (rc == 0)
		return handle_create(cont, CONT, cont_close, NULL);
	WITHOUT_GIL(cont_close(cont));
	return raise_der(rc);
}

/* The id of the object that maps names to objects; None if the container's type is not PYTHON. */
static PyObject *
root_of(const daos_prop_t *prop)
{
	const struct daos_prop_co_roots *roots = prop->dpp_entries[1].dpe_val_ptr;
	daos_obj_id_t oid;

	if (prop->dpp_entries[0].dpe_val != DAOS_PROP_CO_LAYOUT_PYTHON || roots == NULL)
		return Py_NewRef(Py_None);
	oid = roots->cr_oids[0];
	oid.hi |= (uint64_t)DAOS_OT_KV_HASHED << OID_FMT_TYPE_SHIFT;
	return oid_tuple(oid);
}

static PyObject *
cont_root(PyObject *module, PyObject *args)
{
	struct cont *cont;
	daos_prop_t *prop;
	PyObject *result;
	int rc;

	if (!PyArg_ParseTuple(args, "O&", as_cont, &cont))
		return NULL;
	prop = daos_prop_alloc(2);
	if (prop == NULL)
		return PyErr_NoMemory();
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
	prop->dpp_entries[1].dpe_type = DAOS_PROP_CO_ROOTS;
	WITHOUT_GIL(rc = daos_cont_query(cont->coh, NULL, prop, NULL));
	result = rc != 0 ? raise_der(rc) : root_of(prop);
	daos_prop_free(prop);
	return result;
}

static PyObject *
cont_new_oid(PyObject *module, PyObject *args)
{
	daos_obj_id_t oid = {.hi = 100}; /* lower ones with lo 0 are reserved for roots */
	unsigned int class;
	struct cont *cont;
	int rc;

	if (!PyArg_ParseTuple(args, "O&I", as_cont, &cont, &class))
		return NULL;
	WITHOUT_GIL(rc = daos_cont_alloc_oids(cont->coh, 1, &oid.lo, NULL));
	if (rc == 0)
		WITHOUT_GIL(
		    rc = daos_obj_generate_oid(cont->coh, &oid, DAOS_OT_KV_HASHED, class, 0, 0));
	return rc != 0 ? raise_der(rc) : oid_tuple(oid);
}

static PyObject *
table_list_kvs(daos_handle_t table)
{
	PyObject *list = PyList_New(0);
	daos_anchor_t anchor = {0};

	while (list != NULL && !daos_anchor_is_eof(&anchor)) {
		daos_obj_id_t oids[OID_PAGE_NR];
		uint32_t nr = OID_PAGE_NR;
		int rc;

		WITHOUT_GIL(rc = daos_oit_list(table, oids, &nr, &anchor, NULL));
		if (rc != 0) {
			Py_DECREF(list);
			return raise_der(rc);
		}
		for (uint32_t i = 0; list != NULL && i < nr; i++)
			if (daos_is_kv(oids[i]) && list_take(list, oid_tuple(oids[i])) != 0)
				Py_CLEAR(list);
	}
	return list;
}

/* Objects can be listed only in a snapshot, so this makes one for the time of the call. */
static PyObject *
cont_list_kvs(PyObject *module, PyObject *args)
{
	daos_epoch_range_t snap;
	daos_handle_t table;
	struct cont *cont;
	PyObject *list;
	int rc;

	if (!PyArg_ParseTuple(args, "O&", as_cont, &cont))
		return NULL;
	WITHOUT_GIL(rc = daos_cont_create_snap_opt(cont->coh, &snap.epr_lo, NULL,
						   DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT, NULL));
	if (rc != 0)
		return raise_der(rc);
	snap.epr_hi = snap.epr_lo;
	WITHOUT_GIL(rc = daos_oit_open(cont->coh, snap.epr_lo, &table, NULL));
	list = rc != 0 ? raise_der(rc) : table_list_kvs(table);
	if (rc == 0)
		daos_oit_close(table, NULL);
	WITHOUT_GIL(rc = daos_cont_destroy_snap(cont->coh, snap, NULL));
	if (rc == 0 || list == NULL)
		return list;
	Py_DECREF(list);
	return raise_der(rc);
}

/* --- objects --- */

static void
kv_close(void *object)
{
	struct kv *kv = object;

	daos_kv_close(kv->oh, NULL);
	free(kv);
}

static PyObject *
kv_open(PyObject *module, PyObject *args)
{
	PyObject *owner;
	struct cont *cont;
	daos_obj_id_t oid;
	int writable, rc;
	struct kv *kv;

	if (!PyArg_ParseTuple(args, "O(KK)p", &owner, &oid.hi, &oid.lo, &writable) ||
	    !as_cont(owner, &cont))
		return NULL;
	kv = calloc(1, sizeof(*kv));
	if (kv == NULL)
		return PyErr_NoMemory();
	WITHOUT_GIL(
	    rc = daos_kv_open(cont->coh, oid, writable ? DAOS_OO_RW : DAOS_OO_RO, &kv->oh, NULL));
	if (rc == 0)
		return handle_create(kv, KV, kv_close, owner);
	free(kv);
	return raise_der(rc);
}

static PyObject *
kv_destroy(PyObject *module, PyObject *args)
{
	struct kv *kv;
	int rc;

	if (!PyArg_ParseTuple(args, "O&", as_kv, &kv))
		return NULL;
	WITHOUT_GIL(rc = daos_kv_destroy(kv->oh, DAOS_TX_NONE, NULL));
	return rc != 0 ? raise_der(rc) : Py_NewRef(Py_None);
}

struct key_page {
	daos_key_desc_t kds[KEY_PAGE_NR];
	char keys[KEY_PAGE_BYTES];
};

static PyObject *
key_page_list(const struct key_page *page, uint32_t nr)
{
	PyObject *list = PyList_New(0);
	const char *key = page->keys;

	for (uint32_t i = 0; list != NULL && i < nr; key += page->kds[i++].kd_key_len)
		if (list_take(list, PyBytes_FromStringAndSize(key, page->kds[i].kd_key_len)) != 0)
			Py_CLEAR(list);
	return list;
}

static PyObject *
kv_keys(PyObject *module, PyObject *args)
{
	daos_anchor_t anchor = {0};
	uint32_t nr = KEY_PAGE_NR;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	struct key_page *page;
	const char *from;
	Py_ssize_t from_bytes;
	PyObject *list;
	struct kv *kv;
	int rc;

	if (!PyArg_ParseTuple(args, "O&y#", as_kv, &kv, &from, &from_bytes))
		return NULL;
	memcpy(&anchor, from, Py_MIN((size_t)from_bytes, sizeof(anchor)));
	page = malloc(sizeof(*page));
	if (page == NULL)
		return PyErr_NoMemory();
	d_iov_set(&iov, page->keys, sizeof(page->keys));
	WITHOUT_GIL(rc = daos_kv_list(kv->oh, DAOS_TX_NONE, &nr, page->kds, &sgl, &anchor, NULL));
	list = rc != 0 ? raise_der(rc) : key_page_list(page, nr);
	free(page);
	return Py_BuildValue("Ny#", list, daos_anchor_is_eof(&anchor) ? NULL : (char *)&anchor,
			     (Py_ssize_t)sizeof(anchor));
}

/* --- many keys at a time --- */

struct pair {
	const char *key;
	char *value;     /* a put borrows it from a bytes object; a get allocates it */
	Py_ssize_t size; /* 0: there is no value */
};

struct bulk {
	struct kv *kv;
	unsigned long long flags;
	Py_ssize_t guess_bytes; /* of a get: larger values take a second request */
	struct pair pairs[];
};

static struct bulk *
bulk_create(struct kv *kv, Py_ssize_t nr)
{
	struct bulk *bulk = calloc(1, sizeof(*bulk) + nr * sizeof(struct pair));

	if (bulk == NULL)
		PyErr_NoMemory();
	else
		bulk->kv = kv;
	return bulk;
}

static int
pair_put(void *arg, size_t idx)
{
	const struct bulk *bulk = arg;
	const struct pair *p = &bulk->pairs[idx];

	if (p->size == 0)
		return daos_kv_remove(bulk->kv->oh, DAOS_TX_NONE, bulk->flags, p->key, NULL);
	return daos_kv_put(bulk->kv->oh, DAOS_TX_NONE, bulk->flags, p->key, p->size, p->value,
			   NULL);
}

static PyObject *
kv_put(PyObject *module, PyObject *args)
{
	unsigned long long flags;
	struct bulk *bulk;
	PyObject *pairs;
	struct kv *kv;
	Py_ssize_t nr;
	int rc;

	if (!PyArg_ParseTuple(args, "O&O!K", as_kv, &kv, &PyTuple_Type, &pairs, &flags))
		return NULL;
	nr = PyTuple_Size(pairs);
	bulk = bulk_create(kv, nr);
	if (bulk == NULL)
		return NULL;
	bulk->flags = flags;
	for (Py_ssize_t i = 0; i < nr; i++) {
		struct pair *p = &bulk->pairs[i];

		if (!PyArg_ParseTuple(PyTuple_GetItem(pairs, i), "yy#", &p->key, &p->value,
				      &p->size)) {
			free(bulk);
			return NULL;
		}
	}
	rc = run_each(nr, KV_IN_FLIGHT, pair_put, bulk);
	free(bulk);
	return rc != 0 ? raise_der(rc) : Py_NewRef(Py_None);
}

static int
pair_get(void *arg, size_t idx)
{
	struct bulk *bulk = arg;
	struct pair *p = &bulk->pairs[idx];
	daos_size_t size = bulk->guess_bytes;
	int rc = -DER_REC2BIG;
	char *fitted;

	for (int i = 0; rc == -DER_REC2BIG && i < GET_TRIES; i++) {
		free(p->value);
		p->value = malloc(size);
		if (p->value == NULL)
			return -DER_NOMEM;
		rc = daos_kv_get(bulk->kv->oh, DAOS_TX_NONE, 0, p->key, &size, p->value, NULL);
	}
	if (rc != 0)
		return rc;
	p->size = size;
	fitted = realloc(p->value, Py_MAX(size, 1));
	if (fitted != NULL)
		p->value = fitted;
	return 0;
}

static PyObject *
bulk_get(struct bulk *bulk, PyObject *keys, Py_ssize_t nr)
{
	PyObject *list;
	int rc;

	for (Py_ssize_t i = 0; i < nr; i++)
		if (!PyArg_Parse(PyTuple_GetItem(keys, i), "y", &bulk->pairs[i].key))
			return NULL;
	rc = run_each(nr, KV_IN_FLIGHT, pair_get, bulk);
	list = rc != 0 ? raise_der(rc) : PyList_New(0);
	for (Py_ssize_t i = 0; i < nr; i++) {
		const struct pair *p = &bulk->pairs[i];

		if (list != NULL &&
		    list_take(list, PyBytes_FromStringAndSize(p->value, p->size)) != 0)
			Py_CLEAR(list);
		free(p->value);
	}
	return list;
}

static PyObject *
kv_get(PyObject *module, PyObject *args)
{
	PyObject *keys, *list;
	Py_ssize_t guess_bytes;
	struct bulk *bulk;
	struct kv *kv;

	if (!PyArg_ParseTuple(args, "O&O!n", as_kv, &kv, &PyTuple_Type, &keys, &guess_bytes))
		return NULL;
	bulk = bulk_create(kv, PyTuple_Size(keys));
	if (bulk == NULL)
		return NULL;
	bulk->guess_bytes = Py_MAX(guess_bytes, 1);
	list = bulk_get(bulk, keys, PyTuple_Size(keys));
	free(bulk);
	return list;
}

PyMethodDef kv_methods[] = {
    {"cont_open", cont_open, METH_VARARGS},
    {"cont_root", cont_root, METH_VARARGS},
    {"cont_new_oid", cont_new_oid, METH_VARARGS},
    {"cont_list_kvs", cont_list_kvs, METH_VARARGS},
    {"kv_open", kv_open, METH_VARARGS},
    {"kv_destroy", kv_destroy, METH_VARARGS},
    {"kv_keys", kv_keys, METH_VARARGS},
    {"kv_put", kv_put, METH_VARARGS},
    {"kv_get", kv_get, METH_VARARGS},
    {NULL},
};
