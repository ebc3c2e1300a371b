/*
 * The fabric on libfabric: reliable datagram endpoints, one domain, endpoint, address vector and
 * completion queue per xstream, manual progress. ofi_provider.c opens the network, and
 * ofi_address.c explains how endpoints with opaque addresses are found.
 *
 * What the library does and does not do, and what follows (provider "net" of 1.17, called "tcp"
 * from 1.18 on):
 *  - fi_trywait() of "net" never resets the signal descriptor of a completion queue, so a loop that
 *    slept on it would spin. Its completions arise only inside our own calls; so only the
 *    provider's epoll set is watched, which FI_WAIT_POLLFD reveals once fi_cq_sread() has run.
 *  - A receive buffer that can hold several messages (FI_MULTI_RECV) can leave connections stalled
 *    for ever when several ran out of buffers at once. Each buffer takes one message, and each
 *    buffer that is posted again revives one connection.
 *  - A connection that dies while a read response arrives is safe only if the end of the stream is
 *    what ends it: so a connection is broken by shutting its socket down, never by closing the
 *    endpoint under it (but at the very end).
 *  - A request to connect whose sender falls silent after the header would block the whole thread
 *    in recv(): accepted sockets inherit a receive time-out from the listening one.
 *  - While a connection from some address is open, a new process at that address is refused. The
 *    library's sockets outlive exec, so closing an endpoint shuts them down, also in its children.
 *  - Nothing reports the death of a peer. See rpc_peer.c, and peer_probe() here.
 */
#define LOG_FACILITY "net"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <rdma/fabric.h>
#include <rdma/fi_cm.h>
#include <rdma/fi_domain.h>
#include <rdma/fi_endpoint.h>
#include <rdma/fi_errno.h>
#include <rdma/fi_rma.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/sanitize.h"
#include "net/fabric/ofi_internal.h"
#include "net/fabric/ofi_newer.h"
#include "net/fabric/tcp_sock.h"
#include "runtime/fork_gen.h"

enum {
	OFI_RX_NR = 12, /* the fewest receive buffers; the RPC layer keeps at most half of them */
	OFI_CQ_SIZE = 512,
	OFI_CQ_BATCH = 32,    /* completions taken at a time */
	OFI_POLL_BATCHES = 8, /* and in one poll */
	OFI_TX_SMALL = 4096,
	OFI_TX_KEEP_SMALL = 64, /* free message buffers kept */
	OFI_TX_KEEP_LARGE = 16,
	OFI_SILENT_MS = 1000, /* see struct shut */
	OFI_SHUT_TURNS = 10000,
	OFI_WAIT_TURNS = 100,
};

#ifdef WITH_ASAN
/* libfabric 1.17 forgets an fi_info for each endpoint and connection; the leak checker of every
 * program that opens one would complain. */
const char *__lsan_default_suppressions(void);
__attribute__((weak, visibility("default"))) const char *
__lsan_default_suppressions(void)
{
	return "leak:libfabric.so\n";
}
#endif

/* What an operation needs inside the library; first in the priv of fab_tx and fab_rma. */
enum ofi_kind {
	OFI_TX = 1,
	OFI_RX,
	OFI_RMA,
};
struct ofi_op {
	struct fi_context2 ctx; /* the library's, must be first */
	enum ofi_kind kind;
	uint32_t mr_nr;
	struct fid_mr *mr[FAB_RMA_IOV_MAX]; /* of local memory, where that must be registered */
};
static_assert(sizeof(struct ofi_op) <= FAB_PRIV_WORDS * sizeof(uint64_t), "ofi_op fits");

struct fab_rx {
	struct ofi_op op;
	struct list link; /* ep->rx_unposted */
	uint32_t ref;
	uint8_t *buf;
};

struct ofi_tx {
	struct fab_tx tx;
	struct fid_mr *mr; /* NULL where not needed */
	_Alignas(16) uint8_t bytes[];
};

struct ofi_mr {
	struct fab_mr mr;
	struct fid_mr *fid;
};

struct fab_peer {
	fi_addr_t addr;             /* FI_ADDR_NOTAVAIL: not looked up yet */
	struct ofi_address address; /* what addr stands for */
	union ip_addr sin;          /* of its URI, if that has one */
	bool published;             /* address is to be had from sin */
	bool stale;                 /* published, and to be looked up before the next use */
	int probe_fd;               /* a connection being tried, -1 = none */
};

