/* What the server of a secure system holds: its certificates, and the system key. */
#ifndef SERVER_CONTROL_IDENTITY_H
#define SERVER_CONTROL_IDENTITY_H

#include <gnutls/gnutls.h>

#include "toolkit/control/conf.h"
#include "net/rpc/key.h"

/* The files as they were read at one time. Connections use it, so it stays until the end. */
struct identity_files {
	char *ca_pem;
	char *cert_pem;
	char *key_pem;
	gnutls_certificate_credentials_t credentials;
	struct identity_files *older;
};

struct identity {
	struct identity_files *newest;
	const struct identity_files *_Atomic current; /* for new connections; any thread */
	const struct identity_files *previous;
	/* Derived from the private key and the system's name, so it is never stored or sent. */
	struct mac_key system_key;
	char key_check[17]; /* the same text on servers with the same system key; no secret */
};

/* Load the server's certificates and keys. files must have passed certs_check(). */
int identity_load(const struct conf_transport *files, const char *system, struct identity **ret_id,
		  char err[CONF_ERR_LEN]);
/* Read and check the files again. 1: they have changed, and are current now; 0: they have not.
 * After an error, which another private key is too, the old ones stay current. */
int identity_reload(struct identity *id, const struct conf_transport *files, const char *system,
		    char err[CONF_ERR_LEN]);
/* Undo the last reload that returned 1. */
void identity_revert(struct identity *id);
void identity_free(struct identity *id);

#endif
