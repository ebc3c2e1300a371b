/* Pipelines on simulated engines: the language, both ways of evaluating it, and filtered listings.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_pipeline.h>

#include "client/array/listed.h"
#include "client/dfs/dfs_ext.h"
#include "net/fabric/sim.h"
#include "cluster.h"
#include "support/scenes.h"

#define ok(call) assert_int_equal(call, 0)

enum { ROW_NR = 200, PAGE = 70, PART_MAX = 1100, MIB = 1 << 20 };

static struct sc cluster;

static int
start(void **state)
{
	const struct sc_conf conf = {
	    .seed = 1, .engine_nr = 3, .target_nr = 2, .client_nr = 1, .reserve = true};

	sc_open(&cluster, &conf);
	sc_use(&cluster, 0);
	ok(sc_pool_create(&cluster, "tank", 64 * MIB, 256 * MIB));
	ok(daos_pool_connect("tank", NULL, DAOS_PC_RW, &scene.poh, NULL, NULL));
	ok(daos_cont_create_with_label(scene.poh, "home", NULL, NULL, NULL));
	return daos_cont_open(scene.poh, "home", DAOS_COO_RW, &scene.coh, NULL, NULL);
}

static int
stop(void **state)
{
	ok(daos_cont_close(scene.coh, NULL));
	ok(daos_pool_disconnect(scene.poh, NULL));
	assert_int_equal(handle_nr(client_handles(cluster.clients[0].client)), 0);
	sc_close(&cluster);
	listed_forget_all();
	return 0;
}

/* --- pipelines from text --- */

/*
 * Words in prefix order: a function such as EQ or AND3; "key"; the akeys "n" (a signed single
 * value) and "a" (record 12 of an array); a list of numbers such as 1,2; a string such as 'x. A ";"
 * begins the next filter, and a "|" the next aggregation.
 */
static struct {
	daos_pipeline_t pipeline;
	daos_filter_t filters[8];
	struct word {
		daos_filter_part_t part;
		char type[32];
		d_iov_t constants[4];
		int64_t numbers[4];
	} words[PART_MAX];
	char text[8192];
} made;

static void
text_set(d_iov_t *iov, const char *text)
{
	d_iov_set(iov, (void *)text, strlen(text));
}

static void
word_parse(struct word *w, char *text)
{
	daos_filter_part_t *p = &w->part;
	size_t len = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");

	snprintf(w->type, sizeof(w->type), "DAOS_FILTER_FUNC_%.*s", (int)len, text);
	text_set(&p->part_type, len > 0 ? w->type : "DAOS_FILTER_CONST");
	p->constant = w->constants;
	if (len > 0) {
		p->num_operands = text[len] != '\0' ? atoi(text + len) : 2;
		return;
	}
	text_set(&p->data_type, *text == 'k' || *text == '\'' ? "DAOS_FILTER_TYPE_BINARY"
				: *text == 'a'                ? "DAOS_FILTER_TYPE_INTEGER2"
							      : "DAOS_FILTER_TYPE_INTEGER8");
	if (*text == '\'') {
		text_set(&w->constants[p->num_constants++], text + 1);
	} else if (*text >= 'a') {
		text_set(&p->part_type, *text == 'k' ? "DAOS_FILTER_DKEY" : "DAOS_FILTER_AKEY");
		text_set(&p->akey, text);
		p->data_offset = *text == 'a' ? 12 : 0;
	} else {
		for (size_t i = 0; *text != '\0'; i = ++p->num_constants, text += *text == ',') {
			w->numbers[i] = strtoll(text, &text, 10);
			d_iov_set(&w->constants[i], &w->numbers[i], sizeof(int64_t));
		}
	}
}

static daos_pipeline_t *
make(const char *text)
{
	daos_filter_t *filter = made.filters - 1;
	struct word *w = made.words;

	ok(daos_pipeline_free(&made.pipeline));
	memset(made.words, 0, sizeof(made.words));
	snprintf(made.text, sizeof(made.text), "%s%s", *text == '|' ? "" : "; ", text);
	for (char *word = strtok(made.text, " "); word != NULL; word = strtok(NULL, " ")) {
		if (*word != ';' && *word != '|') {
			word_parse(w, word);
			ok(daos_filter_add(filter, &w++->part));
			continue;
		}
		daos_filter_init(++filter);
		text_set(&filter->filter_type,
			 *word == ';' ? "DAOS_FILTER_CONDITION" : "DAOS_FILTER_AGGREGATION");
		ok(daos_pipeline_add(&made.pipeline, filter));
	}
	return &made.pipeline;
}

