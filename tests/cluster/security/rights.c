/* rights POOL CONT: try one call for each right of a container's ACL, and print those that worked.
 * Any error other than -DER_NO_PERM ends the program. */
#include <stdio.h>
#include <stdlib.h>

#include <daos.h>

static daos_handle_t poh, coh;

static bool
allowed(const char *name, int rc)
{
	if (rc == 0 && name != NULL)
		printf("%s ", name);
	if (rc == 0 || rc == -DER_NO_PERM)
		return rc == 0;
	fprintf(stderr, "rights: %s: %s\n", name != NULL ? name : "setup", d_errstr(rc));
	exit(1);
}

static void
try_data(void)
{
	static const char *const names[] = {"name"};
	daos_obj_id_t oid = {.lo = 1ull << 40};
	daos_size_t size = DAOS_REC_ANY;
	daos_epoch_t epoch;
	daos_handle_t oh;
	size_t bytes = 0;
	int nr = 0;

	allowed(NULL, daos_obj_generate_oid(coh, &oid, DAOS_OT_KV_HASHED, OC_UNKNOWN,
					    DAOS_OCH_SHD_TINY, 0));
	allowed(NULL, daos_kv_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	allowed("read", daos_kv_get(oh, DAOS_TX_NONE, 0, "key", &size, NULL, NULL));
	allowed("list-attr", daos_cont_list_attr(coh, NULL, &bytes, NULL));
	allowed("list-snap", daos_cont_list_snap(coh, &nr, NULL, NULL, NULL, NULL));
	allowed("write", daos_kv_put(oh, DAOS_TX_NONE, 0, "key", 1, "v", NULL));
	allowed("set-attr",
		daos_cont_set_attr(coh, 1, names, (const void *const *)names, &(size_t){4}, NULL));
	allowed("snap", daos_cont_create_snap(coh, &epoch, NULL, NULL));
	allowed(NULL, daos_kv_close(oh, NULL));
}

/* The changes leave the container as it is: root owns it, and its ACL has no entry "other@". */
static void
try_settings(char *label)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_SNAPSHOT_MAX};
	daos_prop_t prop = {.dpp_nr = 1, .dpp_entries = &entry}, *acl;
	int rc;

	allowed("get-prop", daos_cont_query(coh, NULL, &prop, NULL));
	entry = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = label};
	allowed("set-prop", daos_cont_set_prop(coh, &prop, NULL));
	if (allowed("get-acl", daos_cont_get_acl(coh, &acl, NULL)))
		daos_prop_free(acl);
	rc = daos_cont_delete_acl(coh, DAOS_ACL_USER, "other@", NULL);
	allowed("set-acl", rc == -DER_NONEXIST ? 0 : rc);
	allowed("set-owner", daos_cont_set_owner(coh, "root@", NULL, NULL));
}

int
main(int argc, char **argv)
{
	if (argc != 3 || daos_init() != 0 ||
	    daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL) != 0)
		return 2;
	if (allowed("exclusive", daos_cont_open(poh, argv[2], DAOS_COO_EX, &coh, NULL, NULL)) ||
	    allowed("open-rw", daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL)) ||
	    allowed("open-ro", daos_cont_open(poh, argv[2], DAOS_COO_RO, &coh, NULL, NULL))) {
		try_data();
		try_settings(argv[2]);
		allowed(NULL, daos_cont_close(coh, NULL));
	}
	allowed("destroy", daos_cont_destroy(poh, argv[2], 1, NULL));
	printf("\n");
	return daos_pool_disconnect(poh, NULL) != 0 || daos_fini() != 0;
}
