/* verify: everything that can be checked, of one target or of all. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "server/vos_dump/dump.h"
#include "store/crypt/crypt.h"

enum { FINDINGS_MAX = 1000 };

struct check {
	struct dump *d;
	json_t *findings; /* what the store logged about the target at hand */
	uint64_t finding_nr;
	struct vos_inspect_counts counts;
};

static void
note_finding(void *ctx, const struct log_rec *rec)
{
	struct check *c = ctx;

	if (rec->level > LOG_LVL_ERR)
		return;
	if (c->finding_nr++ < FINDINGS_MAX)
		json_array_append_new(c->findings, json_stringn(rec->text, rec->text_len));
}

static json_t *
result_json(const struct check *c, const struct target_name *target,
	    const struct vos_inspect_figures *fig, int rc)
{
	const struct vos_inspect_counts *n = &c->counts;

	return json_pack("{s:s,s:s,s:i,s:I,s:I,s:I,s:I,s:I,s:I,s:o,s:o,s:o,s:I,s:O}", "target",
			 target->name, "result",
			 rc == 0               ? "ok"
			 : rc == -DER_BAD_CERT ? "no key"
					       : "damaged",
			 "status", rc, "containers", (json_int_t)n->cont_nr, "objects",
			 (json_int_t)n->obj_nr, "dkeys", (json_int_t)n->dkey_nr, "akeys",
			 (json_int_t)n->akey_nr, "versions", (json_int_t)n->ver_nr,
			 "versions_with_checksums", (json_int_t)n->summed_nr, "scm_value_bytes",
			 json_big(n->scm_bytes), "nvme_value_bytes", json_big(n->nvme_bytes),
			 "replayed_bytes", json_big(fig->heap.replay_bytes), "restored_pages",
			 (json_int_t)fig->heap.torn_page_nr, "findings", c->findings);
}

static void
print_result(const struct check *c, const struct target_name *target,
	     const struct vos_inspect_figures *fig, int rc)
{
	const struct vos_inspect_counts *n = &c->counts;
	FILE *out = cli_out(c->d->cli);
	json_t *f;
	size_t i;

	fprintf(out, "%s: ", target->name);
	if (rc == 0)
		fprintf(out,
			"ok  %" PRIu64 " containers, %" PRIu64 " objects, %" PRIu64
			" dkeys, %" PRIu64 " akeys, %" PRIu64 " versions (%" PRIu64
			" with checksums); replayed %" PRIu64 " bytes of log, %" PRIu64
			" torn pages\n",
			n->cont_nr, n->obj_nr, n->dkey_nr, n->akey_nr, n->ver_nr, n->summed_nr,
			fig->heap.replay_bytes, fig->heap.torn_page_nr);
	else if (rc == -DER_BAD_CERT)
		fprintf(out, "CANNOT BE READ (its key is missing)\n");
	else if (rc == -DER_DF_INCOMPT)
		fprintf(out, "CANNOT BE READ (%s)\n", err_text(rc));
	else
		fprintf(out, "DAMAGED (%s)\n", err_text(rc));
	json_array_foreach (c->findings, i, f)
		fprintf(out, "  %s\n", json_string_value(f));
	if (c->finding_nr > FINDINGS_MAX)
		fprintf(out, "  ... and %" PRIu64 " more\n", c->finding_nr - FINDINGS_MAX);
}

/* *ret_rc: what is wrong with it, 0 = nothing. */
static json_t *co_fn
check_target(struct check *c, const struct target_name *target, int *ret_rc)
{
	struct vos_pool_conf conf = {.name = target->name, .read_only = true};
	struct vos_inspect_figures fig = {0};
	struct vos_pool *pool;
	json_t *result;
	int rc;

	c->findings = json_array();
	c->finding_nr = 0;
	memset(&c->counts, 0, sizeof(c->counts));
	log_set_sink(note_finding, c);
	rc = vos_pool_open(c->d->dir, c->d->xs, &conf, &pool);
	if (rc == 0) {
		vos_inspect_figures(pool, &fig);
		rc = vos_inspect_verify(pool, &c->counts);
		vos_pool_close(pool);
	} else if (rc == -DER_NONEXIST && c->finding_nr == 0) {
		log_err("%s.heap is missing", target->name);
	}
	log_set_sink(NULL, NULL);
	/* What was logged as an error is one, whatever was returned. */
	if (rc == 0 && c->finding_nr > 0)
		rc = -DER_CSUM;
	print_result(c, target, &fig, rc);
	result = result_json(c, target, &fig, rc);
	json_decref(c->findings);
	*ret_rc = rc;
	return result;
}

int co_fn
dump_verify(struct dump *d)
{
	bool all = cli_arg(d->cli, 1) == NULL;
	struct check c = {.d = d};
	const struct target_name *one = NULL;
	json_t *results = json_array();
	uint32_t i, nr = 0, bad = 0, keyless = 0;
	int first = d->sb_rc, rc;

	rc = dump_add_missing(d);
	if (rc != 0)
		rc = cli_fail_der(d->cli, rc, "%s", d->path);
	else if (!all || (d->target_nr == 0 && d->sb == NULL && first == 0))
		rc = dump_target(d, &one);
	for (i = 0; rc == 0 && i < d->target_nr; i++) {
		int found;

		if (!all && &d->targets[i] != one)
			continue;
		json_array_append_new(results, check_target(&c, &d->targets[i], &found));
		nr++;
		bad += found != 0;
		keyless += found == -DER_BAD_CERT;
		if (first == 0)
			first = found;
	}
	cli_respond(d->cli, json_pack("{s:s,s:o}", "superblock",
				      d->sb_rc != 0   ? "damaged"
				      : d->sb == NULL ? "none"
						      : "ok",
				      "targets", results));
	if (rc != 0)
		return rc;
	if (keyless > 0)
		return cli_fail(d->cli, -DER_BAD_CERT,
				KEYRING_FILE " has no key for %u of %u targets; put back the one "
					     "that belongs to this " SB_DEV_NAME,
				keyless, nr);
	if (bad > 0)
		return cli_fail_der(d->cli, first, "%u of %u targets are damaged", bad, nr);
	if (first != 0)
		return cli_fail_der(d->cli, first, "the superblock is damaged");
	if (nr == 0)
		fprintf(cli_out(d->cli), "the superblock is ok and names no pool\n");
	return 0;
}
