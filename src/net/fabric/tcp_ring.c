/*
 * Moves a busy connection between two processes of one host from its socket to shared memory, with
 * one ring buffer for each direction. After that switch, the socket only wakes the other side and
 * tells of its end. tcp_ring.h describes the protocol.
 */
#include "net/fabric/tcp_ring.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/iov.h"
#include "base/mem.h"
#include "base/time_units.h"

enum {
	/* A position is published after this many bytes, so that the peer can copy them while this
	 * side goes on. */
	STRIDE = 16 << 10,
	LINE = 128, /* processors fetch cache lines in pairs */
	SEALS = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL,
};

/* The shared buffer for one direction. Its positions count all bytes since the start. */
struct ring {
	_Alignas(LINE) _Atomic uint64_t written;
	_Alignas(LINE) _Atomic uint64_t read;
	_Alignas(LINE) _Atomic uint32_t reader_sleeps;
	_Atomic uint32_t writer_sleeps;
	_Alignas(LINE) uint8_t bytes[TCP_RING_BYTES];
};

struct tcp_rings {
	struct list link; /* in ep->awake, the rings that the event loop polls */
	struct tcp_conn *conn;
	struct ring *both;
	struct ring *in, *out;
	uint64_t read, written; /* this side's own copies of its positions */
	uint64_t room_end;      /* the outgoing ring is known to be free up to here */
	int fd;                 /* of the shared memory, until it is passed to the peer */
	bool ended;             /* the peer has closed the socket */
};

union fd_message {
	struct cmsghdr header;
	uint8_t bytes[CMSG_SPACE(sizeof(int))];
};

/* --- setting up --- */

