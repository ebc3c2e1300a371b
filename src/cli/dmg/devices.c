/* dmg storage: marking a device as faulty, and replacing it. */
#include <string.h>

#include <daos_errno.h>

#include "cli/dmg/dmg.h"

/* Send a request about one device to the server of --host. Without that option all servers are
 * asked, and those that do not have the device say so. */
static int
device_call(struct cli *cli, const char *method, json_t *req, const char *what)
{
	const char *host = cli_value(cli, "host");
	json_auto_t *hosts = host != NULL ? json_pack("[s]", host) : NULL;
	const struct http_answer *best = NULL;
	struct dmg_answers answers = {0};
	int rc = dmg_call_all(cli, hosts, method, req, DMG_CHANGE_MS, &answers);

	json_decref(req);
	for (const struct http_answer *a = answers.all; a != NULL && a < answers.all + answers.nr;
	     a++)
		if (best == NULL || a->rc == 0 || (best->rc == -DER_NONEXIST && a->rc != best->rc))
			best = best != NULL && best->rc == 0 ? best : a;
	if (best != NULL && best->rc != 0) {
		rc = cli_fail(cli, best->rc, "%s: %s", best->host, best->err);
	} else if (best != NULL) {
		fprintf(cli_out(cli),
			"%s operation performed successfully on the following host: %s\n", what,
			best->host);
		cli_respond(cli, json_pack("{s:{},s:O}", "host_errors", "device", best->response));
	}
	dmg_answers_free(&answers);
	return rc;
}

static bool
confirmed(void)
{
	char line[16];

	fprintf(stderr, "The targets of this device will be out of service until it is replaced.\n"
			"Are you sure you want to continue? (yes/no) ");
	return fgets(line, sizeof(line), stdin) != NULL && strcmp(line, "yes\n") == 0;
}

static int
run_nvme_faulty(struct cli *cli)
{
	if (cli_value(cli, "uuid") == NULL)
		return cli_fail(cli, -DER_INVAL,
				"--uuid is required; 'dmg storage query list-devices' lists them");
	if (!cli_flag(cli, "force") && !cli_json(cli) && !confirmed())
		return cli_fail(cli, -DER_CANCELED, "consent not given; --force does not ask");
	return device_call(cli, "storage-set-faulty",
			   json_pack("{s:o}", "uuid", cli_json_text(cli_value(cli, "uuid"))),
			   "set-faulty");
}

static int
run_replace_nvme(struct cli *cli)
{
	const char *old = cli_value(cli, "old-uuid"), *new = cli_value(cli, "new-uuid");

	if (old == NULL || new == NULL)
		return cli_fail(cli, -DER_INVAL,
				"--old-uuid and --new-uuid are required; 'dmg storage query "
				"list-devices' lists them");
	return device_call(
	    cli, "storage-replace",
	    json_pack("{s:o,s:o}", "old_uuid", cli_json_text(old), "new_uuid", cli_json_text(new)),
	    "dev-replace");
}

static const struct cli_opt replace_opts[] = {
    {"host", 'l', "HOST", "the server that has the device (default: ask all)", false},
    {"old-uuid", 0, "UUID", "the device that has failed or is marked as faulty", false},
    {"new-uuid", 0, "UUID", "the device in the state NEW, or the old one to take it back", false},
    {0},
};
const struct cli_cmd dmg_replace_cmds[] = {
    {"nvme", NULL, "put a new device in the place of a faulty one, while its engine runs", NULL,
     replace_opts, NULL, run_replace_nvme, 0, 0},
    {0},
};
static const struct cli_opt faulty_opts[] = {
    {"host", 'l', "HOST", "the server that has the device (default: ask all)", false},
    {"uuid", 'u', "UUID", "the device", false},
    {"force", 'f', NULL, "do not ask for confirmation", false},
    {0},
};
const struct cli_cmd dmg_set_cmds[] = {
    {"nvme-faulty", NULL, "take a device and its targets out of service", NULL, faulty_opts, NULL,
     run_nvme_faulty, 0, 0},
    {0},
};
