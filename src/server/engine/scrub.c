/*
 * Scrubbing: comparing what is stored with its checksums before somebody needs it.
 *
 * One coroutine per pool and target while the pool's property `scrub` is not off. A pass goes over
 * all containers that have checksums and have not opted out, in steps of STEP_BYTES; VOS does the
 * comparing (vos_scrub_*) and reports what does not agree. The next pass begins scrub_freq seconds
 * after this one began. In between, and between two steps, the coroutine sleeps.
 *
 * A pass begins with the pages of the metadata tier, which are compared with their own checksums.
 *
 * Of erasure-coded arrays the parity is compared with the data as well, stripe by stripe at the
 * same pace, by whoever leads their dkeys (server/ec): each value may agree with its checksum and
 * they still not belong together.
 *
 * timed: the steps of a pass are spread evenly over scrub_freq, whatever else happens. How much a
 * pass will compare is known only afterwards, so it is estimated: what the pool holds, times what
 * the last pass compared of each byte held. The first pass takes that as one; as metadata and data
 * without checksums are held but not compared, it ends early rather than late.
 *
 * lazy: a step runs only when the target has had nothing to do for IDLE_MS, not more often than
 * every LAZY_PAUSE_MS.
 *
 * Beside clients, a step that is due also waits for the share of its class (server/share).
 *
 * Damage seldom comes alone. When a reader meets some, scrubbing becomes urgent: it follows no
 * schedule, and repeats whole passes while they find less and less.
 *
 * A pass stores its position at least once a minute, and when the engine stops. It continues at
 * that dkey after a restart.
 * A shard that has slept keeps the schedule of its pass, and so takes the steps that it has missed.
 *
 * The coroutine counts as a user of the pool, so the pool stays open under it; closing the pool,
 * which is also how a target stops, wakes it. So does destroying a container, whose memory and
 * reservations stay while it is being scrubbed.
 */
#define LOG_FACILITY "scrub"

#include <stdlib.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "base/bounds.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "server/engine/engine_internal.h"
#include "server/pool/cont_list.h"
#include "store/vos/vos_scrub_dkey.h"

enum {
	STEP_BYTES = 256 << 10,
	LAZY_PAUSE_MS = 5,
	IDLE_MS = 500,
	STORE_S = 60,           /* between two stored positions */
	STORE_NR = 16,          /* positions in each scrub_freq, at least */
	PARITY_CALL_MS = 10000, /* for one stripe */
	URGENT_PAUSE_S = 2,     /* between urgent passes, for the repairs */
	QUIET_S = 60,           /* after them at least, since lost values are met again and again */
	QUIET_PASSES = 10,      /* or as long as so many of them take */
};
#define NS_PER_SEC 1000000000ull

/* These numbers are stored. */
enum stage { STAGE_META, STAGE_VALUES, STAGE_PARITY };

struct scrubber {
	struct target *t;
	struct pool_shard *shard; /* entered */
	struct cont_shard *cont;  /* entered while it is scrubbed */
	double share;             /* of what the pool holds, that a pass compares */
	uint64_t stepped_ns;      /* the end of the last step */
	struct catch_conts conts; /* of this pass */
	/* After STAGE_META its page is the tag of a dkey. Its bytes are those before that dkey,
	 * which a resumption repeats. */
	struct vos_scrub_pos pos;
	bool skips; /* STAGE_PARITY has not come to the stored dkey yet */
	uint64_t stored_ns;
	uint64_t urgent_bad_nr; /* found by the urgent pass before this one; 0: there was none */
};

static bool
wanted(const struct scrubber *s)
{
	return !s->t->stopping && s->shard->state == POOL_SHARD_OPEN &&
	       s->shard->settings.scrub != DAOS_SCRUB_MODE_OFF &&
	       (s->cont == NULL || !s->cont->dead);
}

static uint64_t
held_bytes(const struct scrubber *s)
{
	struct vos_space space;

	vos_pool_space(s->shard->vos, &space);
	return space.scm_used + space.nvme_used;
}

static uint64_t
period_ns(const struct scrubber *s)
{
	uint32_t freq = s->shard->settings.scrub_freq;

	return (freq != 0 ? freq : 1) * NS_PER_SEC;
}

