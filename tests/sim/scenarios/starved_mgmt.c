/* Scripts of test_starved.c that need the management service. Each removes what it made. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <daos_prop.h>
#include <daos_security.h>

#include "starved.h"

/* All of them: the library makes the list. */
static int
pool_props(daos_handle_t poh)
{
	daos_prop_t *prop = daos_prop_alloc(0);
	daos_pool_info_t info = {.pi_bits = DPI_ALL};
	int rc;

	if (prop == NULL)
		return -DER_NOMEM;
	rc = daos_pool_query(poh, NULL, &info, prop, NULL);
	if (rc == 0) {
		SC_CHECK(strcmp(daos_prop_entry_get(prop, DAOS_PROP_PO_LABEL)->dpe_str, "tank") ==
			 0);
		SC_CHECK(daos_prop_entry_get(prop, DAOS_PROP_PO_ACL)->dpe_val_ptr != NULL);
		SC_CHECK(info.pi_ntargets > 0 && info.pi_ndisabled == 0);
	}
	daos_prop_free(prop);
	return rc;
}

void
script_pool(struct starved *s)
{
	const char *name = "name";
	const void *value = &s->serial;
	struct daos_pool_cont_info conts[4];
	uint64_t got = 0;
	void *buf = &got;
	size_t size = sizeof(got);
	daos_size_t nr = 4;
	uint8_t bytes[4096];
	d_iov_t glob = {.iov_buf = bytes, .iov_buf_len = sizeof(bytes)};
	daos_pool_info_t info;
	daos_handle_t poh, copy;

	DO(s, daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL));
	DO(s, pool_props(poh));
	DO(s, daos_pool_local2global(poh, &glob));
	DO(s, daos_pool_global2local(glob, &copy));
	DO(s, daos_pool_set_attr(copy, 1, &name, &value, &size, NULL));
	DO(s, daos_pool_disconnect(copy, NULL));
	DO(s, daos_pool_get_attr(poh, 1, &name, &buf, &size, NULL));
	SC_CHECK(got == s->serial);
	DO_OR(s, daos_pool_del_attr(poh, 1, &name, NULL), -DER_NONEXIST);
	DO(s, daos_pool_list_cont(poh, &nr, conts, NULL));
	SC_CHECK(nr == 1 && strcmp(conts[0].pci_label, "home") == 0);
	DO(s, daos_pool_disconnect(poh, NULL));
	/* a call that failed leaves no handle at the service */
	DO(s, daos_pool_connect("solo", NULL, DAOS_PC_EX, &poh, &info, NULL));
	DO(s, daos_pool_disconnect(poh, NULL));
}

static int
cont_props(daos_handle_t coh, const char *label)
{
	daos_prop_t *prop = daos_prop_alloc(0);
	daos_cont_info_t info;
	int rc;

	if (prop == NULL)
		return -DER_NOMEM;
	rc = daos_cont_query(coh, &info, prop, NULL);
	if (rc == 0) {
		SC_CHECK(strcmp(daos_prop_entry_get(prop, DAOS_PROP_CO_LABEL)->dpe_str, label) ==
			 0);
		SC_CHECK(daos_prop_entry_get(prop, DAOS_PROP_CO_ACL)->dpe_val_ptr != NULL);
		SC_CHECK(info.ci_nsnapshots == 1);
	}
	daos_prop_free(prop);
	return rc;
}

static int
snap_is(daos_handle_t coh, const char *want)
{
	char name[DAOS_SNAPSHOT_MAX_LEN], *names = name;
	daos_anchor_t anchor = {0};
	daos_epoch_t epoch;
	int nr = 1, rc = daos_cont_list_snap(coh, &nr, &epoch, &names, &anchor, NULL);

	SC_CHECK(rc != 0 || (nr == 1 && strcmp(name, want) == 0));
	return rc;
}

void
script_container(struct starved *s)
{
	uint8_t bytes[4096];
	d_iov_t glob = {.iov_buf = bytes, .iov_buf_len = sizeof(bytes)};
	daos_handle_t coh, copy;
	daos_epoch_t epoch;
	uint64_t first, second;
	char label[32];

	snprintf(label, sizeof(label), "c%" PRIu64, s->serial);
	DO_OR(s, daos_cont_create_with_label(s->poh, label, NULL, NULL, NULL), -DER_EXIST);
	DO(s, daos_cont_open(s->poh, label, DAOS_COO_RW, &coh, NULL, NULL));
	DO_OR(s, daos_cont_create_snap(coh, &epoch, label, NULL), -DER_EXIST);
	DO(s, snap_is(coh, label));
	DO(s, cont_props(coh, label));
	DO(s, daos_cont_local2global(coh, &glob));
	DO(s, daos_cont_global2local(s->poh, glob, &copy));
	DO(s, daos_cont_alloc_oids(coh, 1000000, &first, NULL));
	DO(s, daos_cont_alloc_oids(copy, 1000000, &second, NULL));
	SC_CHECK(second >= first + 1000000);
	DO(s, daos_cont_close(copy, NULL));
	DO(s, daos_cont_close(coh, NULL));
	/* not by force: no handle is left at the service */
	DO_OR(s, daos_cont_destroy(s->poh, label, 0, NULL), -DER_NONEXIST);
}
