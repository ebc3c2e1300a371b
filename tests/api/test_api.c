/*
 * The public interface before real engines: the scenes of support/scenes.h, and what only real
 * engines can show: that what they acknowledged outlives them, and that nothing happens twice.
 *
 * usage: test_api [SEED]; seed 0: with real threads over the loopback interface, without the
 * faults.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/scenes.h"
#include "client/object/obj.h"
#include "idioms.h"
#include "net/fabric/sim.h"
#include "cluster.h"

#define MIB (1ull << 20)

enum { ENGINE_NR = 3, TARGET_NR = 2 };

static struct sc cluster;
static uint64_t seed = 1;

static int
start(void **state)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = TARGET_NR,
			       .client_nr = 1,
			       .reserve = true,
			       .real_port = seed == 0 ? 27416 : 0};
	daos_handle_t poh, coh;

	sc_open(&cluster, &conf);
	sc_use(&cluster, 0);
	assert_int_equal(sc_pool_create(&cluster, "tank", 192 * MIB, 256 * MIB), 0);
	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "home", NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "home", DAOS_COO_RW, &coh, NULL, NULL), 0);
	scene = (struct scene){.poh = poh, .coh = coh, .target_nr = ENGINE_NR * TARGET_NR};
	return 0;
}

static int
stop(void **state)
{
	assert_int_equal(daos_cont_close(scene.coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(scene.poh, NULL), 0);
	assert_int_equal(handle_nr(client_handles(cluster.clients[0].client)), 0);
	sc_close(&cluster);
	return 0;
}

static void
assert_no_single_size(daos_handle_t oh, daos_handle_t th)
{
	struct scene_io o;

	scene_one_single(&o, "d", "a", NULL, DAOS_REC_ANY);
	assert_int_equal(daos_obj_fetch(oh, th, 0, &o.dkey, 1, &o.iod, NULL, NULL, NULL), 0);
	assert_int_equal(o.iod.iod_size, 0);
}

/* Programs that copy objects take size 0 of a single value to mean that the akey holds an array. */
static void
test_size_of_array(void **state)
{
	const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_EC_2P1G1};
	struct scene_io o;
	daos_handle_t th;

	for (size_t i = 0; i < sizeof(classes) / sizeof(classes[0]); i++) {
		daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, classes[i]);

		assert_int_equal(daos_tx_open(scene.coh, &th, 0, NULL), 0);
		scene_one_array(&o, "d", "a", 0, "bytes", 5);
		assert_int_equal(daos_obj_update(oh, th, 0, &o.dkey, 1, &o.iod, &o.sgl, NULL), 0);
		assert_no_single_size(oh, th);
		assert_int_equal(daos_tx_commit(th, NULL), 0);
		assert_int_equal(daos_tx_close(th, NULL), 0);
		assert_no_single_size(oh, DAOS_TX_NONE);
		assert_int_equal(daos_obj_close(oh, NULL), 0);
	}
}

/* The blocking read cannot wait for the first one, which advances only while its queue is polled.
 */
static void
test_tx_mixed_calls(void **state)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_S1), th, eq;
	daos_event_t ev, *done;
	struct scene_io o, other;
	int rc;

	assert_int_equal(daos_tx_open(scene.coh, &th, 0, NULL), 0);
	assert_int_equal(daos_eq_create(&eq), 0);
	assert_int_equal(daos_event_init(&ev, eq, NULL), 0);
	scene_one_single(&o, "d", "a", NULL, DAOS_REC_ANY);
	scene_one_single(&other, "d", "b", NULL, DAOS_REC_ANY);
	assert_int_equal(daos_obj_fetch(oh, th, 0, &o.dkey, 1, &o.iod, NULL, NULL, &ev), 0);
	rc = daos_obj_fetch(oh, th, 0, &other.dkey, 1, &other.iod, NULL, NULL, NULL);
	assert_true(rc == 0 || rc == -DER_BUSY);
	assert_int_equal(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &done), 1);
	assert_int_equal(ev.ev_error, 0);
	assert_no_single_size(oh, th);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_event_fini(&ev), 0);
	assert_int_equal(daos_eq_destroy(eq, 0), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

/* Every acknowledged write is there after each engine in turn lost its power. */
static void
test_kill_each(void **state)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_SX);
	char key[16], val[32], back[32];
	struct scene_io o;
	int i, e, n = 0;

	for (e = 0; e < ENGINE_NR; e++) {
		for (i = 0; i < 20; i++, n++) {
			snprintf(key, sizeof(key), "k%d", n);
			snprintf(val, sizeof(val), "value %d", n);
			scene_one_single(&o, key, "a", val, strlen(val));
			assert_int_equal(scene_put(oh, &o, 0), 0);
		}
		sc_power_off(&cluster, e, false);
		sc_start(&cluster, e);
		for (i = 0; i < n; i++) {
			snprintf(key, sizeof(key), "k%d", i);
			snprintf(val, sizeof(val), "value %d", i);
			memset(back, 0, sizeof(back));
			scene_one_single(&o, key, "a", back, sizeof(back));
			o.iod.iod_size = DAOS_REC_ANY;
			assert_int_equal(scene_get(oh, &o, 0), 0);
			assert_string_equal(back, val);
		}
	}
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static void
links_set(bool lossy)
{
	struct sim_link link = sim_link_default;

	link.loss = 0.03;
	link.dup = 0.05;
	link.reorder = 0.05;
	link.reorder_ns = 2000000;
	assert_int_equal(sim_net_set_link(cluster.sn, SIM_NODE_ANY, SIM_NODE_ANY,
					  lossy ? &link : &sim_link_default),
			 0);
}

