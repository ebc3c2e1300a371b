/* The listening sockets of a daemon's HTTP service: on loopback, and on one configured interface.
 */
#ifndef TOOLKIT_CONTROL_LISTENERS_H
#define TOOLKIT_CONTROL_LISTENERS_H

#include "toolkit/control/conf.h"
#include "toolkit/control/hostlist.h"

enum { LISTENERS_MAX = 16 };

struct listeners {
	int fds[LISTENERS_MAX];
	uint32_t nr;
	char control_addr[HOST_TEXT_LEN]; /* the first address, by which this server calls itself */
};

/* Errors and warnings name the keys of the file that the values came from. */
struct listeners_conf {
	struct conf_file *file;
	const char *iface_key;
	const char *iface; /* NULL: only loopback */
	const char *port_key;
	uint16_t port;
};

/* Listen on the configured addresses. Only a failure of the first address is an error; the others
 * give warnings. */
int listeners_open(const struct listeners_conf *conf, struct listeners *ret,
		   char err[CONF_ERR_LEN]);

/* Return an error unless the interface (NULL: loopback) is up with an IP address. */
int listeners_check_interface(const struct conf_file *file, const char *key, const char *name,
			      char err[CONF_ERR_LEN]);

#endif
