/*
 * All nodes of a job stop while they have delayed changes, and a survivor needs their directories.
 * The requests that fence them must grow with the nodes plus the ranks, and not with their product.
 * SIM_NODES gives the number of nodes, and SIM_RANKS that of the ranks.
 */
#include <errno.h>
#include <stdlib.h>

#include "client/dfs/delegation/table.h"
#include "host.h"
#include "proto/opcodes.h"
#include "traffic.h"

enum { BATCHES_MAX = 12 };

#define PATIENCE_NS (180 * SC_SEC)

struct member {
	struct host host;
	struct job_site *site;
	uint32_t idx;
	dfs_obj_t *dir;
};

/* The first member is the survivor. */
struct job_site {
	struct sc sc;
	struct member *members;
	uint32_t node_nr, ready_nr, seen_nr;
	bool stopped;
};

static uint32_t to_engines_nr, to_service_nr;

static void
request_count(const struct traffic_request *req)
{
	to_engines_nr += req->opc == OPC_ENG_REVOKE;
	to_service_nr += req->opc == OPC_MS_CONT_SESSIONS || req->opc == OPC_MS_SESSION_FENCE;
}

static void
message_count(const struct sim_net_msg *msg, void *sc)
{
	traffic_add(&(struct traffic){.on_request = request_count}, sc, msg);
}

static dfs_obj_t *
dir_open(dfs_t *dfs, uint32_t idx, int flags)
{
	char name[16];
	dfs_obj_t *dir;

	snprintf(name, sizeof(name), "%u", idx);
	OK(dfs_open(dfs, NULL, name, S_IFDIR | 0755, O_RDWR | flags, 0, 0, NULL, &dir));
	return dir;
}

static int
member_work(void *arg)
{
	struct member *m = arg;

	OK(dfs_mkdir(m->host.dfs, m->dir, "delayed", 0755, 0));
	SC_CHECK(m->host.dfs->delegs->change_nr > 0);
	m->site->ready_nr++;
	sim_freeze(m->site->sc.clients[m->idx].ctx->xs, true);
	while (!m->site->stopped)
		dc_sleep(SC_SEC);
	SC_CHECK(dfs_obj_sync(m->dir) == EIO);
	return 0;
}

static void co_fn
member_run(void *arg)
{
	SC_RC(dc_job_launch(NULL, member_work, arg));
}

static void co_fn
directory_read(void *arg)
{
	struct member *m = arg;
	dfs_t *dfs = m->site->members[0].host.dfs;
	dfs_obj_t *dir = dir_open(dfs, m->idx, 0);

	SC_CHECK(dfs_stat(dfs, dir, "delayed", &(struct stat){0}) == ENOENT);
	OK(dfs_release(dir));
	m->site->seen_nr++;
}

static void co_fn
directories_read(void *arg)
{
	struct job_site *s = arg;

	for (uint32_t i = 1; i <= s->node_nr; i++)
		directory_read(&s->members[i]);
}

static bool
all_are_ready(void *s)
{
	return ((struct job_site *)s)->ready_nr == ((struct job_site *)s)->node_nr;
}

static bool
all_are_seen(void *s)
{
	return ((struct job_site *)s)->seen_nr == ((struct job_site *)s)->node_nr;
}

static uint32_t
number_of(const char *variable, uint32_t otherwise)
{
	const char *text = getenv(variable);

	return text != NULL ? sc_number(variable, text) : otherwise;
}

static void
members_open(struct job_site *s)
{
	for (uint32_t i = 0; i <= s->node_nr; i++) {
		struct sc_client *client = &s->sc.clients[i];
		struct member *m = &s->members[i];

		*m = (struct member){.host.sc = &s->sc, .site = s, .idx = i};
		sc_use(&s->sc, i);
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &client->poh, NULL, NULL));
		if (i == 0)
			OK(dfs_cont_create_with_label(client->poh, "home",
						      &(dfs_attr_t){.da_dir_oclass_id = OC_RP_3G1},
						      NULL, NULL, NULL));
		SC_RC(daos_cont_open(client->poh, "home", DAOS_COO_RW, &client->coh, NULL, NULL));
		OK(dfs_mount(client->poh, client->coh, O_RDWR, &m->host.dfs));
		m->dir = dir_open(m->host.dfs, i, O_CREAT);
		host_delegate(&m->host, i == 0 ? HOST_PLAIN : HOST_ALL);
	}
}