/* Messages get lost, doubled, late: every change happens once all the same. A condition shows it:
 * an insertion that was executed twice would fail. */
static void
test_lossy(void **state)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_SX);
	static uint8_t val[40000], back[40000];
	char key[16];
	struct scene_io o;
	int i;

	links_set(true);
	for (i = 0; i < 60; i++) {
		size_t len = i % 3 == 0 ? sizeof(val) : 100; /* by bulk, inline */

		snprintf(key, sizeof(key), "k%d", i);
		scene_fill(val, len, i);
		scene_one_single(&o, key, "a", val, len);
		assert_int_equal(scene_put(oh, &o, DAOS_COND_DKEY_INSERT), 0);
		scene_one_single(&o, key, "a", back, len);
		assert_int_equal(scene_get(oh, &o, DAOS_COND_DKEY_FETCH), 0);
		assert_memory_equal(back, val, len);
		if (i % 2 == 0) {
			assert_int_equal(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, DAOS_COND_PUNCH, 1,
							      &o.dkey, NULL),
					 0);
			assert_int_equal(scene_get(oh, &o, DAOS_COND_DKEY_FETCH), -DER_NONEXIST);
		}
	}
	links_set(false);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

/* What libdfs asks for: listings with values. */
static void
list_values(daos_handle_t oh, int nr)
{
	struct {
		uint8_t name[4];
	} values[32];
	daos_anchor_t anchor = {0};
	daos_key_desc_t kds[32];
	char names[256], akey[] = "a";
	int found = 0, without = 0;
	d_iov_t iov, akey_iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	bool there[32];

	d_iov_set(&akey_iov, akey, 1);
	while (!daos_anchor_is_eof(&anchor)) {
		char *name = names;
		uint32_t n = 7;

		d_iov_set(&iov, names, sizeof(names));
		assert_int_equal(dc_obj_list_values(oh, &n, kds, &sgl, &anchor, &akey_iov,
						    sizeof(values[0]), values, there),
				 0);
		for (uint32_t i = 0; i < n; name += kds[i++].kd_key_len) {
			assert_int_equal(kds[i].kd_key_len, 4);
			found++;
			without += !there[i];
			if (there[i])
				assert_memory_equal(name, values[i].name, 4);
		}
	}
	assert_int_equal(found, nr);
	assert_int_equal(without, 1);
}