struct ofi_ep {
	struct fab_ep base;
	struct ofi_net *net;
	struct fi_info *info;
	struct fid_domain *domain;
	struct fid_cq *cq;
	struct fid_av *av;
	fi_addr_t *vni_handles; /* of av, if it has a range of Slingshot's VNIs */
	struct fid_ep *ep;
	struct xs_source src;
	bool src_added;
	bool refused; /* something got -DER_AGAIN since the last ready() */
	uint32_t fork_gen;
	uint64_t mr_mode;
	struct memory_keys memory_keys;
	union ip_addr sin; /* where the provider listens, if it uses sockets */
	struct ofi_publisher publisher;
	struct list tx_small;
	struct list tx_large;
	uint32_t tx_small_nr;
	uint32_t tx_large_nr;
	struct list rx_unposted;
	uint8_t *rx_mem;
	struct fid_mr *rx_mr;
	struct fab_rx *rx;
	uint32_t rx_nr;
};

static struct ofi_ep *
ofi_ep(struct fab_ep *base)
{
	return container_of(base, struct ofi_ep, base);
}

/* --- memory ----------------------------------------------------------------------------------- */

static int
mr_register(struct ofi_ep *ep, void *buf, size_t len, uint64_t access, struct fid_mr **ret_mr)
{
	uint64_t flags = access & (FI_REMOTE_READ | FI_REMOTE_WRITE) ? ep->net->exposed_flags : 0;
	size_t key_bytes = ep->info->domain_attr->mr_key_size;
	uint64_t key;
	int rc;

	if (!memory_key_next(&ep->memory_keys, &key))
		return -DER_NOMEM;
	if (key_bytes < sizeof(key))
		key &= (1ull << (key_bytes * 8)) - 1;
	rc = fi_mr_reg(ep->domain, buf, len, access, 0, key, flags, ret_mr, NULL);
	/* Providers have several answers to memory that cannot be pinned, such as a driver's. */
	if ((access & FI_SEND) == 0 &&
	    (rc == -FI_EFAULT || rc == -FI_EINVAL || rc == -FI_EOPNOTSUPP))
		return -DER_OVERFLOW;
	if (rc != 0)
		return ofi_failed(ep->net, "fi_mr_reg", rc);
	if ((ep->mr_mode & FI_MR_ENDPOINT) == 0)
		return 0;
	rc = fi_mr_bind(*ret_mr, &ep->ep->fid, 0);
	if (rc == 0)
		rc = fi_mr_enable(*ret_mr);
	if (rc != 0) {
		fi_close(&(*ret_mr)->fid);
		return ofi_failed(ep->net, "fi_mr_enable", rc);
	}
	return 0;
}

/* Memory this side only sends from and receives into. */
static int
mr_register_local(struct ofi_ep *ep, void *buf, size_t len, struct fid_mr **ret_mr)
{
	*ret_mr = NULL;
	if ((ep->mr_mode & FI_MR_LOCAL) == 0)
		return 0;
	return mr_register(ep, buf, len, FI_SEND | FI_RECV | FI_READ | FI_WRITE, ret_mr);
}

static void *
mr_desc(struct fid_mr *mr)
{
	return mr != NULL ? fi_mr_desc(mr) : NULL;
}

static void
mr_unregister(struct fid_mr *mr)
{
	if (mr != NULL)
		fi_close(&mr->fid);
}

static int
ofi_mr_open(struct fab_ep *base, void *buf, size_t len, uint32_t access, struct fab_mr **ret_mr)
{
	struct ofi_ep *ep = ofi_ep(base);
	struct ofi_mr *mr = mem_new(struct ofi_mr);
	uint64_t flags = 0;
	int rc;

	if (mr == NULL)
		return -DER_NOMEM;
	if ((access & FAB_REMOTE_READ) != 0)
		flags |= FI_REMOTE_READ;
	if ((access & FAB_REMOTE_WRITE) != 0)
		flags |= FI_REMOTE_WRITE;
	rc = mr_register(ep, buf, len, flags, &mr->fid);
	if (rc != 0) {
		free(mr);
		return rc;
	}
	mr->mr.key = fi_mr_key(mr->fid);
	mr->mr.addr = (ep->mr_mode & FI_MR_VIRT_ADDR) != 0 ? (uintptr_t)buf : 0;
	*ret_mr = &mr->mr;
	return 0;
}

static void
ofi_mr_close(struct fab_ep *base, struct fab_mr *fmr)
{
	struct ofi_mr *mr = container_of(fmr, struct ofi_mr, mr);

	fi_close(&mr->fid->fid);
	free(mr);
}

