/*
 * Runs the node's lease (lease.c) in daos_agent, and gives it the real network and the real handles
 * (holds.c). The lease has a thread of its own, so that the agent's socket and the renewals do not
 * wait for each other. inotify tells when a file of the holds is made or closed. The network is
 * opened when the first handle appears.
 */
#define LOG_FACILITY "agent"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "client/core/ms_endpoint.h"
#include "net/fabric/carrier.h"
#include "net/fabric/ip.h"
#include "net/rpc/rpc_silence.h"
#include "proto/mgmt.pb-c.h"
#include "server/agent/agent_internal.h"
#include "server/agent/lease.h"

enum {
	/* The holds are looked at this long after an event, so that the processes of a job share
	 * one look. */
	POLL_AFTER_MS = 200,
	POLL_EVERY_MS = 500, /* without inotify */
	/* At the end, the agent waits this long to tell the service of processes that have just
	 * ended. */
	STOP_MS = 1500,
	STACK_BYTES = 1 << 20, /* libcurl runs in a coroutine */
};

struct keeper {
	struct attach *attach;
	struct holds *holds;
	char machine[256];
	struct env env;
	struct xs *xs;
	struct xs_source events; /* fd -1: no inotify */
	struct xs_timer look;
	struct lease *lease;
	struct net *net;
	struct rpc_ep *ep;
	struct ms_conn *conn;
	struct nics *nics;
	char interface[IF_NAMESIZE]; /* the interface of net; empty: the agent never changes it */
	char provider[RPC_URI_MAX], toward[RPC_URI_MAX], servers_key[RPC_URI_MAX];
};

/* --- for the lease --- */

/* Use this key from now on. A renewed certificate brings another key. An endpoint keeps the key
 * that it was opened with, so it is closed then. */
static void co_fn
key_use(struct keeper *k, const struct mac_key *key)
{
	const struct mac_key *old = k->ep != NULL ? rpc_ep_key(k->ep) : NULL;

	net_set_key(k->net, key->expires_s != 0 ? key : NULL);
	if (old == NULL || memcmp(old->bytes, key->bytes, MAC_KEY_BYTES) == 0)
		return;
	ms_conn_destroy(k->conn);
	k->conn = NULL;
	rpc_ep_close(k->ep);
	k->ep = NULL;
}

static int co_fn
network_open(struct keeper *k, const Mgmt__AttachInfoRep *info, const struct mac_key *key)
{
	struct net_conf conf = {
	    .interface = getenv("D_INTERFACE"),
	    .domain = getenv("D_DOMAIN"),
	    .auth_key = getenv("D_PROVIDER_AUTH_KEY"),
	    .servers_key = info->fabric_auth_key,
	    .provider = info->provider[0] != '\0' ? info->provider : NULL,
	    .toward = info->ranks[0]->uri,
	};
	int rc = 0;

	snprintf(k->provider, sizeof(k->provider), "%s", info->provider);
	snprintf(k->servers_key, sizeof(k->servers_key), "%s", conf.servers_key);
	snprintf(k->toward, sizeof(k->toward), "%s", conf.toward);
	if (k->net == NULL && k->nics != NULL && conf.interface == NULL && conf.domain == NULL)
		(void)ip_choose(NULL, conf.toward, &(union ip_addr){0}, k->interface);
	if (k->net == NULL)
		rc = net_open_fabric(&conf, &k->net);
	if (rc == 0 && info->encrypt_fabric)
		rc = net_encrypt(k->net);
	if (rc == 0)
		key_use(k, key);
	if (rc == 0 && k->ep == NULL)
		rc = rpc_ep_open(&(struct rpc_ep_conf){.xs = k->xs, .net = k->net}, &k->ep);
	if (rc != 0)
		log_every(60000, LOG_LVL_ERR,
			  "cannot open the network (provider %s): " ERR_F "; the handles of this "
			  "node will expire. Set D_INTERFACE for daos_agent as for its clients",
			  info->provider, ERR_P(rc));
	return rc;
}

/* Open a network on another interface, and use it in place of the present one. A failure changes
 * nothing. */
