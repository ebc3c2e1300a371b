/*
 * The command `usage`, which prints the stored counters of bytes and files for each container and
 * project directory. The command `verify` checks those counters by counting.
 */
#include <inttypes.h>

#include "server/vos_dump/dump.h"
#include "store/vos/usage/vos_usage.h"

struct showing {
	struct dump *d;
	const struct target_name *target;
	json_t *all;
};

static int
usage_show(const uuid_t cont, uint32_t project, const struct vos_usage *u, void *arg)
{
	const struct showing *s = arg;
	double files = (double)u->entries / ENTRY_UNIT;
	char uuid[37], what[32] = "";

	uuid_unparse_lower(cont, uuid);
	if (project != 0)
		snprintf(what, sizeof(what), " project %u", project);
	fprintf(cli_out(s->d->cli), "%s %s%s: %" PRIu64 " + %" PRIu64 " bytes, %s%g files\n",
		s->target->name, uuid, what, u->scm_bytes, u->nvme_bytes,
		u->uncounted ? "at least " : "", files);
	json_array_append_new(
	    s->all, json_pack("{s:s,s:s,s:i,s:o,s:o,s:o}", "target", s->target->name, "container",
			      uuid, "project", (int)project, "scm_used_bytes",
			      json_big(u->scm_bytes), "nvme_used_bytes", json_big(u->nvme_bytes),
			      "files", u->uncounted ? json_null() : json_real(files)));
	return 0;
}

int co_fn
dump_usage(struct dump *d)
{
	struct showing s = {.d = d, .all = json_array()};
	const struct target_name *one = NULL;
	int rc = cli_arg(d->cli, 1) != NULL ? dump_target(d, &one) : 0;

	for (s.target = d->targets; rc == 0 && s.target < d->targets + d->target_nr; s.target++) {
		struct vos_pool *pool;

		if (one != NULL && one != s.target)
			continue;
		rc = dump_pool_open(d, s.target, false, &pool);
		if (rc != 0)
			break;
		rc = vos_usage_list(pool, usage_show, &s);
		vos_pool_close(pool);
		if (rc != 0)
			rc = cli_fail_der(d->cli, rc, "%s", s.target->name);
	}
	cli_respond(d->cli, json_pack("{s:o}", "usage", s.all));
	return rc;
}
