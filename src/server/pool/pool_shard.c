/*
 * The table of pool shards of one target.
 *
 * A shard is in the table from the moment its opening or creation begins, so that requests that
 * come early can be told to try again instead of being refused. Operations count themselves in and
 * out (user_nr); closing marks the shard, waits for the count to reach zero and only then closes
 * VOS. The memory of a shard lives as long as somebody has a reference, so a stale pointer in a
 * cache finds the state CLOSING, never freed memory.
 */
#define LOG_FACILITY "pool"

#include "server/pool/pool_internal.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "runtime/xs.h"

enum { SHARD_NAME_LEN = 36 + 1 + 10 + 1 };

static uint64_t
uuid_hash(const uuid_t uuid)
{
	uint64_t h;

	memcpy(&h, uuid, sizeof(h));
	return h;
}

static void
shard_name(const struct pool_tab *tab, const uuid_t uuid, char name[SHARD_NAME_LEN])
{
	char text[37];

	uuid_unparse_lower(uuid, text);
	snprintf(name, SHARD_NAME_LEN, "%s.%u", text, tab->target_idx);
}

void
pool_tab_init(struct pool_tab *tab, struct xs *xs, struct dev_dir *dir, uint32_t target_idx)
{
	tab->xs = xs;
	tab->dir = dir;
	tab->target_idx = target_idx;
	htable_init(&tab->shards);
	tab->placed = NULL;
	pool_room_init(tab);
	budget_init(&tab->budget, 0);
}

void
pool_tab_fini(struct pool_tab *tab)
{
	assert(htable_nr(&tab->shards) == 0);
	xs_timer_cancel(&tab->room.timer);
	htable_fini(&tab->shards);
	free(tab->placed);
}

struct pool_shard *
pool_shard_find(struct pool_tab *tab, const uuid_t uuid)
{
	return HTABLE_FIND(shard, struct pool_shard, node, &tab->shards, uuid_hash(uuid),
			   uuid_compare(shard->uuid, uuid) == 0);
}

void
pool_shard_ref(struct pool_shard *shard)
{
	shard->refs++;
}

void
resync_pos_free(struct resync_pos *pos)
{
	free(pos->sources);
	free(pos->conts.v);
	pos->sources = NULL;
	pos->source_nr = 0;
	pos->conts = (struct catch_conts){0};
}

void
pool_shard_put(struct pool_shard *shard)
{
	if (shard == NULL || --shard->refs > 0)
		return;
	assert(shard->user_nr == 0 && shard->vos == NULL);
	pool_map_put(shard->map);
	pool_owners_fini(&shard->owners);
	resync_pos_free(&shard->resync);
	free(shard->sleep.conts);
	free(shard->shortage);
	free(shard);
}

static int
shard_add(struct pool_tab *tab, const uuid_t uuid, struct pool_shard **ret_shard)
{
	struct pool_shard *shard;

	if (pool_shard_find(tab, uuid) != NULL)
		return -DER_EXIST;
	shard = mem_new(struct pool_shard);
	if (shard == NULL)
		return -DER_NOMEM;
	shard->tab = tab;
	uuid_copy(shard->uuid, uuid);
	shard->state = POOL_SHARD_OPENING;
	shard->settings.reclaim = DAOS_RECLAIM_LAZY;
	shard->refs = 1;
	co_waitq_init(&shard->idle);
	co_waitq_init(&shard->changed);
	htable_insert(&tab->shards, &shard->node, uuid_hash(uuid));
	*ret_shard = shard;
	return 0;
}

static void
shard_remove(struct pool_shard *shard)
{
	htable_remove(&shard->tab->shards, &shard->node);
	pool_shard_put(shard);
}

/* Without checkpoints the log would fill up and the pool end, so `disabled` means none before a
 * writer has to wait for one. */
static void
checkpoint_apply(struct vos_pool *vos, const struct pool_settings *s)
{
	switch (s->checkpoint) {
	case DAOS_CHECKPOINT_TIMED:
		vos_pool_set_ckpt(vos, s->checkpoint_freq * 1000, s->checkpoint_thresh);
		break;
	case DAOS_CHECKPOINT_LAZY:
		vos_pool_set_ckpt(vos, VOS_CKPT_NEVER, s->checkpoint_thresh);
		break;
	default:
		vos_pool_set_ckpt(vos, VOS_CKPT_NEVER, 100);
	}
}

