/* dmg system set-limit, del-limit, list-limits and evict. */
#include <ctype.h>
#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <daos_errno.h>

#include "base/bytes.h"
#include "cli/acl/acl_file.h"
#include "cli/dmg/dmg.h"
#include "toolkit/cmdline/units.h"

#define USER_HELP "all jobs of this user together, or with --job the user of that job"
#define JOB_HELP  "this job, as 'dmg system top' shows it"
#define SITE_MOUNT_ADVICE                                                                          \
	"Calls through a site-wide mount or a mount from outside the job go on; 'dmg system "      \
	"set-limit' slows those"

const struct cli_opt dmg_job_opts[] = {
    {"user", 'u', "NAME@", USER_HELP, false},
    {"job", 0, "ID", JOB_HELP, false},
    {0},
};

const struct cli_opt dmg_set_limit_opts[] = {
    {"user", 'u', "NAME@", USER_HELP, false},
    {"job", 0, "ID", JOB_HELP, false},
    {"bytes", 'b', "SIZE", "read and written in a second, or none", false},
    {"requests", 'r', "NUMBER", "in a second, or none", false},
    {"rebuild-share", 0, "PERCENT", "instead: what a rebuild gets of a busy target", false},
    {0},
};

int
dmg_number_opt(struct cli *cli, const char *opt, const char *unit, uint64_t max, uint64_t *number)
{
	const char *text = cli_value(cli, opt);
	char *end;

	if (text == NULL)
		return 0;
	*number = strtoull(text, &end, 10);
	if (!isdigit((unsigned char)text[0]) || (*end != '\0' && strcmp(end, unit) != 0) ||
	    *number == 0 || *number > max)
		return cli_fail(cli, -DER_INVAL, "--%s must be a number from 1 to %" PRIu64 "%s%s",
				opt, max, unit[0] != '\0' ? ", in the unit " : "", unit);
	return 0;
}

static int
subject_add(struct cli *cli, json_t *req)
{
	const char *user = cli_value(cli, "user"), *job = cli_value(cli, "job");
	char name[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN] = "";
	int rc = user != NULL ? acl_owner_value(cli, user, name) : 0;

	if (rc != 0)
		return rc;
	if (user == NULL && job == NULL)
		return cli_fail(cli, -DER_INVAL, "give --user, --job or both");
	if (job != NULL && job[0] == '\0')
		return cli_fail(cli, -DER_INVAL,
				"--job is empty; leave it out to name all jobs of a user");
	json_object_set_new(req, "user", cli_json_text(name));
	json_object_set_new(req, "job", cli_json_text(job));
	return 0;
}

static int
rate_add(struct cli *cli, json_t *req, const char *opt)
{
	const char *text = cli_value(cli, opt);
	uint64_t rate = 0;
	char size[64];
	size_t len;
	int rc = 0;

	if (text == NULL)
		return 0;
	len = strlen(text);
	len -= len > 2 && strcmp(text + len - 2, "/s") == 0 ? 2 : 0;
	snprintf(size, sizeof(size), "%.*s", (int)(len < sizeof(size) ? len : 0), text);
	if (strcasecmp(text, "none") == 0)
		rate = 0;
	else if (strcmp(opt, "requests") == 0)
		rc = dmg_number_opt(cli, opt, "/s", UINT32_MAX, &rate);
	else if (bytes_parse(size, &rate) != 0 || rate == 0 || rate > INT64_MAX)
		rc = cli_fail(cli, -DER_INVAL,
			      "--bytes must be a size above 0, such as 100MB, or none");
	else
		cli_size_check(cli, "--bytes", size, rate, 10000);
	json_object_set_new(req, opt, json_integer((json_int_t)rate));
	return rc;
}

void
dmg_warn_if_unknown(const char *principal, bool is_group, const char *also)
{
	char name[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN];
	size_t len = strlen(principal);

	if (len == 0)
		return;
	snprintf(name, sizeof(name), "%.*s", (int)(len - (principal[len - 1] == '@')), principal);
	if (is_group ? getgrnam(name) != NULL : getpwnam(name) != NULL)
		return;
	fprintf(
	    stderr,
	    "WARNING: dmg: %s %s is not known on this machine and %s; the limit is set, but %s\n",
	    is_group ? "group" : "user", principal, also,
	    name[strspn(name, "0123456789")] == '\0' ? "limits go by names, not by numbers"
						     : "check the name");
}

static int
limits_call(struct cli *cli, json_t *req)
{
	json_t *rep = NULL;
	int rc = dmg_call(cli, "system-limits", json_incref(req), DMG_QUERY_MS, NULL, &rep);

	if (rc != 0)
		return rc;
	if (json_is_true(json_object_get(rep, "user_not_connected")))
		dmg_warn_if_unknown(json_str(req, "user"), false, "is not connected");
	if (json_is_true(json_object_get(rep, "had_no_limit")))
		fputs("WARNING: dmg: that user or job had no limit\n", stderr);
	dmg_jobs_print(cli_out(cli), json_object_get(rep, "limits"), "No user or job has a limit.");
	fprintf(cli_out(cli), "A rebuild gets %" PRIu64 " %% of a busy target.\n",
		json_u64(rep, "rebuild_share"));
	cli_respond(cli, rep);
	return 0;
}

int
run_system_list_limits(struct cli *cli)
{
	json_auto_t *req = json_object();

	return limits_call(cli, req);
}

int
run_system_set_limit(struct cli *cli)
{
	bool has_rate = cli_value(cli, "bytes") != NULL || cli_value(cli, "requests") != NULL;
	json_auto_t *req = json_object();
	uint64_t pct = 0;
	int rc = dmg_number_opt(cli, "rebuild-share", "%", 99, &pct);

	if (rc != 0)
		return rc;
	if (pct != 0 &&
	    (has_rate || cli_value(cli, "user") != NULL || cli_value(cli, "job") != NULL))
		return cli_fail(cli, -DER_INVAL,
				"--rebuild-share is for the whole system; give it alone");
	if (pct != 0) {
		json_object_set_new(req, "rebuild_share", json_integer((json_int_t)pct));
		return limits_call(cli, req);
	}
	if (!has_rate)
		return cli_fail(cli, -DER_INVAL,
				"nothing to set: give --bytes, --requests or both");
	rc = subject_add(cli, req);
	if (rc == 0)
		rc = rate_add(cli, req, "bytes");
	if (rc == 0)
		rc = rate_add(cli, req, "requests");
	return rc != 0 ? rc : limits_call(cli, req);
}

int
run_system_del_limit(struct cli *cli)
{
	json_auto_t *req = json_pack("{s:i,s:i}", "bytes", 0, "requests", 0);
	int rc = subject_add(cli, req);

	return rc != 0 ? rc : limits_call(cli, req);
}

int
run_system_evict(struct cli *cli)
{
	json_auto_t *req = json_object();
	json_t *rep = NULL;
	int rc = subject_add(cli, req);

	if (rc == 0)
		rc = dmg_call(cli, "system-evict", json_incref(req), DMG_CHANGE_MS, NULL, &rep);
	if (rc != 0)
		return rc;
	if (json_u64(rep, "count") == 0) {
		json_decref(rep);
		return cli_fail(cli, -DER_NONEXIST,
				"that user or job has no handle. " SITE_MOUNT_ADVICE);
	}
	fprintf(cli_out(cli), "Pool handles evicted: %" PRIu64 "\n", json_u64(rep, "count"));
	if (cli_value(cli, "job") == NULL)
		fputs(SITE_MOUNT_ADVICE ".\n", cli_out(cli));
	cli_respond(cli, rep);
	return 0;
}
