/* Events and queues of the double: a call is made at once, or when its event is polled. */
#include "client/lib/for_dfs.h"
#include "memdaos_internal.h"
#include "client/lib/writes.h"

_Thread_local bool mem_later;

/* --- calls, now or later --- */

static bool
call_changes(enum mem_op op)
{
	return op == MEM_OP_UPDATE || op == MEM_OP_ARRAY_WRITE || op == MEM_OP_ARRAY_PUNCH ||
	       op == MEM_OP_ARRAY_SET_SIZE;
}

static int
call_make(const struct call *c)
{
	int type = c->op >= MEM_OP_ARRAY_READ ? DAOS_HTYPE_ARRAY : DAOS_HTYPE_OBJ;
	struct object *o;
	struct handle *h;
	int rc;

	if (c->job != NULL)
		return c->job(c->job_arg);
	rc = mem_enter_in(c->op, c->th, c->flags);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&mem.lock);
	h = handle_locked(c->oh, type);
	if (h == NULL) {
		rc = -DER_NO_HDL;
		goto out;
	}
	if (call_changes(c->op) && h->mode == DAOS_OO_RO) {
		rc = -DER_NO_PERM;
		goto out;
	}
	if (c->dkey != NULL)
		note_open_locked(h, c->dkey);
	switch (c->op) {
	case MEM_OP_UPDATE:
		rc = update_locked(h, c);
		break;
	case MEM_OP_FETCH:
		rc = fetch_locked(h, c);
		break;
	case MEM_OP_MAX_EPOCH:
		o = object_locked(h->cont, h->oid, false);
		*c->epoch = o == NULL ? 0 : o->epoch;
		break;
	case MEM_OP_ARRAY_SIZE:
		o = view_locked(h, c->th, false);
		if (c->size != NULL)
			*c->size = array_size_locked(o, h->chunk);
		if (c->stbuf != NULL) {
			c->stbuf->st_size = array_size_locked(o, h->chunk);
			c->stbuf->st_max_epoch = o == NULL ? 0 : o->epoch;
		}
		break;
	case MEM_OP_ARRAY_SET_SIZE:
		rc = array_set_size_locked(h, c->new_size);
		break;
	default:
		rc = array_io_locked(h, c);
		break;
	}
out:
	pthread_mutex_unlock(&mem.lock);
	return rc;
}

static struct event *
event_private(daos_event_t *ev)
{
	return (struct event *)&ev->ev_private;
}

static daos_event_t *
event_public(struct event *e)
{
	return (daos_event_t *)((char *)e - offsetof(daos_event_t, ev_private));
}

static void
event_complete(struct event *e, int rc)
{
	while (e->callbacks != NULL) {
		struct callback *cb = e->callbacks;
		int rc2;

		e->callbacks = cb->next;
		rc2 = cb->fn(cb->arg, event_public(e), rc);
		free(cb);
		if (rc == 0)
			rc = rc2;
	}
	event_public(e)->ev_error = e->errno_rc ? daos_der2errno(rc) : rc;
	e->errno_rc = false;
	e->state = DAOS_EVS_COMPLETED;
}

int
mem_run(const struct call *c, daos_event_t *ev)
{
	struct event *e, **p;
	struct handle *q;

	if (ev == NULL)
		return call_make(c);
	e = event_private(ev);
	if (e->magic != EV_MAGIC)
		return -DER_INVAL;
	if (e->state != DAOS_EVS_READY)
		return -DER_NO_PERM;
	e->state = DAOS_EVS_RUNNING;
	e->next = NULL;
	if (mem.deferred) {
		e->call = mem_must(malloc(sizeof(*e->call)));
		*e->call = *c;
	} else {
		event_complete(e, call_make(c));
	}
	pthread_mutex_lock(&mem.lock);
	q = handle_locked(e->eqh, DAOS_HTYPE_EQ);
	if (q != NULL) {
		for (p = &q->queue; *p != NULL; p = &(*p)->next)
			;
		*p = e;
		pthread_cond_broadcast(&mem.cond);
	}
	pthread_mutex_unlock(&mem.lock);
	return 0;
}

static void
event_run(struct event *e)
{
	struct call c;

	if (e->call == NULL)
		return;
	c = *e->call;
	free(e->call);
	e->call = NULL;
	event_complete(e, call_make(&c));
}

/* --- the interface: events --- */

int
daos_eq_create(daos_handle_t *eqh)
{
	struct handle *h;

	pthread_mutex_lock(&mem.lock);
	*eqh = handle_new_locked(DAOS_HTYPE_EQ, NULL, &h);
	pthread_mutex_unlock(&mem.lock);
	return 0;
}

int
daos_eq_destroy(daos_handle_t eqh, int flags)
{
	struct handle *h;
	struct event *e;

	pthread_mutex_lock(&mem.lock);
	h = handle_locked(eqh, DAOS_HTYPE_EQ);
	e = h == NULL ? NULL : h->queue;
	if (h != NULL && e == NULL)
		h->type = 0;
	if (h != NULL && e != NULL && (flags & DAOS_EQ_DESTROY_FORCE) != 0) {
		h->queue = NULL;
		h->type = 0;
	}
	pthread_mutex_unlock(&mem.lock);
	if (h == NULL)
		return -DER_NONEXIST;
	if (e != NULL && (flags & DAOS_EQ_DESTROY_FORCE) == 0)
		return -DER_BUSY;
	for (; e != NULL; e = e->next) {
		free(e->call);
		if (e->call != NULL)
			event_complete(e, -DER_CANCELED);
		e->call = NULL;
	}
	return 0;
}

