/*
 * Loads and reloads the server's certificates, and derives the system key from its private key
 * (identity.h).
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <openssl/kdf.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "toolkit/control/certs.h"
#include "server/control/certs/identity.h"

/* HKDF-SHA256 (RFC 5869) of the private key's encoding. */
static bool
key_derive(EVP_PKEY *private_key, const char *system, struct mac_key *ret_key)
{
	EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
	size_t len = sizeof(ret_key->bytes);
	unsigned char *der = NULL;
	int der_len = i2d_PrivateKey(private_key, &der);
	char info[64];
	int info_len = snprintf(info, sizeof(info), "DAOS system key %.32s", system);
	bool ok = ctx != NULL && der_len > 0 && EVP_PKEY_derive_init(ctx) == 1 &&
		  EVP_PKEY_CTX_set_hkdf_md(ctx, EVP_sha256()) == 1 &&
		  EVP_PKEY_CTX_set1_hkdf_key(ctx, der, der_len) == 1 &&
		  EVP_PKEY_CTX_add1_hkdf_info(ctx, (unsigned char *)info, info_len) == 1 &&
		  EVP_PKEY_derive(ctx, ret_key->bytes, &len) == 1;

	OPENSSL_clear_free(der, der_len > 0 ? (size_t)der_len : 0);
	EVP_PKEY_CTX_free(ctx);
	return ok;
}

static int
keys_load(struct identity *id, const char *path, const char *system, char err[CONF_ERR_LEN])
{
	uint8_t mac[MAC_BYTES];
	EVP_PKEY *private_key = NULL;
	int rc = certs_read_key(path, &private_key, err);

	if (rc == 0 && (!key_derive(private_key, system, &id->system_key) ||
			key_mac(&id->system_key, "check", "", 0, mac) != 0)) {
		snprintf(err, CONF_ERR_LEN, "%.300s: OpenSSL cannot derive the system key from it",
			 path);
		rc = -DER_MISC;
	}
	for (size_t i = 0; rc == 0 && i < sizeof(id->key_check) / 2; i++)
		snprintf(id->key_check + 2 * i, 3, "%02x", mac[i]);
	EVP_PKEY_free(private_key);
	return rc;
}

static void
files_free(struct identity_files *f)
{
	if (f == NULL)
		return;
	if (f->credentials != NULL)
		gnutls_certificate_free_credentials(f->credentials);
	free(f->ca_pem);
	free(f->cert_pem);
	free(f->key_pem);
	free(f);
}

static int
credentials_make(struct identity_files *f, const char *path, char err[CONF_ERR_LEN])
{
	gnutls_datum_t ca = {(unsigned char *)f->ca_pem, (unsigned)strlen(f->ca_pem)};
	gnutls_datum_t cert = {(unsigned char *)f->cert_pem, (unsigned)strlen(f->cert_pem)};
	gnutls_datum_t key = {(unsigned char *)f->key_pem, (unsigned)strlen(f->key_pem)};
	int rv = gnutls_certificate_allocate_credentials(&f->credentials);

	if (rv >= 0)
		rv =
		    gnutls_certificate_set_x509_trust_mem(f->credentials, &ca, GNUTLS_X509_FMT_PEM);
	if (rv >= 0)
		rv = gnutls_certificate_set_x509_key_mem(f->credentials, &cert, &key,
							 GNUTLS_X509_FMT_PEM);
	if (rv >= 0)
		return 0;
	snprintf(err, CONF_ERR_LEN, "%.300s: GnuTLS cannot use it: %.150s", path,
		 gnutls_strerror(rv));
	return -DER_BAD_CERT;
}

/* Read the certificate files. Returns 0 if they are unchanged, and otherwise makes them the current
 * ones and returns 1. */
static int
files_take(struct identity *id, const struct conf_transport *files, char err[CONF_ERR_LEN])
{
	const struct identity_files *old = id->current;
	struct identity_files *f = mem_new(struct identity_files);
	int rc = f != NULL ? certs_read_text(files->ca_cert, &f->ca_pem, err) : -DER_NOMEM;

	if (rc == 0)
		rc = certs_read_text(files->cert, &f->cert_pem, err);
	if (rc == 0)
		rc = certs_read_text(files->key, &f->key_pem, err);
	if (rc == 0)
		rc = credentials_make(f, files->cert, err);
	if (rc != 0 || (old != NULL && strcmp(old->ca_pem, f->ca_pem) == 0 &&
			strcmp(old->cert_pem, f->cert_pem) == 0)) {
		files_free(f);
		return rc;
	}
	f->older = id->newest;
	id->previous = old;
	id->current = id->newest = f;
	return 1;
}

int
identity_load(const struct conf_transport *files, const char *system, struct identity **ret_id,
	      char err[CONF_ERR_LEN])
{
	struct identity *id = mem_new(struct identity);
	int rc = id != NULL ? files_take(id, files, err) : -DER_NOMEM;

	if (rc >= 0)
		rc = keys_load(id, files->key, system, err);
	if (rc != 0)
		identity_free(id);
	else
		*ret_id = id;
	return rc;
}

int
identity_reload(struct identity *id, const struct conf_transport *files, const char *system,
		char err[CONF_ERR_LEN])
{
	struct identity now = {.newest = NULL};
	int rc = certs_check(files, CERT_SERVER, time(NULL), err);

	if (rc == 0)
		rc = keys_load(&now, files->key, system, err);
	if (rc == 0 && strcmp(now.key_check, id->key_check) != 0) {
		snprintf(
		    err, CONF_ERR_LEN,
		    "%.300s: this is another key; put the old one back, or stop the system and "
		    "start all servers with the new one",
		    files->key);
		rc = -DER_BAD_CERT;
	}
	return rc != 0 ? rc : files_take(id, files, err);
}

void
identity_revert(struct identity *id)
{
	id->current = id->previous;
}

void
identity_free(struct identity *id)
{
	while (id != NULL && id->newest != NULL) {
		struct identity_files *f = id->newest;

		id->newest = f->older;
		files_free(f);
	}
	free(id);
}
