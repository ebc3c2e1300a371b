/*
 * Runs the handshake of TLS 1.3 with a pre-shared key (tls_handshake.h). It uses GnuTLS, which is
 * loaded at the first use. GnuTLS does only the handshake. This file takes the traffic secrets from
 * it, and sets up the ciphers with which the fabric seals and opens the records itself.
 */
#define LOG_FACILITY "net"

#include "net/fabric/tls/tls_handshake.h"

#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include <gnutls/gnutls.h>
#include <openssl/crypto.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/mem.h"

#define LIBRARY "libgnutls.so.30"
#define PRIORITIES                                                                                 \
	"NONE:+VERS-TLS1.3:+AES-128-GCM:+AEAD:+SHA256:+PSK:+SIGN-ALL:+COMP-NULL:+CTYPE-X509"

enum { MESSAGE_MAX = 8192 };

#define SYMBOLS(X)                                                                                 \
	X(alert_send_appropriate)                                                                  \
	X(credentials_set)                                                                         \
	X(deinit)                                                                                  \
	X(handshake)                                                                               \
	X(handshake_set_max_packet_length)                                                         \
	X(handshake_set_timeout)                                                                   \
	X(init)                                                                                    \
	X(malloc)                                                                                  \
	X(priority_init)                                                                           \
	X(priority_set)                                                                            \
	X(psk_allocate_client_credentials)                                                         \
	X(psk_allocate_server_credentials)                                                         \
	X(psk_set_client_credentials_function)                                                     \
	X(psk_set_server_credentials_function)                                                     \
	X(session_set_keylog_function)                                                             \
	X(strerror)                                                                                \
	X(transport_get_ptr)                                                                       \
	X(transport_set_ptr)                                                                       \
	X(transport_set_pull_function)                                                             \
	X(transport_set_push_function)
#define POINTER(name) __typeof__(gnutls_##name) *(name);
#define ROW(name)     {"gnutls_" #name, (void **)&lib.name},

/* The functions of GnuTLS, and the objects that all handshakes share. They are set once, and kept
 * for the life of the process. */
static struct {
	SYMBOLS(POINTER)
	gnutls_priority_t priorities;
	gnutls_psk_client_credentials_t client;
	gnutls_psk_server_credentials_t server;
	bool ready;
} lib;

struct tls_handshake {
	gnutls_session_t session;
	const struct tls_handshake_ops *ops;
	void *arg;
	bool connects;
	struct fabric_key key;
	const uint8_t *in; /* what GnuTLS has not read of the current record */
	size_t in_len;
	uint8_t secrets[2][TLS_SECRET]; /* the accepting side's, then the connecting side's */
	bool has_secret[2];
};

/* --- what GnuTLS calls --- */

static ssize_t
on_pull(gnutls_transport_ptr_t arg, void *buf, size_t len)
{
	struct tls_handshake *hs = arg;

	if (hs->in_len == 0) {
		errno = EAGAIN;
		return -1;
	}
	len = len < hs->in_len ? len : hs->in_len;
	memcpy(buf, hs->in, len);
	hs->in += len;
	hs->in_len -= len;
	return (ssize_t)len;
}

static ssize_t
on_push(gnutls_transport_ptr_t arg, const void *buf, size_t len)
{
	const struct tls_handshake *hs = arg;

	if (hs->ops->send(hs->arg, buf, len))
		return (ssize_t)len;
	errno = ENOMEM;
	return -1;
}

/* Keep the traffic secrets, which GnuTLS reports through its key log. This also replaces the
 * library's own function, which would write them to $SSLKEYLOGFILE. */
static int
on_secret(gnutls_session_t session, const char *label, const gnutls_datum_t *secret)
{
	static const char *const labels[] = {"SERVER_TRAFFIC_SECRET_0", "CLIENT_TRAFFIC_SECRET_0"};
	struct tls_handshake *hs = lib.transport_get_ptr(session);

	for (int i = 0; i < 2; i++) {
		if (strcmp(label, labels[i]) != 0 || secret->size != TLS_SECRET)
			continue;
		memcpy(hs->secrets[i], secret->data, TLS_SECRET);
		hs->has_secret[i] = true;
	}
	return 0;
}

static void *
copy_for_library(const void *bytes, size_t len)
{
	void *copy = (*lib.malloc)(len);

	return copy != NULL ? memcpy(copy, bytes, len) : NULL;
}

static int
key_hand_over(const struct fabric_key *key, gnutls_datum_t *ret_key)
{
	ret_key->data = copy_for_library(key->bytes, sizeof(key->bytes));
	ret_key->size = sizeof(key->bytes);
	return ret_key->data != NULL ? 0 : -1;
}

