/* The id of a certificate's key: 63 bits of the SHA-256 of the public key, and a last bit that is
 * set for an administrator. A renewal of the certificate keeps it. */
#ifndef PROTO_KEY_ID_H
#define PROTO_KEY_ID_H

#include <inttypes.h>

#define KEY_ID_F "%016" PRIx64
enum { KEY_ID_ADMIN = 1, KEY_ID_TEXT_LEN = 17, KEY_NAME_LEN = 65 };

#endif
