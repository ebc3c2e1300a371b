/* Between the files of a target that catches up, and of one that gives (catch_*.c). */
#ifndef SERVER_CATCH_H
#define SERVER_CATCH_H

#include "base/err.h"
#include "base/hash.h"
#include "base/invariant.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/map/ec_layout.h"
#include "proto/leases.h"
#include "proto/object/catch_proto.h"
#include "proto/object/obj_text.h"
#include "proto/opcodes.h"
#include "server/dtx/dtx_group.h"
#include "server/dtx/dtx_resolve.h"
#include "server/dtx/move.h"
#include "server/pool/cont_list.h"
#include "server/share/byte_sem.h"
#include "store/vos/vos.h"

enum {
	CATCH_BUF_BYTES = 256 * 1024,    /* of one answer */
	CATCH_FIRST_BYTES = 16 * 1024,   /* of the first one about an object; most are small */
	CATCH_UNCUT_BYTES = 1024 * 1024, /* versions up to this size are given in one piece, */
	CATCH_BULK_BYTES = 2 * CATCH_UNCUT_BYTES + CATCH_BUF_BYTES, /* in answers of this size */
	CATCH_BUF_MAX = 80 * 1024 * 1024, /* for a value that is larger than that */
	CATCH_REASKS = 40, /* of one answer whose stripes were overwritten meanwhile */
	CATCH_REASK_MS = 25,
	/* What a pass has under way at once. This bounds its memory. */
	CATCH_WAVE_NR = 16,     /* sources, in a resync; part of its stored position */
	CATCH_WIDTH = 32,       /* objects, in a resync */
	CATCH_CODED_WIDTH = 8,  /* coded ones of those, which take more room until they are whole */
	CATCH_MOVE_WIDTH = 256, /* objects, in a rebuild */
	CATCH_FILL_WIDTH = 192, /* objects, in the resync of an empty target */
	CATCH_PASS_BYTES = 16 * 1024 * 1024, /* of answers */
	CATCH_PASS_STRIPES = 32,             /* that are computed */
	CATCH_PASS_RUNS = 256,               /* beside the first of each object (catch_apply.c) */
	CATCH_LOCK_NR = 1024,                /* of dkeys, by their hash */
	CATCH_CALL_MS = 10000,               /* deadline of a request */
	CATCH_SEARCH_MS = 500, /* a source looks so long for changes, and then says how far it is */
	CATCH_SETTLE_NR = 32,  /* lists of objects between two positions of a resync */
	CATCH_TRIES = 5,       /* of one that gets lost */
	CATCH_AGAIN_MS = 500,  /* the longest pause after one that failed */
	CATCH_LATE_MS = 10000, /* of failing by the same map: the log says why */
	CATCH_PUNCH_MAX = 64 * 1024, /* of one key */
};

/* Where in an object the next answer goes on: before the key or value that did not fit. */
struct catch_pos {
	struct vos_anchor dkey, akey, value;
	uint64_t dkey_hash, akey_hash; /* whose the inner positions are */
	uint64_t epoch, idx;           /* of the version of which a part was given ... */
	uint64_t done_nr;              /* ... so many records */
};
_Static_assert(sizeof(struct catch_pos) <= CATCH_POS_MAX, "fits into a message");

/* A shard of coded data: of which member, and for which. Members keep different things of the same
 * change (catch_coded.c). */
struct catch_coded {
	struct ec_layout l; /* p 0: copies, all members keep the same */
	uint32_t from, to;
	bool resyncs; /* the receiver does, so a loss may make its unfinished copy the last one */
};
int catch_coded_init(struct catch_coded *c, const struct cont_shard *cont, daos_obj_id_t oid,
		     uint32_t from_shard, uint32_t to);
/* Tell whether the receiver may store parity of its own in place of the source's data. */
bool catch_may_encode(const struct catch_coded *c, const struct cont_shard *cont,
		      const struct vos_oid *to);
