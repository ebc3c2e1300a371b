/*
 * Hands the TLS records of a long call to worker threads (runtime/workers.h) in batches, so that
 * several cores encrypt or decrypt them.
 *
 * The sequence numbers of records are known in advance, so each batch has its own copy of the
 * cipher. The event loop keeps the socket and all state of the connection, and takes the batches
 * back in the order of the stream. It needs no message from a worker: it looks at each poll, and
 * before it sleeps it waits for a job that holds up a connection.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "net/fabric/tls/tls_internal.h"
#include "runtime/fork_gen.h"

constexpr uint32_t QUEUE_BATCHES = 8;
constexpr uint32_t ENDPOINT_BATCHES = 24;

/* --- batches --- */

static void
batch_free(struct tls_batch *batch)
{
	tls_cipher_fini(&batch->cipher);
	free(batch->buf);
	free(batch);
}

static struct tls_batch *
batch_create(struct tcp_tls_ep *shared)
{
	struct tls_batch *batch = mem_new(struct tls_batch);

	if (batch == nullptr)
		return nullptr;
	batch->buf = mem_alloc(TLS_BATCH_BYTES);
	batch->cipher.gcm = aes_gcm_create(AES_128);
	if (batch->buf == nullptr || batch->cipher.gcm == nullptr) {
		batch_free(batch);
		return nullptr;
	}
	shared->batch_nr++;
	return batch;
}

struct tls_batch *
tls_batch_add(struct tls_queue *q)
{
	struct tcp_tls_ep *shared = &q->conn->ep->tls;
	struct tls_batch *batch;

	if (workers_nr() == 0 || tls_queue_is_full(q))
		return nullptr;
	batch = list_pop_front(&shared->spare, struct tls_batch, link);
	if (batch == nullptr && shared->batch_nr < ENDPOINT_BATCHES)
		batch = batch_create(shared);
	if (batch == nullptr)
		return nullptr;
	list_push_back(&q->batches, &batch->link);
	q->nr++;
	return batch;
}

void
tls_batch_start(struct tls_queue *q, struct tls_batch *batch, struct tls_cipher *cipher,
		workers_fn_t fn)
{
	batch->cipher.key = cipher->key;
	batch->cipher.seq = cipher->seq;
	cipher->seq += batch->records.nr;
	q->plain_len += batch->records.plain_len;
	workers_start(&batch->job, fn, batch);
}

void
tls_batch_remove(struct tls_queue *q, struct tls_batch *batch)
{
	q->nr--;
	q->plain_len -= batch->records.plain_len;
	list_del(&q->wait_link);
	list_del(&batch->link);
	list_push_front(&q->conn->ep->tls.spare, &batch->link);
}

/* --- queues --- */

void
tls_queue_init(struct tls_queue *q, struct tcp_conn *conn)
{
	*q = (struct tls_queue){.conn = conn};
	list_init(&q->batches);
	list_init(&q->wait_link);
}

bool
tls_queue_is_full(const struct tls_queue *q)
{
	return q->nr == QUEUE_BATCHES;
}

struct tls_batch *
tls_queue_ended(const struct tls_queue *q)
{
	struct tls_batch *batch = list_first(&q->batches, struct tls_batch, link);

	return batch != nullptr && workers_has_ended(&batch->job) ? batch : nullptr;
}

void
tls_queue_await(struct tls_queue *q)
{
	list_for_each_entry (batch, struct tls_batch, link, &q->batches)
		workers_await(&batch->job);
	if (list_empty(&q->wait_link))
		list_push_back(&q->conn->ep->tls.waiting, &q->wait_link);
}

void
tls_queue_finish(struct tls_queue *q)
{
	list_for_each_entry (batch, struct tls_batch, link, &q->batches)
		workers_finish(&batch->job);
}

static void
queue_drop(struct tls_queue *q)
{
	struct tls_batch *batch;

	while ((batch = list_first(&q->batches, struct tls_batch, link)) != nullptr)
		tls_batch_remove(q, batch);
}

void
tcp_tls_close(struct tcp_conn *conn)
{
	/* The child of a fork has no workers, and the memory is no longer that of a call. */
	if (conn->ep->fork_gen == fork_gen()) {
		tls_queue_finish(&conn->tls->sealing);
		tcp_tls_erase_unreported(conn);
	}
	queue_drop(&conn->tls->sealing);
	queue_drop(&conn->tls->opening);
}

/* --- the endpoint --- */

void
tcp_tls_ep_init(struct tcp_ep *ep)
{
	list_init(&ep->tls.spare);
	list_init(&ep->tls.waiting);
}

void
tcp_tls_ep_fini(struct tcp_ep *ep)
{
	struct tls_batch *batch;

	while ((batch = list_pop_front(&ep->tls.spare, struct tls_batch, link)) != nullptr)
		batch_free(batch);
	free(ep->tls.in);
	free(ep->tls.out);
}

uint32_t
tcp_tls_poll(struct tcp_ep *ep)
{
	struct list todo; /* reading one connection may close any other */
	struct tls_queue *q;
	uint32_t nr = 0;

	list_init(&todo);
	list_splice_back(&todo, &ep->tls.waiting);
	while ((q = list_pop_front(&todo, struct tls_queue, wait_link)) != nullptr) {
		if (tls_queue_ended(q) == nullptr) {
			tls_queue_await(q);
			continue;
		}
		if (q == &q->conn->tls->sealing)
			tcp_conn_flush(q->conn);
		else
			(void)tcp_tls_read(q->conn);
		nr++;
	}
	return nr;
}

bool
tcp_tls_prepare_sleep(struct tcp_ep *ep)
{
	struct tls_queue *q = list_first(&ep->tls.waiting, struct tls_queue, wait_link);

	if (q == nullptr)
		return true;
	workers_finish(&list_entry(q->batches.next, struct tls_batch, link)->job);
	return false;
}
