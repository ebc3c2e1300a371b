/* The certificate of HTTPS. It belongs to the process, because GnuTLS's callback has no argument.
 */
#ifndef S3_HTTP_CERTIFICATE_H
#define S3_HTTP_CERTIFICATE_H

#include <gnutls/abstract.h>

#include "s3/gateway.h"

/* Read the two files for all new connections. After a failure the old certificate stays. */
bool certificate_load(const struct settings *conf, struct text *why);
gnutls_certificate_retrieve_function2 certificate_give;

#endif
