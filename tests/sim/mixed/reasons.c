/*
 * The reasons for which a call may fail. The model samples the targets every few milliseconds, and
 * accepts an error only if it has seen its cause: a target without room, a limit that the usage has
 * reached, or an outage.
 */
#include <string.h>
#include <sys/param.h>

#include "mixed.h"
#include "proto/leases.h"
#include "server/engine/engine_internal.h"
#include "server/quota/quota_slot.h"

enum {
	/* The largest update, and what the others may store between two samples. */
	UPDATE_BYTES = FILLER_BYTES + FILE_BYTES,
	LATE_MS = 1000,  /* a refusal may reach the model so long after its call */
	OLD_LIMIT_S = 4, /* an engine may keep an earlier limit for as long as its lease */
	OUTAGE_S = 5,    /* of the 7 s that a node must be silent before it is fenced */
	OUTAGE_LOOK_MS = 100,
	DEAD_OPEN_S = 300, /* for so long the files of a dead node stay open (docs/questions.md) */
};

/* --- sampling --- */

static bool
lacks_room(struct target *t, const struct pool_shard *shard)
{
	struct vos_space space;

	if (shard->state != POOL_SHARD_OPEN || shard->vos == NULL)
		return shard->open_rc == -DER_NOSPACE;
	vos_pool_space(shard->vos, &space);
	if (100 * space.nvme_free > (100 - WARNED_PCT) * space.nvme_total)
		return false;
	return space.nvme_free < space.nvme_total / 100 * shard->settings.space_rb + UPDATE_BYTES +
				     quota_space_granted(&t->quota, shard).large_bytes;
}

static struct vos_usage
home_usage(struct mixed *mx, struct target *t, const struct pool_shard *shard)
{
	const struct quota_key key = quota_key_of(shard->uuid, mx->home, 0);
	const struct quota_slot *slot = quota_node_find(&t->quota.slots, &key);

	return slot != NULL ? slot->told : (struct vos_usage){0};
}

static bool
has_outage(struct storm *st)
{
	for (uint32_t i = 0; i < st->sc.conf.engine_nr; i++)
		if (st->thaw_ns[i] != 0 || st->write_ns[i] != 0 || st->sc.nodes[i].engine == NULL)
			return true;
	return st->mend_ns != 0 || st->read_ns != 0 || st->sc.starved_one_in != 0 ||
	       st->kept_off != 0 || st->drive_fault != DRIVE_WORKS || !faults_all_whole(st);
}

/* A node that is silent counts as using all files of the directories that it has cached. */
static uint64_t
unclosed_until_ns(const struct mixed *mx)
{
	if (mx->dead != NULL)
		return now_of(mx) + DEAD_OPEN_S * SC_SEC;
	for (const struct actor *a = mx->actors; a < mx->actors + ACTOR_NR; a++)
		if (a->has_unclosed || (a == mx->paused && a->role == DELAYING_USER))
			return now_of(mx);
	return 0;
}

/* The service keeps the figures of a rank that is away or resyncs, so each target counts with the
 * most that it has stored. A name that a user has taken may be in any state. */
void
reasons_sample(struct mixed *mx)
{
	struct reasons *r = &mx->reasons;
	struct sc *sc = &mx->st.sc;
	uint32_t name_nr = mx->other_name_nr;

	r->lacks_member |= mx->st.kept_off != 0 || !faults_all_whole(&mx->st);
	for (struct drive d = {0}; d.node < sc->conf.engine_nr; d.node++) {
		for (d.target = 0; d.target < sc_target_nr(sc, d.node); d.target++) {
			const struct pool_shard *shard = drive_shard(sc, d, mx->st.pool);
			uint64_t *most = &r->most_bytes[d.node][d.target];
			uint64_t *entries = &r->most_entries[d.node][d.target];
			struct vos_usage usage;
			struct target *t;

			if (shard == NULL)
				continue;
			t = &sc->nodes[d.node].engine->targets[d.target];
			/* A target that may lack open delegations takes every file for open. */
			if (xs_now_ns(t->xs) < shard->owners.opens_ns + DELEG_REOPEN_MS * SC_MS)
				r->unclosed_ns = MAX(r->unclosed_ns, now_of(mx));
			usage = home_usage(mx, t, shard);
			*most = MAX(*most, usage.scm_bytes + usage.nvme_bytes);
			/* Entries are counted exactly unless a member is missing or replaced. */
			*entries = MAX(r->lacks_member ? *entries : 0, usage.entries);
			if (lacks_room(t, shard) || (mx->st.full_disks >> d.node & 1) != 0)
				r->roomless_ns = now_of(mx);
		}
	}
	for (uint32_t i = 0; i < NAME_NR; i++)
		name_nr += mx->files[i].exists || mx->taken[i];
	r->most_name_nr = MAX(r->most_name_nr, name_nr);
	r->unclosed_ns = MAX(r->unclosed_ns, unclosed_until_ns(mx));
	r->had_full_disk |= mx->st.full_disks != 0;
	if (now_of(mx) >= r->looked_ns + OUTAGE_LOOK_MS * SC_MS) {
		r->outage_ns +=
		    mx->paused != NULL || has_outage(&mx->st) ? now_of(mx) - r->looked_ns : 0;
		r->looked_ns = now_of(mx);
	}
}

