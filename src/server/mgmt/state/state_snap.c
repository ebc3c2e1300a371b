/* Snapshots of a container, as every replica holds them. */
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "server/mgmt/state/state.h"

bool
state_snaps_full(uint32_t nr, uint64_t limit)
{
	return nr >= ST_SNAP_MAX || (limit != 0 && nr >= limit);
}

static int
snap_append(struct st_cont *cont, uint64_t epoch, const char *name, bool full)
{
	struct st_snap *snaps;
	char *copy;

	if (epoch == 0 || epoch == UINT64_MAX ||
	    (cont->snap_nr > 0 && epoch <= cont->snaps[cont->snap_nr - 1].epoch))
		return -DER_INVAL;
	if (full)
		return -DER_NOSPACE;
	for (uint32_t i = 0; name[0] != '\0' && i < cont->snap_nr; i++)
		if (strcmp(cont->snaps[i].name, name) == 0)
			return -DER_EXIST;
	snaps = mem_realloc(cont->snaps, cont->snap_nr + 1, sizeof(*snaps));
	if (snaps == NULL)
		return -DER_NOMEM;
	cont->snaps = snaps;
	copy = mem_strdup(name);
	if (copy == NULL)
		return -DER_NOMEM;
	snaps[cont->snap_nr++] = (struct st_snap){.epoch = epoch, .name = copy};
	return 0;
}

int
state_snap_add(struct st_cont *cont, uint64_t epoch, const char *name, uint64_t limit)
{
	return snap_append(cont, epoch, name, state_snaps_full(cont->snap_nr, limit));
}

static bool
expires(const struct st_snap *snap, const uint64_t *expired, size_t expired_nr)
{
	for (size_t i = 0; snap->scheduled && i < expired_nr; i++)
		if (expired[i] == snap->epoch)
			return true;
	return false;
}

int
state_snap_add_scheduled(struct st_cont *cont, uint64_t epoch, const char *name, uint64_t limit,
			 const uint64_t *expired, size_t expired_nr)
{
	uint32_t left_nr = 0;
	int rc;

	for (uint32_t i = 0; i < cont->snap_nr; i++)
		left_nr += !expires(&cont->snaps[i], expired, expired_nr);
	rc = snap_append(cont, epoch, name, state_snaps_full(left_nr, limit));
	if (rc != 0)
		return rc;
	for (uint32_t i = cont->snap_nr; i-- > 0;)
		if (expires(&cont->snaps[i], expired, expired_nr))
			state_snap_del(cont, cont->snaps[i].epoch, cont->snaps[i].epoch);
	cont->snaps[cont->snap_nr - 1].scheduled = true;
	return 0;
}

/* Nobody knows who has taken an older snapshot. Backups, clones and diffs must be able to remove
 * theirs, which they know by these names (mover/). */
static bool
is_own(const struct st_snap *snap, const char *user)
{
	if (snap->taker != NULL)
		return strcmp(snap->taker, user) == 0;
	return strncmp(snap->name, "backup.", strlen("backup.")) == 0 ||
	       strncmp(snap->name, "unfinished-", strlen("unfinished-")) == 0;
}

bool
state_snaps_are_own(const struct st_cont *cont, uint64_t lo, uint64_t hi, const char *user)
{
	for (const struct st_snap *s = cont->snaps; s < cont->snaps + cont->snap_nr; s++)
		if (s->epoch >= lo && s->epoch <= hi && !is_own(s, user))
			return false;
	return true;
}

uint32_t
state_snap_del(struct st_cont *cont, uint64_t lo, uint64_t hi)
{
	uint32_t left = 0, nr = cont->snap_nr;

	for (uint32_t i = 0; i < nr; i++) {
		if (cont->snaps[i].epoch >= lo && cont->snaps[i].epoch <= hi) {
			free(cont->snaps[i].name);
			free(cont->snaps[i].taker);
		} else {
			cont->snaps[left++] = cont->snaps[i];
		}
	}
	cont->snap_nr = left;
	return nr - left;
}

void
state_snaps_free(struct st_cont *cont)
{
	(void)state_snap_del(cont, 0, UINT64_MAX);
	free(cont->snaps);
	cont->snaps = NULL;
}
