/* Findings in the order in which people need them: each cause, with the findings that follow from
 * it. */
#include <stdlib.h>
#include <string.h>

#include "toolkit/cmdline/json_fields.h"
#include "toolkit/health/show.h"

enum { POOLS_APART = 3, NAMED_MAX = 12 };

/* These take ranks or targets out of service. */
static const char causes[] =
    " rank_silent rank_stopped rank_starting rank_excluded rank_failed rank_empty rank_flapping "
    "rank_slow rank_not_serving rank_on_probation ranks_unreachable large_frames_lost device_fault "
    "device_failed metadata_device_failed storage_outdated master_key_missing fault_path_changed ";
static const char effects[] =
    " service_degraded pool_degraded pool_rebuilding pool_incomplete rack_down rebuild_waits "
    "container_unprotected container_unreadable container_unclean container_destroyed_damaged "
    "pool_too_narrow ";

static bool
is_one_of(const json_t *finding, const char *kinds)
{
	char word[64];

	snprintf(word, sizeof(word), " %s ", json_str(finding, "kind"));
	return strstr(kinds, word) != NULL;
}

static bool
same(const json_t *a, const json_t *b, const char *key)
{
	return strcmp(json_str(a, key), json_str(b, key)) == 0;
}

/* Do two findings have a rank in common? Their lists of ranks are in ascending order. */
static bool
share_a_rank(const json_t *a, const json_t *b)
{
	const json_t *x = json_object_get(a, "ranks"), *y = json_object_get(b, "ranks");

	for (size_t i = 0, k = 0; i < json_array_size(x) && k < json_array_size(y);) {
		json_int_t d = json_integer_value(json_array_get(x, i)) -
			       json_integer_value(json_array_get(y, k));

		if (d == 0)
			return true;
		*(d < 0 ? &i : &k) += 1;
	}
	return false;
}

/* Is a finding an effect of this group's cause? One with ranks is if it shares a rank with the
 * cause. One without ranks is if it has the same remedy, or if the cause has another effect in the
 * same pool. */
static bool
follows(const json_t *finding, const json_t *group)
{
	const json_t *known = json_object_get(group, "effects");
	const bool is_unclean = strcmp(json_str(finding, "kind"), "container_unclean") == 0;

	if (json_array_size(json_object_get(finding, "ranks")) > 0)
		return share_a_rank(finding, group);
	if (json_str(finding, "command")[0] != '\0' && same(finding, group, "command"))
		return true;
	/* A loss that only its acceptance ends may be older than this cause. */
	if (is_unclean && strncmp(json_str(finding, "command"), "dmg system ", 11) != 0)
		return false;
	for (size_t i = 0; i < json_array_size(known); i++)
		if (json_str(finding, "pool")[0] != '\0' &&
		    same(finding, json_array_get(known, i), "pool"))
			return true;
	return false;
}

static int
weight(const json_t *finding)
{
	const char *severity = json_str(finding, "severity");

	return strcmp(severity, "critical") == 0 ? 2 : strcmp(severity, "warning") == 0;
}

/* Add an effect to a group. With `merge`, only the first effects of a kind are shown, and the last
 * of those lists the further containers or pools. */
static void
effect_add(json_t *group, json_t *finding, bool merge)
{
	json_t *known = json_object_get(group, "effects"), *last = NULL, *names;
	const char *pool = json_str(finding, "pool"), *cont = json_str(finding, "container");
	size_t nr = 0;

	if (weight(finding) > weight(group))
		json_object_set(group, "severity", json_object_get(finding, "severity"));
	for (size_t i = 0; merge && pool[0] != '\0' && i < json_array_size(known); i++) {
		json_t *other = json_array_get(known, i);

		if (same(finding, other, "kind") && same(finding, other, "severity")) {
			last = other;
			nr++;
		}
	}
	if (nr < (cont[0] != '\0' ? 1 : POOLS_APART)) {
		size_t at = json_array_size(known);

		while (at > 0 && weight(json_array_get(known, at - 1)) < weight(finding))
			at--;
		json_array_insert_new(known, at, json_copy(finding));
		return;
	}
	if (json_object_get(last, "others") == NULL)
		json_object_set_new(last, "others", json_array());
	names = json_object_get(last, "others");
	json_array_append_new(names, cont[0] == '\0' ? json_string(pool)
				     : same(finding, last, "pool")
					 ? json_string(cont)
					 : json_sprintf("%s/%s", pool, cont));
}

static void
effect_finish(json_t *effect, const json_t *group)
{
	const json_t *names = json_object_get(effect, "others");
	const size_t nr = json_array_size(names);
	char *text = NULL;
	size_t len;
	FILE *out;

	if (same(effect, group, "command"))
		json_object_set_new(effect, "command", json_null());
	if (nr == 0 || (out = open_memstream(&text, &len)) == NULL)
		return;
	fprintf(out, "%s It also affects %zu more %s%s:", json_str(effect, "text"), nr,
		json_str(effect, "container")[0] != '\0' ? "container" : "pool",
		nr == 1 ? "" : "s");
	for (size_t i = 0; i < nr && i < NAMED_MAX; i++)
		fprintf(out, "%s %s", i > 0 ? "," : "",
			json_string_value(json_array_get(names, i)));
	fputs(nr > NAMED_MAX ? ", and those that 'daos health check -v' names." : ".", out);
	if (fclose(out) == 0)
		json_object_set_new(effect, "text", json_string(text));
	free(text);
	json_object_del(effect, "others");
}

static void
effect_place(json_t *finding, json_t *groups, json_t *rest, bool merge)
{
	json_array_each (group, groups) {
		if (is_one_of(finding, effects) && follows(finding, group)) {
			effect_add(group, finding, merge);
			return;
		}
	}
	json_array_append(rest, finding);
}

json_t *
findings_group(const json_t *findings, bool merge)
{
	json_auto_t *groups = json_array(), *rankless = json_array(), *rest = json_array();
	json_t *sorted = json_array(), *f, *effect;
	size_t i, k;

	json_array_foreach (findings, i, f) {
		if (is_one_of(f, causes) && json_array_append_new(groups, f = json_copy(f)) == 0)
			json_object_set_new(f, "effects", json_array());
	}
	json_array_foreach (findings, i, f) {
		if (is_one_of(f, effects) && json_array_size(json_object_get(f, "ranks")) == 0)
			json_array_append(rankless, f);
		else if (!is_one_of(f, causes))
			effect_place(f, groups, rest, merge);
	}
	json_array_foreach (rankless, i, f)
		effect_place(f, groups, rest, merge);
	json_array_foreach (groups, i, f) {
		json_array_foreach (json_object_get(f, "effects"), k, effect)
			effect_finish(effect, f);
	}
	json_array_extend(groups, rest);
	for (int w = 2; w >= 0; w--)
		for (i = 0; i < json_array_size(groups); i++)
			if (weight(json_array_get(groups, i)) == w)
				json_array_append(sorted, json_array_get(groups, i));
	return sorted;
}
