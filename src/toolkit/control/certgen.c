/* Generating certificates: see certgen.h. New keys use the curve P-256, which takes no time to
 * generate; existing keys may be of any kind. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/time_units.h"
#include "toolkit/control/certs.h"
#include "toolkit/control/host.h"
#include "toolkit/control/certgen.h"

enum {
	RENEW_BEFORE_DAYS = 30,
	CA_DAYS_MIN = 3650,
	CLOCK_SKEW_S = HOUR_S,
	NAME_BYTES_MAX = 200,
	DIR_MAX = PATH_MAX - NAME_BYTES_MAX - 64,
};
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:%@"

struct gen {
	const struct certgen_conf *conf;
	char *err;
	char ca_path[PATH_MAX];
	char ca_key_path[PATH_MAX];
	STACK_OF(X509) * ca;
	EVP_PKEY *ca_key; /* NULL until it is needed */
	const char *name; /* of the present key; NULL: it is the common one of its role */
};

static int
fail_file(struct gen *g, const char *path, int en)
{
	snprintf(g->err, CONF_ERR_LEN, "cannot write %.300s: %s; name another directory with --dir",
		 path, strerror(en));
	return en == ENOSPC ? -DER_NOSPACE : -DER_NO_PERM;
}

static int
fail_library(struct gen *g)
{
	const char *reason = ERR_reason_error_string(ERR_get_error());

	snprintf(g->err, CONF_ERR_LEN, "OpenSSL failed: %s", reason != NULL ? reason : "no reason");
	return -DER_MISC;
}

/* Write a PEM file with the key, or with the certificate if key is NULL. The file appears whole or
 * not at all. */
static int
pem_write(struct gen *g, const char *path, EVP_PKEY *key, X509 *cert)
{
	char tmp[PATH_MAX + 8];
	FILE *file;
	bool ok;
	int fd, en;

	snprintf(tmp, sizeof(tmp), "%s.XXXXXX", path);
	fd = mkostemp(tmp, O_CLOEXEC);
	file = fd >= 0 ? fdopen(fd, "w") : NULL;
	if (file == NULL)
		return fail_file(g, path, errno);
	ok = key != NULL ? PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL) == 1
			 : PEM_write_X509(file, cert) == 1;
	ok = ok && fflush(file) == 0 && fchmod(fd, key != NULL ? 0400 : 0644) == 0 &&
	     fsync(fd) == 0 && rename(tmp, path) == 0;
	en = errno;
	fclose(file);
	if (!ok)
		unlink(tmp);
	return ok ? 0 : fail_file(g, path, en);
}

/* --- keys --- */

static int
key_get(struct gen *g, const char *path, EVP_PKEY **ret_key)
{
	EVP_PKEY_CTX *ctx;
	bool ok;
	int rc = certs_read_key(path, ret_key, g->err);

	if (rc != -DER_NONEXIST)
		return rc;
	ctx = EVP_PKEY_CTX_new_id(EVP_PKEY_EC, NULL);
	ok = ctx != NULL && EVP_PKEY_keygen_init(ctx) == 1 &&
	     EVP_PKEY_CTX_set_ec_paramgen_curve_nid(ctx, NID_X9_62_prime256v1) == 1 &&
	     EVP_PKEY_keygen(ctx, ret_key) == 1;
	EVP_PKEY_CTX_free(ctx);
	return ok ? pem_write(g, path, *ret_key, NULL) : fail_library(g);
}

/* Give a key to the user of its service. In the system's directory, daos_server and daos_agent must
 * be able to read their keys. */
static int
key_hand_over(struct gen *g, const char *path, enum cert_role role)
{
	const struct passwd *user;

	if (role == CERT_ADMIN || geteuid() != 0 || strcmp(g->conf->dir, CERTS_DIR_DEFAULT) != 0)
		return 0;
	user = getpwnam(role == CERT_SERVER ? "daos_server" : "daos_agent");
	if (user == NULL || chown(path, user->pw_uid, user->pw_gid) == 0)
		return 0;
	return fail_file(g, path, errno);
}

