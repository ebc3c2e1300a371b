/*
 * The options of the commands that the mover carries out, such as copy and backup. This file
 * converts them to a struct mover_options, and prints the mover's messages.
 */
#include <stdlib.h>

#include "cli/daos/mover_cmd.h"

static void
tell(const struct mover *mover, enum mover_message kind, const char *line)
{
	static const char *const prefixes[] = {
	    [MOVER_ERROR] = "ERROR: daos: ",
	    [MOVER_WARNING] = "WARNING: ",
	    [MOVER_NOTICE] = "NOTICE: daos: ",
	    [MOVER_NOTE] = "NOTE: daos: ",
	    [MOVER_OUTPUT] = "",
	};

	fprintf(kind == MOVER_OUTPUT ? cli_out(cli_of(mover->ui)) : stderr, "%s%s\n",
		prefixes[kind], line);
}

static int
count_take(struct cli *cli, const char *option, uint32_t max, uint32_t *ret)
{
	const char *text = cli_value(cli, option), *end;
	uint64_t nr = 0;

	if (text != NULL && (!number_parse(text, '\0', &nr, &end) || nr < 1 || nr > max))
		return cli_fail(cli, -DER_INVAL, "--%s: \"%s\" is not a number from 1 to %u",
				option, text, max);
	*ret = (uint32_t)nr;
	return 0;
}

static int
part_take(struct cli *cli, uint32_t *ret_idx, uint32_t *ret_nr)
{
	const char *part = cli_value(cli, "part"), *end;
	uint64_t idx = 1, nr = 1;

	if (part != NULL &&
	    (!number_parse(part, '/', &idx, &end) || !number_parse(end + 1, '\0', &nr, &end) ||
	     idx < 1 || idx > nr || nr > COPY_PARTS_MAX))
		return cli_fail(cli, -DER_INVAL,
				"--part: \"%s\" is not I/N, with I from 1 to N and N at most %d",
				part, COPY_PARTS_MAX);
	*ret_idx = (uint32_t)idx - 1;
	*ret_nr = (uint32_t)nr;
	return 0;
}

static int
excludes_take(struct cli *cli, struct mover_options *opt)
{
	uint32_t nr = 0;

	while (cli_value_nth(cli, "exclude", nr) != NULL)
		nr++;
	opt->excludes = calloc(nr + 1, sizeof(const char *));
	if (opt->excludes == NULL)
		return cli_fail_der(cli, -DER_NOMEM, "--exclude");
	for (uint32_t i = 0; i < nr; i++)
		opt->excludes[i] = cli_value_nth(cli, "exclude", i);
	return 0;
}

int
mover_begin(struct cli *cli, struct mover *ret)
{
	struct mover_options *opt = &ret->opt;
	int rc;

	*ret = (struct mover){.ui = ui_of(cli), .tell = tell};
	*opt = (struct mover_options){
	    .src = cli_value(cli, "src"),
	    .dst = cli_value(cli, "dst"),
	    .snap = cli_value(cli, "snap"),
	    .epc = cli_value(cli, "epc"),
	    .props_file = cli_value(cli, "preserve-props"),
	    .sys_name = cli_value(cli, "sys-name"),
	    .rsh = cli_value(cli, "rsh"),
	    .remote_program = cli_value(cli, "remote-program"),
	    .has_parts = cli_value(cli, "part") != NULL,
	    .dry = cli_flag(cli, "dry-run"),
	    .verify = cli_flag(cli, "verify"),
	    .ignore_unsupported = cli_flag(cli, "ignore-unsupported"),
	    .keep_set_id = cli_flag(cli, "keep-set-id"),
	    .no_sign_request = cli_flag(cli, "no-sign-request"),
	    .replace_newer = cli_flag(cli, "replace-newer"),
	    .accept_loss = cli_flag(cli, "accept-loss"),
	    .full = cli_flag(cli, "full"),
	    .force = cli_flag(cli, "force"),
	    .check = cli_flag(cli, "check"),
	    .final = cli_flag(cli, "final"),
	    .ignore_links = cli_flag(cli, "ignore-links"),
	    .ignore_snapshots = cli_flag(cli, "ignore-snapshots"),
	    .ignore_objects = cli_flag(cli, "ignore-objects"),
	    .collects_findings = cli_json(cli),
	};
	rc = count_take(cli, "keep", BACKUP_KEEP_MAX, &opt->keep_nr);
	if (rc == 0)
		rc = count_take(cli, "threads", MOVER_THREADS_MAX, &opt->thread_nr);
	if (rc == 0)
		rc = part_take(cli, &opt->part_idx, &opt->part_nr);
	return rc != 0 ? rc : excludes_take(cli, opt);
}

int
mover_end(struct mover *mover, int rc)
{
	if (mover->notices != NULL)
		json_object_set_new(mover->response, "notices", mover->notices);
	if (mover->response != NULL)
		cli_respond(cli_of(mover->ui), mover->response);
	json_decref(mover->left_out);
	free((void *)mover->opt.excludes);
	end_if_deferred();
	return rc;
}
