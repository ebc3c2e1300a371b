/* dmg storage: capacity of the servers, formatting. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <daos_errno.h>

#include "base/bytes.h"
#include "cli/dmg/dmg.h"
#include "toolkit/health/show.h"

struct tier_sum {
	uint64_t total, avail;
};

static struct tier_sum
tier_sum(const json_t *rep, const char *tier)
{
	struct tier_sum s = {0};

	json_array_each (e, json_object_get(rep, "engines")) {
		s.total += json_u64(json_object_get(e, tier), "total_bytes");
		s.avail += json_u64(json_object_get(e, tier), "avail_bytes");
	}
	return s;
}

static void
used_text(struct tier_sum s, char *buf, size_t len)
{
	if (s.total == 0)
		snprintf(buf, len, "N/A");
	else
		snprintf(buf, len, "%llu %%",
			 (unsigned long long)((s.total - s.avail) * 100 / s.total));
}

/* One host in the shape scripts know: tiers as namespaces with a mount each. */
static json_t *
host_json(const json_t *rep)
{
	json_t *scm = json_array(), *nvme = json_array();

	json_array_each (e, json_object_get(rep, "engines")) {
		json_t *s = json_object_get(e, "scm");
		json_t *n = json_object_get(e, "nvme");

		json_array_append_new(
		    scm, json_pack("{s:s,s:s,s:s,s:I,s:I,s:{s:s,s:n,s:s,s:s,s:I,s:I,s:I,s:I}}",
				   "uuid", "", "blockdev", "file", "dev", "", "numa_node",
				   (json_int_t)0, "size", (json_int_t)json_u64(s, "total_bytes"),
				   "mount", "class", "file", "device_list", "info", "", "path",
				   json_str(s, "path"), "rank", (json_int_t)json_u64(s, "rank"),
				   "total_bytes", (json_int_t)json_u64(s, "total_bytes"),
				   "avail_bytes", (json_int_t)json_u64(s, "avail_bytes"),
				   "usable_bytes", (json_int_t)json_u64(s, "avail_bytes")));
		if (json_str(n, "path")[0] != '\0')
			json_array_append_new(
			    nvme, json_pack("{s:s,s:I,s:I,s:I}", "path", json_str(n, "path"),
					    "rank", (json_int_t)json_u64(n, "rank"), "total_bytes",
					    (json_int_t)json_u64(n, "total_bytes"), "avail_bytes",
					    (json_int_t)json_u64(n, "avail_bytes")));
	}
	return json_pack("{s:{s:o,s:n,s:o,s:n,s:n,s:b},s:s}", "storage", "nvme_devices", nvme,
			 "scm_modules", "scm_namespaces", scm, "scm_mount_points", "smd_info",
			 "reboot_required", 0, "hosts", json_str(rep, "host"));
}

static int
run_usage(struct cli *cli)
{
	static const char *const titles[] = {"Hosts",      "SCM-Total", "SCM-Free", "SCM-Used",
					     "NVMe-Total", "NVMe-Free", "NVMe-Used"};
	struct cli_table *t = cli_table_create(titles, 7);
	json_t *storage = json_object();
	struct dmg_answers answers = {0};
	int rc = dmg_call_all(cli, NULL, "storage-usage", NULL, DMG_QUERY_MS, &answers);

	for (uint32_t i = 0; i < answers.nr; i++) {
		const struct http_answer *a = &answers.all[i];
		struct tier_sum scm, nvme;
		char c[6][BYTES_STR_LEN];
		char key[32];

		if (a->rc != 0)
			continue;
		scm = tier_sum(a->response, "scm");
		nvme = tier_sum(a->response, "nvme");
		bytes_fmt_dec(scm.total, c[0]);
		bytes_fmt_dec(scm.avail, c[1]);
		used_text(scm, c[2], sizeof(c[2]));
		bytes_fmt_dec(nvme.total, c[3]);
		bytes_fmt_dec(nvme.avail, c[4]);
		used_text(nvme, c[5], sizeof(c[5]));
		cli_table_row(t, (const char *[]){a->host, c[0], c[1], c[2], c[3], c[4], c[5]});
		snprintf(key, sizeof(key), "%u", i + 1);
		json_object_set_new(storage, key, host_json(a->response));
	}
	cli_table_end(t, cli_out(cli), "");
	return dmg_answers_end(cli, rc, &answers, "HostStorage", storage);
}

/* --- devices and pools of the NVMe tier ------------------------------------------------------- */

