/*
 * Keeps the engine's copy of the management service's state, from which the service can be
 * recovered (server/mgmt/recovery/README.md). The leader says when a newer one is due. Pool maps
 * and lists of snapshots take effect before a copy has them, so they are stored at once in a second
 * file, and are called news.
 *
 * Each of the two files has a coroutine, so news never waits for a service that does not hand out
 * its copy. A failure holds up nothing, because the mirrors and the other engines have copies too.
 */
#define LOG_FACILITY "engine"

#include "server/engine/life.h"

#include <stdlib.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "runtime/io_thread.h"
#include "server/engine/storage/mirror.h"
#include "server/mgmt/recovery/image.h"

enum { FETCH_MS = 5000, RETRY_MS = 2000, POLL_MS = 50, STORE_MS = 900, NEWS_NS_PER_BYTE = 60 };

struct news_item {
	struct list link;
	struct hnode node;
	uuid_t pool;
	uuid_t cont; /* null: the item is a pool map */
	uint64_t version;
	struct blob packed;
};

static bool
is_own_system(const struct engine *e, const ProtobufCBinaryData *uuid)
{
	return uuid->len == sizeof(uuid_t) && uuid_compare(uuid->data, e->sb->system_uuid) == 0;
}

static bool
has_lease(struct engine *e)
{
	return xs_now_ns(e->sys) < atomic_load(&e->lease_until_ns);
}

static void
item_free(struct engine_copy *c, struct news_item *item)
{
	htable_remove(&c->news_by_id, &item->node);
	list_del(&item->link);
	blob_fini(&item->packed);
	free(item);
}

static void
news_drop_to(struct engine_copy *c, uint64_t version)
{
	list_for_each_entry_safe (item, struct news_item, link, &c->news)
		if (item->version <= version)
			item_free(c, item);
}

/* --- writing --- */

static int co_fn
news_write(struct engine *e)
{
	Rec__News news = REC__NEWS__INIT;
	struct arena arena = {0};
	struct blob sealed = {0};
	struct list *pos;
	size_t nr = 0;
	int rc = -DER_NOMEM;

	list_for_each (pos, &e->copy.news)
		nr++;
	news.system_uuid = msg_uuid(e->sb->system_uuid);
	news.maps = arena_alloc(&arena, nr * sizeof(*news.maps));
	news.snaps = arena_alloc(&arena, nr * sizeof(*news.snaps));
	if (news.maps != NULL && news.snaps != NULL) {
		list_for_each_entry (item, const struct news_item, link, &e->copy.news) {
			ProtobufCBinaryData *slot = uuid_is_null(item->cont)
							? &news.maps[news.n_maps++]
							: &news.snaps[news.n_snaps++];

			*slot = (ProtobufCBinaryData){.data = item->packed.data,
						      .len = item->packed.len};
			if (item->version > news.sys_version)
				news.sys_version = item->version;
		}
		rc = seal(&news.base, &sealed);
	}
	arena_fini(&arena);
	if (rc == 0)
		rc = engine_mirror_store(e, NEWS_FILE, &sealed);
	if (rc == 0)
		e->copy.news_version = news.sys_version;
	e->copy.news_after_ns = xs_now_ns(e->sys) + sealed.len * NEWS_NS_PER_BYTE;
	blob_fini(&sealed);
	return rc;
}

static int co_fn
page_ask(const Rec__CopyGetReq *req, Rec__CopyGetRep **ret_rep, void *arg)
{
	struct engine *e = arg;

	return ms_call(e->ms, OPC_MS_COPY_GET, &req->base, &rec__copy_get_rep__descriptor,
		       (ProtobufCMessage **)ret_rep, xs_now_ns(e->sys) + FETCH_MS * MS_NS);
}

struct checking {
	const struct blob *sealed;
	uuid_t system;
	Rec__Image head; /* its pointers are not valid */
};

static int
checking_run(void *arg)
{
	struct checking *c = arg;
	struct arena arena = {0};
	Rec__Image *image;
	int rc = unseal(&arena, c->sealed->data, c->sealed->len, &rec__image__descriptor, &image);

	if (rc == 0)
		c->head = *image;
	if (rc == 0 && (image->system_uuid.len != sizeof(uuid_t) ||
			uuid_compare(image->system_uuid.data, c->system) != 0))
		rc = -DER_STALE;
	arena_fini(&arena);
	return rc;
}