static void
settings_apply(struct pool_shard *shard)
{
	const struct pool_settings *s = &shard->settings;

	if (s->version == 0 || shard->vos == NULL)
		return;
	vos_pool_set_data_thresh(shard->vos, s->data_thresh != 0 ? s->data_thresh : VOS_THRESH_SCM);
	checkpoint_apply(shard->vos, s);
}

void
pool_tab_set_settings(struct pool_tab *tab, const uuid_t uuid, const struct pool_settings *settings)
{
	struct pool_shard *shard = pool_shard_find(tab, uuid);

	if (shard == NULL || settings->version <= shard->settings.version)
		return;
	if (settings->scrub != shard->settings.scrub ||
	    settings->scrub_freq != shard->settings.scrub_freq)
		shard->scrub.due_ns = 0;
	shard->settings = *settings;
	pool_tab_poll_soon(tab);
	settings_apply(shard);
	co_waitq_wake_all(&shard->changed);
}

static void
csum_found(const struct vos_csum_event *ev, void *arg)
{
	struct pool_shard *shard = arg;

	if (shard->tab->csum_found != NULL)
		shard->tab->csum_found(shard, ev, shard->tab->csum_arg);
}

int co_fn
pool_shard_vos_open(struct pool_shard *shard, const struct pool_shard_conf *conf)
{
	char name[SHARD_NAME_LEN];
	struct vos_pool_conf vc = {
	    .name = name,
	    .scm_bytes = conf->scm_bytes,
	    .nvme_bytes = conf->nvme_bytes,
	    .grow = true,
	    .log_room = shard->tab->log_room,
	    .data_thresh = conf->data_thresh,
	    .cache_bytes = conf->cache_bytes,
	    .budget = &shard->tab->budget,
	    .ts_floor = conf->read_floor,
	    .discard = conf->discard,
	    .stamp = conf->stamp,
	};
	uint32_t attempt = 0;
	int rc;

	shard_name(shard->tab, shard->uuid, name);
	uuid_copy(vc.pool_uuid, shard->uuid);
	rc = pool_room_take(shard);
	if (rc != 0)
		return rc;
	do
		rc = vos_pool_open(shard->tab->dir, shard->tab->xs, &vc, &shard->vos);
	while (pool_room_make(shard, rc, attempt++));
	if (rc != 0) {
		shard->vos = NULL;
		pool_room_give(shard->tab);
		return rc;
	}
	settings_apply(shard); /* they may have come meanwhile */
	vos_pool_on_csum(shard->vos, csum_found, shard);
	return 0;
}

void co_fn
pool_shard_vos_close(struct pool_shard *shard)
{
	struct vos_pool *vos = shard->vos;

	shard->vos = NULL; /* closing it takes a while, in which settings may come */
	if (vos == NULL)
		return;
	vos_pool_close(vos);
	pool_room_give(shard->tab);
}

static void
device_failed(void *arg, int rc)
{
	const struct pool_shard *shard = arg;
	char text[37];

	if (shard->state != POOL_SHARD_OPEN || pool_shard_lost(arg, rc) || rc == -DER_SHUTDOWN)
		return;
	uuid_unparse_lower(shard->uuid, text);
	log_err("pool %s: shard of target %u takes no more changes until the engine is started "
		"again: " ERR_F,
		text, shard->tab->target_idx, ERR_P(rc));
}

void
pool_shard_opened(struct pool_shard *shard)
{
	if (shard->state != POOL_SHARD_ASLEEP) {
		resync_pos_free(&shard->resync);
		shard->resync = (struct resync_pos){0};
		shard->open_rc = 0;
		pool_stamp_note_gap(shard);
	}
	shard->state = POOL_SHARD_OPEN;
	free(shard->sleep.conts);
	shard->sleep = (struct shard_sleep){.used_ns = shard->sleep.used_ns,
					    .since_ns = xs_now_ns(shard->tab->xs)};
	pool_tab_poll_soon(shard->tab);
	shard->doubted = false;
	shard->written_off = false;
	shard->out.reported = shard->out.named = false;
	vos_pool_on_damage(shard->vos, pool_shard_damaged, shard);
	vos_pool_on_failure(shard->vos, device_failed, shard);
	pool_stamp_begin(shard, 0);
}

