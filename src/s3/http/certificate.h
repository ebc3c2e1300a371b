/*
 * The gateway's certificate for HTTPS. It is a global, because GnuTLS passes no argument of ours to
 * its callback.
 */
#ifndef S3_HTTP_CERTIFICATE_H
#define S3_HTTP_CERTIFICATE_H

#include <gnutls/abstract.h>

#include "s3/gateway.h"

/* Read the certificate and its key from their files, for all new connections. After a failure the
 * old certificate stays. */
bool certificate_load(const struct settings *conf, struct text *why);
gnutls_certificate_retrieve_function2 certificate_give;

#endif