static const char *
repeated(const char *head, const char *word, int nr, const char *tail)
{
	static char text[8000];

	strcpy(text, head);
	while (nr-- > 0)
		strcat(text, word);
	return strcat(text, tail);
}

static void
test_check(void **state)
{
	static const struct {
		const char *text;
		int rc;
	} rows[] = {
	    {"", 0},
	    {"AND3 EQ n 1 IN a 1,2 NOT1 LIKE key '% | SUM1 MUL n a", 0},
	    {"EQ n", -DER_INVAL},
	    {"EQ n 1 1", -DER_INVAL},
	    {"EQ1 n", -DER_INVAL},
	    {"AND1 EQ n 1", -DER_INVAL},
	    {"EQ n 'x", -DER_INVAL},
	    {"EQ 1,2 n", -DER_INVAL},
	    {"EQ n ADD n 1,2", -DER_INVAL},
	    {"AND n n", -DER_INVAL},
	    {"LIKE n 1", -DER_INVAL},
	    {"ISNULL1 key", -DER_INVAL},
	    {"ADD n 1", -DER_INVAL},
	    {"| SUM1 key", -DER_INVAL},
	    {"| ADD n 1", -DER_INVAL},
	    {"LIKE key key", -DER_INVAL}, /* a pattern of any length */
	    {"XOR n 1", -DER_NOSYS},
	    {"SUM1 n", -DER_NOSYS},
	    {"| EQ n 1", -DER_NOSYS},
	};

	assert_int_equal(daos_pipeline_check(NULL), -DER_INVAL);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (daos_pipeline_check(make(rows[i].text)) != rows[i].rc)
			fail_msg("%s: %d", rows[i].text, daos_pipeline_check(&made.pipeline));
	ok(daos_pipeline_check(make(repeated("", "NOT1 ", 30, "EQ n 1"))));
	assert_int_equal(daos_pipeline_check(make(repeated("", "NOT1 ", 31, "EQ n 1"))),
			 -DER_INVAL);
	ok(daos_pipeline_check(make(repeated("OR341 ", "EQ n 1 ", 341, ""))));
	assert_int_equal(daos_pipeline_check(make(repeated("OR342 ", "EQ n 1 ", 342, ""))),
			 -DER_INVAL);
	ok(daos_pipeline_check(make(repeated("LIKE key '", "%a", 512, ""))));
	assert_int_equal(daos_pipeline_check(make(repeated("LIKE key '", "%a", 512, "b"))),
			 -DER_INVAL);
}

/* --- running --- */

/* Row i has the dkey "k<i>" and n = i - 100. Even rows also have an array, with i % 7 at record 12
 * and a hole before it. */
static daos_handle_t
table_make(daos_oclass_id_t class)
{
	daos_handle_t oh = scene_open_obj(DAOS_OT_MULTI_HASHED, class);
	struct scene_io o;
	char key[16];

	for (int64_t i = 0; i < ROW_NR; i++) {
		snprintf(key, sizeof(key), "k%ld", i);
		scene_one_single(&o, key, "n", &(int64_t){i - 100}, sizeof(int64_t));
		ok(scene_put(oh, &o, 0));
		if (i % 2 != 0)
			continue;
		scene_one_array(&o, key, "a", 12, &(int16_t){i % 7}, sizeof(int16_t));
		ok(scene_put(oh, &o, 0));
	}
	return oh;
}

struct result {
	daos_handle_t th;
	daos_key_t *dkey;
	size_t n_size; /* 0: the right one */
	uint32_t nr;
	double totals[4];
	daos_pipeline_stats_t stats;
};

static void
rows_check(const char *key, const daos_key_desc_t *kds, const uint8_t *value,
	   const daos_size_t *sizes, uint32_t nr, bool seen[ROW_NR])
{
	for (uint32_t r = 0; r < nr; key += kds[r++].kd_key_len, sizes += 2) {
		char text[16];
		int64_t n;
		int i;

		memcpy(&n, value, sizeof(n));
		i = (int)n + 100;
		assert_in_range(i, 0, ROW_NR - 1);
		assert_false(seen[i]);
		seen[i] = true;
		assert_int_equal(kds[r].kd_key_len, snprintf(text, sizeof(text), "k%d", i));
		assert_memory_equal(key, text, kds[r].kd_key_len);
		assert_int_equal(sizes[0], sizeof(n));
		assert_int_equal(sizes[1], i % 2 == 0);
		if (i % 2 == 0)
			assert_memory_equal(value + sizeof(n), ((uint8_t[6]){[4] = i % 7}), 6);
		value += sizeof(n) + sizes[1] * 6;
	}
}