int
daos_eq_poll(daos_handle_t eqh, int wait_running, int64_t timeout, unsigned int nevents,
	     daos_event_t **events)
{
	unsigned nr = 0;
	struct handle *h;
	struct event *e;

	while (nr < nevents) {
		pthread_mutex_lock(&mem.lock);
		h = handle_locked(eqh, DAOS_HTYPE_EQ);
		if (h == NULL) {
			pthread_mutex_unlock(&mem.lock);
			return -DER_NONEXIST;
		}
		e = h->queue;
		if (e != NULL)
			h->queue = e->next;
		pthread_mutex_unlock(&mem.lock);
		if (e == NULL)
			break;
		event_run(e);
		e->state = DAOS_EVS_READY;
		events[nr++] = event_public(e);
	}
	return (int)nr;
}

int
daos_event_init(daos_event_t *ev, daos_handle_t eqh, daos_event_t *parent)
{
	struct event *e = event_private(ev);

	memset(ev, 0, sizeof(*ev));
	e->magic = EV_MAGIC;
	e->eqh = eqh;
	e->state = DAOS_EVS_READY;
	return parent == NULL ? 0 : -DER_NOSYS;
}

int
daos_event_fini(daos_event_t *ev)
{
	struct event *e = event_private(ev);

	if (e->magic != EV_MAGIC)
		return -DER_INVAL;
	if (e->state == DAOS_EVS_RUNNING)
		return -DER_BUSY;
	while (e->callbacks != NULL) {
		struct callback *cb = e->callbacks;

		e->callbacks = cb->next;
		free(cb);
	}
	e->magic = 0;
	return 0;
}

int
daos_event_test(struct daos_event *ev, int64_t timeout, bool *flag)
{
	struct event *e = event_private(ev);

	if (e->magic != EV_MAGIC)
		return -DER_INVAL;
	event_run(e);
	e->state = DAOS_EVS_READY;
	*flag = true;
	return 0;
}

static int
callback_add(struct daos_event *ev, daos_event_comp_cb_t fn, void *arg, bool first)
{
	struct event *e = event_private(ev);
	struct callback **p, *cb;

	if (e->magic != EV_MAGIC)
		return -DER_INVAL;
	if (e->state != DAOS_EVS_READY)
		return -DER_NO_PERM;
	cb = mem_must(calloc(1, sizeof(*cb)));
	cb->fn = fn;
	cb->arg = arg;
	for (p = &e->callbacks; !first && *p != NULL; p = &(*p)->next)
		;
	cb->next = *p;
	*p = cb;
	return 0;
}

int
daos_event_register_comp_cb(struct daos_event *ev, daos_event_comp_cb_t fn, void *arg)
{
	return callback_add(ev, fn, arg, false);
}

int dc_event_register_first_cb(struct daos_event *ev, daos_event_comp_cb_t fn, void *arg);
int
dc_event_register_first_cb(struct daos_event *ev, daos_event_comp_cb_t fn, void *arg)
{
	return callback_add(ev, fn, arg, true);
}

void daos_event_errno_rc(struct daos_event *ev);
void
daos_event_errno_rc(struct daos_event *ev)
{
	event_private(ev)->errno_rc = true;
}

int
dc_job_launch(daos_event_t *ev, dc_job_fn_t fn, void *arg)
{
	return mem_run(&(struct call){.job = fn, .job_arg = arg}, ev);
}

int
dc_job_launch_write(daos_event_t *ev, dc_job_fn_t fn, void *arg)
{
	return dc_job_launch(ev, fn, arg);
}

void
dc_job_data_next(void)
{
}

int
dc_job_later(dc_job_fn_t fn, void *arg)
{
	mem_later = true;
	fn(arg);
	mem_later = false;
	return 0;
}

int
dc_sleep(uint64_t ns)
{
	nanosleep(&(struct timespec){.tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000}, NULL);
	return 0;
}

uint64_t
dc_round_trip_ns(void)
{
	return 0;
}

/* There are no servers whose time could step. */
daos_epoch_t
dc_epoch_seen(void)
{
	return 0;
}

uint64_t
dc_random(void)
{
	static _Atomic uint64_t nr;
	uint64_t x = ++nr * 0x9e3779b97f4a7c15ull;

	return x ^ x >> 29;
}

int
dc_later_wait(uint32_t ms)
{
	return 0;
}

static _Atomic uint64_t paused_ns;

void
memdaos_pause(uint64_t ns)
{
	paused_ns += ns;
	pthread_mutex_lock(&mem.lock);
	opens_clear_locked();
	pthread_mutex_unlock(&mem.lock);
}

uint64_t
dc_clock_ns(bool wall)
{
	struct timespec ts;

	clock_gettime(wall ? CLOCK_REALTIME : CLOCK_MONOTONIC, &ts);
	return ts.tv_sec * 1000000000ull + ts.tv_nsec + (wall ? 0 : paused_ns);
}

int dc_together(uint32_t nr, int (*fn)(void *arg, uint32_t i), void *arg);
int
dc_together(uint32_t nr, int (*fn)(void *arg, uint32_t i), void *arg)
{
	uint32_t i;
	int rc = 0;

	for (i = 0; rc == 0 && i < nr; i++)
		rc = fn(arg, i);
	return rc;
}