static int
on_own_key(gnutls_session_t session, char **ret_name, gnutls_datum_t *ret_key)
{
	const struct tls_handshake *hs = lib.transport_get_ptr(session);

	*ret_name = copy_for_library(hs->key.name, sizeof(hs->key.name));
	return *ret_name != NULL ? key_hand_over(&hs->key, ret_key) : -1;
}

static int
on_peer_key(gnutls_session_t session, const char *name, gnutls_datum_t *ret_key)
{
	struct tls_handshake *hs = lib.transport_get_ptr(session);

	if (strlen(name) != FABRIC_KEY_NAME_LEN)
		return -1;
	memcpy(hs->key.name, name, sizeof(hs->key.name));
	return hs->ops->find_key(hs->arg, &hs->key) ? key_hand_over(&hs->key, ret_key) : -1;
}

/* --- the library --- */

static void
library_open(void)
{
	const struct {
		const char *name;
		void **pointer;
	} symbols[] = {SYMBOLS(ROW)};
	void *handle = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
	bool found = handle != NULL;
	int rv;

	for (size_t i = 0; found && i < countof(symbols); i++) {
		*symbols[i].pointer = dlsym(handle, symbols[i].name);
		found = *symbols[i].pointer != NULL;
	}
	if (!found) {
		log_err("an encrypted fabric needs GnuTLS 3.7 or later; install it: %s", dlerror());
		return;
	}
	rv = lib.priority_init(&lib.priorities, PRIORITIES, NULL);
	if (rv == 0)
		rv = lib.psk_allocate_client_credentials(&lib.client);
	if (rv == 0)
		rv = lib.psk_allocate_server_credentials(&lib.server);
	if (rv != 0) {
		log_err("GnuTLS cannot use TLS 1.3 with pre-shared keys: %s", lib.strerror(rv));
		return;
	}
	lib.psk_set_client_credentials_function(lib.client, on_own_key);
	lib.psk_set_server_credentials_function(lib.server, on_peer_key);
	lib.ready = true;
}

bool
tls_library_load(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, library_open);
	return lib.ready;
}

/* --- one handshake --- */

struct tls_handshake *
tls_handshake_create(const struct fabric_key *key, const struct tls_handshake_ops *ops, void *arg)
{
	struct tls_handshake *hs = tls_library_load() ? mem_new(struct tls_handshake) : NULL;
	/* Without tickets the library sends no record with the traffic secrets. */
	unsigned flags =
	    (key != NULL ? GNUTLS_CLIENT : GNUTLS_SERVER) | GNUTLS_NONBLOCK | GNUTLS_NO_TICKETS;

	if (hs == NULL)
		return NULL;
	*hs = (struct tls_handshake){.ops = ops, .arg = arg, .connects = key != NULL};
	if (lib.init(&hs->session, flags) != 0) {
		free(hs);
		return NULL;
	}
	if (lib.priority_set(hs->session, lib.priorities) != 0 ||
	    lib.credentials_set(hs->session, GNUTLS_CRD_PSK,
				key != NULL ? (void *)lib.client : (void *)lib.server) != 0) {
		tls_handshake_destroy(hs);
		return NULL;
	}
	if (key != NULL)
		hs->key = *key;
	lib.transport_set_ptr(hs->session, hs);
	lib.transport_set_pull_function(hs->session, on_pull);
	lib.transport_set_push_function(hs->session, on_push);
	lib.session_set_keylog_function(hs->session, on_secret);
	lib.handshake_set_timeout(hs->session, 0); /* the RPC layer gives up a silent peer */
	lib.handshake_set_max_packet_length(hs->session, MESSAGE_MAX);
	return hs;
}

void
tls_handshake_destroy(struct tls_handshake *hs)
{
	if (hs == NULL)
		return;
	lib.deinit(hs->session);
	OPENSSL_cleanse(hs, sizeof(*hs));
	free(hs);
}

int
tls_handshake_step(struct tls_handshake *hs, const uint8_t *record, size_t len,
		   struct tls_cipher *rx, struct tls_cipher *tx, const char **ret_why)
{
	int rv;

	hs->in = record;
	hs->in_len = len;
	rv = lib.handshake(hs->session);
	if (rv == GNUTLS_E_AGAIN && hs->in_len == 0)
		return -DER_INPROGRESS;
	if (rv != 0) {
		*ret_why = lib.strerror(rv);
		(void)lib.alert_send_appropriate(hs->session, rv);
		return -DER_NO_PERM;
	}
	*ret_why = "no keys came of it";
	return hs->in_len == 0 && hs->has_secret[0] && hs->has_secret[1] &&
		       tls_cipher_init(tx, hs->secrets[hs->connects], AES_ENCRYPT) &&
		       tls_cipher_init(rx, hs->secrets[!hs->connects], AES_DECRYPT)
		   ? 0
		   : -DER_NO_PERM;
}
