/* The method of the management API that enables the features of this release. */
#define LOG_FACILITY "control"

#include <daos_errno.h>

#include "base/err.h"
#include "proto/feature.h"
#include "proto/opcodes.h"
#include "server/control/api/api_internal.h"

json_t *
features_json(uint64_t features)
{
	json_t *names = json_array();

	for (const struct feature *f = feature_rows; f->bit != 0; f++)
		if (f->name != NULL && (features & f->bit) != 0)
			json_array_append_new(names, json_string(f->name));
	if ((features & ~features_supported()) != 0)
		json_array_append_new(names, json_string("a later release"));
	return names;
}

static int
fail_older_leader(struct call *call, const char *what, const Mgmt__Release *release)
{
	return fail(call, -DER_BUSY,
		    "%s upgrade failed: the leader of the management service runs "
		    "release %s; install release " RELEASE_NAME
		    " on every server first ('dmg system query -v' shows them)",
		    what, release_name(release));
}

int
do_upgrade(struct call *call)
{
	Mgmt__UpgradeReq req = MGMT__UPGRADE_REQ__INIT;
	Mgmt__UpgradeRep *rep = NULL;
	const char *what;
	int rc;

	req.pool = (char *)str_of(call, "pool");
	what = req.pool[0] != '\0' ? "pool" : "system";
	rc = call_ask(call, OPC_MS_UPGRADE, &req.base, &mgmt__upgrade_rep__descriptor, &rep,
		      MS_CHANGE_MS);
	if (rc == -DER_NOTSUPPORTED)
		return fail_older_leader(call, what, NULL);
	if (rc != 0 && req.pool[0] != '\0')
		return fail_pool(call, rc, "upgrade", req.pool);
	if (rc != 0)
		return call->error[0] != '\0' ? rc : fail_der(call, rc, "system upgrade failed");
	if (rep->status != 0)
		rc = fail(call, rep->status, "%s upgrade failed: %s: %s(%d)", what, rep->reason,
			  err_name(rep->status), rep->status);
	else if ((rep->system_gained | rep->pool_gained) == 0 &&
		 (features_supported() & ~release_features(rep->release)) != 0)
		/* That leader knows of nothing to enable. */
		rc = fail_older_leader(call, what, rep->release);
	else
		call->response =
		    json_pack("{s:s,s:o,s:o}", "release", release_name(rep->release),
			      "system_features_enabled", features_json(rep->system_gained),
			      "pool_features_enabled", features_json(rep->pool_gained));
	if (rc == 0 && req.pool[0] != '\0')
		json_object_update_new(call->response,
				       json_pack("{s:b,s:o*}", "pool_has_old_acl",
						 rep->pool_has_old_acl, "containers_with_old_acl",
						 old_acls_list(call)));
	return rc;
}
