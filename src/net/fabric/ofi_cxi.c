/*
 * Sets up libfabric's provider cxi, for Slingshot networks, as fi_cxi(7) describes it. test_cxi.c
 * checks it against a stand-in.
 *
 * The provider's defaults suit MPI: a closed registration stays open to peers, and its key is soon
 * used again. A late transfer could then overwrite a program's memory. The provider reads its
 * environment once, perhaps in MPI_Init(), so each of our domains gets its settings by
 * fi_control(). That also leaves the domains of MPI as they are.
 *
 * In the default protocol, a long message stays with its sender until the receiver has matched it.
 * Such a send cannot be cancelled, and an endpoint has only 256 of them, so dead clients would stop
 * an engine. All endpoints therefore use the receiver-not-ready protocol (RNR): a message that
 * finds no buffer is repeated for half a second, and then fails.
 */
#define LOG_FACILITY "net"

#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <rdma/fi_domain.h>
#include <rdma/fi_errno.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/mem.h"
#include "net/fabric/ofi_internal.h"
#include "net/fabric/ofi_newer.h"
#include "net/rpc/rpc.h"

/* The commands of <rdma/fi_cxi_ext.h>, which only a libfabric with that provider installs. */
enum {
	CXI_COMMANDS = -(0xccc << 16),
	CXI_SET_MR_MATCH_EVENTS = CXI_COMMANDS + 3,
	CXI_SET_OPTIMIZED_MRS = CXI_COMMANDS + 5,
	CXI_SET_PROV_KEY_CACHE = CXI_COMMANDS + 7,
};

enum { RX_NR_CLIENT = 64, RX_NR_MAX = 4096 };
enum { PROVIDER_ADDRESS_BYTES = 8, ADDRESS_BYTES = PROVIDER_ADDRESS_BYTES + 2 };

static const struct protection {
	const char *name;
	int command;
	bool value;
	int mr_mode; /* the setting exists only with these modes */
} protections[] = {
    {"FI_CXI_PROV_KEY_CACHE", CXI_SET_PROV_KEY_CACHE, false, FI_MR_PROV_KEY},
    {"FI_CXI_OPTIMIZED_MRS", CXI_SET_OPTIMIZED_MRS, false, FI_MR_PROV_KEY},
    {"FI_CXI_MR_MATCH_EVENTS", CXI_SET_MR_MATCH_EVENTS, true, 0},
};

static int
protect(const struct ofi_net *net, struct fid_domain *domain, const struct protection *p)
{
	bool value = p->value;
	int rc;

	if ((net->info->domain_attr->mr_mode & p->mr_mode) != p->mr_mode)
		return 0;
	rc = fi_control(&domain->fid, p->command, &value);
	if (rc == 0)
		return 0;
	log_err(
	    "provider cxi refuses the setting %s, which protects memory (%s); upgrade libfabric",
	    p->name, net->lib.strerror(-rc));
	return -DER_NOTSUPPORTED;
}

int
ofi_cxi_domain_set(const struct ofi_net *net, struct fid_domain *domain)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < countof(protections); i++)
		rc = protect(net, domain, &protections[i]);
	return rc;
}

/* A message that finds no buffer has to be sent again, so a server fills its receive queue. */
uint32_t
ofi_cxi_rx_nr(const struct fi_info *info, bool serves)
{
	return (uint32_t)MIN(info->rx_attr->size, (size_t)(serves ? RX_NR_MAX : RX_NR_CLIENT));
}

/* --- keys --- */

/* Put the CXI service into the environment variables that a job's launcher would set. A domain with
 * a range of VNIs (virtual network ids) has no key, and takes its service from those variables. */
static int
service_export(const struct cxi_key *key, const char *adapter)
{
	char service[16], vni[16];

	snprintf(service, sizeof(service), "%u", key->svc_id);
	snprintf(vni, sizeof(vni), "%u", key->vni);
	if (setenv("SLINGSHOT_DEVICES", adapter, 1) != 0 ||
	    setenv("SLINGSHOT_SVC_IDS", service, 1) != 0 || setenv("SLINGSHOT_VNIS", vni, 1) != 0)
		return -DER_NOMEM;
	return 0;
}

