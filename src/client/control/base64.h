/* Bytes as JSON strings, for the management API. */
#ifndef CLIENT_CONTROL_BASE64_H
#define CLIENT_CONTROL_BASE64_H

#include <stdint.h>
#include <jansson.h>

/* A new reference, or NULL. */
json_t *base64_json(const void *data, size_t len);
/* *ret_data is to be freed. -DER_PROTO: it is no such string; -DER_NOMEM. */
int base64_bytes(const json_t *string, uint8_t **ret_data, size_t *ret_len);

#endif
