/* dmg pool: create, resize, destroy, evict, list, query; the table of its verbs. */
#include <grp.h>
#include <inttypes.h>
#include <math.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "base/bytes.h"
#include "cli/acl/acl_file.h"
#include "cli/dmg/default_redundancy.h"
#include "cli/dmg/dmg.h"
#include "cli/pool/pool_text.h"
#include "cli/props/props.h"
#include "toolkit/cmdline/units.h"
#include "proto/fault_path.h"

#define SCM_RATIO_DEFAULT 0.06

/* --- create --- */

/* "6", "6,94", "6%,94%", "0.06,0.94": fraction of the first tier. */
static int
ratio_parse(struct cli *cli, const char *text, double *ret)
{
	char *end;
	double a = strtod(text, &end);
	double b;

	if (end == text || a < 0)
		goto bad;
	if (*end == '%')
		end++;
	if (*end == ',') {
		const char *second = end + 1;

		b = strtod(second, &end);
		if (end == second || b < 0)
			goto bad;
		if (*end == '%')
			end++;
		if (*end != '\0' || (fabs(a + b - 100) > 0.01 && fabs(a + b - 1) > 0.0001))
			goto bad;
		*ret = a / (a + b);
		return 0;
	}
	if (*end != '\0' || a > 100)
		goto bad;
	*ret = a / 100;
	if (a > 0 && a < 1 && end[-1] != '%')
		cli_warn(cli, "--tier-ratio %s means %g %% for the first tier; write %g for %g %%",
			 text, a, 100 * a, 100 * a);
	return 0;
bad:
	return cli_fail(cli, -DER_INVAL,
			"--tier-ratio: '%s' is not a ratio of two tiers (as in 6,94)", text);
}

static int
size_opt(struct cli *cli, const char *opt, uint64_t *ret)
{
	const char *text = cli_value(cli, opt);
	int rc;

	*ret = 0;
	if (text == NULL)
		return 0;
	rc = bytes_parse(text, ret);
	if (rc != 0)
		return cli_fail(cli, rc, "--%s: '%s' is not a size (as in 50GB or 4TiB)", opt,
				text);
	if (*ret != 0)
		cli_size_check(cli, opt, text, *ret, 1 << 20);
	return 0;
}

/* The least that the ranks have free in the two tiers. */
struct least {
	uint64_t of_rank[2];
	uint64_t of_target[2];
};

/* Lower *least to what the ranks in `left` have free on one server, and take them off it. */
static void
free_space_of(const json_t *usage, json_t *left, struct least *least)
{
	static const char *const tiers[] = {"scm", "nvme"};
	const json_t *engines = json_object_get(usage, "engines");

	json_array_each (e, engines) {
		uint64_t target_nr = json_u64(e, "targets");
		char rank[24];

		snprintf(rank, sizeof(rank), "%" PRIu64,
			 json_u64(json_object_get(e, "scm"), "rank"));
		if (json_object_del(left, rank) != 0)
			continue;
		for (int k = 0; k < 2; k++) {
			uint64_t bytes = json_u64(json_object_get(e, tiers[k]), "avail_bytes");

			least->of_rank[k] = MIN(least->of_rank[k], bytes);
			least->of_target[k] =
			    MIN(least->of_target[k], target_nr != 0 ? bytes / target_nr : 0);
		}
	}
}

/* What health says of a failed drive of the rank, or NULL. */
static const char *
failed_drive(const json_t *system, const json_t *member)
{
	const json_t *findings = json_object_get(system, "findings");

	json_array_each (f, findings)
		if ((strcmp(json_str(f, "kind"), "device_failed") == 0 ||
		     strcmp(json_str(f, "kind"), "metadata_device_failed") == 0) &&
		    json_array_has(json_object_get(f, "ranks"), json_object_get(member, "rank")))
			return json_str(f, "text");
	return NULL;
}

/* Does the service give this rank to a new pool that names no ranks? */
static bool
takes_new_pools(const json_t *system, const json_t *member)
{
	return failed_drive(system, member) == NULL &&
	       strcmp(json_str(member, "state"), "joined") == 0;
}

