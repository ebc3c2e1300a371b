/* dmg system upgrade and dmg pool upgrade: enabling the features of the installed release. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "cli/dmg/dmg.h"
#include "toolkit/cmdline/units.h"
#include "proto/conversion.h"
#include "proto/feature.h"

enum { VERSION_MS = 3000 };

void
dmg_releases_add(struct cli *cli, json_t *members)
{
	json_auto_t *releases = json_object(), *hosts = json_array();
	struct dmg_answers answers = {0};
	size_t i;

	json_array_each (m, members) {
		const char *addr = json_str(m, "addr");

		if (json_str(m, "release")[0] == '\0' && json_object_get(releases, addr) == NULL &&
		    json_object_set_new(releases, addr, json_string("")) == 0)
			json_array_append(hosts, json_object_get(m, "addr"));
	}
	if (json_array_size(hosts) == 0)
		return;
	dmg_call_all(cli, hosts, "server-version", NULL, VERSION_MS, &answers);
	for (i = 0; i < answers.nr; i++) {
		const struct http_answer *a = &answers.all[i];
		const char *name = json_str(a->response, "release");

		if (a->rc == 0 || a->rc == -DER_NOSYS)
			json_object_set_new(releases, a->host,
					    json_string(name[0] != '\0' ? name : "unknown"));
	}
	dmg_answers_free(&answers);
	json_array_each (m, members)
		if (json_str(m, "release")[0] == '\0')
			json_object_set(m, "release",
					json_object_get(releases, json_str(m, "addr")));
}

static bool
gained(const json_t *rep, const char *key)
{
	return json_array_size(json_object_get(rep, key)) > 0;
}

/* Return the major version of a release, or 0 for a release that is named by its commit. */
static unsigned long
major_of(const char *release)
{
	char *end;
	const unsigned long major = strtoul(release, &end, 10);

	return *end == '.' ? major : 0;
}

static bool
has_finding(const json_t *system, const char *kind)
{
	const json_t *findings = json_object_get(system, "findings");

	for (size_t i = 0; i < json_array_size(findings); i++)
		if (strcmp(json_str(json_array_get(findings, i), "kind"), kind) == 0)
			return true;
	return false;
}

/* Fetch the list of pools, and the system's state with its findings. The list comes first, because
 * that request waits for the election of a leader. */
static int
system_get(struct cli *cli, const char *what, json_t **ret_system, json_t **ret_pools)
{
	int rc = dmg_call(cli, "pool-list", json_pack("{s:b}", "no_query", true), DMG_QUERY_MS,
			  what, ret_pools);

	return rc != 0 ? rc
		       : dmg_call(cli, "system-query", json_pack("{s:b}", "health", true),
				  DMG_QUERY_MS, what, ret_system);
}

/* Does the system lack the features of release 10? It does if a server runs an older release. The
 * finding system_not_upgraded compares the system with the release of the leader, so it counts only
 * if the newest release is 10. */
static bool
is_below_level_10(struct cli *cli, json_t *system)
{
	json_t *members = json_object_get(system, "members");
	unsigned long oldest = ULONG_MAX, newest = 0;

	dmg_releases_add(cli, members);
	json_array_each (m, members) {
		if (strcmp(json_str(m, "state"), "joined") != 0 ||
		    json_str(m, "release")[0] == '\0')
			continue;
		oldest = MIN(oldest, major_of(json_str(m, "release")));
		newest = MAX(newest, major_of(json_str(m, "release")));
	}
	return oldest < 10 || (newest == 10 && has_finding(system, "system_not_upgraded"));
}