/* Tell whether a copy in a coded group goes from one data member to another. */
bool catch_between_data(const struct catch_coded *c);
/* Find out whether a shard has such parity from after lo. */
int co_fn catch_has_encoded(struct vos_cont *vos, const struct vos_oid *oid, uint64_t lo,
			    bool *ret_yes);

/* --- catch_walk.c: what changed of an object, as a stream --- */
struct catch_walk {
	const struct cont_shard *cont;
	struct vos_cont *vos;
	struct vos_oid oid;
	struct catch_coded coded;
	uint64_t lo, hi; /* hi 0: up to now */
	struct codec_wr *w;
	uint64_t room;     /* bytes of the stream */
	uint64_t until_ns; /* as in struct vos_changes */
	struct catch_pos pos;
	bool heads;          /* CATCH_HEADS */
	uint64_t head_bytes; /* of the values whose heads are in the stream */
	uint64_t modified;   /* the shard's modification epoch, which goes with each encoding */
	bool tells_pins;     /* CATCH_PINNING is understood, and of use */
	bool more;
	bool gave;     /* the stream has data */
	bool left_out; /* parity that is not in force */
	uint64_t need;
};
/* The stream may be sent only after vos_dtx_sync(). */
int co_fn catch_walk(struct catch_walk *walk);
/* Tell whether the shard has a version or a punch between the walk's lo and hi. The answer is also
 * yes if the time is up, or the index cannot be read. */
bool co_fn catch_may_have_changes(struct catch_walk *walk);

/* --- catch_give.c --- */
void catch_handle(struct rpc_in *in, void *arg);
/* A transaction of tx_awaits_group() may stay undecided for good. What follows from that depends
 * on who is about to copy. */
enum clean_for {
	CLEAN_FOR_ANY,     /* it is waited for */
	CLEAN_FOR_RESYNC,  /* by this map: -DER_TX_BUSY if the resyncing target would miss it */
	CLEAN_FOR_REBUILD, /* if its groups move, they are added to move_stats.held */
};
/* -DER_AGAIN while an attempt from before that map version is undecided here. On 0 the outcomes
 * are durable. */
int co_fn catch_clean(struct dtx_svc *svc, struct cont_shard *cont, struct vos_cont *vos,
		      uint32_t map_ver, enum clean_for purpose);
/* Find out whether the container has a prepared transaction. */
int co_fn catch_has_prepared(struct vos_cont *vos, bool *ret_yes);
/* An entry of a list of objects (CATCH_OBJS). */
void catch_obj_put(struct codec_wr *w, const struct vos_oid *oid, const struct vos_epoch_op *punch,
		   uint32_t punch_nr);

/* What of a version the member gets. */
enum catch_share { SHARE_ALL, SHARE_NONE, SHARE_CELLS, SHARE_HELD, SHARE_PARITY, SHARE_PART };
enum catch_share catch_share_of(const struct catch_walk *walk, const struct vos_change *ch,
				const daos_key_t *dkey);

/* --- catch_apply.c: such a stream, into an object here --- */
/* What is left of the bounds of a pass. */
struct catch_budget {
	struct co_sem objects, stripes;
	struct byte_sem bytes;
	uint32_t run_nr;
	uint64_t entering_bytes[2]; /* of values under way to the metadata and the bulk tier */
	uint64_t surplus_bytes;     /* of the copied values that EC aggregation would free */
	uint64_t running_bytes;     /* of the runs under way that may add to that */
	struct co_waitq run_ended;
	struct resync_shared *shared; /* of a resync (resync_fetch.c) */
	struct co_mutex *dkey_locks; /* NULL, unless a dkey can come from several sources at once */
};
void resync_budget_init(struct catch_budget *b, uint32_t object_nr);

