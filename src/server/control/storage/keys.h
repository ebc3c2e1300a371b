/* What daos_server does with master keys. It holds them only during these calls. */
#ifndef SERVER_CONTROL_KEYS_H
#define SERVER_CONTROL_KEYS_H

#include "server/control/config/server_conf.h"
#include "server/mgmt/state/state.h"

/* Can each engine read its keys, and do they open its storage? Changes nothing. */
int keys_check(const struct server_conf *conf, char err[CONF_ERR_LEN]);

/* The key of a backup is the server's, or else that of its first engine that has one. */

/* Replace the bytes by their envelope. Returns 1, or 0 if there is no key and they stay plain.
 * Refuses a list of keys that does not open the storage of the engines that use it. */
int keys_encrypt_backup(const struct server_conf *conf, struct blob *backup, uint32_t *ret_key_id,
			char err[CONF_ERR_LEN]);
/* Decrypt a backup; a plain one stays as it is. err is set only with -DER_BAD_CERT. Other results
 * are those of envelope_open(). */
int keys_decrypt_backup(const struct server_conf *conf, struct blob *backup,
			char err[CONF_ERR_LEN]);

#endif
