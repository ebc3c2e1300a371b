/* The advice and the table of `daos container bench`. */
#include "cli/daos/bench/report.h"

#include <math.h>
#include <string.h>

#include "base/bytes.h"
#include "base/cleanup.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/json_fields.h"

#define GAIN_MIN 1.5 /* a smaller difference may be noise */
enum { WAY_NR = 3, BUSY_PCT = 85, SMALL_BYTES = 4096, SMALL_LOSS = 10 };

static const char *const ways[WAY_NR] = {"libdfs", "library", "mount"};

static const struct row {
	const char *title, *key;
} rows[] = {
    {"1 MiB write", "write_bytes_per_second"},  {"1 MiB read", "read_bytes_per_second"},
    {"4 KiB write", "small_writes_per_second"}, {"4 KiB read", "small_reads_per_second"},
    {"create", "creates_per_second"},           {"stat", "stats_per_second"},
    {"remove", "removes_per_second"},           {0},
};

static const json_t *
way_of(const json_t *report, const char *way)
{
	return json_object_get(json_object_get(report, "results"), way);
}

static double
rate_of(const json_t *report, const char *way, const char *key)
{
	return json_number_value(json_object_get(way_of(report, way), key));
}

void
cont_bench_sample_add(json_t *result, const char *key, json_int_t value)
{
	json_auto_t *first = json_pack("{s:{s:[]}}", "samples", key);
	json_t *samples;
	size_t at = 0;

	json_object_update_missing(result, first);
	json_object_update_missing(json_object_get(result, "samples"),
				   json_object_get(first, "samples"));
	samples = json_object_get(json_object_get(result, "samples"), key);
	while (at < json_array_size(samples) &&
	       json_integer_value(json_array_get(samples, at)) < value)
		at++;
	json_array_insert_new(samples, at, json_integer(value));
	json_object_set(result, key, json_array_get(samples, (json_array_size(samples) - 1) / 2));
}

/* Return the slowest or the fastest sample. With a single sample the spread is unknown, so that
 * gives 0 or HUGE_VAL. */
static double
bound_of(const json_t *report, const char *way, const char *key, bool fastest)
{
	const json_t *samples =
	    json_object_get(json_object_get(way_of(report, way), "samples"), key);
	size_t nr = json_array_size(samples);

	if (nr == 1)
		return fastest ? HUGE_VAL : 0;
	return json_number_value(json_array_get(samples, fastest ? nr - 1 : 0));
}

static bool
gains_clearly(const json_t *report, const char *way, const char *other, const char *key)
{
	return bound_of(report, way, key, false) >= bound_of(report, other, key, true) * GAIN_MIN;
}

static void
advise(json_t *advice, const char *kind, json_t *text)
{
	json_array_append_new(advice, json_pack("{s:s,s:o}", "kind", kind, "text", text));
}

/* List the operations in which a way is clearly faster than both others. Returns NULL if there is
 * none. */
static json_t *
gains_text(const json_t *report, const char *way, const char *other, const char *third)
{
	json_t *text = NULL;

	for (const struct row *r = rows; r->key != NULL; r++) {
		double a = rate_of(report, other, r->key), b = rate_of(report, third, r->key);
		double rate = rate_of(report, way, r->key), best = a > b ? a : b;

		if (best > 0 && gains_clearly(report, way, other, r->key) &&
		    gains_clearly(report, way, third, r->key)) {
			json_auto_t *before = text;

			text = json_sprintf("%s%s%s (%.1f times)", json_string_value(before) ?: "",
					    before != NULL ? ", " : "", r->title, rate / best);
		}
	}
	return text;
}

/* Lists the operations in which only some samples show a gain of the library or of the mount. */
static json_t *
doubts_text(const json_t *report)
{
	json_t *text = NULL;

	for (const struct row *r = rows; r->key != NULL; r++) {
		bool doubtful = false;

		for (int w = 1; w < WAY_NR; w++) {
			const char *way = ways[w], *other = ways[WAY_NR - w];

			doubtful |= rate_of(report, way, r->key) > 0 &&
				    rate_of(report, other, r->key) > 0 &&
				    !gains_clearly(report, way, other, r->key) &&
				    bound_of(report, way, r->key, true) >=
					bound_of(report, other, r->key, false) * GAIN_MIN;
		}
		if (doubtful) {
			json_auto_t *before = text;

			text = json_sprintf("%s%s%s", json_string_value(before) ?: "",
					    before != NULL ? ", " : "", r->title);
		}
	}
	return text;
}

