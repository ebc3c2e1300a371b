/*
 * Makes the transfers of one target in one phase of the engine's benchmark, and measures their
 * rates and latencies.
 *
 * A stream moves pieces to or from a file, the peers, or both, until the time is over. Each piece
 * in flight has a coroutine, called a lane. The stream begins with two pieces in flight, and allows
 * more while they complete quickly. A slow drive or link thus never gets a long queue, behind which
 * logs and heartbeats would wait.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/compare.h"
#include "base/coding/crc.h"
#include "base/mem.h"
#include "base/os/text_file.h"
#include "base/time_units.h"
#include "proto/opcodes.h"
#include "proto/transfer.pb-c.h"
#include "server/engine/bench/bench_internal.h"

enum {
	WINDOW_MIN = 2, /* so that the drive has work while the thread wakes up */
	WINDOW_MAX = 16,
	BUFFERS_BYTES = WINDOW_MAX * BENCH_PIECE_BYTES,
	/* A piece that takes less than this raises the number of pieces in flight, and any other
	 * lowers it. */
	QUICK_MS = 250,
	PEER_MS = 8000,
	SAMPLE_MAX = 255,
	LATENCY_TIME_DIVISOR = 4,
};

struct stream {
	struct engine_bench *bench;
	struct target *target;
	struct bench_file *file; /* NULL: only the network */
	uint64_t end_ns, begun_nr, done_nr;
	uint8_t *buffers; /* a piece for each lane */
	uint32_t lane_nr, window, flight_nr;
	struct co_waitq room;
	int rc; /* any error but the drive's */
};

static uint64_t
now_ns(void)
{
	return xs_now_fresh_ns(xs_self());
}

static bool
goes_on(const struct stream *s)
{
	return s->rc == 0 && (s->file == NULL || s->file->rc == 0) && now_ns() < s->end_ns &&
	       !atomic_load(&s->bench->engine->ending);
}

/* --- the network --- */

static int co_fn
transfer_call(struct rpc_ep *ep, const char *uri, const Transfer__Request *req)
{
	CLEANUP(freep)
	uint8_t *packed = mem_alloc(transfer__request__get_packed_size(req));
	struct iovec body = {.iov_base = packed};
	struct rpc_call call = {.opc = OPC_ENG_TRANSFER,
				.body = &body,
				.body_nr = 1,
				.deadline_ns = now_ns() + PEER_MS * MS_NS};
	struct rpc_peer *peer;
	int rc = packed != NULL ? rpc_peer_get(ep, uri, &peer) : -DER_NOMEM;

	if (rc != 0)
		return rc;
	body.iov_len = transfer__request__pack(req, packed);
	rc = rpc_call_send(ep, peer, &call);
	if (rc == 0)
		rc = call.status;
	rpc_call_fini(&call);
	rpc_peer_put(peer);
	return rc;
}

/* Sends the buffer to the peer whose turn it is, or receives it from there. */
static int co_fn
exchange(const struct stream *s, uint64_t turn, bool send, struct iovec buf)
{
	const Bench__Request *step = s->bench->req;
	const struct target *t = s->target;
	Transfer__Request req = TRANSFER__REQUEST__INIT;
	const Bench__Peer *peer;
	struct rpc_bulk_desc desc;
	struct rpc_bulk *bulk;
	char uri[RPC_URI_MAX];
	int rc;

	if (step->n_peers == 0)
		return 0;
	peer = step->peers[(t->idx + turn) % step->n_peers];
	rc = rpc_uri_of_tag(peer->uri, 1 + t->idx % MAX(peer->target_nr, 1), uri, sizeof(uri));
	if (rc == 0)
		rc = rpc_bulk_create(t->ep, &buf, 1, send ? RPC_BULK_READ : RPC_BULK_WRITE, &bulk);
	if (rc != 0)
		return rc;
	desc = rpc_bulk_describe(bulk);
	req.bulk = (ProtobufCBinaryData){desc.len, (uint8_t *)desc.bytes};
	req.pull_bytes = send ? buf.iov_len : 0;
	req.push_bytes = send ? 0 : buf.iov_len;
	rc = transfer_call(t->ep, uri, &req);
	rpc_bulk_destroy(bulk);
	return rc;
}

/* --- rates --- */

static int co_fn
piece_move(const struct stream *s, uint64_t nr, void *buf)
{
	const struct iovec piece = {buf, BENCH_PIECE_BYTES};
	const struct engine_bench *b = s->bench;
	struct bench_file *f = s->file;
	uint64_t off = nr * BENCH_PIECE_BYTES;
	int rc, drive_rc;

	if (f == NULL)
		return exchange(s, nr, true, (struct iovec){b->pattern, BENCH_PIECE_BYTES});
	if (b->phase == BENCH_WRITE) {
		rc = exchange(s, nr, false, piece);
		off %= f->dev->size_bytes;
		drive_rc = dev_write(f->dev, off, b->pattern, BENCH_PIECE_BYTES, DEV_WRITE_SYNC);
		f->written_bytes = MAX(f->written_bytes, off + BENCH_PIECE_BYTES);
	} else {
		drive_rc = dev_read(f->dev, off % f->written_bytes, buf, BENCH_PIECE_BYTES);
		rc = exchange(s, nr, true, piece);
	}
	if (b->req->step == BENCH__STEP__WHOLE) /* the data of pools costs a checksum too */
		(void)crc32c(0, buf, BENCH_PIECE_BYTES);
	if (drive_rc != 0)
		f->rc = drive_rc;
	return rc;
}

