/* The cluster and the files of the scenes: see heal.h. */
#include <stdlib.h>

#include <daos_prop.h>

#include "../converted.h"
#include "heal.h"
#include "proto/object/catch_proto.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "store/dev/mem.h"
#include "stores.h"

enum { CELL_WORDS = CELL_BYTES / sizeof(uint32_t), TIER_BYTES = 16 << 20 };

static int
cells_io(struct file *f, daos_handle_t th, uint32_t first, uint32_t nr, uint32_t *words, bool write)
{
	daos_recx_t recx = {(uint64_t)first * CELL_BYTES, (uint64_t)nr * CELL_BYTES};
	struct sc_value v;

	sc_value_init(&v, words, recx.rx_nr);
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_size = 1;
	v.iod.iod_recxs = &recx;
	return write ? daos_obj_update(f->oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL)
		     : daos_obj_fetch(f->oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
}

static int
cells_commit(struct file *f, uint32_t file_nr, uint32_t first, uint32_t nr, uint32_t *words)
{
	daos_handle_t th;
	int rc;

	SC_RC(daos_tx_open(f->site->sc.clients[0].coh, &th, 0, NULL));
	rc = cells_io(f, th, first, nr, words, true);
	if (rc == 0 && file_nr > 1)
		rc = cells_io(f + 1, th, first, nr, words, true);
	if (rc == 0)
		rc = daos_tx_commit(th, NULL);
	SC_RC(daos_tx_close(th, NULL));
	return rc;
}

static void co_fn
file_write(void *arg)
{
	struct file *f = arg;
	struct site *s = f->site;
	bool whole = f->acked[0] == 0 || roll(s, 3) == 0;
	uint32_t first = whole ? 0 : roll(s, FILE_CELL_NR), version = ++s->version;
	uint32_t nr = whole ? FILE_CELL_NR : 1 + roll(s, FILE_CELL_NR - first);
	uint32_t *words = calloc(nr, CELL_BYTES);
	bool in_tx = (f - s->files) % 3 == 0;
	uint32_t file_nr = in_tx && s->pairs && !f[1].busy ? 2 : 1;

	SC_CHECK(words != NULL);
	for (uint32_t i = 0; i < nr * CELL_WORDS; i++)
		words[i] = version;
	f[file_nr - 1].busy = true;
	f->failed = (in_tx ? cells_commit(f, file_nr, first, nr, words)
			   : cells_io(f, DAOS_TX_NONE, first, nr, words, true)) != 0;
	for (struct file *each = f; each < f + file_nr; each++) {
		for (uint32_t c = first; c < first + nr; c++) {
			each->tried[c] = version;
			each->acked[c] = f->failed ? each->acked[c] : version;
		}
		each->busy = false;
	}
	free(words);
}

static void co_fn
file_read(void *arg)
{
	uint32_t(*cells)[CELL_WORDS] = calloc(FILE_CELL_NR, CELL_BYTES);
	struct file *f = arg;

	SC_CHECK(cells != NULL);
	f->failed = cells_io(f, DAOS_TX_NONE, 0, FILE_CELL_NR, cells[0], false) != 0;
	for (uint32_t c = 0; !f->failed && c < FILE_CELL_NR; c++) {
		SC_CHECK(cells[c][0] >= f->acked[c] && cells[c][0] <= f->tried[c]);
		for (uint32_t i = 1; i < CELL_WORDS; i++)
			SC_CHECK(cells[c][i] == cells[c][0]);
		f->acked[c] = cells[c][0]; /* what was read must stay */
	}
	free(cells);
	f->busy = false;
}

static void
file_begin(struct file *f, void co_fn (*fn)(void *arg))
{
	f->busy = true;
	sc_spawn(&f->site->sc, 0, fn, f);
}

static bool
is_idle(void *file)
{
	return !((struct file *)file)->busy;
}

static void
file_run(struct file *f, void co_fn (*fn)(void *arg))
{
	struct sim *sim = f->site->sc.sim;

	SC_RC(sim_run_until(sim, is_idle, f, sim_now_ns(sim) + 30 * SC_SEC));
	file_begin(f, fn);
	SC_RC(sim_run_until(sim, is_idle, f, sim_now_ns(sim) + 30 * SC_SEC));
	SC_CHECK(!f->failed);
}

void
site_stir(struct site *s)
{
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		if (!f->busy && !(s->pairs && (f - s->files) % 3 == 1))
			file_begin(f, roll(s, 3) == 0 ? file_read : file_write);
}

void
site_stir_briefly(struct site *s)
{
	site_stir(s);
	sim_run_for(s->sc.sim, roll(s, 1500) * SC_MS / 1000);
}

uint32_t
file_nodes(struct file *f)
{
	uint32_t nodes[SC_ENGINES_MAX], mask = 0;
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	for (uint32_t m = sc_members(&f->site->sc, f->oid, &v.dkey, nodes); m-- > 0;)
		mask |= 1u << nodes[m];
	return mask;
}

void
file_check(struct file *f)
{
	file_run(f, file_read);
	file_run(f, file_write);
}

void
site_check(struct site *s, uint32_t missing)
{
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		if ((uint32_t)__builtin_popcount(file_nodes(f) & missing) <= s->rd_fac)
			file_check(f);
}

const struct pool_map *
site_map(struct site *s)
{
	const struct pool_shard *newest = NULL;

	for (uint32_t n = 0; n < s->sc.conf.engine_nr; n++) {
		struct engine *e = s->sc.nodes[n].engine;
		const struct pool_shard *shard =
		    e != NULL ? pool_shard_find(&e->targets[0].pools, s->pool) : NULL;

		if (shard != NULL && (newest == NULL || shard->map_ver > newest->map_ver))
			newest = shard;
	}
	SC_CHECK(newest != NULL && newest->map != NULL);
	return newest->map;
}

void
site_pass_ms(struct site *s, uint32_t ms)
{
	sim_run_for(s->sc.sim, ms * SC_MS);
}

uint32_t
site_lacking_nr(struct site *s)
{
	struct sc_whole whole;

	SC_RC(sc_ask_whole(&s->sc, "tank", &whole));
	return whole.lacking_nr;
}

bool
site_leads(const struct site *s, uint32_t node)
{
	const struct engine *e = s->sc.nodes[node].engine;

	return e != NULL && e->mgmt != NULL && mgmt_is_leader(e->mgmt);
}

static bool
is_lost_map(const struct sim_net_msg *msg, void *site)
{
	return sc_msg_has(msg, OPC_ENG_MAP_PUSH, 0) && roll(site, 2) == 0;
}

void
site_delay_maps(struct site *s)
{
	if (s->sc.conf.seed / 64 % 2 == 1)
		sim_net_lose_if(s->sc.sn, is_lost_map, s);
}

/* Its one dkey is in its first group. */
static daos_obj_id_t
file_id(struct site *s, uint32_t i)
{
	static const daos_oclass_id_t classes[2][4] = {
	    {OC_RP_2G1, OC_EC_2P1G1, OC_RP_3G1, OC_EC_2P2G1},
	    {OC_RP_2G2, OC_EC_2P1G2, OC_RP_3G2, OC_EC_2P2G2}};
	uint32_t size = 1 + s->rd_fac + i % 2;
	bool two = s->sc.conf.seed / 32 % 2 == 1 && 2 * size <= pool_map_target_nr(site_map(s));
	const struct oclass_shape shape = {.group_nr = 1 + two};
	struct sc_value v;

	sc_value_init(&v, NULL, 0);
	sc_use(&s->sc, 0);
	for (uint64_t lo = i + 1;; lo += 1 << 20) {
		daos_obj_id_t oid = {.lo = lo};

		SC_RC(daos_obj_generate_oid(s->sc.clients[0].coh, &oid, DAOS_OT_MULTI_HASHED,
					    classes[two][2 * (s->rd_fac - 1) + i % 2], 0, 0));
		if (place_dkey_group(oid, &shape, v.dkey.iov_buf, v.dkey.iov_len) == 0)
			return oid;
	}
}

struct site *
site_create_sized(struct sc_conf conf, uint32_t rd_fac, uint64_t data_bytes)
{
	struct daos_prop_entry props[] = {
	    {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac},
	    {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = CELL_BYTES},
	    {.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = DAOS_PROP_CO_CSUM_CRC32}};
	struct site *s = calloc(1, sizeof(*s));
	char pool[37];

	SC_CHECK(s != NULL);
	s->rd_fac = rd_fac;
	conf.client_nr = 1;
	if ((conf.features_held_back & FEAT_LEVEL_8) != 0)
		converted_tank_open(&s->sc, conf, TIER_BYTES, data_bytes);
	else
		sc_open_tank(&s->sc, &conf, TIER_BYTES, data_bytes);
	sc_connect(&s->sc, "tank", "c", &(daos_prop_t){.dpp_nr = 3, .dpp_entries = props});
	SC_CHECK(sc_wait_replicas(&s->sc, conf.engine_nr < 5 ? 3 : 5, 60 * SC_SEC));
	stores_pool(&s->sc, 0, pool);
	SC_RC(uuid_parse(pool, s->pool));
	for (uint32_t i = 0; i < conf.engine_nr; i++) {
		uint32_t k = roll(s, i + 1);

		s->order[i] = s->order[k];
		s->order[k] = i;
	}
	for (uint32_t i = 0; i < FILE_NR; i++) {
		struct file *f = &s->files[i];

		*f = (struct file){.site = s, .oid = file_id(s, i)};
		SC_RC(daos_obj_open(s->sc.clients[0].coh, f->oid, DAOS_OO_RW, &f->oh, NULL));
		file_run(f, file_write);
	}
	site_pass_ms(s, 6000);
	return s;
}

struct site *
site_create_with(struct sc_conf conf, uint32_t rd_fac)
{
	return site_create_sized(conf, rd_fac, TIER_BYTES);
}

struct site *
site_create(uint64_t seed, uint32_t engine_nr, uint32_t rd_fac, uint32_t delay_s)
{
	struct sc_conf conf = {
	    .seed = seed, .engine_nr = engine_nr, .target_nr = 1, .rebuild_delay_s = delay_s};

	return site_create_with(conf, rd_fac);
}

void
site_destroy(struct site *s)
{
	SC_CHECK(sc_join(&s->sc, 150 * SC_SEC));
	sc_use(&s->sc, 0);
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		SC_RC(daos_obj_close(f->oh, NULL));
	sc_disconnect(&s->sc);
	sc_close(&s->sc);
	free(s);
}

void
site_finish(struct site *s)
{
	for (uint32_t n = 0; n < s->sc.conf.engine_nr; n++)
		if (s->sc.nodes[n].engine == NULL)
			sc_start(&s->sc, n);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 180 * SC_SEC));
	SC_CHECK(sc_wait_rebuilt(&s->sc, "tank", 120 * SC_SEC));
	SC_CHECK(sc_join(&s->sc, 150 * SC_SEC));
	site_pass_ms(s, 2000);
	for (struct file *f = s->files; f < s->files + FILE_NR; f++) {
		file_run(f, file_read);
		sc_use(&s->sc, 0);
		SC_RC(daos_obj_verify(s->sc.clients[0].coh, f->oid, DAOS_EPOCH_MAX));
	}
	/* The scenes strike the first nodes, whose copies now have to serve. */
	SC_CHECK(sc_wait_replicas(&s->sc, 5, 120 * SC_SEC));
	for (uint32_t i = 0; i < s->rd_fac; i++)
		sc_crash(&s->sc, s->order[s->sc.conf.engine_nr - 1 - i]);
	for (struct file *f = s->files; f < s->files + FILE_NR; f++)
		file_run(f, file_read);
	site_destroy(s);
}

