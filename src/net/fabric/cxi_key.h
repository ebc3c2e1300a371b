/* The authorization key of Slingshot, as text and from a job's environment. */
#ifndef NET_FABRIC_CXI_KEY_H
#define NET_FABRIC_CXI_KEY_H

#include <stdint.h>

/* fi_cxi(7), Authorization Keys */
struct cxi_key {
	uint32_t svc_id;
	uint16_t vni;
};

/* Choose the key for that adapter; text may be NULL. Returns -DER_NONEXIST if the provider is to
 * choose one, and logs the reason for -DER_INVAL. */
int cxi_key_choose(const char *text, const char *adapter, struct cxi_key *key);

#endif
