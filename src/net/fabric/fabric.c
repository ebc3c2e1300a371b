/* What is common to all networks, and which one a configuration means. */
#define LOG_FACILITY "net"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>

#include "base/log.h"
#include "net/fabric/fabric.h"
#include "net/fabric/fabric_internal.h"
#include "net/rpc/net_join.h"
#include "net/rpc/rpc.h"

enum { ENDPOINT_LOCK_BYTES = 1 << 20 }; /* for the least buffers, and a share of the transfers */

/* The names under which the sites' files ask for plain TCP. */
static bool
is_tcp(const char *name)
{
	static const char *const names[] = {"tcp", "tcp;ofi_rxm", "sockets"};
	size_t i;

	for (i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return false;
}

static const char *
provider_name(const char *provider)
{
	if (provider == NULL)
		return "tcp";
	return strncmp(provider, "ofi+", 4) == 0 ? provider + 4 : provider;
}

int
net_open_fabric(const struct net_conf *conf, struct net **ret_net)
{
	const char *name = provider_name(conf->provider);

	if (strcmp(name, "verbs") == 0 || strcmp(name, "verbs;ofi_rxm") == 0) {
		int rc = net_open_verbs(conf, name, ret_net);

		if (rc != -DER_NOTSUPPORTED)
			return rc;
	}
	return is_tcp(name) ? net_open_tcp(conf, ret_net) : net_open_ofi(conf, name, ret_net);
}

void
net_close(struct net *net)
{
	if (net != NULL)
		net->ops->close(net);
}

void
net_join(struct net *net, struct net *first)
{
	if (net->ops == first->ops) /* one of two adapters may need libfabric */
		net->first = first;
}

uint32_t
net_endpoints_max(const struct net *net)
{
	struct rlimit limit;

	if (is_tcp(net->provider) || getrlimit(RLIMIT_MEMLOCK, &limit) != 0)
		return UINT32_MAX;
	return MIN(limit.rlim_max / ENDPOINT_LOCK_BYTES, UINT32_MAX);
}

void
net_set_key(struct net *net, const struct mac_key *key)
{
	net->has_key = key != NULL;
	net->key = key != NULL ? *key : (struct mac_key){0};
}

bool
net_provider_encrypts(const char *provider)
{
	return is_tcp(provider_name(provider));
}

int
net_encrypt(struct net *net)
{
	if (net->ops->encrypt != NULL)
		return net->ops->encrypt(net);
	log_err("an encrypted fabric needs the provider ofi+tcp; ofi+%s cannot encrypt",
		net->provider);
	return -DER_NOTSUPPORTED;
}

bool
net_encrypts(const struct net *net)
{
	return (net->first != NULL ? net->first : net)->encrypts;
}

void
net_set_client_key(struct net *net, const struct fabric_key *key)
{
	if (net->ops->set_client_key != NULL)
		net->ops->set_client_key(net, key);
}

const char *
net_provider(const struct net *net)
{
	return net->provider;
}

uint32_t
net_conn_max_from_env(void)
{
	const char *text = getenv("D_CONNECTIONS_MAX");
	unsigned long value;
	char *end;

	if (text == NULL)
		return NET_CONN_AUTO;
	value = strtoul(text, &end, 10);
	if (end != text && *end == '\0' && value <= UINT32_MAX)
		return (uint32_t)value;
	log_err("D_CONNECTIONS_MAX: '%s' is not a number of connections; the default is used",
		text);
	return NET_CONN_AUTO;
}

void
net_connections(const struct net *net, uint64_t *ret_open_nr, uint64_t *ret_made_nr)
{
	*ret_open_nr = net->conn_nr;
	*ret_made_nr = net->conn_made_nr;
}
