/*
 * Publishes and looks up opaque addresses, which verbs, cxi and most other providers of libfabric
 * have.
 *
 * Such an address is new after each restart, but pool maps and Raft's configuration need one that
 * stays. An endpoint with a port is therefore known by its interface's IP address and that port, as
 * with TCP, and publishes its real address there: it answers each connection with one byte for the
 * length and then the address. A refused connection also shows that its process has died, which
 * libfabric does not report. An endpoint without a port is known by the address itself.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "net/fabric/ofi_address.h"
#include "net/fabric/tcp_sock.h"

enum { ACCEPT_BATCH = 64 };

/* --- as text --- */

int
ofi_address_uri(const char *provider, const struct ofi_address *address, char *buf, size_t size)
{
	size_t len = snprintf(buf, size, "ofi+%s://", provider);

	if (len + 2 * address->len >= size)
		return -DER_OVERFLOW;
	for (size_t i = 0; i < address->len; i++)
		sprintf(buf + len + 2 * i, "%02x", address->bytes[i]);
	return 0;
}

int
ofi_address_parse(const char *uri, struct ofi_address *ret_address)
{
	static const char digits[] = "0123456789abcdef";
	const char *text = strstr(uri, "://");
	size_t len = text != NULL ? strlen(text += 3) : 0;

	if (len == 0 || len % 2 != 0 || len / 2 > sizeof(ret_address->bytes) ||
	    strspn(text, digits) != len)
		return -DER_INVAL;
	*ret_address = (struct ofi_address){.len = len / 2};
	for (size_t i = 0; i < len; i++)
		ret_address->bytes[i / 2] |= (strchr(digits, text[i]) - digits) << (i % 2 ? 0 : 4);
	return 0;
}

/* --- publishing --- */

static uint32_t
publish(struct xs_source *src)
{
	struct ofi_publisher *p = src->arg;
	uint8_t answer[1 + sizeof(p->address.bytes)] = {p->address.len};
	uint32_t nr = 0;
	int fd;

	if (!rare_poll_due(&p->pace, p->xs))
		return 0;
	for (; nr < ACCEPT_BATCH && (fd = tcp_sock_accept(src->fd)) >= 0; nr++) {
		memcpy(answer + 1, p->address.bytes, p->address.len);
		(void)send(fd, answer, 1 + p->address.len, MSG_NOSIGNAL);
		close(fd);
	}
	return nr;
}

static bool
publisher_sleeps(struct xs_source *src)
{
	((struct ofi_publisher *)src->arg)->pace.slept = true;
	return true;
}

int
ofi_publisher_open(struct ofi_publisher *p, struct xs *xs, union ip_addr *at,
		   const struct ofi_address *address)
{
	int rc = tcp_sock_listen(at, &p->src.fd);

	if (rc != 0)
		return rc;
	p->address = *address;
	p->src.poll = publish;
	p->src.prepare_sleep = publisher_sleeps;
	p->src.arg = p;
	rc = xs_source_add(xs, &p->src);
	if (rc == 0)
		p->xs = xs;
	else
		close(p->src.fd);
	return rc;
}

void
ofi_publisher_close(struct ofi_publisher *p)
{
	if (p->xs == NULL)
		return;
	xs_source_del(p->xs, &p->src);
	close(p->src.fd);
	p->xs = NULL;
}

/* --- looking up --- */

int
ofi_address_lookup(const union ip_addr *from, const union ip_addr *to, int *fd,
		   struct ofi_address *ret_address)
{
	uint8_t answer[1 + sizeof(ret_address->bytes)];
	bool connecting;
	ssize_t n;
	int rc = *fd >= 0 ? 0 : tcp_sock_connect(from, to, fd, &connecting);

	if (rc != 0)
		return rc;
	n = recv(*fd, answer, sizeof(answer), 0); /* it fits in any segment */
	if (n < 0 && errno == EAGAIN)
		return -DER_AGAIN;
	close_fdp(fd);
	if (n < 2 || n != 1 + answer[0])
		return -DER_UNREACH;
	*ret_address = (struct ofi_address){.len = answer[0]};
	memcpy(ret_address->bytes, answer + 1, answer[0]);
	return 0;
}