struct smd_filter {
	uint32_t *ranks; /* NULL: all */
	uint32_t rank_nr;
	const char *uuid; /* NULL: all */
	bool evicted;
	bool health; /* is to be shown */
};

static bool
smd_wanted(const struct smd_filter *f, const json_t *o)
{
	const char *state = json_str(json_object_get(o, "ctrlr"), "dev_state");
	uint32_t i;

	if (f->uuid != NULL && strcasecmp(f->uuid, json_str(o, "uuid")) != 0)
		return false;
	if (f->evicted && strcmp(state, "EVICTED") != 0)
		return false;
	for (i = 0; i < f->rank_nr; i++)
		if (f->ranks[i] == json_u64(o, "rank"))
			return true;
	return f->rank_nr == 0;
}

static void
print_numbers(FILE *out, const char *name, const json_t *a)
{
	json_t *v;
	size_t i;

	fprintf(out, "%s:[", name);
	json_array_foreach (a, i, v)
		fprintf(out, "%s%" JSON_INTEGER_FORMAT, i > 0 ? " " : "", json_integer_value(v));
	fprintf(out, "]");
}

static void
print_health(FILE *out, const json_t *health)
{
	char read[BYTES_STR_LEN], written[BYTES_STR_LEN];

	if (health == NULL) {
		fprintf(out, "      Health Stats Unavailable\n");
		return;
	}
	fprintf(out,
		"      Health Stats:\n        Read Errors:%llu\n        Write Errors:%llu\n"
		"        Checksum Errors:%llu\n        Data Read:%s\n        Data Written:%s\n",
		(unsigned long long)json_u64(health, "bio_read_errs"),
		(unsigned long long)json_u64(health, "bio_write_errs"),
		(unsigned long long)json_u64(health, "checksum_errs"),
		bytes_fmt_dec(json_u64(health, "read_bytes"), read),
		bytes_fmt_dec(json_u64(health, "written_bytes"), written));
}

static json_t *
smd_devices(FILE *out, const json_t *rep, const struct smd_filter *f)
{
	json_t *kept = json_array();

	json_array_each (o, json_object_get(rep, "devices")) {
		json_t *ctrlr = json_object_get(o, "ctrlr");

		if (!smd_wanted(f, o))
			continue;
		if (json_array_size(kept) == 0)
			fprintf(out, "  Devices\n");
		json_array_append(kept, o);
		fprintf(out, "    UUID:%s [TrAddr:%s]\n      Roles:%s ", json_str(o, "uuid"),
			json_str(ctrlr, "pci_addr"), json_str(o, "roles"));
		print_numbers(out, "Targets", json_object_get(o, "tgt_ids"));
		fprintf(out, " Rank:%" JSON_INTEGER_FORMAT " State:%s LED:%s\n",
			json_integer_value(json_object_get(o, "rank")),
			json_str(ctrlr, "dev_state"), json_str(ctrlr, "led_state"));
		if (f->health)
			print_health(out, json_object_get(ctrlr, "health_stats"));
		else
			json_object_del(ctrlr, "health_stats");
	}
	if (json_array_size(kept) > 0)
		return kept;
	fprintf(out, "  No devices found\n");
	json_decref(kept);
	return json_null();
}

/* By uuid: what each rank has of it. */
static json_t *
smd_pools(FILE *out, const json_t *rep, const struct smd_filter *f, bool verbose)
{
	json_t *kept = json_object(), *list;
	const char *uuid;

	json_array_each (o, json_object_get(rep, "pools")) {
		if (!smd_wanted(f, o))
			continue;
		list = json_object_get(kept, json_str(o, "uuid"));
		if (list == NULL) {
			list = json_array();
			json_object_set_new(kept, json_str(o, "uuid"), list);
		}
		json_array_append(list, o);
	}
	fprintf(out, json_object_size(kept) > 0 ? "  Pools\n" : "  No pools with NVMe found\n");
	json_object_foreach (kept, uuid, list) {
		fprintf(out, "    UUID:%s\n", uuid);
		json_array_each (o, list) {
			fprintf(out, "      Rank:%" JSON_INTEGER_FORMAT " ",
				json_integer_value(json_object_get(o, "rank")));
			print_numbers(out, "Targets", json_object_get(o, "tgt_ids"));
			if (verbose)
				print_numbers(out, " Blobs", json_object_get(o, "blobs"));
			fprintf(out, "\n");
		}
		fprintf(out, "\n");
	}
	return kept;
}

