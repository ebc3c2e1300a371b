/*
 * The system time. Every epoch and every expiry comes from it, so that no machine's clock can put a
 * wrong time into storage. The leader's system clock is the reference: its answers to joins and
 * heartbeats set the engines' clocks, and a new leader continues from its engine's clock.
 *
 * With each heartbeat, the leader steers the system time towards the *agreed* clock, which is the
 * median of the servers' wall clocks.
 *
 * - While the system time is ahead, it is set back by only a tenth of the elapsed time, because
 *   later epochs must be higher. It thus runs 10 % slow.
 * - Once it is set, it steps forward by more than SMALL_MS only after the agreed clock has been
 *   ahead for STEP_AFTER_MS, because a step by mistake cannot be undone.
 * - It steps forward at once to any time that an engine has stored or is giving out.
 *
 * A leader that has just started has only the time of its storage. It sets its clock from an engine
 * that has kept running, or when two servers agree. It grants no lease for up to SET_WAIT_MS until
 * then. A system without pools has no epochs to protect, and its time follows the agreed clock in
 * both directions.
 */
#define LOG_FACILITY "mgmt"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "runtime/system_clock.h"
#include "server/mgmt/leader/leader.h"

constexpr int64_t MS = MS_NS; /* signed, as the offsets of clocks are */
/* Epochs overflow in 2057. A wall clock beyond 2055 counts as the earliest possible time. */
#define WALL_MAX_NS 2713910400000000000ull

enum {
	STEP_AFTER_MS = 30000,
	SET_WAIT_MS = 2000,
	STEER_EVERY_MS = 200,
	SLEW_ONE_IN = 10,
	SLEW_MAX_MS = 100,       /* the most that one correction holds the time back */
	SMALL_MS = 500,          /* a smaller difference may be only the delay of a report */
	STORED_AHEAD_MS = 1500,  /* a running engine accepts epochs that are ahead by nearly this */
	STEPS_SENT_MS = 120000,  /* longer than anybody looks back with env_unstepped_ns() */
	WRONG_FOR_MS = 900,      /* a single wrong report may have been delayed */
	CLIENT_WRONG_S = 120,    /* a client may repeat a request for a minute */
	CLIENT_KEPT_MS = 600000, /* for so long health reports a client's wrong clock */
};

static struct system_clock *
clock_of(const struct mgmt *mgmt)
{
	return system_clock_of(xs_env(mgmt->xs));
}

static int64_t
now_ns(struct mgmt *mgmt)
{
	return (int64_t)xs_now_fresh_ns(mgmt->xs);
}

static bool
is_provisional(const struct mgmt *mgmt)
{
	return mgmt->st->pools.nr == 0;
}

/* Tell whether nobody has used the system time yet, so that it may be set without recording a
 * step. */
static bool
is_unused(const struct mgmt *mgmt)
{
	return is_provisional(mgmt) ||
	       (clock_of(mgmt)->mode == SYSTEM_CLOCK_UNSET && !mgmt->clock.served);
}

static void
forward_to(struct mgmt *mgmt, uint64_t time_ns, const char *why)
{
	struct system_clock *clock = clock_of(mgmt);
	uint64_t now = system_clock_ns(clock);

	if (time_ns <= now)
		return;
	if (is_unused(mgmt) || time_ns - now <= SMALL_MS * MS) {
		system_clock_set(clock, time_ns);
		return;
	}
	log_warn("the system time steps forward by %.1f s, %s", (double)(time_ns - now) / SECOND_NS,
		 why);
	system_clock_step(clock, time_ns);
}

/* Reset the state at the start of a leadership. Call this before any use of the time. */
static void
leadership_begin(struct mgmt *mgmt)
{
	struct system_clock *clock = clock_of(mgmt);
	uint64_t logged_ns = mgmt->st->now_ms * MS;

	if (mgmt->clock.since_ns != 0 && mgmt->clock.epoch == mgmt->epoch)
		return;
	mgmt->clock = (struct ms_clock){.epoch = mgmt->epoch, .since_ns = now_ns(mgmt) | 1};
	for (uint32_t i = 0; i < mgmt->beat_nr; i++)
		mgmt->beats[i].clock = (struct rank_clock){0};
	if (logged_ns > system_clock_ns(clock) + SMALL_MS * MS)
		forward_to(mgmt, logged_ns, "to the newest time in the log");
}