int
dmg_levels_check(struct cli *cli)
{
	json_auto_t *system = NULL, *list = NULL;
	CLEANUP(freep)
	char *names = NULL;
	CLEANUP(freep)
	char *commands = NULL;
	size_t names_len = 0, commands_len = 0, nr = 0;
	FILE *to_names, *to_commands;
	int rc = system_get(cli, "system restart failed", &system, &list);

	if (rc != 0)
		return rc;
	if (has_finding(system, CONVERSION_FINDING))
		return cli_fail(cli, -DER_DF_INCOMPT, "system restart failed: " CONVERSION_TEXT);
	to_names = open_memstream(&names, &names_len);
	to_commands = open_memstream(&commands, &commands_len);
	if (to_names == NULL || to_commands == NULL)
		abort();
	if (is_below_level_10(cli, system)) {
		fputs("the system", to_names);
		fputs("'dmg system upgrade'", to_commands);
		nr++;
	}
	json_array_each (pool, json_object_get(list, "pools")) {
		const char *name =
		    json_str(pool, json_str(pool, "label")[0] != '\0' ? "label" : "uuid");

		if (json_u64(pool, "pool_layout_ver") >= LEVEL_10_LAYOUT ||
		    strcmp(json_str(pool, "state"), "Destroying") == 0)
			continue;
		fprintf(to_names, "%spool %s", nr > 0 ? ", " : "", name);
		fprintf(to_commands, "%s'dmg pool upgrade %s'", nr > 0 ? ", " : "", name);
		nr++;
	}
	fclose(to_names);
	fclose(to_commands);
	return nr == 0 ? 0
		       : cli_fail(cli, -DER_DF_INCOMPT, ROLLING_REFUSAL_FORMAT, names, commands);
}

/* Refuse the upgrade if a server runs an older release. dmg checks that itself, because the leader
 * learns nothing about a server whose engines are stopped. */
static int
older_servers_refuse(struct cli *cli, json_t *system)
{
	json_t *members = json_object_get(system, "members");

	dmg_releases_add(cli, members);
	json_array_each (m, members) {
		const char *release = json_str(m, "release");

		if (release[0] != '\0' && major_of(release) < major_of(RELEASE_NAME))
			return cli_fail(
			    cli, -DER_BUSY,
			    "system upgrade failed: an older release runs on rank %u (%s) "
			    "at %s; install release " RELEASE_NAME " there and restart daos_server",
			    (unsigned)json_u64(m, "rank"), release, json_str(m, "addr"));
	}
	return 0;
}

/* Send the request to upgrade. A server and a leader of an earlier release find nothing to enable,
 * whatever the others run. So if nothing was enabled, it fails if a server is newer than the
 * leader. */
static int
upgrade_call(struct cli *cli, json_t *req, json_t **ret_rep)
{
	json_auto_t *system = NULL;
	int rc = dmg_call(cli, "upgrade", req, DMG_CHANGE_MS, NULL, ret_rep);
	const char *leader;

	if (rc != 0 || gained(*ret_rep, "system_features_enabled") ||
	    gained(*ret_rep, "pool_features_enabled"))
		return rc;
	leader = json_str(*ret_rep, "release");
	system = dmg_ask("system-query", NULL);
	json_array_each (m, json_object_get(system, "members")) {
		if (major_of(json_str(m, "release")) <= major_of(leader))
			continue;
		rc = cli_fail(
		    cli, -DER_BUSY,
		    "upgrade failed: the leader of the management service runs release %s; install "
		    "release %s on every server first ('dmg system query -v' shows them)",
		    leader, json_str(m, "release"));
		json_decref(*ret_rep);
		break;
	}
	return rc;
}

static void
print_system_upgraded(struct cli *cli, const json_t *rep)
{
	fprintf(cli_out(cli),
		"System upgraded to release %s; its servers cannot go back to an earlier one\n",
		json_str(rep, "release"));
}

/* Name the pool and the containers that still have the former default ACL. An upgrade changes no
 * ACL, because some groups may rely on theirs. */
