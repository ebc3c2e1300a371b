/* Loading a certificate while the gateway serves (certificate.h). */
#include "s3/http/certificate.h"

enum { PEM_BYTES_MAX = 1 << 20, CHAIN_MAX = 16 };

struct certificate {
	struct certificate *older; /* never freed, because a connection may still use it */
	gnutls_pcert_st chain[CHAIN_MAX];
	unsigned int chain_nr;
	gnutls_privkey_t key;
};

static struct certificate *_Atomic current;

static void
pem_fini(gnutls_datum_t *pem)
{
	free(pem->data);
}

static bool
pem_read(const char *path, gnutls_datum_t *pem, struct text *why)
{
	FILE *f = fopen(path, "re");

	if (f == NULL) {
		text_printf(why, "cannot read %s: %s", path, strerror(errno));
		return false;
	}
	pem->data = must(calloc(1, PEM_BYTES_MAX + 1));
	pem->size = fread(pem->data, 1, PEM_BYTES_MAX, f);
	fclose(f);
	if (strstr((char *)pem->data, "-----BEGIN") != NULL)
		return true;
	text_printf(why, "%s is not in PEM format", path);
	return false;
}

static int
pair_check(const gnutls_datum_t *chain, const gnutls_datum_t *key)
{
	gnutls_certificate_credentials_t trial;
	int rc = gnutls_certificate_allocate_credentials(&trial);

	if (rc < 0)
		return rc;
	rc = gnutls_certificate_set_x509_key_mem(trial, chain, key, GNUTLS_X509_FMT_PEM);
	gnutls_certificate_free_credentials(trial);
	return rc;
}

bool
certificate_load(const struct settings *conf, struct text *why)
{
	CLEANUP(pem_fini)
	gnutls_datum_t chain = {0}, key = {0};
	struct certificate c = {.older = current, .chain_nr = CHAIN_MAX};
	int rc;

	if (!pem_read(conf->cert, &chain, why) || !pem_read(conf->key, &key, why))
		return false;
	rc = pair_check(&chain, &key);
	if (rc >= 0)
		rc = gnutls_privkey_init(&c.key);
	if (rc >= 0)
		rc = gnutls_privkey_import_x509_raw(c.key, &key, GNUTLS_X509_FMT_PEM, NULL, 0);
	if (rc >= 0)
		rc = gnutls_pcert_list_import_x509_raw(
		    c.chain, &c.chain_nr, &chain, GNUTLS_X509_FMT_PEM, GNUTLS_X509_CRT_LIST_SORT);
	if (rc < 0) {
		gnutls_privkey_deinit(c.key);
		text_printf(why, "%s and %s are not a certificate and its key", conf->cert,
			    conf->key);
		return false;
	}
	current = memcpy(must(malloc(sizeof(c))), &c, sizeof(c));
	return true;
}

int
certificate_give(gnutls_session_t session, const gnutls_datum_t *issuers, int issuer_nr,
		 const gnutls_pk_algorithm_t *kinds, int kind_nr, gnutls_pcert_st **ret_chain,
		 unsigned int *ret_nr, gnutls_privkey_t *ret_key)
{
	struct certificate *c = current;

	*ret_chain = c->chain;
	*ret_nr = c->chain_nr;
	*ret_key = c->key;
	return 0;
}
