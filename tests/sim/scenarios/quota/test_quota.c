/*
 * How closely quotas hold: test_sim_quota SERVERS TARGETS CLIENTS MIB [SCENE].
 *
 * Clients write until they are refused. Nobody may be refused below 98 % of the limit, and the
 * usage must end within 1 % and one update of it. That is stricter than the 64 MiB of the manual.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

#include "base/ids/xsf.h"
#include "base/log.h"
#include "base/time_units.h"
#include "client/quota/quota.h"
#include "cluster.h"
#include "drives.h"

enum { WRITERS_PER_CLIENT = 4, WRITE_BYTES = 96 << 10, COPIES_MAX = 3, FILE_LIMIT = 400 };
enum { JOIN_ANSWER_MIN_BYTES = 300 };

struct scene {
	const char *label;
	daos_oclass_id_t class;
	bool one_object; /* so one engine takes all */
	bool in_tx;
	bool leader_dies; /* when half is written */
	bool other_dies;  /* likewise, another engine, whose allowance the leader knows */
	bool drive_hangs; /* likewise, under updates that hold a part of the quota */
};

struct writer {
	daos_handle_t cont;
	dfs_t *dfs;
	uint64_t id;
};

static struct sc world;
static const struct scene *scene;
static daos_handle_t *pools;
static uint64_t limit, write_nr, least_refused_at;

/* fresh: the service asks the engines first. */
static uint64_t
usage_of(daos_handle_t cont, enum quota_unit unit, bool fresh)
{
	Quota__UsageReq req = QUOTA__USAGE_REQ__INIT;
	Quota__UsageRep *rep;
	uint64_t used;

	req.fresh = fresh;
	SC_RC(dc_cont_usage(cont, &req, &rep));
	used = unit == QUOTA_BYTES ? rep->rows[0]->bytes : rep->rows[0]->files;
	quota__usage_rep__free_unpacked(rep, NULL);
	return used;
}

static void
limit_set(daos_handle_t cont, uint64_t bytes, uint64_t files)
{
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit msg = QUOTA__LIMIT__INIT;

	msg.kind = QUOTA_CONTAINER;
	msg.bytes = bytes;
	msg.files = files;
	req.limit = &msg;
	SC_RC(dc_cont_quota_set(cont, &req, &(uint32_t){0}));
}

static int
write_one(const struct writer *w, uint64_t n)
{
	static uint8_t data[WRITE_BYTES];
	uint64_t key = w->id << 32 | n;
	daos_obj_id_t oid = {.lo = scene->one_object ? 1 : key};
	daos_recx_t recx = {.rx_nr = sizeof(data)};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t dkey, iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_handle_t obj, tx = DAOS_TX_NONE;
	int rc;

	d_iov_set(&dkey, &key, sizeof(key));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, data, sizeof(data));
	SC_RC(daos_obj_generate_oid(w->cont, &oid, DAOS_OT_DKEY_UINT64, scene->class, 0, 0));
	if (scene->class == OC_RP_XSF) /* as DAOS makes the id */
		oid = xsf_with_class(oid, 0, OC_RP_XSF);
	SC_RC(daos_obj_open(w->cont, oid, DAOS_OO_RW, &obj, NULL));
	if (scene->in_tx)
		SC_RC(daos_tx_open(w->cont, &tx, 0, NULL));
	rc = daos_obj_update(obj, tx, 0, &dkey, 1, &iod, &sgl, NULL);
	if (scene->in_tx && rc == 0)
		rc = daos_tx_commit(tx, NULL);
	if (scene->in_tx)
		SC_RC(daos_tx_close(tx, NULL));
	SC_RC(daos_obj_close(obj, NULL));
	return rc;
}

static void
refusal_note(const struct writer *w, enum quota_unit unit)
{
	uint64_t used = usage_of(w->cont, unit, false);

	if (used < least_refused_at)
		least_refused_at = used;
}

static void co_fn
bytes_write(void *arg)
{
	int rc;

	for (uint64_t n = 0; (rc = write_one(arg, n)) == 0; n++)
		SC_CHECK(++write_nr * WRITE_BYTES < 2 * limit);
	SC_CHECK(rc == -DER_QUOTA_LIMIT);
	refusal_note(arg, QUOTA_BYTES);
}

static void co_fn
files_create(void *arg)
{
	const struct writer *w = arg;
	char name[48];
	int rc = 0;

	for (uint64_t n = 0; rc == 0; n++) {
		snprintf(name, sizeof(name), "%lu.%lu", w->id, n);
		rc = dfs_mkdir(w->dfs, NULL, name, 0755, 0);
		write_nr += rc == 0;
		SC_CHECK(write_nr < 2 * limit);
	}
	SC_CHECK(rc == EDQUOT);
	refusal_note(w, QUOTA_FILES);
}

