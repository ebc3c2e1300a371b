/*
 * A connection to a pool. Shared by all threads; counted: one count of the handle, one of each
 * container open in it.
 */
#ifndef CLIENT_POOL_H
#define CLIENT_POOL_H

#include <uuid/uuid.h>
#include <daos_pool.h>

#include "client/core/client.h"
#include "cluster/map/map.h"

struct pool {
	struct client *client;
	_Atomic uint32_t refs;
	_Atomic uint32_t cont_nr; /* containers open through this handle */
	uuid_t uuid;
	char uuid_str[DAOS_UUID_STR_SIZE];
	uuid_t handle;
	struct hold hold;
	uint64_t flags; /* DAOS_PC_* */
	uint64_t rights;
	uint32_t svc_leader;
	uint32_t owner_gen;       /* fork_gen() of the only process that may disconnect it */
	_Atomic bool from_global; /* imported or shared: somebody else ends the connection */
	_Atomic bool evicted;     /* the handle is closed, and cannot be opened again */

	pthread_mutex_t *lock; /* shared (locks.h); map */
	struct pool_map *map;
	_Atomic uint64_t map_cookie; /* of the handle that owns it */
	_Atomic uint32_t map_ver;
	_Atomic uint64_t features;   /* of that map */
	_Atomic uint64_t refresh_ns; /* when somebody began to fetch a newer map; 0: nobody is */

	/* Under the lock: ranks that are gone, by what the service said last, and when that was;
	 * 0 = never. */
	struct pool_gone *gone;
	uint64_t told_ns;
	_Atomic bool some_gone;   /* there are such ranks */
	_Atomic uint64_t said_ns; /* when the log last named some (object/obj_gone.c); 0 = never */

	struct pool_fills *_Atomic fills; /* fills.h; used under the lock; may be NULL */
};

struct pool *pool_ref(struct pool *pool);
void pool_unref(struct pool *pool);
#define POOL_PIN(var, client, hdl)                                                                 \
	PIN(pool, var, handle_pin(client_handles(client), hdl, DAOS_HTYPE_POOL))

/* The current map, which is always there. */
struct pin pool_map_pin(struct pool *pool);
#define MAP_PIN(var, pool) PIN(pool_map, var, pool_map_pin(pool))
/* The same, counted: pool_map_put(). */
struct pool_map *pool_cur_map(struct pool *pool);
/*
 * Get a map newer than known_ver, if there is one: 0 whether or not. Many operations may ask at a
 * time, one request is made.
 */
int co_fn pool_refresh(struct op *op, struct pool *pool, uint32_t known_ver);

static inline uint64_t
pool_features(const struct pool *pool)
{
	return atomic_load_explicit(&pool->features, memory_order_relaxed);
}

/* --- requests that name a handle (resume.c) --- */

/* A request to the management service. */
struct ms_request {
	uint32_t opc;
	const ProtobufCMessage *msg;
	Mgmt__CmdId **id; /* of a command: a field of msg; else NULL */
	const ProtobufCMessageDescriptor *rep_desc;
	void *ret_rep;        /* the address of a pointer to that message */
	uint64_t deadline_ns; /* of a request that is no command; 0: that of the operation */
};
int co_fn ms_request_send(struct op *op, const struct ms_request *r);
/* If the pool handle was closed because the node's lease expired, this opens it again first. */
int co_fn pool_request(struct op *op, struct pool *pool, const struct ms_request *r);
/*
 * Try to get the reply through an engine, which gives equal requests one answer of the service that
 * is at most so old (relay.c). False: the caller must send the request itself. *ret_age_ns, if
 * wanted, is set with the reply: the service answered at most so long before this call returns.
 */
bool co_fn pool_relay(struct op *op, struct pool *pool, const struct ms_request *r,
		      uint32_t max_age_ms, uint64_t *ret_age_ns);
enum {
	RELAY_SPACE_MS = 500, /* at the engine, and again at the service */
	RELAY_MAP_MS = 500,   /* of the silent ranks; the engine knows if there is a newer map */
	RELAY_LASTING_MS = 120000, /* capabilities and object ids */
};
/* Open the handle again, if it is closed. -DER_NO_HDL: it is closed for good. */
int co_fn pool_resume(struct op *op, struct pool *pool, uint64_t deadline_ns);
/* Tell the service that only that release uses the handle, and those of its containers. */
int co_fn pool_release_tell(struct op *op, struct pool *pool, Mgmt__Release *release,
			    uint64_t deadline_ns);

/* --- ranks that are gone for long enough that nobody waits for them (gone.c) --- */

struct pool_gone {
	uint64_t now_ns;   /* when this was found */
	uint64_t after_ns; /* they have been silent for so long at least */
	uint32_t nr;
	uint32_t ranks[];
};
/* Who they are, at most a second ago: may ask the service. NULL: nobody, or it cannot be asked.
 * To be freed. */
int co_fn pool_find_gone(struct op *op, struct pool *pool, struct pool_gone **ret_gone);
bool pool_gone_has(const struct pool_gone *gone, uint32_t rank);
/* Is this one? Asks only if it was when the service spoke last. */
bool co_fn pool_rank_gone(struct op *op, struct pool *pool, uint32_t rank);

#endif
