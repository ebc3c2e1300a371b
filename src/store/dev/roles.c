/* Decides which of an engine's devices holds a target's data, metadata and log (roles.h). */
#include "store/dev/roles.h"

#include <string.h>
#include <sys/param.h>

#include "store/dev/dev.h"

static bool
ends_with(const char *name, const char *suffix)
{
	return strlen(name) >= strlen(suffix) &&
	       strcmp(name + strlen(name) - strlen(suffix), suffix) == 0;
}

uint32_t
dev_role_of(const char *name)
{
	if (ends_with(name, ".data"))
		return DEV_ROLE_DATA;
	if (ends_with(name, ".wal"))
		return DEV_ROLE_WAL;
	return ends_with(name, ".heap") || ends_with(name, ".heap.new") ? DEV_ROLE_META : 0;
}

const char *
dev_role_names(uint32_t mask)
{
	static const char *const names[] = {"",    "data",     "meta",     "data,meta",
					    "wal", "data,wal", "meta,wal", "data,meta,wal"};

	return names[mask & DEV_ROLE_ALL];
}

struct dev_roles
dev_roles_parse(const char *digits, uint32_t nr)
{
	struct dev_roles roles = {.nr = MIN(nr, DEV_ROLES_DEVICE_MAX)};
	size_t len = strspn(digits, "1234567");

	for (uint32_t i = 0; i < roles.nr; i++)
		roles.of[i] = i < len ? digits[i] - '0' : DEV_ROLE_DATA;
	return roles;
}

char *
dev_roles_text(const struct dev_roles *roles, char digits[DEV_ROLES_DEVICE_MAX + 1])
{
	for (uint32_t i = 0; i < roles->nr; i++)
		digits[i] = (char)('0' + roles->of[i]);
	digits[roles->nr] = '\0';
	return digits;
}

uint32_t
dev_roles_any(const struct dev_roles *roles)
{
	uint32_t mask = 0;

	for (uint32_t i = 0; i < roles->nr; i++)
		mask |= roles->of[i];
	return mask;
}

uint32_t
dev_roles_device(const struct dev_roles *roles, uint32_t role, uint32_t target)
{
	uint8_t having[DEV_ROLES_DEVICE_MAX];
	uint32_t nr = 0;

	for (uint32_t i = 0; i < roles->nr; i++)
		if ((roles->of[i] & role) != 0)
			having[nr++] = (uint8_t)i;
	return nr > 0 ? having[target % nr] : roles->nr;
}

uint32_t
dev_roles_for(const struct dev_roles *roles, uint32_t device, uint32_t target)
{
	uint32_t mask = 0;

	for (uint32_t role = 1; device < roles->nr && role < DEV_ROLE_ALL; role <<= 1)
		if ((roles->of[device] & role) != 0 &&
		    dev_roles_device(roles, role, target) == device)
			mask |= role;
	return mask;
}

uint32_t
dev_roles_load(const struct dev_roles *roles, uint32_t device, uint32_t role, uint32_t target_nr)
{
	uint32_t nr = 0;

	for (uint32_t t = 0; t < target_nr; t++)
		nr += dev_roles_device(roles, role, t) == device;
	return nr;
}

enum dev_tier
dev_tier_of(const char *name)
{
	return dev_role_of(name) == DEV_ROLE_DATA ? DEV_TIER_BULK : DEV_TIER_META;
}
