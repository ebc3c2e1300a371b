/* What differs in a container between two snapshots. libdaos exports it for libdfs. */
#ifndef CLIENT_OBJECT_DIFF_H
#define CLIENT_OBJECT_DIFF_H

#include <daos_obj.h>

struct dc_difference {
	daos_obj_id_t oid;
	bool only_parity;       /* only parity differs, so EC aggregation may be the cause */
	const daos_key_t *dkey; /* NULL: somewhere in the object */
	uint32_t recx_nr;       /* 0: anywhere in the dkey */
	const daos_recx_t *recxs;
};

struct dc_diff {
	daos_epoch_t lo, hi;
	daos_obj_id_t oid;  /* if not nil, report only this object, with dkeys and extents */
	uint32_t key_types; /* otherwise a bit per enum daos_otype_t whose dkeys are wanted */
	/* Called for each difference. It must not call the library. An error ends the listing. */
	int (*fn)(const struct dc_difference *d, void *arg);
	void *arg;
};

/*
 * Report every difference at least once, in any order. What was written without a change may be
 * reported too. -DER_TX_RESTART: a snapshot is gone. -DER_NOTSUPPORTED: the servers cannot tell,
 * because the container has lost data.
 */
__attribute__((visibility("default"))) int dc_cont_diff(daos_handle_t coh,
							const struct dc_diff *diff);

#endif