/* When the pool's mode lets the next step begin. */
static uint64_t
mode_due(const struct scrubber *s)
{
	const struct scrub_stats *st = &s->shard->scrub;
	double all, done;

	if (s->shard->settings.scrub == DAOS_SCRUB_MODE_LAZY)
		return max_u64(s->stepped_ns + LAZY_PAUSE_MS * 1000000ull,
			       s->t->steps.asked_ns + IDLE_MS * 1000000ull);
	all = held_bytes(s) * s->share;
	all = all > st->bytes ? all : st->bytes;
	done = all > 0 ? (st->bytes - st->resumed_bytes) / all : 1;
	return st->begin_ns + done * period_ns(s);
}

static uint64_t
step_due(const struct scrubber *s)
{
	return s->shard->scrub.urgent ? s->stepped_ns : mode_due(s);
}

static void co_fn
position_store(struct scrubber *s)
{
	s->pos.lost = s->shard->scrub.lost;
	(void)vos_scrub_pos_set(s->shard->vos, &s->pos); /* or more is scrubbed twice */
	s->stored_ns = xs_now_ns(s->t->xs);
}

/* Sleep until the next step may begin; false: there shall be none. */
static bool co_fn
pace(struct scrubber *s)
{
	uint64_t unstored_ns = xs_now_ns(s->t->xs) - s->stored_ns;

	if (unstored_ns >= STORE_S * NS_PER_SEC ||
	    unstored_ns >= max_u64(period_ns(s) / STORE_NR, NS_PER_SEC))
		position_store(s);
	share_step(&s->t->steps);
	while (wanted(s)) {
		uint64_t now = xs_now_ns(s->t->xs), due = step_due(s);
		bool busy = s->shard->settings.scrub == DAOS_SCRUB_MODE_LAZY &&
			    due == s->t->steps.asked_ns + IDLE_MS * 1000000ull;

		s->shard->scrub.due_ns = due;
		if (due <= now)
			return true;
		co_waitq_wait(&s->shard->changed, due);
		if (busy)
			s->shard->scrub.busy_ns += xs_now_ns(s->t->xs) - now;
	}
	if (s->shard->state == POOL_SHARD_ASLEEP && !s->shard->scrub.interrupted) {
		s->shard->scrub.interrupted = true;
		position_store(s);
	} else if (s->t->stopping && s->stepped_ns > s->stored_ns) {
		position_store(s);
	}
	return false;
}

/* --- a pass --- */

static bool
is_at_object(const struct scrubber *s, const struct vos_oid *oid)
{
	return oid->id.lo == s->pos.oid.id.lo && oid->id.hi == s->pos.oid.id.hi;
}

static void
position_move(struct scrubber *s, const struct vos_oid *oid, uint32_t tag)
{
	if (!is_at_object(s, oid) || tag != s->pos.page)
		s->pos.bytes = s->shard->scrub.bytes;
	s->pos.oid = *oid;
	s->pos.page = tag;
}

static int co_fn
step(struct scrubber *s, struct vos_scrub *scrub, bool *ret_more)
{
	struct scrub_stats *st = &s->shard->scrub;
	struct vos_csum_stats before, after;
	struct vos_oid at;
	uint64_t bytes;
	int rc;

	vos_pool_csum_stats(s->shard->vos, &before);
	rc = vos_scrub_step(scrub, STEP_BYTES, &bytes, ret_more);
	vos_pool_csum_stats(s->shard->vos, &after);
	at = vos_scrub_at(scrub);
	st->bytes += bytes;
	position_move(s, &at, vos_scrub_dkey_at(scrub));
	s->pos.bytes = st->bytes - vos_scrub_dkey_bytes(scrub);
	st->total_bytes += bytes;
	st->sum_nr += after.scrub_sum_nr - before.scrub_sum_nr;
	st->total_sum_nr += after.scrub_sum_nr - before.scrub_sum_nr;
	s->stepped_ns = xs_now_ns(s->t->xs);
	return rc;
}

