/*
 * The certificates of a system, in the form that DAOS sites use: one CA, and certificates whose
 * common name is "server", "agent" or "admin".
 */
#ifndef TOOLKIT_CONTROL_CERTS_H
#define TOOLKIT_CONTROL_CERTS_H

#include <stdint.h>

#include <openssl/x509.h>

#include "toolkit/control/conf.h"
#include "proto/security/key_id.h"

#define CERTS_DIR_DEFAULT CONF_DIR_DEFAULT "/certs"
#define CERTS_CA_NAME     "daosCA"

enum { CERTS_FILE_MAX = 256 << 10 };

/* "server", "agent" or "admin". */
const char *cert_role_name(enum cert_role role);
/* Return the role that the certificate's common name gives, or 0. */
enum cert_role cert_role_of(const X509 *cert);
uint64_t cert_expires_s(const X509 *cert);
/* Return the id of the certificate's key. Its name is the subject's organizational unit, or "". */
uint64_t cert_key_id(const X509 *cert, char ret_name[KEY_NAME_LEN]);

/* These functions fail with -DER_NONEXIST, -DER_NO_PERM or -DER_BAD_CERT. err then has one line
 * with the file, the cause and the remedy. */

/* Read the text of a file. The caller frees it. */
int certs_read_text(const char *path, char **ret_text, char err[CONF_ERR_LEN]);
/* Read all certificates of a file, which must have at least one. Release them with certs_free(). */
int certs_read(const char *path, STACK_OF(X509) * *ret_certs, char err[CONF_ERR_LEN]);
void certs_free(STACK_OF(X509) * certs);
int certs_read_key(const char *path, EVP_PKEY **ret_key, char err[CONF_ERR_LEN]);
/* Can a program with this role work with these files at that time (unix seconds)? */
int certs_check(const struct conf_transport *files, enum cert_role role, int64_t at_s,
		char err[CONF_ERR_LEN]);

#endif