/* The least that one of the pool's ranks has free in each tier: what a percentage is taken of. */
static int
free_space(struct cli *cli, const json_t *ranks, struct least *ret_least)
{
	json_auto_t *system = NULL, *left = json_object(), *hosts = json_array(), *usage = NULL;
	json_t *m;
	struct dmg_answers answers = {0};
	const char *key;
	size_t i;
	int rc = dmg_call(cli, "system-query", json_pack("{s:b}", "health", true), DMG_QUERY_MS,
			  "pool create failed", &system);

	json_array_foreach (json_object_get(system, "members"), i, m) {
		char rank[24];

		snprintf(rank, sizeof(rank), "%" PRIu64, json_u64(m, "rank"));
		if (ranks != NULL ? json_array_has(ranks, json_object_get(m, "rank"))
				  : takes_new_pools(system, m))
			json_object_set(left, rank, json_object_get(m, "addr"));
		if (rc == 0 && json_object_get(left, rank) != NULL &&
		    failed_drive(system, m) != NULL)
			rc = cli_fail(cli, -DER_NOSPACE,
				      "pool create failed: leave rank %s out, and add it later "
				      "with 'dmg pool extend'. %s",
				      rank, failed_drive(system, m));
	}
	if (rc == 0 && json_object_size(left) == 0)
		rc =
		    cli_fail(cli, -DER_UNREACH, "pool create failed: none of the ranks has joined");
	*ret_least = (struct least){{UINT64_MAX, UINT64_MAX}, {UINT64_MAX, UINT64_MAX}};
	usage = rc == 0 ? dmg_ask("storage-usage", NULL) : NULL;
	free_space_of(usage, left, ret_least);
	json_object_foreach (left, key, m) {
		if (!json_array_has(hosts, m))
			json_array_append(hosts, m);
	}
	if (rc == 0)
		rc = dmg_call_all(cli, hosts, "storage-usage", NULL, DMG_QUERY_MS, &answers);
	for (i = 0; rc == 0 && i < answers.nr; i++) {
		if (answers.all[i].rc != 0)
			rc = cli_fail(cli, answers.all[i].rc, "pool create failed: %s",
				      answers.all[i].err);
		free_space_of(answers.all[i].response, left, ret_least);
	}
	dmg_answers_free(&answers);
	return rc;
}

static int
create_sizes(struct cli *cli, json_t *req)
{
	const char *size = cli_value(cli, "size");
	const char *ratio_text = cli_value(cli, "tier-ratio");
	char text[BYTES_STR_LEN], text2[BYTES_STR_LEN];
	double ratio = SCM_RATIO_DEFAULT, percent;
	uint64_t total, scm, nvme, meta, data;
	struct least least;
	int rc;

	if ((rc = size_opt(cli, "scm-size", &scm)) != 0 ||
	    (rc = size_opt(cli, "nvme-size", &nvme)) != 0 ||
	    (rc = size_opt(cli, "meta-size", &meta)) != 0 ||
	    (rc = size_opt(cli, "data-size", &data)) != 0)
		return rc;
	scm = scm != 0 ? scm : meta;
	nvme = nvme != 0 ? nvme : data;
	if (size == NULL && scm == 0)
		return cli_fail(cli, -DER_INVAL,
				"the size is missing: give --size, or --scm-size and --nvme-size");
	if (size != NULL && (scm != 0 || nvme != 0))
		return cli_fail(cli, -DER_INVAL, "--size cannot be combined with sizes per tier");
	if (ratio_text != NULL && (rc = ratio_parse(cli, ratio_text, &ratio)) != 0)
		return rc;
	if (size == NULL) {
		fprintf(
		    cli_out(cli),
		    "Creating DAOS pool with manual per-engine storage allocation: %s SCM, %s NVMe "
		    "(%.2f%% ratio)\n",
		    bytes_fmt_dec(scm, text), bytes_fmt_dec(nvme, text2),
		    100.0 * scm / (double)(scm + nvme));
	} else if (percent_parse(size, &percent) == 0) {
		if (ratio_text != NULL)
			return cli_fail(cli, -DER_INVAL,
					"--tier-ratio cannot be combined with a percentage: every "
					"tier gives that part of what it has free");
		if (percent <= 0)
			return cli_fail(cli, -DER_INVAL,
					"Creating DAOS pool with invalid full size ratio %s: "
					"allowed range 0 < ratio <= 100",
					size);
		rc = free_space(cli, json_object_get(req, "ranks"), &least);
		if (rc != 0)
			return rc;
		scm = least.of_rank[0] * (percent / 100);
		nvme = least.of_rank[1] * (percent / 100);
		json_object_set_new(req, "target_scm_bytes",
				    json_integer(least.of_target[0] * (percent / 100)));
		json_object_set_new(req, "target_nvme_bytes",
				    json_integer(least.of_target[1] * (percent / 100)));
		if (scm == 0)
			return cli_fail(cli, -DER_NOSPACE,
					"pool create failed: a rank has no SCM free; see 'dmg "
					"storage query usage'");
		fprintf(cli_out(cli), "Creating DAOS pool with %s of all storage\n", size);
	} else {
		if ((rc = size_opt(cli, "size", &total)) != 0)
			return rc;
		fprintf(cli_out(cli),
			"Creating DAOS pool with automatic storage allocation: %s total, %.2f%% "
			"storage "
			"tier ratio\n",
			bytes_fmt_dec(total, text), 100 * ratio);
		json_object_set_new(req, "total_bytes", json_integer(total));
		json_object_set_new(req, "scm_ratio", json_real(ratio));
		return 0;
	}
	json_object_set_new(req, "scm_bytes", json_integer(scm));
	json_object_set_new(req, "nvme_bytes", json_integer(nvme));
	return 0;
}

