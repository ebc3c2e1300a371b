/* The server's identity: see identity.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/kdf.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "client/control/certs.h"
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

int
identity_load(const struct conf_transport *files, const char *system, struct identity **ret_id,
	      char err[CONF_ERR_LEN])
{
	struct identity *id = mem_new(struct identity);
	int rc = id != NULL ? certs_read_text(files->ca_cert, &id->ca_pem, err) : -DER_NOMEM;

	if (rc == 0)
		rc = certs_read_text(files->cert, &id->cert_pem, err);
	if (rc == 0)
		rc = certs_read_text(files->key, &id->key_pem, err);
	if (rc == 0)
		rc = keys_load(id, files->key, system, err);
	if (rc != 0)
		identity_free(id);
	else
		*ret_id = id;
	return rc;
}

void
identity_free(struct identity *id)
{
	if (id == NULL)
		return;
	free(id->ca_pem);
	free(id->cert_pem);
	free(id->key_pem);
	free(id);
}