/* A change that depends on what its client saw, once, whatever becomes of its messages. */
static void
change_seen(daos_handle_t oh, int i)
{
	char name[5], other[5] = "????", next[5];
	struct scene_io is, seen, o, g;

	snprintf(name, sizeof(name), "n%03d", i);
	snprintf(next, sizeof(next), "m%03d", i);
	scene_one_array(&is, name, "a", 0, name, 4);
	assert_int_equal(scene_put(oh, &is, DAOS_COND_DKEY_INSERT), 0);
	/* the first byte changes; the condition is on the two behind it */
	scene_one_array(&seen, name, "a", 1, NULL, 2);
	scene_one_array(&o, name, "a", 0, next, 1);
	assert_int_equal(dc_obj_update_seen(oh, DAOS_COND_DKEY_UPDATE, &o.dkey, 1, &o.iod, &o.sgl,
					    &seen.iod, other),
			 -DER_NONEXIST);
	assert_int_equal(dc_obj_update_seen(oh, DAOS_COND_DKEY_UPDATE, &o.dkey, 1, &o.iod, &o.sgl,
					    &seen.iod, name + 1),
			 0);
	scene_one_array(&g, name, "a", 0, other, 4);
	assert_int_equal(scene_get(oh, &g, 0), 0);
	assert_memory_equal(other, next, 4);
	assert_int_equal(scene_put(oh, &is, DAOS_COND_DKEY_UPDATE), 0);
	if (i % 3 != 0)
		return;
	/* what is changed by a condition may be what that is about */
	scene_one_array(&seen, name, "a", 0, NULL, 4);
	assert_int_equal(dc_obj_punch_seen(oh, &o.dkey, &seen.iod, next), -DER_NONEXIST);
	assert_int_equal(dc_obj_punch_seen(oh, &o.dkey, &seen.iod, name), 0);
	assert_int_equal(dc_obj_punch_seen(oh, &o.dkey, &seen.iod, name), -DER_NONEXIST);
	assert_int_equal(scene_get(oh, &g, DAOS_COND_DKEY_FETCH), -DER_NONEXIST);
	assert_int_equal(scene_put(oh, &is, DAOS_COND_DKEY_INSERT), 0);
}

static void
test_seen(void **state)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_S4};
	enum { NR = 40 };
	struct scene_io o;

	for (size_t c = 0; c < sizeof(classes) / sizeof(classes[0]); c++) {
		daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, classes[c]);

		links_set(true);
		for (int i = 0; i < NR; i++)
			change_seen(oh, i);
		links_set(false);
		scene_one_array(&o, "none", "b", 0, (char[]){"none"}, 4);
		assert_int_equal(scene_put(oh, &o, 0), 0);
		list_values(oh, NR + 1);
		assert_int_equal(daos_obj_close(oh, NULL), 0);
	}
}

/* Engines lose their power while writes are under way; each write is acknowledged once, and then it
 * is there. */
static void
test_kill_under_load(void **state)
{
	enum { NR = 16, ROUNDS = 6 };
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_SX), eqh;
	static uint8_t val[NR][36000], back[36000];
	struct scene_io o[NR], g;
	daos_event_t evs[NR], *done[NR];
	char keys[NR][16];
	int i, n, r;

	assert_int_equal(daos_eq_create(&eqh), 0);
	for (i = 0; i < NR; i++)
		assert_int_equal(daos_event_init(&evs[i], eqh, NULL), 0);
	for (r = 0; r < ROUNDS; r++) {
		int e = (int)sim_rand_below(cluster.sim, ENGINE_NR);

		for (i = 0; i < NR; i++) {
			size_t len = i % 4 == 0 ? sizeof(val[i]) : 50;

			snprintf(keys[i], sizeof(keys[i]), "r%d-%d", r, i);
			scene_fill(val[i], len, r * 100 + i);
			scene_one_single(&o[i], keys[i], "a", val[i], len);
			assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, DAOS_COND_DKEY_INSERT,
							 &o[i].dkey, 1, &o[i].iod, &o[i].sgl,
							 &evs[i]),
					 0);
		}
		n = daos_eq_poll(eqh, 0, (int64_t)sim_rand_below(cluster.sim, 400), NR, done);
		assert_true(n >= 0);
		sc_power_off(&cluster, e, false);
		sc_start(&cluster, e);
		while (n < NR) {
			int k = daos_eq_poll(eqh, 1, DAOS_EQ_WAIT, NR, done);

			assert_true(k > 0);
			n += k;
		}
		for (i = 0; i < NR; i++) {
			assert_int_equal(evs[i].ev_error, 0);
			scene_one_single(&g, keys[i], "a", back, o[i].iod.iod_size);
			assert_int_equal(scene_get(oh, &g, 0), 0);
			assert_memory_equal(back, val[i], o[i].iod.iod_size);
		}
	}
	for (i = 0; i < NR; i++)
		assert_int_equal(daos_event_fini(&evs[i]), 0);
	assert_int_equal(daos_eq_destroy(eqh, 0), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

/* Programs wait until the map's version has risen by the number of targets that went. */
static void
lose_rank(void)
{
	daos_pool_info_t before = {0}, now = {0};

	assert_int_equal(daos_pool_query(scene.poh, NULL, &before, NULL, NULL), 0);
	sc_power_off(&cluster, ENGINE_NR - 1, false);
	for (int s = 0; s < 60 && now.pi_ndisabled == 0; s++) {
		sim_run_for(cluster.sim, SC_SEC);
		assert_int_equal(daos_pool_query(scene.poh, NULL, &now, NULL, NULL), 0);
	}
	assert_int_equal(now.pi_ndisabled, TARGET_NR);
	assert_true(now.pi_map_ver >= before.pi_map_ver + TARGET_NR);
}

static void
test_rank_down(void **state)
{
	long_keys_survive(lose_rank);
}

/* The rank is still down, so most of these fetches begin as degraded reads. */
static void
test_bad_extent_degraded(void **state)
{
	daos_recx_t recxs[] = {{0, MIB}, {1ull << 63, 31 * MIB}};
	char *buf = calloc(32, MIB);
	struct scene_io o;

	assert_non_null(buf);
	for (int i = 0; i < 12; i++) {
		daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, OC_EC_2P1G1);

		scene_one_array(&o, "d", "a", 0, buf, 32 * MIB);
		o.iod.iod_recxs = recxs;
		o.iod.iod_nr = 2;
		assert_int_equal(scene_get(oh, &o, 0), -DER_INVAL);
		assert_int_equal(daos_obj_close(oh, NULL), 0);
	}
	free(buf);
}

