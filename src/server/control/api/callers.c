/*
 * Identifies the callers of the management API by their certificates (callers.h). GnuTLS verifies
 * those, because libmicrohttpd uses it.
 */
#include <netdb.h>
#include <stdio.h>

#include <gnutls/gnutls.h>
#include <gnutls/x509.h>

#include "toolkit/control/certs.h"
#include "server/control/api/callers.h"
#include "server/control/certs/identity.h"

/* libmicrohttpd has given the connection the certificates that the server started with. They can
 * still be replaced, because the handshake has not begun. */
void
caller_connects(const struct server_conf *conf, struct MHD_Connection *conn)
{
	if (conf->identity != NULL)
		gnutls_credentials_set(
		    MHD_get_connection_info(conn, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session,
		    GNUTLS_CRD_CERTIFICATE, conf->identity->current->credentials);
}

static const char *
role_find(const gnutls_datum_t *der, struct caller *ret_caller)
{
	const unsigned char *pos = der->data;
	X509 *cert = d2i_X509(NULL, &pos, der->size);
	enum cert_role role = cert != NULL ? cert_role_of(cert) : 0;
	unsigned char digest[EVP_MAX_MD_SIZE];

	if (role != 0) {
		*ret_caller = (struct caller){.roles = role, .expires_s = cert_expires_s(cert)};
		ret_caller->key_id = cert_key_id(cert, ret_caller->key_name);
	}
	if (role != 0 && X509_digest(cert, EVP_sha256(), digest, NULL) == 1)
		snprintf(ret_caller->certificate, sizeof(ret_caller->certificate),
			 "%s:%02x%02x%02x%02x", cert_role_name(role), digest[0], digest[1],
			 digest[2], digest[3]);
	X509_free(cert);
	return role == 0 ? "the common name of the certificate is not admin, agent or server"
			 : NULL;
}

static const char *
session_check(gnutls_session_t session, struct caller *ret_caller)
{
	gnutls_typed_vdata_st purpose = {.type = GNUTLS_DT_KEY_PURPOSE_OID,
					 .data = (unsigned char *)GNUTLS_KP_TLS_WWW_CLIENT};
	struct caller as_server = {.roles = 0};
	unsigned nr = 0, status = 0;
	const gnutls_datum_t *chain = gnutls_certificate_get_peers(session, &nr);

	if (chain == NULL || nr == 0)
		return "the request came without a certificate";
	if (gnutls_certificate_verify_peers(session, &purpose, 1, &status) != 0)
		return "the certificate cannot be verified";
	/* A site's CA may have issued the servers' certificate for serving only. */
	if (status == (GNUTLS_CERT_INVALID | GNUTLS_CERT_PURPOSE_MISMATCH) &&
	    role_find(&chain[0], &as_server) == NULL && as_server.roles == CERT_SERVER)
		status = 0;
	if ((status & (GNUTLS_CERT_EXPIRED | GNUTLS_CERT_NOT_ACTIVATED)) != 0)
		return "the certificate has expired, or a clock is wrong; renew it with "
		       "daos_server "
		       "generate-certs";
	if (status != 0)
		return "the certificate is not a client certificate from this system's CA";
	return role_find(&chain[0], ret_caller);
}

const char *
caller_identify(const struct server_conf *conf, struct MHD_Connection *conn,
		struct caller *ret_caller)
{
	const char *why = NULL;

	*ret_caller = (struct caller){.roles = 0};
	if (conf->identity == NULL)
		ret_caller->roles = CERT_SERVER | CERT_AGENT | CERT_ADMIN;
	else
		why = session_check(
		    MHD_get_connection_info(conn, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session,
		    ret_caller);
	(void)getnameinfo(
	    MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr,
	    sizeof(struct sockaddr_in6), ret_caller->addr, sizeof(ret_caller->addr), NULL, 0,
	    NI_NUMERICHOST);
	return why;
}