enum meeting { IN_TURN, AT_ONCE, AFTER_RESTART };

static void
job_fails(uint64_t seed, enum meeting meeting, const char *title)
{
	const uint32_t node_nr = number_of("SIM_NODES", 24), rank_nr = number_of("SIM_RANKS", 6);
	struct sc_conf conf = sc_conf_large(rank_nr, 1, 1 + node_nr);
	struct job_site s = {.members = calloc(1 + node_nr, sizeof(*s.members)),
			     .node_nr = node_nr};
	uint64_t began_ns;

	SC_CHECK(s.members != NULL);
	conf.seed = seed;
	conf.scm_bytes = conf.nvme_bytes +=
	    (64ULL << 20) * node_nr / rank_nr; /* for their grants */
	sc_open_tank(&s.sc, &conf, conf.scm_bytes / 2, conf.nvme_bytes / 2);
	members_open(&s);
	sim_run_for(s.sc.sim, 20 * SC_SEC);
	for (uint32_t i = 1; i <= node_nr; i++)
		sc_spawn(&s.sc, i, member_run, &s.members[i]);
	OK(sim_run_until(s.sc.sim, all_are_ready, &s, sim_now_ns(s.sc.sim) + PATIENCE_NS));

	to_engines_nr = to_service_nr = 0;
	sim_net_on_message(s.sc.sn, message_count, &s.sc);
	if (meeting == AFTER_RESTART) {
		sc_crash(&s.sc, rank_nr - 1);
		sc_start(&s.sc, rank_nr - 1);
	}
	began_ns = sim_now_ns(s.sc.sim);
	if (meeting == IN_TURN)
		sc_spawn(&s.sc, 0, directories_read, &s);
	for (uint32_t i = 1; meeting != IN_TURN && i <= node_nr; i++)
		sc_spawn(&s.sc, 0, directory_read, &s.members[i]);
	OK(sim_run_until(s.sc.sim, all_are_seen, &s, began_ns + PATIENCE_NS));
	sim_net_on_message(s.sc.sn, NULL, NULL);
	printf("%u nodes, %u ranks, %s: %u requests to engines and %u to the service in %.1f s\n",
	       node_nr, rank_nr, title, to_engines_nr, to_service_nr,
	       (double)(sim_now_ns(s.sc.sim) - began_ns) / SC_SEC);
	SC_CHECK(to_engines_nr <= BATCHES_MAX * rank_nr);
	SC_CHECK(to_service_nr <= 40 * (node_nr + rank_nr));

	s.stopped = true;
	for (uint32_t i = 1; i <= node_nr; i++)
		sim_freeze(s.sc.clients[i].ctx->xs, false);
	SC_CHECK(sc_join(&s.sc, PATIENCE_NS));
	for (uint32_t i = 0; i <= node_nr; i++) {
		sc_use(&s.sc, i);
		OK(dfs_umount(s.members[i].host.dfs));
		OK(dfs_release(s.members[i].dir));
	}
	sc_disconnect(&s.sc);
	sc_close(&s.sc);
	free(s.members);
}

static void
in_turn(uint64_t seed)
{
	job_fails(seed, IN_TURN, "one directory after the other");
}

static void
at_once(uint64_t seed)
{
	job_fails(seed, AT_ONCE, "all directories at once");
}

static void
after_restart(uint64_t seed)
{
	job_fails(seed, AFTER_RESTART, "after a server's restart");
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"in_turn", in_turn}, {"at_once", at_once}, {"after_restart", after_restart}, {0}};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}
