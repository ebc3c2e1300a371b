/*
 * Reading the past: a transaction handle that has nothing but an epoch.
 */
#define LOG_FACILITY "tx"

#include <stdlib.h>

#include <daos_api.h>
#include <daos_errno.h>

#include "base/mem.h"
#include "client/event/event.h"
#include "client/tx/tx.h"

static void
snap_free(void *arg)
{
	struct tx *tx = arg;

	cont_unref(tx->cont);
	free(tx);
}

static int
snap_open(struct cont *cont, uint64_t epoch, daos_handle_t *th)
{
	struct tx *tx = mem_new(struct tx);
	int rc;

	if (tx == NULL)
		return -DER_NOMEM;
	tx->kind = TX_SNAP;
	tx->client = cont->client;
	tx->cont = cont_ref(cont);
	tx->epoch = epoch;
	rc = tx_publish(tx, snap_free, th);
	if (rc != 0)
		snap_free(tx);
	return rc;
}

int
daos_tx_open_snap(daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *th, daos_event_t *ev)
{
	struct client *client = client_default();
	CONT_PIN(cont, client, coh);

	if (client == NULL)
		return -DER_UNINIT;
	if (th == NULL || epoch == 0 || epoch == DAOS_EPOCH_MAX)
		return -DER_INVAL;
	if (cont == NULL)
		return op_done(ev, -DER_NO_HDL);
	return op_done(ev, snap_open(cont, epoch, th));
}