/* Servers whose paths name no rack count as one rack. */
static bool
in_same_rack(const json_t *a, const json_t *b)
{
	const char *x = json_str(a, "fault_domain"), *y = json_str(b, "fault_domain");

	return (fault_path_depth(x) < 2 && fault_path_depth(y) < 2) ||
	       fault_path_cmp_racks(x, y) == 0;
}

/* Each round takes the lowest rank that is left in each rack. */
static json_t *
ranks_choose(const json_t *system, size_t want)
{
	json_t *ranks = json_array(), *left = json_array();

	json_array_each (m, json_object_get(system, "members"))
		if (takes_new_pools(system, m))
			json_array_append(left, m);
	while (json_array_size(left) > 0 && json_array_size(ranks) < want) {
		json_t *taken = json_array(), *rest = json_array();

		json_array_each (m, left) {
			size_t k = 0;

			while (k < json_array_size(taken) &&
			       !in_same_rack(m, json_array_get(taken, k)))
				k++;
			if (k == json_array_size(taken) && json_array_size(ranks) < want) {
				json_array_append(ranks, json_object_get(m, "rank"));
				json_array_append(taken, m);
			} else {
				json_array_append(rest, m);
			}
		}
		json_decref(taken);
		json_decref(left);
		left = rest;
	}
	json_decref(left);
	return ranks;
}

static int
create_ranks(struct cli *cli, json_t *req)
{
	const char *nranks = cli_value(cli, "nranks");
	json_auto_t *ranks = NULL;
	int rc;

	rc = dmg_ranks_opt(cli, &ranks);
	if (rc != 0)
		return rc;
	if (ranks != NULL && nranks != NULL)
		return cli_fail(cli, -DER_INVAL, "--nranks and --ranks cannot be combined");
	if (nranks != NULL) {
		json_auto_t *rep = NULL;
		const long want = uint_parse(nranks, 1, INT64_MAX);

		if (want < 0)
			return cli_fail(cli, -DER_INVAL, "--nranks: '%s' is not a number of ranks",
					nranks);
		rc = dmg_call(cli, "system-query", json_pack("{s:b}", "health", true), DMG_QUERY_MS,
			      "pool create failed", &rep);
		if (rc != 0)
			return rc;
		ranks = ranks_choose(rep, want);
		if (json_array_size(ranks) < want)
			return cli_fail(
			    cli, -DER_INVAL,
			    "--nranks: %ld ranks wanted, %zu have joined and have no failed drive",
			    want, json_array_size(ranks));
	}
	if (ranks != NULL)
		json_object_set(req, "ranks", ranks);
	return 0;
}

/* "63 MB (21 MB / rank)". bytes: of the first rank. */
static void
tier_text(const json_t *rep, uint64_t bytes, uint32_t rank_nr, char *text, size_t size)
{
	uint64_t first_nr = json_u64(rep, "first_rank_targets");
	uint64_t each = first_nr != 0 ? bytes / first_nr : bytes;
	uint64_t nr = first_nr != 0 ? json_u64(rep, "total_targets") : rank_nr;
	char a[BYTES_STR_LEN], b[BYTES_STR_LEN];

	snprintf(text, size, "%s (%s / %s)", bytes_fmt_dec(each * nr, a), bytes_fmt_dec(each, b),
		 first_nr != 0 ? "target" : "rank");
}

