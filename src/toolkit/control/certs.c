/* Reading and checking certificates: see certs.h. */
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <daos_errno.h>

#include "base/os/file_access.h"
#include "base/cleanup.h"
#include "toolkit/control/certs.h"

const char *
cert_role_name(enum cert_role role)
{
	if (role == CERT_SERVER)
		return "server";
	return role == CERT_AGENT ? "agent" : "admin";
}

enum cert_role
cert_role_of(const X509 *cert)
{
	static const enum cert_role roles[] = {CERT_SERVER, CERT_AGENT, CERT_ADMIN};
	char name[16] = "";
	int len = X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName, name,
					    sizeof(name));

	for (size_t i = 0; i < countof(roles); i++)
		if (len == (int)strlen(name) && strcmp(name, cert_role_name(roles[i])) == 0)
			return roles[i];
	return 0;
}

uint64_t
cert_expires_s(const X509 *cert)
{
	struct tm tm;

	return ASN1_TIME_to_tm(X509_get0_notAfter(cert), &tm) == 1 ? (uint64_t)timegm(&tm) : 1;
}

uint64_t
cert_key_id(const X509 *cert, char ret_name[KEY_NAME_LEN])
{
	uint64_t digest[EVP_MAX_MD_SIZE / sizeof(uint64_t)] = {0};

	ret_name[0] = '\0';
	X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_organizationalUnitName, ret_name,
				  KEY_NAME_LEN);
	for (char *c = ret_name; *c != '\0'; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
	X509_pubkey_digest(cert, EVP_sha256(), (unsigned char *)digest, NULL);
	return (be64toh(digest[0]) & ~(uint64_t)KEY_ID_ADMIN) |
	       (cert_role_of(cert) == CERT_ADMIN ? KEY_ID_ADMIN : 0);
}

/* --- files --- */

/* Write the message for a fault that new certificates would fix, and return rc. */
static int
fail_generate(char err[CONF_ERR_LEN], int rc, const char *path, const char *cause)
{
	const char *slash = strrchr(path, '/');
	int dir_len = slash == NULL ? 1 : (int)(slash - path);

	ERR_clear_error();
	snprintf(
	    err, CONF_ERR_LEN,
	    "%.120s: %.200s; copy a good one here, or run: daos_server generate-certs --dir %.*s",
	    path, cause, dir_len < 100 ? dir_len : 100, slash == NULL ? "." : path);
	return rc;
}

static int
fail_open(char err[CONF_ERR_LEN], const char *path, int en)
{
	if (en == ENOENT)
		return fail_generate(err, -DER_NONEXIST, path,
				     "no such file, and 'allow_insecure' is not set");
	if (en != EACCES)
		return fail_generate(err, -DER_BAD_CERT, path, strerror(en));
	snprintf(err, CONF_ERR_LEN,
		 "%.150s: permission denied; run this as the file's owner, or have the owner run: "
		 "chown %u %.150s",
		 path, geteuid(), path);
	return -DER_NO_PERM;
}

int
certs_read_text(const char *path, char **ret_text, char err[CONF_ERR_LEN])
{
	CLEANUP(close_fdp)
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	struct stat st;
	ssize_t got;
	char *text;

	if (fd < 0 || fstat(fd, &st) != 0)
		return fail_open(err, path, errno);
	if (!S_ISREG(st.st_mode) || st.st_size > CERTS_FILE_MAX)
		return fail_generate(err, -DER_BAD_CERT, path, "not a PEM file of at most 256 KiB");
	text = calloc(1, (size_t)st.st_size + 1);
	if (text == NULL)
		return fail_open(err, path, ENOMEM);
	got = read(fd, text, (size_t)st.st_size);
	if (got != st.st_size) {
		free(text);
		return fail_open(err, path, got < 0 ? errno : EIO);
	}
	*ret_text = text;
	return 0;
}

void
certs_free(STACK_OF(X509) * certs)
{
	sk_X509_pop_free(certs, X509_free);
}

int
certs_read(const char *path, STACK_OF(X509) * *ret_certs, char err[CONF_ERR_LEN])
{
	CLEANUP(freep)
	char *text = NULL;
	STACK_OF(X509) * certs;
	X509 *cert;
	BIO *bio;
	int rc = certs_read_text(path, &text, err);

	if (rc != 0)
		return rc;
	certs = sk_X509_new_null();
	bio = BIO_new_mem_buf(text, -1);
	while (certs != NULL && bio != NULL &&
	       (cert = PEM_read_bio_X509(bio, NULL, NULL, NULL)) != NULL)
		if (sk_X509_push(certs, cert) == 0)
			X509_free(cert);
	BIO_free(bio);
	ERR_clear_error();
	if (sk_X509_num(certs) <= 0) {
		certs_free(certs);
		return fail_generate(err, -DER_BAD_CERT, path, "no certificate in PEM format");
	}
	*ret_certs = certs;
	return 0;
}

static int
no_passphrase(char *buf, int size, int writing, void *arg)
{
	return -1;
}

