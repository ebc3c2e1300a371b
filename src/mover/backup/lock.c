/*
 * Locks between the processes of a backup, which may run on several nodes.
 *
 * A lock is an attribute of the source container (claim.h). The child at a second site can outlive
 * its mover, and execute requests that a stalled link delivers late. It therefore takes each lock
 * in the destination too.
 */

#include "mover/backup/backup.h"
#include "mover/remote/remote.h"
#include "client/lib/for_dfs.h"

enum {
	PAUSE_MIN_MS = 20,
	PAUSE_MAX_MS = 1000,
	PART_WAIT_MS = 3000, /* the handle of a process that was just killed is closed by then */
};

void
lock_release(struct backup *b, struct lock *lock)
{
	if (lock->far_name[0] != '\0')
		remote_claim_release(b->dst.remote, b->dst.remote_cont, lock->far_name);
	lock->far_name[0] = '\0';
	claim_release(b->src.t.coh, lock->name);
}

/* A rival that only looks sets no attribute, so waiting processes do not keep each other out. */
static int
near_try(struct backup *b, const struct claim *claim, bool again, struct lock *lock)
{
	const struct claimer who = {b->src.t.coh, dc_cont_token, dc_cont_silence};
	int rc = again ? claim_test(&who, claim) : 0;

	return rc != 0 ? rc : claim_try(&who, claim, lock->name);
}

static int
far_try(struct backup *b, const struct claim *claim, bool again, struct lock *lock)
{
	return remote_claim(b->dst.remote, b->dst.remote_cont, claim, lock->far_name);
}

static int
tries_run(struct backup *b, const struct claim *claim, uint64_t wait_ms, struct lock *lock,
	  int (*try)(struct backup *b, const struct claim *claim, bool again, struct lock *lock))
{
	uint64_t pause_ms = PAUSE_MIN_MS, waited_ms = 0;
	int rc = try(b, claim, false, lock);

	while (rc == -DER_BUSY && waited_ms < wait_ms) {
		const uint64_t ms = 1 + dc_random() % pause_ms;

		dc_sleep(ms * 1000000);
		waited_ms += ms;
		pause_ms = pause_ms * 2 < PAUSE_MAX_MS ? pause_ms * 2 : PAUSE_MAX_MS;
		rc = try(b, claim, true, lock);
	}
	return rc;
}

/* Whoever has the lock there has lost its mover, or we would not have the lock here. */
static int
far_take(struct backup *b, const struct claim *claim, struct lock *lock)
{
	int rc = b->dst.remote_cont != 0 ? tries_run(b, claim, PART_WAIT_MS, lock, far_try) : 0;

	if (rc == -DER_BUSY)
		return ui_fail(
		    b->ui, rc,
		    "the daos_remote of an interrupted backup still runs for %s, and could "
		    "overwrite newer files; end it on that host, or wait until its connection has "
		    "ended",
		    b->dst.text);
	if (rc == -DER_UNREACH)
		return dst_fail(b, ETIMEDOUT);
	return rc == 0 ? 0
		       : ui_fail_der(
			     b->ui, rc,
			     "failed to set an attribute of %s, which a backup needs as its lock",
			     b->dst.text);
}

static int
lock_take(struct backup *b, const struct claim *claim, uint64_t wait_ms, struct lock *lock)
{
	int rc = tries_run(b, claim, wait_ms, lock, near_try);

	if (rc == -DER_BUSY)
		return ui_fail(b->ui, rc, "another backup to %s is running", b->dst.text);
	return rc == 0 ? far_take(b, claim, lock)
		       : ui_fail_der(
			     b->ui, rc,
			     "failed to set an attribute of %s, which a backup needs as its lock",
			     b->src.text);
}

int
lock_wait(struct backup *b, const char *key, struct lock *lock)
{
	struct claim claim = {0};

	snprintf(claim.family, sizeof(claim.family), LOCK_PREFIX "%s.state.", key);
	return lock_take(b, &claim, UINT64_MAX, lock);
}

int
lock_part(struct backup *b, struct lock *lock)
{
	struct claim claim = {.part_idx = b->part_idx + 1, .part_nr = b->copy.part_nr};

	snprintf(claim.family, sizeof(claim.family), LOCK_PREFIX "%s.part.", b->state.id);
	return lock_take(b, &claim, PART_WAIT_MS, lock);
}

/* Its source may be gone, closed to this user, or in another system. */
int
lock_other_test(struct backup *b)
{
	char pool[DAOS_PROP_MAX_LABEL_BUF_LEN] = "", cont[DAOS_UUID_STR_SIZE];
	struct claimer who = {.token = dc_cont_token, .silence = dc_cont_silence};
	struct claim claim = {0};
	daos_handle_t poh;
	int rc = 0;

	snprintf(claim.family, sizeof(claim.family), LOCK_PREFIX "%s.part.", b->state.id);
	uuid_unparse_lower(b->state.container, cont);
	if (sscanf(b->state.source, "daos://%127[^/]", pool) != 1 ||
	    daos_pool_connect(pool, NULL, DAOS_PC_RO, &poh, NULL, NULL) != 0)
		return 0;
	if (daos_cont_open(poh, cont, DAOS_COO_RO, &who.coh, NULL, NULL) == 0) {
		for (uint32_t ms = 0;
		     (rc = claim_test(&who, &claim)) == -DER_BUSY && ms < PART_WAIT_MS;
		     ms += PAUSE_MAX_MS)
			dc_sleep(PAUSE_MAX_MS * 1000000ULL);
		daos_cont_close(who.coh, NULL);
	}
	daos_pool_disconnect(poh, NULL);
	return rc == -DER_BUSY ? ui_fail(b->ui, rc, "another backup to %s is running", b->dst.text)
			       : 0;
}

int
lock_shares(struct backup *b, bool all, struct lock *lock)
{
	struct claim claim = {.part_idx = all ? 0 : b->part_idx + 1,
			      .part_nr = all ? 0 : b->copy.part_nr};

	snprintf(claim.family, sizeof(claim.family), LOCK_PREFIX "%s.send.", b->state.id);
	return b->copy.part_nr > 1 ? lock_take(b, &claim, UINT64_MAX, lock) : 0;
}
