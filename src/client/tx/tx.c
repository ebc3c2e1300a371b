/*
 * Transaction handles: joining, closing, and what all kinds have in common.
 */
#define LOG_FACILITY "tx"

#include <daos_api.h>
#include <daos_errno.h>

#include "client/event/event.h"
#include "client/tx/tx_rw.h"

int
tx_publish(struct tx *tx, void (*free_fn)(void *tx), daos_handle_t *th)
{
	return handle_add(client_handles(tx->client), DAOS_HTYPE_TX, tx, free_fn, th);
}

struct tx *
tx_hdl_get(struct client *client, daos_handle_t th)
{
	return handle_get(client_handles(client), th, DAOS_HTYPE_TX);
}

void
tx_hdl_put(struct client *client, daos_handle_t th)
{
	handle_put(client_handles(client), th);
}

static int
tx_allows(const struct tx *tx, const struct cont *cont, bool change)
{
	if (uuid_compare(tx->cont->uuid, cont->uuid) != 0)
		return -DER_INVAL;
	if (tx->kind == TX_RW)
		return tx_rw_allows(tx, change);
	return change ? -DER_NO_PERM : 0;
}

int
tx_join(struct op *op, const struct cont *cont, daos_handle_t th, bool change)
{
	struct tx *tx;
	int rc;

	if (daos_handle_is_inval(th))
		return 0;
	tx = tx_hdl_get(op->ctx->client, th);
	if (tx == NULL)
		return -DER_NO_HDL;
	rc = tx->kind == TX_RW ? tx_rw_enter(tx, th, op->ctx) : 0;
	if (rc == 0)
		rc = tx_allows(tx, cont, change);
	if (rc != 0) {
		tx_hdl_put(op->ctx->client, th);
		return rc;
	}
	op->tx = tx;
	op->tx_pin = th;
	op->epoch = tx->epoch;
	return 0;
}

int
tx_check(struct client *client, const struct cont *cont, daos_handle_t th, bool change)
{
	TX_PIN(tx, client, th);

	if (daos_handle_is_inval(th))
		return 0;
	return tx != NULL ? tx_allows(tx, cont, change) : -DER_NO_HDL;
}

/* --- public calls --- */

int
daos_tx_close(daos_handle_t th, daos_event_t *ev)
{
	return op_close(ev, th, DAOS_HTYPE_TX);
}

int
daos_tx_hdl2epoch(daos_handle_t th, daos_epoch_t *epoch)
{
	struct client *client = client_default();
	TX_PIN(tx, client, th);

	if (client == NULL)
		return -DER_UNINIT;
	if (epoch == NULL)
		return -DER_INVAL;
	if (tx == NULL)
		return -DER_NO_HDL;
	if (tx->epoch == 0)
		return -DER_UNINIT;
	*epoch = tx->epoch;
	return 0;
}
