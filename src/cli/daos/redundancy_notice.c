/* The notice about a new container without redundancy. */
#include "cli/daos/redundancy_notice.h"

#include <stdio.h>
#include <string.h>

#include "client/lib/placement.h"
#include "client/object/class_fit.h"

static bool
class_is_redundant(const json_t *created, const char *key)
{
	const char *name = json_string_value(json_object_get(created, key));

	return name != NULL && (strncmp(name, "RP_", 3) == 0 || strncmp(name, "EC_", 3) == 0);
}

void
redundancy_notice(daos_handle_t coh, const json_t *created)
{
	const bool files = class_is_redundant(created, "file_object_class");
	const int rd_fac = (int)json_integer_value(json_object_get(created, "redundancy_factor"));

	if (rd_fac > 0 && !dc_class_fits(coh, OC_UNKNOWN))
		fprintf(
		    stderr,
		    "WARNING: rd_fac %d needs %d fault domains, and the pool has fewer, so this "
		    "container can store nothing; extend the pool, or choose a lower rd_fac.\n",
		    rd_fac, rd_fac + 1);
	/* With any_class, a weaker class has ended the default, and libdaos has said so. */
	if (rd_fac != 0 || dc_cont_placement(coh).any_class || !dc_class_fits(coh, OC_RP_2G1) ||
	    (files && class_is_redundant(created, "dir_object_class")))
		return;
	fprintf(stderr,
		"NOTICE: %s no redundancy, so one failed drive can lose data. To survive "
		"a failure, create the container with --properties=rd_fac:1.\n",
		files ? "the directories of this container have" : "this container has");
}