int
certs_read_key(const char *path, EVP_PKEY **ret_key, char err[CONF_ERR_LEN])
{
	CLEANUP(freep)
	char *text = NULL;
	BIO *bio;
	int rc = certs_read_text(path, &text, err);

	if (rc != 0)
		return rc;
	bio = BIO_new_mem_buf(text, -1);
	*ret_key = bio != NULL ? PEM_read_bio_PrivateKey(bio, NULL, no_passphrase, NULL) : NULL;
	BIO_free(bio);
	explicit_bzero(text, strlen(text));
	if (*ret_key != NULL)
		return 0;
	return fail_generate(err, -DER_BAD_CERT, path,
			     "no private key in PEM format without a passphrase (remove the file)");
}

/* --- checks --- */

/* Fail if other users have access to a key's file. Only the admin key may be readable by its group,
 * so that administrators can share it. */
static int
key_mode_check(const char *path, enum cert_role role, char err[CONF_ERR_LEN])
{
	mode_t others = role == CERT_ADMIN ? S_IWGRP | S_IRWXO : S_IRWXG | S_IRWXO;
	struct stat st;

	if (stat(path, &st) != 0)
		return fail_open(err, path, errno);
	if ((file_access_of_others(path, &st) & others) == 0)
		return 0;
	snprintf(err, CONF_ERR_LEN,
		 "%.200s: other users have access to this key (mode %04o); run: chmod 400 %.200s",
		 path, st.st_mode & 07777, path);
	return -DER_NO_PERM;
}

static int
fail_verify(const struct conf_transport *files, X509_STORE_CTX *ctx, char err[CONF_ERR_LEN])
{
	const X509 *bad = X509_STORE_CTX_get_current_cert(ctx);
	const char *path = X509_STORE_CTX_get_error_depth(ctx) == 0 ? files->cert : files->ca_cert;
	int code = X509_STORE_CTX_get_error(ctx);
	char cause[200];
	struct tm tm;

	if (code == X509_V_ERR_CERT_HAS_EXPIRED &&
	    ASN1_TIME_to_tm(X509_get0_notAfter(bad), &tm) == 1) {
		strftime(cause, sizeof(cause), "the certificate expired on %F", &tm);
	} else if (code == X509_V_ERR_CERT_NOT_YET_VALID) {
		snprintf(cause, sizeof(cause), "the certificate is not valid yet by this clock");
	} else {
		path = files->cert;
		snprintf(cause, sizeof(cause), "the certificate is not from the CA %.100s (%.60s)",
			 files->ca_cert, X509_verify_cert_error_string(code));
	}
	return fail_generate(err, -DER_BAD_CERT, path, cause);
}

static int
chain_check(const struct conf_transport *files, STACK_OF(X509) * cas, STACK_OF(X509) * chain,
	    int64_t at_s, char err[CONF_ERR_LEN])
{
	X509_STORE_CTX *ctx = X509_STORE_CTX_new();
	int rc = 0;

	if (ctx == NULL || X509_STORE_CTX_init(ctx, NULL, sk_X509_value(chain, 0), chain) != 1) {
		X509_STORE_CTX_free(ctx);
		return fail_open(err, files->cert, ENOMEM);
	}
	X509_STORE_CTX_set0_trusted_stack(ctx, cas);
	X509_STORE_CTX_set_time(ctx, 0, (time_t)at_s);
	if (X509_verify_cert(ctx) != 1)
		rc = fail_verify(files, ctx, err);
	X509_STORE_CTX_free(ctx);
	return rc;
}

static int
pair_check(const struct conf_transport *files, X509 *cert, const EVP_PKEY *key, enum cert_role role,
	   char err[CONF_ERR_LEN])
{
	bool serves = role == CERT_SERVER;
	char cause[200];

	if (cert_role_of(cert) != role)
		snprintf(cause, sizeof(cause), "the certificate's common name is not '%s'",
			 cert_role_name(role));
	else if ((X509_get_extended_key_usage(cert) &
		  (serves ? XKU_SSL_SERVER : XKU_SSL_CLIENT | XKU_ANYEKU)) == 0)
		snprintf(cause, sizeof(cause), "the certificate's extended key usage lacks %s",
			 serves ? "serverAuth" : "clientAuth");
	else if (X509_check_private_key(cert, key) != 1)
		snprintf(cause, sizeof(cause), "the certificate does not match the key %.150s",
			 files->key);
	else
		return 0;
	return fail_generate(err, -DER_BAD_CERT, files->cert, cause);
}

int
certs_check(const struct conf_transport *files, enum cert_role role, int64_t at_s,
	    char err[CONF_ERR_LEN])
{
	STACK_OF(X509) *cas = NULL, *chain = NULL;
	EVP_PKEY *key = NULL;
	int rc = certs_read(files->ca_cert, &cas, err);

	if (rc == 0)
		rc = certs_read(files->cert, &chain, err);
	if (rc == 0)
		rc = certs_read_key(files->key, &key, err);
	if (rc == -DER_NO_PERM && role == CERT_ADMIN && chain != NULL)
		snprintf(err, CONF_ERR_LEN,
			 "%.150s: permission denied; dmg is for the administrators who may read "
			 "that key, and users have the command daos",
			 files->key);
	if (rc == 0)
		rc = key_mode_check(files->key, role, err);
	if (rc == 0)
		rc = chain_check(files, cas, chain, at_s, err);
	if (rc == 0)
		rc = pair_check(files, sk_X509_value(chain, 0), key, role, err);
	EVP_PKEY_free(key);
	certs_free(chain);
	certs_free(cas);
	return rc;
}
