/* What the server of a secure system holds: its certificates, and the system key. */
#ifndef SERVER_CONTROL_IDENTITY_H
#define SERVER_CONTROL_IDENTITY_H

#include <gnutls/gnutls.h>

#include "toolkit/control/conf.h"
#include "net/rpc/key.h"

/* The contents of the certificate files at one time. Open connections may still use an old set, so
 * none is freed before the server ends. */
struct identity_files {
	char *ca_pem;
	char *cert_pem;
	char *key_pem;
	gnutls_certificate_credentials_t credentials;
	struct identity_files *older;
};

struct identity {
	struct identity_files *newest;                /* the list of all sets that were loaded */
	const struct identity_files *_Atomic current; /* for new connections; any thread */
	const struct identity_files *previous;        /* for identity_revert() */
	/* Derived from the private key and the system's name, so it is never stored or sent. */
	struct mac_key system_key;
	/* A fingerprint of the system key, by which servers compare their keys. It is not
	 * secret. */
	char key_check[17];
};

/* Load the server's certificates and keys. files must have passed certs_check(). */
int identity_load(const struct conf_transport *files, const char *system, struct identity **ret_id,
		  char err[CONF_ERR_LEN]);
/* Read and check the files again. Returns 1 if they have changed and are now in use, and 0 if they
 * are unchanged. After an error the old ones stay in use. A different private key is an error. */
int identity_reload(struct identity *id, const struct conf_transport *files, const char *system,
		    char err[CONF_ERR_LEN]);
/* Undo the last reload that returned 1. */
void identity_revert(struct identity *id);
void identity_free(struct identity *id);

#endif
