/*
 * Notifications that remove names or pages from the kernel's caches.
 *
 * Such a notification waits for the lock of a directory or a page, and the holder of that lock may
 * be waiting for dfuse. A thread that serves no requests therefore sends them.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "posix/fuse/dfuse.h"

static void *
notifier_run(void *arg)
{
	struct dfuse *d = arg;
	struct notifier *t = &d->notifier;

	for (;;) {
		struct notice *notice;

		pthread_mutex_lock(&t->lock);
		while (t->first == NULL && !t->ending)
			pthread_cond_wait(&t->cond, &t->lock);
		notice = t->first;
		if (notice != NULL)
			t->first = notice->next;
		if (t->first == NULL)
			t->last = &t->first;
		pthread_mutex_unlock(&t->lock);
		if (notice == NULL)
			return NULL;
		notice->send(d, notice);
		free(notice);
	}
}

int
notifier_start(struct dfuse *d)
{
	struct notifier *t = &d->notifier;

	pthread_mutex_init(&t->lock, NULL);
	pthread_cond_init(&t->cond, NULL);
	t->last = &t->first;
	return pthread_create(&t->thread, NULL, notifier_run, d);
}

void
notifier_stop(struct dfuse *d)
{
	struct notifier *t = &d->notifier;

	pthread_mutex_lock(&t->lock);
	t->ending = true;
	pthread_mutex_unlock(&t->lock);
	pthread_cond_signal(&t->cond);
	pthread_join(t->thread, NULL);
}

void
notify(struct dfuse *d, struct notice *notice)
{
	struct notifier *t = &d->notifier;

	notice->next = NULL;
	pthread_mutex_lock(&t->lock);
	*t->last = notice;
	t->last = &notice->next;
	pthread_mutex_unlock(&t->lock);
	pthread_cond_signal(&t->cond);
}

/* The kernel ignores an id that it has forgotten, and a reused one costs only a cache. */
struct drop {
	struct notice notice;
	fuse_ino_t id;
	char name[DFS_MAX_NAME + 1]; /* in the directory id; "": the pages of id */
};

static void
drop_send(struct dfuse *d, struct notice *notice)
{
	const struct drop *drop = (struct drop *)notice;

	if (drop->name[0] != '\0')
		fuse_lowlevel_notify_inval_entry(d->session, drop->id, drop->name,
						 strlen(drop->name));
	else
		fuse_lowlevel_notify_inval_inode(d->session, drop->id, 0, 0);
	if (notice->req != NULL)
		fuse_reply_err(notice->req, 0);
}

void
notify_pages(struct node *n, fuse_req_t req)
{
	struct drop *drop = malloc(sizeof(*drop));

	if (drop != NULL) {
		*drop = (struct drop){.notice = {.send = drop_send, .req = req}, .id = node_id(n)};
		notify(n->vol->d, &drop->notice);
	} else if (req != NULL) {
		fuse_reply_err(req, ENOMEM);
	}
}

/* Both are under the notifier's lock. */
struct flush_wait {
	void *worker;
	bool done;
};
struct flush {
	struct notice notice;
	fuse_ino_t id;
	struct flush_wait *wait; /* NULL: the mount is ending, and nobody waits */
};

static void
flush_send(struct dfuse *d, struct notice *notice)
{
	const struct flush *flush = (struct flush *)notice;

	fuse_lowlevel_notify_inval_inode(d->session, flush->id, 0, 0);
	pthread_mutex_lock(&d->notifier.lock);
	if (flush->wait != NULL) {
		flush->wait->done = true;
		job_kick(flush->wait->worker);
	}
	pthread_mutex_unlock(&d->notifier.lock);
}

/* FUSE has no other way to ask for dirty pages than to drop them. */
int
notify_flush(struct node *n)
{
	struct flush_wait wait = {.worker = job_worker()};
	struct flush *flush = malloc(sizeof(*flush));
	struct dfuse *d = n->vol->d;
	bool over = false;

	if (flush == NULL)
		return ENOMEM;
	*flush = (struct flush){.notice.send = flush_send, .id = node_id(n), .wait = &wait};
	notify(d, &flush->notice);
	while (!over) {
		if (job_wait(wait.worker, SECOND_NS) != 0)
			request_insist();
		pthread_mutex_lock(&d->notifier.lock);
		over = wait.done || serve_ending(d);
		if (over && !wait.done)
			flush->wait = NULL;
		pthread_mutex_unlock(&d->notifier.lock);
	}
	return wait.done ? 0 : EIO;
}

void
notify_entry(struct node *dir, const char *name)
{
	struct drop *drop = malloc(sizeof(*drop));

	if (drop != NULL) {
		*drop = (struct drop){.notice.send = drop_send, .id = node_id(dir)};
		snprintf(drop->name, sizeof(drop->name), "%s", name);
		notify(dir->vol->d, &drop->notice);
	}
}

void
notify_name(struct node *n)
{
	struct drop *drop = calloc(1, sizeof(*drop));

	if (drop == NULL || (drop->id = node_parent_id(n, drop->name)) == 0) {
		free(drop);
		return;
	}
	drop->notice.send = drop_send;
	notify(n->vol->d, &drop->notice);
}
