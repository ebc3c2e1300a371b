/*
 * Wraps a dev_dir whose calls block. The wrapper runs each call on an I/O thread
 * (runtime/io_thread.h), so the event loop goes on meanwhile.
 */
#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "runtime/io_thread.h"
#include "store/dev/dev_internal.h"

struct threaded_dir {
	struct dev_dir dir;
	struct dev_dir *lower;
};

struct call {
	enum { CREATE, OPEN, UNLINK, RENAME, RESIZE, LIST, SPACE, VERIFY, CLOSE } op;
	struct dev_dir *dir;
	struct xs *xs;
	const char *name, *to;
	uint64_t size;
	bool zeroed, read_only;
	dev_lost_fn *lost;
	void *arg;
	struct dev **ret_dev;
	uint64_t *ret_free, *ret_total;
};

static int
call_run(void *arg)
{
	const struct call *c = arg;
	const struct dev_dir_ops *ops = c->dir->ops;

	switch (c->op) {
	case CREATE:
		return ops->create(c->dir, c->xs, c->name, c->size, c->zeroed, c->ret_dev);
	case OPEN:
		return ops->open(c->dir, c->xs, c->name, c->read_only, c->ret_dev);
	case UNLINK:
		return ops->unlink(c->dir, c->name);
	case RENAME:
		return ops->rename(c->dir, c->name, c->to);
	case RESIZE:
		return ops->resize(c->dir, c->name, c->size);
	case LIST:
		return ops->list(c->dir, dev_names_add, c->arg);
	case SPACE:
		return ops->space(c->dir, c->ret_free, c->ret_total);
	case VERIFY:
		return ops->verify(c->dir, c->lost, c->arg);
	case CLOSE:
		ops->close(c->dir);
	}
	return 0;
}

static int co_fn
call(struct dev_dir *dir, struct call c)
{
	c.dir = container_of(dir, struct threaded_dir, dir)->lower;
	return io_thread_call(call_run, &c);
}

static int co_fn
dir_create(struct dev_dir *dir, struct xs *xs, const char *name, uint64_t size, bool zeroed,
	   struct dev **ret_dev)
{
	return call(dir, (struct call){CREATE, .xs = xs, .name = name, .size = size,
				       .zeroed = zeroed, .ret_dev = ret_dev});
}

static int co_fn
dir_open(struct dev_dir *dir, struct xs *xs, const char *name, bool read_only, struct dev **ret_dev)
{
	return call(dir, (struct call){OPEN, .xs = xs, .name = name, .read_only = read_only,
				       .ret_dev = ret_dev});
}

static int co_fn
dir_unlink(struct dev_dir *dir, const char *name)
{
	return call(dir, (struct call){UNLINK, .name = name});
}

static int co_fn
dir_rename(struct dev_dir *dir, const char *from, const char *to)
{
	return call(dir, (struct call){RENAME, .name = from, .to = to});
}

static int co_fn
dir_resize(struct dev_dir *dir, const char *name, uint64_t size)
{
	return call(dir, (struct call){RESIZE, .name = name, .size = size});
}

static int co_fn
dir_list(struct dev_dir *dir, int (*fn)(const char *name, uint64_t size, void *arg), void *arg)
{
	struct dev_names n = {0};
	int rc = call(dir, (struct call){LIST, .arg = &n});

	for (size_t i = 0; rc == 0 && i < n.nr; i++)
		rc = fn(n.names[i].text, n.names[i].size, arg);
	free(n.names);
	return rc;
}

static int co_fn
dir_space(struct dev_dir *dir, uint64_t *ret_free, uint64_t *ret_total)
{
	return call(dir, (struct call){SPACE, .ret_free = ret_free, .ret_total = ret_total});
}

static int co_fn
dir_verify(struct dev_dir *dir, dev_lost_fn *lost, void *arg)
{
	return call(dir, (struct call){VERIFY, .lost = lost, .arg = arg});
}

static void co_fn
dir_close(struct dev_dir *dir)
{
	(void)call(dir, (struct call){CLOSE});
	free(container_of(dir, struct threaded_dir, dir));
}

int
dev_dir_threaded(struct dev_dir *lower, struct dev_dir **ret_dir)
{
	static const struct dev_dir_ops ops = {
	    .create = dir_create,
	    .open = dir_open,
	    .unlink = dir_unlink,
	    .rename = dir_rename,
	    .resize = dir_resize,
	    .list = dir_list,
	    .space = dir_space,
	    .verify = dir_verify,
	    .close = dir_close,
	};
	struct threaded_dir *d = mem_new(struct threaded_dir);

	if (d == NULL) {
		dev_dir_close(lower);
		return -DER_NOMEM;
	}
	*d = (struct threaded_dir){.dir.ops = &ops, .lower = lower};
	*ret_dir = &d->dir;
	return 0;
}
