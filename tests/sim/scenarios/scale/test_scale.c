/*
 * Large systems. Each step prints its simulated time, messages and bytes.
 *
 *	job SERVERS TARGETS CLIENTS       the site guide's containers; three servers are lost and
 *	                                  rebuilt, then three more are lost
 *	rebuild SERVERS TARGETS           the traffic of a resync and of two rebuilds
 *	maps SERVERS TARGETS              how a change of the map reaches stub engines
 *	lock SERVERS TARGETS 2            how long a client waits for the lock of a dead node
 */
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

#include "base/log.h"
#include "client/dfs/names/names.h"
#include "cluster/map/map.h"
#include "job.h"
#include "server/engine/engine_internal.h"
#include "stub.h"
#include "traffic.h"

enum {
	OWN_BYTES = 64 << 10, /* too large for the directory entry */
	STRIPE_WRITERS = 32,  /* so many clients also write one chunk of a shared file */
	LOST_NR = 3,
	SERVICE_NR = 8, /* the first servers, which may run the management service */
};

static struct sc world;
static struct traffic traffic;

static void
on_message(const struct sim_net_msg *msg, void *sc)
{
	traffic_add(&traffic, sc, msg);
}

static void
report(const char *step, const char *name, double value)
{
	printf("%s: %s\t%.6g\n", step, name, value);
	fflush(stdout);
}

static struct traffic traffic_before;
static uint64_t step_began_ns, bulk_before;

static void
step_end(const char *step)
{
	uint64_t now = sim_now_ns(world.sim);
	struct sim_net_stats stats;

	sim_net_stats(world.sn, &stats);
	report(step, "seconds", (double)(now - step_began_ns) / 1e9);
	report(step, "messages", (double)(traffic.message_nr - traffic_before.message_nr));
	report(step, "MB", (double)(traffic.bytes - traffic_before.bytes) / 1e6);
	report(step, "MB of bulk data", (double)(stats.rma_bytes - bulk_before) / 1e6);
	bulk_before = stats.rma_bytes;
	traffic_before = traffic;
	step_began_ns = now;
}

static void
system_form(const struct sc_conf *conf)
{
	step_began_ns = 1000000000; /* where simulated time begins */
	sc_open(&world, conf);
	sc_use(&world, 0);
	step_end("form the system");
	SC_RC(sc_pool_create(&world, "tank", world.conf.scm_bytes, world.conf.nvme_bytes));
	step_end("create the pool");
}

/* --- a job --- */

struct process {
	uint32_t idx;
	dfs_t *own, *shared; /* a file for each process; one file for all */
	bool writes;
};

/* Each process reads what its neighbour wrote. */
static void co_fn
process_run(void *arg)
{
	const struct process *p = arg;
	uint32_t idx = p->writes ? p->idx : (p->idx + 1) % world.conf.client_nr;
	char name[32];

	snprintf(name, sizeof(name), "rank.%u", idx);
	file_io(p->own, name, p->writes, idx, 0, OWN_BYTES);
	if (idx < STRIPE_WRITERS)
		file_io(p->shared, "shared", p->writes, ~idx, (uint64_t)idx * CHUNK_BYTES,
			CHUNK_BYTES);
}

static void
processes_run(struct process *all, bool write, const char *step)
{
	for (uint32_t i = 0; i < world.conf.client_nr; i++) {
		all[i].writes = write;
		sc_spawn(&world, i, process_run, &all[i]);
	}
	SC_CHECK(sc_join(&world, SC_PATIENCE_NS));
	step_end(step);
}

static const struct pool_map *
second_servers_map(void)
{
	struct hnode *n = pool_tab_first(&world.nodes[1].engine->targets[0].pools);

	return container_of(n, struct pool_shard, node)->map;
}

static bool
is_rebuilding(void *arg)
{
	return pool_map_move(second_servers_map())->phase != MOVE_NONE;
}

static bool
is_rebuilt(void *arg)
{
	const struct pool_map *map = second_servers_map();
	uint32_t alive_nr = 0;

	for (uint32_t i = 0; i < world.conf.engine_nr; i++)
		alive_nr += !world.nodes[i].off;
	return !is_rebuilding(arg) && pool_map_usable_domain_nr(map, true) == alive_nr;
}