static void
create_print(struct cli *cli, const json_t *rep)
{
	json_t *tiers = json_object_get(rep, "tier_bytes");
	uint64_t scm = json_integer_value(json_array_get(tiers, 0));
	uint64_t nvme = json_integer_value(json_array_get(tiers, 1));
	uint32_t tgt_nr = json_array_size(json_object_get(rep, "tgt_ranks"));
	char *svc_text = cli_json_ranks_text(json_object_get(rep, "svc_reps"), true);
	char *tgt_text = cli_json_ranks_text(json_object_get(rep, "tgt_ranks"), true);
	char leader[16], total[BYTES_STR_LEN];
	char tier0[96], tier1[96], title[128];
	double all = (double)scm + nvme;
	size_t i;

	snprintf(leader, sizeof(leader), "%u", (unsigned)json_u64(rep, "svc_ldr"));
	bytes_fmt_dec(json_u64(rep, "total_bytes") ?: (scm + nvme) * tgt_nr, total);
	tier_text(rep, scm, tgt_nr, tier0, sizeof(tier0));
	tier_text(rep, nvme, tgt_nr, tier1, sizeof(tier1));
	snprintf(title, sizeof(title), "Pool created with %.2f%%,%.2f%% storage tier ratio",
		 all == 0 ? 0 : 100 * scm / all, all == 0 ? 0 : 100 * nvme / all);
	fprintf(cli_out(cli), "%s\n", title);
	for (i = 0; i < strlen(title); i++)
		fputc('-', cli_out(cli));
	fputc('\n', cli_out(cli));
	cli_pairs_print(cli_out(cli), "  ",
			(struct cli_pair[]){
			    {"UUID", json_str(rep, "uuid")},
			    {"Service Leader", leader},
			    {"Service Ranks", svc_text},
			    {"Storage Ranks", tgt_text},
			    {"Total Size", total},
			    {"Storage tier 0 (SCM)", tier0},
			    {"Storage tier 1 (NVMe)", tier1},
			},
			7);
	fprintf(cli_out(cli), "\n");
	pool_racks_print(cli_out(cli), json_object_get(rep, "racks"));
	free(svc_text);
	free(tgt_text);
}

/* Without the option it is the caller's name, or the number if there is none, as the agent says. */
static int
create_owner(struct cli *cli, json_t *req, const char *opt, const char *own_name, unsigned own_id)
{
	const char *text = cli_value(cli, opt);
	char name[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN];
	char number[16];
	int rc;

	snprintf(number, sizeof(number), "%u", own_id);
	if (text == NULL)
		text = own_name != NULL ? own_name : number;
	rc = acl_owner_value(cli, text, name);
	if (rc == 0 && cli_value(cli, opt) != NULL)
		acl_name_check(cli, name, strcmp(opt, "group") == 0);
	if (rc == 0)
		json_object_set_new(req, opt, json_string(name));
	return rc;
}

static int
create_owners(struct cli *cli, json_t *req)
{
	const struct passwd *pw = getpwuid(geteuid());
	const struct group *gr = getgrgid(getegid());
	int rc = create_owner(cli, req, "user", pw != NULL ? pw->pw_name : NULL, geteuid());

	if (rc != 0)
		return rc;
	return create_owner(cli, req, "group", gr != NULL ? gr->gr_name : NULL, getegid());
}

static int
create_props(struct cli *cli, json_t *req, const char *label)
{
	json_t *props = json_array(), *p;
	const char *text;
	size_t i;

	json_object_set_new(req, "props", props);
	for (uint32_t n = 0; (text = cli_value_nth(cli, "properties", n)) != NULL; n++) {
		int rc = pool_props_parse(cli, text, &p);

		if (rc != 0)
			return rc;
		json_array_extend(props, p);
		json_decref(p);
	}
	json_array_foreach (props, i, p) {
		if (json_u64(p, "type") == DAOS_PROP_PO_LABEL &&
		    strcmp(json_str(p, "str"), label) != 0)
			return cli_fail(cli, -DER_INVAL,
					"can't supply label argument and label property");
	}
	return 0;
}

/* A pool without --ranks or --nranks takes only the ranks that have joined, and whose drives work.
 */
static void
create_note_absent(struct cli *cli, const json_t *rep)
{
	json_auto_t *req = json_pack("{s:b}", "health", true);
	json_auto_t *system = NULL, *absent = json_array();

	if (cli_value(cli, "ranks") == NULL && cli_value(cli, "nranks") == NULL)
		system = dmg_ask("system-query", req);
	json_array_each (m, json_object_get(system, "members")) {
		if (strcmp(json_str(m, "state"), "joined") != 0)
			json_array_append(absent, json_object_get(m, "rank"));
		else if (failed_drive(system, m) != NULL &&
			 !json_array_has(json_object_get(rep, "tgt_ranks"),
					 json_object_get(m, "rank")))
			fprintf(stderr,
				"NOTE: the pool leaves out rank %" PRIu64
				"; 'dmg pool extend' adds it later. %s\n",
				json_u64(m, "rank"), failed_drive(system, m));
	}
	if (json_array_size(absent) > 0) {
		char *text = cli_json_ranks_text(absent, false);

		fprintf(
		    stderr,
		    "NOTE: the pool leaves out rank %s, which has not joined; 'dmg pool extend' "
		    "adds it later\n",
		    text);
		free(text);
	}
}

