/* daos s3 key create, list and delete. */
#include "cli/daos/s3_key.h"

#include <time.h>

#include "client/s3_keys/keys.h"

enum { TIME_TEXT_BYTES = 32 };

static char *
time_text(time_t time, char text[TIME_TEXT_BYTES])
{
	struct tm tm = {0};

	gmtime_r(&time, &tm);
	strftime(text, TIME_TEXT_BYTES, "%Y-%m-%dT%H:%M:%SZ", &tm);
	return text;
}

static json_t *
key_json(const struct s3_key *key, bool with_secret)
{
	char created[TIME_TEXT_BYTES];

	return json_pack("{s:s,s:s*,s:s,s:b,s:s}", "access_key_id", key->id, "secret_access_key",
			 with_secret ? key->secret : NULL, "buckets", key->buckets, "read_only",
			 key->read_only, "created", time_text(key->created, created));
}

static int
keys_connect(struct cli *cli, struct target *t)
{
	int rc = target_pool(cli, t);

	return rc != 0 ? rc : target_connect(cli, t, DAOS_PC_RW | DAOS_PC_RO, 0);
}

static int
keys_fail(struct cli *cli, int rc, const char *verb)
{
	char label[S3_KEYS_LABEL_MAX];

	if (rc != -DER_NO_PERM)
		return cli_fail_der(cli, rc, "failed to %s", verb);
	return cli_fail_der(
	    cli, rc,
	    "failed to %s (keys need container %s, which you must own or be able to "
	    "create, and whose ACL must name only its owner)",
	    verb, s3_keys_label(label));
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
	rc = keys_connect(cli, &t);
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

static void
keys_show(struct cli *cli, const struct s3_key *keys, uint32_t nr)
{
	static const char *const titles[] = {"Access Key", "Access", "Created", "Buckets",
					     "Secret"};
	bool secrets = cli_flag(cli, "secrets");
	struct cli_table *table = cli_table_create(titles, secrets ? 5 : 4);
	json_t *list = json_array();

	for (uint32_t i = 0; i < nr; i++) {
		const struct s3_key *k = &keys[i];
		char created[TIME_TEXT_BYTES];

		cli_table_row(
		    table, (const char *[]){k->id, k->read_only ? "read-only" : "read-write",
					    time_text(k->created, created), k->buckets, k->secret});
		json_array_append_new(list, key_json(k, secrets));
	}
	if (nr == 0)
		fprintf(cli_out(cli), "No keys.\n");
	else
		cli_table_print(table, cli_out(cli), "");
	cli_table_destroy(table);
	cli_respond(cli, list);
}

static int
run_list(struct cli *cli)
{
	struct s3_key *keys = NULL;
	struct target t = {0};
	uint32_t nr = 0;
	int rc = keys_connect(cli, &t);

	if (rc == 0 && (rc = s3_keys_load(t.poh, &keys, &nr)) != 0)
		rc = keys_fail(cli, rc, "list the keys");
	if (rc == 0)
		keys_show(cli, keys, nr);
	free(keys);
	target_close(&t);
	return rc;
}

static int
run_delete(struct cli *cli)
{
	const char *id = cli_arg(cli, 1);
	struct target t = {0};
	int rc = keys_connect(cli, &t);

	if (rc == 0 && (rc = s3_key_delete(t.poh, id)) == -DER_NONEXIST)
		rc = cli_fail(cli, rc, "you have no key \"%s\" in pool %s", id, t.pool);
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