/* Returns the bytes of all messages and bulk transfers. */
static uint64_t
rebuild(const char *step)
{
	Mgmt__PoolQueryRep *rep;
	uint64_t bytes;

	sc_await(&world, is_rebuilding, NULL);
	step_end("wait for rebuild_delay");
	bytes = bulk_before + traffic_before.bytes;
	sc_await(&world, is_rebuilt, NULL);
	step_end(step);
	bytes = bulk_before + traffic_before.bytes - bytes;
	rep = sc_pool_query(&world, "tank");
	SC_CHECK(rep->rebuild_status == 0 && rep->rebuild_bytes > 0);
	mgmt__pool_query_rep__free_unpacked(rep, NULL);
	return bytes;
}

static void
run_job(struct sc_conf *conf)
{
	/* EC_16P3G32 needs 608 targets. */
	bool wide = conf->engine_nr * conf->target_nr >= 2 * 32 * 19;
	struct process *all = calloc(conf->client_nr, sizeof(*all));
	daos_handle_t pool;

	SC_CHECK(all != NULL);
	conf->rebuild_delay_s = 5;
	system_form(conf);
	sim_run_for(world.sim, 5 * SC_SEC);
	step_end("idle");
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &pool, NULL, NULL));
	guide_container(pool, "shared", OC_EC_16P3GX);
	guide_container(pool, "own", wide ? OC_EC_16P3G32 : OC_EC_16P3G2);
	step_end("create two containers");
	for (uint32_t i = 0; i < conf->client_nr; i++) {
		sc_use(&world, i);
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &pool, NULL, NULL));
		all[i] = (struct process){
		    .idx = i, .own = mounted(pool, "own"), .shared = mounted(pool, "shared")};
	}
	step_end("clients mount, one after the other");
	processes_run(all, true, "clients write");
	processes_run(all, false, "clients read");
	for (uint32_t i = 0; i < LOST_NR; i++) /* the first one led the management service */
		sc_power_off(&world, i * conf->engine_nr / LOST_NR, true);
	processes_run(all, false, "clients read without three servers");
	rebuild("rebuild");

	/* Only rebuilt data can make up for three more. */
	for (uint32_t i = 0; i < LOST_NR; i++)
		sc_power_off(&world, conf->engine_nr - 1 - i, true);
	processes_run(all, false, "clients read without three more");
}

/* --- the traffic of resync and rebuild --- */

/* One file with the same number of whole stripes in each group. */
struct striped {
	dfs_t *dfs;
	dfs_obj_t *file;
	uint32_t stripe_nr; /* in a group */
};

static void
striped_io(const struct striped *s, bool write)
{
	for (uint64_t i = 0; i < s->stripe_nr * daos_obj_id2grp_nr(s->file->oid); i++)
		file_io(s->dfs, "striped", write, i, i * CHUNK_BYTES, CHUNK_BYTES);
}

/* The servers of one group. Returns their number. */
static uint32_t
striped_servers(const struct striped *s, uint32_t group, uint32_t *ret_servers)
{
	const struct pool_map *map = second_servers_map();
	struct place_shard members[PLACE_SHARD_MAX];
	struct oclass_shape shape;

	SC_RC(oclass_shape(map, daos_obj_id2class(s->file->oid), false, &shape));
	SC_RC(place_group(map, s->file->oid, &shape, group, members));
	for (uint32_t m = 0; m < shape.group_size; m++)
		ret_servers[m] = pool_map_target_find(map, members[m].target_id).rank;
	return shape.group_size;
}

/* Lose nr data members of the first group that hold no replica of the service. Returns the last. */
static uint32_t
striped_lose(const struct striped *s, uint32_t nr)
{
	uint32_t servers[PLACE_SHARD_MAX] = {0}, m;

	striped_servers(s, 0, servers);
	for (m = 0; nr > 0; m++) {
		if (servers[m] < SERVICE_NR)
			continue;
		sc_power_off(&world, servers[m], true);
		nr--;
	}
	return servers[m - 1];
}

/* Decoding must read the data of each stripe that has a member on a lost server. */
static uint64_t
striped_bytes_hit(const struct striped *s)
{
	uint32_t servers[PLACE_SHARD_MAX];
	uint64_t group_nr = 0;

	for (uint32_t g = 0; g < daos_obj_id2grp_nr(s->file->oid); g++) {
		bool hit = false;

		for (uint32_t m = striped_servers(s, g, servers); m > 0; m--)
			hit |= world.nodes[servers[m - 1]].off;
		group_nr += hit;
	}
	return group_nr * s->stripe_nr * CHUNK_BYTES;
}

