/* named_class POOL CONTAINER HOW: uses object classes as programs do. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos.h>
#include <daos_fs.h>

#define CHECK(call)                                                                                \
	do {                                                                                       \
		int rc_ = (call);                                                                  \
		if (rc_ != 0) {                                                                    \
			fprintf(stderr, "%s: %d\n", #call, rc_);                                   \
			exit(1);                                                                   \
		}                                                                                  \
	} while (0)

static daos_handle_t poh, coh;

static daos_obj_id_t
id_of(uint64_t lo, daos_oclass_id_t cid)
{
	daos_obj_id_t oid = {.lo = lo};

	CHECK(daos_obj_generate_oid(coh, &oid, DAOS_OT_KV_HASHED, cid, 0, 0));
	return oid;
}

static void
put(daos_obj_id_t oid)
{
	daos_handle_t oh;

	CHECK(daos_kv_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	CHECK(daos_kv_put(oh, DAOS_TX_NONE, 0, "key", 5, "value", NULL));
	CHECK(daos_kv_close(oh, NULL));
}

static void
get(daos_obj_id_t oid)
{
	char value[8] = "";
	daos_size_t size = sizeof(value);
	daos_handle_t oh;

	CHECK(daos_kv_open(coh, oid, DAOS_OO_RO, &oh, NULL));
	CHECK(daos_kv_get(oh, DAOS_TX_NONE, 0, "key", &size, value, NULL));
	CHECK(strcmp(value, "value"));
	CHECK(daos_kv_close(oh, NULL));
}

/* As the processes of an MPI job get theirs. */
static daos_handle_t
handle_copy(void)
{
	char bytes[4096];
	daos_handle_t copy;
	d_iov_t glob;

	d_iov_set(&glob, bytes, sizeof(bytes));
	CHECK(daos_cont_local2global(coh, &glob));
	CHECK(daos_cont_global2local(poh, glob, &copy));
	return copy;
}

/* As ROMIO does with the hint romio_daos_obj_class. */
static void
file_create(const char *name, daos_oclass_id_t cid)
{
	dfs_obj_t *file;
	dfs_t *dfs;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, calloc(1, 1 << 20), 1 << 20);
	CHECK(dfs_mount(poh, coh, O_RDWR, &dfs));
	CHECK(dfs_open(dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT, cid, 0, NULL, &file));
	CHECK(dfs_write(dfs, file, &sgl, 0, NULL));
	CHECK(dfs_release(file));
	CHECK(dfs_umount(dfs));
	free(iov.iov_buf);
}

int
main(int argc, char **argv)
{
	const char *how = argv[3];

	CHECK(daos_init());
	CHECK(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL));
	CHECK(daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL));
	if (strcmp(how, "put") == 0) {
		const daos_handle_t first = handle_copy(), second = handle_copy();

		put(id_of(1, OC_UNKNOWN));
		coh = first;
		put(id_of(2, OC_SX));
		coh = second;
		for (uint64_t lo = 3; lo < 23; lo++)
			put(id_of(lo, OC_S1));
	} else if (strcmp(how, "get") == 0) {
		get(id_of(1, OC_UNKNOWN));
		get(id_of(2, OC_SX));
		get(id_of(3, OC_S1));
	} else if (strcmp(how, "stored-id") == 0) { /* nothing generates it */
		put((daos_obj_id_t){.lo = 1,
				    .hi = (uint64_t)DAOS_OT_KV_HASHED << OID_FMT_TYPE_SHIFT |
					  (uint64_t)OR_RP_1 << OID_FMT_CLASS_SHIFT |
					  1ull << OID_FMT_META_SHIFT});
	} else {
		coh = handle_copy();
		file_create(how, (daos_oclass_id_t)daos_oclass_name2id(how));
	}
	return 0;
}
