/*
 * Faults of the simulated network (net/fabric/fabric_sim.c). Endpoints live on numbered nodes;
 * everything that happens between them is decided by the simulation's seed.
 *
 * What is modelled: a connection between two endpoints takes a round trip to come up; messages are
 * delayed, and keep their order unless told otherwise; transfers are never lost but wait while a
 * link is down, as TCP does; a killed process breaks its connections and refuses new ones, a
 * vanished machine is silent. A transfer touches the target's memory at one moment, and only if the
 * registration is open then (but see SIM_NET_PINS).
 */
#ifndef NET_FABRIC_SIM_H
#define NET_FABRIC_SIM_H

#include <stdbool.h>
#include <stdint.h>

#include "net/rpc/rpc.h"

#define SIM_NODE_ANY UINT32_MAX

/* node names the simulated host of the endpoints opened through the returned net. */
struct sim_net;
struct sim;
int sim_net_create(struct sim *sim, struct sim_net **ret_net);
void sim_net_destroy(struct sim_net *sn);
int net_open_sim(struct sim_net *sn, uint32_t node, struct net **ret_net);

/* One direction between two nodes. */
struct sim_link {
	uint64_t delay_min_ns;
	uint64_t delay_max_ns;
	uint64_t bytes_per_us; /* 0 = infinitely fast */
	double loss;           /* chance that a message vanishes */
	double dup;            /* … arrives twice */
	double reorder;        /* … may be overtaken by later ones */
	uint64_t reorder_ns;   /* and is late by at most this */
	bool cut;              /* nothing passes */
	uint32_t max_bytes;    /* larger messages vanish, and larger transfers wait; 0 = no limit */
	double flip;           /* chance that one bit of a message or transfer arrives wrong */
};
extern const struct sim_link sim_link_default;

/* Set one direction; SIM_NODE_ANY as both ends sets the default of all links not set by themselves.
 */
int sim_net_set_link(struct sim_net *sn, uint32_t from, uint32_t to, const struct sim_link *link);
/* Cut or mend one direction, leaving the rest of the link as it is. */
int sim_net_cut(struct sim_net *sn, uint32_t from, uint32_t to, bool cut);
/* The same for its max_bytes. */
int sim_net_narrow(struct sim_net *sn, uint32_t from, uint32_t to, uint32_t max_bytes);
/* Is either direction between these nodes cut? */
bool sim_net_is_cut(const struct sim_net *sn, uint32_t node, uint32_t other);
/* Mend every link that is cut or narrow. Loss, delays and so on stay. */
void sim_net_heal(struct sim_net *sn);

/*
 * Node down: every endpoint open on it is dead for good; what it waits for fails, what it sends
 * vanishes, nothing reaches it. silent: others get no answer at all instead of a refusal. After up,
 * newly opened endpoints work.
 */
void sim_net_node_down(struct sim_net *sn, uint32_t node, bool silent);
void sim_net_node_up(struct sim_net *sn, uint32_t node);

/* What endpoints opened from now on do about closed registrations; until this is called the seed
 * decides for each. */
enum sim_net_kind {
	SIM_NET_REVOKES, /* fab_ep.revokes */
	SIM_NET_RESETS,  /* connections must be broken */
	SIM_NET_PINS,    /* fab_ep.pins; the latest can still be read, and give other bytes */
	SIM_NET_KIND_NR,
};
void sim_net_set_kind(struct sim_net *sn, enum sim_net_kind kind);
/* The endpoints of one node can lock memory for only nr registrations each. 0 ends that. */
void sim_net_limit_registrations(struct sim_net *sn, uint32_t node, uint32_t nr);

/* Told of every message that is sent, arrives, or gets lost; buf is a packet (net/rpc/wire.h). */
enum sim_net_event { SIM_NET_SENT, SIM_NET_ARRIVED, SIM_NET_LOST };
struct sim_net_msg {
	enum sim_net_event event;
	uint32_t from_node, to_node;
	uint32_t to_port;
	const void *buf;
	uint32_t len;
};
void sim_net_on_message(struct sim_net *sn, void (*fn)(const struct sim_net_msg *msg, void *arg),
			void *arg);
/* Asked about every message that is sent: true, and it gets lost. NULL: none. */
void sim_net_lose_if(struct sim_net *sn, bool (*fn)(const struct sim_net_msg *msg, void *arg),
		     void *arg);

struct sim_net_stats {
	uint64_t sent_nr;
	uint64_t delivered_nr;
	uint64_t lost_nr;
	uint64_t dup_nr;
	uint64_t rma_nr, rma_bytes;
	uint64_t rma_refused_nr;       /* wrong key, bounds or access, or registration closed */
	uint64_t rma_late_nr;          /* reads through a closed registration */
	uint64_t flip_nr, rma_flip_nr; /* messages, transfers with a wrong bit */
};
void sim_net_stats(const struct sim_net *sn, struct sim_net_stats *ret_stats);

#endif