static void
redundancy_check(struct cli *cli, const json_t *redundancy)
{
	const unsigned rd_fac = json_u64(redundancy, "rd_fac");
	const unsigned domain_nr = json_u64(redundancy, "fault_domains");

	if (rd_fac > 0 && rd_fac >= domain_nr)
		cli_warn(
		    cli,
		    "rd_fac %u needs %u fault domains, and the pool has %u; extend it, or lower "
		    "rd_fac with 'dmg pool set-prop'",
		    rd_fac, rd_fac + 1, domain_nr);
}

static int
run_create(struct cli *cli)
{
	const char *label = cli_arg(cli, 0);
	json_auto_t *req = NULL;
	json_t *rep = NULL;
	json_t *acl = NULL;
	char joined[300];
	bool is_default = false;
	int rc;

	if (cli_arg_nr(cli) > 1 || !daos_label_is_valid(label)) {
		snprintf(joined, sizeof(joined), "%s%s%s", label, cli_arg_nr(cli) > 1 ? " " : "",
			 cli_arg_nr(cli) > 1 ? cli_arg(cli, 1) : "");
		return cli_fail_label(cli, -DER_INVAL, joined);
	}
	req = json_pack("{s:s}", "label", label);
	rc = create_ranks(cli, req);
	if (rc == 0)
		rc = create_sizes(cli, req);
	if (rc == 0 && cli_value(cli, "properties") != NULL)
		rc = create_props(cli, req, label);
	if (rc == 0)
		rc = default_redundancy_ask(cli, req, &is_default);
	if (rc == 0 && cli_value(cli, "acl-file") != NULL) {
		rc = dmg_acl_file(cli, cli_value(cli, "acl-file"), &acl);
		if (rc == 0)
			json_object_set_new(req, "acl", acl);
	}
	if (rc == 0)
		rc = create_owners(cli, req);
	if (rc == 0)
		rc = dmg_call(cli, "pool-create", json_incref(req), DMG_CHANGE_MS, NULL, &rep);
	if (rc != 0)
		return rc;
	create_print(cli, rep);
	if (is_default)
		default_redundancy_print(cli_out(cli), rep);
	redundancy_check(cli, json_object_get(rep, "redundancy"));
	if (json_str(json_object_get(rep, "redundancy"), "service_limit")[0] != '\0')
		fprintf(cli_out(cli), "%s\n",
			json_str(json_object_get(rep, "redundancy"), "service_limit"));
	create_note_absent(cli, rep);
	cli_respond(cli, rep);
	return 0;
}

/* --- the others --- */

static int
run_destroy(struct cli *cli)
{
	const char *pool = cli_arg(cli, 0);
	int rc;

	rc = dmg_call(cli, "pool-destroy",
		      json_pack("{s:s,s:b,s:b}", "pool", pool, "force", cli_flag(cli, "force"),
				"recursive", cli_flag(cli, "recursive")),
		      DMG_CHANGE_MS, NULL, NULL);
	if (rc != 0)
		return rc;
	fprintf(cli_out(cli), "Pool-destroy command succeeded\n");
	return 0;
}

static int
run_evict(struct cli *cli)
{
	int rc;

	rc = dmg_call(cli, "pool-evict", json_pack("{s:s}", "pool", cli_arg(cli, 0)), DMG_CHANGE_MS,
		      NULL, NULL);
	if (rc != 0)
		return rc;
	fprintf(cli_out(cli), "Pool-evict command succeeded\n");
	return 0;
}

static void
self_heal_name(json_t *pool)
{
	json_t *policy = json_object_get(pool, "self_heal_policy");
	char text[64] = "";

	if (!json_is_integer(policy))
		return;
	prop_num_print(prop_desc_of(DAOS_PROP_PO_SELF_HEAL), json_integer_value(policy), text,
		       sizeof(text));
	json_object_set_new(pool, "self_heal_policy", json_string(text));
}

static bool
is_rebuilt(const json_t *pool)
{
	const char *state = json_str(json_object_get(pool, "rebuild"), "derived_state");

	return state[0] != '\0' && strcmp(state, "idle") != 0 && strcmp(state, "done") != 0;
}

