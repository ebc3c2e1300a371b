/* A prepared patch of a parity cell, which is a prepared transaction of version 4. */
#include <daos_prop.h>

#include "server/dtx/dtx.h"
#include "server/ec/ec.h"
#include "store/vos/vos_modified.h"
#include "tests/formats/sample.h"

enum {
	BASE = 100,
	PATCHED = 200,
	BLOCK = 4096,
	CELL = 3 * BLOCK,
	OLD_BYTE = 0x3c,
	NEW_BYTE = 0xa5
};

static const uuid_t uuid = {0xff, 8};
static const struct vos_oid oid = {.id.lo = 1, .shard = 2};
static const daos_key_t key = {.iov_buf = (void *)"k", .iov_buf_len = 1, .iov_len = 1};
static const struct vos_dtx_ref ref = {
    .id = {.client = {9, 9}, .seq = 1}, .attempt = 1, .epoch = PATCHED, .map_ver = 4};
static daos_recx_t recxs[] = {{EC_PARITY_BIT, CELL}, {EC_PARITY_BIT + BLOCK, BLOCK}};

int co_fn
patch_make(struct vos_pool *pool)
{
	static uint8_t old[CELL];
	daos_iod_t iods[2];
	struct vos_io io = {.oid = oid, .epoch = BASE, .dkey = &key, .iods = iods, .iod_nr = 1};
	struct vos_op op = {.kind = VOS_OP_UPDATE, .op_nr = VOS_OP_ENCODING};
	struct vos_cont *cont;
	uint32_t nr;

	for (uint32_t i = 0; i < 2; i++)
		iods[i] = (daos_iod_t){.iod_name = key,
				       .iod_type = DAOS_IOD_ARRAY,
				       .iod_size = 1,
				       .iod_nr = 1,
				       .iod_recxs = &recxs[i]};
	memset(old, OLD_BYTE, CELL);
	check_rc(vos_cont_create_with(pool, uuid,
				      &(struct vos_cont_conf){DAOS_PROP_CO_CSUM_CRC32, 8 * BLOCK}),
		 0);
	check_rc(vos_cont_open(pool, uuid, &cont), 0);
	check_rc(dtx_copy_write(cont, &io, old), 0);
	io.epoch = PATCHED;
	io.base = BASE;
	io.iod_nr = 2;
	check_rc(vos_update_begin(cont, &io, &op.up), 0);
	memset(vos_update_iov(op.up, 1, &nr)->iov_base, NEW_BYTE, BLOCK);
	check_rc(vos_dtx_prepare(cont, &ref, 1, "lead", 4, &op, 1, NULL), 0);
	vos_cont_close(cont);
	return 0;
}

int co_fn
patch_check(struct vos_pool *pool)
{
	static uint8_t parity[CELL];
	struct vos_cont *cont;
	int rc = vos_cont_open(pool, uuid, &cont);

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc; /* a sample before the seventeenth */
	check_rc(vos_dtx_commit(cont, &ref), 0);
	check_rc(ec_local_read(cont, &oid, &(struct ec_key){&key, &key}, recxs, PATCHED, 1, parity,
			       NULL, NULL),
		 0);
	for (uint32_t i = 0; i < CELL; i++)
		check(parity[i] == (i / BLOCK == 1 ? NEW_BYTE : OLD_BYTE));
	vos_cont_close(cont);
	return 0;
}