static void
ways_advise(const json_t *report, json_t *advice)
{
	json_auto_t *library = gains_text(report, "library", "mount", "mount");
	json_auto_t *mount = gains_text(report, "mount", "library", "library");
	json_auto_t *libdfs = gains_text(report, "libdfs", "library", "mount");
	json_auto_t *doubts = doubts_text(report);

	if (library != NULL)
		advise(
		    advice, "use_library",
		    json_sprintf(
			"The library beats the mount in %s. Run such programs with LD_PRELOAD=%s.",
			json_string_value(library), json_str(report, "library")));
	if (mount != NULL)
		advise(
		    advice, "use_mount",
		    json_sprintf(
			"The mount beats the library in %s. Run such programs without the library.",
			json_string_value(mount)));
	if (libdfs != NULL)
		advise(advice, "use_libdfs",
		       json_sprintf(
			   "libdfs is the fastest in %s. MPI-IO and pydaos can use it directly.",
			   json_string_value(libdfs)));
	if (doubts != NULL)
		advise(
		    advice, "unclear",
		    json_sprintf("Between the library and the mount it is unclear for %s, because "
				 "the samples vary. Measure with a longer --time, or on an idle "
				 "node.",
				 json_string_value(doubts)));
}

json_t *
cont_bench_advice(const json_t *report)
{
	double large = rate_of(report, "libdfs", "write_bytes_per_second");
	double small = rate_of(report, "libdfs", "small_writes_per_second") * SMALL_BYTES;
	double busy = rate_of(report, "libdfs", "busy_percent");
	uint64_t cpu_nr = json_u64(json_object_get(report, "node"), "processors");
	json_t *advice = json_array();

	if (json_object_get(report, "mount_only") != NULL)
		advise(advice, "ask_for_access",
		       json_string("Only the existing mount was measured, and its caches may have "
				   "helped. libdfs and the library need entries for you in the "
				   "ACLs of the pool and the container."));
	ways_advise(report, advice);
	if (small > 0 && large >= small * SMALL_LOSS)
		advise(advice, "write_large",
		       json_sprintf("Writes of 1 MiB move %.0f times as much as writes of 4 KiB. "
				    "Gather small writes in "
				    "the program, or mount with --write-behind=on for new files.",
				    large / small));
	if (busy >= BUSY_PCT && json_u64(report, "processes") >= cpu_nr)
		advise(advice, "more_nodes",
		       json_string("Large transfers keep this node's processors busy. More nodes "
				   "may get more."));
	else if (large > 0)
		advise(advice, "more_processes",
		       json_string("If more --processes get no more bandwidth, the network or the "
				   "servers are the "
				   "limit. 'dmg system bench' tells an administrator which."));
	return advice;
}

static const char *
cell_text(const json_t *report, const char *way, const char *key, char text[BYTES_STR_LEN])
{
	double rate = rate_of(report, way, key);
	char bytes[BYTES_STR_LEN];

	if (json_object_get(way_of(report, way), key) == NULL)
		return "-";
	if (strstr(key, "bytes") != NULL)
		snprintf(text, BYTES_STR_LEN, "%.20s/s", bytes_fmt_dec((uint64_t)rate, bytes));
	else
		snprintf(text, BYTES_STR_LEN, "%.0f/s", rate);
	return text;
}

void
cont_bench_print(FILE *out, const json_t *report)
{
	const char *cells[1 + WAY_NR] = {"Operation", "libdfs", "Library", "Mount"};
	const json_t *advice = json_object_get(report, "advice");
	struct cli_table *table = cli_table_create(cells, 1 + WAY_NR);
	char texts[WAY_NR][BYTES_STR_LEN];

	if (json_object_get(report, "mount_only") != NULL)
		fprintf(out, "Processes: %u\n\n", (unsigned)json_u64(report, "processes"));
	else
		fprintf(out, "Processes: %u; targets: %u; class of files: %s; chunk size: %s\n\n",
			(unsigned)json_u64(report, "processes"),
			(unsigned)json_u64(report, "targets"), json_cell(report, "file_oclass"),
			bytes_fmt_bin(json_u64(report, "chunk_bytes"), texts[0]));
	for (const struct row *r = rows; r->key != NULL; r++) {
		cells[0] = r->title;
		for (int w = 0; w < WAY_NR; w++)
			cells[1 + w] = cell_text(report, ways[w], r->key, texts[w]);
		cli_table_row(table, cells);
	}
	cli_table_end(table, out, NULL);
	fputc('\n', out);
	for (size_t i = 0; i < json_array_size(advice); i++) {
		CLEANUP(freep)
		char *text = cli_printable(json_str(json_array_get(advice, i), "text"));

		fprintf(out, "%s\n", text);
	}
}
