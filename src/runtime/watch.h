/*
 * Lets an event source with many descriptors add them to the event loop's own epoll set. The system
 * call in which the loop sleeps then also says which of them are ready. A separate epoll set would
 * cost a second system call for each wake-up. The simulator has no descriptors.
 */
#ifndef RUNTIME_WATCH_H
#define RUNTIME_WATCH_H

#include "runtime/xs.h"

struct xs_watch {
	/* Called while the descriptor is ready (level-triggered), and sometimes spuriously. Must
	 * not yield. */
	void (*ready)(struct xs_watch *watch, uint32_t epoll_events);
};

int xs_watch_add(struct xs *xs, int fd, uint32_t epoll_events, struct xs_watch *watch);
void xs_watch_change(struct xs *xs, int fd, uint32_t epoll_events, struct xs_watch *watch);
/* Stop watching fd. Call it before fd is closed. The watch may be freed at once. */
void xs_watch_del(struct xs *xs, int fd, struct xs_watch *watch);
/* Tell whether the loop's last sleep has found ready descriptors. xs_watches_poll() then makes no
 * system call. */
bool xs_watches_woke(const struct xs *xs);
/* Call the ready watches of all sources, and return their number. A source's poll() uses this. */
uint32_t xs_watches_poll(struct xs *xs);

#endif
