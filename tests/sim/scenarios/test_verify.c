/*
 * daos_obj_verify(): one member's store is changed behind the back of the others, in each way and
 * on each member in turn. (That it finds nothing where nothing is wrong: test_scans.c.)
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_prop.h>

#include "base/log.h"
#include "cluster.h"
#include "cluster/map/ec_layout.h"
#include "server/engine/engine_internal.h"

enum { ENGINE_NR = 4, CELL = 4096, STRIPE = 2 * CELL, SMALL = 100, TAIL = 10, FORGED = 'x' };

/* A write of `bytes` at an array's record idx, or (SINGLE) of a value; no bytes: a punch of the
 * akey. */
#define SINGLE UINT64_MAX
struct write {
	const char *dkey, *akey;
	uint64_t idx, bytes;
	uint64_t
	    whole; /* not 0: it is a part of a value of that size, and keeps that one's epoch */
};

static const struct write content[] = {
    {"dkey", "array", 0, STRIPE + TAIL},
    {"dkey", "small", SINGLE, SMALL},
    {"dkey", "large", SINGLE, STRIPE},
};

static const struct forgery {
	const char *what;
	daos_oclass_id_t class;
	uint32_t members; /* a bit for each that it is tried on */
	struct write write;
} forgeries[] = {
    {"a record", OC_RP_3G1, 0x7, {"dkey", "array", STRIPE, 1}},
    {"a record more", OC_RP_3G1, 0x7, {"dkey", "array", 2 * STRIPE, 1}},
    {"a value", OC_RP_3G1, 0x7, {"dkey", "small", SINGLE, SMALL}},
    {"an akey less", OC_RP_3G1, 0x7, {"dkey", "small"}},
    {"an akey more", OC_RP_3G1, 0x7, {"dkey", "more", SINGLE, 1}},
    {"a dkey more", OC_RP_3G1, 0x7, {"more", "small", SINGLE, 1}},
    {"parity", OC_EC_2P2G1, 0xc, {"dkey", "array", EC_PARITY_BIT, CELL}},
    {"a cell", OC_EC_2P2G1, 0x2, {"dkey", "array", CELL + 5, 1}},
    {"a part of a stripe", OC_EC_2P2G1, 0xd, {"dkey", "array", STRIPE, 1}},
    {"a copied value", OC_EC_2P2G1, 0xc, {"dkey", "small", SINGLE, SMALL}},
    {"a part of a value", OC_EC_2P2G1, 0xf, {"dkey", "large", SINGLE, CELL, STRIPE}},
    {"a part less", OC_EC_2P2G1, 0xf, {"dkey", "large"}},
    {"a coded array less", OC_EC_2P2G1, 0xf, {"dkey", "array"}},
    {"a coded dkey more", OC_EC_2P2G1, 0xd, {"more", "array", 0, 1}},
};

struct io {
	struct sc_value val;
	daos_recx_t recx;
	uint8_t buf[STRIPE + TAIL];
};

static void
io_init(struct io *io, const struct write *w)
{
	sc_value_init(&io->val, io->buf, w->bytes);
	d_iov_set(&io->val.dkey, (void *)w->dkey, strlen(w->dkey));
	d_iov_set(&io->val.iod.iod_name, (void *)w->akey, strlen(w->akey));
	if (w->idx == SINGLE)
		return;
	io->recx = (daos_recx_t){.rx_idx = w->idx, .rx_nr = w->bytes};
	io->val.iod.iod_type = DAOS_IOD_ARRAY;
	io->val.iod.iod_recxs = &io->recx;
	io->val.iod.iod_size = 1;
}

static void
object_fill(daos_handle_t coh, daos_obj_id_t oid, uint8_t byte)
{
	daos_handle_t oh;
	struct io io;

	memset(io.buf, byte, sizeof(io.buf));
	SC_RC(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	for (size_t i = 0; i < sizeof(content) / sizeof(content[0]); i++) {
		io_init(&io, &content[i]);
		SC_RC(daos_obj_update(oh, DAOS_TX_NONE, 0, &io.val.dkey, 1, &io.val.iod,
				      &io.val.sgl, NULL));
	}
	SC_RC(daos_obj_close(oh, NULL));
}

static daos_obj_id_t
object_new(daos_handle_t coh, daos_oclass_id_t class)
{
	static uint64_t serial;
	daos_obj_id_t oid = {.lo = ++serial};

	SC_RC(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, class, 0, 0));
	object_fill(coh, oid, 'a');
	return oid;
}

/* --- forging --- */

struct forge {
	const struct write *write;
	struct vos_oid oid;
	struct target *target;
	struct vos_cont *vos;
};

static int
cont_take(struct hnode *n, void *arg)
{
	((struct forge *)arg)->vos = container_of(n, struct cont_shard, node)->vos;
	return 1;
}

