/* Scenes about coded data that are larger than what members say to each other in one message. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "moments.h"

static const daos_oclass_id_t classes[] = {OC_EC_2P1G1};

/* --- many akeys --- */

enum { AKEY_NR = 700, AKEY_BYTES = 16, RECS = 2 * CELL_REC + 1 };

struct many {
	char names[AKEY_NR][AKEY_BYTES + 1];
	daos_iod_t iods[AKEY_NR];
	d_sg_list_t sgls[AKEY_NR];
	uint8_t buf[RECS];
};

/* The client's request fits into a message. The part of a data member does not: it has each akey
 * twice, for a whole stripe and for the rest. The client is told at once, and nothing happened. */
void
scene_too_wide(uint64_t seed)
{
	struct stage *s = stage_open(seed, 3, 1, classes, 1, 1);
	struct many *m = calloc(1, sizeof(*m));
	daos_recx_t recx = {.rx_nr = RECS};
	uint64_t begin = sim_now_ns(s->sc.sim);
	daos_handle_t oh = s->objs[0].oh[0];
	struct sc_value v;

	SC_CHECK(m != NULL);
	sc_value_init(&v, m->buf, RECS);
	for (uint32_t i = 0; i < AKEY_NR; i++) {
		snprintf(m->names[i], sizeof(m->names[i]), "%0*u", AKEY_BYTES, i);
		m->iods[i] = (daos_iod_t){
		    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
		d_iov_set(&m->iods[i].iod_name, m->names[i], AKEY_BYTES);
		m->sgls[i] = v.sgl;
	}
	sc_use(&s->sc, 0);
	SC_CHECK(daos_obj_update(oh, DAOS_TX_NONE, 0, &v.dkey, AKEY_NR, m->iods, m->sgls, NULL) ==
		 -DER_OVERFLOW);
	SC_CHECK(sim_now_ns(s->sc.sim) - begin < SC_SEC);
	SC_RC(daos_obj_update(oh, DAOS_TX_NONE, DAOS_COND_DKEY_INSERT, &v.dkey, AKEY_NR / 2,
			      m->iods, m->sgls, NULL));
	free(m);
	stage_close(s);
}
