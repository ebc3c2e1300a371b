/*
 * Locks between the processes of a backup, which may run on several nodes.
 *
 * A process sets an attribute of the source container that names the lock and its own handle, and
 * then lists the attributes. The management service orders these requests, so of two rivals at
 * least one sees the other, and steps back. The attribute of a handle that is closed does not
 * count.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "cli/daos/mover/backup/backup.h"
#include "client/lib/for_dfs.h"

#define LOCK_PREFIX "daos-backup."

enum {
	LIST_SPARE_BYTES = 4096,
	PAUSE_MIN_MS = 20,
	PAUSE_MAX_MS = 1000,
	PART_WAIT_MS = 3000, /* the handle of a process that was just killed is closed by then */
};

/* The attribute is FAMILY.WHICH.TOKEN. Two locks of a family conflict unless they are different
 * parts of the same number. */
struct claim {
	char family[48];
	uint32_t part_idx, part_nr;
};

static int
names_list(daos_handle_t coh, char **ret_names, size_t *ret_len)
{
	size_t room = 0, len = 1;
	int rc = 0;

	while (rc == 0 && len > room) {
		len = room = len + LIST_SPARE_BYTES;
		free(*ret_names);
		*ret_names = calloc(1, room + 1);
		rc = *ret_names == NULL ? -DER_NOMEM
					: daos_cont_list_attr(coh, *ret_names, &len, NULL);
	}
	*ret_len = len;
	return rc;
}

static bool
is_rival(const struct claim *claim, const char *name, uint64_t *ret_token)
{
	const size_t len = strlen(claim->family);
	uint64_t idx, nr;
	const char *at;

	return strncmp(name, claim->family, len) == 0 && number_parse(name + len, '/', &idx, &at) &&
	       number_parse(at + 1, '.', &nr, &at) && number_parse(at + 1, '\0', ret_token, &at) &&
	       (nr != claim->part_nr || idx == claim->part_idx);
}

/* -DER_BUSY: a live process has or wants the lock. */
static int
rivals_check(daos_handle_t coh, const struct claim *claim, const char *own_name)
{
	char *names = NULL;
	size_t len = 0;
	int rc = names_list(coh, &names, &len);

	for (const char *name = names; rc == 0 && name < names + len; name += strlen(name) + 1) {
		uint32_t silent_ms = 0;
		uint64_t token;

		if (strcmp(name, own_name) == 0 || !is_rival(claim, name, &token))
			continue;
		rc = dc_cont_silence(coh, token, &silent_ms);
		if (rc == 0 && silent_ms != DC_CLIENT_ENDED)
			rc = -DER_BUSY;
		if (rc == 0)
			daos_cont_del_attr(coh, 1, &name, NULL);
	}
	free(names);
	return rc;
}

void
lock_release(struct backup *b, struct lock *lock)
{
	const char *name = lock->name;

	if (name[0] != '\0')
		daos_cont_del_attr(b->src.t.coh, 1, &name, NULL);
	lock->name[0] = '\0';
}

static int
lock_try(struct backup *b, const struct claim *claim, struct lock *lock)
{
	const daos_handle_t coh = b->src.t.coh;
	const char *name = lock->name;
	const void *value = "running";
	const size_t size = strlen(value);
	uint64_t token;
	int rc = dc_cont_token(coh, &token);

	if (rc != 0)
		return rc;
	snprintf(lock->name, sizeof(lock->name), "%s%u/%u.0x%" PRIx64, claim->family,
		 claim->part_idx, claim->part_nr, token);
	rc = daos_cont_set_attr(coh, 1, &name, &value, &size, NULL);
	if (rc == 0)
		rc = rivals_check(coh, claim, name);
	if (rc != 0)
		lock_release(b, lock);
	return rc;
}

static int
lock_take(struct backup *b, const struct claim *claim, uint64_t wait_ms, struct lock *lock)
{
	uint64_t pause_ms = PAUSE_MIN_MS, waited_ms = 0;
	int rc = lock_try(b, claim, lock);

	while (rc == -DER_BUSY && waited_ms < wait_ms) {
		const uint64_t ms = 1 + dc_random() % pause_ms;

		dc_sleep(ms * 1000000);
		waited_ms += ms;
		pause_ms = pause_ms * 2 < PAUSE_MAX_MS ? pause_ms * 2 : PAUSE_MAX_MS;
		rc = rivals_check(b->src.t.coh, claim, "");
		if (rc == 0)
			rc = lock_try(b, claim, lock);
	}
	if (rc == -DER_BUSY)
		return cli_fail(b->cli, rc, "another backup to %s is running", b->dst.text);
	return rc == 0 ? 0
		       : cli_fail_der(
			     b->cli, rc,
			     "failed to set an attribute of %s, which a backup needs as its lock",
			     b->src.text);
}

int
lock_wait(struct backup *b, const char *key, struct lock *lock)
{
	struct claim claim = {0};

	snprintf(claim.family, sizeof(claim.family), LOCK_PREFIX "%s.state.", key);
	return lock_take(b, &claim, UINT64_MAX, lock);
}

int
lock_part(struct backup *b, struct lock *lock)
{
	struct claim claim = {.part_idx = b->part_idx + 1, .part_nr = b->copy.part_nr};

	snprintf(claim.family, sizeof(claim.family), LOCK_PREFIX "%s.part.", b->state.id);
	return lock_take(b, &claim, PART_WAIT_MS, lock);
}

int
lock_shares(struct backup *b, bool all, struct lock *lock)
{
	struct claim claim = {.part_idx = all ? 0 : b->part_idx + 1,
			      .part_nr = all ? 0 : b->copy.part_nr};

	snprintf(claim.family, sizeof(claim.family), LOCK_PREFIX "%s.send.", b->state.id);
	return b->copy.part_nr > 1 ? lock_take(b, &claim, UINT64_MAX, lock) : 0;
}
