/*
 * The threads that send notifications, or make calls on dfuse's own mount.
 *
 * In most kernels not even SIGKILL ends the wait of a notification, and its thread keeps its
 * descriptors meanwhile. It therefore has a table of its own, with a clone of the device. The death
 * of dfuse then closes the device itself, which fails the requests that dfuse has read. If the
 * thread waits for one that nobody has read, only an abort of the connection ends it; see
 * abort_dead_mounts in mount-points.sh.
 */
#include <fcntl.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "posix/fuse/serve/serve.h"
#include "posix/fuse/takeover/takeover.h"

enum { IDLE_THREADS_MAX = 32 };

static _Atomic uint32_t sending_nr;
static _Atomic bool halted;

bool
notifiers_halt(void)
{
	halted = true;
	return sending_nr > 0;
}

/* Without a clone, as in a container that lacks /dev/fuse, the thread keeps the device itself. Its
 * name and the state tell the scripts which connection it has, and who else serves that. */
static void
sender_separate(const struct dfuse *d)
{
	uint32_t device_fd = fuse_session_fd(d->session);
	char name[32];
	int clone_fd;

	if (!descriptors_unshare(d, (int[]){(int)device_fd, state_fd()}, 2))
		return;
	clone_fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
	if (clone_fd >= 0 && ioctl(clone_fd, FUSE_DEV_IOC_CLONE, &device_fd) == 0)
		dup3(clone_fd, (int)device_fd, O_CLOEXEC);
	if (clone_fd >= 0)
		close(clone_fd);
	snprintf(name, sizeof(name), "notify%u", major(d->device) << 20 | minor(d->device));
	prctl(PR_SET_NAME, name);
}

/* A thread that waits for an answer of dfuse survives SIGKILL too. If it had the device, the kernel
 * would never end the mount. */
static void
thread_separate(const struct notifier *t)
{
	if (t->kind == NOTIFIER_SENDS)
		sender_separate(t->d);
	else if (t->kind == NOTIFIER_CALLS)
		descriptors_unshare(t->d, NULL, 0);
}

static void *
notifier_run(void *arg)
{
	struct notifier *t = arg;

	for (bool is_first = true;; is_first = false) {
		struct notice *notice;

		pthread_mutex_lock(&t->lock);
		while (t->first == NULL && !t->ending && t->thread_nr <= IDLE_THREADS_MAX)
			pthread_cond_wait(&t->cond, &t->lock);
		notice = t->first;
		if (notice != NULL)
			t->first = notice->next;
		if (t->first == NULL)
			t->last = &t->first;
		if (notice == NULL && --t->thread_nr == 0)
			pthread_cond_broadcast(&t->cond);
		pthread_mutex_unlock(&t->lock);
		if (notice == NULL)
			return NULL;
		if (is_first)
			thread_separate(t);
		sending_nr++;
		while (halted)
			pause();
		notice_send(t, notice);
		sending_nr--;
	}
}

static int
thread_add_locked(struct notifier *t)
{
	pthread_t thread;
	const int rc = pthread_create(&thread, NULL, notifier_run, t);

	if (rc == 0) {
		pthread_detach(thread);
		t->thread_nr++;
	}
	return rc;
}

static int
first_thread_start(struct notifier *t)
{
	int rc;

	pthread_mutex_lock(&t->lock);
	rc = thread_add_locked(t);
	pthread_mutex_unlock(&t->lock);
	return rc;
}

static void
notifier_init(struct dfuse *d, struct notifier *t, enum notifier_kind kind)
{
	pthread_mutex_init(&t->lock, NULL);
	pthread_cond_init(&t->cond, NULL);
	t->d = d;
	t->kind = kind;
	t->last = &t->first;
}

static void
threads_dismiss(struct notifier *t)
{
	pthread_mutex_lock(&t->lock);
	t->ending = true;
	pthread_mutex_unlock(&t->lock);
	pthread_cond_broadcast(&t->cond);
}

static void
thread_stop(struct notifier *t)
{
	threads_dismiss(t);
	pthread_mutex_lock(&t->lock);
	while (t->thread_nr > 0)
		pthread_cond_wait(&t->cond, &t->lock);
	pthread_mutex_unlock(&t->lock);
}

int
notifier_start(struct dfuse *d)
{
	int rc;

	notifier_init(d, &d->notifier, NOTIFIER_PREPARES);
	notifier_init(d, &d->relay, NOTIFIER_SENDS);
	notifier_init(d, &d->range_notifier, NOTIFIER_SENDS);
	notifier_init(d, &d->inode_lock_threads, NOTIFIER_CALLS);
	notifier_init(d, &d->stat_threads, NOTIFIER_CALLS);
	notifier_init(d, &d->call_threads, NOTIFIER_CALLS);
	notifier_init(d, &d->flush_thread, NOTIFIER_CALLS);
	/* Most mounts need only these three. */
	rc = first_thread_start(&d->notifier) ?: first_thread_start(&d->relay) ?: first_thread_start(&d->range_notifier);
	if (rc != 0)
		notifier_stop(d);
	return rc;
}

void
notifier_dismiss(struct dfuse *d)
{
	threads_dismiss(&d->relay);
	threads_dismiss(&d->range_notifier);
}

void
notifier_stop(struct dfuse *d)
{
	thread_stop(&d->notifier);
	thread_stop(&d->relay);
	thread_stop(&d->range_notifier);
	thread_stop(&d->call_threads);
	thread_stop(&d->inode_lock_threads);
	thread_stop(&d->stat_threads);
	thread_stop(&d->flush_thread);
}

bool
notifier_queue(struct notifier *t, struct notice *notice)
{
	bool is_queued;

	notice->next = NULL;
	pthread_mutex_lock(&t->lock);
	is_queued = !t->ending && (t->thread_nr > 0 || thread_add_locked(t) == 0);
	if (is_queued) {
		t->d->notice_nr++;
		*t->last = notice;
		t->last = &notice->next;
		t->unsent_nr++;
		if (notifier_lacks_thread(t))
			thread_add_locked(t);
	}
	pthread_mutex_unlock(&t->lock);
	pthread_cond_signal(&t->cond);
	return is_queued;
}

bool
notifier_grow(struct notifier *t)
{
	bool has_grown;

	pthread_mutex_lock(&t->lock);
	has_grown = t->ending || !notifier_lacks_thread(t) || thread_add_locked(t) == 0;
	pthread_mutex_unlock(&t->lock);
	return has_grown;
}

struct relayed {
	struct notice notice;
	void (*send)(struct dfuse *d, void *arg);
	void *arg;
	sem_t *sent;
};

static void
relayed_send(struct dfuse *d, struct notice *notice)
{
	const struct relayed *r = (struct relayed *)notice;

	if (!d->relay.ending)
		r->send(d, r->arg);
	sem_post(r->sent);
}

void
notify_relay(struct dfuse *d, void (*send)(struct dfuse *d, void *arg), void *arg)
{
	struct relayed *r = malloc(sizeof(*r));
	sem_t sent;

	if (r == NULL) {
		send(d, arg);
		return;
	}
	sem_init(&sent, 0, 0);
	*r = (struct relayed){.notice.send = relayed_send, .send = send, .arg = arg, .sent = &sent};
	if (notifier_queue(&d->relay, &r->notice))
		while (sem_wait(&sent) != 0)
			;
	else
		free(r);
	sem_destroy(&sent);
}