/* --- addresses -------------------------------------------------------------------------------- */

static bool
peer_is_at(const struct fab_peer *peer, const struct ofi_address *address)
{
	return peer->address.len == address->len &&
	       memcmp(peer->address.bytes, address->bytes, address->len) == 0;
}

static void
peer_unset(struct ofi_ep *ep, struct fab_peer *peer)
{
	if (peer->addr != FI_ADDR_NOTAVAIL)
		fi_av_remove(ep->av, &peer->addr, 1, 0);
	peer->addr = FI_ADDR_NOTAVAIL;
	peer->address.len = 0;
}

static int
peer_set(struct ofi_ep *ep, struct fab_peer *peer, const struct ofi_address *address)
{
	fi_addr_t addr;
	int rc;

	if (peer_is_at(peer, address))
		return 0;
	peer_unset(ep, peer);
	if (ep->vni_handles != NULL)
		rc = ofi_cxi_address_insert(ep->net, ep->av, ep->vni_handles, address, &addr);
	else
		rc = fi_av_insert(ep->av, address->bytes, 1, &addr, 0, NULL) == 1 ? 0 : -DER_INVAL;
	if (rc != 0)
		return rc;
	peer->addr = addr;
	peer->address = *address;
	return 0;
}

/* Before each use of peer->addr. Results as fab_send(). */
static int
peer_resolve(struct ofi_ep *ep, struct fab_peer *peer)
{
	struct ofi_address address;
	int rc;

	if (!peer->stale)
		return 0;
	rc = ofi_address_lookup(&ep->net->addr, &peer->sin, &peer->probe_fd, &address);
	if (rc == 0)
		rc = peer_set(ep, peer, &address);
	peer->stale = rc != 0;
	return rc;
}

/* --- messages --------------------------------------------------------------------------------- */

static struct fab_tx *
ofi_tx_alloc(struct fab_ep *base, uint32_t cap)
{
	struct ofi_ep *ep = ofi_ep(base);
	bool small = cap <= OFI_TX_SMALL;
	struct list *pool = small ? &ep->tx_small : &ep->tx_large;
	struct ofi_tx *otx;
	struct fab_tx *tx;

	assert(cap <= FAB_MSG_MAX);
	tx = list_first(pool, struct fab_tx, link);
	if (tx != NULL) {
		list_del(&tx->link);
		*(small ? &ep->tx_small_nr : &ep->tx_large_nr) -= 1;
		return tx;
	}
	cap = small ? OFI_TX_SMALL : FAB_MSG_MAX;
	otx = mem_alloc(sizeof(*otx) + cap);
	if (otx == NULL)
		return NULL;
	memset(otx, 0, sizeof(*otx));
	list_init(&otx->tx.link);
	otx->tx.buf = otx->bytes;
	otx->tx.cap = cap;
	if (mr_register_local(ep, otx->bytes, cap, &otx->mr) != 0) {
		free(otx);
		return NULL;
	}
	return &otx->tx;
}

static void
tx_destroy(struct fab_tx *tx)
{
	struct ofi_tx *otx = container_of(tx, struct ofi_tx, tx);

	mr_unregister(otx->mr);
	free(otx);
}

static void
ofi_tx_free(struct fab_ep *base, struct fab_tx *tx)
{
	struct ofi_ep *ep = ofi_ep(base);
	bool small = tx->cap <= OFI_TX_SMALL;
	uint32_t *nr = small ? &ep->tx_small_nr : &ep->tx_large_nr;

	if (*nr >= (small ? OFI_TX_KEEP_SMALL : OFI_TX_KEEP_LARGE)) {
		tx_destroy(tx);
		return;
	}
	++*nr;
	list_push_front(small ? &ep->tx_small : &ep->tx_large, &tx->link);
}

static int
ofi_result(struct ofi_ep *ep, ssize_t rc)
{
	int err = ofi_err(rc);

	if (err == -DER_AGAIN)
		ep->refused = true;
	return err;
}

static int
ofi_send(struct fab_ep *base, struct fab_peer *peer, struct fab_tx *tx)
{
	struct ofi_ep *ep = ofi_ep(base);
	struct ofi_tx *otx = container_of(tx, struct ofi_tx, tx);
	struct ofi_op *op = (struct ofi_op *)tx->priv;
	int rc = peer_resolve(ep, peer);

	if (rc != 0)
		return rc;
	op->kind = OFI_TX;
	return ofi_result(ep, fi_send(ep->ep, tx->buf, tx->len, mr_desc(otx->mr), peer->addr, op));
}

