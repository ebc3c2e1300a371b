/*
 * Makes the capability of a container handle or a session. That is a signed statement of its rights
 * and its container's properties, which engines can check without asking the service.
 */
#include <daos_errno.h>

#include "base/coding/csum.h"
#include "base/time_units.h"
#include "cluster/map/map.h"
#include "proto/security/capability.h"
#include "server/mgmt/clients/clients.h"
#include "server/mgmt/jobs/jobs.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/records/limits.h"

void
capability_conf(const struct st_cont *cont, struct capability *cap)
{
	const struct blob *props = &cont->props;

	cap->csum_type = (uint32_t)prop_num(props, DAOS_PROP_CO_CSUM, 0);
	cap->csum_chunk = csum_chunk_bytes(prop_num(props, DAOS_PROP_CO_CSUM_CHUNK_SIZE, 0));
	cap->rank_level = prop_num(props, DAOS_PROP_CO_REDUN_LVL, 0) == DAOS_PROP_CO_REDUN_RANK;
	cap->placement_2 = prop_num(props, DAOS_PROP_CO_OBJ_VERSION, 1) >= PLACE_2_OBJ_VERSION;
	cap->ec_cell = (uint32_t)prop_num(props, DAOS_PROP_CO_EC_CELL_SZ, 0);
	cap->rd_fac_max = cont_rd_fac(cont);
}

/* Return the bits of a capability that identify its user and job. All handles that have lost their
 * pool handle count as one user. */
static uint64_t
user_bits(struct mgmt *mgmt, const struct st_handle *h)
{
	while (h->up != NULL)
		h = h->up;
	if (h->user != NULL && strcmp(h->user, "root@") == 0)
		return ms_names_note(mgmt, h) | CAP_CALLERS;
	return ms_names_note(mgmt, h);
}

static uint64_t
atime_bit(const struct st_handle *h)
{
	bool has_atimes =
	    prop_num(&h->cont->props, DAOS_PROP_CO_LAYOUT_TYPE, 0) == DAOS_PROP_CO_LAYOUT_POSIX;

	return (h->rights & (has_atimes ? CAP_READ | CAP_WRITE : CAP_WRITE)) != 0 ? CAP_ATIME : 0;
}

int
ms_capability(struct mgmt *mgmt, struct arena *a, const struct st_handle *h,
	      ProtobufCBinaryData *ret)
{
	struct capability cap = {
	    .rights = (h->rights & (CAP_READ | CAP_WRITE)) | (h->is_session ? CAP_SESSION : 0) |
		      atime_bit(h) | user_bits(mgmt, h) | CAP_JOBS,
	    .expires_ms = env_real_ns(xs_env(mgmt->xs)) / MS_NS + CAP_LIFE_MS,
	    .generation = mgmt->st->sys_version,
	};
	uint8_t key[CAP_KEY_BYTES];
	int rc;

	_Static_assert(CAP_READ == (int)DAOS_ACL_PERM_READ && CAP_WRITE == (int)DAOS_ACL_PERM_WRITE,
		       "rights of handles and capabilities are the same bits");
	capability_conf(h->cont, &cap);
	if (prop_num(&h->cont->props, PROP_CO_USER_DIRECTORIES, 0) != 0)
		cap.rights |= CAP_USER_DIRECTORIES;
	if (cont_has_users(h->cont))
		cap.rights |= CAP_HAS_USERS;
	uuid_copy(cap.pool, h->pool->uuid);
	uuid_copy(cap.cont, h->cont->uuid);
	uuid_copy(cap.handle, h->uuid);
	ret->data = arena_alloc(a, CAP_BYTES);
	ret->len = CAP_BYTES;
	if (ret->data == NULL)
		return -DER_NOMEM;
	rc = cap_key_derive(rpc_ep_key(mgmt->conf.ep), mgmt->st->cap_key, key);
	return rc != 0 ? rc : cap_encode(&cap, key, ret->data);
}