static bool
has_waited(struct mgmt *mgmt)
{
	return now_ns(mgmt) - (int64_t)mgmt->clock.since_ns >= SET_WAIT_MS * MS;
}

static bool
is_current(const struct rank_clock *c, int64_t now)
{
	return c->at_ns != 0 && now - (int64_t)c->at_ns < LEASE_MS * MS;
}

static int
cmp_offsets(const void *a, const void *b)
{
	int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return x < y ? -1 : x > y;
}

/* Tell whether these sorted offsets suffice to set the system time for the first time: two of them
 * agree, or no more reports are to be expected. */
static bool
are_enough(struct mgmt *mgmt, const int64_t *offsets, uint32_t nr)
{
	for (uint32_t i = 1; i < nr; i++)
		if (offsets[i] - offsets[i - 1] <= MS_CLOCK_WRONG_MS * MS)
			return true;
	return nr >= mgmt->st->rank_nr || (has_waited(mgmt) && (nr > 1 || mgmt->st->rank_nr <= 2));
}

/* Compute the agreed clock, which is the median of the ranks' clocks. Of an even number, it takes
 * the value between the two middle ones that is closest to the system time. Returns false if too
 * few ranks have reported. */
static bool
agreed_clock_update(struct mgmt *mgmt)
{
	const struct system_clock *clock = clock_of(mgmt);
	int64_t *offsets = mem_calloc(mgmt->beat_nr + 1, sizeof(*offsets));
	int64_t now = now_ns(mgmt), agreed = (int64_t)system_clock_ns(clock) - now;
	int64_t own = (int64_t)env_machine_ns(&clock->env) - now;
	uint32_t nr = 0;
	bool agrees;

	for (uint32_t i = 0; offsets != NULL && i < mgmt->beat_nr; i++)
		if (is_current(&mgmt->beats[i].clock, now))
			offsets[nr++] = mgmt->beats[i].clock.offset_ns;
	if (nr > 0)
		qsort(offsets, nr, sizeof(*offsets), cmp_offsets);
	agrees = nr > 0 && (clock->mode == SYSTEM_CLOCK_SET || are_enough(mgmt, offsets, nr));
	if (agrees) {
		if (agreed < offsets[(nr - 1) / 2])
			agreed = offsets[(nr - 1) / 2];
		if (agreed > offsets[nr / 2])
			agreed = offsets[nr / 2];
		/* Prefer this machine's clock if it is close to the median, because the reports
		 * were delayed on their way. The first ones may also have waited for the leader. */
		if (agreed - own <= SMALL_MS * MS &&
		    own - agreed <= (is_unused(mgmt) ? MS_CLOCK_WRONG_MS : SMALL_MS) * MS)
			agreed = own;
		mgmt->clock.agreed_offset_ns = agreed;
		mgmt->clock.has_agreed = true;
	}
	free(offsets);
	return agrees;
}

static uint64_t
newest_stored_ns(const struct mgmt *mgmt)
{
	uint64_t newest = mgmt->st->now_ms * MS;

	for (uint32_t i = 0; i < mgmt->beat_nr; i++)
		if (mgmt->beats[i].clock.stored_ns > newest)
			newest = mgmt->beats[i].clock.stored_ns;
	return newest > SYSTEM_TIME_FIRST_NS ? newest : SYSTEM_TIME_FIRST_NS;
}

static void
steer(struct mgmt *mgmt)
{
	struct system_clock *clock = clock_of(mgmt);
	struct ms_clock *c = &mgmt->clock;
	int64_t now = now_ns(mgmt), passed = now - (int64_t)c->steered_ns, behind, slew;
	uint64_t agreed;

	if ((!is_unused(mgmt) && passed < STEER_EVERY_MS * MS) || !agreed_clock_update(mgmt))
		return;
	c->steered_ns = now;
	agreed = ms_agreed_ns(mgmt);
	behind = (int64_t)(agreed - system_clock_ns(clock));
	if (behind <= SMALL_MS * MS)
		c->behind_since_ns = 0;
	else if (c->behind_since_ns == 0)
		c->behind_since_ns = now;
	if (is_provisional(mgmt)) {
		uint64_t stored = newest_stored_ns(mgmt);

		system_clock_set(clock, agreed > stored ? agreed : stored);
	} else if (behind < 0) {
		slew = passed / SLEW_ONE_IN < SLEW_MAX_MS * MS ? passed / SLEW_ONE_IN
							       : SLEW_MAX_MS * MS;
		system_clock_set(clock, system_clock_ns(clock) - (-behind < slew ? -behind : slew));
	} else if (c->behind_since_ns == 0 || clock->mode == SYSTEM_CLOCK_UNSET ||
		   now - (int64_t)c->behind_since_ns >= STEP_AFTER_MS * MS) {
		forward_to(mgmt, agreed, "to the clocks of most servers");
	}
	system_clock_set_mode(clock, SYSTEM_CLOCK_SET);
}