static int
run_smd_query(struct cli *cli)
{
	const bool devices = strcmp(cli_command(cli), "list-devices") == 0;
	struct smd_filter f = {.uuid = cli_value(cli, "uuid")};
	json_t *map = json_object();
	const char *ranks = cli_value(cli, "rank");
	struct dmg_answers answers = {0};
	FILE *out = cli_out(cli);
	int rc = 0;

	f.evicted = devices && cli_flag(cli, "show-evicted");
	f.health = devices && cli_flag(cli, "health");
	if (ranks != NULL && cli_ranks_parse(ranks, &f.ranks, &f.rank_nr) != 0)
		rc = cli_fail(cli, -DER_INVAL, "--rank: '%s' is not a rank", ranks);
	if (rc == 0)
		rc = dmg_call_all(cli, NULL, "storage-smd", NULL, DMG_QUERY_MS, &answers);
	for (uint32_t i = 0; i < answers.nr; i++) {
		const struct http_answer *a = &answers.all[i];
		json_t *dev, *pools;
		char key[16];

		if (a->rc != 0)
			continue;
		cli_heading_print(out, "", a->host);
		dev = devices ? smd_devices(out, a->response, &f) : json_null();
		pools = devices ? json_object()
				: smd_pools(out, a->response, &f, cli_flag(cli, "verbose"));
		snprintf(key, sizeof(key), "%u", i + 1);
		json_object_set_new(map, key,
				    json_pack("{s:{s:n,s:n,s:n,s:n,s:{s:o,s:o},s:b,s:n},s:s}",
					      "storage", "nvme_devices", "scm_modules",
					      "scm_namespaces", "scm_mount_points", "smd_info",
					      "devices", dev, "pools", pools, "reboot_required", 0,
					      "mem_info", "hosts", json_str(a->response, "host")));
	}
	free(f.ranks);
	return dmg_answers_end(cli, rc, &answers, "host_storage_map", map);
}

static void
format_print(FILE *out, const char *host, const json_t *rep)
{
	if (json_u64(rep, "engines") > 0)
		fprintf(out, "%s: formatted the storage of %u engines\n", host,
			(unsigned)json_u64(rep, "engines"));
	if (json_u64(rep, "devices") > 0)
		fprintf(out, "%s: formatted %u new devices\n", host,
			(unsigned)json_u64(rep, "devices"));
	if (json_u64(rep, "pool_targets") > 0)
		fprintf(out, "%s: formatted %u damaged targets of pools\n", host,
			(unsigned)json_u64(rep, "pool_targets"));
	findings_print(out, json_object_get(rep, "unclean"), true);
	if (json_u64(rep, "waiting") > 0)
		fprintf(stderr,
			"NOTE: %s: %u engines have not joined yet. They join once they reach the "
			"first server of mgmt_svc_replicas, and it is formatted\n",
			host, (unsigned)json_u64(rep, "waiting"));
}

static bool
is_waiting(const struct http_answer *a)
{
	return a->rc == 0 && json_u64(a->response, "waiting") > 0;
}

/*
 * A server waits only briefly for a system to appear, and the first server's format can take
 * longer. If one host has joined, the others therefore wait again.
 */
static void
joins_await(struct cli *cli, struct dmg_answers *formats)
{
	json_auto_t *hosts = json_array(), *req = json_object();
	struct dmg_answers joins;
	bool has_system = false;

	for (uint32_t i = 0; i < formats->nr; i++) {
		if (is_waiting(&formats->all[i]))
			json_array_append_new(hosts, json_string(formats->all[i].host));
		else
			has_system |= formats->all[i].rc == 0;
	}
	if (!has_system || json_array_size(hosts) == 0)
		return;
	dmg_call_all(cli, hosts, "storage-await-join", req, DMG_CHANGE_MS, &joins);
	for (uint32_t i = 0, j = 0; i < formats->nr && j < joins.nr; i++) {
		struct http_answer *format = &formats->all[i], *join = &joins.all[j];

		if (!is_waiting(format))
			continue;
		if (join->rc == 0) {
			json_object_update(format->response, join->response);
		} else if (join->rc == -DER_EXIST) {
			format->rc = join->rc;
			memcpy(format->err, join->err, sizeof(format->err));
		}
		j++;
	}
	dmg_answers_free(&joins);
}