static void
rx_post(struct ofi_ep *ep, struct fab_rx *rx)
{
	ssize_t rc;

	rc = fi_recv(ep->ep, rx->buf, FAB_MSG_MAX, mr_desc(ep->rx_mr), FI_ADDR_UNSPEC, &rx->op);
	if (rc == 0)
		return;
	/* Poll tries again. */
	if (rc != -FI_EAGAIN)
		(void)ofi_failed(ep->net, "fi_recv", rc);
	list_push_back(&ep->rx_unposted, &rx->link);
}

static void
ofi_rx_hold(struct fab_ep *base, struct fab_rx *rx)
{
	rx->ref++;
}

static void
ofi_rx_put(struct fab_ep *base, struct fab_rx *rx)
{
	if (--rx->ref == 0)
		rx_post(ofi_ep(base), rx);
}

/* --- transfers -------------------------------------------------------------------------------- */

static void
rma_release(struct ofi_op *op)
{
	while (op->mr_nr > 0)
		mr_unregister(op->mr[--op->mr_nr]);
}

static int
ofi_rma(struct fab_ep *base, struct fab_peer *peer, struct fab_rma *rma)
{
	struct ofi_ep *ep = ofi_ep(base);
	struct ofi_op *op = (struct ofi_op *)rma->priv;
	void *desc[FAB_RMA_IOV_MAX] = {NULL};
	struct fi_rma_iov remote = {.addr = rma->addr, .key = rma->key};
	struct fi_msg_rma msg = {
	    .msg_iov = rma->iov,
	    .desc = desc,
	    .iov_count = rma->iov_nr,
	    .rma_iov = &remote,
	    .rma_iov_count = 1,
	    .context = op,
	};
	uint32_t i;
	int rc = peer_resolve(ep, peer);

	if (rc != 0)
		return rc;
	msg.addr = peer->addr;
	op->kind = OFI_RMA;
	op->mr_nr = 0;
	for (i = 0; i < rma->iov_nr; i++) {
		remote.len += rma->iov[i].iov_len;
		if ((ep->mr_mode & FI_MR_LOCAL) == 0)
			continue;
		rc = mr_register_local(ep, rma->iov[i].iov_base, rma->iov[i].iov_len, &op->mr[i]);
		if (rc != 0) {
			rma_release(op);
			return rc;
		}
		op->mr_nr++;
		desc[i] = mr_desc(op->mr[i]);
	}
	/* A put must have arrived when it ends: the reply that follows might take a new connection
	 * after this one broke. */
	if (rma->put)
		rc =
		    ofi_result(ep, fi_writemsg(ep->ep, &msg, FI_COMPLETION | FI_DELIVERY_COMPLETE));
	else
		rc = ofi_result(ep, fi_readmsg(ep->ep, &msg, FI_COMPLETION));
	if (rc != 0)
		rma_release(op);
	return rc;
}

/* --- completions ------------------------------------------------------------------------------ */

static void
op_ended(struct ofi_ep *ep, struct ofi_op *op, size_t len, int rc)
{
	struct fab_rma *rma;
	struct fab_tx *tx;
	struct fab_rx *rx;

	switch (op->kind) {
	case OFI_TX:
		tx = (struct fab_tx *)((char *)op - offsetof(struct fab_tx, priv));
		tx->done(tx, rc);
		break;
	case OFI_RMA:
		rma_release(op);
		rma = (struct fab_rma *)((char *)op - offsetof(struct fab_rma, priv));
		rma->done(rma, rc);
		break;
	case OFI_RX:
		/* Failed: its connection broke, or the message was too long. */
		rx = container_of(op, struct fab_rx, op);
		rx->ref = 1;
		if (rc == 0)
			ep->base.events->recv(ep->base.arg, rx, rx->buf, (uint32_t)len);
		ofi_rx_put(&ep->base, rx);
		break;
	}
}

static uint32_t
cq_error(struct ofi_ep *ep)
{
	struct ofi_cq_err_entry room = {0};
	const struct fi_cq_err_entry *err = &room.entry;
	ssize_t n = fi_cq_readerr(ep->cq, &room.entry, 0);

	if (n <= 0)
		return 0;
	if (err->op_context != NULL)
		op_ended(ep, err->op_context, 0, err->err != 0 ? ofi_err(-err->err) : -DER_HG);
	return 1;
}

