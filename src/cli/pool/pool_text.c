/* Pools in words: see pool_text.h. Input is the JSON that -j prints, so both forms always agree. */
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "cli/pool/pool_text.h"
#include "toolkit/cmdline/json_fields.h"

static void
ranks_line(FILE *out, const char *title, const json_t *a)
{
	char *text;

	if (json_array_size(a) == 0)
		return;
	text = cli_json_ranks_text(a, false);
	fprintf(out, "- %s ranks: %s\n", title, text == NULL ? "?" : text);
	free(text);
}

static const char *
tier_name(const json_t *tier)
{
	return strcmp(json_str(tier, "media_type"), "scm") == 0 ? "SCM" : "NVME";
}

void
pool_rebuild_print(FILE *out, const json_t *rb)
{
	long long status = json_integer_value(json_object_get(rb, "status"));
	const json_t *missing = json_array_get(json_object_get(rb, "waits_for_ranks"), 0);
	char size[BYTES_STR_LEN];

	if (!json_is_object(rb)) {
		fprintf(out, "- No rebuild status available.\n");
		return;
	}
	if (status != 0) {
		fprintf(out, "- Rebuild %s (state=%s, status=%lld)\n",
			json_str(rb, "derived_state"), json_str(rb, "state"), status);
		return;
	}
	fprintf(out, "- Rebuild %s, %llu objs, %llu recs", json_str(rb, "derived_state"),
		(unsigned long long)json_u64(rb, "objects"),
		(unsigned long long)json_u64(rb, "records"));
	if (json_u64(rb, "bytes") > 0)
		fprintf(out, ", %s", bytes_fmt_dec(json_u64(rb, "bytes"), size));
	if (missing != NULL)
		fprintf(out, ", waiting for rank %lld", (long long)json_integer_value(missing));
	else if (json_u64(rb, "seconds_left") > 0)
		fprintf(out, ", about %llu s left",
			(unsigned long long)json_u64(rb, "seconds_left"));
	fputc('\n', out);
}

static void
survival_print(FILE *out, const json_t *racks)
{
	const json_t *classes = json_object_get(racks, "default_classes");
	const unsigned away_nr = (unsigned)json_u64(racks, "servers_away");
	const unsigned wide_nr = (unsigned)json_u64(racks, "wide_containers");
	unsigned nr = 0;

	if (!json_is_object(racks))
		return;
	fprintf(out, "- Loss of one rack (the pool is in %u", (unsigned)json_u64(racks, "count"));
	if (away_nr > 0)
		fprintf(out, ", and already lacks data on %u server%s", away_nr,
			away_nr > 1 ? "s" : "");
	fprintf(out, "): ");
	json_array_each (c, classes)
		if (json_is_true(json_object_get(c, "survives_rack")))
			fprintf(out, "%s%u",
				nr++ == 0 ? "the default classes survive it with rd_fac " : ", ",
				(unsigned)json_u64(c, "rd_fac"));
	if (nr == 0)
		fprintf(out, "containers survive only rd_fac servers%s",
			json_is_true(json_object_get(racks, "by_racks")) ? ""
									 : " (by_racks is off)");
	if (nr > 0 && wide_nr > 0)
		fprintf(out, ", but the wider ones in container %s",
			json_str(racks, "first_wide_container"));
	if (nr > 0 && wide_nr > 1)
		fprintf(out, " and %u more", wide_nr - 1);
	if (nr > 0 && wide_nr > 0)
		fprintf(out, " may not");
	fprintf(out, "; the management service %s\n",
		json_is_true(json_object_get(racks, "service_survives_rack")) ? "survives it"
									      : "may stop");
}

static void
class_print(FILE *out, unsigned data_nr, unsigned rd_fac)
{
	char name[32];

	if (data_nr > 1)
		snprintf(name, sizeof(name), "EC_%uP%u", data_nr, rd_fac);
	else
		snprintf(name, sizeof(name), "RP_%u", rd_fac + 1);
	fprintf(out, "%s (%.2f times the data)", name,
		1 + (double)rd_fac / (data_nr > 1 ? data_nr : 1));
}

