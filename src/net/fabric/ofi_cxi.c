/*
 * What the provider of Slingshot needs, by fi_cxi(7). test_cxi.c checks it against a stand-in.
 *
 * The provider's defaults suit MPI: a closed registration stays open to peers, and its key is soon
 * used again. A late transfer could then overwrite a program's memory. The provider reads its
 * environment once, perhaps in MPI_Init(), so each of our domains gets its settings by
 * fi_control(). That also leaves the domains of MPI as they are.
 */
#define LOG_FACILITY "net"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <rdma/fi_domain.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/mem.h"
#include "net/fabric/cxi_key.h"
#include "net/fabric/ofi_internal.h"

/* The commands of <rdma/fi_cxi_ext.h>, which only a libfabric with that provider installs. */
enum {
	CXI_COMMANDS = -(0xccc << 16),
	CXI_SET_MR_MATCH_EVENTS = CXI_COMMANDS + 3,
	CXI_SET_OPTIMIZED_MRS = CXI_COMMANDS + 5,
	CXI_SET_PROV_KEY_CACHE = CXI_COMMANDS + 7,
	CXI_SET_RX_MATCH_MODE = CXI_COMMANDS + 10,
};

enum { RX_NR_CLIENT = 64, RX_NR_MAX = 4096 };

static const struct protection {
	const char *variable;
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
	const char *given = getenv(p->variable), *wanted = p->value ? "1" : "0";
	bool value = p->value;
	int rc;

	if ((net->info->domain_attr->mr_mode & p->mr_mode) != p->mr_mode)
		return 0;
	rc = fi_control(&domain->fid, p->command, &value);
	if (rc == 0 || (given != NULL && strcmp(given, wanted) == 0))
		return 0;
	log_err("provider cxi refuses a setting that protects memory (%s); upgrade libfabric, or "
		"start the program with %s=%s",
		net->lib.strerror(-rc), p->variable, wanted);
	return -DER_NOTSUPPORTED;
}

int
ofi_cxi_domain_set(const struct ofi_net *net, struct fid_domain *domain)
{
	char *mode = getenv("FI_CXI_RX_MATCH_MODE");
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < countof(protections); i++)
		rc = protect(net, domain, &protections[i]);
	/* Up to libfabric 2.3 only the variable counts. */
	if (rc == 0 && mode != NULL)
		(void)fi_control(&domain->fid, CXI_SET_RX_MATCH_MODE, mode);
	return rc;
}

/* A message that finds no buffer takes room on the adapter, so a server fills its receive queue. */
uint32_t
ofi_cxi_rx_nr(const struct fi_info *info, bool serves)
{
	return (uint32_t)MIN(info->rx_attr->size, (size_t)(serves ? RX_NR_MAX : RX_NR_CLIENT));
}

/* Endpoints inherit the key of their domain. */
int
ofi_cxi_key_set(struct fi_info *info, const char *text)
{
	struct cxi_key key;
	int rc = cxi_key_choose(text, info->domain_attr->name, &key);

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	free(info->domain_attr->auth_key);
	free(info->ep_attr->auth_key);
	info->ep_attr->auth_key = NULL;
	info->ep_attr->auth_key_size = 0;
	info->domain_attr->auth_key = mem_dup(&key, sizeof(key));
	info->domain_attr->auth_key_size = sizeof(key);
	return info->domain_attr->auth_key != NULL ? 0 : -DER_NOMEM;
}