/* Take completions; returns how many. */
static uint32_t
cq_drain(struct ofi_ep *ep)
{
	struct fi_cq_msg_entry entries[OFI_CQ_BATCH];
	uint32_t nr = 0;
	uint32_t round;
	ssize_t i, n;

	for (round = 0; round < OFI_POLL_BATCHES; round++) {
		n = fi_cq_read(ep->cq, entries, OFI_CQ_BATCH);
		if (n == -FI_EAVAIL) {
			nr += cq_error(ep);
			continue;
		}
		if (n <= 0)
			break;
		for (i = 0; i < n; i++)
			op_ended(ep, entries[i].op_context, entries[i].len, 0);
		nr += (uint32_t)n;
	}
	return nr;
}

static uint32_t
ofi_poll(struct xs_source *src)
{
	struct ofi_ep *ep = src->arg;
	struct fab_rx *rx;
	struct list again;
	uint32_t nr;

	nr = cq_drain(ep);
	list_init(&again);
	list_splice_back(&again, &ep->rx_unposted);
	while ((rx = list_pop_front(&again, struct fab_rx, link)) != NULL)
		rx_post(ep, rx);
	if (ep->refused) {
		ep->refused = false;
		ep->base.events->ready(ep->base.arg);
	}
	return nr;
}

static bool
ofi_prepare_sleep(struct xs_source *src)
{
	struct ofi_ep *ep = src->arg;
	struct fid *fid = &ep->cq->fid;

	return ep->net->sleep_trick || fi_trywait(ep->net->fabric, &fid, 1) == 0;
}

/* --- peers ------------------------------------------------------------------------------------ */

static int
ofi_peer_open(struct fab_ep *base, const char *uri, void *peer_arg, struct fab_peer **ret_peer)
{
	struct ofi_ep *ep = ofi_ep(base);
	struct fab_peer *peer = mem_new(struct fab_peer);
	struct ofi_address address = {.len = 0};
	int rc;

	if (peer == NULL)
		return -DER_NOMEM;
	peer->addr = FI_ADDR_NOTAVAIL;
	peer->probe_fd = -1;
	rc = ip_parse_uri(uri, &peer->sin);
	if (rc == 0 && ep->net->ip) {
		address.len = ip_len(&peer->sin);
		memcpy(address.bytes, &peer->sin, address.len);
	} else if (!ep->net->ip) {
		peer->published = peer->stale = rc == 0;
		rc = peer->published ? 0 : ofi_address_parse(uri, &address);
	}
	if (rc == 0 && !peer->published)
		rc = peer_set(ep, peer, &address);
	if (rc != 0) {
		free(peer);
		return rc;
	}
	*ret_peer = peer;
	return 0;
}

static void
ofi_peer_close(struct fab_ep *base, struct fab_peer *peer)
{
	close_fdp(&peer->probe_fd);
	peer_unset(ofi_ep(base), peer);
	free(peer);
}

static void
ofi_peer_renew(struct fab_ep *base, struct fab_peer *peer)
{
	close_fdp(&peer->probe_fd);
	peer->stale = peer->published;
}

static int
ofi_peer_probe(struct fab_ep *base, struct fab_peer *peer)
{
	struct ofi_ep *ep = ofi_ep(base);
	struct ofi_address address;
	int rc;

	if (ep->net->ip)
		return ip_probe(&peer->sin, &peer->probe_fd);
	if (!peer->published)
		return 0;
	if (peer->stale)
		rc = peer_resolve(ep, peer);
	else if ((rc = ofi_address_lookup(&ep->net->addr, &peer->sin, &peer->probe_fd, &address)) ==
		 0)
		rc = peer_is_at(peer, &address) ? 0
						: -DER_UNREACH; /* another process has the port */
	return rc == -DER_AGAIN || rc == -DER_UNREACH ? rc : 0;
}

/* --- breaking connections --------------------------------------------------------------------- */

static uint32_t
tcp_silent_ms(int fd)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);

	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
		return 0;
	return info.tcpi_last_data_recv;
}

static bool
is_epoll(int fd)
{
	char path[32];
	char target[64];
	ssize_t n;

	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	n = readlink(path, target, sizeof(target) - 1);
	if (n < 0)
		return false;
	target[n] = 0;
	return strstr(target, "[eventpoll]") != NULL;
}

