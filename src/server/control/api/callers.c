/* Callers of the management API: see callers.h. GnuTLS verifies their certificates, because
 * libmicrohttpd uses it. */
#include <dirent.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

#include <gnutls/gnutls.h>
#include <gnutls/x509.h>

#include "client/control/certs.h"
#include "server/control/api/callers.h"
#include "client/web/idle.h"
#include "server/control/certs/identity.h"

/* libmicrohttpd has given it the certificates of the start; the handshake is still to come. */
void
caller_connects(const struct server_conf *conf, struct MHD_Connection *conn)
{
	if (conf->identity != NULL)
		gnutls_credentials_set(
		    MHD_get_connection_info(conn, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session,
		    GNUTLS_CRD_CERTIFICATE, conf->identity->current->credentials);
}

/* The directory is read for each request, so that a removed file counts at once. */
static bool
is_listed(const char *dir_path, const X509 *cert)
{
	DIR *dir = opendir(dir_path);
	const struct dirent *e;
	bool found = false;

	while (!found && dir != NULL && (e = readdir(dir)) != NULL) {
		char path[PATH_MAX], err[CONF_ERR_LEN];
		STACK_OF(X509) *certs = NULL;

		snprintf(path, sizeof(path), "%.3000s/%s", dir_path, e->d_name);
		if (e->d_name[0] != '.' && certs_read(path, &certs, err) == 0)
			found = X509_cmp(sk_X509_value(certs, 0), cert) == 0;
		certs_free(certs);
	}
	if (dir != NULL)
		closedir(dir);
	return found;
}

static const char *
role_find(const struct conf_transport *files, const gnutls_datum_t *der, struct caller *ret_caller)
{
	const unsigned char *pos = der->data;
	X509 *cert = d2i_X509(NULL, &pos, der->size);
	enum cert_role role = cert != NULL ? cert_role_of(cert) : 0;
	unsigned char digest[EVP_MAX_MD_SIZE];
	const char *why = NULL;

	if (role == 0)
		why = "the common name of the certificate is not admin, agent or server";
	else if (role == CERT_AGENT && files->client_cert_dir != NULL &&
		 !is_listed(files->client_cert_dir, cert))
		why =
		    "the agent's certificate is not in the server's client_cert_dir; copy it there";
	else
		*ret_caller = (struct caller){.roles = role, .expires_s = cert_expires_s(cert)};
	if (why == NULL && X509_digest(cert, EVP_sha256(), digest, NULL) == 1)
		snprintf(ret_caller->certificate, sizeof(ret_caller->certificate),
			 "%s:%02x%02x%02x%02x", cert_role_name(role), digest[0], digest[1],
			 digest[2], digest[3]);
	X509_free(cert);
	return why;
}

static const char *
session_check(const struct conf_transport *files, gnutls_session_t session,
	      struct caller *ret_caller)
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
	    role_find(files, &chain[0], &as_server) == NULL && as_server.roles == CERT_SERVER)
		status = 0;
	if ((status & (GNUTLS_CERT_EXPIRED | GNUTLS_CERT_NOT_ACTIVATED)) != 0)
		return "the certificate has expired, or a clock is wrong; renew it with "
		       "daos_server "
		       "generate-certs";
	if (status != 0)
		return "the certificate is not a client certificate from this system's CA";
	return role_find(files, &chain[0], ret_caller);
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
		    conf->transport_config,
		    MHD_get_connection_info(conn, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session,
		    ret_caller);
	if (why == NULL)
		idle_conn_busy(conn);
	(void)getnameinfo(
	    MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr,
	    sizeof(struct sockaddr_in6), ret_caller->addr, sizeof(ret_caller->addr), NULL, 0,
	    NI_NUMERICHOST);
	return why;
}
