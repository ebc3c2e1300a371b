/*
 * Notifications that remove names or pages from the kernel's caches.
 *
 * Such a notification waits for the lock of a directory or a page, and the holder of that lock may
 * be waiting for dfuse. If all threads sent notifications at once, none would be left to answer the
 * holder. So one thread at a time sends them, its own and those that other threads queue meanwhile.
 */
#include <stdlib.h>

#include "posix/fuse/dfuse.h"

void
bypass_notify(struct dfuse *d, struct notice *notice)
{
	struct bypass *b = &d->bypass;
	struct notice *sent = NULL;

	notice->next = NULL;
	pthread_mutex_lock(&b->lock);
	*b->last_notice = notice;
	b->last_notice = &notice->next;
	if (!b->notifying) {
		b->notifying = true;
		while ((notice = b->notices) != NULL) {
			b->notices = notice->next;
			if (b->notices == NULL)
				b->last_notice = &b->notices;
			pthread_mutex_unlock(&b->lock);
			notice->send(d, notice);
			notice->next = sent;
			sent = notice;
			pthread_mutex_lock(&b->lock);
		}
		b->notifying = false;
	}
	pthread_mutex_unlock(&b->lock);
	while ((notice = sent) != NULL) {
		sent = notice->next;
		if (notice->finish != NULL)
			notice->finish(d, notice);
		free(notice);
	}
}