static void
print_old_acls(struct cli *cli, const char *pool, const json_t *rep)
{
	const json_t *list = json_object_get(rep, "containers_with_old_acl"), *c;
	size_t i;

	if (json_is_true(json_object_get(rep, "pool_has_old_acl")))
		fprintf(
		    cli_out(cli),
		    "The pool's group may destroy all its containers, as was the default. To end "
		    "that, run:\n  dmg pool update-acl %s --entry=A:G:GROUP@:rc\n",
		    pool);
	if (json_object_get(rep, "pool_has_old_acl") == NULL)
		cli_warn(cli, "daos_server still runs an earlier release, which cannot check the "
			      "ACLs; restart it, and repeat this command");
	else if (list == NULL)
		cli_warn(cli, "the containers' ACLs could not be read; run the command again");
	json_array_foreach (list, i, c) {
		if (i == 0)
			fprintf(
			    cli_out(cli),
			    "These containers let their group read and change all files, as was "
			    "the default. To end that, each owner runs:\n");
		fprintf(cli_out(cli), "  daos container delete-acl %s %s --principal=GROUP@ # %s\n",
			pool, json_str(c, json_str(c, "label")[0] != '\0' ? "label" : "uuid"),
			json_str(c, "owner"));
	}
}

int
run_pool_upgrade(struct cli *cli)
{
	const char *pool = cli_arg(cli, 0);
	json_auto_t *query = json_pack("{s:s,s:b}", "pool", pool, "health_only", true);
	json_auto_t *system = NULL, *list = NULL, *before = NULL;
	json_t *rep = NULL, *name;
	unsigned moves_pct;
	size_t i;
	int rc;

	if (pool[0] == '\0')
		return cli_fail(cli, -DER_INVAL, "name the pool by its label or UUID");
	rc = system_get(cli, "pool upgrade failed", &system, &list);
	if (rc != 0)
		return rc;
	before = dmg_ask("pool-query", query);
	moves_pct = (unsigned)json_u64(before, "upgrade_moves_percent");
	if (moves_pct > 0)
		fprintf(cli_out(cli),
			"The upgrade renews the placement, and moves about %u%% of the data in the "
			"background; 'dmg pool rebuild stop %s' pauses that\n",
			moves_pct, pool);
	fflush(cli_out(cli));
	rc = upgrade_call(cli, json_pack("{s:s}", "pool", pool), &rep);
	if (rc != 0)
		return rc;
	json_object_set_new(rep, "moves_percent", json_integer(moves_pct));
	if (gained(rep, "system_features_enabled"))
		print_system_upgraded(cli, rep);
	if (gained(rep, "pool_features_enabled")) {
		fprintf(cli_out(cli), "Pool-upgrade command succeeded; pool %s now has", pool);
		json_array_foreach (json_object_get(rep, "pool_features_enabled"), i, name)
			fprintf(cli_out(cli), "%s %s", i > 0 ? "," : ":", json_string_value(name));
		fprintf(cli_out(cli), "\n");
	} else if (moves_pct == 0) {
		fprintf(cli_out(cli), "Pool %s needs no upgrade for release %s\n", pool,
			json_str(rep, "release"));
	}
	print_old_acls(cli, pool, rep);
	cli_respond(cli, rep);
	return 0;
}

int
run_system_upgrade(struct cli *cli)
{
	json_auto_t *system = NULL, *list = NULL;
	int rc = system_get(cli, "system upgrade failed", &system, &list);
	bool converts = has_finding(system, CONVERSION_FINDING);
	json_t *rep = NULL;

	if (converts)
		rc = older_servers_refuse(cli, system);
	if (rc == 0)
		rc = upgrade_call(cli, NULL, &rep);
	if (rc != 0)
		return rc;
	if (converts)
		fprintf(cli_out(cli),
			"System and pools converted; the leader of the management service "
			"has saved its earlier state as " UNCONVERTED_FILE "\n");
	if (gained(rep, "system_features_enabled")) {
		print_system_upgraded(cli, rep);
		fprintf(cli_out(cli), "'dmg pool list' shows the pools that can be upgraded\n");
	} else {
		fprintf(cli_out(cli), "The system needs no upgrade for release %s\n",
			json_str(rep, "release"));
	}
	cli_respond(cli, rep);
	return 0;
}
