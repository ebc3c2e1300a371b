/*
 * A node has one simulated disk, so that a power failure or a copy takes all of its files. With
 * device roles, the engine gets several views of that disk, each with the files of one device.
 */
#include "storage.h"

#include <stdlib.h>
#include <string.h>

#include "base/list.h"
#include "store/crypt/crypt.h"
#include "store/dev/spread.h"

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
shows(const struct view *v, const char *name)
{
	const char *dot = strchr(name, '.');

	return dev_roles_device(&v->roles, dev_role_of(name),
				dot != NULL ? strtoul(dot + 1, NULL, 10) : 0) == v->device;
}

static int co_fn
view_create(struct dev_dir *dir, struct xs *xs, const char *name, uint64_t size, bool zeroed,
	    struct dev **ret_dev)
{
	const struct view *v = view_of(dir);

	SC_CHECK(shows(v, name));
	return v->disk->ops->create(v->disk, xs, name, size, zeroed, ret_dev);
}

static int co_fn
view_open(struct dev_dir *dir, struct xs *xs, const char *name, bool read_only,
	  struct dev **ret_dev)
{
	const struct view *v = view_of(dir);

	return shows(v, name) ? v->disk->ops->open(v->disk, xs, name, read_only, ret_dev)
			      : -DER_NONEXIST;
}

static int co_fn
view_unlink(struct dev_dir *dir, const char *name)
{
	const struct view *v = view_of(dir);

	return shows(v, name) ? v->disk->ops->unlink(v->disk, name) : -DER_NONEXIST;
}

static int co_fn
view_rename(struct dev_dir *dir, const char *from, const char *to)
{
	const struct view *v = view_of(dir);

	SC_CHECK(shows(v, from) && shows(v, to));
	return v->disk->ops->rename(v->disk, from, to);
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
