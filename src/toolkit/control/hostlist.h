/* Names of servers as people write them: "node1", "10.0.0.1:10002", "[fd00::1]", "r[1-4]n[01-32]".
 */
#ifndef TOOLKIT_CONTROL_HOSTLIST_H
#define TOOLKIT_CONTROL_HOSTLIST_H

#include <stdint.h>
#include <sys/socket.h>

enum { HOSTS_MAX = 16384, HOST_NAME_LEN = 256, HOST_TEXT_LEN = HOST_NAME_LEN + 8 };

/* "node[1-3,7],other:10002" -> one host per entry, in a malloced array of malloced strings.
 * -DER_INVAL for a malformed list, or one of more than HOSTS_MAX hosts. */
int hosts_expand(const char *list, char ***ret_hosts, uint32_t *ret_nr);
void hosts_free(char **hosts, uint32_t nr);

/* Split HOST, HOST:PORT, IPV6 or [IPV6]:PORT. *port stays as it is if the text has none. */
bool host_split(const char *text, char name[HOST_NAME_LEN], uint16_t *port);
void host_join(const char *name, uint16_t port, char text[HOST_TEXT_LEN]);

/* host_is_local() tells whether a name is that of this machine, and hosts_same() whether two names
 * are of one host. Both take names or addresses without a port, and may wait for the resolver. */
bool host_is_local(const char *name);
bool hosts_same(const char *name, const char *other);
/* Find the interface whose address this machine uses to reach the host. It sends nothing. False:
 * the host is unknown, has no route, or is loopback. iface: IF_NAMESIZE bytes. */
bool host_interface_toward(const char *name, char *iface);

bool host_addr_is_loopback(const struct sockaddr *addr);

#endif