int
run_pool_list(struct cli *cli)
{
	json_t *rep = NULL, *pool, *pools;
	size_t i = 0;
	int rc;

	if (cli_flag(cli, "rebuild-only") && cli_flag(cli, "no-query"))
		return cli_fail(cli, -DER_INVAL,
				"--rebuild-only cannot be combined with --no-query");
	rc = dmg_call(cli, "pool-list", json_pack("{s:b}", "no_query", cli_flag(cli, "no-query")),
		      DMG_QUERY_MS, NULL, &rep);
	if (rc != 0)
		return rc;
	pools = json_object_get(rep, "pools");
	while ((pool = json_array_get(pools, i)) != NULL) {
		self_heal_name(pool);
		if (cli_flag(cli, "rebuild-only") && !is_rebuilt(pool))
			json_array_remove(pools, i);
		else
			i++;
	}
	pool_list_print(cli, pools, cli_flag(cli, "no-query"), cli_flag(cli, "verbose"));
	cli_respond(cli, rep);
	return 0;
}

static int
run_query(struct cli *cli)
{
	json_t *rep = NULL;
	int rc;

	rc = dmg_call(cli, "pool-query",
		      json_pack("{s:s,s:b}", "pool", cli_arg(cli, 0), "health_only",
				cli_flag(cli, "health-only")),
		      DMG_QUERY_MS, NULL, &rep);
	if (rc != 0)
		return rc;
	self_heal_name(rep);
	pool_query_print(cli, rep, cli_flag(cli, "show-enabled"));
	if (!cli_flag(cli, "show-enabled"))
		json_object_del(rep, "enabled_ranks");
	json_object_del(rep, "label");
	if (!cli_flag(cli, "health-only") &&
	    json_array_size(json_object_get(rep, "dead_ranks")) == 0)
		json_object_del(rep, "dead_ranks");
	cli_respond(cli, rep);
	return 0;
}

/* --- resize --- */

static int
resize_request(struct cli *cli, json_t *req)
{
	static const char *const sizes[][2] = {
	    {"size", "total_bytes"}, {"scm-size", "scm_bytes"}, {"nvme-size", "nvme_bytes"}};
	const char *ratio_text = cli_value(cli, "tier-ratio");
	bool total = cli_value(cli, "size") != NULL;
	double ratio = 0;
	int rc = 0;

	if (total == (cli_value(cli, "scm-size") != NULL || cli_value(cli, "nvme-size") != NULL))
		return cli_fail(cli, -DER_INVAL,
				"give either --size, or --scm-size, --nvme-size or both");
	if (ratio_text != NULL && !total)
		return cli_fail(cli, -DER_INVAL, "--tier-ratio needs --size");
	for (size_t i = 0; rc == 0 && i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		uint64_t bytes;

		rc = size_opt(cli, sizes[i][0], &bytes);
		if (rc == 0 && bytes == 0 && cli_value(cli, sizes[i][0]) != NULL)
			rc = cli_fail(cli, -DER_INVAL, "--%s: a pool cannot shrink to 0",
				      sizes[i][0]);
		json_object_set_new(
		    req, sizes[i][1],
		    json_integer(bytes < INT64_MAX ? (json_int_t)bytes : INT64_MAX));
	}
	if (rc == 0 && ratio_text != NULL)
		rc = ratio_parse(cli, ratio_text, &ratio);
	if (rc == 0 && ratio_text != NULL && !(ratio > 0))
		rc = cli_fail(cli, -DER_INVAL, "--tier-ratio: the SCM tier cannot shrink to 0");
	json_object_set_new(req, "scm_ratio", json_real(ratio));
	return rc;
}

static int
run_resize(struct cli *cli)
{
	json_auto_t *req = json_pack("{s:s}", "pool", cli_arg(cli, 0));
	char text[3][BYTES_STR_LEN], *later_text;
	const json_t *tiers, *later;
	uint64_t first_nr;
	json_t *rep = NULL;
	int rc = resize_request(cli, req);

	if (rc == 0)
		rc = dmg_call(cli, "pool-resize", json_incref(req), DMG_CHANGE_MS, NULL, &rep);
	if (rc != 0)
		return rc;
	tiers = json_object_get(rep, "tier_bytes");
	first_nr = json_u64(rep, "first_rank_targets");
	fprintf(
	    cli_out(cli), "Pool %s has %s: %s of SCM and %s of NVMe on each %s\n", cli_arg(cli, 0),
	    bytes_fmt_dec(json_u64(rep, "total_bytes"), text[0]),
	    bytes_fmt_dec(json_integer_value(json_array_get(tiers, 0)) / MAX(first_nr, 1), text[1]),
	    bytes_fmt_dec(json_integer_value(json_array_get(tiers, 1)) / MAX(first_nr, 1), text[2]),
	    first_nr != 0 ? "target" : "rank");
	later = json_object_get(rep, "later_ranks");
	later_text = json_array_size(later) > 0 ? cli_json_ranks_text(later, false) : NULL;
	if (later_text != NULL)
		fprintf(cli_out(cli), "Ranks that grow when they are back: %s\n", later_text);
	free(later_text);
	cli_respond(cli, rep);
	return 0;
}