/* Call fn for each descriptor that an epoll set watches, through the sets inside it. */
static void
ep_fds(const struct ofi_ep *ep, int set, void (*fn)(const struct ofi_ep *ep, int fd, void *arg),
       void *arg)
{
	char path[64];
	char line[256];
	FILE *f;
	int fd;

	snprintf(path, sizeof(path), "/proc/self/fdinfo/%d", set);
	f = fopen(path, "re");
	if (f == NULL)
		return;
	while (fgets(line, sizeof(line), f) != NULL) {
		if (sscanf(line, "tfd: %d", &fd) != 1)
			continue;
		if (is_epoll(fd))
			ep_fds(ep, fd, fn, arg);
		else
			fn(ep, fd, arg);
	}
	fclose(f);
}

/*
 * Which sockets lead to the peer? One that we connected has the peer's address as its other end.
 * One that the peer connected comes from an arbitrary port of its host, and the library does not
 * tell whose it is: of those from its host, the ones over which nothing has come for a second are
 * taken. If an innocent one is among them, its two ends just connect again.
 */
struct shut {
	union ip_addr peer;
	uint32_t nr; /* shut down */
};

static void
shut_one(const struct ofi_ep *ep, int fd, void *arg)
{
	union ip_addr here = {.v6 = {0}}, there = {.v6 = {0}};
	socklen_t len = sizeof(here);
	struct shut *s = arg;

	if (getsockname(fd, &here.sa, &len) != 0)
		return;
	len = sizeof(there);
	if (getpeername(fd, &there.sa, &len) != 0)
		return;
	if (ip_same(&there, &s->peer)) {
		s->nr++;
		shutdown(fd, SHUT_RDWR);
		return;
	}
	if (!ip_same(&here, &ep->sin) || !ip_same_host(&there, &s->peer))
		return;
	if (tcp_silent_ms(fd) >= OFI_SILENT_MS) {
		s->nr++;
		shutdown(fd, SHUT_RDWR);
	}
}

static int
ofi_peer_reset(struct fab_ep *base, struct fab_peer *peer)
{
	struct ofi_ep *ep = ofi_ep(base);
	struct shut s = {.nr = 0};
	uint32_t turn;

	ofi_peer_renew(base, peer);
	if (!ep->net->sockets)
		return -DER_NOSYS;
	memcpy(&s.peer, peer->address.bytes, sizeof(s.peer));
	ep_fds(ep, ep->src.fd, shut_one, &s);
	if (s.nr == 0)
		return 0;
	/* Read what had arrived, up to the end of the stream: then the library lets go of it. */
	for (turn = 0; turn < OFI_SHUT_TURNS; turn++) {
		struct pollfd pfd = {.fd = ep->src.fd, .events = POLLIN};

		if (cq_drain(ep) == 0 && poll(&pfd, 1, 0) == 0)
			break;
	}
	return 0;
}

/* --- opening an endpoint ---------------------------------------------------------------------- */

/* The provider's epoll set among what the completion queue waits on, -1 if it is not there. */
static int
cq_epoll_fd(struct ofi_ep *ep)
{
	struct pollfd fds[16];
	struct fi_wait_pollfd wait = {.nfds = 16, .fd = fds};
	uint64_t i;

	if (fi_control(&ep->cq->fid, FI_GETWAIT, &wait) != 0)
		return -1;
	for (i = 0; i < wait.nfds && i < 16; i++)
		if (is_epoll(fds[i].fd))
			return fds[i].fd;
	return -1;
}

/* The descriptor to sleep on, see the top. */
static int
ep_wait_fd(struct ofi_ep *ep)
{
	struct fi_cq_msg_entry entry;
	int turn, rc;

	ep->src.fd = -1;
	if (!ep->net->sleep_trick) {
		rc = fi_control(&ep->cq->fid, FI_GETWAIT, &ep->src.fd);
		return rc != 0 ? ofi_failed(ep->net, "FI_GETWAIT", rc) : 0;
	}
	/* Descriptors are added to the set inside a wait; one that finds its time over before it
	 * began does not wait. */
	for (turn = 0; turn < OFI_WAIT_TURNS && ep->src.fd < 0; turn++) {
		(void)fi_cq_sread(ep->cq, &entry, 1, NULL, 1);
		ep->src.fd = cq_epoll_fd(ep);
	}
	if (ep->src.fd >= 0)
		return 0;
	log_err("provider %s gives no descriptor to wait on", ep->net->net.provider);
	return -DER_NOSYS;
}

static void
listener_tune(const struct ofi_ep *ep, int fd, void *arg)
{
	struct timeval tv = {.tv_usec = 1000};
	socklen_t len = sizeof(int);
	int val = 0;

	if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &val, &len) != 0 || val == 0)
		return;
	/* Inherited by what it accepts. */
	(void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
	tcp_sock_keep_alive(fd);
	(void)fcntl(fd, F_SETFD, FD_CLOEXEC);
}