static bool
has_fault(void)
{
	return scene != NULL && (scene->leader_dies || scene->other_dies || scene->drive_hangs);
}

static bool
half_is_written(void *arg)
{
	return write_nr * WRITE_BYTES * 2 > limit / 2;
}

/* Returns the first client's handle of the container. */
static daos_handle_t
writers_run(const char *label, enum quota_unit unit)
{
	uint32_t nr = world.conf.client_nr * WRITERS_PER_CLIENT;
	struct writer *writers = calloc(nr, sizeof(*writers));
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_3GX};

	attr.da_props = daos_prop_alloc(1);
	SC_CHECK(writers != NULL && attr.da_props != NULL);
	attr.da_props->dpp_entries[0].dpe_type = DAOS_PROP_CO_REDUN_FAC;
	attr.da_props->dpp_entries[0].dpe_val = has_fault();
	sc_use(&world, 0);
	SC_RC(dfs_cont_create_with_label(pools[0], label, &attr, NULL, NULL, NULL));
	for (uint32_t i = 0; i < nr; i++) {
		struct writer *w = &writers[i];

		sc_use(&world, i / WRITERS_PER_CLIENT);
		*w = (struct writer){.id = i + 1};
		SC_RC(daos_cont_open(pools[i / WRITERS_PER_CLIENT], label, DAOS_COO_RW, &w->cont,
				     NULL, NULL));
		if (unit == QUOTA_FILES)
			SC_RC(dfs_mount(pools[i / WRITERS_PER_CLIENT], w->cont, O_RDWR, &w->dfs));
	}
	sc_use(&world, 0);
	limit_set(writers[0].cont, unit == QUOTA_BYTES ? limit : 0,
		  unit == QUOTA_FILES ? limit : 0);
	write_nr = 0;
	least_refused_at = UINT64_MAX;
	for (uint32_t i = 0; i < nr; i++)
		sc_spawn(&world, i / WRITERS_PER_CLIENT,
			 unit == QUOTA_BYTES ? bytes_write : files_create, &writers[i]);
	if (scene != NULL && (scene->leader_dies || scene->other_dies)) {
		uint32_t leader = sc_pool_query(&world, "tank")->info->svc_leader;

		sc_await(&world, half_is_written, NULL);
		SC_CHECK(least_refused_at == UINT64_MAX);
		sc_power_off(&world, (leader + scene->other_dies) % world.conf.engine_nr, true);
	}
	if (scene != NULL && scene->drive_hangs) {
		sc_await(&world, half_is_written, NULL);
		drive_set(&world, (struct drive){.node = 1}, DRIVE_HANGS);
	}
	SC_CHECK(sc_join(&world, SC_PATIENCE_NS));
	return writers[0].cont;
}

static void
bounds_check(const char *label, enum quota_unit unit, uint64_t one_update)
{
	uint64_t began_ns = sim_now_ns(world.sim), used;
	daos_handle_t cont = writers_run(label, unit);
	double seconds = (double)(sim_now_ns(world.sim) - began_ns) / SECOND_NS;

	/* What the lost rank has left undecided still changes the usage. */
	if (has_fault())
		sim_run_for(world.sim, 10 * SECOND_NS);
	/* The figures are at most 2 s old without asking. */
	sim_run_for(world.sim, 2 * SECOND_NS);
	used = usage_of(cont, unit, false);
	printf("%s: refused from %.2f %%, ended at %.2f %%, after %lu updates in %.2f s\n", label,
	       100.0 * (double)least_refused_at / (double)limit,
	       100.0 * (double)used / (double)limit, write_nr, seconds);
	fflush(stdout);
	SC_CHECK(used == usage_of(cont, unit, true));
	SC_CHECK(least_refused_at >= limit / 100 * 98);
	SC_CHECK(used <= limit + limit / 100 + one_update);
	SC_CHECK(unit == QUOTA_FILES ? used == write_nr
				     : used / COPIES_MAX / 100 * 95 <= write_nr * WRITE_BYTES);
	SC_RC(daos_cont_destroy(pools[0], label, 1, NULL));
}

static bool
join_answer_lose(const struct sim_net_msg *msg, void *until_ns)
{
	return sim_now_ns(world.sim) < *(const uint64_t *)until_ns &&
	       msg->to_node == world.conf.engine_nr - 1 && msg->len > JOIN_ANSWER_MIN_BYTES;
}