static int co_fn
copy_renew(struct engine *e)
{
	struct engine_copy *c = &e->copy;
	struct blob sealed = {0};
	struct checking check = {.sealed = &sealed};
	const Rec__Image *image = &check.head;
	int rc = image_fetch(false, page_ask, e, &sealed);

	uuid_copy(check.system, e->sb->system_uuid);
	if (rc == 0)
		rc = io_thread_call(checking_run, &check);
	if (rc == 0 && generation_of(image->sys_version) < generation_of(engine_copy_version(e)))
		rc = -DER_STALE;
	if (rc == 0)
		rc = engine_mirror_store(e, COPY_FILE, &sealed);
	if (rc == 0) {
		c->term = image->term;
		c->index = image->index;
		c->version = image->sys_version;
		news_drop_to(c, c->version);
	}
	blob_fini(&sealed);
	return rc;
}

/* Wait before the news are written again. The file holds all news, so changes of snapshots wait in
 * proportion to its size. Pool maps do not wait. */
static void co_fn
news_pause(struct engine *e)
{
	struct engine_copy *c = &e->copy;

	while (!e->stopping && !c->map_due && xs_now_ns(e->sys) < c->news_after_ns)
		life_sleep(e, MIN(c->news_after_ns, xs_now_ns(e->sys) + POLL_MS * MS_NS));
	c->map_due = false;
}

static void co_fn
retry_pause(struct engine *e, int rc)
{
	if (has_lease(e) && !e->stopping)
		log_every(60000, LOG_LVL_WARN,
			  "cannot keep a copy of the management service's state: " ERR_F,
			  ERR_P(rc));
	life_sleep(e, xs_now_ns(e->sys) + RETRY_MS * MS_NS);
}

static void co_fn
news_work(void *arg)
{
	struct engine *e = arg;
	struct engine_copy *c = &e->copy;

	for (int rc = 0; c->news_due && (rc == 0 || !e->stopping);) {
		news_pause(e);
		c->news_due = false;
		rc = news_write(e);
		c->news_due |= rc != 0;
		if (rc != 0)
			retry_pause(e, rc);
	}
	c->writes_news = false;
	engine_helper_end(e);
}

/* Fetch and store the copy while one is due. Without a lease, that waits for the next heartbeat
 * that is answered. */
static void co_fn
copy_work(void *arg)
{
	struct engine *e = arg;
	struct engine_copy *c = &e->copy;

	for (int rc = 0; c->copy_due && has_lease(e) && (rc == 0 || !e->stopping);) {
		c->copy_due = false;
		rc = copy_renew(e);
		c->copy_due |= rc != 0;
		if (rc != 0)
			retry_pause(e, rc);
	}
	c->renews = false;
	engine_helper_end(e);
}

void
engine_copy_poll(struct engine *e)
{
	struct engine_copy *c = &e->copy;

	if (!c->writes_news && c->news_due)
		c->writes_news = engine_helper(e, news_work, e) == 0;
	if (!c->renews && c->copy_due)
		c->renews = engine_helper(e, copy_work, e) == 0;
}

/* --- news --- */

/* Add a map or a list of snapshots to the news, in place of an older one. This takes over `packed`.
 * Without memory the item is left to the next copy. */
static void
news_add(struct engine *e, const uuid_t pool, const uuid_t cont, uint64_t version,
	 struct blob packed)
{
	struct news_item *item = packed.data != NULL ? mem_new(struct news_item) : NULL;
	uint64_t hash = hash_bytes(cont, sizeof(uuid_t), hash_bytes(pool, sizeof(uuid_t), 0));

	if (item == NULL) {
		blob_fini(&packed);
		return;
	}
	*item = (struct news_item){.version = version, .packed = packed};
	uuid_copy(item->pool, pool);
	uuid_copy(item->cont, cont);
	list_push_front(&e->copy.news, &item->link);
	htable_insert(&e->copy.news_by_id, &item->node, hash);
	for (struct hnode *n = htable_first(&e->copy.news_by_id, hash); n != NULL;
	     n = htable_next(n)) {
		struct news_item *other = container_of(n, struct news_item, node);

		if (other == item || uuid_compare(other->pool, pool) != 0 ||
		    uuid_compare(other->cont, cont) != 0)
			continue;
		if (other->version >= version) {
			item_free(&e->copy, item);
			return;
		}
		item_free(&e->copy, other);
		break;
	}
	e->copy.news_due = true;
	e->copy.map_due |= uuid_is_null(cont);
	engine_copy_poll(e);
}

static bool
is_news(const struct engine *e, uint64_t version)
{
	return e->conf.keep_copies && e->sb != NULL && version > e->copy.version;
}

void
engine_copy_note_map(struct engine *e, const Mgmt__PoolMap *msg, const struct pool_map *map)
{
	static const uuid_t none;
	struct blob packed = {0};

	if (msg->settings != NULL && is_news(e, msg->settings->version) &&
	    pool_map_pack(map, &packed.data, &packed.len) == 0)
		news_add(e, msg->pool_uuid.data, none, msg->settings->version, packed);
}