/* --- certificates --- */

static bool
extension_add(X509 *cert, X509 *issuer, int nid, const char *value)
{
	X509_EXTENSION *ext;
	X509V3_CTX ctx;
	bool ok;

	X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
	ext = X509V3_EXT_nconf_nid(NULL, &ctx, nid, value);
	ok = ext != NULL && X509_add_ext(cert, ext, -1) == 1;
	X509_EXTENSION_free(ext);
	return ok;
}

static bool
extensions_add(X509 *cert, X509 *issuer, enum cert_role role)
{
	if (!extension_add(cert, issuer, NID_subject_key_identifier, "hash"))
		return false;
	if (cert == issuer)
		return extension_add(cert, issuer, NID_basic_constraints, "critical,CA:true") &&
		       extension_add(cert, issuer, NID_key_usage, "critical,keyCertSign");
	return extension_add(cert, issuer, NID_authority_key_identifier, "keyid,issuer") &&
	       extension_add(cert, issuer, NID_basic_constraints, "critical,CA:false") &&
	       extension_add(cert, issuer, NID_key_usage, "critical,digitalSignature") &&
	       extension_add(cert, issuer, NID_ext_key_usage,
			     role == CERT_SERVER ? "serverAuth,clientAuth" : "clientAuth") &&
	       (role != CERT_SERVER ||
		extension_add(cert, issuer, NID_subject_alt_name, "DNS:server"));
}

static bool
name_add(X509 *cert, const char *field, const char *value)
{
	return X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), field, MBSTRING_ASC,
					  (const unsigned char *)value,
					  (int)strnlen(value, KEY_NAME_LEN - 1), -1, 0) == 1;
}

/* Sign and write a certificate for a key. Role 0 means the CA's own certificate. */
static int
cert_issue(struct gen *g, const char *path, enum cert_role role, EVP_PKEY *key)
{
	uint32_t days = role == 0 && g->conf->days < CA_DAYS_MIN ? CA_DAYS_MIN : g->conf->days;
	time_t now = (time_t)g->conf->now_s;
	X509 *cert = X509_new(), *issuer = role == 0 ? cert : sk_X509_value(g->ca, 0);
	BIGNUM *serial = BN_new();
	bool ok = cert != NULL && serial != NULL && X509_set_version(cert, 2) == 1 &&
		  BN_rand(serial, 127, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ODD) == 1 &&
		  BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(cert)) != NULL &&
		  X509_time_adj_ex(X509_getm_notBefore(cert), 0, -CLOCK_SKEW_S, &now) != NULL &&
		  X509_time_adj_ex(X509_getm_notAfter(cert), (int)days, 0, &now) != NULL &&
		  name_add(cert, "O", "DAOS") &&
		  (g->name == NULL || name_add(cert, "OU", g->name)) &&
		  name_add(cert, "CN", role == 0 ? "DAOS CA" : cert_role_name(role)) &&
		  X509_set_issuer_name(cert, X509_get_subject_name(issuer)) == 1 &&
		  X509_set_pubkey(cert, key) == 1 && extensions_add(cert, issuer, role) &&
		  X509_sign(cert, g->ca_key, EVP_sha256()) > 0;
	int rc = ok ? pem_write(g, path, NULL, cert) : fail_library(g);

	BN_free(serial);
	X509_free(cert);
	return rc;
}

/* Return the time until which a certificate must be valid to need no renewal now. */
static int64_t
good_until_s(const struct gen *g)
{
	int64_t half_s = (int64_t)g->conf->days * DAY_S / 2;

	return g->conf->now_s +
	       (half_s < RENEW_BEFORE_DAYS * DAY_S ? half_s : RENEW_BEFORE_DAYS * DAY_S);
}