void
pool_racks_print(FILE *out, const json_t *racks)
{
	const json_t *classes = json_object_get(racks, "default_classes");

	if (!json_is_true(json_object_get(racks, "by_racks")))
		return;
	fprintf(out,
		"The pool spreads each redundancy group over its %llu racks. Files get these "
		"classes by default:\n",
		(unsigned long long)json_u64(racks, "count"));
	json_array_each (c, classes) {
		const unsigned rd_fac = (unsigned)json_u64(c, "rd_fac");

		fprintf(out, "  rd_fac %u: ", rd_fac);
		class_print(out, (unsigned)json_u64(c, "data_members"), rd_fac);
		if (json_u64(c, "data_members") != json_u64(c, "data_members_without_racks")) {
			fprintf(out, " instead of ");
			class_print(out, (unsigned)json_u64(c, "data_members_without_racks"),
				    rd_fac);
		}
		fprintf(out, "; %s the loss of one rack",
			json_is_true(json_object_get(c, "survives_rack")) ? "survives"
									  : "does not survive");
		if (json_u64(c, "usable_percent") < 100)
			fprintf(out, "; can fill %llu%% of the pool",
				(unsigned long long)json_u64(c, "usable_percent"));
		fputc('\n', out);
	}
	fprintf(out, "To decline this, create the pool with --properties=by_racks:off, or give a "
		     "container its own --file-oclass.\n\n");
}

void
pool_targets_print(struct cli *cli, const json_t *infos)
{
	char total[BYTES_STR_LEN], free_text[BYTES_STR_LEN];

	json_array_each (info, infos) {
		const json_t *tiers = json_object_get(info, "space");

		fprintf(cli_out(cli), "Target: state %s\n", json_str(info, "target_state"));
		for (size_t k = 0; k < json_array_size(tiers); k++) {
			const json_t *t = json_array_get(tiers, k);

			fprintf(cli_out(cli),
				"- Storage tier %zu (%s):\n  Total size: %s\n  Free: %s\n", k,
				tier_name(t), bytes_fmt_dec(json_u64(t, "total"), total),
				bytes_fmt_dec(json_u64(t, "free"), free_text));
		}
	}
}

static void
health_print(FILE *out, const json_t *pool, bool show_enabled)
{
	const json_t *rb = json_object_get(pool, "rebuild");

	fprintf(out, "Pool health info:\n");
	if (show_enabled)
		ranks_line(out, "Enabled", json_object_get(pool, "enabled_ranks"));
	ranks_line(out, "Disabled", json_object_get(pool, "disabled_ranks"));
	ranks_line(out, "Dead", json_object_get(pool, "dead_ranks"));
	pool_rebuild_print(out, rb);
	fprintf(out, "- Data redundancy: %s\n",
		json_is_true(json_object_get(rb, "degraded")) ? "degraded" : "normal");
	survival_print(out, json_object_get(pool, "racks"));
}

static bool
needs_upgrade(const json_t *pool)
{
	return json_u64(pool, "pool_layout_ver") < json_u64(pool, "upgrade_layout_ver");
}

/* The bulk tier holds the files, if there is one. */
static void
usable_print(FILE *out, const json_t *redundancy, const json_t *tiers)
{
	const json_t *tier = json_array_get(tiers, json_u64(json_array_get(tiers, 1), "total") > 0);
	const uint64_t rd_fac = json_u64(redundancy, "rd_fac");
	const uint64_t data_nr = json_u64(redundancy, "data_members");
	const uint64_t usable = json_u64(redundancy, "usable_bytes");
	char size[BYTES_STR_LEN], left[BYTES_STR_LEN];
	uint64_t free_bytes;

	if (data_nr == 0)
		return;
	free_bytes = json_u64(tier, "free") / (data_nr + rd_fac) * data_nr;
	fprintf(out, "- Usable for files with rd_fac %u: %s, of which %s are free\n",
		(unsigned)rd_fac, bytes_fmt_dec(usable, size),
		bytes_fmt_dec(free_bytes < usable ? free_bytes : usable, left));
}