static int co_fn
scrub_cont(struct scrubber *s, const uuid_t uuid)
{
	struct vos_cont_conf conf;
	struct vos_scrub *scrub;
	struct vos_cont *cont;
	bool more = true;
	int rc;

	rc = vos_cont_open(s->shard->vos, uuid, &cont);
	if (rc != 0)
		return rc;
	vos_cont_conf_get(cont, &conf);
	if (conf.csum_type == DAOS_PROP_CO_CSUM_OFF) {
		vos_cont_close(cont);
		return 0;
	}
	rc = vos_scrub_create(cont, &scrub);
	vos_cont_close(cont);
	if (rc != 0)
		return rc;
	rc = vos_scrub_seek(scrub, &s->pos.oid);
	vos_scrub_dkey_seek(scrub, s->pos.page);
	while (rc == 0 && more && pace(s))
		rc = step(s, scrub, &more);
	vos_scrub_destroy(scrub);
	return rc;
}

/* Something that is not as it should be; a line of where it is has been written. */
static void
found_bad(struct pool_shard *shard)
{
	struct scrub_stats *st = &shard->scrub;
	char uuid[37];

	st->bad_nr++;
	st->total_bad_nr++;
	if (st->bad_nr != shard->settings.scrub_thresh)
		return;
	uuid_unparse_lower(shard->uuid, uuid);
	log_err("pool %s target %u: scrubbing found %llu bad values, as many as scrub_thresh says "
		"are too many. Evicting a target is not implemented: it stays in use, and its "
		"device should be replaced",
		uuid, shard->tab->target_idx, (unsigned long long)st->bad_nr);
}

/* They are few against the data, and not counted with them. */
static int co_fn
scrub_meta(struct scrubber *s)
{
	uint32_t bad;
	uint64_t bytes;
	int rc = 0;

	do {
		if (!pace(s))
			break;
		rc = vos_pool_scrub(s->shard->vos, STEP_BYTES, &s->pos.page, &bytes, &bad);
		s->stepped_ns = xs_now_ns(s->t->xs);
		while (bad-- > 0)
			found_bad(s->shard);
	} while (rc == 0 && s->pos.page != 0);
	return rc;
}

static int co_fn
compare_array(struct ec_bound *b, const struct ec_key *key, void *arg)
{
	struct scrubber *s = arg;
	struct scrub_stats *st = &s->shard->scrub;
	uint64_t stripe = 0;
	int rc = 0;

	while (rc == 0 && pace(s)) {
		uint64_t before = b->svc->stats.checked_bytes, bytes;

		b->deadline_ns = xs_now_ns(s->t->xs) + PARITY_CALL_MS * 1000000ull;
		rc = ec_scrub_next(&b->g, key, &stripe);
		bytes = b->svc->stats.checked_bytes - before;
		st->bytes += bytes;
		st->total_bytes += bytes;
		s->stepped_ns = xs_now_ns(s->t->xs);
		if (rc == -DER_CSUM)
			found_bad(s->shard);
		if (rc == -DER_AGAIN) /* a member is away or damaged: another time */
			stripe++;
		if (rc == -DER_CSUM || rc == -DER_AGAIN)
			rc = 0;
	}
	if (rc == -DER_NONEXIST || rc == -DER_INVAL) /* no more stripes; a single value */
		rc = 0;
	return rc == 0 && !wanted(s) ? -DER_CANCELED : rc;
}

static int co_fn
compare_dkey(struct ec_bound *b, const daos_key_t *dkey, void *arg)
{
	struct scrubber *s = arg;
	uint32_t tag = vos_dkey_tag(dkey->iov_buf, dkey->iov_len);

	if (s->skips && !is_at_object(s, &b->g.oid))
		return -DER_CANCELED;
	if (s->skips && (b->g.oid.shard != s->pos.oid.shard || tag != s->pos.page))
		return 0;
	s->skips = false;
	position_move(s, &b->g.oid, tag);
	return ec_each_array(b, dkey, compare_array, s);
}