int co_fn
pool_shard_format(struct pool_tab *tab, const uuid_t uuid, const struct pool_shard_conf *conf)
{
	char name[SHARD_NAME_LEN];
	struct vos_pool_conf vc = {
	    .name = name,
	    .scm_bytes = conf->scm_bytes,
	    .nvme_bytes = conf->nvme_bytes,
	    .data_thresh = conf->data_thresh,
	    .stamp = conf->stamp,
	    .wal_bytes = tab->log_bytes,
	    .log_room = conf->spare_log_room ? VOS_LOG_SPARE : tab->log_room,
	};
	int rc;

	shard_name(tab, uuid, name);
	uuid_copy(vc.pool_uuid, uuid);
	rc = vos_pool_create(tab->dir, tab->xs, &vc);
	if (rc != -DER_EXIST)
		return rc;
	rc = pool_shard_unlink(tab, uuid);
	return rc != 0 ? rc : vos_pool_create(tab->dir, tab->xs, &vc);
}

int co_fn
pool_shard_create(struct pool_tab *tab, const uuid_t uuid, const struct pool_shard_conf *conf)
{
	struct pool_shard *shard;
	uint32_t attempt = 0;
	int rc;

	rc = shard_add(tab, uuid, &shard);
	if (rc != 0)
		return rc;
	shard->conf = *conf;
	shard->conf.spare_log_room = false; /* a replacement of the drive may be smaller */
	shard->is_new = true;
	/* what may be there is left over from a creation that a crash interrupted: nothing ever
	 * referred to it */
	do
		rc = pool_shard_format(tab, uuid, conf);
	while (pool_room_make(shard, rc, attempt++));
	if (rc == 0) {
		rc = pool_shard_vos_open(shard, conf);
		if (rc != 0)
			pool_shard_unlink(tab, uuid);
	}
	if (rc != 0) {
		shard_remove(shard);
		return rc;
	}
	pool_shard_opened(shard);
	return 0;
}

int co_fn
pool_shard_open(struct pool_tab *tab, const uuid_t uuid, const struct pool_shard_conf *conf)
{
	struct pool_shard *shard;
	int rc;

	rc = shard_add(tab, uuid, &shard);
	if (rc != 0)
		return rc;
	shard->conf = *conf;
	rc = pool_shard_vos_open(shard, conf);
	if (rc != 0 && !pool_shard_lost(shard, rc))
		pool_shard_failed(shard, rc);
	if (rc == 0)
		pool_shard_opened(shard);
	return rc;
}

int co_fn
pool_shard_close(struct pool_tab *tab, const uuid_t uuid,
		 void (*before_close)(struct pool_shard *, void *), void *arg)
{
	struct pool_shard *shard = pool_shard_find(tab, uuid);

	if (shard == NULL)
		return -DER_NONEXIST;
	if (shard->state == POOL_SHARD_OPENING || shard->state == POOL_SHARD_CLOSING)
		return -DER_BUSY;
	shard->state = POOL_SHARD_CLOSING;
	co_waitq_wake_all(&shard->changed);
	co_waitq_wake_all(&tab->room.freed);
	while (shard->user_nr > 0 || shard->returning)
		co_waitq_wait(&shard->idle, 0);
	before_close(shard, arg);
	pool_shard_vos_close(shard);
	shard_remove(shard);
	return 0;
}

int co_fn
pool_shard_unlink(struct pool_tab *tab, const uuid_t uuid)
{
	char name[SHARD_NAME_LEN];
	int rc;

	shard_name(tab, uuid, name);
	rc = vos_pool_destroy(tab->dir, tab->xs, name);
	return rc == -DER_NONEXIST ? 0 : rc;
}

int
pool_shard_reenter(struct pool_shard *shard)
{
	switch (shard->state) {
	case POOL_SHARD_OPEN:
		shard->user_nr++;
		return 0;
	case POOL_SHARD_OPENING:
	case POOL_SHARD_ASLEEP:
		return -DER_AGAIN;
	case POOL_SHARD_FAILED:
		/* Never -DER_NONEXIST: a client would take it for a key that does not exist. */
		if (shard->returning || shard->open_rc == -DER_NONEXIST)
			return -DER_IO;
		return shard->open_rc == -DER_SHUTDOWN ? -DER_AGAIN : shard->open_rc;
	case POOL_SHARD_LOST:
		if (shard->open_rc == -DER_CSUM || pool_shard_grows(shard))
			return -DER_AGAIN; /* it is being made anew, or larger */
		return shard->open_rc == -DER_NOMEM ? -DER_NOMEM : -DER_IO;
	case POOL_SHARD_CLOSING:
	default:
		return -DER_NO_HDL;
	}
}

