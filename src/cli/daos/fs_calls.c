/*
 * daos filesystem query: the table of the calls that a mount has served, and of the time that they
 * took.
 */
#include <inttypes.h>
#include <stdcountof.h>

#include "base/bytes.h"
#include "base/time_units.h"
#include "cli/daos/daos_cmd.h"
#include "client/duns/usage.h"

static const char *const call_names[CALL_KIND_NR] = {
    [CALL_LOOKUP] = "lookup", [CALL_STAT] = "stat",     [CALL_OPEN] = "open",
    [CALL_CLOSE] = "close",   [CALL_READ] = "read",     [CALL_WRITE] = "write",
    [CALL_SYNC] = "fsync",    [CALL_CREATE] = "create", [CALL_REMOVE] = "remove",
    [CALL_RENAME] = "rename", [CALL_LIST] = "readdir",  [CALL_SETATTR] = "setattr",
    [CALL_XATTR] = "xattr",   [CALL_LOCK] = "lock",     [CALL_OTHER] = "other",
};
enum { TEXT_LEN = 32 };

static const char *
time_text(uint64_t ns, char text[TEXT_LEN])
{
	if (ns >= SECOND_NS || ns == 0)
		snprintf(text, TEXT_LEN, "%.1f s", (double)ns / SECOND_NS);
	else
		snprintf(text, TEXT_LEN, ns >= 10 * MS_NS ? "%.0f ms" : "%.3f ms",
			 (double)ns / MS_NS);
	return text;
}

static json_t *
row_add(struct cli_table *table, const char *name, struct dfuse_call c, double per_s)
{
	char nr[TEXT_LEN], bytes[BYTES_STR_LEN], all[TEXT_LEN], mean[TEXT_LEN], cached[TEXT_LEN];

	if (c.nr > 0) {
		snprintf(nr, sizeof(nr), per_s == 1 ? "%.0f" : "%.1f", (double)c.nr * per_s);
		snprintf(cached, sizeof(cached), "%" PRIu64 "%%", c.cached_nr * 100 / c.nr);
		bytes_fmt_bin((uint64_t)((double)c.bytes * per_s), bytes);
		cli_table_row(table, (const char *[]){name, nr, c.bytes > 0 ? bytes : "-",
						      time_text(c.ns, all),
						      time_text(c.ns / c.nr, mean), cached});
	}
	return json_pack("{s:I,s:I,s:f,s:I}", "calls", (json_int_t)c.nr, "bytes",
			 (json_int_t)c.bytes, "seconds", (double)c.ns / SECOND_NS, "from_cache",
			 (json_int_t)c.cached_nr);
}

struct advice {
	const char *cause, *mode, *risk;
};

/* What other nodes, limits and absent servers hold up would wait with write-behind too. */
static const struct advice *
advice_choose(const struct dfuse_calls *now, const struct dfuse_calls *was, uint64_t *ret_percent)
{
	constexpr uint64_t enough_calls = 100;
	static const struct advice writes = {
	    "small writes", "on",
	    "It gathers the writes of new files until close or fsync, for about a second at most.\n"
	    "If the node fails meanwhile, those writes are lost, although they have returned."};
	static const struct advice files = {
	    "new files and their small writes", "all",
	    "It stores changes about a second later, even after close. If the node fails "
	    "meanwhile,\n"
	    "they are lost, and a mount that has lost any becomes read-only. Use it only on a "
	    "mount\n"
	    "that serves a single job, and end each step of the job with `sync DIR`."};
	const uint64_t other_ns = now->recall_ns - was->recall_ns + now->limit_ns - was->limit_ns +
				  now->absence_ns - was->absence_ns;
	const uint64_t write_ns =
	    now->delay == DELAYS_NOTHING ? now->small_write_ns - was->small_write_ns : 0;
	const uint64_t create_ns = now->of[CALL_CREATE].ns - was->of[CALL_CREATE].ns;
	uint64_t all_ns = 0, nr = 0;

	for (int k = 0; k < CALL_KIND_NR; k++) {
		const struct dfuse_call *a = &now->of[k], *b = &was->of[k];

		all_ns += a->ns - b->ns;
		if (k == CALL_CREATE || (k == CALL_WRITE && write_ns > 0))
			nr += (a->nr - a->cached_nr) - (b->nr - b->cached_nr);
	}
	if (now->delay == DELAYS_UNKNOWN || now->delay == DELAYS_ALL || nr < enough_calls ||
	    write_ns + create_ns <= other_ns + all_ns / 2)
		return nullptr;
	/* The smaller risk, if it gains nearly as much. */
	if (write_ns > other_ns + all_ns / 2 && write_ns > 4 * create_ns) {
		*ret_percent = (write_ns - other_ns) / (all_ns / 100 + 1);
		return &writes;
	}
	*ret_percent = (write_ns + create_ns - other_ns) / (all_ns / 100 + 1);
	return &files;
}