static int
run(daos_handle_t oh, const char *text, struct result *r)
{
	daos_recx_t recxs[] = {{0, 2}, {10, 4}};
	daos_iod_t iods[] = {
	    {.iod_type = DAOS_IOD_SINGLE, .iod_size = r->n_size != 0 ? r->n_size : 8, .iod_nr = 1},
	    {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 2, .iod_recxs = recxs},
	};
	daos_pipeline_t *pipeline = make(text);
	daos_anchor_t anchor = {0};
	bool seen[ROW_NR] = {0};
	int rc = 0;

	text_set(&iods[0].iod_name, "n");
	text_set(&iods[1].iod_name, "a");
	for (r->nr = 0; rc == 0 && !daos_anchor_is_eof(&anchor);) {
		char keys[PAGE * 4];
		uint8_t values[PAGE * 14];
		daos_key_desc_t kds[PAGE];
		daos_size_t sizes[PAGE * 2];
		d_iov_t iovs[6];
		uint32_t iod_nr = 2, nr = PAGE;

		d_iov_set(&iovs[0], keys, sizeof(keys));
		d_iov_set(&iovs[1], values, sizeof(values));
		for (int i = 0; i < 4; i++)
			d_iov_set(&iovs[2 + i], &r->totals[i], sizeof(double));
		rc = daos_pipeline_run(scene.coh, oh, pipeline, r->th, 0, r->dkey, &iod_nr, iods,
				       &anchor, &nr, kds, &(d_sg_list_t){1, 0, &iovs[0]},
				       &(d_sg_list_t){1, 0, &iovs[1]}, sizes,
				       &(d_sg_list_t){4, 0, &iovs[2]}, &r->stats, NULL);
		if (rc == 0)
			rows_check(keys, kds, values, sizes, nr, seen);
		r->nr += nr;
	}
	return rc;
}

static void
language_check(daos_handle_t oh, struct result r)
{
	static const struct {
		const char *text;
		uint32_t nr;
	} rows[] = {
	    {"", ROW_NR},
	    {"LT n 0", 100},
	    {"LE n 0 ; GT n -3", 3},
	    {"GE n 99", 1},
	    {"NE n 5", 199},
	    {"IN n -100,0,99,100", 3},
	    {"EQ a 0", 15},
	    {"NE a 0", 85},
	    {"NOT1 EQ a 0", 185},
	    {"ISNULL1 a", 100},
	    {"ISNOTNULL1 other", 0},
	    {"EQ BITAND n 3 1", 50},
	    {"EQ DIV n -10 SUB MUL 2 3 ADD 2 1", 10},
	    {"LT DIV -9223372036854775808 -1 n", ROW_NR},
	    {"GT ADD a 1 0", 100},
	    {"OR3 EQ n 1 AND GT n 0 LT n 3 EQ key 'k7", 3},
	    {"LIKE key 'k1_", 10},
	    {"LIKE key '%11", 2},
	    {"LIKE key '%1%9%%", 20},
	    {"LIKE key 'k\\_", 0},
	    {"LIKE key '\\k5", 1},
	    {"LT key 'k10", 1}, /* not k1, which begins the constant */
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		ok(run(oh, rows[i].text, &r));
		if (r.nr != rows[i].nr || r.stats.nr_dkeys != ROW_NR)
			fail_msg("%s: %u rows of %lu", rows[i].text, r.nr, r.stats.nr_dkeys);
	}
	ok(run(oh, "GE n 0 | SUM1 n | AVG1 n | MIN1 a | MAX1 MUL n 2", &r));
	assert_int_equal(r.nr, 1);
	assert_memory_equal(r.totals, ((double[]){4950, 49.5, 0, 198}), sizeof(r.totals));
	ok(run(oh, "GT n 1000 | SUM1 n | AVG1 n | MIN1 n | MAX1 n", &r));
	assert_int_equal(r.nr, 0);
	assert_memory_equal(r.totals, ((double[]){0, 0, INFINITY, -INFINITY}), sizeof(r.totals));
	assert_int_equal(run(oh, "EQ DIV 1 n 1", &r), -DER_DIV_BY_ZERO);
	r.n_size = 4;
	assert_int_equal(run(oh, "", &r), -DER_REC2BIG);
}

