/* What the container commands say about redundancy, and set-prop of rd_fac. */
#include "cli/daos/redundancy_notice.h"

#include <stdio.h>

#include "client/common/oclass.h"
#include "client/lib/placement.h"
#include "client/object/class_fit.h"
#include "client/pool/redundancy.h"

/* Return the failures that a class of the container tolerates, or `otherwise` if it has none. */
static uint32_t
tolerance_of(const json_t *created, const char *key, uint32_t otherwise)
{
	const char *name = json_string_value(json_object_get(created, key));
	struct daos_oclass_attr attr;

	if (name == NULL)
		return otherwise;
	return oclass_attr(oclass_from_name(name), &attr) == 0 ? attr.ca_resil_degree : UINT32_MAX;
}

static void
notice(struct cli *cli, json_t *created, const char *kind, json_t *text)
{
	if (!cli_json(cli))
		fprintf(stderr, "%s: %s\n", kind, json_string_value(text));
	if (json_object_get(created, "notices") == NULL)
		json_object_set_new(created, "notices", json_array());
	json_array_append_new(json_object_get(created, "notices"), text);
}

void
redundancy_notice(struct cli *cli, const struct target *t, json_t *created, bool named)
{
	const uint32_t rd_fac = json_integer_value(json_object_get(created, "redundancy_factor"));
	const uint32_t files = tolerance_of(created, "file_object_class", rd_fac);
	const uint32_t dirs = tolerance_of(created, "dir_object_class", rd_fac);
	struct dc_redundancy r;

	if (rd_fac > 0 && !dc_class_fits(t->coh, OC_UNKNOWN))
		notice(
		    cli, created, "WARNING",
		    json_sprintf("rd_fac %u needs %u fault domains, and the pool has fewer, so "
				 "this container can store nothing; extend the pool, or choose a "
				 "lower rd_fac.",
				 rd_fac, rd_fac + 1));
	else if (rd_fac > 0 && named && dc_pool_redundancy(t->poh, rd_fac, &r) == 0 &&
		 r.service_limit[0] != '\0')
		notice(cli, created, "NOTE", cli_json_text(r.service_limit));
	if (rd_fac > 0 && !named && dc_pool_redundancy(t->poh, 0, &r) == 0 && rd_fac < r.rd_fac)
		notice(cli, created, "NOTICE",
		       json_sprintf("this container has rd_fac %u, and its pool has %u.", rd_fac,
				    r.rd_fac));
	if (rd_fac == 0 && dc_class_fits(t->coh, OC_RP_2G1) && (files == 0 || dirs == 0))
		notice(
		    cli, created, "NOTICE",
		    json_sprintf("%s no redundancy, so one failed drive can lose data. To survive "
				 "a failure, create the container with --properties=rd_fac:1.",
				 files > 0 ? "the directories of this container have"
					   : "this container has"));
}

int
rd_fac_take(struct cli *cli, const struct target *t, daos_prop_t *prop)
{
	struct daos_prop_entry *e = daos_prop_entry_get(prop, DAOS_PROP_CO_REDUN_FAC);

	if (e == NULL)
		return 0;
	if (e->dpe_val != dc_cont_placement(t->coh).rd_fac)
		return cli_fail(cli, -DER_INVAL,
				"failed to set rd_fac of container %s: it is fixed at creation, so "
				"create a container with --properties=rd_fac:%u, and copy the data",
				t->cont, (unsigned)e->dpe_val);
	*e = prop->dpp_entries[--prop->dpp_nr];
	return 0;
}
