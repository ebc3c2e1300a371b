/*
 * The shapes of storms: how many engines there are, without how many of them the pool goes on, and
 * the classes that bear this. Workloads name classes for the plain shape and get them widened.
 */
#include <string.h>

#include "storm.h"

#include "cluster/map/map.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/leader/leader.h"

enum { ROUND_SEEDS = 16 }; /* each workload with copies and without */

const struct shape storm_shapes[] = {
    {.name = "plain", .what = "the workload's 3 or 4 engines; goes on without one"},
    {"two", "5 engines, rd_fac 2: RP_3, EC_2P2", 5, 2, OR_RS_2P2, 2, 4, 3},
    {"wide", "6 engines, rd_fac 2: RP_3, EC_4P2", 6, 2, OR_RS_4P2, 4, 8, 5},
    {"wider", "10 engines, rd_fac 2: RP_3, EC_8P2", 10, 2, OR_RS_8P2, 8, 16, 9},
    {"widest", "19 engines, rd_fac 3: RP_4, EC_16P3", 19, 3, OR_RS_16P3, 16, 0, 0},
    {"one", "3 engines, rd_fac 1: RP_2, EC_2P1", 3, 1, OR_RS_2P1, 2, 0, 0},
    {0},
};

const struct shape *
shape_of_seed(uint64_t seed)
{
	for (const struct shape *s = storm_shapes; seed % 2 == 0 && s->name != NULL; s++)
		if (s->one_in != 0 && seed / ROUND_SEEDS % s->one_in == s->round)
			return s;
	return &storm_shapes[0];
}

uint32_t
storm_replica_nr(const struct storm *st)
{
	return st->shape.rd_fac == 0 ? 3 : 2 * st->shape.rd_fac + 1;
}

/* NULL: it runs none. */
static const struct rnode *
replica_of(const struct sc_node *node)
{
	return node->engine != NULL && node->engine->mgmt != NULL
		   ? rdb_node(node->engine->mgmt->rdb)
		   : NULL;
}

/* Does a majority of the voters that this replica knows run elsewhere than on engine idx? */
static bool
has_majority_without(const struct sc *sc, const struct rnode *replica, uint32_t idx)
{
	struct rnode_server servers[RNODE_SERVERS_MAX];
	uint32_t nr = rnode_servers(replica, servers), voters = 0, left = 0;

	for (const struct rnode_server *s = servers; s < servers + nr; s++) {
		voters += s->role == RNODE_VOTER;
		for (uint32_t i = 0; s->role == RNODE_VOTER && i < sc->conf.engine_nr; i++)
			left += i != idx && replica_of(&sc->nodes[i]) != NULL &&
				rnode_id(replica_of(&sc->nodes[i])) == s->id;
	}
	return voters == 0 || left > voters / 2;
}

/* While the replicas change, Raft needs a majority of each configuration that one of them knows. */
bool
storm_service_bears(const struct storm *st, uint32_t idx)
{
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++) {
		const struct rnode *replica = replica_of(&st->sc.nodes[i]);

		if (replica != NULL && !has_majority_without(&st->sc, replica, idx))
			return false;
	}
	return true;
}

bool
storm_cut_from_leader(const struct storm *st, uint32_t idx)
{
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++) {
		const struct rnode *replica = replica_of(&st->sc.nodes[i]);

		if (replica != NULL && rnode_is_leader(replica) &&
		    sim_net_is_cut(st->sc.sn, idx, i))
			return true;
	}
	return false;
}

daos_oclass_id_t
storm_class(const struct storm *st, daos_oclass_id_t class)
{
	if (st->shape.rd_fac == 0)
		return class;
	return sc_class_with(class, oclass_is_ec(class) ? st->shape.coded
							: OR_RP_2 + st->shape.rd_fac - 1);
}
