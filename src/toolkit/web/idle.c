/* A bound on idle connections: see idle.h. */
#include "toolkit/web/idle.h"

#include <stdlib.h>
#include <sys/socket.h>

#include "base/mem.h"

struct idle_conn {
	struct list link; /* empty while it is busy or being closed */
	struct idle_conns *set;
	int fd;
};

void
idle_conns_init(struct idle_conns *idle, uint32_t max)
{
	*idle = (struct idle_conns){.max = max};
	pthread_mutex_init(&idle->lock, NULL);
	list_init(&idle->all);
}

static void
drop_locked(struct idle_conn *c)
{
	c->set->nr -= !list_empty(&c->link);
	list_del(&c->link);
}

/* Mark a connection as idle or busy. If too many are idle, the oldest is shut down. c is NULL if
 * there was no memory for the record. */
static void
mark(struct idle_conn *c, bool idle)
{
	struct idle_conns *set;

	if (c == NULL)
		return;
	set = c->set;
	pthread_mutex_lock(&set->lock);
	drop_locked(c);
	if (idle) {
		list_push_back(&set->all, &c->link);
		set->nr++;
	}
	if (set->nr > set->max) {
		c = list_first(&set->all, struct idle_conn, link);
		shutdown(c->fd, SHUT_RDWR);
		drop_locked(c);
	}
	pthread_mutex_unlock(&set->lock);
}

/* libmicrohttpd closes a socket only after it has reported the end of the connection. */
void
idle_conns_notify(void *arg, struct MHD_Connection *conn, void **context,
		  enum MHD_ConnectionNotificationCode code)
{
	struct idle_conn *c;

	if (code != MHD_CONNECTION_NOTIFY_STARTED) {
		mark(*context, false);
		free(*context);
		return;
	}
	*context = c = mem_new(struct idle_conn);
	if (c == NULL)
		return;
	list_init(&c->link);
	c->set = arg;
	c->fd = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
	mark(c, true);
}

static struct idle_conn *
record_of(struct MHD_Connection *conn)
{
	return MHD_get_connection_info(conn, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

void
idle_conn_busy(struct MHD_Connection *conn)
{
	mark(record_of(conn), false);
}

void
idle_conn_done(struct MHD_Connection *conn)
{
	mark(record_of(conn), true);
}
