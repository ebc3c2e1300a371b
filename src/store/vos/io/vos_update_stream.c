/*
 * Writes a large update while it is still arriving (vos_stream.h). The update is received in
 * slices. Each goes to the device as soon as it is there, and the checksums are compared while the
 * last ones are being written. No index names the blocks before the update ends, so wrong data or a
 * crash leaves nothing behind.
 */
#include "store/vos/vos_stream.h"

#include <sys/param.h>

#include "base/iov.h"
#include "store/vos/io/vos_update.h"

enum {
	SLICE_BYTES = 1 << 20,
	SLICE_IOV_MAX = SLICE_BYTES / SPACE_BLOCK,
	RECEIVING_MAX = 4, /* the most slices that are being received at once */
};

struct stream {
	struct vos_update *up;
	vos_receive_fn *receive;
	void *arg;
	struct co_sem receiving;
	/* The next slice: */
	const struct update_view *view;
	uint64_t view_off, off;
	int rc; /* the first error */
};

bool
vos_update_streams(const struct vos_update *up)
{
	return !up->cont->pool->mapped && up->buf_bytes == 0 &&
	       up->nvme_bytes >= 2ULL * SLICE_BYTES &&
	       up->nvme_bytes / up->view_nr >= SLICE_BYTES / 2;
}

static int
view_slice(const struct update_view *v, uint64_t off, uint64_t len, struct iovec *ret_iov)
{
	if (v->own == NULL)
		return iov_slice(v->view.iov, (int)v->view.iov_nr, off, len, ret_iov,
				 SLICE_IOV_MAX);
	*ret_iov = (struct iovec){v->own + off, len};
	return 1;
}

static void
error_note(struct stream *s, int rc)
{
	if (s->rc == 0)
		s->rc = rc;
}

static int co_fn
slice_run(void *arg)
{
	struct stream *s = arg;
	const struct update_view *v = s->view;
	uint64_t at = s->view_off, off = s->off, len = MIN(SLICE_BYTES, v->data_bytes - at);
	struct iovec iov[SLICE_IOV_MAX];
	int nr = view_slice(v, at, len, iov);

	s->off += len;
	s->view_off = (at + len) % v->data_bytes;
	s->view += s->view_off == 0;
	if (s->rc == 0)
		error_note(s, s->receive(s->arg, off, iov, nr));
	co_sem_put(&s->receiving);
	if (s->rc != 0)
		return 0;
	nr = view_slice(v, at, roundup(len, SPACE_BLOCK), iov);
	return data_write_direct(s->up->cont->pool->data, v->ext.blk + at / SPACE_BLOCK, iov, nr);
}

int co_fn
vos_update_stream(struct vos_update *up, vos_receive_fn *receive, void *arg)
{
	struct stream s = {.up = up, .receive = receive, .arg = arg, .view = up->views};
	struct co_group slices;
	uint32_t left_nr = 0;

	for (uint32_t i = 0; i < up->view_nr; i++)
		left_nr += howmany(up->views[i].data_bytes, SLICE_BYTES);
	co_sem_init(&s.receiving, RECEIVING_MAX);
	co_group_init(&slices);
	for (; s.rc == 0 && left_nr > 0; left_nr--) {
		co_sem_get(&s.receiving);
		if (co_group_spawn(&slices, slice_run, &s) != 0) {
			error_note(&s, -DER_NOMEM);
			co_sem_put(&s.receiving);
		}
	}
	for (int i = 0; i < RECEIVING_MAX; i++)
		co_sem_get(&s.receiving);
	co_yield(); /* the last write starts at the end of this turn */
	if (s.rc == 0)
		error_note(&s, vos_update_check(up));
	/* If a write has failed, vos_update_end() writes everything again, and reports any
	 * error. */
	up->written = co_group_join(&slices) == 0 && s.rc == 0;
	for (uint32_t i = 0; up->written && i < up->view_nr; i++)
		if (up->views[i].own == NULL)
			data_view_show(&up->views[i].view);
	return s.rc;
}

void co_fn
vos_update_write_ahead(struct vos_update *up)
{
	(void)vos_update_write(up);
}

void
vos_update_evict(struct vos_update *up)
{
	up->evicts = true;
}
