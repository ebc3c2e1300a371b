/*
 * Choosing the erasure code's cell size for a new container. If the user names none, it follows
 * from the class and the chunk size. A chunk that is shorter than a stripe would otherwise leave
 * data members empty, and its parity would take more space.
 */
#include "cli/daos/cell_fit.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/bytes.h"
#include "toolkit/cmdline/cli.h"
#include "client/common/oclass.h"

enum { CELL_UNIT = 32 << 10 }; /* the default chunk of checksums; smaller cells are slow */

int
cell_fit(struct cli *cli, daos_handle_t poh, const dfs_attr_t *attr, daos_prop_t **prop)
{
	daos_oclass_id_t cid =
	    attr->da_file_oclass_id != OC_UNKNOWN ? attr->da_file_oclass_id : attr->da_oclass_id;
	struct daos_prop_entry cell = {.dpe_type = DAOS_PROP_PO_EC_CELL_SZ};
	daos_prop_t one = {.dpp_nr = 1, .dpp_entries = &cell}, *merged;
	char usual_text[32], fitting_text[32];
	uint64_t chunk = attr->da_chunk_size, k, p, usual;
	struct daos_oclass_attr class;

	if (chunk == 0 || oclass_attr(cid, &class) != 0 || class.ca_resil != DAOS_RES_EC ||
	    (*prop != NULL && daos_prop_entry_get(*prop, DAOS_PROP_CO_EC_CELL_SZ) != NULL))
		return 0;
	k = class.u.ec.e_k;
	p = class.u.ec.e_p;
	if (chunk % (k * CELL_UNIT) != 0 || daos_pool_query(poh, NULL, NULL, &one, NULL) != 0 ||
	    chunk >= k * cell.dpe_val)
		return 0;
	usual = cell.dpe_val;
	cell = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_EC_CELL_SZ, .dpe_val = chunk / k};
	merged = daos_prop_merge(*prop != NULL ? *prop : &one, &one);
	if (merged == NULL)
		return cli_fail(cli, -DER_NOMEM, "out of memory");
	daos_prop_free(*prop);
	*prop = merged;
	bytes_fmt_bin(usual, usual_text);
	bytes_fmt_bin(cell.dpe_val, fitting_text);
	fprintf(
	    stderr,
	    "WARNING: with these chunks and the pool's cells of %s, files would take at least %.2f "
	    "times their size instead of %.2f; the container gets an ec_cell_sz of %s\n",
	    usual_text, 1 + (double)(p * MIN(chunk, usual)) / (double)chunk,
	    1 + (double)p / (double)k, fitting_text);
	return 0;
}
