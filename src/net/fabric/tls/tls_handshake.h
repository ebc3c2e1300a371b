/*
 * The handshake of TLS 1.3 with a pre-shared key and no Diffie-Hellman exchange, by GnuTLS. OpenSSL
 * 3.0 cannot leave that exchange out.
 *
 * GnuTLS is loaded when it is first needed, because it brings seven more libraries into every
 * program. It never sees a socket: the caller passes it records, and sends those that it makes.
 */
#ifndef NET_FABRIC_TLS_HANDSHAKE_H
#define NET_FABRIC_TLS_HANDSHAKE_H

#include "net/fabric/tls/tls_record.h"
#include "net/rpc/key.h"

struct tls_handshake;

struct tls_handshake_ops {
	/* Send bytes to the peer. Returns false without memory. */
	bool (*send)(void *arg, const void *bytes, size_t len);
	/* On the accepting side: find the key with the name key->name. Returns false if there is
	 * none. */
	bool (*find_key)(void *arg, struct fabric_key *key);
};

/* Load GnuTLS once; any thread may call this. If it cannot be used, log a line and return false. */
bool tls_library_load(void);

/* Create a handshake, or return NULL. key is that of the connecting side, and NULL on the accepting
 * side. */
struct tls_handshake *tls_handshake_create(const struct fabric_key *key,
					   const struct tls_handshake_ops *ops, void *arg);
void tls_handshake_destroy(struct tls_handshake *hs);
/*
 * Process one record from the peer. The connecting side starts with len 0. Returns 0 when the
 * handshake is complete and *rx and *tx are ready, or -DER_INPROGRESS before that. After
 * -DER_NO_PERM, *ret_why has the reason in a few words.
 */
int tls_handshake_step(struct tls_handshake *hs, const uint8_t *record, size_t len,
		       struct tls_cipher *rx, struct tls_cipher *tx, const char **ret_why);

#endif
