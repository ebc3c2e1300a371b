/*
 * Checks the join (svc_sys.c) of a rank that has another address or host. Placement depends on the
 * fault domains, so a rank keeps its domain while it is in a pool. A target does not check that a
 * request for an object without redundancy was meant for it. So no rank may serve at an address
 * that the maps still give to another one.
 */
#define LOG_FACILITY "mgmt"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/log.h"
#include "cluster/map/map.h"
#include "server/mgmt/requests/requests.h"

static bool
is_in_pool(const struct state *st, uint32_t rank, bool with_shards)
{
	uvec_for_each (pool, const struct st_pool, &st->pools) {
		for (uint32_t k = 0; pool->state != POOL_ST_DESTROYING && k < pool->target_nr; k++)
			if (pool->targets[k].rank == rank &&
			    (!with_shards || map_role_has_shards(pool->targets[k].role)))
				return true;
	}
	return false;
}

int
ms_join_body(struct mgmt *mgmt, struct ms_req *req, const struct st_rank *rank,
	     ProtobufCBinaryData *ret_body)
{
	Mgmt__JoinReq msg = *(const Mgmt__JoinReq *)req->msg;

	*ret_body = (ProtobufCBinaryData){.data = (uint8_t *)req->body, .len = req->body_len};
	if (rank == NULL || strcmp(rank->fault_domain, msg.fault_domain) == 0 ||
	    !is_in_pool(mgmt->st, rank->rank, false))
		return 0;
	log_warn("rank %u stays in fault domain '%s', by which its pools have placed their data, "
		 "and does not move to '%s'; set fault_path to the first",
		 rank->rank, rank->fault_domain, msg.fault_domain);
	msg.fault_domain = rank->fault_domain;
	ret_body->data = arena_alloc(&req->arena, mgmt__join_req__get_packed_size(&msg));
	if (ret_body->data == NULL)
		return -DER_NOMEM;
	ret_body->len = mgmt__join_req__pack(&msg, ret_body->data);
	return 0;
}

/* Returns true if two ranks would need the same port of one host. A rank listens on the port of its
 * address, and on one further port for each target. */
static bool
ports_overlap(const struct st_rank *a, const struct st_rank *b)
{
	const char *colon = strrchr(a->uri, ':');
	size_t host_len = colon != NULL ? (size_t)(colon - a->uri) + 1 : 0;
	unsigned long port_a, port_b;
	char *end_a, *end_b;

	if (colon == NULL || strncmp(a->uri, b->uri, host_len) != 0)
		return false;
	port_a = strtoul(a->uri + host_len, &end_a, 10);
	port_b = strtoul(b->uri + host_len, &end_b, 10);
	if (*end_a != '\0' || *end_b != '\0')
		return strcmp(a->uri, b->uri) == 0;
	return port_a <= port_b + b->target_nr && port_b <= port_a + a->target_nr;
}

bool
ms_address_taken(const struct mgmt *mgmt, const struct st_rank *rank)
{
	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++) {
		const struct st_rank *other = mgmt->st->ranks[i];

		if (other == rank || !ports_overlap(rank, other) ||
		    !is_in_pool(mgmt->st, other->rank, true))
			continue;
		log_every(10000, LOG_LVL_WARN,
			  "rank %u at %s waits, because rank %u had ports there; start rank %u at "
			  "its new address, or give rank %u another fabric_iface_port",
			  rank->rank, rank->uri, other->rank, other->rank, rank->rank);
		return true;
	}
	return false;
}