/* A new leader asks an engine for its usage before the answer to its join has brought the maps. */
static void
rejoin_check(void)
{
	static const struct scene spread = {"rejoin", OC_S1};
	uint64_t used, until_ns;
	daos_handle_t cont;

	scene = &spread;
	limit = 8 << 20;
	cont = writers_run(scene->label, QUOTA_BYTES);
	sim_run_for(world.sim, 5 * SECOND_NS);
	used = usage_of(cont, QUOTA_BYTES, true);
	for (uint64_t ms = 500; ms < 4000; ms += 500) {
		for (uint32_t i = 0; i < world.conf.engine_nr; i++)
			sc_crash(&world, i);
		until_ns = sim_now_ns(world.sim) + (ms + 1500) * SC_MS;
		sim_net_lose_if(world.sn, join_answer_lose, &until_ns);
		for (uint32_t i = 0; i < world.conf.engine_nr; i++)
			sc_start(&world, i);
		sim_run_for(world.sim, ms * SC_MS);
		SC_CHECK(usage_of(cont, QUOTA_BYTES, true) == used);
		sim_run_for(world.sim, 10 * SECOND_NS);
	}
	sim_net_lose_if(world.sn, NULL, NULL);
}

/* A group without its parity member cannot check the condition of a truncation's first update.
 * The new end of a wide file may lie in a group that the file has not used yet. */
static void
truncation_check(void)
{
	static char data[100];
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){data, sizeof(data), sizeof(data)}};
	dfs_attr_t attr = {.da_props = daos_prop_alloc(1)};
	daos_size_t size = 100000, found;
	daos_handle_t cont;
	dfs_obj_t *file, *wide;
	dfs_t *dfs;

	SC_CHECK(attr.da_props != NULL);
	attr.da_props->dpp_entries[0] =
	    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1};
	sc_use(&world, 0);
	SC_RC(dfs_cont_create_with_label(pools[0], "holes", &attr, NULL, &cont, &dfs));
	SC_RC(dfs_open(dfs, NULL, "file", S_IFREG | 0644, O_CREAT | O_RDWR, OC_EC_2P1G1, 0, NULL,
		       &file));
	SC_RC(dfs_write(dfs, file, &sgl, size, NULL));
	SC_RC(dfs_open(dfs, NULL, "wide", S_IFREG | 0644, O_CREAT | O_RDWR, OC_EC_2P1GX, 0, NULL,
		       &wide));
	SC_RC(dfs_write(dfs, wide, &sgl, 100 << 20, NULL));
	limit_set(cont, 1, 0);
	sim_run_for(world.sim, 5 * SECOND_NS);
	SC_CHECK(dfs_write(dfs, file, &sgl, 2 * size, NULL) == EDQUOT);
	for (daos_size_t mib = 60; mib > 40; mib--)
		SC_RC(dfs_punch(dfs, wide, mib << 20, DFS_MAX_FSIZE));
	for (uint32_t i = 0; i < world.conf.engine_nr; i++) {
		sc_crash(&world, i);
		sim_run_for(world.sim, 15 * SECOND_NS);
		size -= 1000;
		SC_RC(dfs_punch(dfs, file, size, DFS_MAX_FSIZE));
		SC_RC(dfs_get_size(dfs, file, &found));
		SC_CHECK(found == size);
		SC_CHECK(dfs_punch(dfs, file, size + 1, DFS_MAX_FSIZE) == EDQUOT);
		write_nr++;
		sc_start(&world, i);
		sim_run_for(world.sim, 60 * SECOND_NS);
	}
}

/* Each replica of an entry counts a part of the file, so all of them must hear of its removal. */
static void
removal_check(void)
{
	static char data[50000];
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){data, sizeof(data), sizeof(data)}};
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_3G1, .da_file_oclass_id = OC_EC_2P1G1};
	daos_handle_t cont;
	dfs_obj_t *file;
	char name[16];
	dfs_t *dfs;

	sc_use(&world, 0);
	SC_RC(dfs_cont_create_with_label(pools[0], "names", &attr, NULL, &cont, &dfs));
	limit_set(cont, 0, 8);
	sim_run_for(world.sim, 5 * SECOND_NS);
	for (write_nr = 0; write_nr < 24; write_nr++) {
		snprintf(name, sizeof(name), "%lu", write_nr % 8);
		if (write_nr >= 8) {
			sim_run_for(world.sim, 2 * SECOND_NS);
			SC_CHECK(usage_of(cont, QUOTA_FILES, true) == 8);
			sim_run_for(world.sim, 2 * SECOND_NS);
			SC_RC(dfs_remove(dfs, NULL, name, false, NULL));
			sim_run_for(world.sim, 20 * SC_MS);
		}
		SC_RC(
		    dfs_open(dfs, NULL, name, S_IFREG | 0644, O_CREAT | O_RDWR, 0, 0, NULL, &file));
		SC_RC(dfs_write(dfs, file, &sgl, 0, NULL));
		SC_RC(dfs_release(file));
	}
}

