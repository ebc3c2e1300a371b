/*
 * Adds descriptors to the event loop's epoll set, and calls their watches (watch.h). The other
 * descriptors in that set only end a sleep, and have a NULL pointer in their event.
 */
#include "runtime/watch.h"

#include <errno.h>

#include "base/err.h"
#include "runtime/fork_gen.h"
#include "runtime/xs_internal.h"

/* The child of a fork shares the set with its parent, and must leave it alone. */
static int
control(struct xs *xs, int op, int fd, uint32_t epoll_events, struct xs_watch *watch)
{
	struct epoll_event ev = {.events = epoll_events, .data.ptr = watch};

	if (xs->fork_gen != fork_gen())
		return -DER_UNINIT;
	return epoll_ctl(xs->epoll_fd, op, fd, &ev) == 0 ? 0 : err_from_errno(errno);
}

int
xs_watch_add(struct xs *xs, int fd, uint32_t epoll_events, struct xs_watch *watch)
{
	return control(xs, EPOLL_CTL_ADD, fd, epoll_events, watch);
}

void
xs_watch_change(struct xs *xs, int fd, uint32_t epoll_events, struct xs_watch *watch)
{
	(void)control(xs, EPOLL_CTL_MOD, fd, epoll_events, watch);
}

void
xs_watch_del(struct xs *xs, int fd, struct xs_watch *watch)
{
	(void)control(xs, EPOLL_CTL_DEL, fd, 0, NULL);
	for (int i = 0; i < xs->ready_nr; i++)
		if (xs->ready[i].data.ptr == watch)
			xs->ready[i].data.ptr = NULL;
}

bool
xs_watches_woke(const struct xs *xs)
{
	return xs->ready_nr > 0;
}

uint32_t
xs_watches_poll(struct xs *xs)
{
	uint32_t nr = 0;

	if (!xs_watches_woke(xs))
		xs->ready_nr = epoll_wait(xs->epoll_fd, xs->ready, XS_READY_MAX, 0);
	for (int i = 0; i < xs->ready_nr; i++) {
		struct xs_watch *watch = xs->ready[i].data.ptr;

		if (watch != NULL) {
			watch->ready(watch, xs->ready[i].events);
			nr++;
		}
	}
	xs->ready_nr = 0;
	return nr;
}