static int co_fn
lane_run(void *arg)
{
	struct stream *s = arg;
	void *buf = s->buffers + (size_t)s->lane_nr++ * BENCH_PIECE_BYTES;

	while (s->begun_nr == 0 || goes_on(s)) {
		uint64_t begin_ns = now_ns();
		int rc;

		if (s->flight_nr >= s->window) {
			co_waitq_wait(&s->room, 0);
			continue;
		}
		s->flight_nr++;
		rc = piece_move(s, s->begun_nr++, buf);
		s->flight_nr--;
		s->done_nr += rc == 0;
		if (rc == -DER_AGAIN && s->flight_nr > 0) /* no more memory can be registered */
			s->window = s->flight_nr;
		else if (rc != 0)
			s->rc = rc;
		else if (now_ns() - begin_ns < QUICK_MS * MS_NS)
			s->window = MIN(s->window + 1, WINDOW_MAX);
		else
			s->window = MAX(s->window - 1, WINDOW_MIN);
		co_waitq_wake_all(&s->room);
	}
	return s->rc;
}

static int co_fn
rate_measure(void *arg)
{
	struct stream *s = arg;
	struct engine_bench *b = s->bench;
	struct co_group lanes;
	uint64_t begin_ns;
	int rc = 0, lane_rc;

	s->buffers = dev_buf_alloc(BUFFERS_BYTES);
	if (s->buffers == NULL)
		return -DER_NOMEM;
	memset(s->buffers, 0, BUFFERS_BYTES);
	for (size_t i = 0; rc == 0 && i < b->req->n_peers; i++) /* makes the connections */
		rc = exchange(s, i, true, (struct iovec){b->pattern, 1});
	begin_ns = now_ns();
	s->end_ns = begin_ns + b->req->time_ms * MS_NS;
	s->window = WINDOW_MIN;
	co_waitq_init(&s->room);
	co_group_init(&lanes);
	for (uint32_t i = 0; rc == 0 && i < WINDOW_MAX; i++)
		rc = co_group_spawn(&lanes, lane_run, s);
	lane_rc = co_group_join(&lanes);
	*(s->file != NULL ? &s->file->moved : &b->targets[s->target->idx].sent) =
	    (struct bench_amount){s->done_nr * BENCH_PIECE_BYTES, now_ns() - begin_ns};
	free(s->buffers);
	return rc != 0 ? rc : lane_rc;
}

/* --- latencies --- */

static int co_fn
latency_measure(void *arg)
{
	struct stream *s = arg;
	const struct engine_bench *b = s->bench;
	struct bench_file *f = s->file;
	bool write = b->phase == BENCH_WRITE_LATENCY;
	void *buf = dev_buf_alloc(DEV_BLOCK);
	uint64_t samples[SAMPLE_MAX];
	uint32_t nr = 0;

	if (buf == NULL)
		return -DER_NOMEM;
	s->end_ns = now_ns() + b->req->time_ms * MS_NS / LATENCY_TIME_DIVISOR;
	do {
		uint64_t off =
		    env_rand_below(b->engine->env, f->written_bytes / DEV_BLOCK) * DEV_BLOCK;
		uint64_t begin_ns = now_ns();

		f->rc = write ? dev_write(f->dev, off, b->pattern, DEV_BLOCK, DEV_WRITE_SYNC)
			      : dev_read(f->dev, off, buf, DEV_BLOCK);
		samples[nr++] = now_ns() - begin_ns;
	} while (nr < SAMPLE_MAX && goes_on(s));
	free(buf);
	qsort(samples, nr, sizeof(*samples), compare_u64);
	/* Take the lower quartile, because on a busy machine the median would measure the
	 * scheduler. */
	*(write ? &f->drive->msg.write_ns : &f->drive->msg.read_ns) = samples[nr / 4];
	return 0;
}

/* --- a phase --- */

/* Returns how long this thread has run, and has waited for a processor if the kernel tells that. */
static uint64_t
busy_ns(void)
{
	struct rusage use = {0};
	uint64_t wait_ns;
	char line[80];

	text_file_value(line, sizeof(line), "", "/proc/thread-self/schedstat");
	wait_ns = strtoull(line + strcspn(line, " "), NULL, 10);
	getrusage(RUSAGE_THREAD, &use);
	return wait_ns + (use.ru_utime.tv_sec + use.ru_stime.tv_sec) * SECOND_NS +
	       (use.ru_utime.tv_usec + use.ru_stime.tv_usec) * 1000ull;
}

int co_fn
bench_load(struct target *t, void *arg)
{
	struct engine_bench *b = arg;
	struct bench_target *bt = &b->targets[t->idx];
	bool rates = b->phase == BENCH_WRITE || b->phase == BENCH_READ;
	uint64_t begin_ns = now_ns(), was_busy_ns = busy_ns();
	struct stream streams[BENCH_FILE_MAX];
	struct co_group group;
	int rc = 0, stream_rc;

	if (b->phase == BENCH_SEND)
		return rate_measure(&(struct stream){.bench = b, .target = t});
	co_group_init(&group);
	for (uint32_t i = 0; rc == 0 && i < bt->file_nr; i++) {
		struct bench_file *f = &bt->files[i];

		streams[i] = (struct stream){.bench = b, .target = t, .file = f};
		if (f->rc == 0 && (rates ? f->drive->has_rates : f->is_first))
			rc = co_group_spawn(&group, rates ? rate_measure : latency_measure,
					    &streams[i]);
	}
	stream_rc = co_group_join(&group);
	bt->busy_pct =
	    (busy_ns() - was_busy_ns) * 100 / MAX(now_ns() - begin_ns, b->req->time_ms * MS_NS);
	return rc != 0 ? rc : stream_rc;
}