static int co_fn
scrub_parity(struct scrubber *s)
{
	int rc;

	s->skips = s->pos.page != 0;
	rc = ec_each_led(&s->t->ec, s->cont, s->pos.oid.id, 0, compare_dkey, s);
	if (s->skips) { /* the dkey is gone, so its object begins again */
		s->skips = false;
		rc = ec_each_led(&s->t->ec, s->cont, s->pos.oid.id, 0, compare_dkey, s);
	}
	/* ended, or something cannot be looked at now: another time */
	return rc == -DER_CANCELED || rc == -DER_AGAIN ? 0 : rc;
}

/* A container, unless it has opted out (property scrub_disabled). That is asked in each pass; while
 * nobody can be asked, all are scrubbed. */
static int co_fn
scrub_wanted_cont(struct scrubber *s, const uuid_t uuid)
{
	struct cont_conf conf = {0};
	struct cont_shard *cont;
	int rc = target_cont_conf(s->t, s->shard->uuid, uuid, &conf);

	if (rc == -DER_NO_HDL || conf.scrub_disabled || !wanted(s))
		return 0;
	rc = cont_enter_known(&s->t->conts, s->shard->uuid, uuid, &cont);
	if (rc != 0)
		return rc;
	s->cont = cont;
	if (s->pos.stage == STAGE_VALUES) {
		rc = scrub_cont(s, uuid);
		s->pos.stage = STAGE_PARITY;
		s->pos.page = 0;
		s->pos.oid = (struct vos_oid){{0}};
	}
	if ((rc == 0 || rc == -DER_CSUM) && wanted(s))
		rc = scrub_parity(s);
	s->cont = NULL;
	cont_leave(cont);
	return rc;
}

static void
pass_begin(struct scrubber *s)
{
	struct scrub_stats *st = &s->shard->scrub;

	s->stored_ns = s->stepped_ns = xs_now_ns(s->t->xs);
	vos_scrub_pos_get(s->shard->vos, &s->pos);
	st->bytes = s->pos.bytes;
	if (!st->interrupted || st->bytes < st->resumed_bytes) {
		st->begin_ns = s->stepped_ns;
		st->resumed_bytes = st->bytes;
		st->sum_nr = 0;
		st->bad_nr = 0;
	}
	st->interrupted = st->passed = false;
	s->conts.nr = 0;
}

static void
pass_end(struct scrubber *s)
{
	struct scrub_stats *st = &s->shard->scrub;
	uint64_t held = held_bytes(s);
	char uuid[37];

	if (st->lost > (st->bad_nr != 0))
		st->lost--;
	(void)vos_scrub_pos_set(s->shard->vos, &(struct vos_scrub_pos){.lost = st->lost});
	st->passed = true;
	st->pass_nr++;
	st->prev_ns = xs_now_ns(s->t->xs) - st->begin_ns;
	st->prev_bytes = st->bytes;
	if (st->bytes != 0 && held != 0)
		s->share = (double)st->bytes / held;
	uuid_unparse_lower(s->shard->uuid, uuid);
	log_at(st->bad_nr != 0 ? LOG_LVL_WARN : LOG_LVL_INFO,
	       "pool %s target %u: scrubbed in %llu s: %llu bytes, %llu checksums, %llu bad", uuid,
	       s->t->idx, (unsigned long long)(st->prev_ns / NS_PER_SEC),
	       (unsigned long long)st->bytes, (unsigned long long)st->sum_nr,
	       (unsigned long long)st->bad_nr);
}

static void co_fn
pass(struct scrubber *s)
{
	uint32_t i;
	int rc;

	pass_begin(s);
	rc = s->pos.stage == STAGE_META ? scrub_meta(s) : 0;
	if (rc != 0)
		log_every(60000, LOG_LVL_WARN, "scrubbing: metadata: " ERR_F, ERR_P(rc));
	rc = vos_cont_list(s->shard->vos, catch_conts_add, &s->conts);
	if (rc != 0)
		log_every(60000, LOG_LVL_WARN, "scrubbing: list of containers: " ERR_F, ERR_P(rc));
	for (i = 0; i < s->conts.nr && wanted(s); i++) {
		int order = memcmp(s->conts.v[i], s->pos.cont, sizeof(uuid_t));

		if (order < 0)
			continue;
		if (order > 0 || s->pos.stage == STAGE_META) {
			s->pos = (struct vos_scrub_pos){.stage = STAGE_VALUES,
							.bytes = s->shard->scrub.bytes};
			uuid_copy(s->pos.cont, s->conts.v[i]);
		}
		rc = scrub_wanted_cont(s, s->conts.v[i]);
		if (rc != 0 && rc != -DER_NONEXIST && rc != -DER_NO_HDL) /* destroyed meanwhile */
			log_every(60000, LOG_LVL_WARN, "scrubbing: " ERR_F, ERR_P(rc));
	}
	if (wanted(s))
		pass_end(s);
}

