/*
 * Commands of DAOS that have no meaning in this implementation. Each takes its arguments, and says
 * in one line why and what to do instead. It succeeds only if its goal already holds.
 */
#include <daos_errno.h>

#include "cli/dmg/dmg.h"

#define FLAG(name, letter)                                                                         \
	{                                                                                          \
		name, letter, NULL, "accepted", false                                              \
	}
#define VALUE(name, letter)                                                                        \
	{                                                                                          \
		name, letter, "VALUE", "accepted", false                                           \
	}

/* --- goals that always hold --- */

static int
run_self_heal_eval(struct cli *cli)
{
	json_auto_t *rep = NULL;
	int rc =
	    dmg_call(cli, "pool-list", json_pack("{s:b}", "no_query", 1), DMG_QUERY_MS, NULL, &rep);

	if (rc == 0)
		fprintf(cli_out(cli), "Nothing to evaluate: the management service applies each "
				      "pool's self_heal property continuously\n");
	return rc;
}

const struct cli_cmd dmg_self_heal_cmds[] = {
    {"eval", NULL, "not needed: the policy is applied continuously", NULL, NULL, NULL,
     run_self_heal_eval, 0, 0},
    {0},
};

/* --- the checker --- */

static int
run_check(struct cli *cli)
{
	return cli_fail(
	    cli, -DER_NOTSUPPORTED,
	    "there is no system checker, because one database holds all pools and containers; "
	    "check data with 'daos container check', and an engine's files with 'vos_dump verify'");
}

static const struct cli_opt get_policy_opts[] = {FLAG("last", 'L'), {0}};
static const struct cli_opt query_opts[] = {FLAG("verbose", 'v'), {0}};
static const struct cli_opt set_policy_opts[] = {
    FLAG("reset-defaults", 'd'), FLAG("all-interactive", 'a'), {0}};
static const struct cli_opt start_opts[] = {
    FLAG("dry-run", 'n'),
    FLAG("reset", 'r'),
    VALUE("failout", 'f'),
    VALUE("auto", 'a'),
    FLAG("find-orphans", 'O'),
    VALUE("policies", 'p'),
    {0},
};
#define CHECK_CMD(name, args, opts)                                                                \
	{                                                                                          \
		name, NULL, "refused: there is no system checker", args, opts, NULL, run_check, 0, \
		    UINT32_MAX                                                                     \
	}
const struct cli_cmd dmg_check_cmds[] = {
    CHECK_CMD("disable", NULL, NULL),
    CHECK_CMD("enable", NULL, NULL),
    CHECK_CMD("get-policy", "[classes]", get_policy_opts),
    CHECK_CMD("query", "[pool...]", query_opts),
    CHECK_CMD("repair", "[seq-num] [action]", NULL),
    CHECK_CMD("set-policy", "[policies]", set_policy_opts),
    CHECK_CMD("start", "[pool...]", start_opts),
    CHECK_CMD("stop", "[pool...]", NULL),
    {0},
};

int
run_system_erase(struct cli *cli)
{
	return cli_fail(
	    cli, -DER_NOTSUPPORTED,
	    "the system's database is part of the engines' storage and cannot be "
	    "erased alone; to start anew, "
	    "run 'daos-deploy --destroy', or stop the servers, empty every scm_mount and "
	    "control_metadata path, start them and run 'dmg storage format --force'");
}

/* --- devices, which the kernel drives --- */

static int
run_led(struct cli *cli)
{
	return cli_fail(cli, -DER_NOTSUPPORTED,
			"the kernel drives the devices and their LEDs; use 'ledctl' on the server");
}

int
run_nvme_rebind(struct cli *cli)
{
	return cli_fail(cli, -DER_NOTSUPPORTED,
			"devices stay bound to the kernel's driver, so there is nothing to rebind");
}

int
run_nvme_add_device(struct cli *cli)
{
	return cli_fail(cli, -DER_NOTSUPPORTED,
			"an engine's devices are fixed when it is formatted; add an engine to "
			"daos_server.yml, and then run 'dmg pool extend'");
}

static const struct cli_opt identify_opts[] = {VALUE("timeout", 0), FLAG("reset", 0), {0}};
const struct cli_cmd dmg_led_cmds[] = {
    {"check", NULL, "refused: use ledctl", "[ids]", NULL, NULL, run_led, 0, 1},
    {"identify", NULL, "refused: use ledctl", "[ids]", identify_opts, NULL, run_led, 0, 1},
    {0},
};
const struct cli_opt dmg_nvme_rebind_opts[] = {VALUE("pci-address", 'a'), {0}};
const struct cli_opt dmg_nvme_add_opts[] = {
    VALUE("pci-address", 'a'), VALUE("engine-index", 'e'), VALUE("tier-index", 't'), {0}};