struct catch_into {
	struct dtx_svc *svc;
	struct catch_budget *budget;
	struct cont_shard *cont;
	struct vos_cont *vos;
	struct vos_oid oid;
	struct catch_coded coded;
	bool was_there;      /* this member lacks only what changed while it was away */
	uint64_t folded_to;  /* loss_older_copy_epoch() */
	uint64_t stamped_to; /* with was_there: its storage may have lost what came later */
	bool encodes;        /* catch_may_encode() */
	bool follows;        /* move_copies_from_encoder() */
	/* Not 0: under this map, the leader may aggregate each dkey that has been copied. */
	uint32_t folds_ver;
	bool more;     /* the stream's last dkey may continue in the next one */
	bool computed; /* something came of it that is DTX_COMPUTED */
	bool defers;   /* a missing head does not end the stream, but sets `deferred` */
	bool deferred;
	bool full;         /* there was no room for something */
	bool leaves_room;  /* as in struct pass */
	bool missed;       /* out: a value was left out, see loss_awaits_good_copy() */
	bool differs;      /* out: the source has replicas instead of streamed parity */
	bool from_others;  /* out: something was to be computed from what other members keep */
	uint64_t modified; /* of CATCH_MODIFIED, or 0 */
	uint64_t computed_bytes; /* out: of cells, which are not in the stream */
	uint64_t rec_nr;         /* out: values that were entered */
	uint64_t work;           /* out: move_work() of all values, also of those that were here */
};
/* RESYNC_MISSING: the stream has the head of a value that is not here. */
enum { RESYNC_MISSING = 1 };
int co_fn catch_apply(struct catch_into *into, const uint8_t *buf, uint64_t len);
/* Punches of an object itself. */
int co_fn catch_punch(struct vos_cont *vos, const struct vos_oid *oid, const daos_key_t *dkey,
		      const daos_key_t *akey, const struct vos_epoch_op *punch, uint32_t nr);
/* Punches as they are in streams. */
void catch_punches_put(struct codec_wr *w, const struct vos_epoch_op *punch, uint32_t nr);
int catch_punches_get(struct codec_rd *rd, struct vos_epoch_op **ret_punch, uint32_t *ret_nr);

/* --- catch_run.c, resync_sources.c, resync_fetch.c --- */
struct pass;
typedef int co_fn resync_cont_fn(struct pass *p, uint32_t target_id, struct cont_shard *cont);
/* One pass over one pool: of a target that catches up, or one step of a target in a rebuild. */
struct pass {
	struct dtx_svc *svc;
	struct pool_shard *pool;
	uint32_t map_ver; /* a newer map ends it */
	uint32_t up_ver;
	uint64_t lo, hi;       /* it copies the versions between them; hi 0: up to now */
	struct map_target own; /* of a resync: the record that it is for */
	bool full;             /* as in struct catch_into */
	bool leaves_room; /* it takes no value into the last part of a tier, which is for writers */
	/* Is the shard `from` of that target to be fetched, and as which member of its group? 1:
	 * yes. NULL: the pass is of a target that catches up. */
	int (*wants)(const struct pass *p, const struct cont_shard *cont, uint32_t target_id,
		     const struct vos_oid *from, uint32_t *ret_shard, uint32_t *ret_member);
	struct catch_budget *budget;  /* while it copies objects */
	struct move_stats *stats;     /* what it has copied is added here */
	uint64_t work[MAP_MARGIN_NR]; /* move_count_cont() */
	struct resync_source *source; /* of a resync: the one that this copy of the pass asks */
	resync_cont_fn *cont_fn;      /* during each_cont() */
	struct listing *listing;      /* of a resync: the objects under way (resync_fetch.c) */
	struct {
		uuid_t cont;
		daos_obj_id_t id;
		uint64_t ns;            /* 0: none */
	} reached;                      /* by a source of a rebuild, and not stored yet */
	char at[80];                    /* for the log: the step, or the object that failed */
	uint64_t diverged_from;         /* during resync_fetch_diverged() */
	bool before_copy, keeps_recent; /* during resync_resolve_old() */
	bool asks_recent;               /* during resync_resolve_uncopied() */
};
/* Copy those of a source's listed objects that the pass wants. The pass has a budget. */
int co_fn resync_listed(struct pass *p, uint32_t target_id, struct cont_shard *cont,
			const uint8_t *list, size_t len);
