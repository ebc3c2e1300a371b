/*
 * A node has one simulated disk, so that a power failure or a copy takes all of its files. With
 * device roles, the engine gets several views of that disk, each with the files of one device.
 * Every device has its own mirrors, so their names on the disk begin with its number.
 */
#include "storage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/list.h"
#include "server/engine/storage/mirror_file.h"
#include "server/engine/storage/superblock.h"
#include "store/crypt/crypt.h"
#include "store/dev/mem.h"
#include "store/dev/spread.h"

enum { NAME_BYTES = 64 };

struct view {
	struct dev_dir dir;
	struct dev_dir *disk;
	struct dev_roles roles;
	uint32_t device; /* roles.nr: the engine's own directory */
};

static struct view *
view_of(struct dev_dir *dir)
{
	return container_of(dir, struct view, dir);
}

static bool
is_mirror(const char *name)
{
	return strncmp(name, DEV_MIRROR_PREFIX, strlen(DEV_MIRROR_PREFIX)) == 0;
}

static const char *
name_on_disk(const struct view *v, const char *name, char buf[NAME_BYTES])
{
	if (!is_mirror(name))
		return name;
	snprintf(buf, NAME_BYTES, "%u%s", v->device, name);
	return buf;
}
#define ON_DISK(v, name) name_on_disk(v, name, (char[NAME_BYTES]){0})

static bool
shows(const struct view *v, const char *name)
{
	const char *dot = strchr(name, '.');

	if (is_mirror(name))
		return v->device < v->roles.nr;
	return dev_roles_device(&v->roles, dev_role_of(name),
				dot != NULL ? strtoul(dot + 1, NULL, 10) : 0) == v->device;
}

static int co_fn
view_create(struct dev_dir *dir, struct xs *xs, const char *name, uint64_t size, bool zeroed,
	    struct dev **ret_dev)
{
	const struct view *v = view_of(dir);

	SC_CHECK(shows(v, name));
	return v->disk->ops->create(v->disk, xs, ON_DISK(v, name), size, zeroed, ret_dev);
}

static int co_fn
view_open(struct dev_dir *dir, struct xs *xs, const char *name, bool read_only,
	  struct dev **ret_dev)
{
	const struct view *v = view_of(dir);

	return shows(v, name)
		   ? v->disk->ops->open(v->disk, xs, ON_DISK(v, name), read_only, ret_dev)
		   : -DER_NONEXIST;
}

static int co_fn
view_unlink(struct dev_dir *dir, const char *name)
{
	const struct view *v = view_of(dir);

	return shows(v, name) ? v->disk->ops->unlink(v->disk, ON_DISK(v, name)) : -DER_NONEXIST;
}

static int co_fn
view_rename(struct dev_dir *dir, const char *from, const char *to)
{
	const struct view *v = view_of(dir);

	SC_CHECK(shows(v, from) && shows(v, to));
	return v->disk->ops->rename(v->disk, ON_DISK(v, from), ON_DISK(v, to));
}

static int co_fn
view_resize(struct dev_dir *dir, const char *name, uint64_t size)
{
	const struct view *v = view_of(dir);

	return shows(v, name) ? dev_dir_resize(v->disk, name, size) : -DER_NONEXIST;
}

struct listing {
	const struct view *view;
	int (*fn)(const char *name, uint64_t size, void *arg);
	void *arg;
};

static int
list_one(const char *name, uint64_t size, void *arg)
{
	const struct listing *l = arg;

	if (is_mirror(name + 1))
		return name[0] - '0' == (int)l->view->device ? l->fn(name + 1, size, l->arg) : 0;
	return shows(l->view, name) ? l->fn(name, size, l->arg) : 0;
}

static int co_fn
view_list(struct dev_dir *dir, int (*fn)(const char *name, uint64_t size, void *arg), void *arg)
{
	const struct view *v = view_of(dir);

	return v->disk->ops->list(v->disk, list_one, &(struct listing){v, fn, arg});
}

static int co_fn
view_space(struct dev_dir *dir, uint64_t *ret_free, uint64_t *ret_total)
{
	return view_of(dir)->disk->ops->space(view_of(dir)->disk, ret_free, ret_total);
}

static void co_fn
view_close(struct dev_dir *dir)
{
	free(view_of(dir));
}

static struct dev_dir *
view_make(const struct sc_node *node, uint32_t device)
{
	static const struct dev_dir_ops ops = {.create = view_create,
					       .open = view_open,
					       .unlink = view_unlink,
					       .rename = view_rename,
					       .resize = view_resize,
					       .list = view_list,
					       .space = view_space,
					       .close = view_close};
	struct view *v = malloc(sizeof(*v));

	SC_CHECK(v != NULL);
	*v = (struct view){{&ops}, node->dir, *dev_spread_roles(node->devices), device};
	return &v->dir;
}

/* --- mirrors --- */

static const char *const mirrored[MIRROR_KIND_NR][4] = {
    [MIRROR_ENGINE] = {KEYRING_FILE, SB_DEV_NAME},
    [MIRROR_SERVICE] = {STAMPS_FILE, NEWS_FILE, COPY_FILE},
};

