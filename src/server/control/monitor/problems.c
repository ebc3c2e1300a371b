/*
 * What is wrong with a system, and which command mends it. The advice is that of
 * docs/troubleshooting.md. A pure function of the status document.
 */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "client/cmdline/cli.h"
#include "server/control/monitor/monitor_internal.h"

#define FULL_WARNING  0.90
#define FULL_CRITICAL 0.99

enum severity { CRITICAL, WARNING, NOTICE, SEVERITY_NR };

struct findings {
	const json_t *status;
	json_t *by_severity[SEVERITY_NR];
};

/* Takes text and command, which may be NULL. */
static void
report(struct findings *f, enum severity severity, json_t *text, json_t *command)
{
	static const char *const names[] = {"critical", "warning", "notice"};

	json_array_append_new(f->by_severity[severity],
			      json_pack("{s:s,s:o,s:o?}", "severity", names[severity], "text", text,
					"command", command));
}

/* "0-2,5" of a JSON array of numbers; malloced. */
static char *
ranks_text(const json_t *numbers)
{
	CLEANUP(freep)
	uint32_t *ranks = calloc(json_array_size(numbers) + 1, sizeof(*ranks));

	if (ranks == NULL)
		return NULL;
	for (size_t i = 0; i < json_array_size(numbers); i++)
		ranks[i] = (uint32_t)json_integer_value(json_array_get(numbers, i));
	return cli_ranks_text(ranks, json_array_size(numbers), false);
}

/* --- ranks --- */

enum trouble {
	RANK_WELL,
	RANK_DEVICE,
	RANK_SILENT,
	RANK_STOPPED,
	RANK_ERRORED,
	RANK_EMPTY,
	RANK_BARRED,
	RANK_TARGET_FAILED,
	RANK_VALUES_LOST,
	RANK_JOINING,
	TROUBLE_NR,
};

static const struct advice {
	enum severity severity;
	const char *one, *many; /* what follows "Rank 1", and "Ranks 1-2" */
	const char *command;
	bool takes_ranks;
} advices[TROUBLE_NR] = {
    [RANK_DEVICE] =
	{WARNING, "has a device that hangs or keeps failing. To replace the device, stop the rank.",
	 "have devices that hang or keep failing. To replace the devices, stop the ranks.",
	 "dmg system stop", true},
    [RANK_SILENT] =
	{WARNING,
	 "does not answer. Check its machine, its network and its daos_server, and then start it.",
	 "do not answer. Check their machines, networks and daos_server, and then start them.",
	 "dmg system start", true},
    [RANK_STOPPED] = {WARNING, "is stopped.", "are stopped.", "dmg system start", true},
    [RANK_ERRORED] = {WARNING, "has failed. Fix the cause that its log names, and then start it.",
		      "have failed. Fix the causes that their logs name, and then start them.",
		      "dmg system start", true},
    [RANK_EMPTY] = {WARNING,
		    "finds its storage empty. Mount the storage, or replace it if it is lost.",
		    "find their storage empty. Mount the storage, or replace it if it is lost.",
		    "dmg storage format --replace"},
    [RANK_BARRED] = {WARNING, "was excluded by an administrator.",
		     "were excluded by an administrator.", "dmg system clear-exclude", true},
    [RANK_TARGET_FAILED] =
	{WARNING,
	 "cannot open its part of a pool. Restore the files that its log names, or replace them.",
	 "cannot open their parts of a pool. Restore the files that their logs name, or replace "
	 "them.",
	 "dmg storage format --replace"},
    [RANK_VALUES_LOST] =
	{WARNING,
	 "has found corrupt data without a good copy since it started. Its log names the objects.",
	 "have found corrupt data without a good copy since they started. Their logs name the "
	 "objects.",
	 "daos container check POOL CONTAINER"},
    [RANK_JOINING] = {NOTICE, "is starting.", "are starting."},
};

static bool
is_in(const json_t *object, const char *state)
{
	return strcmp(text_at(object, "state"), state) == 0;
}

static enum trouble
trouble_of(const json_t *rank)
{
	if (flag_at(rank, "device_fault"))
		return RANK_DEVICE;
	if (is_in(rank, "stopped") || is_in(rank, "stopping"))
		return RANK_STOPPED;
	if (is_in(rank, "errored"))
		return RANK_ERRORED;
	if (is_in(rank, "awaitformat"))
		return RANK_EMPTY;
	if (is_in(rank, "adminexcluded"))
		return RANK_BARRED;
	if (is_in(rank, "starting") || is_in(rank, "ready"))
		return RANK_JOINING;
	if (!is_in(rank, "joined") || flag_at(rank, "silent"))
		return RANK_SILENT;
	if (number_at(rank, "failed_targets") > 0)
		return RANK_TARGET_FAILED;
	return number_at(rank, "lost_values") > 0 ? RANK_VALUES_LOST : RANK_WELL;
}

/* The numbers of the ranks with this trouble. */
static json_t *
ranks_with(const json_t *status, enum trouble trouble)
{
	const json_t *ranks = json_object_get(status, "ranks");
	json_t *numbers = json_array();

	for (size_t i = 0; i < json_array_size(ranks); i++)
		if (trouble_of(json_array_get(ranks, i)) == trouble)
			json_array_append(numbers,
					  json_object_get(json_array_get(ranks, i), "rank"));
	return numbers;
}

static void
ranks_examine(struct findings *f, enum trouble trouble)
{
	const struct advice *advice = &advices[trouble];
	json_auto_t *numbers = ranks_with(f->status, trouble);
	CLEANUP(freep)
	char *list = ranks_text(numbers);
	bool one = json_array_size(numbers) == 1;

	if (json_array_size(numbers) == 0 || list == NULL)
		return;
	report(f, advice->severity,
	       json_sprintf("%s %s %s", one ? "Rank" : "Ranks", list,
			    one ? advice->one : advice->many),
	       advice->takes_ranks ? json_sprintf("%s --ranks=%s", advice->command, list)
				   : json_string(advice->command));
}

