/*
 * The table of the management API's methods that change a system (changes.h). The history shows the
 * members of a request that are listed as its details, so one that may hold a secret must not be
 * among them.
 */
#include "toolkit/control/changes.h"

#include <string.h>

#include "toolkit/cmdline/json_fields.h"

static const struct change_method methods[] = {
    {"cont-change-acl", NULL, "entries principal"},
    {"cont-purge", "container purge", ""},
    {"cont-set-owner", "container set-owner", "user group"},
    {"cont-undelete", "container undelete", "label"},
    {"cont-unprotect", "container unprotect", ""},
    {"pool-change-acl", NULL, "entries principal"},
    {"pool-create", "pool create", "user group total_bytes scm_bytes nvme_bytes ranks acl"},
    {"pool-destroy", "pool destroy", "force recursive"},
    {"pool-evict", "pool evict", "machine"},
    {"pool-resize", "pool resize", "total_bytes scm_bytes nvme_bytes"},
    {"pool-set-prop", "pool set-prop", ""},
    {"pool-set-quota", "pool set-quota", "type name bytes files"},
    {"pool-targets", NULL, "force targets ranks"},
    {"server-restart", "server restart", "", CHANGE_STOPS | CHANGE_OF_SERVER},
    {"server-set-logmasks", "server set-logmasks", "mask", CHANGE_LOCAL},
    {"storage-format", "storage format", "replace force", CHANGE_LOCAL | CHANGE_OF_SERVER},
    {"storage-replace", "storage replace", "old_uuid new_uuid", CHANGE_LOCAL},
    {"storage-set-faulty", "storage set nvme-faulty", "uuid", CHANGE_LOCAL},
    {"system-accept-storage", "system accept-storage", "ranks"},
    {"system-evict", "system evict", "user job"},
    {"system-exclude", NULL, "ranks"},
    {"system-limits", NULL, "user job bytes requests rebuild_share"},
    {"system-remove", "system remove", "ranks"},
    {"system-revoke-key", "system revoke-key", "key name"},
    {"system-set-attr", NULL, "attributes"}, /* an object shows only its names */
    {"system-start", "system start", "ranks", CHANGE_LOCAL},
    {"system-stop", "system stop", "force ranks", CHANGE_STOPS},
    {"upgrade", NULL, ""},
    {0},
};

static bool
has(const json_t *req, const char *member)
{
	return json_object_get(req, member) != NULL;
}

const struct change_method *
change_method_of(const char *name, const json_t *req)
{
	if (strcmp(name, "system-limits") == 0 && !has(req, "bytes") && !has(req, "requests") &&
	    !has(req, "rebuild_share"))
		return NULL;
	for (const struct change_method *m = methods; m->name != NULL; m++)
		if (strcmp(m->name, name) == 0)
			return m;
	return NULL;
}

static bool
removes_limit(const json_t *req)
{
	return has(req, "bytes") && has(req, "requests") && json_u64(req, "bytes") == 0 &&
	       json_u64(req, "requests") == 0;
}

static bool
removes_attrs(const json_t *req)
{
	json_t *attrs = json_object_get(req, "attributes");

	for (void *it = json_object_iter(attrs); it != NULL; it = json_object_iter_next(attrs, it))
		if (json_string_length(json_object_iter_value(it)) > 0)
			return false;
	return true;
}

void
change_operation(const struct change_method *method, const json_t *req, char *text, size_t size)
{
	if (method->operation != NULL)
		snprintf(text, size, "%s", method->operation);
	else if (strcmp(method->name, "cont-change-acl") == 0)
		snprintf(text, size, "container %s-acl", json_str(req, "how"));
	else if (strcmp(method->name, "pool-change-acl") == 0)
		snprintf(text, size, "pool %s-acl", json_str(req, "how"));
	else if (strcmp(method->name, "pool-targets") == 0)
		snprintf(text, size, "pool %s", json_str(req, "op"));
	else if (strcmp(method->name, "system-exclude") == 0)
		snprintf(text, size, "system %sexclude",
			 json_is_true(json_object_get(req, "clear")) ? "clear-" : "");
	else if (strcmp(method->name, "system-limits") == 0)
		snprintf(text, size, "system %s-limit", removes_limit(req) ? "del" : "set");
	else if (strcmp(method->name, "system-set-attr") == 0)
		snprintf(text, size, "system %s-attr", removes_attrs(req) ? "del" : "set");
	else
		snprintf(text, size, "%s %s", json_str(req, "pool")[0] != '\0' ? "pool" : "system",
			 method->name);
}
