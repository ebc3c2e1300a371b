/*
 * A key is SERVICE_ID:VNI[:INDEX], as in Mercury. A 0 stands for what the launcher has given the
 * job: the adapter's entry of SLINGSHOT_SVC_IDS, and entry INDEX of SLINGSHOT_VNIS.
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
};

/* Entry idx of a list, with the rest of the list behind it; NULL if there is none. */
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
	uint32_t svc_id, vni, vni_idx;
};

static bool
fields_parse(const char *text, struct fields *f)
{
	f->vni_idx = VNI_IDX_JOB;
	if (entry_at(text, ':', 2) != NULL && !number_at(text, ':', 2, UINT16_MAX, &f->vni_idx))
		return false;
	return number_at(text, ':', 0, UINT32_MAX, &f->svc_id) &&
	       number_at(text, ':', 1, UINT16_MAX, &f->vni) && entry_at(text, ':', 3) == NULL;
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

int
cxi_key_choose(const char *text, const char *adapter, struct cxi_key *key)
{
	const char *vnis = getenv("SLINGSHOT_VNIS");
	struct fields f = {.vni_idx = VNI_IDX_STORAGE};

	if (text == NULL && entry_at(vnis, ',', f.vni_idx) == NULL)
		return -DER_NONEXIST;
	if (text != NULL && !fields_parse(text, &f)) {
		log_err("the authorization key of provider cxi must be SERVICE_ID:VNI[:INDEX]");
		return -DER_INVAL;
	}
	if (f.svc_id == 0 && !job_service(adapter, &f.svc_id)) {
		log_err("SLINGSHOT_DEVICES and SLINGSHOT_SVC_IDS name no service for adapter %s; "
			"run in a job, or put the service's id in the authorization key",
			adapter);
		return -DER_INVAL;
	}
	if (f.vni == 0 && !number_at(vnis, ',', f.vni_idx, UINT16_MAX, &f.vni)) {
		log_err("SLINGSHOT_VNIS has no VNI at index %u; run in a job, or put the VNI or "
			"another index in the authorization key",
			f.vni_idx);
		return -DER_INVAL;
	}
	memset(key, 0, sizeof(*key)); /* the provider compares its padding too */
	key->svc_id = f.svc_id;
	key->vni = (uint16_t)f.vni;
	return 0;
}
