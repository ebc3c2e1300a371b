/* Lists of pools, containers and snapshots, and single properties of a container. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include <daos_mgmt.h>
#include <gurt/common.h>

#include "client/common/prop_desc.h"
#include "toolkit/target/explain.h"
#include "toolkit/target/target.h"

enum { MORE_POOLS = 16 }; /* room for pools that are created between two calls */

int
pools_fetch(struct cli *cli, daos_mgmt_pool_info_t **ret_pools, daos_size_t *ret_nr)
{
	const char *sys = cli_value(cli, "sys-name");
	int rc;

	do {
		free(*ret_pools);
		*ret_pools = NULL;
		rc = daos_mgmt_list_pools(sys, ret_nr, NULL, NULL);
		if (rc != 0)
			break;
		*ret_nr += MORE_POOLS;
		*ret_pools = calloc(*ret_nr, sizeof(**ret_pools));
		rc = *ret_pools == NULL ? -DER_NOMEM
					: daos_mgmt_list_pools(sys, ret_nr, *ret_pools, NULL);
	} while (rc == -DER_TRUNC);
	if (rc == 0)
		return 0;
	*ret_nr = 0;
	return cli_fail_der(cli, rc, "failed to list pools");
}

void
pools_free(daos_mgmt_pool_info_t *pools, daos_size_t nr)
{
	for (daos_size_t i = 0; i < nr; i++) {
		free(pools[i].mgpi_label);
		d_rank_list_free(pools[i].mgpi_svc);
	}
	free(pools);
}

int
pool_conts_fetch(struct cli *cli, struct target *t, struct daos_pool_cont_info **ret,
		 daos_size_t *ret_nr)
{
	struct daos_pool_cont_info *v = NULL;
	daos_size_t nr = 0;
	int rc;

	/* The number may grow between the two calls. So the buffer gets some more entries, and the
	 * calls are repeated if that was not enough. */
	do {
		free(v);
		v = NULL;
		rc = daos_pool_list_cont(t->poh, &nr, NULL, NULL);
		if (rc != 0)
			break;
		nr += 16;
		v = calloc(nr, sizeof(*v));
		rc = v == NULL ? -DER_NOMEM : daos_pool_list_cont(t->poh, &nr, v, NULL);
	} while (rc == -DER_TRUNC);
	if (rc != 0) {
		free(v);
		return cli_fail_der(cli, rc, "failed to list containers for pool %s", t->pool);
	}
	*ret = v;
	*ret_nr = nr;
	return 0;
}

int
cont_number_get(daos_handle_t coh, uint32_t type, uint64_t *ret)
{
	struct daos_prop_entry entry = {.dpe_type = type};
	int rc =
	    daos_cont_query(coh, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry}, NULL);

	*ret = entry.dpe_val;
	return rc;
}

bool
cont_is_posix(daos_handle_t coh)
{
	uint64_t layout;

	return cont_number_get(coh, DAOS_PROP_CO_LAYOUT_TYPE, &layout) == 0 &&
	       layout == DAOS_PROP_CO_LAYOUT_POSIX;
}

const char *
cont_layout_name(uint64_t layout)
{
	const struct prop_word *w = prop_desc_of(DAOS_PROP_CO_LAYOUT_TYPE)->words;

	for (; w->word != NULL; w++)
		if (w->val == layout)
			return w->word;
	return "unknown";
}

void
snaps_free(struct snaps *s)
{
	for (int i = 0; s->names != NULL && i < s->nr; i++)
		free(s->names[i]);
	free(s->names);
	free(s->epochs);
}

int
snaps_get(struct cli *cli, const struct target *t, struct snaps *s)
{
	daos_anchor_t anchor = {0};
	int nr = 0, room, rc;

	rc = daos_cont_list_snap(t->coh, &nr, NULL, NULL, &anchor, NULL);
	if (rc != 0)
		return cli_fail_der(cli, rc, "failed to count snapshots for container %s", t->cont);
	if (nr == 0)
		return 0;
	room = nr;
	s->epochs = calloc((size_t)nr, sizeof(*s->epochs));
	s->names = calloc((size_t)nr, sizeof(*s->names));
	if (s->epochs == NULL || s->names == NULL)
		return cli_fail_der(cli, -DER_NOMEM, "failed to list snapshots");
	s->nr = room;
	memset(&anchor, 0, sizeof(anchor));
	rc = daos_cont_list_snap(t->coh, &nr, s->epochs, s->names, &anchor, NULL);
	if (rc != 0)
		return cli_fail_der(cli, rc, "failed to list snapshots for container %s", t->cont);
	if (nr > room)
		return cli_fail(cli, 0, "snapshot list has been truncated (size changed)");
	for (; s->nr > nr; s->nr--)
		free(s->names[s->nr - 1]);
	return 0;
}

int
snap_find(struct cli *cli, const struct target *t, const char *name, uint64_t *ret_epoch)
{
	struct snaps s = {0};
	int rc = snaps_get(cli, t, &s);

	*ret_epoch = 0;
	for (int i = 0; rc == 0 && *ret_epoch == 0 && i < s.nr; i++)
		if (s.names[i] != NULL && strcmp(s.names[i], name) == 0)
			*ret_epoch = s.epochs[i];
	snaps_free(&s);
	return rc;
}

int
snap_by_name(struct cli *cli, const struct target *t, const char *name, uint64_t *ret_epoch)
{
	int rc = snap_find(cli, t, name, ret_epoch);

	if (rc != 0 || *ret_epoch != 0)
		return rc;
	cli_fail(cli, 0, "snapshot \"%s\" not found in container %s", name, t->cont);
	return explain_snapshots(cli, -DER_NONEXIST, t);
}

int
snap_exists(struct cli *cli, const struct target *t, uint64_t epoch)
{
	struct snaps s = {0};
	int rc = snaps_get(cli, t, &s), i = 0;

	while (rc == 0 && i < s.nr && s.epochs[i] != epoch)
		i++;
	if (rc == 0 && i == s.nr)
		rc = explain_snapshots(cli,
				       cli_fail_der(cli, -DER_NONEXIST,
						    "container %s has no snapshot at 0x%" PRIx64,
						    t->cont, epoch),
				       t);
	snaps_free(&s);
	return rc;
}

int
epoch_value(struct cli *cli, const char *text, uint64_t *ret)
{
	const char *end;

	if (!number_parse(text, '\0', ret, &end))
		return cli_fail(cli, 0, "failed to parse \"%s\" as uint64", text);
	return 0;
}

int
snap_resolve(struct cli *cli, const struct target *t, const char *name, const char *epc,
	     uint64_t *ret_epoch)
{
	int rc;

	if (name != NULL && epc != NULL)
		return cli_fail(cli, 0, "cannot specify both snapshot epoch and name");
	if (name != NULL)
		return snap_by_name(cli, t, name, ret_epoch);
	rc = epoch_value(cli, epc, ret_epoch);
	return rc != 0 ? rc : snap_exists(cli, t, *ret_epoch);
}