static int64_t
error_ms(const struct mgmt *mgmt, int64_t offset_ns)
{
	int64_t ms = (offset_ns - mgmt->clock.agreed_offset_ns) / MS;

	return mgmt->clock.has_agreed && llabs(ms) > MS_CLOCK_WRONG_MS ? ms : 0;
}

static void
rank_clock_check(struct mgmt *mgmt, struct beat *b, bool was_wrong)
{
	int64_t ms = error_ms(mgmt, b->clock.offset_ns);

	if (ms == 0)
		b->clock.wrong_since_ns = 0;
	else if (b->clock.wrong_since_ns == 0)
		b->clock.wrong_since_ns = b->clock.at_ns;
	if (was_wrong && ms == 0)
		log_note("the clock of rank %u agrees with the others again", b->rank);
	else if (!was_wrong && ms_rank_clock_error_ms(mgmt, b->rank) != 0)
		log_warn("the clock of rank %u is %lld s %s; the rank uses the system time instead",
			 b->rank, llabs(ms) / 1000, ms > 0 ? "ahead" : "behind");
}

static bool
has_been_wrong(const struct rank_clock *c)
{
	return c->wrong_since_ns != 0 && c->at_ns - c->wrong_since_ns >= WRONG_FOR_MS * MS;
}

/* Adopt the system time that an engine has from an earlier leader, if this leader has none or has
 * missed a step. An engine without a lease is not trusted for a step, because it may only have
 * missed that the time was running slow. */
static void
time_adopt(struct mgmt *mgmt, const Mgmt__ClockReport *report)
{
	struct system_clock *clock = clock_of(mgmt);

	if (clock->mode == SYSTEM_CLOCK_UNSET) {
		forward_to(mgmt, report->time_ns, "to the time of a rank");
		system_clock_set_mode(clock, SYSTEM_CLOCK_SET);
	} else if (report->has_lease &&
		   report->time_ns > system_clock_ns(clock) + HLC_AHEAD_MAX_NS) {
		forward_to(mgmt, report->time_ns, "to the time of a rank");
	}
}

void
ms_clock_heard(struct mgmt *mgmt, uint32_t rank, const Mgmt__ClockReport *report, bool joining)
{
	struct system_clock *clock = clock_of(mgmt);
	struct beat *b = clock != NULL ? ms_beat(mgmt, rank, true) : NULL;
	uint64_t wall_ns;
	bool was_wrong;

	if (b == NULL)
		return;
	leadership_begin(mgmt);
	was_wrong = has_been_wrong(&b->clock);
	/* A rank that reports no clock is assumed to agree with this machine. */
	wall_ns = report != NULL ? report->wall_ns : env_machine_ns(&clock->env);
	if (wall_ns > WALL_MAX_NS)
		wall_ns = HLC_EPOCH_NS;
	if (report != NULL && report->stored_ns < WALL_MAX_NS) {
		b->clock.stored_ns = report->stored_ns;
		if (report->stored_ns >
		    system_clock_ns(clock) + (joining ? 0 : STORED_AHEAD_MS * MS))
			forward_to(mgmt, report->stored_ns, "to epochs that a rank has stored");
	}
	if (report != NULL && report->time_ns != 0 && report->time_ns < WALL_MAX_NS &&
	    !is_provisional(mgmt) && !joining)
		time_adopt(mgmt, report);
	/* A join may have waited long for a leader, so its wall clock is of no use. */
	if (joining)
		return;
	b->clock.at_ns = now_ns(mgmt);
	b->clock.offset_ns = (int64_t)(wall_ns - b->clock.at_ns);
	steer(mgmt);
	rank_clock_check(mgmt, b, was_wrong);
}

bool
ms_clock_serves(struct mgmt *mgmt)
{
	const struct system_clock *clock = clock_of(mgmt);

	if (clock != NULL && clock->mode == SYSTEM_CLOCK_UNSET && !has_waited(mgmt))
		return false;
	mgmt->clock.served = true;
	return true;
}