static int
ep_objects(struct ofi_ep *ep)
{
	struct fi_cq_attr cq_attr = {.size = OFI_CQ_SIZE, .format = FI_CQ_FORMAT_MSG};
	struct fi_av_attr av_attr = {.type = FI_AV_TABLE};
	struct ofi_net *net = ep->net;
	int rc;

	cq_attr.wait_obj = net->sleep_trick ? FI_WAIT_POLLFD : FI_WAIT_FD;
	rc = fi_domain(net->fabric, ep->info, &ep->domain, NULL);
	if (rc != 0)
		return ofi_failed(net, "fi_domain", rc);
	if (net->cxi) {
		cq_attr.size = 0; /* FI_CXI_DEFAULT_CQ_SIZE */
		rc = ofi_cxi_domain_set(net, ep->domain);
		if (rc != 0)
			return rc;
	}
	rc = fi_cq_open(ep->domain, &cq_attr, &ep->cq, NULL);
	if (rc != 0)
		return ofi_failed(net, "fi_cq_open", rc);
	rc = fi_av_open(ep->domain, &av_attr, &ep->av, NULL);
	if (rc != 0)
		return ofi_failed(net, "fi_av_open", rc);
	rc = ofi_cxi_range_insert(net, ep->av, &ep->vni_handles);
	if (rc != 0)
		return rc;
	rc = fi_endpoint(ep->domain, ep->info, &ep->ep, NULL);
	if (rc != 0)
		return ofi_failed(net, "fi_endpoint", rc);
	rc = fi_ep_bind(ep->ep, &ep->av->fid, 0);
	if (rc == 0)
		rc = fi_ep_bind(ep->ep, &ep->cq->fid, FI_TRANSMIT | FI_RECV);
	if (rc == 0)
		rc = fi_enable(ep->ep);
	return rc != 0 ? ofi_failed(net, "fi_enable", rc) : 0;
}

static int
ep_name(struct ofi_ep *ep, uint16_t port)
{
	struct ofi_address address = {.len = sizeof(address.bytes)};
	const char *provider = ep->net->net.provider;
	union ip_addr at = ep->net->addr;
	int rc = fi_getname(&ep->ep->fid, address.bytes, &address.len);

	if (rc != 0)
		return ofi_failed(ep->net, "fi_getname", rc);
	if (ep->net->cxi)
		ofi_cxi_address_complete(ep->net, &address);
	memcpy(&ep->sin, address.bytes, sizeof(ep->sin));
	if (ep->net->ip)
		return ip_uri(provider, &ep->sin, ep->base.uri, sizeof(ep->base.uri));
	if (port == 0)
		return ofi_address_uri(provider, &address, ep->base.uri, sizeof(ep->base.uri));
	ip_set_port(&at, port);
	rc = ofi_publisher_open(&ep->publisher, ep->base.xs, &at, &address);
	return rc != 0 ? rc : ip_uri(provider, &at, ep->base.uri, sizeof(ep->base.uri));
}

static int
ep_receive(struct ofi_ep *ep)
{
	size_t size = (size_t)ep->rx_nr * FAB_MSG_MAX;
	uint32_t i;
	int rc;

	ep->rx_mem = mem_alloc(size);
	ep->rx = mem_calloc(ep->rx_nr, sizeof(*ep->rx));
	if (ep->rx_mem == NULL || ep->rx == NULL)
		return -DER_NOMEM;
	rc = mr_register_local(ep, ep->rx_mem, size, &ep->rx_mr);
	if (rc != 0)
		return rc;
	for (i = 0; i < ep->rx_nr; i++) {
		ep->rx[i].op.kind = OFI_RX;
		ep->rx[i].buf = ep->rx_mem + (size_t)i * FAB_MSG_MAX;
		list_init(&ep->rx[i].link);
		rx_post(ep, &ep->rx[i]);
	}
	return 0;
}

static void
fid_close(void *fid)
{
	if (fid != NULL)
		fi_close(fid);
}

static void
tx_list_free(struct list *pool)
{
	struct fab_tx *tx;

	while ((tx = list_pop_front(pool, struct fab_tx, link)) != NULL)
		tx_destroy(tx);
}

