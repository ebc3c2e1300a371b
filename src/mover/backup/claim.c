/*
 * A lock between processes, made of attributes of a container (claim.h). A process sets an
 * attribute that names the lock and its own handle, and then lists the attributes. The management
 * service orders these requests, so of two rivals at least one sees the other, and steps back. The
 * attribute of a handle that is closed does not count.
 */
#include "mover/backup/claim.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/lib/for_dfs.h"
#include "mover/public_api.h"

/* Is this the attribute of a lock that conflicts with the claim? Its name is FAMILY, then
 * PART/PARTS.TOKEN. */
static bool
is_rival(const struct claim *claim, const char *name, uint64_t *ret_token)
{
	const size_t len = strlen(claim->family);
	uint64_t idx, nr;
	char *at;

	if (strncmp(name, claim->family, len) != 0)
		return false;
	idx = strtoull(name + len, &at, 10);
	if (*at != '/')
		return false;
	nr = strtoull(at + 1, &at, 10);
	if (*at != '.')
		return false;
	*ret_token = strtoull(at + 1, &at, 16);
	return *at == '\0' && (nr != claim->part_nr || idx == claim->part_idx);
}

static int
rivals_check(const struct claimer *who, const struct claim *claim, const char *own_name)
{
	d_iov_t list;
	int rc = attr_fetch(&(struct attr_owner){who->coh}, NULL, &list);
	char *names = list.iov_buf;

	for (const char *name = names; rc == 0 && name < names + list.iov_len;
	     name += strlen(name) + 1) {
		uint32_t silent_ms = 0;
		uint64_t token;

		if (strcmp(name, own_name) == 0 || !is_rival(claim, name, &token))
			continue;
		rc = who->silence(who->coh, token, &silent_ms);
		if (rc == 0 && silent_ms != DC_CLIENT_ENDED)
			rc = -DER_BUSY;
		if (rc == 0)
			daos_cont_del_attr(who->coh, 1, &name, NULL);
	}
	free(names);
	return rc;
}

int
claim_test(const struct claimer *who, const struct claim *claim)
{
	return rivals_check(who, claim, "");
}

void
claim_release(daos_handle_t coh, char name[LOCK_NAME_SIZE])
{
	if (name[0] != '\0')
		daos_cont_del_attr(coh, 1, &(const char *){name}, NULL);
	name[0] = '\0';
}

int
claim_try(const struct claimer *who, const struct claim *claim, char name[LOCK_NAME_SIZE])
{
	const void *value = "running";
	const size_t size = strlen(value);
	uint64_t token;
	int rc = who->token(who->coh, &token);

	if (rc != 0)
		return rc;
	snprintf(name, LOCK_NAME_SIZE, "%s%u/%u.0x%" PRIx64, claim->family, claim->part_idx,
		 claim->part_nr, token);
	rc = daos_cont_set_attr(who->coh, 1, &(const char *){name}, &value, &size, NULL);
	if (rc == 0)
		rc = rivals_check(who, claim, name);
	if (rc != 0)
		claim_release(who->coh, name);
	return rc;
}
