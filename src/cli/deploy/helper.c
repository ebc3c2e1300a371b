/*
 * Gives daos-deploy the code that it shares with dmg and daos_server, on a machine that may have
 * neither. It reads one JSON object, and prints one with the result or with "error".
 *
 *	hosts		{"list"} -> {"hosts"}
 *	plan		see toolkit/hardware/README.md
 *	certificates	{"directory", "renew", "agents", "admins"} -> {"certificates"}
 *	redundancy	{"domains", "rd_fac" or null} -> {"rd_fac", "data_members"}
 */
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/control/certgen.h"
#include "toolkit/control/hostlist.h"
#include "toolkit/hardware/plan.h"
#include "proto/default_class.h"
#include "proto/default_redundancy.h"

static json_t *
hosts_run(const json_t *request)
{
	char **hosts = NULL;
	uint32_t nr = 0;
	json_t *names;

	if (hosts_expand(json_str(request, "list"), &hosts, &nr) != 0)
		return json_pack("{s:o}", "error",
				 json_sprintf("write rising ranges such as [1-5,8], for at most %d "
					      "names",
					      HOSTS_MAX));
	names = json_array();
	for (uint32_t i = 0; i < nr; i++)
		json_array_append_new(names, cli_json_text(hosts[i]));
	hosts_free(hosts, nr);
	return json_pack("{s:o}", "hosts", names);
}

static json_t *
certificates_run(const json_t *request)
{
	struct certgen_conf conf = {.dir = json_str(request, "directory"),
				    .now_s = time(NULL),
				    .days = CERTGEN_DAYS_DEFAULT,
				    .renew = json_is_true(json_object_get(request, "renew")),
				    .agents = json_object_get(request, "agents"),
				    .admins = json_object_get(request, "admins")};
	json_auto_t *report = json_array();
	char err[CONF_ERR_LEN];

	if (certgen_run(&conf, report, err) != 0)
		return json_pack("{s:o}", "error", cli_json_text(err));
	return json_pack("{s:O}", "certificates", report);
}

static json_t *
redundancy_run(const json_t *request)
{
	const uint32_t domain_nr = (uint32_t)json_u64(request, "domains");
	const uint32_t rd_fac = json_is_integer(json_object_get(request, "rd_fac"))
				    ? (uint32_t)json_u64(request, "rd_fac")
				    : pool_default_rd_fac(domain_nr);

	return json_pack("{s:i,s:i}", "rd_fac", (int)rd_fac, "data_members",
			 (int)oclass_default_data_nr(CLASS_RULE_NEWEST, rd_fac, domain_nr, 0));
}

int
main(int argc, char **argv)
{
	static const struct {
		const char *name;
		json_t *(*run)(const json_t *request);
	} verbs[] = {{"hosts", hosts_run},
		     {"plan", hardware_plan},
		     {"certificates", certificates_run},
		     {"redundancy", redundancy_run}};

	for (size_t i = 0; argc == 2 && i < countof(verbs); i++) {
		if (strcmp(argv[1], verbs[i].name) == 0) {
			json_error_t error;
			json_auto_t *request = json_loadf(stdin, 0, &error);
			json_auto_t *result =
			    request != NULL
				? verbs[i].run(request)
				: json_pack("{s:o}", "error", cli_json_text(error.text));

			return json_dumpf(result, stdout, JSON_COMPACT) != 0 || fflush(stdout) != 0;
		}
	}
	fputs("ERROR: daos-deploy-helper: only daos-deploy runs this program\n", stderr);
	return 2;
}