/* --- verbs --- */

static const struct cli_opt create_opts[] = {
    {"size", 'z', "SIZE", "whole pool, as in 50GB, or percent of what is free", false},
    {"tier-ratio", 't', "A,B", "how --size is split over the tiers (default 6,94)", false},
    {"scm-size", 's', "SIZE", "SCM tier, per engine", false},
    {"nvme-size", 'n', "SIZE", "NVMe tier, per engine", false},
    {"meta-size", 0, "SIZE", "another name of --scm-size", false},
    {"data-size", 0, "SIZE", "another name of --nvme-size", false},
    DMG_OPT_MEM_RATIO,
    {"nranks", 'k', "N", "on so many ranks, spread over the racks", false},
    {"ranks", 'r', "RANKS", "on these ranks, as in 0-3,7", false},
    {"nsvc", 'v', "N", "replicas of the pool's service",
     .no_effect = "pools are served by the replicas of the management service"},
    {"properties", 'P', "NAME:VALUE,...", "properties of the pool", true},
    {"user", 'u', "NAME@", "owner (default: the caller)", false},
    {"group", 'g', "NAME@", "owner group (default: the caller's)", false},
    {"acl-file", 'a', "FILE", "access control list", false},
    {0},
};
static const struct cli_opt resize_opts[] = {
    {"size", 'z', "SIZE", "new size of the whole pool, as in 80GB", false},
    {"tier-ratio", 't', "A,B", "how --size is split over the tiers (default: as now)", false},
    {"scm-size", 's', "SIZE", "new size of the SCM tier, per engine", false},
    {"nvme-size", 'n', "SIZE", "new size of the NVMe tier, per engine", false},
    {0},
};
static const struct cli_opt destroy_opts[] = {
    {"recursive", 'r', NULL, "although it has containers", false},
    {"force", 'f', NULL, "although it is in use", false},
    {0},
};
const struct cli_opt dmg_pool_list_opts[] = {
    {"verbose", 'v', NULL, "UUIDs, replicas, tiers", false},
    {"no-query", 'n', NULL, "do not ask the pools for their space", false},
    {"rebuild-only", 'r', NULL, "only pools that are being rebuilt", false},
    {0},
};
static const struct cli_opt query_opts[] = {
    {"health-only", 't', NULL, "without the space", false},
    {"show-enabled", 'e', NULL, "show the enabled ranks", false},
    {.name = "no-self-heal-check",
     .help = "do not compare the self-healing policies",
     .no_effect = "policies are not compared"},
    {0},
};
const struct cli_opt dmg_get_acl_opts[] = {
    {"outfile", 'O', "FILE", "write the list to a file", false},
    {"force", 'f', NULL, "although the file exists", false},
    {"verbose", 'v', NULL, "explain each entry", false},
    {0},
};
static const struct cli_opt overwrite_acl_opts[] = {
    {"acl-file", 'a', "FILE", "the new list", false},
    {0},
};
const struct cli_opt dmg_update_acl_opts[] = {
    {"acl-file", 'a', "FILE", "entries to add or replace", false},
    {"entry", 'e', "ENTRY", "one entry to add or replace, as in A::name@:rw", false},
    {0},
};
const struct cli_opt dmg_delete_acl_opts[] = {
    {"principal", 'p', "PRINCIPAL", "whose entry: u:name@, g:name@, OWNER@, GROUP@, EVERYONE@",
     false},
    {0},
};
#define RANKS_OPT                                                                                  \
	{                                                                                          \
		"ranks", 0, "RANKS", "as in 0-3,7", false                                          \
	}
#define TARGETS_OPT                                                                                \
	{                                                                                          \
		"target-idx", 0, "TARGETS", "only these targets of each rank, as in 0-3,7", false  \
	}
