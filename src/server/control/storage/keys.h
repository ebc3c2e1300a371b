/*
 * Checks the master keys of encrypted storage, and encrypts backups of the management service with
 * them. daos_server holds the keys in memory only during these calls.
 */
#ifndef SERVER_CONTROL_KEYS_H
#define SERVER_CONTROL_KEYS_H

#include "server/control/config/server_conf.h"
#include "server/mgmt/state/state.h"

/* Check that each engine's keys can be read, and that they open its storage. This changes
 * nothing. */
int keys_check(const struct server_conf *conf, char err[CONF_ERR_LEN]);

/* A backup uses the server's master key, or else that of the first engine that has one. */

/* Encrypt a backup in place. Returns 1, or 0 if no key is configured and the backup stays plain. It
 * fails if the keys do not open the storage of the engines that use them. */
int keys_encrypt_backup(const struct server_conf *conf, struct blob *backup, uint32_t *ret_key_id,
			char err[CONF_ERR_LEN]);
/* Decrypt a backup; a plain one stays as it is. err is set only with -DER_BAD_CERT. Other results
 * are those of envelope_open(). */
int keys_decrypt_backup(const struct server_conf *conf, struct blob *backup,
			char err[CONF_ERR_LEN]);

#endif