static void
socket_end(const struct ofi_ep *ep, int fd, void *arg)
{
	union ip_addr here = {.v6 = {0}};
	socklen_t len = sizeof(here);

	if (getsockname(fd, &here.sa, &len) == 0 && here.sa.sa_family == ep->sin.sa.sa_family)
		shutdown(fd, SHUT_RDWR);
}

static void
ofi_ep_close(struct fab_ep *base)
{
	struct ofi_ep *ep = ofi_ep(base);

	if (ep->src_added)
		xs_source_del(base->xs, &ep->src);
	ofi_publisher_close(&ep->publisher);
	/* In the child of a fork the library's descriptors are the parent's: leave them alone. */
	if (ep->fork_gen != fork_gen())
		return;
	if (ep->src_added && ep->net->sockets)
		ep_fds(ep, ep->src.fd, socket_end, NULL);
	fid_close(ep->ep);
	tx_list_free(&ep->tx_small);
	tx_list_free(&ep->tx_large);
	mr_unregister(ep->rx_mr);
	fid_close(ep->cq);
	fid_close(ep->av);
	fid_close(ep->domain);
	if (ep->info != NULL)
		ep->net->lib.freeinfo(ep->info);
	free(ep->vni_handles);
	free(ep->rx_mem);
	free(ep->rx);
	free(ep);
}

static const struct fab_ops ofi_ops = {
    .ep_close = ofi_ep_close,
    .peer_open = ofi_peer_open,
    .peer_close = ofi_peer_close,
    .peer_probe = ofi_peer_probe,
    .peer_reset = ofi_peer_reset,
    .peer_renew = ofi_peer_renew,
    .tx_alloc = ofi_tx_alloc,
    .tx_free = ofi_tx_free,
    .send = ofi_send,
    .rx_hold = ofi_rx_hold,
    .rx_put = ofi_rx_put,
    .mr_open = ofi_mr_open,
    .mr_close = ofi_mr_close,
    .rma = ofi_rma,
};

static int
ep_setup(struct ofi_ep *ep, uint16_t port)
{
	int rc;

	ep->info = ep->net->lib.dupinfo(ep->net->info);
	if (ep->info == NULL)
		return -DER_NOMEM;
	if (ep->net->ip)
		ip_set_port(ep->info->src_addr, port);
	ep->mr_mode = (uint64_t)ep->info->domain_attr->mr_mode;
	memory_keys_init(&ep->memory_keys, xs_env(ep->base.xs));
	rc = ep_objects(ep);
	if (rc == 0)
		rc = ep_name(ep, port);
	/* In this order: nothing can complete while ep_wait_fd() looks away. */
	if (rc == 0)
		rc = ep_wait_fd(ep);
	if (rc == 0)
		rc = ep_receive(ep);
	if (rc != 0)
		return rc;
	if (ep->net->sockets)
		ep_fds(ep, ep->src.fd, listener_tune, NULL);
	rc = xs_source_add(ep->base.xs, &ep->src);
	ep->src_added = rc == 0;
	return rc;
}

static uint32_t
rma_iov_max(const struct fi_info *info)
{
	size_t max = info->tx_attr->iov_limit;

	return max == 0 ? 1 : max < FAB_RMA_IOV_MAX ? (uint32_t)max : FAB_RMA_IOV_MAX;
}

int
ofi_ep_open(struct net *net, const struct fab_ep_conf *conf, struct fab_ep **ret_ep)
{
	struct ofi_ep *ep = mem_new(struct ofi_ep);
	int rc;

	if (ep == NULL)
		return -DER_NOMEM;
	ep->base.ops = &ofi_ops;
	ep->base.xs = conf->xs;
	ep->base.events = conf->events;
	ep->base.arg = conf->arg;
	ep->net = container_of(net, struct ofi_net, net);
	ep->base.rma_iov_max = rma_iov_max(ep->net->info);
	ep->base.pins = ep->net->pins;
	ep->rx_nr = OFI_RX_NR;
	if (ep->net->cxi)
		ep->rx_nr = MAX(ep->rx_nr, ofi_cxi_rx_nr(ep->net->info, !conf->bounded));
	ep->fork_gen = fork_gen();
	list_init(&ep->tx_small);
	list_init(&ep->tx_large);
	list_init(&ep->rx_unposted);
	ep->src.poll = ofi_poll;
	ep->src.prepare_sleep = ofi_prepare_sleep;
	ep->src.arg = ep;
	rc = ep_setup(ep, conf->port);
	if (rc != 0) {
		ofi_ep_close(&ep->base);
		return rc;
	}
	*ret_ep = &ep->base;
	return 0;
}