int
pool_shard_try_enter(struct pool_tab *tab, const uuid_t uuid, struct pool_shard **ret_shard)
{
	struct pool_shard *shard = pool_shard_find(tab, uuid);
	int rc;

	if (shard == NULL)
		return -DER_NO_HDL;
	if (shard->state == POOL_SHARD_ASLEEP)
		pool_shard_use(shard);
	rc = pool_shard_reenter(shard);
	if (rc == 0)
		*ret_shard = shard;
	return rc;
}

int co_fn
pool_shard_enter(struct pool_tab *tab, const uuid_t uuid, struct pool_shard **ret_shard)
{
	const struct pool_shard *shard = pool_shard_find(tab, uuid);

	/* A caller that is still inside would wait for itself. */
	if (shard != NULL && shard->state == POOL_SHARD_ASLEEP && shard->user_nr == 0) {
		pool_shard_await(tab, uuid);
		if (!tab->return_ops->may_serve(tab->return_arg))
			return -DER_AGAIN; /* the caller has checked that before the wait */
	}
	return pool_shard_try_enter(tab, uuid, ret_shard);
}

void
pool_shard_leave(struct pool_shard *shard)
{
	assert(shard->user_nr > 0);
	if (--shard->user_nr == 0)
		co_waitq_wake_all(&shard->idle);
}

uint32_t
pool_plain_begin(struct pool_shard *shard)
{
	shard->plain_nr++;
	return shard->map_ver;
}

void
pool_plain_end(struct pool_shard *shard, uint32_t map_ver)
{
	if (map_ver == shard->map_ver)
		shard->plain_nr--;
	else
		shard->plain_old_nr--;
}

void
pool_tab_set_map(struct pool_tab *tab, struct pool_map *map, uint64_t clock)
{
	struct pool_shard *shard;
	uuid_t uuid;

	pool_map_uuid(map, uuid);
	shard = pool_shard_find(tab, uuid);
	if (shard == NULL || (shard->map != NULL && pool_map_version(map) <= shard->map_ver))
		return;
	pool_owners_note(shard, map, xs_now_ns(tab->xs));
	/* Before a restart the target may have led changes by the same version. */
	shard->map_clock = shard->map != NULL ? clock : 0;
	shard->map_ns = shard->map == NULL && shard->is_new ? 0 : xs_now_ns(tab->xs);
	if (shard->map == NULL ||
	    pool_map_move(shard->map)->begin_ver != pool_map_move(map)->begin_ver)
		shard->move = (struct move_stats){0};
	shard->move.counted = false;
	shard->move.work_done = 0;
	shard->move.held_nr = 0;
	shard->plain_old_nr += shard->plain_nr;
	shard->plain_nr = 0;
	pool_map_put(shard->map);
	free(tab->placed);
	tab->placed = NULL;
	shard->map = pool_map_get(map);
	shard->map_ver = pool_map_version(map);
	pool_tab_poll_soon(tab);
	/* Or the other targets of the rank would end its resync for it. */
	if (shard->written_off || shard->out.reported)
		shard->written_off = tab->return_ops->is_down(shard, tab->return_arg);
	if (shard->out.reporting)
		co_waitq_wake_all(&shard->changed);
}

bool
pool_tab_counted_on(struct pool_tab *tab, const uuid_t uuid)
{
	const struct pool_shard *shard = pool_shard_find(tab, uuid);

	return shard != NULL && !shard->written_off;
}

void
pool_tab_walk(struct pool_tab *tab, void (*fn)(struct pool_shard *shard, void *arg), void *arg)
{
	htable_for_each (shard, struct pool_shard, node, &tab->shards)
		if (shard->state != POOL_SHARD_ASLEEP)
			fn(shard, arg);
}

void
pool_tab_walk_all(struct pool_tab *tab, void (*fn)(struct pool_shard *shard, void *arg), void *arg)
{
	htable_for_each (shard, struct pool_shard, node, &tab->shards)
		fn(shard, arg);
}

struct hnode *
pool_tab_first(struct pool_tab *tab)
{
	return htable_step(&tab->shards, &(struct htable_cursor){0}, 0);
}

bool
pool_shard_spare(const struct pool_shard *shard, struct vos_space *space)
{
	bool bulk = space->nvme_total != 0;
	uint64_t *free_bytes = bulk ? &space->nvme_free : &space->scm_free;
	uint64_t kept =
	    (bulk ? space->nvme_total : space->scm_total) / 100 * shard->settings.space_rb;
	bool enough = *free_bytes + space->nvme_freeing >= kept;

	*free_bytes -= *free_bytes < kept ? *free_bytes : kept;
	return enough;
}
