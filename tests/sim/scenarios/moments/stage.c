/* The stage of the scenes. Programs of the first client may have run since the last call, so each
 * call says whose it is. */
#include <stdio.h>
#include <stdlib.h>

#include <daos_prop.h>

#include "moments.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"

enum {
	SCM_BYTES = 32 << 20, /* per target */
	NVME_BYTES = 128 << 20,
};

int co_fn
put(const struct obj *o, uint32_t client, daos_handle_t th, uint64_t cond, uint32_t value)
{
	struct sc_value v;

	sc_value_init(&v, &value, sizeof(uint32_t));
	sc_use(&o->s->sc, client);
	return daos_obj_update(o->oh[client], th, cond, &v.dkey, 1, &v.iod, &v.sgl, NULL);
}

uint32_t co_fn
get(const struct obj *o, uint32_t client, daos_handle_t th)
{
	uint32_t value = 0;
	struct sc_value v;

	sc_value_init(&v, &value, sizeof(uint32_t));
	sc_use(&o->s->sc, client);
	SC_RC(daos_obj_fetch(o->oh[client], th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
	return value;
}

void
expect(const struct obj *o, daos_handle_t th, uint32_t want, const char *when)
{
	uint32_t value = get(o, 1, th);
	char text[160];

	if (value == want)
		return;
	snprintf(text, sizeof(text), "object %u, %s: %u instead of %u", o->nr, when, value, want);
	sc_fail(__FILE__, __LINE__, text);
}

void
put_all(struct stage *s, uint32_t client, uint32_t value)
{
	for (uint32_t i = 0; i < s->obj_nr; i++)
		SC_RC(put(&s->objs[i], client, DAOS_TX_NONE, 0, value));
}

void
expect_all(struct stage *s, daos_handle_t th, uint32_t want, const char *when)
{
	for (uint32_t i = 0; i < s->obj_nr; i++)
		expect(&s->objs[i], th, want, when);
}

int
cells_io(const struct obj *o, uint32_t client, daos_handle_t th, bool write, uint32_t rec,
	 uint32_t nr, uint8_t *buf)
{
	daos_recx_t recx = {.rx_idx = rec, .rx_nr = nr};
	struct sc_value v;

	sc_value_init(&v, buf, nr);
	d_iov_set(&v.dkey, "cells", 5);
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = 1;
	v.iod.iod_recxs = &recx;
	sc_use(&o->s->sc, client);
	return write ? daos_obj_update(o->oh[client], th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		     : daos_obj_fetch(o->oh[client], th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
}

/* The container survives the loss of so many engines. */
static void
connect(struct stage *s, uint64_t losses, bool checksums)
{
	daos_prop_t *prop = daos_prop_alloc(checksums ? 2 : 3);

	SC_CHECK(prop != NULL);
	prop->dpp_entries[0] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_REDUN_FAC,
							.dpe_val = DAOS_PROP_CO_REDUN_RF0 + losses};
	prop->dpp_entries[1] =
	    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_REC};
	if (!checksums)
		prop->dpp_entries[2] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_CSUM,
								.dpe_val = DAOS_PROP_CO_CSUM_OFF};
	sc_connect(&s->sc, "tank", "moments", prop);
	daos_prop_free(prop);
}

struct stage *
stage_open(uint64_t seed, uint32_t engine_nr, uint64_t losses, const daos_oclass_id_t *classes,
	   uint32_t class_nr, uint32_t obj_nr)
{
	return stage_open_with(seed, engine_nr, losses, classes, class_nr, obj_nr, NVME_BYTES);
}

struct stage *
stage_open_with(uint64_t seed, uint32_t engine_nr, uint64_t losses, const daos_oclass_id_t *classes,
		uint32_t class_nr, uint32_t obj_nr, uint64_t nvme_bytes)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = engine_nr, .target_nr = 1, .client_nr = CLIENT_NR};

	return stage_open_conf(&conf, losses, classes, class_nr, obj_nr, nvme_bytes);
}