static void co_fn
network_move(struct keeper *k, const struct nic *nic)
{
	const struct net_conf conf = {.interface = nic->interface,
				      .domain = nic->domain,
				      .auth_key = getenv("D_PROVIDER_AUTH_KEY"),
				      .servers_key = k->servers_key,
				      .provider = k->provider[0] != '\0' ? k->provider : NULL,
				      .toward = k->toward};
	struct rpc_ep *ep;
	struct net *net;

	if (net_open_fabric(&conf, &net) != 0)
		return;
	net_set_key(net, rpc_ep_key(k->ep));
	if ((net_encrypts(k->net) && net_encrypt(net) != 0) ||
	    rpc_ep_open(&(struct rpc_ep_conf){.xs = k->xs, .net = net}, &ep) != 0) {
		net_close(net);
		return;
	}
	log_every(60000, LOG_LVL_WARN,
		  "interface %s reaches no server, so the lease is now renewed over %s",
		  k->interface, nic->interface);
	rpc_ep_close(k->ep);
	net_close(k->net);
	k->ep = ep;
	k->net = net;
	memcpy(k->interface, nic->interface, IF_NAMESIZE);
}

/* Return the endpoint for the lease's next call. If its interface is down or gets no answers, move
 * to the next one. Mounts go on over the node's other interfaces, and their locks need the lease.
 * The lease makes one call at a time, so the endpoint is idle here. */
static struct rpc_ep *co_fn
ep_choose(void *arg, const char *uri)
{
	struct keeper *k = arg;
	struct nic nics[NICS_MAX];
	uint32_t nr, next = 0;

	if (k->interface[0] == '\0' || (net_link_is_up(k->interface) && !rpc_ep_is_silent(k->ep)))
		return k->ep;
	nr = nics_list(k->nics, k->toward, getpid(), nics);
	for (uint32_t i = 0; i < nr; i++)
		if (strcmp(nics[i].interface, k->interface) == 0)
			next = (i + 1) % nr;
	if (nr > 0 && strcmp(nics[next].interface, k->interface) != 0 &&
	    net_link_is_up(nics[next].interface))
		network_move(k, &nics[next]);
	return k->ep;
}

/* Give the connection the system's present tag, which changes if the servers have been formatted
 * again. */
static void
system_follow(struct ms_conn *conn, void *arg)
{
	const struct keeper *k = arg;

	ms_conn_set_system(conn, attach_system_tag(k->attach));
}

/* Create the connection to the management service. Its list of addresses has the replicas first.
 * Any other rank can say where they are. */
static int
conn_make(struct keeper *k, const Mgmt__AttachInfoRep *info)
{
	const char *uris[MS_URI_MAX];
	uint32_t nr = 0;
	int rc;

	for (size_t j = 0; j < info->n_replica_ranks; j++)
		for (size_t i = 0; i < info->n_ranks && nr < MS_URI_MAX; i++)
			if (info->ranks[i]->rank == info->replica_ranks[j])
				uris[nr++] = info->ranks[i]->uri;
	for (size_t i = 0; i < info->n_ranks && nr < MS_URI_MAX; i++)
		uris[nr++] = info->ranks[i]->uri;
	ms_conn_destroy(k->conn);
	k->conn = NULL;
	rc = ms_conn_create(k->ep, uris, nr, &k->conn);
	if (rc != 0)
		return rc;
	ms_conn_endpoint_from(k->conn, ep_choose, k);
	ms_conn_on_lost(k->conn, system_follow, k);
	system_follow(k->conn, k);
	return 0;
}

static int
keeper_connect(void *arg, struct ms_conn **ret_conn)
{
	struct keeper *k = arg;
	CLEANUP(freep)
	uint8_t *buf = NULL;
	Mgmt__AttachInfoRep *info;
	char err[HTTP_ERR_LEN];
	size_t len = 0;
	struct mac_key key;
	int rc;

	if (k->conn != NULL) /* a call over the last connection has failed */
		attach_doubt(k->attach);
	rc = attach_get(k->attach, &buf, &len, err);
	if (rc == 0)
		rc = attach_key(k->attach, &key, err);
	if (rc != 0) { /* the engines may be there without the access points */
		*ret_conn = k->conn;
		return k->conn != NULL ? 0 : rc;
	}
	info = mgmt__attach_info_rep__unpack(NULL, len, buf);
	if (info == NULL)
		return -DER_NOMEM;
	rc = info->n_ranks > 0 ? network_open(k, info, &key) : -DER_NO_SERVICE;
	if (rc == 0)
		rc = conn_make(k, info);
	if (rc == 0)
		*ret_conn = k->conn;
	mgmt__attach_info_rep__free_unpacked(info, NULL);
	return rc;
}

