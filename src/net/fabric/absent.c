/*
 * Stands in for the fabrics that this build has left out. Opening one fails with an error that
 * names the build option.
 */
#define LOG_FACILITY "net"

#include <daos_errno.h>

#include "base/log.h"
#include "net/fabric/fabric_internal.h"
#include "net/fabrics_built.h"

static __attribute__((unused)) int
refuse(const char *provider, const char *option)
{
	log_err("provider ofi+%s: this installation was built without %s; build it with "
		"-D%s=enabled, or configure the servers with ofi+tcp",
		provider, option, option);
	return -DER_NOSYS;
}

#if !HAVE_LIBFABRIC
int
net_open_ofi(const struct net_conf *conf, const char *provider, struct net **ret_net)
{
	return refuse(provider, "libfabric");
}
#endif

/* libfabric's verbs provider is no substitute: its protocol is not that of fabric/verbs. */
#if !HAVE_VERBS
int
net_open_verbs(const struct net_conf *conf, const char *provider, struct net **ret_net)
{
	return refuse(provider, "verbs");
}
#endif