static void
striped_rebuild(const struct striped *s, uint32_t lost_nr, const char *step)
{
	uint64_t needed, moved;

	striped_lose(s, lost_nr);
	needed = striped_bytes_hit(s);
	moved = rebuild(step);
	report(step, "MB that decoding must read", (double)needed / 1e6);
	report(step, "times that", (double)moved / (double)needed);
	SC_CHECK(2 * moved <= 3 * needed);
}

static bool
is_whole(void *arg)
{
	const struct pool_map *map = second_servers_map();

	return pool_map_target_active_nr(map) == pool_map_target_nr(map);
}

static void
run_rebuild(struct sc_conf *conf)
{
	enum { STRIPE_MIN = 24, DELAY_S = 10 };
	uint64_t missed;
	uint32_t away;
	struct striped s;
	daos_handle_t pool;

	conf->rebuild_delay_s = DELAY_S;
	system_form(conf);
	sim_run_for(world.sim, 5 * SC_SEC);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &pool, NULL, NULL));
	guide_container(pool, "job", OC_EC_16P3GX);
	s.dfs = mounted(pool, "job");
	SC_RC(dfs_open(s.dfs, NULL, "striped", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL,
		       &s.file));
	s.stripe_nr = 1 + STRIPE_MIN / daos_obj_id2grp_nr(s.file->oid);
	away = striped_lose(&s, 1);
	missed = striped_bytes_hit(&s);
	striped_io(&s, true);
	step_end("write without one server");
	sc_start(&world, away);
	sc_await(&world, is_whole, NULL);
	step_end("resync");
	report("resync", "MB that decoding must read", (double)missed / 1e6);

	striped_rebuild(&s, 1, "rebuild of one server");
	striped_rebuild(&s, LOST_NR, "rebuild of three servers");
	striped_io(&s, false);
}

/* --- maps --- */

struct spreading {
	uint32_t version;
	uint32_t next; /* the servers before it have the version */
	uint64_t first_ns;
};

static bool
has_reached_all(void *arg)
{
	struct spreading *s = arg;

	for (; s->next < world.conf.engine_nr; s->next++) {
		const struct sc_node *server = &world.nodes[s->next];

		if (!server->off &&
		    (server->stub->map == NULL || server->stub->map->version < s->version))
			return false;
	}
	return true;
}

/* The leader sends to the ranks in order. */
static bool
has_reached_first(void *arg)
{
	return world.nodes[0].stub->map->version >= ((struct spreading *)arg)->version;
}

static uint64_t
most_sent(void)
{
	uint64_t most = 0;

	for (uint32_t i = 0; i < world.conf.engine_nr; i++) {
		if (traffic.sent_bytes[i] > most)
			most = traffic.sent_bytes[i];
		traffic.sent_bytes[i] = 0;
	}
	return most;
}

static void
run_maps(struct sc_conf *conf)
{
	struct spreading s = {0};
	const Mgmt__PoolMap *last;
	Mgmt__PoolQueryRep *rep;
	struct pool_map *map;
	size_t before, bytes;

	conf->stubs = true;
	traffic.sent_bytes = calloc(conf->engine_nr, sizeof(*traffic.sent_bytes));
	SC_CHECK(traffic.sent_bytes != NULL);
	system_form(conf);
	sim_run_for(world.sim, 1000000000);
	report("create the pool", "MB from the leader", (double)most_sent() / 1e6);

	s.version = world.nodes[0].stub->map->version + 1;
	sc_power_off(&world, conf->engine_nr / 2, true);
	sc_await(&world, has_reached_first, &s);
	most_sent();
	s.first_ns = sim_now_ns(world.sim);
	sc_await(&world, has_reached_all, &s);
	report("a map change", "seconds to reach all",
	       (double)(sim_now_ns(world.sim) - s.first_ns) / 1e9);
	sim_run_for(world.sim, 2000000000); /* with the heartbeats that confirm it */
	report("a map change", "MB from the leader", (double)most_sent() / 1e6);

	for (uint32_t i = 0; i < conf->engine_nr; i++)
		SC_CHECK(world.nodes[i].stub->lapse_nr == 0);
	rep = sc_pool_query(&world, "tank");
	last = world.nodes[conf->engine_nr - 1].stub->map;
	SC_CHECK(rep->disabled_nr == conf->target_nr && last->version == rep->map->version);
	SC_CHECK(mgmt__pool_map__get_packed_size(last) ==
		 mgmt__pool_map__get_packed_size(rep->map));
	report("a map", "MB on the wire", (double)mgmt__pool_map__get_packed_size(last) / 1e6);
	before = mallinfo2().uordblks + mallinfo2().hblkhd;
	SC_RC(pool_map_from_msg(last, &map));
	bytes = mallinfo2().uordblks + mallinfo2().hblkhd - before;
	report("a map", "MiB in a client", (double)bytes / (1 << 20));
	SC_CHECK(bytes <= 1 << 20);
	SC_CHECK(pool_map_target_active_nr(map) == (conf->engine_nr - 1) * conf->target_nr);
}