static int
directory_gather(struct arena *a, int kind, Rec__Mirror *msg, void *arg)
{
	const struct sc_node *node = arg;
	int rc = mem_disk_stopped(node->disk) ? -DER_IO : 0;

	for (const char *const *name = mirrored[kind]; rc == 0 && *name != NULL; name++) {
		uint64_t len;
		uint8_t *kept, *bytes = mirror_piece(msg, *name) == NULL
					    ? mem_disk_peek(node->disk, *name, &len)
					    : NULL;

		if (bytes == NULL)
			continue;
		kept = arena_dup(a, bytes, len);
		free(bytes);
		rc = kept != NULL ? mirror_add(a, *name, kept, len, msg) : -DER_NOMEM;
	}
	return rc;
}

static int
name_take(const char *name, uint64_t size, void *buf)
{
	snprintf(buf, NAME_BYTES, "%s", name);
	return 1;
}

static void co_fn
file_restore(const struct sc_node *node, const Rec__Mirror *msg, const char *name)
{
	const Rec__MirrorPiece *first = mirror_piece(msg, name);
	struct dev_dir *dir = node->own_dir;
	struct dev *dev;
	uint8_t *buf;

	if (first == NULL)
		return;
	buf = dev_buf_alloc(first->file_bytes);
	SC_CHECK(buf != NULL);
	SC_RC(mirror_join(msg, name, memset(buf, 0, first->file_bytes), first->file_bytes));
	SC_RC(dir->ops->create(dir, co_xs(), name, first->file_bytes, false, &dev));
	SC_RC(dev_write(dev, 0, buf, first->file_bytes, DEV_WRITE_SYNC));
	dev_close(dev);
	free(buf);
}

static int co_fn
directory_restore(struct sc *sc, void *arg)
{
	const struct sc_node *node = arg;
	Rec__Mirror *newest[MIRROR_KIND_NR] = {NULL}, *msg;
	struct arena arena = {0};
	char name[NAME_BYTES];

	for (uint32_t i = 0; i < strlen(sc->conf.roles); i++) {
		struct dev_dir *drive = view_make(node, i);

		for (enum mirror_kind kind = 0; kind < MIRROR_KIND_NR; kind++)
			if (mirror_read(&arena, drive, kind, &msg, &(uint32_t){0}) == 0 &&
			    (newest[kind] == NULL || msg->seq > newest[kind]->seq))
				newest[kind] = msg;
		dev_dir_close(drive);
	}
	SC_CHECK(newest[MIRROR_ENGINE] != NULL);
	while (view_list(node->own_dir, name_take, name) != 0)
		SC_RC(view_unlink(node->own_dir, name));
	for (enum mirror_kind kind = 0; kind < MIRROR_KIND_NR; kind++)
		for (uint32_t i = 0; newest[kind] != NULL && mirrored[kind][i] != NULL; i++)
			file_restore(node, newest[kind], mirrored[kind][i]);
	arena_fini(&arena);
	return 0;
}

void
storage_restore(struct sc_node *node)
{
	storage_open(node, &(struct engine_conf){.target_nr = sc_target_nr(node->sc, node->idx)});
	SC_RC(sc_admin(node->sc, directory_restore, node));
	storage_close(node);
	node->restored = true;
}

/* --- opening --- */

static const struct master_keys master_keys = {.keys = {{.bytes = "for the simulator", .id = 1}},
					       .nr = 1};

void
storage_open(struct sc_node *node, struct engine_conf *conf)
{
	static const char *const paths[] = {"drive0", "drive1", "drive2"};
	const char *roles = node->sc->conf.roles;

	SC_RC(mem_disk_open(node->disk, &node->dir));
	conf->dir = node->dir;
	conf->master_keys = node->sc->conf.encrypted ? &master_keys : NULL;
	if (roles == NULL)
		return;
	conf->device_nr = strlen(roles);
	conf->device_paths = paths;
	SC_CHECK(conf->device_nr <= sizeof(paths) / sizeof(paths[0]));
	SC_RC(dev_spread_create(conf->device_nr, conf->target_nr, &node->devices));
	dev_spread_set_roles(node->devices, roles);
	for (uint32_t i = 0; i < conf->device_nr; i++)
		dev_spread_attach(node->devices, i, view_make(node, i));
	conf->bulk_dir = node->devices;
	conf->dir_path = node->sc->conf.mirrors ? "directory" : NULL;
	conf->mirror_gather = directory_gather;
	conf->restored = node->restored;
	conf->dir = node->own_dir = view_make(node, conf->device_nr);
}

void
storage_close(struct sc_node *node)
{
	dev_dir_close(node->devices);
	dev_dir_close(node->own_dir);
	dev_dir_close(node->dir);
	node->dir = node->own_dir = node->devices = NULL;
}

void co_fn
stored_open(struct sc_node *node, struct stored *ret_stored)
{
	char err[CRYPT_ERR_LEN];
	struct stored s = {0};

	SC_RC(mem_disk_open(node->disk, &s.disk));
	SC_RC(dev_dir_overlay(s.disk, &s.overlay));
	s.dir = s.overlay;
	if (node->sc->conf.encrypted) {
		SC_RC(keyring_create(&master_keys, &s.ring));
		SC_RC(keyring_open(s.ring, node->sc->admin_xs, s.overlay, err));
		SC_RC(dev_dir_crypt(s.overlay, s.ring, &s.dir));
	}
	*ret_stored = s;
}

void co_fn
stored_close(struct stored *stored)
{
	if (stored->ring != NULL)
		dev_dir_close(stored->dir);
	keyring_destroy(stored->ring);
	dev_dir_close(stored->overlay);
	dev_dir_close(stored->disk);
}
