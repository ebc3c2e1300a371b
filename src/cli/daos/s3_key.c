/* daos s3 key create, list and delete. */
#include "cli/daos/s3_key.h"

#include <pwd.h>
#include <time.h>
#include <unistd.h>

#include "base/duration.h"
#include "toolkit/cmdline/times.h"
#include "toolkit/cmdline/units.h"
#include "toolkit/s3_keys/keys.h"
#include "toolkit/s3_wire/text.h"

static json_t *
key_json(const struct s3_key *key, bool with_secret)
{
	char created[CLI_TIME_LEN], expires[CLI_TIME_LEN];

	return json_pack("{s:s,s:s*,s:s,s:b,s:s,s:s?,s:s?,s:s?}", "access_key_id", key->id,
			 "secret_access_key", with_secret ? key->secret : NULL, "buckets",
			 key->buckets, "read_only", key->read_only, "created",
			 cli_time_text(key->created, created), "expires",
			 key->expires != 0 ? cli_time_text(key->expires, expires) : NULL, "prefix",
			 *key->prefix != '\0' ? key->prefix : NULL, "user",
			 *key->user != '\0' ? key->user : NULL);
}

static int
keys_fail(struct cli *cli, int rc, const char *verb)
{
	char label[S3_KEYS_LABEL_MAX];

	if (rc == -DER_NOSPACE)
		return cli_fail(cli, rc,
				"there is no room for more keys; `daos s3 key list` shows expired "
				"ones to delete");
	if (rc != -DER_NO_PERM)
		return cli_fail_der(cli, rc, "failed to %s", verb);
	return cli_fail_der(
	    cli, rc,
	    "failed to %s (keys need container %s, which you must own or be able to "
	    "create, and whose ACL must name only its owner)",
	    verb, s3_keys_label(label));
}

/* Parse --expires, which is a duration or a date. A date must read back as it was written, which
 * 2030-02-31 does not. */
static int
expiry_take(struct cli *cli, const char *text, struct s3_key *key)
{
	char full[CLI_TIME_LEN], again[CLI_TIME_LEN];
	const time_t now = time(NULL);
	uint64_t life_s = 0;
	time_t end = 0;

	snprintf(full, sizeof(full), "%s%s", text, strchr(text, 'T') == NULL ? "T00:00:00Z" : "");
	if (duration_parse(text, &life_s))
		end = now + (time_t)life_s;
	else if (!date_parse(full, &end) || !equal(cli_time_text(end, again), full) || end <= now)
		return cli_fail(cli, -DER_INVAL,
				"--expires takes a time such as 90m, 12h or 30d, or a future date "
				"in UTC as YYYY-MM-DD[THH:MM:SSZ], not \"%s\"",
				text);
	if (life_s != 0)
		cli_time_tell(cli, "--expires", text, (double)life_s, 0);
	key->expires = end;
	return 0;
}

static int
prefix_take(struct cli *cli, const char *text, struct s3_key *key)
{
	CLEANUP(text_fini)
	struct text path = {0};
	bool valid = utf8_length(text) > 0 && strlen(text) <= S3_KEY_PREFIX_MAX;

	text_printf(&path, "/%s", text);
	for (const char *at = text; *at != '\0'; at++)
		valid &= (uint8_t)*at >= ' ' && *at != '*';
	if (!valid || strstr(path.s, "//") != NULL || strstr(path.s, "/./") != NULL ||
	    strstr(path.s, "/../") != NULL)
		return cli_fail(
		    cli, -DER_INVAL,
		    "--prefix takes the beginning of a path in the bucket, as in runs/7/: 1 to %d "
		    "bytes, without a leading slash, //, ., .., * or control characters",
		    S3_KEY_PREFIX_MAX);
	snprintf(key->prefix, sizeof(key->prefix), "%s", text);
	return 0;
}

static int
user_take(struct cli *cli, const char *text, struct s3_key *key)
{
	const struct passwd *user = getpwnam(text);
	uint64_t uid;

	if (user == NULL && decimal_parse(text, &uid) && uid < UINT32_MAX)
		user = getpwuid((uid_t)uid);
	if (user == NULL || *user->pw_name == '\0' || strlen(user->pw_name) > S3_KEY_USER_MAX)
		return cli_fail(cli, -DER_INVAL, "--user: this machine has no user \"%s\"", text);
	if (user->pw_uid == 0 && geteuid() != 0)
		return cli_fail(cli, -DER_NO_PERM,
				"--user: only a gateway of root can act as root");
	snprintf(key->user, sizeof(key->user), "%s", user->pw_name);
	return 0;
}

static int
limits_take(struct cli *cli, struct s3_key *key)
{
	const char *expires = cli_value(cli, "expires"), *prefix = cli_value(cli, "prefix");
	const char *user = cli_value(cli, "user");
	int rc = expires != NULL ? expiry_take(cli, expires, key) : 0;

	if (rc == 0 && prefix != NULL)
		rc = prefix_take(cli, prefix, key);
	return rc == 0 && user != NULL ? user_take(cli, user, key) : rc;
}