static int
report_add(struct gen *g, json_t *report, const char *path, bool issued)
{
	STACK_OF(X509) *certs = NULL;
	char date[32];
	struct tm tm;
	time_t expires;
	int rc = certs_read(path, &certs, g->err);

	if (rc != 0)
		return rc;
	expires = (time_t)cert_expires_s(sk_X509_value(certs, 0));
	strftime(date, sizeof(date), "%F", gmtime_r(&expires, &tm));
	json_array_append_new(report,
			      json_pack("{s:s,s:s,s:b}", "file", path + strlen(g->conf->dir) + 1,
					"expires", date, "issued", issued));
	certs_free(certs);
	return 0;
}

/* --- the CA --- */

static int
ca_key_need(struct gen *g)
{
	int rc = g->ca_key != NULL ? 0 : certs_read_key(g->ca_key_path, &g->ca_key, g->err);

	if (rc == -DER_NONEXIST ||
	    (rc == 0 && X509_check_private_key(sk_X509_value(g->ca, 0), g->ca_key) != 1)) {
		snprintf(
		    g->err, CONF_ERR_LEN,
		    "%.180s: this is not the key of %.180s, or it is missing; run the command on "
		    "the machine that has the CA's key",
		    g->ca_key_path, g->ca_path);
		return rc != 0 ? rc : -DER_BAD_CERT;
	}
	return rc;
}

static int
ca_get(struct gen *g, json_t *report)
{
	int rc = certs_read(g->ca_path, &g->ca, g->err);
	bool issue = rc == -DER_NONEXIST;

	if (issue) {
		char dir[PATH_MAX];

		snprintf(dir, sizeof(dir), "%.*s/private", DIR_MAX, g->conf->dir);
		rc = mkdir(dir, 0700) == 0 || errno == EEXIST
			 ? key_get(g, g->ca_key_path, &g->ca_key)
			 : fail_file(g, dir, errno);
	} else if (rc == 0 && (int64_t)cert_expires_s(sk_X509_value(g->ca, 0)) < good_until_s(g)) {
		issue = true;
		rc = ca_key_need(g);
	}
	if (rc == 0 && issue) {
		certs_free(g->ca);
		g->ca = NULL;
		rc = cert_issue(g, g->ca_path, 0, g->ca_key);
		if (rc == 0)
			rc = certs_read(g->ca_path, &g->ca, g->err);
	}
	return rc != 0 ? rc : report_add(g, report, g->ca_path, issue);
}

/* --- the three roles --- */

/* Copy an agent's certificate into clients/, which is the directory that DAOS's configurations name
 * in client_cert_dir. */
static int
agent_list(struct gen *g, const char *cert_path)
{
	STACK_OF(X509) *certs = NULL;
	char path[PATH_MAX];
	int rc;

	snprintf(path, sizeof(path), "%.*s/clients", DIR_MAX, g->conf->dir);
	if (mkdir(path, 0755) != 0 && errno != EEXIST)
		return fail_file(g, path, errno);
	snprintf(path, sizeof(path), "%.*s/clients/%s%.*s.crt", DIR_MAX, g->conf->dir,
		 g->name != NULL ? "agent-" : "", NAME_BYTES_MAX, g->name ?: "agent");
	rc = certs_read(cert_path, &certs, g->err);
	if (rc == 0)
		rc = pem_write(g, path, NULL, sk_X509_value(certs, 0));
	certs_free(certs);
	return rc;
}

static int
role_issue(struct gen *g, const struct conf_transport *files, enum cert_role role)
{
	EVP_PKEY *key = NULL;
	int rc = ca_key_need(g);

	if (rc == 0)
		rc = key_get(g, files->key, &key);
	if (rc == 0)
		rc = key_hand_over(g, files->key, role);
	if (rc == 0)
		rc = cert_issue(g, files->cert, role, key);
	if (rc == 0 && role == CERT_AGENT)
		rc = agent_list(g, files->cert);
	EVP_PKEY_free(key);
	return rc;
}