static json_t *
advice_show(FILE *out, const struct dfuse_calls *now, const struct dfuse_calls *was)
{
	uint64_t percent;
	const struct advice *a = advice_choose(now, was, &percent);

	if (a == nullptr)
		return json_null();
	fprintf(out, "\n%" PRIu64 "%% of the time went to %s, which each wait for the drives.\n",
		percent, a->cause);
	fprintf(out, "A mount with --write-behind=%s would be faster.\n%s\n", a->mode, a->risk);
	return json_pack("{s:s,s:I,s:s,s:s}", "cause", a->cause, "percent", (json_int_t)percent,
			 "write_behind", a->mode, "risk", a->risk);
}

json_t *
calls_show(struct cli *cli, const struct dfuse_calls *now, const struct dfuse_calls *before)
{
	const bool rates = before != NULL;
	const struct dfuse_calls was = rates ? *before : (struct dfuse_calls){0};
	const double seconds = (double)(now->age_ns - was.age_ns) / SECOND_NS;
	struct cli_table *table = cli_table_create(
	    (const char *[]){"Call", rates ? "Calls/s" : "Calls", rates ? "Bytes/s" : "Bytes",
			     "Time", "Mean", "From Cache"},
	    6);
	const struct {
		const char *key, *text;
		uint64_t ns;
	} waits[] = {
	    {"recalls", "other nodes' caches", now->recall_ns - was.recall_ns},
	    {"locks", "locks", now->of[CALL_LOCK].ns - was.of[CALL_LOCK].ns},
	    {"limits", "limits and other jobs", now->limit_ns - was.limit_ns},
	    {"absent_servers", "absent servers", now->absence_ns - was.absence_ns},
	};
	json_t *calls = json_object(), *waited = json_object();
	FILE *out = cli_out(cli);
	char text[TEXT_LEN];

	for (int k = 0; k < CALL_KIND_NR; k++) {
		const struct dfuse_call *a = &now->of[k], *b = &was.of[k];
		const struct dfuse_call c = {a->nr - b->nr, a->bytes - b->bytes, a->ns - b->ns,
					     a->cached_nr - b->cached_nr};

		json_object_set_new(calls, call_names[k],
				    row_add(table, call_names[k], c, rates ? 1 / seconds : 1));
	}
	fprintf(out, rates ? "\nIn the last %.1f s:\n" : "\nSince dfuse started, %.0f s ago:\n",
		seconds);
	cli_table_end(table, out, "No calls.\n");
	for (size_t i = 0; i < countof(waits); i++) {
		fprintf(out, "%s %s %s", i == 0 ? "Waited for" : ",", waits[i].text,
			time_text(waits[i].ns, text));
		json_object_set_new(waited, waits[i].key,
				    json_real((double)waits[i].ns / SECOND_NS));
	}
	fprintf(out, ".\n");
	return json_pack("{s:f,s:o,s:o,s:o}", "seconds", seconds, "calls", calls, "waited_seconds",
			 waited, "advice", advice_show(out, now, &was));
}
