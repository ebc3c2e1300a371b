/* A parity member's incomplete stripe: short parity, its extent list and the modification epoch. */
#include "server/ec/ec.h"
#include "server/ec/ec_extents.h"
#include "store/vos/vos_modified.h"
#include "tests/formats/sample.h"

enum { WRITTEN = 100, ENCODED = 200, CELL = 64, PARITY_LEN = 40, PARITY_BYTE = 0x5a };

static const uuid_t uuid = {0xff, 7};
static const struct vos_oid oid = {.id.lo = 1, .shard = 2};
static const struct ec_layout layout = {.k = 2, .p = 1, .cell_rec = CELL};
static const daos_key_t key = {.iov_buf = (void *)"k", .iov_buf_len = 1, .iov_len = 1};
static const daos_recx_t extents[] = {{0, PARITY_LEN}, {CELL + 5, 30}};

int co_fn
stripe_make(struct vos_pool *pool)
{
	daos_recx_t recxs[] = {{EC_PARITY_BIT, PARITY_LEN},
			       ec_stripe_recx(&layout, 0),
			       {EC_PARITY_BIT + PARITY_LEN, CELL - PARITY_LEN},
			       {EC_EXTENTS_IDX + extents[0].rx_idx, extents[0].rx_nr},
			       {EC_EXTENTS_IDX + extents[1].rx_idx, extents[1].rx_nr}};
	struct vos_io io = {.oid = oid, .epoch = ENCODED, .op_nr = VOS_OP_ENCODING, .dkey = &key};
	daos_iod_t iods[EC_FOLD_IODS];
	struct vos_update *up;
	struct vos_cont *cont;
	uint32_t nr;

	check_rc(vos_cont_create(pool, uuid), 0);
	check_rc(vos_cont_open(pool, uuid, &cont), 0);
	ec_fold_io(&key, 1, recxs, 1, sizeof(recxs) / sizeof(*recxs), iods, &io);
	check_rc(vos_update_begin(cont, &io, &up), 0);
	memset(vos_update_iov(up, 0, &nr)->iov_base, PARITY_BYTE, PARITY_LEN);
	check_rc(vos_update_end(up), 0);
	check_rc(vos_modified_raise(cont, &oid, WRITTEN), 0);
	vos_cont_close(cont);
	return 0;
}

int co_fn
stripe_check(struct vos_pool *pool)
{
	const struct vos_range array = {.oid = oid, .dkey = &key, .akey = &key};
	uint8_t parity[PARITY_LEN];
	struct ec_extents list;
	struct vos_cont *cont;
	uint64_t modified;
	int rc = vos_cont_open(pool, uuid, &cont);

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc; /* a sample before the tenth */
	for (bool more = true; more;)
		check_rc(vos_aggregate(cont, ENCODED + 1, NULL, 0, UINT32_MAX, &more), 0);
	check_rc(ec_extents_load(cont, &array, &layout, 0, ENCODED, &list), 0);
	check(list.nr == 2 && memcmp(list.v, extents, sizeof(extents)) == 0);
	check(list.parity.rx_nr == PARITY_LEN);
	check_rc(ec_local_read(cont, &oid, &(struct ec_key){&key, &key}, &list.parity, ENCODED, 1,
			       parity, NULL, NULL),
		 0);
	check(parity[0] == PARITY_BYTE && parity[PARITY_LEN - 1] == PARITY_BYTE);
	ec_extents_fini(&list);
	check_rc(vos_modified_get(cont, &oid, &modified), 0);
	check(modified == WRITTEN);
	vos_cont_close(cont);
	return 0;
}
