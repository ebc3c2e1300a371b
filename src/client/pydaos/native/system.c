/* The names of pools and containers. Every failure is an OSError without a file name. */
#include "native.h"

#include <daos/common.h>
#include <daos_mgmt.h>

enum { LIST_TRIES = 16 }; /* for a list that keeps growing while it is read */

static PyObject *
name_of(const char *label, const uuid_t uuid)
{
	char text[DAOS_UUID_STR_SIZE];

	if (label[0] != '\0' && strcmp(label, DAOS_PROP_CO_LABEL_DEFAULT) != 0)
		return PyUnicode_FromString(label);
	uuid_unparse_lower(uuid, text);
	return PyUnicode_FromString(text);
}

static int
pools_get(daos_mgmt_pool_info_t **pools, daos_size_t *nr)
{
	int rc = -DER_TRUNC;

	for (int i = 0; rc == -DER_TRUNC && i < LIST_TRIES; i++) {
		free(*pools);
		*pools = calloc(*nr, sizeof(**pools));
		rc = *pools == NULL ? -DER_NOMEM : daos_mgmt_list_pools(NULL, nr, *pools, NULL);
	}
	return rc;
}

static PyObject *
pools_list(PyObject *module, PyObject *unused)
{
	daos_mgmt_pool_info_t *pools = NULL;
	daos_size_t nr = 64;
	PyObject *list;
	int rc;

	WITHOUT_GIL(rc = pools_get(&pools, &nr));
	list = rc != 0 ? raise_errno(daos_der2errno(rc)) : PyList_New(0);
	for (daos_size_t i = 0; rc == 0 && i < nr; i++) {
		if (list != NULL &&
		    list_take(list, name_of(pools[i].mgpi_label, pools[i].mgpi_uuid)) != 0)
			Py_CLEAR(list);
		free(pools[i].mgpi_label);
		d_rank_list_free(pools[i].mgpi_svc);
	}
	free(pools);
	return list;
}

static int
conts_get(const char *pool, struct daos_pool_cont_info **conts, daos_size_t *nr)
{
	daos_handle_t poh;
	int rc = daos_pool_connect(pool, NULL, DAOS_PC_RO, &poh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = -DER_TRUNC;
	for (int i = 0; rc == -DER_TRUNC && i < LIST_TRIES; i++) {
		free(*conts);
		*conts = calloc(*nr, sizeof(**conts));
		rc = *conts == NULL ? -DER_NOMEM : daos_pool_list_cont(poh, nr, *conts, NULL);
	}
	daos_pool_disconnect(poh, NULL);
	return rc;
}

static PyObject *
conts_list(PyObject *module, PyObject *args)
{
	struct daos_pool_cont_info *conts = NULL;
	daos_size_t nr = 256;
	const char *pool;
	PyObject *list;
	int rc;

	if (!PyArg_ParseTuple(args, "s", &pool))
		return NULL;
	WITHOUT_GIL(rc = conts_get(pool, &conts, &nr));
	list = rc != 0 ? raise_errno(daos_der2errno(rc)) : PyList_New(0);
	for (daos_size_t i = 0; rc == 0 && list != NULL && i < nr; i++)
		if (list_take(list, name_of(conts[i].pci_label, conts[i].pci_uuid)) != 0)
			Py_CLEAR(list);
	free(conts);
	return list;
}

PyMethodDef system_methods[] = {
    {"list_pools", pools_list, METH_NOARGS},
    {"list_conts", conts_list, METH_VARARGS},
    {NULL},
};
