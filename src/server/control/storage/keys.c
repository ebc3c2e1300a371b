/*
 * Checks the master keys of encrypted storage, and encrypts and decrypts backups of the management
 * service (keys.h).
 */
#include "server/control/storage/keys.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "runtime/xs.h"

static_assert((int)CONF_ERR_LEN == CRYPT_ERR_LEN, "one buffer takes the lines of both");

int
keys_check(const struct server_conf *conf, char err[CONF_ERR_LEN])
{
	int rc = 0;

	for (unsigned i = 0; rc == 0 && i < conf->engines_count; i++) {
		CLEANUP(master_keys_fini)
		struct master_keys keys = {.nr = 0};
		char why[CRYPT_ERR_LEN];

		rc = master_keys_load(conf->engines[i].keys, &keys, why);
		if (rc == 0)
			rc = keyring_check(conf->engines[i].scm_dir, &keys, why);
		if (rc != 0)
			snprintf(err, CONF_ERR_LEN, "engine %u: %.480s", i, why);
	}
	return rc;
}

static struct key_source
backup_source(const struct server_conf *conf)
{
	struct key_source source = {conf->encryption_key_file, conf->encryption_key_command};

	for (unsigned i = 0; !key_source_is_set(source) && i < conf->engines_count; i++)
		source = conf->engines[i].keys;
	return source;
}

static bool
same_text(const char *a, const char *b)
{
	return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

/* Check that the keys open the storage of the engines that use them. A mistake in the list of keys
 * would otherwise give a backup whose key nobody has kept. */
static int
backup_keys_check(const struct server_conf *conf, const struct master_keys *keys,
		  char err[CONF_ERR_LEN])
{
	struct key_source source = backup_source(conf);
	int rc = 0;

	for (unsigned i = 0; rc == 0 && i < conf->engines_count; i++)
		if (same_text(conf->engines[i].keys.file, source.file) &&
		    same_text(conf->engines[i].keys.command, source.command))
			rc = keyring_check(conf->engines[i].scm_dir, keys, err);
	return rc;
}

int
keys_encrypt_backup(const struct server_conf *conf, struct blob *backup, uint32_t *ret_key_id,
		    char err[CONF_ERR_LEN])
{
	CLEANUP(master_keys_fini)
	struct master_keys keys = {.nr = 0};
	struct blob out = {.len = envelope_bytes(backup->len)};
	struct env env;
	int rc = master_keys_load(backup_source(conf), &keys, err);

	if (rc == 0 && keys.nr > 0)
		rc = backup_keys_check(conf, &keys, err);
	if (rc != 0 || keys.nr == 0)
		return rc;
	env_init_real(&env);
	out.data = mem_alloc(out.len);
	rc = out.data != NULL
		 ? envelope_seal(&keys.keys[0], &env, backup->data, backup->len, out.data)
		 : -DER_NOMEM;
	blob_fini(backup);
	*backup = out;
	*ret_key_id = keys.keys[0].id;
	snprintf(err, CONF_ERR_LEN, "out of memory");
	return rc != 0 ? rc : 1;
}

int
keys_decrypt_backup(const struct server_conf *conf, struct blob *backup, char err[CONF_ERR_LEN])
{
	CLEANUP(master_keys_fini)
	struct master_keys keys = {.nr = 0};
	struct blob out = {0};
	uint32_t id = 0;
	int rc;

	if (!is_envelope(backup->data, backup->len))
		return 0;
	if (master_keys_load(backup_source(conf), &keys, err) != 0)
		return -DER_BAD_CERT;
	out.data = mem_alloc(backup->len);
	rc = out.data != NULL
		 ? envelope_open(&keys, backup->data, backup->len, out.data, &out.len, &id)
		 : -DER_NOMEM;
	if (rc == -DER_BAD_CERT)
		snprintf(err, CONF_ERR_LEN,
			 "the backup is encrypted with key %08x; add that key to this server's "
			 "encryption_key_file",
			 id);
	blob_fini(backup);
	*backup = out;
	return rc;
}
