/*
 * What pool and container tell about themselves, against what a run of the model test has done:
 * settings, epochs, space, intents; and that the scrubbers find nothing.
 */
#include "store/vos/model/vos_model_run.h"

static int
survey_settings(const struct run *r)
{
	struct vos_cont_conf conf;
	const uint64_t *keep;
	uint32_t nr;

	vos_cont_conf_get(r->cont, &conf);
	check(conf.csum_type == r->conf.csum_type);
	check(conf.csum_type == 0 || conf.csum_chunk == r->conf.csum_chunk);
	check(vos_cont_floor(r->cont) == r->floor);
	keep = vos_cont_kept(r->cont, &nr);
	check(nr == r->keep_nr && (nr == 0 || memcmp(keep, r->keep, nr * sizeof(*keep)) == 0));
	return 0;
}

/* Of what aggregation has passed, an object may be gone with all its epochs. */
static int co_fn
survey_epochs(const struct run *r)
{
	uint64_t newest[VM_OBJS] = {0}, epoch;

	for (uint32_t i = 0; i < r->done_nr; i++) {
		const struct txn *t = &r->done[i];

		check(vos_pool_max_epoch(r->t.pool) >= t->ref.epoch);
		for (uint32_t j = 0; j < t->nr; j++)
			if (t->ref.epoch > newest[t->op[j].obj])
				newest[t->op[j].obj] = t->ref.epoch;
	}
	for (uint32_t obj = 0; obj < VM_OBJS; obj++) {
		struct vos_oid oid = vm_oid(obj);

		if (newest[obj] <= r->below)
			continue;
		check_rc(vos_obj_max_epoch(r->cont, &oid, &epoch), 0);
		check(epoch >= newest[obj] && epoch <= r->now);
	}
	return 0;
}

static int
count_cont(const uuid_t uuid, void *arg)
{
	++*(uint32_t *)arg;
	return 0;
}

/* Copies were destroyed: all blocks in use are the one container's. */
static int co_fn
survey_space(const struct run *r)
{
	struct vos_cont_space cont;
	struct vos_space pool;
	uint32_t cont_nr = 0;

	check_rc(vos_cont_list(r->t.pool, count_cont, &cont_nr), 0);
	check(cont_nr == 1);
	vos_pool_settle(r->t.pool);
	vos_pool_space(r->t.pool, &pool);
	vos_cont_space(r->cont, &cont);
	check(cont.nvme_used == pool.nvme_used && cont.scm_used <= pool.scm_used);
	check(pool.nvme_reserved == 0);
	return 0;
}

/* A listing of intents that stops after each. */
struct intents {
	const struct run *r;
	uint32_t seen; /* a bit for each of r->pending */
	bool took;
};

static int
see_intent(const struct vos_dtx_info *info, void *arg)
{
	struct intents *in = arg;
	uint32_t i = 0;

	if (in->took)
		return 1;
	while (i < in->r->pending_nr &&
	       memcmp(&in->r->pending[i].ref, &info->ref, sizeof(info->ref)) != 0)
		i++;
	check(i < in->r->pending_nr && !(in->seen & 1u << i));
	check(info->part_len == 3 && memcmp(info->part, "abc", 3) == 0);
	in->seen |= 1u << i;
	in->took = true;
	return 0;
}

static int co_fn
survey_intents(const struct run *r)
{
	struct intents in = {.r = r};
	struct vos_dtx_id after = {0};
	uint64_t oldest = UINT64_MAX;

	do {
		in.took = false;
		check_rc(vos_dtx_list(r->cont, 1 << VOS_DTX_PREPARED, &after, see_intent, &in), 0);
	} while (in.took);
	check(in.seen == (1u << r->pending_nr) - 1);
	for (uint32_t i = 0; i < r->pending_nr; i++) {
		if (r->pending[i].ref.epoch < oldest)
			oldest = r->pending[i].ref.epoch;
	}
	check(vos_dtx_oldest(r->cont) == oldest);
	return 0;
}

int co_fn
survey_all(const struct run *r)
{
	check_rc(survey_settings(r), 0);
	check_rc(survey_epochs(r), 0);
	check_rc(survey_intents(r), 0);
	return survey_space(r);
}

int co_fn
survey_scrub(const struct run *r)
{
	struct vos_csum_stats stats;
	struct vos_scrub *scrub;
	uint32_t pos = 0, bad_nr;
	uint64_t bytes;
	bool more;

	check_rc(vos_scrub_create(r->cont, &scrub), 0);
	do
		check_rc(vos_scrub_step(scrub, 10000, &bytes, &more), 0);
	while (more);
	vos_scrub_destroy(scrub);
	vos_pool_csum_stats(r->t.pool, &stats);
	check(stats.bad_nr == 0 && stats.scrub_bad_nr == 0);
	do {
		check_rc(vos_pool_scrub(r->t.pool, 1 << 20, &pos, &bytes, &bad_nr), 0);
		check(bad_nr == 0);
	} while (pos != 0);
	return 0;
}