/* --- pools --- */

/* Ranks that run well, and that the pool does without. */
static void
pool_examine_unused(struct findings *f, const json_t *pool, const char *label)
{
	const json_t *disabled = json_object_get(pool, "disabled_ranks");
	json_auto_t *well = ranks_with(f->status, RANK_WELL);
	json_auto_t *unused = json_array();
	CLEANUP(freep)
	char *list = NULL;

	for (size_t d = 0; d < json_array_size(disabled); d++)
		for (size_t w = 0; w < json_array_size(well); w++)
			if (json_equal(json_array_get(disabled, d), json_array_get(well, w)))
				json_array_append(unused, json_array_get(disabled, d));
	list = ranks_text(unused);
	if (json_array_size(unused) > 0 && list != NULL)
		report(f, NOTICE,
		       json_sprintf("Pool %s has excluded or drained targets on rank%s %s.", label,
				    json_array_size(unused) > 1 ? "s" : "", list),
		       json_sprintf("dmg pool reintegrate %s --ranks=%s", label, list));
}

static void
pool_examine_rebuild(struct findings *f, const json_t *pool, const char *label)
{
	const json_t *rebuild = json_object_get(pool, "rebuild");
	const json_t *awaited = json_array_get(json_object_get(rebuild, "waits_for"), 0);
	bool degraded = flag_at(pool, "degraded");

	if (is_in(rebuild, "failed"))
		report(f, CRITICAL,
		       json_sprintf("The rebuild of pool %s has failed with %s. Fix the cause, and "
				    "then resume it.",
				    label, text_at(rebuild, "error")),
		       json_sprintf("dmg pool rebuild start %s", label));
	else if (is_in(rebuild, "stopped"))
		report(f, WARNING, json_sprintf("The rebuild of pool %s is stopped.", label),
		       json_sprintf("dmg pool rebuild start %s", label));
	else if (awaited != NULL)
		report(f, WARNING,
		       json_sprintf("The rebuild of pool %s waits for rank %" JSON_INTEGER_FORMAT
				    ".",
				    label, json_integer_value(awaited)),
		       json_sprintf("dmg system start --ranks=%" JSON_INTEGER_FORMAT,
				    json_integer_value(awaited)));
	else if (is_in(rebuild, "busy"))
		report(f, degraded ? WARNING : NOTICE,
		       json_sprintf("Pool %s is %srebuilding. No command is needed.", label,
				    degraded ? "degraded and " : ""),
		       NULL);
	else if (degraded)
		report(f, WARNING,
		       json_sprintf(
			   "Pool %s is degraded until its missing targets return or are rebuilt.",
			   label),
		       NULL);
	else
		pool_examine_unused(f, pool, label);
}

static void
pool_examine_space(struct findings *f, const json_t *pool, const char *label)
{
	const json_t *tiers = json_object_get(pool, "tiers");

	for (size_t i = 0; i < json_array_size(tiers); i++) {
		const json_t *tier = json_array_get(tiers, i);
		double used = json_number_value(json_object_get(tier, "fullest"));

		if (used >= FULL_WARNING)
			report(f, used >= FULL_CRITICAL ? CRITICAL : WARNING,
			       json_sprintf("The %s tier of pool %s is %d %% full on one target. "
					    "Delete files, snapshots or containers, or add ranks.",
					    strcmp(text_at(tier, "name"), "scm") == 0 ? "metadata"
										      : "bulk",
					    label, (int)(used * 100)),
			       json_sprintf("dmg pool extend %s --ranks=RANKS", label));
	}
}

/* --- the system --- */

static void
system_examine(struct findings *f)
{
	const json_t *ranks = json_object_get(f->status, "ranks");
	const json_t *pools = json_object_get(f->status, "pools");
	json_auto_t *empty = ranks_with(f->status, RANK_EMPTY);

	if (!flag_at(f->status, "service_up") && json_array_size(empty) > 0 &&
	    json_array_size(empty) == json_array_size(ranks)) {
		report(f, CRITICAL,
		       json_string("The storage of this server is empty. Mount it, or format it if "
				   "it is meant to be new."),
		       json_string("dmg storage format"));
		return;
	}
	if (!flag_at(f->status, "service_up"))
		report(f, CRITICAL,
		       json_string("The management service does not answer. Without a majority of "
				   "its replicas, no engine serves I/O."),
		       json_string("dmg system start"));
	else if (!json_is_array(pools))
		report(f, WARNING,
		       json_string("The management service has not listed the pools in time."),
		       json_string("dmg pool list"));
	for (enum trouble trouble = RANK_WELL + 1; trouble < TROUBLE_NR; trouble++)
		ranks_examine(f, trouble);
	for (size_t i = 0; i < json_array_size(pools); i++) {
		const json_t *pool = json_array_get(pools, i);
		/* dmg would take such a label for an option. */
		const char *label =
		    text_at(pool, text_at(pool, "label")[0] == '-' ? "uuid" : "label");

		pool_examine_rebuild(f, pool, label);
		pool_examine_space(f, pool, label);
	}
}

json_t *
problems_find(const json_t *status)
{
	struct findings f = {status, {json_array(), json_array(), json_array()}};
	json_t *all = json_array();

	system_examine(&f);
	for (enum severity severity = 0; severity < SEVERITY_NR; severity++) {
		json_array_extend(all, f.by_severity[severity]);
		json_decref(f.by_severity[severity]);
	}
	return all;
}