uint64_t
ms_agreed_ns(struct mgmt *mgmt)
{
	int64_t agreed = now_ns(mgmt) + mgmt->clock.agreed_offset_ns;

	if (!mgmt->clock.has_agreed)
		return env_machine_ns(xs_env(mgmt->xs));
	return agreed > 0 ? (uint64_t)agreed : 0;
}

Mgmt__SystemTime *
ms_time_msg(struct mgmt *mgmt, struct arena *a)
{
	struct system_clock *clock = clock_of(mgmt);
	struct clock_step steps[SYSTEM_CLOCK_STEPS];
	struct {
		Mgmt__SystemTime time;
		uint64_t ago_ms[SYSTEM_CLOCK_STEPS], size_ns[SYSTEM_CLOCK_STEPS];
	} *m = clock != NULL ? arena_alloc(a, sizeof(*m)) : NULL;

	if (m == NULL)
		return NULL;
	leadership_begin(mgmt);
	mgmt__system_time__init(&m->time);
	m->time.time_ns = system_clock_ns(clock);
	m->time.wall_ns = mgmt->clock.has_agreed ? ms_agreed_ns(mgmt) : 0;
	m->time.unset = clock->mode == SYSTEM_CLOCK_UNSET;
	m->time.provisional = is_provisional(mgmt);
	m->time.n_step_ago_ms = m->time.n_step_ns = system_clock_steps(clock, STEPS_SENT_MS, steps);
	for (size_t i = 0; i < m->time.n_step_ns; i++) {
		m->ago_ms[i] = steps[i].ago_ms;
		m->size_ns[i] = steps[i].size_ns;
	}
	m->time.step_ago_ms = m->ago_ms;
	m->time.step_ns = m->size_ns;
	return &m->time;
}

void
ms_clock_stamp(struct mgmt *mgmt, Ms__Cmd *cmd)
{
	struct system_clock *clock = clock_of(mgmt);
	uint64_t now;

	if (clock != NULL)
		leadership_begin(mgmt);
	/* Without pools the system time may still go back, so it must not be stored in the state
	 * yet. */
	if (clock != NULL && is_provisional(mgmt) && cmd->kind != MS_CMD_POOL_BEGIN) {
		cmd->now_ms = mgmt->st->now_ms;
		return;
	}
	now = env_real_ns(xs_env(mgmt->xs));
	cmd->now_ms = now / MS;
	cmd->now_hlc = hlc_now(&mgmt->hlc, now);
}

void
ms_client_clock_heard(struct mgmt *mgmt, const Mgmt__Credential *cred)
{
	struct client_clock *all = mgmt->clock.clients, *slot = all;
	int64_t ahead_s;

	if (cred == NULL || cred->machine[0] == '\0' || cred->made_s == 0 ||
	    cred->made_s > UINT32_MAX || !mgmt->clock.has_agreed)
		return;
	ahead_s = (int64_t)cred->made_s - (int64_t)(ms_agreed_ns(mgmt) / (1000 * MS));
	for (struct client_clock *c = all; c < all + MS_CLIENT_CLOCKS; c++) {
		if (strncmp(c->machine, cred->machine, sizeof(c->machine) - 1) == 0)
			*c = (struct client_clock){0};
		if (c->at_ns < slot->at_ns)
			slot = c;
	}
	if (llabs(ahead_s) <= CLIENT_WRONG_S)
		return;
	*slot = (struct client_clock){.ahead_ms = ahead_s * 1000, .at_ns = now_ns(mgmt)};
	snprintf(slot->machine, sizeof(slot->machine), "%s", cred->machine);
}

int64_t
ms_rank_clock_error_ms(struct mgmt *mgmt, uint32_t rank)
{
	const struct beat *b = ms_beat(mgmt, rank, false);

	if (b == NULL || !is_current(&b->clock, now_ns(mgmt)) || !has_been_wrong(&b->clock))
		return 0;
	return error_ms(mgmt, b->clock.offset_ns);
}

int64_t
ms_client_clock_error_ms(struct mgmt *mgmt, const struct client_clock *client)
{
	return client->at_ns != 0 && now_ns(mgmt) - (int64_t)client->at_ns < CLIENT_KEPT_MS * MS
		   ? client->ahead_ms
		   : 0;
}

int64_t
ms_system_time_error_ms(struct mgmt *mgmt)
{
	const struct system_clock *clock = clock_of(mgmt);

	return clock != NULL ? error_ms(mgmt, (int64_t)system_clock_ns(clock) - now_ns(mgmt)) : 0;
}