int
ofi_cxi_prepare(struct ofi_net *net, const struct net_conf *conf, const char *adapter)
{
	const uint32_t version = net->lib.version();
	int rc;

	/* With an earlier libfabric, a thread could fall asleep while RNR has messages to
	 * repeat. */
	if (FI_VERSION_LT(version, FI_VERSION(2, 3))) {
		log_err("provider cxi needs libfabric 2.3 or later, and this is %u.%u; put the "
			"directory of a newer one in LD_LIBRARY_PATH",
			FI_MAJOR(version), FI_MINOR(version));
		return -DER_NOTSUPPORTED;
	}
	/* A cached registration outlives the pages that an engine has given back, unless the
	 * cache's monitor sees every way of doing that. */
	if (conf->engine && setenv("FI_MR_CACHE_MONITOR", "disabled", 0) != 0)
		return -DER_NOMEM;
	rc = cxi_keys_choose(conf, adapter, &net->cxi_keys);
	if (rc == 0 && net->cxi_keys.nr > 1)
		rc = service_export(&net->cxi_keys.first, adapter);
	return rc;
}

/* Endpoints inherit the key of their domain. */
int
ofi_cxi_hints_set(const struct ofi_net *net, struct fi_info *hints)
{
	const struct cxi_keys *keys = &net->cxi_keys;
	struct fi_domain_attr *domain = hints->domain_attr;

	hints->ep_attr->protocol = OFI_PROTO_CXI_RNR;
	if (keys->nr > 1) {
		domain->auth_key_size = OFI_AV_AUTH_KEY;
		((struct ofi_domain_attr *)domain)->max_ep_auth_key = keys->nr;
	} else if (keys->nr == 1) {
		domain->auth_key = mem_dup(&keys->first, sizeof(keys->first));
		domain->auth_key_size = sizeof(keys->first);
		if (domain->auth_key == NULL)
			return -FI_ENOMEM;
	}
	return 0;
}

int
ofi_cxi_range_insert(const struct ofi_net *net, struct fid_av *av, fi_addr_t **ret_handles)
{
	const struct ofi_av_ops *ops = (const struct ofi_av_ops *)av->ops;
	const struct cxi_keys *keys = &net->cxi_keys;
	struct cxi_key key;

	if (keys->nr <= 1)
		return 0;
	*ret_handles = mem_calloc(keys->nr, sizeof(**ret_handles));
	if (*ret_handles == NULL)
		return -DER_NOMEM;
	memcpy(&key, &keys->first, sizeof(key));
	for (uint32_t i = 0; i < keys->nr; i++, key.vni++) {
		int rc = ops->insert_auth_key(av, &key, sizeof(key), &(*ret_handles)[i], 0);

		if (rc != 0) {
			log_err(
			    "CXI service %u does not allow VNI %u (%s); give it the whole range "
			    "of fabric_auth_key with cxi_service",
			    key.svc_id, key.vni, net->lib.strerror(-rc));
			return ofi_err(rc);
		}
	}
	return 0;
}

/* --- addresses --- */

void
ofi_cxi_address_complete(const struct ofi_net *net, struct ofi_address *address)
{
	const uint16_t vni = net->cxi_keys.first.vni;

	address->bytes[address->len++] = vni >> 8;
	address->bytes[address->len++] = vni & 0xff;
}

int
ofi_cxi_address_insert(const struct ofi_net *net, struct fid_av *av, const fi_addr_t *handles,
		       const struct ofi_address *address, fi_addr_t *ret_addr)
{
	const uint8_t *vni = address->bytes + PROVIDER_ADDRESS_BYTES;
	const uint32_t idx = (uint32_t)(vni[0] << 8 | vni[1]) - net->cxi_keys.first.vni;

	if (address->len != ADDRESS_BYTES || idx >= net->cxi_keys.nr)
		return -DER_INVAL;
	*ret_addr = handles[idx];
	return fi_av_insert(av, address->bytes, 1, ret_addr, OFI_AUTH_KEY, NULL) == 1 ? 0
										      : -DER_INVAL;
}
