/* dmg system list-keys and revoke-key. */
#include <stdcountof.h>
#include <string.h>

#include <daos_errno.h>

#include "cli/dmg/dmg.h"
#include "toolkit/control/certs.h"

const struct cli_opt dmg_revoke_key_opts[] = {
    {"cert", 0, "FILE", "the key of this certificate, even if nobody has used it yet", false},
    {"dry-run", 'n', NULL, "only say which nodes it would hit", false},
    {"force", 'f', NULL, "also if it hits several nodes", false},
    {0},
};

int
run_system_list_keys(struct cli *cli)
{
	static const char *const titles[] = {"Key", "Role", "Name", "State", "Last Use", "From"};
	struct cli_table *table;
	json_t *rep = NULL, *key;
	size_t i;
	int rc = dmg_call(cli, "system-list-keys", NULL, DMG_QUERY_MS, NULL, &rep);

	if (rc != 0)
		return rc;
	table = cli_table_create(titles, countof(titles));
	cli_table_ragged(table);
	json_array_foreach (json_object_get(rep, "keys"), i, key)
		cli_table_row(table, (const char *[]){
					 json_str(key, "key"), json_str(key, "role"),
					 json_cell(key, "name"), json_str(key, "state"),
					 json_cell(key, "last_use"), json_cell(key, "used_from")});
	cli_table_end(table, cli_out(cli), NULL);
	cli_respond(cli, rep);
	return 0;
}

/* These two functions return an object with "key" and "name". */
static int
key_of_file(struct cli *cli, const char *path, json_t **ret_key)
{
	char err[CONF_ERR_LEN], name[KEY_NAME_LEN];
	STACK_OF(X509) *certs = NULL;
	enum cert_role role;
	uint64_t id;
	int rc = certs_read(path, &certs, err);

	if (rc != 0)
		return cli_fail(
		    cli, rc, "--cert: %s is no readable certificate; name a file such as agent.crt",
		    path);
	role = cert_role_of(sk_X509_value(certs, 0));
	id = cert_key_id(sk_X509_value(certs, 0), name);
	certs_free(certs);
	if (role != CERT_AGENT && role != CERT_ADMIN)
		return cli_fail(cli, -DER_INVAL,
				"--cert: %s is not an agent's or an administrator's; to end "
				"another key, replace all certificates",
				path);
	*ret_key = json_pack("{s:o,s:s}", "key", json_sprintf(KEY_ID_F, id), "name", name);
	return 0;
}

/* Find the key that has this id or name. A name may have had earlier keys, so a revoked one counts
 * only if there is no other. */
static int
key_of_word(struct cli *cli, const char *word, json_t **ret_key)
{
	json_auto_t *rep = NULL;
	json_t *found = NULL;
	size_t valid_nr = 0;
	int rc = dmg_call(cli, "system-list-keys", NULL, DMG_QUERY_MS, NULL, &rep);

	if (rc != 0)
		return rc;
	json_array_each (key, json_object_get(rep, "keys")) {
		bool valid = strcmp(json_str(key, "state"), "revoked") != 0;

		if (strcmp(json_str(key, "key"), word) != 0 &&
		    strcmp(json_str(key, "name"), word) != 0)
			continue;
		found = valid || found == NULL ? key : found;
		valid_nr += valid;
	}
	if (found == NULL)
		return cli_fail(cli, -DER_NONEXIST,
				"no key '%s' has been used; see 'dmg system list-keys', or name "
				"its certificate with --cert",
				word);
	if (valid_nr > 1)
		return cli_fail(cli, -DER_INVAL,
				"%zu keys are called '%s'; name one as in the first column of 'dmg "
				"system list-keys'",
				valid_nr, word);
	*ret_key =
	    json_pack("{s:s,s:s}", "key", json_str(found, "key"), "name", json_str(found, "name"));
	return 0;
}

int
run_system_revoke_key(struct cli *cli)
{
	const char *word = cli_arg(cli, 0), *path = cli_value(cli, "cert");
	bool dry = cli_flag(cli, "dry-run");
	json_auto_t *key = NULL, *hit = NULL;
	json_t *nodes;
	int rc;

	if ((word == NULL || word[0] == '\0') == (path == NULL))
		return cli_fail(
		    cli, -DER_INVAL,
		    "name one key of 'dmg system list-keys', or a certificate with --cert");
	rc = path != NULL ? key_of_file(cli, path, &key) : key_of_word(cli, word, &key);
	if (rc == 0)
		rc = dmg_call(cli, "system-list-keys", json_incref(key), DMG_QUERY_MS, NULL, &hit);
	if (rc != 0)
		return rc;
	nodes = json_object_get(hit, "nodes");
	fprintf(cli_out(cli), "Revoking key %s closes %" PRIu64 " pool handle(s) on %zu node(s)",
		json_str(key, "key"), json_u64(hit, "handles"), json_array_size(nodes));
	for (size_t i = 0; i < json_array_size(nodes); i++)
		fprintf(cli_out(cli), "%s %s", i == 0 ? ":" : ",",
			json_string_value(json_array_get(nodes, i)));
	fputs(".\n", cli_out(cli));
	if (!dry && json_array_size(nodes) > 1 && !cli_flag(cli, "force"))
		return cli_fail(
		    cli, -DER_BUSY,
		    "that would hit %zu nodes, which --dry-run names; add --force to accept that",
		    json_array_size(nodes));
	json_object_update(hit, key);
	rc = dry ? 0
		 : dmg_call(cli, "system-revoke-key", json_incref(key), DMG_CHANGE_MS, NULL, NULL);
	if (rc != 0)
		return rc;
	fputs(dry ? "Nothing was changed.\n" : "The key is revoked.\n", cli_out(cli));
	cli_respond(cli, json_incref(hit));
	return 0;
}
