/*
 * Parses the authorization key of a Slingshot network (the provider cxi), from the configuration or
 * from a job's environment. A key consists of a service id and a virtual network id (VNI).
 */
#ifndef NET_FABRIC_CXI_KEY_H
#define NET_FABRIC_CXI_KEY_H

#include <stdint.h>

/* The key as fi_cxi(7) defines it, under "Authorization Keys". */
struct cxi_key {
	uint32_t svc_id;
	uint16_t vni;
};

/* Several keys: one service id, with nr consecutive VNIs from first.vni on. */
struct cxi_keys {
	struct cxi_key first;
	uint32_t nr; /* 0: the provider chooses a key. Only an engine has more than one. */
};

struct net_conf;
/* Choose the keys for that adapter. Logs the reason for -DER_INVAL. */
int cxi_keys_choose(const struct net_conf *conf, const char *adapter, struct cxi_keys *keys);

#endif
