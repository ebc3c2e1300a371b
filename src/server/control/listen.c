/*
 * Opens the listening sockets of daos_server's management API, and checks the engines' network
 * settings before they start (listen.h).
 */
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include <daos_errno.h>

#include "base/err.h"
#include "net/rpc/rpc.h"
#include "runtime/xs.h"
#include "server/control/listen.h"
#include "server/topo/subnet.h"

static bool
names_loopback(const char *host)
{
	char name[HOST_NAME_LEN];
	uint16_t port;

	return host_split(host, name, &port) &&
	       (strcasecmp(name, "localhost") == 0 || strncmp(name, "127.", 4) == 0 ||
		strcmp(name, "::1") == 0);
}

/* Choose the interface for the API, or return NULL for loopback only. Unless one is configured, it
 * is the one that leads to a server in mgmt_svc_replicas. This server's own entry is tried first,
 * because the other servers call it by that name. */
static const char *
interface_choose(struct server_conf *conf)
{
	char name[HOST_NAME_LEN], iface[IF_NAMESIZE];
	uint16_t port;

	if (conf->control_iface != NULL)
		return conf->control_iface;
	for (int own = 1; conf->transport_config != NULL && own >= 0; own--)
		for (unsigned i = 0; i < conf->mgmt_svc_replicas_count; i++)
			if (host_split(conf->mgmt_svc_replicas[i], name, &port) &&
			    (!own || host_is_local(name)) && host_interface_toward(name, iface))
				return conf_printf(conf->file, "%s", iface);
	if (conf->mgmt_svc_replicas_count > 0 && !names_loopback(conf->mgmt_svc_replicas[0]))
		conf_warn(
		    conf->file,
		    conf->access_points_count != 0 ? "access_points" : "mgmt_svc_replicas",
		    "other machines cannot reach this server, which listens on loopback only; "
		    "name an interface in 'control_iface'");
	return NULL;
}

int
listen_for_api(struct server_conf *conf, struct listeners *ret, char err[CONF_ERR_LEN])
{
	struct listeners_conf where = {
	    .file = conf->file,
	    .iface_key = "control_iface",
	    .iface = interface_choose(conf),
	    .port_key = "port",
	    .port = *conf->port,
	};

	conf->api_iface = where.iface;
	return listeners_open(&where, ret, err);
}

struct trial {
	struct rpc_ep_conf ep; /* after a failure, ep.port is the port that failed */
	uint32_t nr;
};

static int co_fn
ports_try(void *arg)
{
	struct trial *t = arg;

	for (uint32_t i = 0; i < t->nr; i++, t->ep.port++) {
		struct rpc_ep *ep;
		int rc = rpc_ep_open(&t->ep, &ep);

		if (rc != 0)
			return rc;
		rpc_ep_close(ep);
	}
	return 0;
}

static int
net_refused(const struct server_conf *conf, uint32_t idx, char err[CONF_ERR_LEN])
{
	const struct conf_engine *e = &conf->engines[idx];
	char key[64];

	snprintf(key, sizeof(key), "engines[%u].fabric_iface", idx);
	if (e->fabric_iface != NULL &&
	    listeners_check_interface(conf->file, key, e->fabric_iface, err) != 0)
		return -DER_INVAL;
	snprintf(key, sizeof(key), "engines[%u].provider", idx);
	return conf_bad(
	    err, conf->file, e->provider == conf->provider ? "provider" : key,
	    "'%.64s' is not available on interface '%.32s'; ofi+tcp works on any that is "
	    "up, and 'daos_server network scan' lists the others",
	    e->provider != NULL ? e->provider : "ofi+tcp",
	    e->fabric_iface != NULL ? e->fabric_iface : "(default)");
}

int
listen_try_engine(const struct server_conf *conf, uint32_t idx, char err[CONF_ERR_LEN])
{
	const struct conf_engine *e = &conf->engines[idx];
	struct net_conf nc = server_conf_net(e);
	struct trial t = {.ep = {.port = *e->fabric_iface_port, .accept_calls = true},
			  .nr = *e->targets + 1};
	struct env env;
	char key[64];
	int rc;

	if (net_open_fabric(&nc, &t.ep.net) != 0)
		return net_refused(conf, idx, err);
	env_init_real(&env);
	rc = xs_create(&(struct xs_conf){.name = "trial", .env = &env, .cpu = -1}, &t.ep.xs);
	if (rc == 0) {
		rc = xs_call(t.ep.xs, ports_try, &t);
		xs_destroy(t.ep.xs);
	}
	net_close(t.ep.net);
	if (rc == 0)
		return 0;
	snprintf(key, sizeof(key), "engines[%u].fabric_iface", idx);
	if (rc == -DER_NOMEM) {
		conf_bad(
		    err, conf->file, key,
		    "the engine may not lock enough memory or open enough files for its "
		    "network; raise the limits with 'ulimit -l unlimited -n hard', as the systemd "
		    "unit does");
		return rc;
	}
	snprintf(key, sizeof(key), "engines[%u].fabric_iface_port", idx);
	conf_bad(err, conf->file, key, "cannot listen on port %u: %s; the engine needs %u to %u",
		 t.ep.port, rc == -DER_BUSY ? "it is in use" : err_text(rc), *e->fabric_iface_port,
		 *e->fabric_iface_port + *e->targets);
	return rc;
}

void
listen_check_subnets(const struct server_conf *conf)
{
	char advice[SUBNET_ADVICE_LEN], key[64];

	for (unsigned i = 0; i < conf->engines_count; i++) {
		const char *interface = conf->engines[i].fabric_iface;

		snprintf(key, sizeof(key), "engines[%u].fabric_iface", i);
		if (interface != NULL && subnet_is_misconfigured(interface, advice))
			conf_warn(conf->file, key, "%s", advice);
	}
}