/* A pass has ended that was urgent from its beginning. */
static void
urgent_end(struct scrubber *s)
{
	struct scrub_stats *st = &s->shard->scrub;

	st->urgent = st->bad_nr != 0 && (s->urgent_bad_nr == 0 || st->bad_nr < s->urgent_bad_nr);
	s->urgent_bad_nr = st->urgent ? st->bad_nr : 0;
	st->quiet_ns =
	    xs_now_ns(s->t->xs) + max_u64(QUIET_S * NS_PER_SEC, QUIET_PASSES * st->prev_ns);
}

static uint64_t
pass_due(const struct scrubber *s)
{
	const struct scrub_stats *st = &s->shard->scrub;
	uint64_t due = st->begin_ns + period_ns(s);
	uint64_t soon = s->stepped_ns + URGENT_PAUSE_S * NS_PER_SEC;

	return st->urgent && soon < due ? soon : due;
}

static void co_fn
pass_await(struct scrubber *s)
{
	while (wanted(s) && xs_now_ns(s->t->xs) < pass_due(s)) {
		s->shard->scrub.due_ns = pass_due(s);
		co_waitq_wait(&s->shard->changed, pass_due(s));
	}
}

static void co_fn
scrub_run(void *arg)
{
	struct scrubber *s = arg;
	struct pool_shard *shard = s->shard;

	fair_work_as(FAIR_SCRUB);
	if (shard->scrub.passed)
		pass_await(s);
	while (wanted(s)) {
		bool urgent = shard->scrub.urgent;

		pass(s);
		if (urgent && wanted(s))
			urgent_end(s);
		pass_await(s);
	}
	if (shard->state != POOL_SHARD_ASLEEP)
		shard->scrub.urgent = shard->scrub.passed = false;
	free(s->conts.v);
	free(s);
	shard->scrubbing = false;
	pool_shard_leave(shard);
}

/* --- */

void
scrub_found(struct target *t, struct pool_shard *shard, const struct vos_csum_event *ev)
{
	if (ev->found == VOS_CSUM_SCRUB) {
		found_bad(shard);
	} else if (ev->found != VOS_CSUM_UPDATE && shard->scrubbing &&
		   xs_now_ns(t->xs) >= shard->scrub.quiet_ns) {
		shard->scrub.urgent = true;
		co_waitq_wake_all(&shard->changed);
	}
}

void
scrub_look(struct target *t, const uuid_t uuid)
{
	struct pool_shard *shard = pool_shard_find(&t->pools, uuid);
	struct vos_scrub_pos pos;
	struct scrubber *s;
	int rc;

	if (shard != NULL && !shard->scrubbing && shard->state == POOL_SHARD_OPEN) {
		vos_scrub_pos_get(shard->vos, &pos);
		shard->scrub.lost = max_u64(shard->scrub.lost, pos.lost);
	}
	if (shard == NULL || shard->scrubbing || shard->settings.scrub == DAOS_SCRUB_MODE_OFF ||
	    t->stopping || pool_shard_reenter(shard) != 0)
		return;
	s = mem_new(struct scrubber);
	if (s != NULL)
		*s = (struct scrubber){.t = t, .shard = shard, .share = 1};
	rc = s != NULL ? co_spawn(t->xs, scrub_run, s) : -DER_NOMEM;
	if (rc != 0) {
		log_err("scrubbing cannot be started: " ERR_F, ERR_P(rc));
		free(s);
		pool_shard_leave(shard);
		return;
	}
	shard->scrubbing = true;
}