void
pool_query_print(struct cli *cli, const json_t *pool, bool show_enabled)
{
	FILE *out = cli_out(cli);
	const json_t *tiers = json_object_get(pool, "tier_stats");
	char a[BYTES_STR_LEN], b[BYTES_STR_LEN], c[BYTES_STR_LEN], d[BYTES_STR_LEN];
	uint64_t reserve = json_u64(json_array_get(tiers, 0), "reserve") +
			   json_u64(json_array_get(tiers, 1), "reserve");
	size_t i;

	fprintf(out, "Pool %s, ntarget=%llu, disabled=%llu, leader=%llu, version=%llu, state=%s\n",
		json_str(pool, "uuid"), (unsigned long long)json_u64(pool, "total_targets"),
		(unsigned long long)json_u64(pool, "disabled_targets"),
		(unsigned long long)json_u64(pool, "svc_ldr"),
		(unsigned long long)json_u64(pool, "version"), json_str(pool, "state"));
	if (needs_upgrade(pool))
		fprintf(out,
			"Pool layout out of date (%llu < %llu) -- see `dmg pool upgrade` for "
			"details.\n",
			(unsigned long long)json_u64(pool, "pool_layout_ver"),
			(unsigned long long)json_u64(pool, "upgrade_layout_ver"));
	if (json_u64(pool, "upgrade_moves_percent") > 0)
		fprintf(
		    out,
		    "Placement still counts ranks that have left; `dmg pool upgrade` renews it, "
		    "and moves about %u%% of the data.\n",
		    (unsigned)json_u64(pool, "upgrade_moves_percent"));
	health_print(out, pool, show_enabled);
	if (!json_is_array(tiers))
		return;
	fprintf(out, "Pool space info:\n- Target count:%llu\n",
		(unsigned long long)json_u64(pool, "active_targets"));
	if (reserve != 0)
		fprintf(out, "- Reserve (space_rb): %s\n", bytes_fmt_dec(reserve, a));
	for (i = 0; i < json_array_size(tiers); i++) {
		const json_t *t = json_array_get(tiers, i);

		fprintf(out,
			"- Storage tier %zu (%s):\n  Total size: %s\n  Free: %s, min:%s, max:%s, "
			"mean:%s\n",
			i, tier_name(t), bytes_fmt_dec(json_u64(t, "total"), a),
			bytes_fmt_dec(json_u64(t, "free"), b), bytes_fmt_dec(json_u64(t, "min"), c),
			bytes_fmt_dec(json_u64(t, "max"), d),
			bytes_fmt_dec(json_u64(t, "mean"), (char[BYTES_STR_LEN]){0}));
	}
	usable_print(out, json_object_get(pool, "redundancy"), tiers);
}

/* --- lists --- */

struct cells {
	char text[12][64];
	const char *row[12];
};

static void
percent(char out[64], uint64_t part, uint64_t whole)
{
	snprintf(out, 64, "%llu%%", whole == 0 ? 0ull : (unsigned long long)(part * 100 / whole));
}

static const json_t *
tier(const json_t *pool, size_t i)
{
	return json_array_get(json_object_get(pool, "tier_stats"), i);
}

static uint64_t
imbalance(const json_t *pool, size_t i)
{
	return json_u64(json_array_get(json_object_get(pool, "usage"), i), "imbalance");
}

/* Sizes add up over the tiers; usage is that of the fuller one. */
static void
row_normal(const json_t *pool, struct cells *c)
{
	uint64_t total = 0, used_max = 0, imb = 0;
	char size[BYTES_STR_LEN];
	size_t i;

	for (i = 0; i < 2; i++) {
		uint64_t t = json_u64(tier(pool, i), "total");
		uint64_t usable = t - json_u64(tier(pool, i), "reserve");
		uint64_t used =
		    usable == 0 ? 0 : (usable - json_u64(tier(pool, i), "free")) * 100 / usable;

		total += t;
		used_max = used > used_max ? used : used_max;
		imb = imbalance(pool, i) > imb ? imbalance(pool, i) : imb;
	}
	snprintf(c->text[1], 64, "%s", bytes_fmt_dec(total, size));
	snprintf(c->text[3], 64, "%llu%%", (unsigned long long)used_max);
	snprintf(c->text[4], 64, "%llu%%", (unsigned long long)imb);
	snprintf(c->text[5], 64, "%llu/%llu",
		 (unsigned long long)json_u64(pool, "disabled_targets"),
		 (unsigned long long)json_u64(pool, "total_targets"));
	snprintf(c->text[2], 64, "%s", json_str(pool, "state"));
}

