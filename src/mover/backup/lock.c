/*
 * Locks between the processes of a backup, which may run on several nodes.
 *
 * A lock is an attribute of the source container (claim.h). A destination whose writes can
 * outlive this process takes each lock too (side_claim()).
 */

#include "base/time_units.h"
#include "mover/backup/backup.h"
#include <sys/param.h>

#include "client/lib/for_dfs.h"

enum {
	PAUSE_MIN_MS = 20,
	PAUSE_MAX_MS = 1000,
	PART_WAIT_MS = 3000, /* the handle of a process that was just killed is closed by then */
};

void
lock_release(struct backup *b, struct lock *lock)
{
	side_claim_release(&b->dst, lock->far_name);
	claim_release(b->src.t.coh, lock->name);
}

/* Try to take a lock, in the source or with is_far in the destination, until wait_ms have passed. A
 * waiting process first only looks, which sets no attribute, so waiting processes do not keep each
 * other out. */
static int
tries_run(struct backup *b, const struct claim *claim, uint64_t wait_ms, bool is_far, char *name)
{
	const struct claimer who = {b->src.t.coh, dc_cont_token, dc_cont_silence};
	uint64_t pause_ms = PAUSE_MIN_MS, waited_ms = 0;
	int rc = is_far ? side_claim(&b->dst, claim, name) : claim_try(&who, claim, name);

	while (rc == -DER_BUSY && waited_ms < wait_ms) {
		const uint64_t ms = 1 + dc_random() % pause_ms;

		dc_sleep(ms * MS_NS);
		waited_ms += ms;
		pause_ms = MIN(2 * pause_ms, PAUSE_MAX_MS);
		rc = is_far ? side_claim(&b->dst, claim, name) : claim_test(&who, claim) ?: claim_try(&who, claim, name);
	}
	return rc;
}

static struct claim
claim_of(const char *key, const char *kind, uint32_t part_idx, uint32_t part_nr)
{
	struct claim claim = {.part_idx = part_idx, .part_nr = part_nr};

	snprintf(claim.family, sizeof(claim.family), LOCK_PREFIX "%s.%s.", key, kind);
	return claim;
}

static int
lock_take(struct backup *b, struct claim claim, uint64_t wait_ms, struct lock *lock)
{
	const struct side *at = &b->src;
	int rc = tries_run(b, &claim, wait_ms, false, lock->name);

	if (rc == -DER_BUSY)
		return ui_fail(b->ui, rc, "another backup to %s is running", b->dst.text);
	if (rc == 0) {
		at = &b->dst;
		rc = tries_run(b, &claim, PART_WAIT_MS, true, lock->far_name);
	}
	/* The lock in the source is ours. So whoever has the one in the destination works for a
	 * mover that has ended. */
	if (rc == -DER_BUSY)
		return side_refuse_claimed(at);
	if (rc == -DER_UNREACH && at == &b->dst)
		return dst_fail(b, ETIMEDOUT);
	return ui_fail_der(b->ui, rc,
			   "failed to set an attribute of %s, which a backup needs as its lock",
			   at->text);
}

int
lock_wait(struct backup *b, const char *key, struct lock *lock)
{
	return lock_take(b, claim_of(key, "state", 0, 0), UINT64_MAX, lock);
}

int
lock_part(struct backup *b, struct lock *lock)
{
	return lock_take(b, claim_of(b->state.id, "part", b->opt->part_idx + 1, b->copy.part_nr),
			 PART_WAIT_MS, lock);
}

/* The source of that other backup may be gone, closed to this user, or in another system. It then
 * counts as not running. */
int
lock_other_test(struct backup *b)
{
	char pool[DAOS_PROP_MAX_LABEL_BUF_LEN] = "", cont[DAOS_UUID_STR_SIZE];
	struct claimer who = {.token = dc_cont_token, .silence = dc_cont_silence};
	const struct claim claim = claim_of(b->state.id, "part", 0, 0);
	daos_handle_t poh;
	int rc = 0;

	uuid_unparse_lower(b->state.container, cont);
	if (sscanf(b->state.source, "daos://%127[^/]", pool) != 1 ||
	    daos_pool_connect(pool, NULL, DAOS_PC_RO, &poh, NULL, NULL) != 0)
		return 0;
	if (daos_cont_open(poh, cont, DAOS_COO_RO, &who.coh, NULL, NULL) == 0) {
		for (uint32_t ms = 0;
		     (rc = claim_test(&who, &claim)) == -DER_BUSY && ms < PART_WAIT_MS;
		     ms += PAUSE_MAX_MS)
			dc_sleep(PAUSE_MAX_MS * MS_NS);
		daos_cont_close(who.coh, NULL);
	}
	daos_pool_disconnect(poh, NULL);
	return rc == -DER_BUSY ? ui_fail(b->ui, rc, "another backup to %s is running", b->dst.text)
			       : 0;
}

int
lock_shares(struct backup *b, bool all, struct lock *lock)
{
	const struct claim claim = claim_of(b->state.id, "send", all ? 0 : b->opt->part_idx + 1,
					    all ? 0 : b->copy.part_nr);

	return b->copy.part_nr > 1 ? lock_take(b, claim, UINT64_MAX, lock) : 0;
}