static bool
rings_map(struct tcp_conn *conn, int fd)
{
	struct ring *both =
	    mmap(NULL, 2 * sizeof(*both), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

	if (both == MAP_FAILED)
		return false;
	conn->rings = mem_new(struct tcp_rings);
	if (conn->rings == NULL) {
		munmap(both, 2 * sizeof(*both));
		return false;
	}
	*conn->rings = (struct tcp_rings){.conn = conn,
					  .both = both,
					  .in = &both[conn->accepted],
					  .out = &both[!conn->accepted],
					  .fd = -1};
	list_init(&conn->rings->link);
	conn->ep->ring_nr += conn->accepted;
	return true;
}

void
tcp_ring_free(struct tcp_conn *conn)
{
	struct tcp_rings *r = conn->rings;

	if (r == NULL)
		return;
	list_del(&r->link);
	close_fdp(&r->fd);
	munmap(r->both, 2 * sizeof(*r->both));
	conn->ep->ring_nr -= conn->accepted;
	conn->rings = NULL;
	free(r);
}

static void
offer_if_busy(struct tcp_conn *conn)
{
	uint64_t now = xs_now_ns(conn->ep->base.xs);
	int fd;

	if (now - conn->reads_since_ns > SECOND_NS) {
		conn->reads_since_ns = now;
		conn->read_nr = 0;
	}
	if (conn->stranger || ++conn->read_nr != TCP_RING_BUSY ||
	    conn->ep->ring_nr >= TCP_RING_NR_MAX)
		return;
	fd = memfd_create("daos-ring", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	if (fd >= 0 && ftruncate(fd, 2 * sizeof(struct ring)) == 0 &&
	    fcntl(fd, F_ADD_SEALS, SEALS) == 0 && rings_map(conn, fd))
		conn->rings->fd = fd;
	else
		close_fdp(&fd);
}

static void
switch_push(struct tcp_conn *conn)
{
	struct tcp_item *item = tcp_conn_answer(conn);

	if (item == NULL)
		return;
	tcp_head_put(item, BLOCK_SWITCH, 0);
	tcp_conn_push(conn, item);
}

/* Map the shared memory that the peer has offered. It must be sealed, because otherwise the peer
 * could shrink it while this process uses it. */
static void
offer_take(struct tcp_conn *conn, int fd)
{
	int seals = fcntl(fd, F_GET_SEALS);
	struct stat st;

	if (seals >= 0 && (seals & SEALS) == SEALS && fstat(fd, &st) == 0 &&
	    st.st_size == 2 * sizeof(struct ring) && rings_map(conn, fd))
		switch_push(conn);
	close(fd);
}

static void
rings_keep_awake(struct tcp_rings *r)
{
	if (list_empty(&r->link))
		list_push_back(&r->conn->ep->awake, &r->link);
}

void
tcp_ring_switch_sent(struct tcp_conn *conn)
{
	conn->tx_shared = true;
	rings_keep_awake(conn->rings);
}

void
tcp_ring_switch_received(struct tcp_conn *conn)
{
	if (conn->rings == NULL || conn->rx_shared || (!conn->accepted && !conn->tx_shared)) {
		tcp_conn_bad(conn, "a switch to shared memory out of turn");
		return;
	}
	conn->rx_shared = true;
	rings_keep_awake(conn->rings);
	if (conn->accepted)
		switch_push(conn);
}

/* --- the socket --- */

static ssize_t
socket_read(struct tcp_conn *conn, struct iovec *iov, uint32_t nr)
{
	struct msghdr msg = {.msg_iov = iov, .msg_iovlen = nr};
	bool may_share = conn->local && conn->rings == NULL;
	const struct cmsghdr *header;
	union fd_message control;
	ssize_t got;
	int fd;

	if (may_share && conn->accepted)
		offer_if_busy(conn);
	if (!may_share || conn->accepted)
		return nr == 1 ? recv(conn->fd, iov->iov_base, iov->iov_len, 0)
			       : recvmsg(conn->fd, &msg, 0);
	msg.msg_control = &control;
	msg.msg_controllen = CMSG_LEN(sizeof(fd)); /* the kernel closes any further descriptors */
	got = recvmsg(conn->fd, &msg, MSG_CMSG_CLOEXEC);
	header = got > 0 ? CMSG_FIRSTHDR(&msg) : NULL;
	if (header != NULL && header->cmsg_type == SCM_RIGHTS &&
	    header->cmsg_len == CMSG_LEN(sizeof(fd))) {
		memcpy(&fd, CMSG_DATA(header), sizeof(fd));
		offer_take(conn, fd);
	}
	return got;
}

static ssize_t
socket_write(struct tcp_conn *conn, struct iovec *iov, uint32_t nr)
{
	struct msghdr msg = {.msg_iov = iov, .msg_iovlen = nr};
	union fd_message control = {.header = {.cmsg_len = CMSG_LEN(sizeof(int)),
					       .cmsg_level = SOL_SOCKET,
					       .cmsg_type = SCM_RIGHTS}};
	ssize_t sent;

	if (conn->rings == NULL || conn->rings->fd < 0)
		return sendmsg(conn->fd, &msg, MSG_NOSIGNAL | MSG_DONTWAIT);
	memcpy(CMSG_DATA(&control.header), &conn->rings->fd, sizeof(int));
	msg.msg_control = &control;
	msg.msg_controllen = sizeof(control);
	sent = sendmsg(conn->fd, &msg, MSG_NOSIGNAL | MSG_DONTWAIT);
	if (sent > 0) {
		close_fdp(&conn->rings->fd);
	} else if (errno != EAGAIN && errno != EINTR) { /* perhaps the descriptor was the cause */
		tcp_ring_free(conn);
		errno = EINTR;
	}
	return sent;
}

/*
 * Wake the peer if it sleeps, after a position has changed. Before this side's SWITCH block has
 * left, the socket is still part of the stream, and that block will wake the peer. If the socket is
 * full, the peer is woken by that.
 */
static void
wake_peer(struct tcp_conn *conn, _Atomic uint32_t *sleeps)
{
	if (conn->tx_shared && atomic_load(sleeps) != 0 && atomic_exchange(sleeps, 0) != 0)
		(void)send(conn->fd, "", 1, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void
tcp_ring_woken(struct tcp_conn *conn)
{
	uint8_t bytes[64];
	ssize_t got = recv(conn->fd, bytes, sizeof(bytes), 0);

	conn->rings->ended |= got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR);
	rings_keep_awake(conn->rings);
}

/* --- the rings --- */

static ssize_t
fail(int err)
{
	errno = err;
	return -1;
}

/* Get the next piece of the list to copy. It has at most `available` bytes, and ends at the next
 * multiple of STRIDE, so it never crosses the ring's end. Returns false if there is none. */
static bool
next_piece(struct iov_iter *it, uint64_t pos, uint64_t available, void **ret_base, size_t *ret_len)
{
	size_t max = MIN(available, STRIDE - pos % STRIDE);

	return max > 0 && iov_iter_next(it, max, ret_base, ret_len);
}

static ssize_t
ring_read(struct tcp_conn *conn, const struct iovec *iov, uint32_t nr)
{
	struct tcp_rings *r = conn->rings;
	uint64_t first = r->read, end = atomic_load(&r->in->written);
	struct iov_iter it;
	void *base;
	size_t len;

	if (end - first > TCP_RING_BYTES)
		return fail(EPROTO);
	if (end == first)
		return r->ended ? 0 : fail(EAGAIN);
	iov_iter_init(&it, iov, (int)nr);
	while (next_piece(&it, r->read, end - r->read, &base, &len)) {
		memcpy(base, r->in->bytes + r->read % TCP_RING_BYTES, len);
		r->read += len;
		/* A writer waits only when the ring is full, so it need not hear of smaller
		 * steps. */
		if (r->read % STRIDE == 0) {
			atomic_store(&r->in->read, r->read);
			wake_peer(conn, &r->in->writer_sleeps);
		}
	}
	return (ssize_t)(r->read - first);
}

/* Return the free bytes of the outgoing ring. The result is more than TCP_RING_BYTES if the peer's
 * position is impossible. */
static uint64_t
ring_room(struct tcp_rings *r)
{
	if (r->room_end == r->written)
		r->room_end = atomic_load(&r->out->read) + TCP_RING_BYTES;
	return r->room_end - r->written;
}

static void
ring_publish(struct tcp_conn *conn)
{
	struct tcp_rings *r = conn->rings;

	atomic_store(&r->out->written, r->written);
	wake_peer(conn, &r->out->reader_sleeps);
}

static ssize_t
ring_write(struct tcp_conn *conn, const struct iovec *iov, uint32_t nr)
{
	struct tcp_rings *r = conn->rings;
	uint64_t first = r->written, published = first, room;
	struct iov_iter it;
	void *base;
	size_t len;

	rings_keep_awake(r);
	iov_iter_init(&it, iov, (int)nr);
	while (r->written - first < TCP_TURN) {
		room = ring_room(r);
		if (room > TCP_RING_BYTES)
			return fail(EPROTO);
		if (!next_piece(&it, r->written, room, &base, &len))
			break;
		if (r->written - published >= STRIDE) {
			ring_publish(conn);
			published = r->written;
		}
		memcpy(r->out->bytes + r->written % TCP_RING_BYTES, base, len);
		r->written += len;
	}
	if (r->written == first)
		return fail(EAGAIN);
	ring_publish(conn);
	return (ssize_t)(r->written - first);
}

ssize_t
tcp_stream_read(struct tcp_conn *conn, struct iovec *iov, uint32_t nr)
{
	return conn->rx_shared ? ring_read(conn, iov, nr) : socket_read(conn, iov, nr);
}

ssize_t
tcp_stream_write(struct tcp_conn *conn, struct iovec *iov, uint32_t nr)
{
	return conn->tx_shared ? ring_write(conn, iov, nr) : socket_write(conn, iov, nr);
}

/* --- the loop's side --- */

static bool
can_read(const struct tcp_rings *r)
{
	return r->conn->rx_shared && (r->ended || atomic_load(&r->in->written) != r->read);
}

static bool
wants_room(const struct tcp_rings *r)
{
	return r->conn->tx_shared && !list_empty(&r->conn->txq);
}

uint32_t
tcp_rings_poll(struct tcp_ep *ep)
{
	struct tcp_rings *r;
	struct list todo; /* a callback may close any connection */
	uint32_t nr = 0;

	list_init(&todo);
	list_splice_back(&todo, &ep->awake);
	while ((r = list_first(&todo, struct tcp_rings, link)) != NULL) {
		struct tcp_conn *conn = r->conn;

		list_del(&r->link);
		list_push_back(&ep->awake, &r->link);
		if (can_read(r))
			nr += tcp_conn_read(conn);
		if (!conn->closed && wants_room(r) && ring_room(r) != 0) {
			tcp_conn_flush(conn);
			nr++;
		}
	}
	return nr;
}

bool
tcp_rings_sleep(struct tcp_ep *ep)
{
	struct tcp_rings *r;

	while ((r = list_first(&ep->awake, struct tcp_rings, link)) != NULL) {
		atomic_store(&r->in->reader_sleeps, 1);
		if (wants_room(r))
			atomic_store(&r->out->writer_sleeps, 1);
		if (can_read(r) || (wants_room(r) && ring_room(r) != 0))
			return false;
		list_del(&r->link);
	}
	return true;
}