static const struct cli_opt exclude_opts[] = {
    RANKS_OPT,    TARGETS_OPT, {"force", 'f', NULL, "although data is lost, or may not fit", false},
    DMG_OPT_WAIT, {0},
};
static const struct cli_opt drain_opts[] = {
    RANKS_OPT,    TARGETS_OPT, {"force", 'f', NULL, "although the data may not fit", false},
    DMG_OPT_WAIT, {0},
};
static const struct cli_opt reintegrate_opts[] = {RANKS_OPT, TARGETS_OPT, DMG_OPT_WAIT, {0}};
static const struct cli_opt extend_opts[] = {RANKS_OPT, DMG_OPT_WAIT, {0}};
static const struct cli_opt release_opts[] = {RANKS_OPT, {0}};
static const struct cli_opt query_targets_opts[] = {
    {"rank", 0, "RANK", "whose targets", false},
    TARGETS_OPT,
    {0},
};
#define POOL_ARG "<pool label or UUID>"
const struct cli_cmd dmg_pool_cmds[] = {
    {"accept-loss", NULL,
     "give up the data on ranks that were excluded by force; there is no way back", POOL_ARG, NULL,
     NULL, run_pool_accept_loss, 1, 1},
    {"create", NULL, "create a pool", "<pool label>", create_opts, NULL, run_create, 1, 2,
     .help_more = pool_props_help},
    {"delete-acl", NULL, "remove an entry of the access control list", POOL_ARG,
     dmg_delete_acl_opts, NULL, run_delete_acl, 1, 1},
    {"destroy", NULL, "destroy a pool and everything in it", "<pool label or UUID>", destroy_opts,
     NULL, run_destroy, 1, 1},
    {"drain", NULL, "move all data off ranks that are running", POOL_ARG, drain_opts, NULL,
     run_pool_targets, 1, 1},
    {"evict", NULL, "close all handles of a pool and of its containers", POOL_ARG, NULL, NULL,
     run_evict, 1, 1},
    {"exclude", NULL, "give up ranks, and rebuild their data on the others", POOL_ARG, exclude_opts,
     NULL, run_pool_targets, 1, 1},
    {"extend", NULL, "add ranks, and move a share of the data to them", POOL_ARG, extend_opts, NULL,
     run_pool_targets, 1, 1},
    {"get-acl", NULL, "the access control list", POOL_ARG, dmg_get_acl_opts, NULL, run_get_acl, 1,
     1},
    {"get-prop", NULL, "properties", POOL_ARG " [name[,name...]]", NULL, NULL, run_pool_get_prop, 1,
     2, .help_more = pool_props_help},
    {"list", "ls", "the pools of the system", NULL, dmg_pool_list_opts, NULL, run_pool_list, 0, 0},
    {"list-quotas", NULL, "usage and quotas of containers, directories, users and groups", POOL_ARG,
     NULL, NULL, run_pool_list_quotas, 1, 1},
    {"overwrite-acl", NULL, "replace the access control list", POOL_ARG, overwrite_acl_opts, NULL,
     run_pool_overwrite_acl, 1, 1},
    {"query", NULL, "health and space of a pool", "<pool label or UUID>", query_opts, NULL,
     run_query, 1, 1},
    {"query-targets", NULL, "state and space of the targets of a rank", POOL_ARG,
     query_targets_opts, NULL, run_pool_query_targets, 1, 1},
    {"rebuild", NULL, "start or stop the rebuild of a pool", NULL, NULL, dmg_rebuild_cmds, NULL, 0,
     0},
    {"reintegrate", "reint", "take excluded or drained ranks back", POOL_ARG, reintegrate_opts,
     NULL, run_pool_targets, 1, 1},
    {"release", NULL, "give the space of drained ranks back", POOL_ARG, release_opts, NULL,
     run_pool_targets, 1, 1},
    {"resize", NULL, "make a pool larger on the ranks that it has", POOL_ARG, resize_opts, NULL,
     run_resize, 1, 1},
    {"set-prop", NULL, "change properties", POOL_ARG " <name:value[,name:value...]>", NULL, NULL,
     run_pool_set_prop, 2, 2, .help_more = pool_props_help},
    {"set-quota", NULL, "limit what the containers of a user or group hold", POOL_ARG,
     dmg_set_quota_opts, NULL, run_pool_set_quota, 1, 1},
    {"update-acl", NULL, "add or replace entries of the access control list", POOL_ARG,
     dmg_update_acl_opts, NULL, run_update_acl, 1, 1},
    {"upgrade", NULL, "enable the features of the installed release; there is no way back",
     POOL_ARG, NULL, NULL, run_pool_upgrade, 1, 1},
    {0},
};
