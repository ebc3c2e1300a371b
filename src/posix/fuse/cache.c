/* What the kernel may cache, from dfuse's options and a container's attributes. */
#include <stdcountof.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "posix/fuse/dfuse.h"
#include "base/duration.h"

static const struct {
	const char *name;
	size_t off;
} cache_attrs[] = {
    {"dfuse-attr-time", offsetof(struct dfuse_cache, attr)},
    {"dfuse-dentry-time", offsetof(struct dfuse_cache, dentry)},
    {"dfuse-dentry-dir-time", offsetof(struct dfuse_cache, dentry_dir)},
    {"dfuse-ndentry-time", offsetof(struct dfuse_cache, negative)},
    {"dfuse-data-cache", offsetof(struct dfuse_cache, data)},
};
enum {
	CACHE_ATTR_NR = countof(cache_attrs),
	DATA_SECONDS = 600, /* unless a time is given */
};

/* 1, 0, or -1: not a switch. */
static int
switch_parse(const char *text)
{
	if (strcasecmp(text, "on") == 0 || strcasecmp(text, "true") == 0)
		return 1;
	return strcasecmp(text, "off") == 0 || strcasecmp(text, "false") == 0 ? 0 : -1;
}

/* A time, a switch, or "otoc": from open to close. */
static double
data_parse(const char *text, bool *ret_pages)
{
	int on = switch_parse(text);
	bool otoc = strcasecmp(text, "otoc") == 0;
	double v = otoc ? 0 : on >= 0 ? on * DATA_SECONDS : duration_seconds(text);

	*ret_pages = otoc || v > 0;
	return v;
}

/* One attribute of the container as text; false if it has none. */
static bool
attr_text(daos_handle_t coh, const char *name, char *buf, size_t len)
{
	void *bufs[1] = {buf};
	size_t sizes[1] = {len - 1};

	if (daos_cont_get_attr(coh, 1, &name, bufs, sizes, NULL) != 0 || sizes[0] >= len)
		return false;
	buf[sizes[0]] = '\0';
	return true;
}

/* *ret_value stays as it is if the container has no such attribute. */
static int
choice_read(daos_handle_t coh, const char *name, int (*parse)(const char *text), const char *fault,
	    int *ret_value, char *err, size_t err_len)
{
	char text[64];

	if (!attr_text(coh, name, text, sizeof(text)))
		return 0;
	*ret_value = parse(text);
	if (*ret_value >= 0)
		return 0;
	snprintf(err, err_len, "container attribute %s: '%s' is %s", name, text, fault);
	return EINVAL;
}

int
write_behind_parse(const char *text)
{
	int on = switch_parse(text);

	return strcasecmp(text, "all") == 0 ? WB_ALL : on < 0 ? -1 : on ? WB_ON : WB_OFF;
}

int
write_behind_parse_stored(const char *text)
{
	return strcasecmp(text, "overwrites") == 0 ? WB_ON : write_behind_parse(text);
}

/* A container that sets one of the times sets all: what it does not name is off. */
static int
times_read(daos_handle_t coh, struct dfuse_cache *cache, char *err, size_t err_len)
{
	struct dfuse_cache own = {0};
	int no_direct = -1;
	bool any = false;
	char text[64];

	for (size_t i = 0; i < CACHE_ATTR_NR; i++) {
		bool is_data = cache_attrs[i].off == offsetof(struct dfuse_cache, data);
		double v;

		if (!attr_text(coh, cache_attrs[i].name, text, sizeof(text)))
			continue;
		v = is_data ? data_parse(text, &own.pages) : duration_seconds(text);
		if (v < 0) {
			snprintf(err, err_len,
				 "container attribute %s: '%s' is not a time; set it to one such "
				 "as 30s or 5min with `daos container set-attr`",
				 cache_attrs[i].name, text);
			return EINVAL;
		}
		*(double *)((char *)&own + cache_attrs[i].off) = v;
		any = true;
	}
	if (choice_read(coh, "dfuse-direct-io-disable", switch_parse, "neither on nor off",
			&no_direct, err, err_len) != 0)
		return EINVAL;
	own.pages |= no_direct == 1;
	if (any || no_direct >= 0)
		*cache = own;
	return 0;
}

int
cache_read(const struct dfuse_conf *conf, daos_handle_t coh, struct dfuse_cache *ret_cache,
	   char *err, size_t err_len)
{
	int write_behind = conf->write_behind;
	int rc;

	*ret_cache = (struct dfuse_cache){0};
	if (conf->disable_caching && conf->driver_buffers) {
		snprintf(err, err_len,
			 "--driver-buffers needs the page cache; leave out --disable-caching");
		return EINVAL;
	}
	if (conf->disable_caching)
		return 0;
	*ret_cache = (struct dfuse_cache){.attr = 1,
					  .dentry = 1,
					  .dentry_dir = 5,
					  .coherent = true,
					  .data = DATA_SECONDS,
					  .pages = true};
	if (daos_handle_is_inval(coh))
		return 0;
	rc = times_read(coh, ret_cache, err, err_len);
	ret_cache->pages |= conf->driver_buffers;
	if (rc == 0 && conf->write_behind == WB_AS_CONTAINER)
		rc = choice_read(coh, "dfuse-write-behind", write_behind_parse_stored,
				 "not off, on or all", &write_behind, err, err_len);
	ret_cache->delays_all = write_behind == WB_ALL;
	ret_cache->write_behind = ret_cache->delays_all || write_behind == WB_ON;
	return rc;
}