/* A host that was formatted before is an error only if there was nothing to do anywhere. */
static int
run_format(struct cli *cli)
{
	json_auto_t *req =
	    json_pack("{s:b,s:b,s:b}", "replace", cli_flag(cli, "replace"), "force",
		      cli_flag(cli, "force"), "new_system", cli_flag(cli, "new-system"));
	json_t *done = json_array();
	struct dmg_answers answers;
	uint32_t bad = 0;
	int rc;

	if (cli_flag(cli, "replace") && cli_flag(cli, "new-system")) {
		json_decref(done);
		return cli_fail(cli, -DER_INVAL, "give either --replace or --new-system");
	}
	rc = dmg_call_all(cli, NULL, "storage-format", req, DMG_CHANGE_MS, &answers);
	joins_await(cli, &answers);
	for (uint32_t i = 0; i < answers.nr; i++)
		if (answers.all[i].rc == 0)
			json_array_append(done, answers.all[i].response);
	for (uint32_t i = 0; i < answers.nr; i++) {
		const struct http_answer *a = &answers.all[i];

		if (a->rc == 0) {
			format_print(cli_out(cli), a->host, a->response);
		} else if (a->rc == -DER_ALREADY && json_array_size(done) > 0) {
			fprintf(cli_out(cli), "%s: nothing to format\n", a->host);
		} else {
			fprintf(stderr, "ERROR: dmg: %s: %s\n", a->host, a->err);
			bad++;
		}
	}
	cli_respond(cli, json_pack("{s:o}", "hosts", done));
	if (bad > 0)
		rc = cli_fail(cli, -DER_MISC, "%u of %u hosts were not formatted", bad, answers.nr);
	dmg_answers_free(&answers);
	return rc;
}

static const struct cli_opt format_opts[] = {
    {"force", 0, NULL, "overwrite devices that hold a file system or old data", false},
    {.name = "verbose",
     .letter = 'v',
     .help = "show each device",
     .no_effect = "the log of daos_server names them"},
    {"replace", 0, NULL, "empty or damaged storage takes the place of what a rank has lost", false},
    {"new-system", 0, NULL, "form a new system although other servers do not answer", false},
    {0},
};
static const struct cli_opt scan_opts[] = {
    {"verbose", 'v', NULL, "list each device", false},
    {"nvme-health", 'n', NULL, "refused: the kernel's tools report that", false},
    {0},
};
static const struct cli_opt usage_opts[] = {
    {.name = "show-usable",
     .letter = 'u',
     .help = "show what is free for pools",
     .no_effect = "what is shown as free is free for pools"},
    DMG_OPT_MEM_RATIO,
    {0},
};
static const struct cli_opt device_opts[] = {
    {"rank", 'r', "RANK", "only those of these ranks", false},
    {"health", 'b', NULL, "with the errors and bytes that the engine has counted", false},
    {"uuid", 'u', "UUID", "only this device", false},
    {"show-evicted", 'e', NULL, "only evicted devices", false},
    {0},
};
static const struct cli_opt pool_opts[] = {
    {"rank", 'r', "RANK", "only those of these ranks", false},
    {"uuid", 'u', "UUID", "only this pool", false},
    {"verbose", 'v', NULL, "with the files' inode numbers", false},
    {0},
};
static const struct cli_cmd query_cmds[] = {
    {"list-devices", NULL, "devices of the NVMe tier", NULL, device_opts, NULL, run_smd_query, 0,
     0},
    {"list-pools", NULL, "pools with NVMe on the servers", NULL, pool_opts, NULL, run_smd_query, 0,
     0},
    {"usage", NULL, "capacity and free space per host", NULL, usage_opts, NULL, run_usage, 0, 0},
    {0},
};
const struct cli_cmd dmg_storage_cmds[] = {
    {"format", NULL, "format storage that is not formatted and start its engines", NULL,
     format_opts, NULL, run_format, 0, 0},
    {"led", NULL, "the LEDs of devices", NULL, NULL, dmg_led_cmds, NULL, 0, 0,
     .section = CLI_FOR_SCRIPTS},
    {"nvme-add-device", NULL, "refused: add an engine instead", NULL, dmg_nvme_add_opts, NULL,
     run_nvme_add_device, 0, 0, .section = CLI_FOR_SCRIPTS},
    {"nvme-rebind", NULL, "refused: the kernel drives the devices", NULL, dmg_nvme_rebind_opts,
     NULL, run_nvme_rebind, 0, 0, .section = CLI_FOR_SCRIPTS},
    {"query", NULL, "what the servers have", NULL, NULL, query_cmds, NULL, 0, 0},
    {"replace", NULL, "replace a device", NULL, NULL, dmg_replace_cmds, NULL, 0, 0},
    {"scan", NULL, "the devices of the servers", NULL, scan_opts, NULL, run_storage_scan, 0, 0},
    {"set", NULL, "the state of a device", NULL, NULL, dmg_set_cmds, NULL, 0, 0},
    {0},
};
