/*
 * libdfs before real engines in the simulator: random calls, compared with this machine's own file
 * system, while messages get lost, late and doubled, and engines lose their power.
 *
 * usage: test_dfs [SEED]
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include <daos.h>
#include <daos_fs.h>

#include "net/fabric/sim.h"
#include "cluster.h"
#include "support/dfs_model.h"
#include "support/stream_model.h"

#define MIB (1ull << 20)

enum { ENGINE_NR = 3, TARGET_NR = 2, STEPS = 300, KILL_EVERY = 60 };

static struct sc cluster;
static uint64_t seed = 1;
static daos_handle_t poh;

static int
start(void **state)
{
	struct sc_conf conf = {.seed = seed,
			       .engine_nr = ENGINE_NR,
			       .target_nr = TARGET_NR,
			       .client_nr = 1,
			       .reserve = true};

	sc_open(&cluster, &conf);
	sc_use(&cluster, 0);
	assert_int_equal(sc_pool_create(&cluster, "tank", 64 * MIB, 256 * MIB), 0);
	return daos_pool_connect("tank", NULL, DAOS_PC_RW, &poh, NULL, NULL);
}

static int
stop(void **state)
{
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	assert_int_equal(handle_nr(client_handles(cluster.clients[0].client)), 0);
	sc_close(&cluster);
	return 0;
}

static void
model(void (*disturb)(void *arg, uint32_t step))
{
	struct dfs_model_conf conf = {.seed = seed, .steps = STEPS, .disturb = disturb};
	daos_handle_t coh;
	uuid_t uuid;
	dfs_t *dfs;

	assert_int_equal(dfs_cont_create(poh, &uuid, NULL, &coh, &dfs), 0);
	dfs_model_run(dfs, &conf);
	assert_int_equal(dfs_umount(dfs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

static void
kill_some(void *arg, uint32_t step)
{
	uint32_t e = step / KILL_EVERY % ENGINE_NR;

	if (step % KILL_EVERY != KILL_EVERY - 1)
		return;
	sc_power_off(&cluster, e, false);
	sc_start(&cluster, e);
}

static void
test_power(void **state)
{
	model(kill_some);
}

static void
test_buffered(void **state)
{
	dfs_attr_t attr = {.da_file_oclass_id = seed % 2 == 1 ? OC_EC_2P1GX : OC_SX};
	daos_handle_t coh;
	uuid_t uuid;

	assert_int_equal(dfs_cont_create(poh, &uuid, &attr, &coh, NULL), 0);
	stream_model_run(poh, coh, seed, STEPS / 2, kill_some);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

static void
test_lossy(void **state)
{
	struct sim_link link = sim_link_default;

	link.loss = 0.02;
	link.dup = 0.05;
	link.reorder = 0.05;
	link.reorder_ns = 2000000;
	assert_int_equal(sim_net_set_link(cluster.sn, SIM_NODE_ANY, SIM_NODE_ANY, &link), 0);
	model(NULL);
	assert_int_equal(
	    sim_net_set_link(cluster.sn, SIM_NODE_ANY, SIM_NODE_ANY, &sim_link_default), 0);
}

/* --- containers --- */