/* If the shard is on this target. */
static int co_fn
forge_here(void *arg)
{
	struct forge *f = arg;
	struct io io;
	struct vos_io vio = {
	    .oid = f->oid, .dkey = &io.val.dkey, .iods = &io.val.iod, .iod_nr = 1, .op_nr = 1};
	const struct iovec *iov;
	struct vos_update *up;
	uint32_t nr;

	f->vos = NULL;
	htable_walk(&f->target->conts.conts, cont_take, f);
	if (f->vos == NULL || vos_obj_max_epoch(f->vos, &f->oid, &vio.epoch) != 0)
		return 0;
	io_init(&io, f->write);
	io.val.iod.iod_flags = vos_iod_part_of(f->write->whole);
	vio.epoch += f->write->whole == 0;
	if (f->write->bytes == 0)
		return vos_punch(f->vos, &f->oid, vio.epoch, 0, vio.dkey, &io.val.iod.iod_name, 1,
				 NULL);
	SC_RC(vos_update_begin(f->vos, &vio, &up));
	iov = vos_update_iov(up, 0, &nr);
	for (uint32_t i = 0; i < nr; i++)
		memset(iov[i].iov_base, FORGED, iov[i].iov_len);
	return vos_update_end(up);
}

static int co_fn
forge(struct sc *sc, void *arg)
{
	struct forge *f = arg;

	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		f->target = &sc->nodes[i].engine->targets[0];
		SC_RC(xs_call_remote(f->target->xs, forge_here, f));
	}
	return 0;
}

static void
forgery_is_found(struct sc *sc, const struct forgery *forgery, uint32_t member)
{
	daos_handle_t coh = sc->clients[0].coh;
	struct forge f = {.write = &forgery->write,
			  .oid = {.id = object_new(coh, forgery->class), .shard = member}};
	static char hint[100];
	int rc;

	sim_run_for(sc->sim, SC_SEC); /* all members have entered it */
	SC_RC(sc_admin(sc, forge, &f));
	rc = daos_obj_verify(coh, f.oid.id, DAOS_EPOCH_MAX);
	snprintf(hint, sizeof(hint), "%s on member %u: %d", forgery->what, member, rc);
	sc_fail_hint(hint);
	SC_CHECK(rc == -DER_MISMATCH);
}

/* --- what is no mismatch --- */

struct writer {
	daos_handle_t coh;
	daos_obj_id_t oid;
};

static void co_fn
writer_run(void *arg)
{
	const struct writer *w = arg;

	for (uint8_t i = 0; i < 40; i++) {
		object_fill(w->coh, w->oid, i);
		co_sleep_ns(i * SC_MS);
	}
}

static void
beside_writer_and_crash(struct sc *sc, daos_oclass_id_t class)
{
	daos_handle_t coh = sc->clients[0].coh;
	struct writer w = {.coh = sc->clients[1].coh, .oid = object_new(coh, class)};

	sc_fail_hint("beside a writer, or without an engine");
	sc_spawn(sc, 1, writer_run, &w);
	while (sc->program_nr > 0)
		SC_RC(daos_obj_verify(coh, w.oid, DAOS_EPOCH_MAX));
	for (uint32_t i = 0; i < ENGINE_NR; i++) {
		sc_crash(sc, i);
		SC_CHECK(daos_obj_verify(coh, w.oid, DAOS_EPOCH_MAX) == -DER_UNREACH);
		object_fill(coh, w.oid, (uint8_t)i);
		sc_start(sc, i);
		SC_CHECK(sc_wait_whole(sc, "tank", 120 * SC_SEC));
		SC_RC(daos_obj_verify(coh, w.oid, DAOS_EPOCH_MAX));
	}
}

int
main(void)
{
	struct sc_conf conf = {.seed = 1, .engine_nr = ENGINE_NR, .target_nr = 1, .client_nr = 2};
	daos_prop_t *prop = daos_prop_alloc(1);
	struct sc sc;

	log_set_level(LOG_LVL_NONE);
	if (getenv("D_LOG_MASK") != NULL)
		log_set_mask(getenv("D_LOG_MASK"));
	sc_open_tank(&sc, &conf, 48 << 20, 64 << 20);
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_EC_CELL_SZ;
	prop->dpp_entries[0].dpe_val = CELL;
	sc_connect(&sc, "tank", "verify", prop);
	daos_prop_free(prop);
	sc_use(&sc, 0);
	beside_writer_and_crash(&sc, OC_RP_4G1);
	beside_writer_and_crash(&sc, OC_EC_2P2G1);
	for (size_t i = 0; i < sizeof(forgeries) / sizeof(forgeries[0]); i++)
		for (uint32_t m = 0; m < ENGINE_NR; m++)
			if (forgeries[i].members >> m & 1)
				forgery_is_found(&sc, &forgeries[i], m);
	sc_disconnect(&sc);
	sc_close(&sc);
	return 0;
}
