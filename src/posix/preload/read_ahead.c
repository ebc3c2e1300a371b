/*
 * Read-ahead. On the mount the page cache serves a program that reads a file in small steps;
 * without this, each step would be a request to the servers.
 *
 * A window holds bytes of one open file. It is valid while no process on this node has changed the
 * file, and for as long as dfuse's delegation, or the cache time that the user has set, allows.
 */
#include <string.h>

#include "posix/preload/preload.h"

enum {
	WINDOW_NR = 4,
	WINDOW_BYTES = 512 * 1024,
	FIRST_BYTES = 64 * 1024, /* each further fetch is four times as large */
	SMALL_BYTES = 128 * 1024,
};

struct window {
	_Atomic bool taken;
	_Atomic uint64_t file_id;
	uint32_t version, valid_ms;
	off_t off;
	size_t len, asked; /* len < asked: the file ends there */
	char *buf;
};

static struct window windows[WINDOW_NR];

void
read_ahead_forked(void)
{
	for (int i = 0; i < WINDOW_NR; i++)
		if (atomic_exchange(&windows[i].taken, false))
			windows[i].file_id = 0;
}

/* The file's window, else, if wanted, the next one in turn. NULL if another thread has it. */
static struct window *
window_take(const struct file *f, bool wanted)
{
	static _Atomic uint32_t turn;
	struct window *w = NULL;

	for (int i = 0; i < WINDOW_NR; i++)
		if (windows[i].file_id == f->id)
			w = &windows[i];
	if (w == NULL && wanted)
		w = &windows[turn++ % WINDOW_NR];
	return w != NULL && !atomic_exchange(&w->taken, true) ? w : NULL;
}

static bool
window_valid(const struct window *w, const struct file *f)
{
	return w->file_id == f->id && w->version == f->shared->version &&
	       (f->mount->info.coherent ? il_before(f->shared->read_ms, IL_LEASE_MS)
					: il_before(w->valid_ms, f->mount->info.data_ms));
}

static bool
window_covers(const struct window *w, off_t off, size_t len)
{
	return off >= w->off && (off + (off_t)len <= w->off + (off_t)w->len || w->len < w->asked);
}

static bool
window_fill(struct window *w, struct file *f, off_t off, size_t len)
{
	size_t asked = window_valid(w, f) ? w->asked * 4 : FIRST_BYTES;
	struct iovec iov;

	if (w->buf == NULL)
		w->buf = malloc(WINDOW_BYTES);
	w->file_id = 0;
	if (w->buf == NULL)
		return false;
	if (asked < 2 * len)
		asked = 2 * len;
	w->asked = asked < WINDOW_BYTES ? asked : WINDOW_BYTES;
	w->off = off;
	w->version = f->shared->version;
	w->valid_ms = il_now_ms() + f->mount->info.data_ms;
	iov = (struct iovec){.iov_base = w->buf, .iov_len = w->asked};
	w->len = w->asked;
	if (vector_io(f->obj, &iov, 1, &off, false, &w->len) != 0)
		return false;
	w->file_id = f->id;
	return true;
}

bool
file_may_keep(const struct file *f, int fd, bool ask)
{
	if (!f->mount->info.coherent)
		return f->mount->info.data_ms != 0;
	if (ask && !il_before(f->shared->read_ms, IL_LEASE_MS) &&
	    !il_before(f->shared->refused_ms, IL_REFUSED_MS))
		ioctl(fd, IL_IOC_READ);
	return il_before(f->shared->read_ms, IL_LEASE_MS);
}

bool
read_ahead(struct file *f, int fd, void *buf, size_t len, off_t off, size_t *ret_bytes,
	   bool *ret_failed)
{
	bool sequential = off == f->read_end, served;
	struct window *w;

	if (len > SMALL_BYTES || !file_may_keep(f, fd, sequential))
		return false;
	w = window_take(f, sequential);
	if (w == NULL)
		return false;
	served = window_valid(w, f) && window_covers(w, off, len);
	if (!served && sequential) {
		served = window_fill(w, f, off, len);
		*ret_failed = !served;
	}
	if (served) {
		size_t skip = (size_t)(off - w->off), left = skip < w->len ? w->len - skip : 0;

		*ret_bytes = len < left ? len : left;
		if (*ret_bytes > 0)
			memcpy(buf, w->buf + skip, *ret_bytes);
	}
	w->taken = false;
	return served;
}
