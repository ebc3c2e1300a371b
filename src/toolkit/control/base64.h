/* Bytes as JSON strings, for the management API. */
#ifndef TOOLKIT_CONTROL_BASE64_H
#define TOOLKIT_CONTROL_BASE64_H

#include <stdint.h>
#include <jansson.h>

/* Encode bytes as a JSON string of base64. Returns a new reference, or NULL. */
json_t *base64_json(const void *data, size_t len);
/* Decode a JSON string of base64. The caller frees *ret_data. -DER_PROTO: it is no such string. */
int base64_bytes(const json_t *string, uint8_t **ret_data, size_t *ret_len);

#endif