static struct stage *
stage_create(const struct sc_conf *conf, uint64_t losses, const daos_oclass_id_t *classes,
	     uint32_t class_nr, uint32_t obj_nr, uint64_t nvme_bytes, bool checksums)
{
	struct stage *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	sc_open_tank(&s->sc, conf, SCM_BYTES, nvme_bytes);
	/* The scenes count the rounds of aggregation from here. */
	for (uint32_t i = 0; i < conf->engine_nr; i++) {
		for (uint32_t k = 0; s->sc.nodes[i].engine != NULL && k < conf->target_nr; k++) {
			struct target *t = &s->sc.nodes[i].engine->targets[k];

			t->agg_urgent = t->agg_wanted = true;
			co_waitq_wake_all(&t->agg_wake);
		}
	}
	connect(s, losses, checksums);
	s->obj_nr = obj_nr;
	for (uint32_t i = 0; i < obj_nr; i++) {
		daos_obj_id_t oid = {.lo = i + 1};

		s->objs[i] = (struct obj){.s = s, .nr = i};
		sc_use(&s->sc, 0);
		SC_RC(daos_obj_generate_oid(s->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED,
					    classes[i % class_nr], 0, 0));
		s->objs[i].oid = oid;
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			sc_use(&s->sc, c);
			SC_RC(daos_obj_open(s->sc.clients[c].coh, oid, DAOS_OO_RW,
					    &s->objs[i].oh[c], NULL));
		}
	}
	return s;
}

struct stage *
stage_open_conf(const struct sc_conf *conf, uint64_t losses, const daos_oclass_id_t *classes,
		uint32_t class_nr, uint32_t obj_nr, uint64_t nvme_bytes)
{
	return stage_create(conf, losses, classes, class_nr, obj_nr, nvme_bytes, true);
}

struct stage *
stage_open_without_checksums(const struct sc_conf *conf, uint64_t losses, daos_oclass_id_t class)
{
	return stage_create(conf, losses, &class, 1, 1, 16 << 20, false);
}

void
stage_leave(struct stage *s)
{
	for (uint32_t i = 0; i < s->obj_nr; i++) {
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			sc_use(&s->sc, c);
			SC_RC(daos_obj_close(s->objs[i].oh[c], NULL));
		}
	}
	sc_disconnect(&s->sc);
}

void
stage_close(struct stage *s)
{
	stage_leave(s);
	sc_close(&s->sc);
	free(s);
}

uint32_t
node_of(const struct stage *s, uint32_t rank)
{
	uint32_t i = 0;

	while (s->sc.nodes[i].rank != rank)
		SC_CHECK(++i < s->sc.conf.engine_nr);
	return i;
}

void
cut_client(struct stage *s, bool requests, bool answers)
{
	for (uint32_t i = 0; i < s->sc.conf.engine_nr; i++) {
		SC_RC(sim_net_cut(s->sc.sn, SC_CLIENT_NODE, i, requests));
		SC_RC(sim_net_cut(s->sc.sn, i, SC_CLIENT_NODE, answers));
	}
}

static void co_fn
writer(void *arg)
{
	struct obj *o = arg;

	SC_RC(put(o, 0, DAOS_TX_NONE, 0, o->value));
}

static void co_fn
tx_writer(void *arg)
{
	struct obj *o = arg;
	daos_handle_t th;

	SC_RC(daos_tx_open(o->s->sc.clients[0].coh, &th, 0, NULL));
	SC_RC(put(o, 0, th, 0, o->value));
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
}

void
spawn_writer(struct obj *o, uint32_t value, bool tx)
{
	o->value = value;
	sc_spawn(&o->s->sc, 0, tx ? tx_writer : writer, o);
}

void
spawn_writers(struct stage *s, uint32_t value, bool tx)
{
	for (uint32_t i = 0; i < s->obj_nr; i++)
		spawn_writer(&s->objs[i], value, tx && i % 2 != 0);
}

bool
untold(const struct sim_net_msg *msg, void *arg)
{
	const struct stage *s = arg;

	return (msg->to_node == s->deaf || msg->from_node == s->deaf) &&
	       sc_msg_has(msg, OPC_DTX_RESOLVE, 0);
}

bool
catches_up(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_CATCH, 0);
}