static void
row_verbose(const json_t *pool, struct cells *c)
{
	char size[BYTES_STR_LEN];
	char *svc = cli_json_ranks_text(json_object_get(pool, "svc_reps"), true);
	const json_t *rb = json_object_get(pool, "rebuild");
	size_t i;

	snprintf(c->text[1], 64, "%s", json_str(pool, "uuid"));
	snprintf(c->text[2], 64, "%s", json_str(pool, "state"));
	snprintf(c->text[3], 64, "%s", svc == NULL ? "" : svc);
	for (i = 0; i < 2; i++) {
		uint64_t total = json_u64(tier(pool, i), "total");
		uint64_t used =
		    total - json_u64(tier(pool, i), "free") - json_u64(tier(pool, i), "reserve");

		snprintf(c->text[4 + 3 * i], 64, "%s", bytes_fmt_dec(total, size));
		snprintf(c->text[5 + 3 * i], 64, "%s", bytes_fmt_dec(used, size));
		percent(c->text[6 + 3 * i], imbalance(pool, i), 100);
	}
	snprintf(c->text[10], 64, "%llu/%llu",
		 (unsigned long long)json_u64(pool, "disabled_targets"),
		 (unsigned long long)json_u64(pool, "total_targets"));
	snprintf(c->text[11], 64, "%s",
		 json_is_object(rb) ? json_str(rb, "derived_state") : "unknown");
	free(svc);
}

/* These come last, because scripts count the columns before them. */
static void
usable_cells(const json_t *pool, char cells[2][BYTES_STR_LEN])
{
	const json_t *r = json_object_get(pool, "redundancy");

	if (r == NULL)
		return;
	snprintf(cells[0], BYTES_STR_LEN, "%u", (unsigned)json_u64(r, "rd_fac"));
	bytes_fmt_dec(json_u64(r, "usable_bytes"), cells[1]);
}

void
pool_list_print(struct cli *cli, const json_t *pools, bool brief, bool verbose)
{
	enum { COLUMN_MAX = 15 };
	const char *plain_titles[COLUMN_MAX] = {"Pool",      "Size",     "State",         "Used",
						"Imbalance", "Disabled", "UpgradeNeeded?"};
	const char *verbose_titles[COLUMN_MAX] = {
	    "Label",    "UUID",           "State",        "SvcReps",   "SCM Size",
	    "SCM Used", "SCM Imbalance",  "NVME Size",    "NVME Used", "NVME Imbalance",
	    "Disabled", "UpgradeNeeded?", "Rebuild State"};
	static const char *const brief_titles[] = {"Pool", "State"};
	const char **titles = verbose ? verbose_titles : plain_titles;
	bool upgrades = false;
	struct cli_table *t;
	size_t i, j, nr;

	for (i = 0; i < json_array_size(pools); i++)
		upgrades |= needs_upgrade(json_array_get(pools, i));
	if (json_array_size(pools) == 0) {
		fprintf(cli_out(cli), "No pools in system\n");
		return;
	}
	nr = verbose ? 13 : upgrades ? 7 : 6;
	titles[nr] = "rd_fac";
	titles[nr + 1] = "Usable";
	t = brief && !verbose ? cli_table_create(brief_titles, 2)
			      : cli_table_create(titles, nr + 2);
	json_array_each (pool, pools) {
		const char *name = json_str(pool, "label")[0] != '\0' ? json_str(pool, "label")
								      : json_str(pool, "uuid");
		char upgrade[32], usable[2][BYTES_STR_LEN] = {"-", "-"};
		struct cells c = {0};
		const char *row[COLUMN_MAX];

		if (verbose)
			row_verbose(pool, &c);
		else if (brief)
			snprintf(c.text[1], 64, "%s", json_str(pool, "state"));
		else
			row_normal(pool, &c);
		row[0] = name;
		for (j = 1; j < 11; j++)
			row[j] = c.text[j];
		snprintf(upgrade, sizeof(upgrade), "%u->%u",
			 (unsigned)json_u64(pool, "pool_layout_ver"),
			 (unsigned)json_u64(pool, "upgrade_layout_ver"));
		row[verbose ? 11 : 6] = needs_upgrade(pool) ? upgrade : "None";
		row[12] = c.text[11];
		usable_cells(pool, usable);
		row[nr] = usable[0];
		row[nr + 1] = usable[1];
		cli_table_row(t, row);
	}
	cli_table_end(t, cli_out(cli), NULL);
	fprintf(cli_out(cli), "\n");
}