static void
test_on_engines(void **state)
{
	const daos_oclass_id_t classes[] = {OC_S1, OC_SX, OC_RP_2GX};
	struct sim_link link = sim_link_default;

	link.loss = link.dup = 0.02;
	for (size_t i = 0; i < 3; i++) {
		daos_handle_t oh = table_make(classes[i]);

		ok(sim_net_set_link(cluster.sn, SIM_NODE_ANY, SIM_NODE_ANY, &link));
		language_check(oh, (struct result){0});
		ok(sim_net_set_link(cluster.sn, SIM_NODE_ANY, SIM_NODE_ANY, &sim_link_default));
		ok(daos_obj_close(oh, NULL));
	}
}

static void
test_on_the_client(void **state)
{
	daos_handle_t oh = table_make(OC_EC_2P1G1);
	struct result r = {.n_size = MIB};
	daos_key_t dkey;

	language_check(oh, (struct result){0});
	ok(daos_obj_close(oh, NULL));
	oh = table_make(OC_SX);
	ok(run(oh, "LT n 0", &r));
	assert_int_equal(r.nr, 100);
	r = (struct result){.dkey = &dkey};
	text_set(&dkey, "k8");
	ok(run(oh, "EQ a 1", &r));
	assert_int_equal(r.nr, 1);
	ok(run(oh, "EQ a 2", &r));
	assert_int_equal(r.nr, 0);
	text_set(&dkey, "absent");
	ok(run(oh, "", &r));
	assert_int_equal(r.nr, 0);
	ok(daos_obj_close(oh, NULL));
}

/* A long key is tested as the program wrote it. A snapshot and a transaction see their own state.
 */
static void
test_views(void **state)
{
	static char long_key[20000];
	daos_handle_t oh = table_make(OC_S1);
	struct result r = {0};
	daos_epoch_t epoch;
	struct scene_io o;

	ok(daos_cont_create_snap(scene.coh, &epoch, NULL, NULL));
	memset(long_key, 'x', sizeof(long_key) - 1);
	scene_one_single(&o, long_key, "n", &(int64_t){1000}, sizeof(int64_t));
	ok(scene_put(oh, &o, 0));
	ok(run(oh, "OR LIKE key 'x%x EQ n 0 | SUM1 n ; NOT1 LIKE key '%xx", &r));
	assert_true(r.nr == 1 && r.totals[0] == 0 && r.stats.nr_dkeys == ROW_NR + 1);
	ok(daos_tx_open_snap(scene.coh, epoch, &r.th, NULL));
	ok(run(oh, "", &r));
	assert_int_equal(r.nr, ROW_NR);
	ok(daos_tx_close(r.th, NULL));
	ok(daos_tx_open(scene.coh, &r.th, 0, NULL));
	text_set(&o.dkey, "k0");
	ok(daos_obj_punch_dkeys(oh, r.th, 0, 1, &o.dkey, NULL));
	ok(run(oh, "LT n 0", &r));
	assert_int_equal(r.nr, 99);
	ok(daos_tx_close(r.th, NULL));
	ok(daos_obj_close(oh, NULL));
}

/* --- libdfs --- */

static dfs_t *dfs;
static daos_handle_t dfs_coh;

static dfs_obj_t *
file_make(const char *name, size_t size)
{
	static char data[100000];
	dfs_obj_t *obj;
	d_iov_t iov;

	ok(dfs_open(dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &obj));
	d_iov_set(&iov, data, size);
	ok(dfs_write(dfs, obj, &(d_sg_list_t){1, 0, &iov}, 0, NULL));
	return obj;
}

/* The sum of the sizes of the files that pass, as pfind asks for them, plus 1 for each directory.
 */