void
site_spare_service(struct site *s)
{
	for (uint32_t i = 0, nr = 0; i < s->sc.conf.engine_nr; i++) {
		uint32_t node = s->order[i];

		if (s->sc.nodes[node].engine->mgmt == NULL) {
			s->order[i] = s->order[nr];
			s->order[nr++] = node;
		}
	}
}

uint32_t
file_member_nr(struct file *f)
{
	struct place_shard members[PLACE_SHARD_MAX];
	struct oclass_shape shape;

	SC_RC(oclass_shape(site_map(f->site), daos_obj_id2class(f->oid), false, &shape));
	SC_RC(place_group(site_map(f->site), f->oid, &shape, 0, members));
	return shape.data_nr + place_margin(&shape, members);
}

static bool
is_at_rest(void *site)
{
	return pool_map_move(site_map(site))->phase == MOVE_NONE;
}

void
site_rest(struct site *s)
{
	site_pass_ms(s, 2000);
	SC_RC(sim_run_until(s->sc.sim, is_at_rest, s, sim_now_ns(s->sc.sim) + 60 * SC_SEC));
}

bool
site_is_resync(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_CATCH, CATCH_OBJS);
}

bool
site_is_decision(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_DTX_RESOLVE, 0);
}

static uint64_t
draw(void *sim)
{
	return sim_rand_below(sim, UINT64_MAX);
}

void
site_corrupt(struct site *s, uint32_t node)
{
	char pool[37], name[STORES_NAME];

	stores_pool(&s->sc, node, pool);
	stores_data_name(pool, 0, name);
	mem_disk_rest(s->sc.nodes[node].disk);
	mem_disk_rot(s->sc.nodes[node].disk, name, MEM_ROT_BIT, 1, draw, s->sc.sim);
}
