/*
 * Damage a POSIX container, for the commands that repair it:
 *
 *	damage POOL CONTAINER punch DKEY	remove a dkey of the superblock's object
 *	damage POOL CONTAINER lose NAME		remove an entry of the root, and leave its object
 *	damage POOL CONTAINER mode NAME		zero the mode of an entry in the root
 *	damage POOL CONTAINER beside DKEY	store objects of five types that no entry names
 */
#undef NDEBUG
#include <assert.h>
#include <string.h>

#include <daos.h>

static int
mode_clear(daos_handle_t oh, daos_key_t *dkey)
{
	uint32_t mode = 0;
	daos_recx_t recx = {.rx_nr = sizeof(mode)};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iod.iod_name, "DFS_INODE", strlen("DFS_INODE"));
	d_iov_set(&iov, &mode, sizeof(mode));
	return daos_obj_update(oh, DAOS_TX_NONE, DAOS_COND_AKEY_UPDATE, dkey, 1, &iod, &sgl, NULL);
}

static int
objects_store(daos_handle_t coh, daos_key_t *dkey)
{
	static const enum daos_otype_t types[] = {DAOS_OT_ARRAY, DAOS_OT_ARRAY_BYTE,
						  DAOS_OT_KV_HASHED, DAOS_OT_MULTI_HASHED,
						  DAOS_OT_DKEY_LEXICAL};
	daos_iod_t iod = {
	    .iod_name = *dkey, .iod_type = DAOS_IOD_SINGLE, .iod_size = dkey->iov_len, .iod_nr = 1};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = dkey};
	uint64_t number = 1;
	daos_key_t key;

	d_iov_set(&key, &number, sizeof(number));
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
		daos_obj_id_t oid = {0};
		daos_handle_t oh;

		if (daos_cont_alloc_oids(coh, 1, &oid.lo, NULL) != 0 ||
		    daos_obj_generate_oid(coh, &oid, types[i], OC_UNKNOWN, DAOS_OCH_SHD_TINY, 0) !=
			0 ||
		    daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL) != 0 ||
		    daos_obj_update(oh, DAOS_TX_NONE, 0, &key, 1, &iod, &sgl, NULL) != 0 ||
		    daos_obj_close(oh, NULL) != 0)
			return 1;
	}
	return 0;
}

int
main(int argc, char **argv)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_ROOTS};
	daos_prop_t prop = {.dpp_nr = 1, .dpp_entries = &entry};
	const struct daos_prop_co_roots *roots;
	daos_handle_t poh, coh, oh;
	daos_key_t dkey;
	int rc, punch;

	assert(argc == 5);
	punch = strcmp(argv[3], "punch") == 0;
	d_iov_set(&dkey, argv[4], strlen(argv[4]));
	if (daos_init() != 0 ||
	    daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL) != 0 ||
	    daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL) != 0 ||
	    daos_cont_query(coh, NULL, &prop, NULL) != 0)
		return 1;
	roots = entry.dpe_val_ptr;
	if (daos_obj_open(coh, roots->cr_oids[punch ? 0 : 1], DAOS_OO_RW, &oh, NULL) != 0)
		return 1;
	if (strcmp(argv[3], "beside") == 0)
		rc = objects_store(coh, &dkey);
	else if (strcmp(argv[3], "mode") == 0)
		rc = mode_clear(oh, &dkey);
	else
		rc = daos_obj_punch_dkeys(oh, DAOS_TX_NONE, DAOS_COND_PUNCH, 1, &dkey, NULL);
	daos_obj_close(oh, NULL);
	daos_cont_close(coh, NULL);
	daos_pool_disconnect(poh, NULL);
	return rc != 0 || daos_fini() != 0;
}
