/* Snapshots of a container, as every replica holds them. */
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "server/mgmt/state/state.h"

int
state_snap_add(struct st_cont *cont, uint64_t epoch, const char *name, uint64_t limit)
{
	struct st_snap *snaps;
	char *copy;

	if (epoch == 0 || epoch == UINT64_MAX ||
	    (cont->snap_nr > 0 && epoch <= cont->snaps[cont->snap_nr - 1].epoch))
		return -DER_INVAL;
	if (cont->snap_nr >= ST_SNAP_MAX || (limit != 0 && cont->snap_nr >= limit))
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

uint32_t
state_snap_del(struct st_cont *cont, uint64_t lo, uint64_t hi)
{
	uint32_t left = 0, nr = cont->snap_nr;

	for (uint32_t i = 0; i < nr; i++) {
		if (cont->snaps[i].epoch >= lo && cont->snaps[i].epoch <= hi)
			free(cont->snaps[i].name);
		else
			cont->snaps[left++] = cont->snaps[i];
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