int
main(int argc, char **argv)
{
#define SCENE(fn) cmocka_unit_test(fn),
	const struct CMUnitTest scenes[] = {SCENES(SCENE)};
	const struct CMUnitTest idioms[] = {
	    cmocka_unit_test(idiom_all_props),           cmocka_unit_test(idiom_counts),
	    cmocka_unit_test(idiom_key_too_big),         cmocka_unit_test(idiom_empty_value),
	    cmocka_unit_test(idiom_size_guessed),        cmocka_unit_test(idiom_array_create),
	    cmocka_unit_test(test_size_of_array),        cmocka_unit_test(idiom_alone),
	    cmocka_unit_test(idiom_size_guessed_large),  cmocka_unit_test(idiom_chosen_uuid),
	    cmocka_unit_test(idiom_query_finds_nothing), cmocka_unit_test(idiom_empty_extents),
	};
	const struct CMUnitTest results[] = {
	    cmocka_unit_test(test_tx_mixed_calls),
	    cmocka_unit_test(result_hole_at_end),
	    cmocka_unit_test(result_no_buffers),
	    cmocka_unit_test(result_small_chunks),
	    cmocka_unit_test(result_attributes),
	    cmocka_unit_test(result_recent_epochs),
	    cmocka_unit_test(result_large_transaction),
	    cmocka_unit_test(result_disconnect_beside_copy),
	    cmocka_unit_test(result_event_after_fini),
	    cmocka_unit_test(result_long_filter),
	    cmocka_unit_test(result_close_time),
	    cmocka_unit_test(result_stop_service),
	    cmocka_unit_test(long_keys_everywhere),
	    cmocka_unit_test(long_keys_in_the_past),
	    cmocka_unit_test(long_keys_of_values),
	    cmocka_unit_test(long_keys_format),
	};
	const struct CMUnitTest vectors[] = {
	    cmocka_unit_test(result_largest_transactions),
	    cmocka_unit_test(idiom_long_vectors),
	    cmocka_unit_test(idiom_many_ranges),
	};
	const struct CMUnitTest faults[] = {
	    cmocka_unit_test(test_kill_each), cmocka_unit_test(test_lossy),
	    cmocka_unit_test(test_seen),      cmocka_unit_test(test_kill_under_load),
	    cmocka_unit_test(test_rank_down), cmocka_unit_test(test_bad_extent_degraded),
	};
	int rc;

	if (argc > 1)
		seed = strtoull(argv[1], NULL, 0);
	printf("seed %llu%s\n", (unsigned long long)seed, seed == 0 ? ": real threads" : "");
	rc = cmocka_run_group_tests(scenes, start, stop);
	if (rc == 0)
		rc = cmocka_run_group_tests(idioms, start, stop);
	if (rc == 0)
		rc = cmocka_run_group_tests(results, start, stop);
	if (rc == 0 && seed == 2) /* the full tier */
		rc = cmocka_run_group_tests(vectors, start, stop);
	if (rc == 0 && seed != 0)
		rc = cmocka_run_group_tests(faults, start, stop);
	return rc;
}
