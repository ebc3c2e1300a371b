/*
 * Transactions: the states that one goes through, and the public calls.
 *
 * A transaction belongs to the context of whoever uses it: calls with events of several queues, or
 * from several threads, may not be mixed within one.
 */
#define LOG_FACILITY "tx"

#include <stdlib.h>

#include <daos_api.h>
#include <daos_errno.h>

#include "base/mem.h"
#include "client/core/clock.h"
#include "client/event/event.h"
#include "client/lib/for_dfs.h"
#include "client/lib/delegation.h"
#include "client/tx/tx_rw.h"

enum { BACKOFF_MAX_MS = 64, PRECEDENCE_RESTARTS = 3 };

int
tx_rw_allows(const struct tx *tx, bool change)
{
	const struct tx_rw *rw = container_of(tx, struct tx_rw, tx);

	if (rw->state != TX_OPEN)
		return -DER_NO_PERM;
	return change && (rw->flags & DAOS_TF_RDONLY) ? -DER_NO_PERM : 0;
}

int
tx_rw_enter(struct tx *tx, daos_handle_t th, const struct ctx *ctx)
{
	struct tx_rw *rw = container_of(tx, struct tx_rw, tx);
	bool busy;

	pthread_mutex_lock(&rw->user_lock);
	busy = rw->user_ctx != NULL && rw->user_ctx != ctx &&
	       !pthread_equal(rw->user_thread, pthread_self()) &&
	       handle_pins(client_handles(tx->client), th) > 1;
	if (!busy) {
		rw->user_ctx = ctx;
		rw->user_thread = pthread_self();
	}
	pthread_mutex_unlock(&rw->user_lock);
	return busy ? -DER_BUSY : 0;
}

int
tx_result(struct tx_rw *rw, int rc)
{
	if (rc == -DER_TX_RESTART && (rw->state == TX_OPEN || rw->state == TX_COMMITTING))
		rw->state = TX_RESTART;
	return rc;
}

void
tx_clear(struct tx_rw *rw)
{
	tx_cursors_fini(rw);
	tx_reads_fini(rw);
	tx_changes_fini(rw);
}

static void
rw_free(void *arg)
{
	struct tx_rw *rw = container_of((struct tx *)arg, struct tx_rw, tx);

	tx_clear(rw);
	htable_fini(&rw->reads);
	cont_unref(rw->tx.cont);
	free(rw);
}

int
tx_rw_open(struct cont *cont, uint64_t flags, daos_handle_t *th)
{
	struct tx_rw *rw = mem_new(struct tx_rw);
	int rc;

	if (rw == NULL)
		return -DER_NOMEM;
	rw->tx.kind = TX_RW;
	rw->tx.client = cont->client;
	rw->tx.cont = cont_ref(cont);
	rw->tx.view = (flags & DAOS_TF_RDONLY) != 0;
	rw->flags = flags;
	list_init(&rw->changes);
	list_init(&rw->read_list);
	list_init(&rw->cursors);
	htable_init(&rw->reads);
	co_mutex_init(&rw->first);
	pthread_mutex_init(&rw->user_lock, NULL);
	rc = tx_publish(&rw->tx, rw_free, th);
	if (rc != 0)
		rw_free(&rw->tx);
	return rc;
}

int
daos_tx_open(daos_handle_t coh, daos_handle_t *th, uint64_t flags, daos_event_t *ev)
{
	struct client *client = client_default();
	CONT_PIN(cont, client, coh);

	if (client == NULL)
		return -DER_UNINIT;
	if (th == NULL || (flags & ~(DAOS_TF_RDONLY | DAOS_TF_ZERO_COPY | DC_TF_NO_HISTORY |
				     DC_TF_RELIES | DC_TF_NO_WAIT)) != 0)
		return -DER_INVAL;
	if (cont == NULL)
		return op_done(ev, -DER_NO_HDL);
	return op_done(ev, tx_rw_open(cont, flags, th));
}

/* --- what ends it --- */

struct tx_args {
	daos_handle_t th;
	int co_fn (*fn)(struct op *op, struct tx_rw *rw);
};

/* fn for a transaction; a handle of another kind has nothing to end (-DER_NO_PERM). Not beside an
 * operation of it: that one walks the changes, and may have one more to add. */
static int co_fn
with_op(struct op *op, void *arg)
{
	struct tx_args *args = arg;
	struct tx *tx = tx_hdl_get(op->ctx->client, args->th);
	int rc = -DER_NO_PERM;

	if (tx == NULL)
		return -DER_NO_HDL;
	if (tx->kind == TX_RW) {
		struct tx_rw *rw = container_of(tx, struct tx_rw, tx);
		bool busy = rw->state != TX_COMMITTING &&
			    handle_pins(client_handles(op->ctx->client), args->th) > 1;

		rc = busy ? -DER_BUSY : args->fn(op, rw);
	}
	tx_hdl_put(op->ctx->client, args->th);
	return rc;
}

static int
with(daos_handle_t th, int co_fn (*fn)(struct op *op, struct tx_rw *rw), daos_event_t *ev)
{
	struct tx_args args = {.th = th, .fn = fn};

	return op_run(ev, with_op, &args, sizeof(args));
}

static int co_fn
commit_fn(struct op *op, struct tx_rw *rw)
{
	int rc;

	if (rw->state == TX_COMMITTED)
		return -DER_ALREADY;
	if (rw->state != TX_OPEN)
		return -DER_NO_PERM;
	rw->state = TX_COMMITTING;
	rc = tx_commit(op, rw);
	if (rc == 0)
		rw->state = TX_COMMITTED;
	else if (tx_result(rw, rc) != -DER_TX_RESTART)
		rw->state = TX_FAILED;
	tx_clear(rw);
	return rc;
}

int
daos_tx_commit(daos_handle_t th, daos_event_t *ev)
{
	return with(th, commit_fn, ev);
}

static int co_fn
abort_fn(struct op *op, struct tx_rw *rw)
{
	if (rw->state == TX_ABORTED)
		return -DER_ALREADY;
	if (rw->state == TX_COMMITTED || rw->state == TX_COMMITTING)
		return -DER_NO_PERM;
	rw->state = TX_ABORTED;
	tx_clear(rw);
	return 0;
}

int
daos_tx_abort(daos_handle_t th, daos_event_t *ev)
{
	return with(th, abort_fn, ev);
}

/* Those that keep clashing wait a moment, each for a time of its own. */
static int co_fn
restart_fn(struct op *op, struct tx_rw *rw)
{
	struct env *env = xs_env(op->ctx->xs);
	uint64_t ms;

	if (rw->state != TX_RESTART)
		return -DER_NO_PERM;
	tx_clear(rw);
	rw->tx.epoch = 0;
	rw->state = TX_OPEN;
	ms = rw->restart_nr < 6 ? 1ull << rw->restart_nr : BACKOFF_MAX_MS;
	if (rw->restart_nr++ == 0) {
		rw->restarted_ns = client_time_ns(rw->tx.client);
		return 0;
	}
	if (rw->restart_nr >= PRECEDENCE_RESTARTS && (rw->flags & DC_TF_NO_HISTORY) != 0)
		rw->tx.waits_since_ns = rw->restarted_ns;
	return op_sleep(op, env_rand_below(env, ms * 1000000ull));
}

int
daos_tx_restart(daos_handle_t th, daos_event_t *ev)
{
	return with(th, restart_fn, ev);
}
