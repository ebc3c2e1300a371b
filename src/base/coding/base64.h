/* Base64 with padding (RFC 4648). */
#ifndef BASE_CODING_BASE64_H
#define BASE_CODING_BASE64_H

#include <stddef.h>
#include <stdint.h>

/* Write the base64 text of len bytes to out, which needs (len + 2) / 3 * 4 + 1 bytes. Returns
 * out. */
char *base64_encode(const uint8_t *bytes, size_t len, char *out);
/* Return how many bytes the text stands for, if it is valid. */
size_t base64_length(const char *text);
/* Decode a text, which must be exactly what base64_encode() writes for len bytes. Returns false if
 * it is not, or is NULL. */
[[nodiscard]] bool base64_decode(const char *text, uint8_t *out, size_t len);

#endif
