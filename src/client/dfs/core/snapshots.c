/* Listing the snapshots of a container, and finding one by what a user calls it. */
#include "client/dfs/core/core.h"
#include "client/dfs/core/snapshots.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

enum { USUAL_NR = 64 };

/* List the snapshots. On entry *nr is the capacity of snaps, and afterwards the number that
 * exist. */
static int
list_into(daos_handle_t coh, struct dfs_snapshot *snaps, int *nr)
{
	int room = *nr, rc = ENOMEM;
	daos_epoch_t *epochs = calloc(room, sizeof(*epochs));
	char **names = calloc(room, sizeof(*names));

	if (epochs != NULL && names != NULL) {
		for (int i = 0; i < room; i++)
			names[i] = snaps[i].name;
		rc = daos_der2errno(daos_cont_list_snap(coh, nr, epochs, names, NULL, NULL));
		for (int i = 0; i < room; i++)
			snaps[i].epoch = epochs[i];
	}
	free(names);
	free(epochs);
	return rc;
}

int
dfs_snapshots_list(daos_handle_t coh, struct dfs_snapshot **ret_snaps, uint32_t *ret_nr)
{
	for (int room = USUAL_NR;;) {
		struct dfs_snapshot *snaps = calloc(room, sizeof(*snaps));
		int nr = room, rc = snaps == NULL ? ENOMEM : list_into(coh, snaps, &nr);

		if (rc == 0 && nr <= room) {
			*ret_snaps = snaps;
			*ret_nr = nr;
			return 0;
		}
		free(snaps);
		if (rc != 0)
			return rc;
		room = nr + USUAL_NR;
	}
}

int
snapshot_find(daos_handle_t coh, const char *name, daos_epoch_t *ret_epoch)
{
	struct dfs_snapshot *snaps = NULL;
	daos_epoch_t found = 0;
	uint32_t nr = 0;
	int rc = dfs_snapshots_list(coh, &snaps, &nr);

	for (uint32_t i = 0; i < nr; i++) {
		char number[32];

		snprintf(number, sizeof(number), "0x%" PRIx64, snaps[i].epoch);
		if (strcmp(snaps[i].name, name) == 0 || (found == 0 && strcmp(number, name) == 0))
			found = snaps[i].epoch;
	}
	free(snaps);
	*ret_epoch = found;
	return rc == 0 && found == 0 ? ENOENT : rc;
}

#define SUPER_DKEY    "DFS_SB_METADATA"
#define ROLLBACK_AKEY "DFS_ROLLBACK"

int
rollback_time_read(daos_handle_t super_oh, uint64_t *ret_ns)
{
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = sizeof(uint64_t)};
	uint64_t stored = 0;
	d_iov_t dkey, iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int rc;

	d_iov_set(&dkey, SUPER_DKEY, strlen(SUPER_DKEY));
	d_iov_set(&iod.iod_name, ROLLBACK_AKEY, strlen(ROLLBACK_AKEY));
	d_iov_set(&iov, &stored, sizeof(stored));
	rc = daos_obj_fetch(super_oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	*ret_ns = le64toh(stored);
	return daos_der2errno(rc);
}

int
dfs_rollback_time(dfs_t *dfs, uint64_t *ret_ns)
{
	return rollback_time_read(dfs->super_oh, ret_ns);
}