/* Files get parity, but small ones copies. */
static void
test_hints(void **state)
{
	dfs_attr_t attr = {.da_props = daos_prop_alloc(2)};
	daos_oclass_id_t class;
	daos_handle_t coh;
	dfs_t *dfs;

	attr.da_props->dpp_entries[0].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	attr.da_props->dpp_entries[0].dpe_val = DAOS_PROP_CO_REDUN_RF1;
	attr.da_props->dpp_entries[1].dpe_type = DAOS_PROP_CO_REDUN_LVL;
	attr.da_props->dpp_entries[1].dpe_val = DAOS_PROP_CO_REDUN_RANK;
	assert_int_equal(dfs_cont_create_with_label(poh, "safe", &attr, NULL, &coh, &dfs), 0);
	daos_prop_free(attr.da_props);
	assert_int_equal(dfs_suggest_oclass(dfs, "file:single", &class), 0);
	assert_int_equal(class, OC_RP_2G1);
	assert_int_equal(dfs_suggest_oclass(dfs, "file:max", &class), 0);
	assert_int_equal(class >> OC_REDUN_SHIFT, OR_RS_2P1);
	assert_int_equal(dfs_umount(dfs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

struct read_sizes {
	daos_size_t result, in_callback;
};

static int
note_size(void *arg, daos_event_t *ev, int rc)
{
	struct read_sizes *sizes = arg;

	sizes->in_callback = sizes->result;
	return 0;
}

/* Profilers count the bytes of a read in a callback that they register before the call. */
static void
test_size_in_callback(void **state)
{
	struct read_sizes sizes = {0};
	char buf[16] = "hello";
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_event_t ev, *done;
	daos_handle_t coh, eq;
	dfs_obj_t *file;
	dfs_t *dfs;

	assert_int_equal(dfs_cont_create_with_label(poh, "sizes", NULL, NULL, &coh, &dfs), 0);
	assert_int_equal(
	    dfs_open(dfs, NULL, "f", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &file), 0);
	d_iov_set(&iov, buf, 5);
	assert_int_equal(dfs_write(dfs, file, &sgl, 0, NULL), 0);
	assert_int_equal(daos_eq_create(&eq), 0);
	assert_int_equal(daos_event_init(&ev, eq, NULL), 0);
	assert_int_equal(daos_event_register_comp_cb(&ev, note_size, &sizes), 0);
	d_iov_set(&iov, buf, sizeof(buf));
	assert_int_equal(dfs_read(dfs, file, &sgl, 0, &sizes.result, &ev), 0);
	assert_int_equal(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &done), 1);
	assert_int_equal(sizes.in_callback, 5);
	assert_int_equal(daos_event_fini(&ev), 0);
	assert_int_equal(daos_eq_destroy(eq, 0), 0);
	assert_int_equal(dfs_release(file), 0);
	assert_int_equal(dfs_umount(dfs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

static void
test_destroy_event(void **state)
{
	daos_event_t ev, *done;
	struct client *real; /* it has no agent, and is not used */
	daos_handle_t eq;

	assert_int_equal(dfs_init(), 0);
	real = client_default();
	sc_use(&cluster, 0);
	assert_int_equal(dfs_cont_create_with_label(poh, "brief", NULL, NULL, NULL, NULL), 0);
	assert_int_equal(daos_eq_create(&eq), 0);
	assert_int_equal(daos_event_init(&ev, eq, NULL), 0);
	assert_int_equal(dfs_destroy("tank", NULL, "brief", 0, &ev), 0);
	assert_int_equal(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &done), 1);
	assert_int_equal(ev.ev_error, 0);
	assert_int_equal(dfs_destroy("tank", NULL, "brief", 0, &ev), ENOENT);
	assert_int_equal(daos_event_fini(&ev), 0);
	assert_int_equal(daos_eq_destroy(eq, 0), 0);
	client_set_default(real);
	assert_int_equal(dfs_fini(), 0);
	sc_use(&cluster, 0);
}

/* --- snapshots --- */

enum { FILE_NR = 20, FILE_BYTES = 30000 };

static void
tree_fill(dfs_t *dfs, uint32_t version)
{
	static uint8_t data[FILE_BYTES];
	char name[32];
	dfs_obj_t *dir, *file;

	snprintf(name, sizeof(name), "dir%u", version);
	assert_int_equal(dfs_mkdir(dfs, NULL, name, 0755, 0), 0);
	assert_int_equal(dfs_lookup(dfs, "/", O_RDWR, &dir, NULL, NULL), 0);
	for (uint32_t i = 0; i < FILE_NR; i++) {
		d_iov_t iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		snprintf(name, sizeof(name), "file%u", i);
		if (version > 0 && i % 5 == version % 5) {
			assert_int_equal(dfs_remove(dfs, dir, name, false, NULL), 0);
			continue;
		}
		memset(data, (int)(version * 16 + i), sizeof(data));
		d_iov_set(&iov, data, sizeof(data) - version * 1000);
		assert_int_equal(
		    dfs_open(dfs, dir, name, S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &file),
		    0);
		assert_int_equal(dfs_punch(dfs, file, FILE_BYTES - version * 1000, DFS_MAX_FSIZE),
				 0);
		assert_int_equal(dfs_write(dfs, file, &sgl, version * 100, NULL), 0);
		assert_int_equal(dfs_release(file), 0);
	}
	assert_int_equal(dfs_setxattr(dfs, dir, "user.version", &version, sizeof(version), 0), 0);
	assert_int_equal(dfs_release(dir), 0);
}

/* Everything that can be seen, as one number. */
static uint64_t
tree_digest(dfs_t *dfs)
{
	static uint8_t data[FILE_BYTES * 2];
	struct dirent dirs[8];
	struct stat stbufs[8];
	daos_anchor_t anchor = {0};
	daos_size_t size;
	uint64_t sum = 1;
	uint32_t nr, version, seen = 0;
	dfs_obj_t *dir, *file;

	assert_int_equal(dfs_lookup(dfs, "/", O_RDONLY, &dir, NULL, NULL), 0);
	while (!daos_anchor_is_eof(&anchor)) {
		nr = 8;
		assert_int_equal(dfs_readdirplus(dfs, dir, &anchor, &nr, dirs, stbufs), 0);
		for (uint32_t i = 0; i < nr; i++) {
			d_iov_t iov;
			d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
			uint64_t one = 17;
			struct stat st;

			for (const char *c = dirs[i].d_name; *c != '\0'; c++)
				one = one * 31 + (uint8_t)*c;
			assert_int_equal(dfs_stat(dfs, dir, dirs[i].d_name, &st), 0);
			assert_int_equal(st.st_size, stbufs[i].st_size);
			assert_int_equal(st.st_mtim.tv_nsec, stbufs[i].st_mtim.tv_nsec);
			one = one * 31 + (uint64_t)st.st_size;
			one = one * 31 + (uint64_t)st.st_mtim.tv_sec * 1000000000 +
			      (uint64_t)st.st_mtim.tv_nsec;
			one = one * 31 + st.st_mode;
			if (S_ISREG(st.st_mode)) {
				assert_int_equal(dfs_lookup_rel(dfs, dir, dirs[i].d_name, O_RDONLY,
								&file, NULL, NULL),
						 0);
				d_iov_set(&iov, data, sizeof(data));
				assert_int_equal(dfs_read(dfs, file, &sgl, 0, &size, NULL), 0);
				assert_int_equal(size, st.st_size);
				for (size_t k = 0; k < size; k++)
					one = one * 31 + data[k];
				assert_int_equal(dfs_release(file), 0);
			}
			sum += one * 0x9e3779b97f4a7c15ull;
			seen++;
		}
	}
	size = sizeof(version);
	assert_int_equal(dfs_getxattr(dfs, dir, "user.version", &version, &size), 0);
	assert_int_equal(dfs_release(dir), 0);
	return sum * 31 + version * 1000 + seen;
}

static void
test_snapshot(void **state)
{
	enum { NR = 4 };
	uint64_t digest[NR];
	daos_epoch_t epoch[NR];
	daos_handle_t coh;
	dfs_obj_t *obj;
	uuid_t uuid;
	dfs_t *dfs, *snap;
	char name[16];
	struct stat st;
	d_iov_t glob = {0};

	assert_int_equal(dfs_cont_create(poh, &uuid, NULL, &coh, &dfs), 0);
	for (uint32_t v = 0; v < NR; v++) {
		tree_fill(dfs, v);
		digest[v] = tree_digest(dfs);
		snprintf(name, sizeof(name), "snap %u", v);
		assert_int_equal(daos_cont_create_snap(coh, &epoch[v], name, NULL), 0);
	}
	tree_fill(dfs, NR);
	for (uint32_t turn = 0; turn < 3; turn++) {
		for (uint32_t v = 0; v < NR; v++) {
			snprintf(name, sizeof(name), "snap %u", v);
			assert_int_equal(dfs_mount_snap(poh, coh, O_RDWR, v % 2 == 0 ? epoch[v] : 0,
							name, &snap),
					 0);
			assert_int_equal(tree_digest(snap), digest[v]);
			assert_int_equal(dfs_umount(snap), 0);
		}
		if (turn == 0)
			sim_run_for(cluster.sim, 120 * SC_SEC); /* aggregation */
		for (uint32_t e = 0; turn == 1 && e < ENGINE_NR; e++) {
			sc_power_off(&cluster, e, false);
			sc_start(&cluster, e);
		}
	}
	/* nothing can be changed */
	assert_int_equal(dfs_mount_snap(poh, coh, O_RDONLY, 0, "no such", &snap), ENOENT);
	assert_int_equal(dfs_mount_snap(poh, coh, O_RDONLY, epoch[1], NULL, &snap), 0);
	assert_int_equal(dfs_mkdir(snap, NULL, "new", 0755, 0), EROFS);
	assert_int_equal(dfs_remove(snap, NULL, "dir0", false, NULL), EROFS);
	assert_int_equal(dfs_move(snap, NULL, "dir0", NULL, "dir9", NULL), EROFS);
	assert_int_equal(dfs_lookup(snap, "/dir0", O_RDONLY, &obj, NULL, NULL), 0);
	assert_int_equal(dfs_setxattr(snap, obj, "user.x", "x", 1, 0), EROFS);
	assert_int_equal(dfs_release(obj), 0);
	assert_int_equal(dfs_open(snap, NULL, "file0", S_IFREG, O_TRUNC, 0, 0, NULL, &obj), EROFS);
	assert_int_equal(dfs_access(snap, NULL, "dir0", W_OK), EROFS);
	assert_int_equal(dfs_stat(snap, NULL, "dir2", &st), ENOENT); /* is of later */
	/* passed on to another process */
	assert_int_equal(dfs_local2global(snap, &glob), 0);
	glob.iov_buf = malloc(glob.iov_buf_len);
	assert_non_null(glob.iov_buf);
	assert_int_equal(dfs_local2global(snap, &glob), 0);
	assert_int_equal(dfs_umount(snap), 0);
	assert_int_equal(dfs_global2local(poh, coh, O_RDWR, glob, &snap), 0);
	free(glob.iov_buf);
	assert_int_equal(tree_digest(snap), digest[1]);
	assert_int_equal(dfs_mkdir(snap, NULL, "new", 0755, 0), EROFS);
	assert_int_equal(dfs_umount(snap), 0);
	assert_int_equal(dfs_umount(dfs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

static void
file_put(dfs_t *dfs, dfs_obj_t *dir, const char *name, daos_oclass_id_t class, size_t size)
{
	static char data[40000] = "contents";
	d_iov_t iov = {.iov_buf = data, .iov_buf_len = size, .iov_len = size};
	dfs_obj_t *obj;

	assert_int_equal(
	    dfs_open(dfs, dir, name, S_IFREG | 0600, O_RDWR | O_CREAT, class, 0, NULL, &obj), 0);
	assert_int_equal(dfs_write(dfs, obj, &(d_sg_list_t){1, 0, &iov}, 0, NULL), 0);
	assert_int_equal(dfs_release(obj), 0);
}

static void
file_expect(dfs_t *dfs, dfs_obj_t *dir, const char *name)
{
	char data[sizeof("contents")] = "";
	d_iov_t iov = {.iov_buf = data, .iov_buf_len = sizeof(data), .iov_len = sizeof(data)};
	daos_size_t got;
	dfs_obj_t *obj;

	assert_int_equal(dfs_lookup_rel(dfs, dir, name, O_RDONLY, &obj, NULL, NULL), 0);
	assert_int_equal(dfs_read(dfs, obj, &(d_sg_list_t){1, 0, &iov}, 0, &got, NULL), 0);
	assert_string_equal(data, "contents");
	assert_int_equal(dfs_release(obj), 0);
}

static void
entry_punch(daos_handle_t root, char *name)
{
	d_iov_t dkey;

	d_iov_set(&dkey, name, strlen(name));
	assert_int_equal(daos_obj_punch_dkeys(root, DAOS_TX_NONE, DAOS_COND_PUNCH, 1, &dkey, NULL),
			 0);
}

/* Ten directories and ten files lose their entries. Half of the files have an object because they
 * are large, and half because of their class. One more file is stored in its entry. */
static void
entries_lose(dfs_t *dfs, daos_handle_t coh)
{
	daos_obj_id_t root;
	daos_handle_t oh;
	dfs_obj_t *dir;
	char name[16];

	assert_int_equal(dfs_lookup(dfs, "/", O_RDONLY, &dir, NULL, NULL), 0);
	assert_int_equal(dfs_obj2id(dir, &root), 0);
	assert_int_equal(dfs_release(dir), 0);
	assert_int_equal(daos_obj_open(coh, root, DAOS_OO_RW, &oh, NULL), 0);
	for (int i = 0; i < 10; i++) {
		snprintf(name, sizeof(name), "dir%d", i);
		assert_int_equal(
		    dfs_open(dfs, NULL, name, S_IFDIR | 0700, O_RDWR | O_CREAT, 0, 0, NULL, &dir),
		    0);
		file_put(dfs, dir, "inside", OC_S1, 1024);
		assert_int_equal(dfs_release(dir), 0);
		entry_punch(oh, name);
		snprintf(name, sizeof(name), "file%d", i);
		file_put(dfs, NULL, name, i % 2 ? OC_S1 : OC_RP_2G1, i % 2 ? 40000 : 1024);
		entry_punch(oh, name);
	}
	file_put(dfs, NULL, strcpy(name, "in_entry"), OC_S1, 1024);
	entry_punch(oh, name);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

/* DAOS finds ten files and ten directories. */
static void
test_relink(void **state)
{
	uint32_t nr = 30, dir_nr = 0;
	daos_anchor_t anchor = {0};
	struct dirent ents[30];
	dfs_obj_t *found, *obj;
	daos_handle_t coh;
	mode_t mode;
	dfs_t *dfs;

	assert_int_equal(dfs_cont_create_with_label(poh, "relink", NULL, NULL, &coh, &dfs), 0);
	entries_lose(dfs, coh);
	assert_int_equal(dfs_umount(dfs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);

	assert_int_equal(dfs_cont_check(poh, "relink", DFS_CHECK_RELINK, "found"), 0);
	assert_int_equal(daos_cont_open(poh, "relink", DAOS_COO_RO, &coh, NULL, NULL), 0);
	assert_int_equal(dfs_mount(poh, coh, O_RDONLY, &dfs), 0);
	assert_int_equal(dfs_lookup(dfs, "/lost+found/found", O_RDONLY, &found, NULL, NULL), 0);
	assert_int_equal(dfs_readdir(dfs, found, &anchor, &nr, ents), 0);
	for (uint32_t i = 0; i < nr; i++) {
		const char *name = ents[i].d_name;

		assert_int_equal(dfs_lookup_rel(dfs, found, name, O_RDONLY, &obj, &mode, NULL), 0);
		dir_nr += S_ISDIR(mode);
		file_expect(dfs, S_ISDIR(mode) ? obj : found, S_ISDIR(mode) ? "inside" : name);
		assert_int_equal(dfs_release(obj), 0);
	}
	assert_int_equal(dir_nr, 10);
	assert_int_equal(nr - dir_nr, 10);
	assert_int_equal(dfs_release(found), 0);
	assert_int_equal(dfs_umount(dfs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

static void
test_failed_open(void **state)
{
	const int anew = O_RDWR | O_CREAT | O_EXCL;
	dfs_obj_t *file, *first;
	daos_handle_t coh;
	dfs_t *dfs;

	assert_int_equal(dfs_cont_create_with_label(poh, "failed", NULL, NULL, &coh, &dfs), 0);
	assert_int_equal(dfs_open(dfs, NULL, "f", S_IFREG | 0644, anew, 0, 0, NULL, &file), 0);
	first = file;
	assert_int_equal(dfs_open(dfs, NULL, "f", S_IFREG | 0644, anew, 0, 0, NULL, &file), EEXIST);
	assert_ptr_equal(file, first);
	assert_int_equal(dfs_release(file), 0);
	assert_int_equal(dfs_open(dfs, NULL, "g", S_IFREG, O_RDWR, 0, 0, NULL, &file), ENOENT);
	assert_null(file);
	assert_int_equal(dfs_release(file), EINVAL);
	assert_int_equal(dfs_release(first), EINVAL);
	assert_int_equal(dfs_umount(dfs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_power),
	    cmocka_unit_test(test_snapshot),
	    cmocka_unit_test(test_lossy),
	    cmocka_unit_test(test_buffered),
	    cmocka_unit_test(test_hints),
	    cmocka_unit_test(test_destroy_event),
	    cmocka_unit_test(test_size_in_callback),
	    cmocka_unit_test(test_failed_open),
	    cmocka_unit_test(test_relink),
	};

	if (argc > 1)
		seed = strtoull(argv[1], NULL, 0);
	if (seed == 0)
		return 77; /* real threads: tests/cluster */
	printf("seed %llu\n", (unsigned long long)seed);
	return cmocka_run_group_tests(tests, start, stop);
}