static void
files_make(dfs_t *dfs, uint64_t max)
{
	static uint64_t next;
	char name[24];
	int rc = 0;

	while (rc == 0 && write_nr < max) {
		snprintf(name, sizeof(name), "%lu", next++);
		rc = dfs_mkdir(dfs, NULL, name, 0755, 0);
		write_nr += rc == 0;
	}
	SC_RC(rc == EDQUOT ? 0 : rc);
}

/* The files that come and go while a replica is down count in full: then, and after its return. */
static void
absence_check(void)
{
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2GX, .da_props = daos_prop_alloc(1)};
	uint32_t down =
	    (sc_pool_query(&world, "tank")->info->svc_leader + 1) % world.conf.engine_nr;
	daos_handle_t cont;
	char name[16];
	dfs_t *dfs;

	SC_CHECK(attr.da_props != NULL);
	attr.da_props->dpp_entries[0] =
	    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1};
	sc_use(&world, 0);
	SC_RC(dfs_cont_create_with_label(pools[0], "absent", &attr, NULL, &cont, &dfs));
	limit = FILE_LIMIT;
	limit_set(cont, 0, limit);
	files_make(dfs, limit / 4);
	sim_run_for(world.sim, 5 * SECOND_NS);
	sc_crash(&world, down);
	sim_run_for(world.sim, 15 * SECOND_NS);
	files_make(dfs, limit / 2);
	for (uint64_t n = 0; n < limit / 2; n += 2, write_nr--) {
		snprintf(name, sizeof(name), "%lu", n);
		SC_RC(dfs_remove(dfs, NULL, name, false, NULL));
	}
	sim_run_for(world.sim, 5 * SECOND_NS);
	SC_CHECK(usage_of(cont, QUOTA_FILES, true) == write_nr);
	files_make(dfs, 2 * limit);
	SC_CHECK(write_nr >= limit);
	sc_start(&world, down);
	for (int i = 0; i < 100; i++) {
		files_make(dfs, 2 * limit);
		sim_run_for(world.sim, 50 * SC_MS);
	}
	SC_CHECK(sc_wait_whole(&world, "tank", 60 * SC_SEC));
	sim_run_for(world.sim, 5 * SECOND_NS);
	SC_CHECK(write_nr <= limit + limit / 100 && usage_of(cont, QUOTA_FILES, true) == write_nr);
}

int
main(int argc, char **argv)
{
	static const struct scene scenes[] = {
	    {"plain", OC_S1},
	    {"one-target", OC_S1, .one_object = true},
	    {"replicas", OC_RP_3G1},
	    {"coded", OC_EC_2P1G1},
	    {"imported", OC_RP_XSF},
	    {"transactions", OC_RP_2G1, .in_tx = true},
	    {"new-leader", OC_RP_2G1, .leader_dies = true},
	    {"hung-drive", OC_RP_2G1, .drive_hangs = true}, /* only by name: a second failure */
	    {"dead-engine", OC_RP_2G1, .other_dies = true}, /* likewise */
	};
	struct sc_conf conf;

	SC_CHECK(argc == 5 || argc == 6);
	conf = sc_conf_large(strtoul(argv[1], NULL, 10), strtoul(argv[2], NULL, 10),
			     strtoul(argv[3], NULL, 10));
	log_set_level(LOG_LVL_CRIT);
	sc_open(&world, &conf);
	sc_use(&world, 0);
	SC_RC(sc_pool_create(&world, "tank", world.conf.scm_bytes, world.conf.nvme_bytes));
	sim_run_for(world.sim, 5 * SC_SEC);
	pools = calloc(conf.client_nr, sizeof(*pools));
	for (uint32_t i = 0; pools != NULL && i < conf.client_nr; i++) {
		sc_use(&world, i);
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &pools[i], NULL, NULL));
	}
	SC_CHECK(pools != NULL);
	limit = FILE_LIMIT;
	if (argc == 5 || strcmp(argv[5], "files") == 0)
		bounds_check("files", QUOTA_FILES, 0);
	for (scene = scenes; scene < scenes + sizeof(scenes) / sizeof(scenes[0]); scene++) {
		limit =
		    scene->one_object ? SC_LARGE_TIER_BYTES / 4 : strtoull(argv[4], NULL, 10) << 20;
		if (argc == 5 ? !scene->drive_hangs && !scene->other_dies
			      : strcmp(argv[5], scene->label) == 0)
			bounds_check(scene->label, QUOTA_BYTES, COPIES_MAX * (WRITE_BYTES + 4096));
	}
	if (argc == 6 && strcmp(argv[5], "rejoin") == 0)
		rejoin_check();
	if (argc == 6 && strcmp(argv[5], "truncation") == 0)
		truncation_check();
	if (argc == 6 && strcmp(argv[5], "removal") == 0)
		removal_check();
	if (argc == 6 && strcmp(argv[5], "absence") == 0)
		absence_check();
	SC_CHECK(write_nr > 0);
	_exit(0);
}