void
reasons_reset(struct mixed *mx)
{
	struct reasons *r = &mx->reasons;

	if (faults_all_whole(&mx->st)) {
		memset(r->most_bytes, 0, sizeof(r->most_bytes));
		r->lacks_member = false;
	}
	memset(r->busy_ns, 0, sizeof(r->busy_ns));
	memset(r->used_ns, 0, sizeof(r->used_ns));
	r->most_name_nr = 0;
	r->had_full_disk = false;
	r->outage_ns = r->silent_ns = r->noticed_ns = 0;
	r->begin_ns = r->looked_ns = now_of(mx);
	reasons_sample(mx);
}

/* --- quotas --- */

void
reasons_limit_begin(struct mixed *mx, struct limit limit)
{
	struct reasons *r = &mx->reasons;

	r->least_limit = (struct limit){MIN(limit.bytes, r->limit.bytes ?: UINT64_MAX),
					MIN(limit.files, r->limit.files ?: UINT64_MAX)};
	r->limit = limit;
	r->limit_ns = UINT64_MAX;
}

void
reasons_limit_end(struct mixed *mx)
{
	mx->reasons.limit_ns = now_of(mx) + OLD_LIMIT_S * SC_SEC;
}

static bool
would_reach_limit(struct mixed *mx, uint64_t since_ns, struct limit more)
{
	const struct reasons *r = &mx->reasons;
	const struct limit limit = since_ns > r->limit_ns ? r->limit : r->least_limit;
	uint64_t bytes = more.bytes, entries = 0, name_nr;

	for (uint32_t n = 0; n < SC_ENGINES_MAX; n++) {
		for (uint32_t t = 0; t < TARGET_MAX; t++) {
			bytes += r->most_bytes[n][t];
			entries += r->lacks_member ? r->most_entries[n][t] : 0;
		}
	}
	name_nr = MAX(r->most_name_nr, (entries + ENTRY_UNIT / 2) / ENTRY_UNIT);
	if (limit.bytes != 0 &&
	    (bytes + FILE_BYTES >= limit.bytes || name_nr + more.files >= limit.files))
		return true;
	fprintf(stderr, "the usage has been at most %lu of %lu bytes, and %lu of %lu files\n",
		bytes, limit.bytes, name_nr, limit.files);
	return false;
}

static bool
has_reached_limit(struct mixed *mx, uint64_t since_ns)
{
	return would_reach_limit(mx, since_ns, (struct limit){0});
}

bool
reasons_reach_limit(struct mixed *mx, struct limit more)
{
	reasons_sample(mx);
	return would_reach_limit(mx, now_of(mx), more);
}

/* --- space --- */

static bool
has_lacked_room(struct mixed *mx, uint64_t since_ns)
{
	const struct reasons *r = &mx->reasons;

	if (mx->has_promise)
		fprintf(stderr, "health had promised that the space suffices\n");
	else if (r->roomless_ns == 0 || r->roomless_ns < since_ns)
		fprintf(stderr, "no target has lacked room since %.3f s; the fullest has %u %%\n",
			(double)r->roomless_ns / SC_SEC, fullness_of(mx).most_pct);
	else if (r->silent_ns != 0 && !mx->warned_full && !mx->fills_disk)
		fprintf(stderr, "health was silent about a full target at %.3f s\n",
			(double)r->silent_ns / SC_SEC);
	else
		return true;
	return false;
}

/* --- judging --- */

bool
is_refusal(struct mixed *mx, int rc)
{
	const bool is_quota = rc == EDQUOT || rc == -DER_QUOTA_LIMIT;
	uint64_t since_ns = now_of(mx);

	if (!is_quota && rc != ENOSPC && rc != -DER_NOSPACE)
		return false;
	reasons_sample(mx);
	for (uint32_t i = 0; i < PROGRAM_NR; i++)
		since_ns = MIN(since_ns, mx->reasons.busy_ns[i] ?: UINT64_MAX);
	since_ns -= LATE_MS * SC_MS;
	if (!(is_quota ? has_reached_limit : has_lacked_room)(mx, since_ns))
		return false;
	mx->refusal_nr++;
	return true;
}

/* The rebuild of the broken servers can fill a target, which may then be unable to store a delayed
 * change, or to finish a truncation that a snapshot waits for. */
bool
reasons_have_settled(struct mixed *mx, uint64_t since_ns)
{
	const struct reasons *r = &mx->reasons;

	reasons_sample(mx);
	return r->noticed_ns != 0 && since_ns > r->noticed_ns && r->roomless_ns < r->begin_ns;
}

void
reasons_check_outage(struct mixed *mx, uint64_t since_ns, const char *what)
{
	if (reasons_have_settled(mx, since_ns))
		mixed_fail(mx, "%s, although the broken servers were noticed long ago", what);
	/* The silence of a node begins with its last renewal. */
	if (mx->paused != NULL &&
	    now_of(mx) >= mx->paused_ns + (SESSION_SILENT_MS - NODE_RENEW_MAX_MS) * SC_MS)
		return;
	if (mx->reasons.outage_ns < OUTAGE_S * SC_SEC && !mx->reasons.had_full_disk &&
	    mx->dead == NULL)
		mixed_fail(mx, "%s, although the outages have lasted only %.1f s", what,
			   (double)mx->reasons.outage_ns / SC_SEC);
}