static int
keeper_list(void *arg, uuid_t **ret_handles, uint32_t *ret_nr)
{
	const struct keeper *k = arg;

	return holds_list(k->holds, ret_handles, ret_nr);
}

static size_t
keeper_report(void *arg, uint8_t *report)
{
	const struct keeper *k = arg;

	return holds_report(k->holds, report);
}

static void
keeper_doubt(void *arg, const uuid_t handle)
{
	const struct keeper *k = arg;

	holds_doubt(k->holds, handle);
}

static const struct lease_ops keeper_ops = {
    .connect = keeper_connect, .list = keeper_list, .doubt = keeper_doubt, .report = keeper_report};

/* --- noticing changes --- */

static void
poll_after(struct keeper *k, uint32_t ms)
{
	if (k->look.heap_idx == 0)
		xs_timer_arm(k->xs, &k->look, xs_now_ns(k->xs) + ms * MS_NS);
}

static void
look(struct xs_timer *timer)
{
	struct keeper *k = timer->arg;

	if (holds_changed(k->holds))
		lease_kick(k->lease);
	if (k->events.fd < 0)
		poll_after(k, POLL_EVERY_MS);
}

static uint32_t
events_poll(struct xs_source *src)
{
	char buf[4096];

	if (read(src->fd, buf, sizeof(buf)) <= 0)
		return 0;
	poll_after(src->arg, POLL_AFTER_MS);
	return 1;
}

static void
events_open(struct keeper *k)
{
	k->events = (struct xs_source){
	    .fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC), .poll = events_poll, .arg = k};
	if (k->events.fd < 0 ||
	    inotify_add_watch(k->events.fd, holds_dir(k->holds), IN_CREATE | IN_CLOSE_NOWRITE) <
		0 ||
	    xs_source_add(k->xs, &k->events) != 0) {
		log_note("cannot use inotify (%s): looking at the handles every %d ms",
			 strerror(errno), POLL_EVERY_MS);
		close_fdp(&k->events.fd);
	}
}

/* --- life --- */

static int co_fn
begin(void *arg)
{
	struct keeper *k = arg;
	struct lease_conf conf = {.xs = k->xs, .machine = k->machine, .ops = &keeper_ops, .arg = k};
	int rc;

	uuid_copy(conf.node, holds_node(k->holds));
	rc = lease_start(&conf, &k->lease);
	if (rc != 0)
		return rc;
	events_open(k);
	xs_timer_init(&k->look, look, k);
	poll_after(k, 0); /* look at the holds that the last agent has left */
	return 0;
}

static int co_fn
end(void *arg)
{
	struct keeper *k = arg;

	xs_timer_cancel(&k->look);
	if (k->events.fd >= 0)
		xs_source_del(k->xs, &k->events);
	close_fdp(&k->events.fd);
	if (holds_changed(k->holds))
		lease_kick(k->lease);
	lease_stop(k->lease, STOP_MS);
	ms_conn_destroy(k->conn);
	if (k->ep != NULL)
		rpc_ep_close(k->ep);
	return 0;
}

static void
keeper_free(struct keeper *k)
{
	xs_destroy(k->xs);
	if (k->net != NULL)
		net_close(k->net);
	nics_destroy(k->nics);
	free(k);
}

int
keeper_start(const struct agent_conf *agent_conf, struct attach *attach, struct holds *holds,
	     struct keeper **ret_keeper)
{
	struct keeper *k = mem_new(struct keeper);
	struct xs_conf conf = {.name = "lease", .stack_bytes = STACK_BYTES, .cpu = -1};
	int rc;

	if (k == NULL)
		return -DER_NOMEM;
	k->attach = attach;
	k->holds = holds;
	k->nics = nics_create(agent_conf);
	gethostname(k->machine, sizeof(k->machine) - 1);
	env_init_real(&k->env);
	conf.env = &k->env;
	rc = xs_create(&conf, &k->xs);
	if (rc == 0)
		rc = xs_thread_start(k->xs);
	if (rc != 0) {
		keeper_free(k);
		return rc;
	}
	rc = xs_call(k->xs, begin, k);
	if (rc != 0) {
		keeper_stop(k);
		return rc;
	}
	*ret_keeper = k;
	return 0;
}

void
keeper_stop(struct keeper *k)
{
	if (k == NULL)
		return;
	if (k->lease != NULL)
		xs_call(k->xs, end, k);
	xs_stop(k->xs);
	xs_thread_join(k->xs);
	keeper_free(k);
}
