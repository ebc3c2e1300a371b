/* What the server of a secure system holds: its certificates, and the system key. */
#ifndef SERVER_CONTROL_IDENTITY_H
#define SERVER_CONTROL_IDENTITY_H

#include "client/control/conf.h"
#include "net/rpc/key.h"

struct identity {
	char *ca_pem;
	char *cert_pem;
	char *key_pem;
	/* Derived from the private key and the system's name, so it is never stored or sent. */
	struct mac_key system_key;
	char key_check[17]; /* the same text on servers with the same system key; no secret */
};

/* files has passed certs_check(). */
int identity_load(const struct conf_transport *files, const char *system, struct identity **ret_id,
		  char err[CONF_ERR_LEN]);
void identity_free(struct identity *id);

#endif