static uint64_t
listed_sum(uint64_t flags, const char *pattern, time_t newer)
{
	dfs_predicate_t pred = {.dp_newer = newer};
	uint64_t sum = 0, scanned_sum = 0, scanned;
	daos_anchor_t anchor = {0};
	dfs_pipeline_t *dpipe;
	dfs_obj_t *root;

	strcpy(pred.dp_name, pattern);
	ok(dfs_lookup(dfs, "/", O_RDONLY, &root, NULL, NULL));
	ok(dfs_pipeline_create(dfs, pred, flags, &dpipe));
	while (!daos_anchor_is_eof(&anchor)) {
		daos_size_t csize, size = 1, by_oid = 1;
		struct dirent d;
		daos_obj_id_t oid;
		daos_handle_t oh;
		uint32_t nr = 1;

		ok(dfs_readdir_with_filter(dfs, root, dpipe, &anchor, &nr, &d, &oid, &csize,
					   &scanned));
		if (nr == 1 && d.d_type == DT_REG) {
			ok(daos_array_open_with_attr(dfs_coh, oid, DAOS_TX_NONE, DAOS_OO_RO, 1,
						     csize != 0 ? csize : MIB, &oh, NULL));
			ok(daos_array_get_size(oh, DAOS_TX_NONE, &size, NULL));
			ok(daos_array_close(oh, NULL));
			ok(dfs_get_size_by_oid(dfs, oid, csize, &by_oid));
		}
		assert_int_equal(size, by_oid);
		sum += nr * size;
		scanned_sum += scanned;
	}
	assert_int_equal(scanned_sum, 6);
	ok(dfs_pipeline_destroy(dpipe));
	ok(dfs_release(root));
	return sum;
}

static void
test_listing(void **state)
{
	const uint64_t name = DFS_FILTER_NAME, newer = DFS_FILTER_NEWER;
	dfs_obj_t *small, *linked, *root;
	daos_size_t size;
	struct stat st;

	ok(dfs_cont_create_with_label(scene.poh, "files", NULL, NULL, &dfs_coh, &dfs));
	ok(dfs_lookup(dfs, "/", O_RDWR, &root, NULL, NULL));
	ok(dfs_mkdir(dfs, NULL, "dir", 0755, 0));
	ok(dfs_release(file_make("large.x", 100000)));
	linked = file_make("linked.x", 200);
	ok(dfs_link(dfs, linked, root, "other"));
	small = file_make("small.x", 10);
	ok(dfs_ostat(dfs, small, &st));
	sim_run_for(cluster.sim, 2 * SC_SEC);
	ok(dfs_release(file_make("late", 3000)));

	assert_int_equal(listed_sum(0, "", 0), 103411);
	assert_int_equal(listed_sum(name, "%.x", 0), 100211);
	assert_int_equal(listed_sum(name | DFS_FILTER_INCLUDE_DIRS, "%.x", 0), 100210);
	assert_int_equal(listed_sum(newer, "", st.st_ctime), 3001);
	ok(dfs_osetattr(dfs, linked, &(struct stat){.st_mode = 0600}, DFS_SET_ATTR_MODE));
	assert_int_equal(listed_sum(name | newer, "l%", st.st_ctime), 3201);

	/* What was listed never counts for libdfs itself. */
	ok(dfs_punch(dfs, small, 0, DFS_MAX_FSIZE));
	ok(dfs_get_file_oh(small, &(daos_handle_t){0}));
	ok(dfs_get_size(dfs, small, &size));
	assert_int_equal(size, 0);
	ok(dfs_release(small));
	ok(dfs_release(linked));
	ok(dfs_release(root));
	ok(dfs_umount(dfs));
	ok(daos_cont_close(dfs_coh, NULL));
}

/* A size that has been forgotten is an error, and never 0. */
static void
test_sizes_forgotten(void **state)
{
	enum { BEYOND = 600000 };
	uuid_t pool, cont;
	uint64_t size;

	dc_cont_uuids(scene.coh, pool, cont);
	for (uint32_t i = 1; i <= BEYOND; i++)
		ok(dc_array_listed(scene.coh, 1, &(daos_obj_id_t){.lo = i}, &i));
	ok(listed_size(cont, (daos_obj_id_t){.lo = BEYOND - 262144}, &size));
	assert_int_equal(size, BEYOND - 262144);
	assert_int_equal(listed_size(cont, (daos_obj_id_t){.lo = 1}, &size), -DER_NONEXIST);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_check),         cmocka_unit_test(test_on_engines),
	    cmocka_unit_test(test_on_the_client), cmocka_unit_test(test_views),
	    cmocka_unit_test(test_listing),       cmocka_unit_test(test_sizes_forgotten),
	};
	int rc = cmocka_run_group_tests(tests, start, stop);

	daos_pipeline_free(&made.pipeline);
	return rc;
}