static int
run_create(struct cli *cli)
{
	const char *buckets = cli_value(cli, "buckets");
	struct s3_key key = {.read_only = cli_flag(cli, "read-only")};
	struct target t = {0};
	int rc;

	if (buckets == NULL || !s3_key_buckets_valid(buckets))
		return cli_fail(cli, -DER_INVAL,
				"--buckets takes labels with commas between them, in at most %d "
				"characters; * matches any text",
				S3_KEY_BUCKETS_MAX);
	snprintf(key.buckets, sizeof(key.buckets), "%s", buckets);
	rc = limits_take(cli, &key);
	if (rc == 0)
		rc = target_pool_connect(cli, &t, DAOS_PC_RW | DAOS_PC_RO);
	if (rc == 0 && (rc = s3_key_create(t.poh, &key)) != 0)
		rc = keys_fail(cli, rc, "create a key");
	if (rc == 0) {
		fprintf(cli_out(cli),
			"export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n", key.id,
			key.secret);
		cli_respond(cli, key_json(&key, true));
	}
	target_close(&t);
	return rc;
}

static int
key_order(const void *left, const void *right)
{
	const struct s3_key *a = left, *b = right;

	return a->created != b->created ? (a->created < b->created ? -1 : 1) : strcmp(a->id, b->id);
}

/* Print the table of keys. The secret's column comes before those of the limits, which appear only
 * if a key has any. */
static void
keys_show(struct cli *cli, struct s3_key *keys, uint32_t nr)
{
	const char *titles[8] = {"Access Key", "Access", "Created", "Buckets", "Secret"};
	bool secrets = cli_flag(cli, "secrets"), limits = false;
	const uint32_t first = secrets ? 5 : 4;
	json_t *list = json_array();
	struct cli_table *table;

	if (nr > 1)
		qsort(keys, nr, sizeof(*keys), key_order);
	for (uint32_t i = 0; i < nr; i++)
		limits |= s3_key_has_limits(&keys[i]);
	titles[first] = "Expires";
	titles[first + 1] = "User";
	titles[first + 2] = "Prefix";
	table = cli_table_create(titles, limits ? first + 3 : first);
	for (uint32_t i = 0; i < nr; i++) {
		const struct s3_key *k = &keys[i];
		char created[CLI_TIME_LEN], expires[CLI_TIME_LEN];
		const char *row[8] = {k->id, k->read_only ? "read-only" : "read-write",
				      cli_time_text(k->created, created), k->buckets, k->secret};

		if (k->expires != 0 && k->expires <= time(NULL))
			row[1] = "expired";
		row[first] = k->expires != 0 ? cli_time_text(k->expires, expires) : "never";
		row[first + 1] = *k->user != '\0' ? k->user : "-";
		row[first + 2] = *k->prefix != '\0' ? k->prefix : "-";
		cli_table_row(table, row);
		json_array_append_new(list, key_json(k, secrets));
	}
	cli_table_end(table, cli_out(cli), "No keys.\n");
	cli_respond(cli, list);
}

static int
run_list(struct cli *cli)
{
	struct s3_keys keys = {0};
	struct target t = {0};
	int rc = target_pool_connect(cli, &t, DAOS_PC_RW | DAOS_PC_RO);

	if (rc == 0 && (rc = s3_keys_load(t.poh, NULL, &keys)) != 0)
		rc = keys_fail(cli, rc, "list the keys");
	if (rc == 0)
		keys_show(cli, keys.v, keys.nr);
	s3_keys_fini(&keys);
	target_close(&t);
	return rc;
}

static int
run_delete(struct cli *cli)
{
	const char *id = cli_arg(cli, 1);
	struct target t = {0};
	int rc = target_pool_connect(cli, &t, DAOS_PC_RW | DAOS_PC_RO);

	if (rc == 0 && (rc = s3_key_delete(t.poh, id)) == -DER_NONEXIST)
		rc = cli_fail(cli, rc,
			      "you have no key \"%s\" in pool %s; `daos s3 key list` shows yours",
			      id, t.pool);
	else if (rc != 0 && t.connected)
		rc = keys_fail(cli, rc, "delete the key");
	if (rc == 0)
		fprintf(cli_out(cli), "Deleted key %s. Gateways refuse it within 10 seconds.\n",
			id);
	target_close(&t);
	return rc;
}

static const struct cli_opt create_opts[] = {
    {"buckets", 'b', "LIST", "the buckets that the key is for, as in data,logs-*"},
    {"read-only", 'r', NULL, "the key cannot change anything"},
    {"prefix", 0, "TEXT", "only objects whose names begin like this, as in runs/7/"},
    {"expires", 0, "TIME", "the key ends after a time such as 12h or 30d, or at a date (UTC)"},
    {"user", 0, "NAME", "act as this Unix user, not as the gateway's"},
    {0},
};
static const struct cli_opt list_opts[] = {
    {"secrets", 's', NULL, "show the secrets too"},
    {0},
};
static const struct cli_cmd key_cmds[] = {
    {"create", NULL, "create a key and print it", "POOL", create_opts, NULL, run_create, 1, 1},
    {"delete", NULL, "delete a key", "POOL KEY", NULL, NULL, run_delete, 2, 2},
    {"list", "ls", "list your keys", "POOL", list_opts, NULL, run_list, 1, 1},
    {0},
};
const struct cli_cmd daos_s3_cmds[] = {
    {"key", NULL, "access keys of the gateways that you run", NULL, NULL, key_cmds, NULL, 0, 0},
    {0},
};