/* --- a dead node's lock --- */

static dfs_obj_t *
lock_file_open(uint32_t client)
{
	daos_handle_t pool;
	dfs_obj_t *file;

	sc_use(&world, client);
	SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &pool, NULL, NULL));
	if (client == 0)
		SC_RC(dfs_cont_create_with_label(pool, "plain", NULL, NULL, NULL, NULL));
	SC_RC(dfs_open(mounted(pool, "plain"), NULL, "lock", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0,
		       NULL, &file));
	return file;
}

/* Each client has a node of its own, whose agent never renews the lease. */
static void
silent_take(void *client, const uuid_t handle, struct hold *hold)
{
	static const _Atomic uint8_t no_doubts;
	const uint32_t node[4] = {(struct sc_client *)client - world.clients, 4, 5, 6};

	memcpy(hold->node, node, sizeof(hold->node));
	hold->doubts = &no_doubts;
}

static void
silent_drop(void *client, struct hold *hold)
{
}

static const struct hold_ops silent_ops = {
    .take = silent_take, .try_take = silent_take, .drop = silent_drop};

static void
run_lock(struct sc_conf *conf)
{
	static const struct dfs_range_lock whole = {.last = UINT64_MAX, .exclusive = true};
	struct dfs_locks locks = {.v = &whole, .nr = 1};
	dfs_obj_t *file;
	int rc;

	SC_CHECK(conf->client_nr == 2);
	conf->hold_ops = &silent_ops;
	system_form(conf);
	sim_run_for(world.sim, 5 * SC_SEC);
	for (uint32_t client = 0; client < 2; client++) {
		file = lock_file_open(client);
		SC_RC(dc_session_get(file->dfs->coh, &locks.session));
		rc = dfs_locks_set(file, &locks, &whole, NULL);
		SC_CHECK(rc == (client == 0 ? 0 : EAGAIN));
	}
	step_end("a node takes a lock and dies");
	while ((rc = dfs_locks_set(file, &locks, &whole, NULL)) == EAGAIN)
		sim_run_for(world.sim, 100000000);
	SC_CHECK(rc == 0 && sim_now_ns(world.sim) - step_began_ns < 10000000000);
	step_end("another waits for the lock");
}

int
main(int argc, char **argv)
{
	struct sc_conf conf;

	if (argc < 4) {
		fprintf(stderr, "usage: %s job|rebuild|maps|lock SERVERS TARGETS [CLIENTS]\n",
			argv[0]);
		return 2;
	}
	conf = sc_conf_large(strtoul(argv[2], NULL, 10), strtoul(argv[3], NULL, 10),
			     argc > 4 ? strtoul(argv[4], NULL, 10) : 1);
	conf.on_message = on_message;
	log_set_level(LOG_LVL_CRIT);
	if (getenv("D_LOG_MASK") != NULL)
		SC_RC(log_set_mask(getenv("D_LOG_MASK")));
	if (strcmp(argv[1], "job") == 0)
		run_job(&conf);
	else if (strcmp(argv[1], "rebuild") == 0)
		run_rebuild(&conf);
	else if (strcmp(argv[1], "maps") == 0)
		run_maps(&conf);
	else
		run_lock(&conf);
	_exit(0); /* taking thousands of xstreams down would prove nothing new */
}
