/*
 * Chooses the authorization keys of a Slingshot network (cxi_key.h). A key is
 * SERVICE_ID:VNI[:INDEX], as in Mercury. A 0 stands for what the launcher has given the job: the
 * adapter's entry of SLINGSHOT_SVC_IDS, and entry INDEX of SLINGSHOT_VNIS. After a VNI other than
 * 0, a third number that is not smaller ends a range of VNIs.
 */
#define LOG_FACILITY "net"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/log.h"
#include "net/fabric/cxi_key.h"
#include "net/rpc/rpc.h"

enum {
	VNI_IDX_JOB = 1,     /* Mercury's default */
	VNI_IDX_STORAGE = 2, /* what DAOS takes without a key */
	VNI_NR_MAX = 32768,  /* of one endpoint */
};

/* Return entry idx of a list, followed by the rest of the list. NULL: there is no such entry. */
static const char *
entry_at(const char *list, char separator, uint32_t idx)
{
	for (; list != NULL && idx > 0; idx--) {
		list = strchr(list, separator);
		if (list != NULL)
			list++;
	}
	return list;
}

static bool
number_at(const char *list, char separator, uint32_t idx, uint32_t max, uint32_t *ret_number)
{
	const char *entry = entry_at(list, separator, idx);
	unsigned long long number;
	char *end;

	if (entry == NULL || !isdigit((unsigned char)*entry))
		return false;
	number = strtoull(entry, &end, 10);
	if (number > max || (*end != separator && *end != '\0'))
		return false;
	*ret_number = (uint32_t)number;
	return true;
}

struct fields {
	uint32_t svc_id, vni, vni_idx, vni_nr;
};

static bool
fields_parse(const char *text, struct fields *f)
{
	const bool has_third = entry_at(text, ':', 2) != NULL;
	uint32_t third = VNI_IDX_JOB;

	if (!number_at(text, ':', 0, UINT32_MAX, &f->svc_id) ||
	    !number_at(text, ':', 1, UINT16_MAX, &f->vni) ||
	    (has_third && !number_at(text, ':', 2, UINT16_MAX, &third)) ||
	    entry_at(text, ':', 3) != NULL)
		return false;
	f->vni_idx = third;
	f->vni_nr = f->vni != 0 && third >= f->vni ? third - f->vni + 1 : 1;
	return f->vni_nr <= VNI_NR_MAX;
}

int
net_auth_key_check(const char *provider, const char *text)
{
	if (provider == NULL || (strcmp(provider, "cxi") != 0 && strcmp(provider, "ofi+cxi") != 0))
		return -DER_NOTAPPLICABLE;
	return fields_parse(text, &(struct fields){0}) ? 0 : -DER_INVAL;
}

static bool
job_service(const char *adapter, uint32_t *ret_id)
{
	const char *adapters = getenv("SLINGSHOT_DEVICES"), *entry;
	size_t len = strlen(adapter);

	for (uint32_t i = 0; (entry = entry_at(adapters, ',', i)) != NULL; i++)
		if (strcspn(entry, ",") == len && strncmp(entry, adapter, len) == 0)
			return number_at(getenv("SLINGSHOT_SVC_IDS"), ',', i, UINT32_MAX, ret_id);
	return false;
}

/* Prefer a VNI of the job that the servers accept. Launchers list the one for storage last. */
static void
job_key_prefer(const char *adapter, struct fields *f)
{
	const struct fields servers = *f;
	uint32_t vni;

	for (uint32_t i = 0; number_at(getenv("SLINGSHOT_VNIS"), ',', i, UINT16_MAX, &vni); i++)
		if (vni >= servers.vni && vni - servers.vni < servers.vni_nr &&
		    job_service(adapter, &f->svc_id))
			f->vni = vni;
	f->vni_nr = 1;
}

/* Choose the key of a process that was given none. Returns false if the provider is to choose
 * one. */
static bool
fields_default(const char *servers_key, const char *adapter, struct fields *f)
{
	if (fields_parse(servers_key, f) && f->vni != 0) {
		job_key_prefer(adapter, f);
		return f->svc_id != 0 || job_service(adapter, &f->svc_id);
	}
	*f = (struct fields){.vni_idx = VNI_IDX_STORAGE, .vni_nr = 1};
	return entry_at(getenv("SLINGSHOT_VNIS"), ',', f->vni_idx) != NULL;
}

int
cxi_keys_choose(const struct net_conf *conf, const char *adapter, struct cxi_keys *keys)
{
	struct fields f;

	memset(keys, 0, sizeof(*keys)); /* the provider compares a key's padding too */
	if (conf->auth_key == NULL && !fields_default(conf->servers_key, adapter, &f))
		return 0;
	if (conf->auth_key != NULL && !fields_parse(conf->auth_key, &f)) {
		log_err("the authorization key of provider cxi must be SERVICE_ID:VNI, "
			"SERVICE_ID:FIRST_VNI:LAST_VNI or SERVICE_ID:0:INDEX");
		return -DER_INVAL;
	}
	if (f.vni_nr > 1 && !conf->engine)
		job_key_prefer(adapter, &f);
	if (f.svc_id == 0 && !job_service(adapter, &f.svc_id)) {
		log_err("SLINGSHOT_DEVICES and SLINGSHOT_SVC_IDS name no service for adapter %s; "
			"run in a job, or put the service's id in the authorization key",
			adapter);
		return -DER_INVAL;
	}
	if (f.vni == 0 &&
	    !number_at(getenv("SLINGSHOT_VNIS"), ',', f.vni_idx, UINT16_MAX, &f.vni)) {
		log_err("SLINGSHOT_VNIS has no VNI at index %u; run in a job, or put the VNI or "
			"another index in the authorization key",
			f.vni_idx);
		return -DER_INVAL;
	}
	keys->first.svc_id = f.svc_id;
	keys->first.vni = (uint16_t)f.vni;
	keys->nr = f.vni_nr;
	return 0;
}
