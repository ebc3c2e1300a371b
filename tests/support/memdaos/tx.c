/* Transactions of the double: they work on copies of objects. */
#include "memdaos_internal.h"

/* --- transactions --- */

static struct akey *
akey_copy(const struct akey *a)
{
	struct akey *copy = mem_must(malloc(sizeof(*copy)));
	struct ext **p = &copy->exts;

	*copy = *a;
	key_set(&copy->name, &a->name);
	copy->next = NULL;
	if (a->value != NULL)
		copy->value = memcpy(mem_must(malloc(a->size)), a->value, a->size);
	*p = NULL;
	for (const struct ext *e = a->exts; e != NULL; e = e->next) {
		*p = ext_new(e->idx, e->nr, a->size, e->data, NULL);
		p = &(*p)->next;
	}
	return copy;
}

static void
dkeys_copy(struct object *to, const struct object *from)
{
	struct dkey **dp = &to->dkeys;

	for (const struct dkey *d = from->dkeys; d != NULL; d = d->next) {
		struct dkey *copy = mem_must(calloc(1, sizeof(*copy)));
		struct akey **ap = &copy->akeys;

		copy->hash = d->hash;
		key_set(&copy->name, &d->name);
		for (const struct akey *a = d->akeys; a != NULL; a = a->next) {
			*ap = akey_copy(a);
			ap = &(*ap)->next;
		}
		*dp = copy;
		dp = &copy->next;
	}
}

struct object *
copy_locked(const struct handle *h, daos_handle_t th, bool make)
{
	struct object *o, *from;
	struct handle *t;

	if (daos_handle_is_inval(th))
		return object_locked(h->cont, h->oid, make);
	t = handle_locked(th, DAOS_HTYPE_TX);
	if (t == NULL || t->tx->over || t->tx->cont != h->cont)
		abort();
	for (o = t->tx->copies; o != NULL; o = o->next)
		if (o->oid.lo == h->oid.lo && o->oid.hi == h->oid.hi)
			return o;
	o = mem_must(calloc(1, sizeof(*o)));
	o->oid = h->oid;
	o->dir = h->dir;
	o->next = t->tx->copies;
	t->tx->copies = o;
	from = object_locked(h->cont, h->oid, false);
	if (from != NULL) {
		o->version = from->version;
		o->punched = from->punched;
		dkeys_copy(o, from);
	}
	return o;
}

struct object *
view_locked(const struct handle *h, daos_handle_t th, bool make)
{
	struct object *o = copy_locked(h, th, make);

	if (daos_handle_is_valid(th))
		o->looked = true;
	return o;
}

static void
tx_clear(struct tx *tx)
{
	while (tx->copies != NULL) {
		struct object *o = tx->copies;

		tx->copies = o->next;
		object_clear(o);
		free(o);
	}
	while (tx->punched != NULL) {
		struct dkey *d = tx->punched;

		tx->punched = d->next;
		free(d->name.iov_buf);
		free(d);
	}
	tx->over = tx->outdated = false;
}

/* --- the interface: transactions --- */

int
mem_tx_open(daos_handle_t of, int type, daos_handle_t *th)
{
	struct handle *c, *h;

	pthread_mutex_lock(&mem.lock);
	c = handle_locked(of, type);
	if (c != NULL) {
		*th = handle_new_locked(DAOS_HTYPE_TX, c->cont, &h);
		h->tx = mem_must(calloc(1, sizeof(*h->tx)));
		h->tx->cont = c->cont;
	}
	pthread_mutex_unlock(&mem.lock);
	return c == NULL ? -DER_NO_HDL : 0;
}

int
daos_tx_open(daos_handle_t coh, daos_handle_t *th, uint64_t flags, daos_event_t *ev)
{
	return mem_tx_open(coh, DAOS_HTYPE_CO, th);
}

static int
tx_commit_locked(struct tx *tx)
{
	struct object *o, *to;

	for (o = tx->copies; o != NULL; o = o->next) {
		to = object_locked(tx->cont, o->oid, false);
		if (tx->outdated || (o->looked && (to == NULL ? 0 : to->version) != o->version))
			return -DER_TX_RESTART;
	}
	for (o = tx->copies; o != NULL; o = o->next)
		for (const struct dkey *d = tx->punched; o->touched && d != NULL; d = d->next)
			if (note_refuses_locked(tx->cont, o->oid, NULL, &d->name))
				return -DER_EXIST;
	for (o = tx->copies; o != NULL; o = o->next) {
		if (!o->touched)
			continue;
		to = object_locked(tx->cont, o->oid, true);
		object_clear(to);
		to->dkeys = o->dkeys;
		to->punched = o->punched;
		o->dkeys = NULL;
		changed_locked(to, false);
		if (o->dir && !o->punched)
			note_time_locked(tx->cont, o->oid, NULL);
	}
	tx->epoch = d_hlc_get();
	return 0;
}

int
daos_tx_commit(daos_handle_t th, daos_event_t *ev)
{
	const struct object *o;
	bool request = false;
	struct tx *tx;
	int rc = 0;

	pthread_mutex_lock(&mem.lock);
	tx = handle_locked(th, DAOS_HTYPE_TX)->tx;
	for (o = tx->copies; o != NULL; o = o->next)
		request |= o->touched;
	pthread_mutex_unlock(&mem.lock);
	if (request)
		rc = mem_enter(MEM_OP_TX_COMMIT);
	pthread_mutex_lock(&mem.lock);
	if (rc == 0 && request)
		rc = tx_commit_locked(tx);
	tx->over = true;
	pthread_mutex_unlock(&mem.lock);
	return rc;
}

int
daos_tx_hdl2epoch(daos_handle_t th, daos_epoch_t *epoch)
{
	pthread_mutex_lock(&mem.lock);
	*epoch = handle_locked(th, DAOS_HTYPE_TX)->tx->epoch;
	pthread_mutex_unlock(&mem.lock);
	return *epoch != 0 ? 0 : -DER_UNINIT;
}

int
daos_tx_restart(daos_handle_t th, daos_event_t *ev)
{
	pthread_mutex_lock(&mem.lock);
	tx_clear(handle_locked(th, DAOS_HTYPE_TX)->tx);
	pthread_mutex_unlock(&mem.lock);
	return 0;
}

int
daos_tx_close(daos_handle_t th, daos_event_t *ev)
{
	struct tx *tx;

	pthread_mutex_lock(&mem.lock);
	tx = handle_locked(th, DAOS_HTYPE_TX)->tx;
	pthread_mutex_unlock(&mem.lock);
	tx_clear(tx);
	free(tx);
	return handle_close(th, DAOS_HTYPE_TX);
}
