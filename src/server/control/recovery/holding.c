/*
 * Reads what an engine's storage holds of the management service, for a recovery (holding.h): the
 * superblock, the replica, the copy of the service's state, and the news since that copy.
 */
#include "server/control/recovery/holding.h"

#include <daos_errno.h>

#include "proto/msg.h"
#include "server/control/storage/storage.h"
#include "server/engine/storage/superblock.h"

enum { READ_TRIES = 3 }; /* a running engine may be in the middle of a write */

struct reading {
	struct arena *arena;
	const char *path;
	struct dev_dir *lower;
	Rec__Holding *h;
};

static int
identity_take(struct reading *r, const struct superblock *sb)
{
	Rec__Holding *h = r->h;
	uuid_t *uuids = arena_alloc(r->arena, (sb->pool_nr + 2) * sizeof(uuid_t));

	h->pools = arena_alloc(r->arena, sb->pool_nr * sizeof(*h->pools));
	h->mark_ranks = arena_alloc(r->arena, SB_MARK_MAX * sizeof(*h->mark_ranks));
	h->marks = arena_alloc(r->arena, SB_MARK_MAX * sizeof(*h->marks));
	if (uuids == NULL || h->pools == NULL || h->mark_ranks == NULL || h->marks == NULL)
		return -DER_NOMEM;
	for (h->n_pools = 0; h->n_pools < sb->pool_nr; h->n_pools++) {
		uuid_copy(uuids[2 + h->n_pools], sb->pools[h->n_pools].uuid);
		h->pools[h->n_pools] = msg_uuid(uuids[2 + h->n_pools]);
	}
	uuid_copy(uuids[0], sb->uuid);
	uuid_copy(uuids[1], sb->system_uuid);
	h->uuid = msg_uuid(uuids[0]);
	h->system_uuid = msg_uuid(uuids[1]);
	h->rank = sb->rank;
	h->features = sb->features;
	h->ceiling = sb->epoch_ceiling;
	h->recorded = sb->recorded;
	h->changed = sb->changed;
	h->n_mark_ranks = h->n_marks = sb_marks_list(sb, h->mark_ranks, h->marks);
	return 0;
}

static bool
is_of(const Rec__Holding *h, const ProtobufCBinaryData *system)
{
	return system->len == sizeof(uuid_t) &&
	       uuid_compare(system->data, h->system_uuid.data) == 0;
}

static void co_fn
service_read(struct reading *r, struct dev_dir *dir)
{
	Rec__Holding *h = r->h;
	Rec__Image *pending;
	int rc = replica_read(r->arena, co_xs(), dir, &h->replica, &h->raft_id);

	h->replica_damaged = rc != 0 && rc != -DER_NONEXIST;
	if (rc != 0 || !is_of(h, &h->replica->system_uuid))
		h->replica = NULL;
	if (sealed_read(r->arena, co_xs(), dir, COPY_FILE, &rec__image__descriptor, &h->copy) !=
		0 ||
	    !is_of(h, &h->copy->system_uuid))
		h->copy = NULL;
	if (sealed_read(r->arena, co_xs(), dir, NEWS_FILE, &rec__news__descriptor, &h->news) != 0 ||
	    !is_of(h, &h->news->system_uuid))
		h->news = NULL;
	h->pending = sealed_read(r->arena, co_xs(), dir, PENDING_FILE, &rec__image__descriptor,
				 &pending) != -DER_NONEXIST;
}

static int co_fn
read_once(void *arg)
{
	struct reading *r = arg;
	struct superblock *sb = NULL;
	struct dev_dir *dir;
	bool is_new = false;
	int rc = dev_dir_overlay(r->lower, &dir);

	if (rc != 0)
		return rc;
	rc = sb_open(dir, co_xs(), &sb, &is_new);
	if (rc == 0 && !is_new && !uuid_is_null(sb->system_uuid)) {
		rc = identity_take(r, sb);
		if (rc == 0)
			service_read(r, dir);
	}
	sb_close(sb);
	dev_dir_close(dir);
	return rc;
}

Rec__Holding *
holding_read(struct arena *a, const struct server_conf *conf, uint32_t engine,
	     char why[CONF_ERR_LEN])
{
	struct reading r = {.arena = a, .path = conf->engines[engine].scm_dir};
	int rc;

	r.h = arena_alloc(a, sizeof(*r.h));
	if (r.h == NULL)
		return NULL;
	rec__holding__init(r.h);
	r.h->engine = engine;
	r.h->rank = MGMT_RANK_NONE;
	rc = dev_dir_open_files_ro(r.path, true, &r.lower);
	if (rc != 0) {
		r.h->status = rc == -DER_NONEXIST ? 0 : rc;
		return r.h;
	}
	if (dev_dir_unlock(&r.lower, conf->engines[engine].keys, why) != 0) {
		r.h->status = -DER_BAD_CERT;
		dev_dir_close(r.lower);
		return r.h;
	}
	for (uint32_t i = 0; i < READ_TRIES && (i == 0 || rc != 0 || r.h->replica_damaged); i++)
		rc = storage_run(read_once, &r);
	r.h->status = rc;
	dev_dir_close(r.lower);
	return r.h;
}