static int
role_get(struct gen *g, enum cert_role role, json_t *report)
{
	char cert[PATH_MAX], key[PATH_MAX];
	struct conf_transport files = {.ca_cert = g->ca_path, .cert = cert, .key = key};
	bool issue;
	int rc;

	snprintf(cert, sizeof(cert), "%.*s/%s%s%.*s.crt", DIR_MAX, g->conf->dir,
		 cert_role_name(role), g->name != NULL ? "s/" : "", NAME_BYTES_MAX, g->name ?: "");
	snprintf(key, sizeof(key), "%.*skey", (int)strlen(cert) - 3, cert);
	rc = certs_check(&files, role, good_until_s(g), g->err);
	if (rc == 0)
		rc = certs_check(&files, role, g->conf->now_s, g->err);
	if (rc == -DER_NO_PERM)
		return rc;
	issue = rc != 0 || g->conf->renew;
	rc = issue ? role_issue(g, &files, role) : 0;
	return rc != 0 ? rc : report_add(g, report, cert, issue);
}

/* Handle the keys of a role that have names: the given ones, and those in its directory. */
static int
named_get(struct gen *g, enum cert_role role, const json_t *given, json_t *report)
{
	json_auto_t *names = json_object();
	char dir[PATH_MAX];
	const struct dirent *e;
	json_t *value;
	DIR *d;
	int rc = 0;

	snprintf(dir, sizeof(dir), "%.*s/%ss", DIR_MAX, g->conf->dir, cert_role_name(role));
	if (json_array_size(given) > 0 && mkdir(dir, 0755) != 0 && errno != EEXIST)
		return fail_file(g, dir, errno);
	for (size_t i = 0; i < json_array_size(given); i++)
		json_object_set(names, json_string_value(json_array_get(given, i)), json_true());
	for (d = opendir(dir); d != NULL && (e = readdir(d)) != NULL;) {
		char name[NAME_MAX + 1], *dot = strrchr(strcpy(name, e->d_name), '.');

		if (dot != NULL && dot != name && strcmp(dot, ".key") == 0) {
			*dot = '\0';
			json_object_set(names, name, json_true());
		}
	}
	if (d != NULL)
		closedir(d);
	json_object_foreach (names, g->name, value) {
		size_t len = strspn(g->name, NAME_CHARS);

		if (rc == 0 && (len == 0 || len > NAME_BYTES_MAX || g->name[len] != '\0' ||
				g->name[0] == '.')) {
			snprintf(g->err, CONF_ERR_LEN,
				 "'%.64s' cannot name a key; use letters, digits and the "
				 "characters . _ - : %% @",
				 g->name);
			rc = -DER_INVAL;
		}
		if (rc == 0)
			rc = role_get(g, role, report);
	}
	return rc;
}

int
certgen_run(const struct certgen_conf *conf, json_t *report, char err[CONF_ERR_LEN])
{
	static const enum cert_role roles[] = {CERT_SERVER, CERT_AGENT, CERT_ADMIN};
	struct gen g = {.conf = conf, .err = err};
	int rc = strlen(conf->dir) > DIR_MAX ? -ENAMETOOLONG : host_dir_make(conf->dir, 0755);

	if (rc != 0)
		return fail_file(&g, conf->dir, -rc);
	snprintf(g.ca_path, PATH_MAX, "%.*s/" CERTS_CA_NAME ".crt", DIR_MAX, conf->dir);
	/* DAOS's own script puts the CA's key beside the directory of the certificates. */
	snprintf(g.ca_key_path, PATH_MAX, "%.*s/../private/" CERTS_CA_NAME ".key", DIR_MAX,
		 conf->dir);
	if (access(g.ca_path, F_OK) != 0 || access(g.ca_key_path, F_OK) != 0)
		snprintf(g.ca_key_path, PATH_MAX, "%.*s/private/" CERTS_CA_NAME ".key", DIR_MAX,
			 conf->dir);
	rc = ca_get(&g, report);
	for (size_t i = 0; rc == 0 && i < countof(roles); i++)
		rc = role_get(&g, roles[i], report);
	if (rc == 0)
		rc = named_get(&g, CERT_AGENT, conf->agents, report);
	if (rc == 0)
		rc = named_get(&g, CERT_ADMIN, conf->admins, report);
	certs_free(g.ca);
	EVP_PKEY_free(g.ca_key);
	return rc;
}