void
engine_copy_note_snaps(struct engine *e, const Mgmt__ContSnaps *list)
{
	struct blob packed = {0};

	if (!is_news(e, list->version))
		return;
	packed.data = mem_alloc(mgmt__cont_snaps__get_packed_size(list));
	if (packed.data != NULL)
		packed.len = mgmt__cont_snaps__pack(list, packed.data);
	news_add(e, list->pool.data, list->cont.data, list->version, packed);
}

/* --- generations --- */

uint64_t
engine_copy_version(const struct engine *e)
{
	return e->copy.version > e->copy.news_version ? e->copy.version : e->copy.news_version;
}

void co_fn
engine_retire_replica(struct engine *e, uint64_t generation, bool for_good)
{
	if (generation == 0)
		return;
	co_mutex_lock(&e->ms_start);
	if (e->mgmt != NULL && mgmt_is_before(e->mgmt, generation)) {
		struct mgmt *old = e->mgmt;

		log_note("the management service was recovered elsewhere; the replica here stops");
		e->mgmt = NULL;
		mgmt_stop(old);
	}
	if (e->mgmt == NULL)
		e->ms_revive_ns = 0;
	if (e->mgmt == NULL && for_good)
		(void)replica_retire(e->sys, e->conf.dir, generation);
	co_mutex_unlock(&e->ms_start);
}

static int co_fn
copy_await(struct engine *e, const Rec__CopyDueReq *req)
{
	const uint64_t until_ns = xs_now_ns(e->sys) + STORE_MS * MS_NS;
	const int rc = engine_helper_begin(e);

	if (rc != 0)
		return rc;
	while (e->copy.renews && (e->copy.term != req->term || e->copy.index < req->index) &&
	       !e->stopping && xs_now_ns(e->sys) < until_ns)
		life_sleep(e, xs_now_ns(e->sys) + POLL_MS * MS_NS);
	engine_helper_end(e);
	return 0;
}

static int co_fn
due_take(struct engine *e, const Rec__CopyDueReq *req)
{
	struct engine_copy *c = &e->copy;
	int rc;

	if (e->ms == NULL)
		return -DER_AGAIN;
	if (!is_own_system(e, &req->system_uuid) ||
	    req->generation < generation_of(engine_copy_version(e)))
		return -DER_STALE;
	if (req->term != 0) {
		c->copy_due |=
		    e->conf.keep_copies && (req->term != c->term || req->index != c->index);
		engine_copy_poll(e);
		return req->wait ? copy_await(e, req) : 0;
	}
	rc = engine_helper_begin(e);
	if (rc != 0)
		return rc;
	/* Stop the old replica. Its files stay on the disk until the rank has joined, because
	 * another recovery may need them. */
	if (e->mgmt != NULL)
		engine_retire_replica(e, req->generation, false);
	ms_conn_prefer(e->ms, req->leader_uri);
	co_waitq_wake_all(&e->wake);
	engine_helper_end(e);
	return 0;
}

static void co_fn
on_copy_due(struct rpc_in *in, void *arg)
{
	Rec__CopyDueReq *req = rec__copy_due_req__unpack(NULL, in->body_len, in->body);

	engine_reply_msg(in, req != NULL ? due_take(arg, req) : -DER_PROTO, NULL);
	rec__copy_due_req__free_unpacked(req, NULL);
}

/* --- life --- */

int
engine_copy_register(struct engine *e)
{
	return rpc_register(e->ep, OPC_ENG_COPY_DUE, on_copy_due, e);
}

void co_fn
engine_copy_load(struct engine *e)
{
	struct engine_copy *c = &e->copy;
	struct dev_dir *dir = e->conf.dir;
	struct arena arena = {0};
	Rec__Image *image;
	Rec__News *news;

	if (!e->conf.keep_copies)
		return;
	if (sealed_read(&arena, e->sys, dir, COPY_FILE, &rec__image__descriptor, &image) == 0 &&
	    is_own_system(e, &image->system_uuid)) {
		c->term = image->term;
		c->index = image->index;
		c->version = image->sys_version;
	}
	if (sealed_read(&arena, e->sys, dir, NEWS_FILE, &rec__news__descriptor, &news) == 0 &&
	    is_own_system(e, &news->system_uuid))
		c->news_version = news->sys_version;
	arena_fini(&arena);
}

void
engine_copy_fini(struct engine *e)
{
	news_drop_to(&e->copy, UINT64_MAX);
	htable_fini(&e->copy.news_by_id);
}