/* Copy a source's request ids, if anything of the container is stored here. */
int co_fn resync_ids(struct pass *p, uint32_t target_id, struct cont_shard *cont);
/* The steps of a resync, each with all targets that can give. */
int co_fn resync_await_decisions(struct pass *p);
int co_fn resync_list_containers(struct pass *p);
int co_fn resync_all_objects(struct pass *p);
int co_fn resync_all_ids(struct pass *p);

void co_fn dtx_catch_run(struct dtx_svc *svc);
/* Does member `self` copy from the others although the group does not go on? It does if it has one
 * of the last cells, because the others' newer parity does not fit its old ones. */
bool resync_copies_unavailable(const struct pass *p, const struct cont_shard *cont,
			       daos_obj_id_t oid, const struct dtx_group *g, uint32_t self);
/* Have what changed after lo of the shard of member `from` of its group entered into `to` here,
 * with everything up to `settled` decided there. self: this target's member. DTX_COMPUTED: all of
 * it, some of it so. */
int co_fn resync_object(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_group *g,
			uint32_t from, uint32_t self, daos_obj_id_t id, const struct vos_oid *to,
			uint64_t settled, uint64_t lo);
/* catch_mend.c: empty a shard of an available group, beside writes. Its source has then entered all
 * writes of the group that the shard had. */
int co_fn catch_empty(struct dtx_svc *svc, struct cont_shard *cont, struct vos_cont *vos,
		      const struct vos_oid *oid);
/* catch_mend.c: replace a shard of an available group with a new copy, beside writes. */
int co_fn catch_replace(struct dtx_svc *svc, struct cont_shard *cont, struct vos_cont *vos,
			const struct vos_oid *oid);
/* Only have everything up to `settled` decided there. Of coded data also every fold that is led
 * there, and everything up to that member's own clock. */
int co_fn resync_resolve_on_source(struct dtx_svc *svc, struct cont_shard *cont,
				   const struct dtx_group *g, uint32_t from, daos_obj_id_t id,
				   uint64_t settled);

/* --- catch_mend.c: objects whose index is damaged here --- */
/* Queue a shard for repair. This implements dtx_mend(). */
bool dtx_mend_queue(struct dtx_svc *svc, const uuid_t pool, const uuid_t cont, daos_obj_id_t id,
		    uint32_t shard);
void co_fn dtx_mend_run(struct dtx_svc *svc);
void dtx_mend_again(struct dtx_svc *svc); /* the map has changed: try all of them at once */

/* Sets the class of this coroutine, which copies for the pool. */
void resync_set_work_class(const struct dtx_svc *svc, const struct pool_shard *pool);

/* --- rebuild_source.c: the source of a round --- */

/* Return when the future owners have what changed of the container after p->lo, and in the last
 * round its request ids. What they had no room for sets p->full. */
int co_fn move_offer_cont(struct pass *p, struct cont_shard *cont, struct vos_cont *vos);
/* Add to p->work an estimate of what the first round will offer of the container. */
int co_fn move_count_cont(struct pass *p, struct cont_shard *cont, struct vos_cont *vos);

/* --- rebuild_destination.c: the future owner --- */

void move_offer_handle(struct rpc_in *in, void *arg);

/* --- replica_merge.c --- */

/* Copy all other replicas into the shard if it is that of the member `first`. Otherwise replace it
 * with a copy of the merged one. */
int co_fn resync_merge(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_group *g,
		       uint32_t first, const struct vos_oid *oid);

#endif
