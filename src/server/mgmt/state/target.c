/* The moves of a target's recovery state, its invariants, and its stored form: see target.h. */
#include "server/mgmt/state/target.h"

#include <string.h>

#include "cluster/map/map.h"

/* --- the moves --- */

enum field { NO_FIELD, STATE, PART, WISH, TURN, COPY, NEED, EXCLUSION };
enum { ANY = UINT8_MAX, MOVE_MAX = 3 };

static const struct move {
	uint8_t field, from, to;
} moves[EV_NR][MOVE_MAX] = {
    [EV_DOWN] = {{STATE, ANY, TGT_ST_DOWN}},
    [EV_RESYNC] = {{STATE, ANY, TGT_ST_UP}},
    [EV_UP_TO_DATE] = {{STATE, ANY, TGT_ST_UPIN}},

    [EV_FILLED] = {{PART, PART_BLANK, PART_FILLED}, {PART, PART_REPLACEABLE, PART_FAILED}},
    [EV_EMPTIED] = {{PART, PART_RELEASED, PART_RELEASED}, {PART, ANY, PART_BLANK}},
    [EV_FAILED] = {{PART, PART_FILLED, PART_FAILED}, {PART, PART_BLANK, PART_REPLACEABLE}},
    [EV_REPAIRED] = {{PART, PART_FAILED, PART_FILLED}, {PART, PART_REPLACEABLE, PART_FILLED}},
    [EV_RETRIED] = {{PART, PART_FAILED, PART_FILLED}, {PART, PART_REPLACEABLE, PART_BLANK}},
    [EV_REPLACE] = {{PART, PART_FAILED, PART_REPLACEABLE}},
    [EV_RELEASE] = {{PART, ANY, PART_RELEASED},
		    {STATE, ANY, TGT_ST_DOWN},
		    {WISH, ANY, WISH_DRAINED}},
    [EV_RETAKE] = {{PART, PART_RELEASED, PART_BLANK}},

    [EV_ADMIT] = {{WISH, ANY, WISH_MEMBER}, {EXCLUSION, EXCLUSION_RETURNED, EXCLUSION_NONE}},
    [EV_DRAIN] = {{WISH, ANY, WISH_DRAINED}, {EXCLUSION, EXCLUSION_RETURNED, EXCLUSION_NONE}},
    [EV_EXCLUDE] = {{WISH, ANY, WISH_EXCLUDED}, {EXCLUSION, EXCLUSION_RETURNED, EXCLUSION_NONE}},
    [EV_KEEP_OUT] = {{WISH, WISH_MEMBER, WISH_DRAINED}, {WISH, WISH_WITHDRAWN, WISH_EXCLUDED}},
    [EV_KEEP_IN] = {{WISH, WISH_DRAINED, WISH_MEMBER}, {WISH, WISH_EXCLUDED, WISH_WITHDRAWN}},

    [EV_OVERTAKE] = {{TURN, TURN_IN_ORDER, TURN_OVERTAKES}},
    [EV_FALL_IN] = {{TURN, TURN_OVERTAKES, TURN_IN_ORDER}},
    [EV_WAIT] = {{TURN, ANY, TURN_WAITS}},
    [EV_WAKE] = {{TURN, TURN_WAITS, TURN_IN_ORDER}},

    [EV_REBUILT] = {{COPY, COPY_OWN, COPY_FORMER}},
    [EV_SUPERSEDED] = {{COPY, COPY_FORMER, COPY_OWN}, {COPY, COPY_RECALLED, COPY_REVERTED}},
    [EV_REVERT] = {{COPY, COPY_OWN, COPY_REVERTED}, {COPY, COPY_FORMER, COPY_RECALLED}},
    [EV_NEEDED] = {{NEED, NEED_NONE, NEED_LAST_COPY}, {NEED, NEED_GIVEN_UP, NEED_RECLAIMED}},
    [EV_NOT_NEEDED] = {{NEED, NEED_LAST_COPY, NEED_NONE}, {NEED, NEED_RECLAIMED, NEED_GIVEN_UP}},
    [EV_GIVE_UP] = {{NEED, NEED_NONE, NEED_GIVEN_UP}},
    [EV_FORGET_COPY] = {{COPY, ANY, COPY_OWN},
			{NEED, ANY, NEED_NONE},
			{TURN, TURN_WAITS, TURN_IN_ORDER}},

    [EV_DEFER] = {{EXCLUSION, ANY, EXCLUSION_PENDING}},
    [EV_DEFERRED_BACK] = {{EXCLUSION, EXCLUSION_PENDING, EXCLUSION_RETURNED}},
    [EV_DEFERRAL_END] = {{EXCLUSION, ANY, EXCLUSION_NONE}},
};

/* The goals that a target with each role may have, besides that role. */
static const uint32_t goals[] = {
    [TGT_ROLE_NEW] = 1U << TGT_ROLE_IN,
    [TGT_ROLE_IN] = 1U << TGT_ROLE_EXCLUDED | 1U << TGT_ROLE_PARTIAL | 1U << TGT_ROLE_OUT,
    [TGT_ROLE_EXCLUDED] = 1U << TGT_ROLE_IN | 1U << TGT_ROLE_OUT,
    [TGT_ROLE_PARTIAL] = 1U << TGT_ROLE_IN | 1U << TGT_ROLE_OUT,
    [TGT_ROLE_OUT] = 1U << TGT_ROLE_IN,
};

static uint32_t
next_of(enum target_event event, enum field field, uint32_t value)
{
	for (const struct move *m = moves[event]; m < moves[event] + MOVE_MAX; m++)
		if (m->field == field && (m->from == ANY || m->from == value))
			return m->to;
	return value;
}

void
st_target_on(struct st_target *t, enum target_event event)
{
	t->state = next_of(event, STATE, t->state);
	t->part = next_of(event, PART, t->part);
	t->wish = next_of(event, WISH, t->wish);
	t->turn = next_of(event, TURN, t->turn);
	t->copy = next_of(event, COPY, t->copy);
	t->need = next_of(event, NEED, t->need);
	t->exclusion = next_of(event, EXCLUSION, t->exclusion);
}

/* --- the invariants --- */

static const char *
layout_check(const struct st_target *t)
{
	if (t->role > TGT_ROLE_PARTIAL || t->goal > TGT_ROLE_PARTIAL ||
	    (t->goal != t->role && (goals[t->role] >> t->goal & 1) == 0))
		return "its role cannot move to its goal";
	if (t->leave != 0 && (goals[TGT_ROLE_IN] >> t->leave & 1) == 0)
		return "it leaves to a role that no member can get";
	if (t->leave != 0 && t->state != TGT_ST_DOWN && t->leave != TGT_ROLE_PARTIAL &&
	    !st_target_given_up(t))
		return "it runs, and is rebuilt elsewhere although nobody has given it up";
	if (t->recalled != 0 && t->role != TGT_ROLE_IN)
		return "it is recalled, but is no member";
	if (st_target_former(t) && t->role == TGT_ROLE_IN && t->recalled == 0)
		return "it is a member, and has a former copy";
	if (t->part == PART_RELEASED && (t->state != TGT_ST_DOWN || map_role_has_shards(t->role) ||
					 t->goal != t->role || t->copy_to != 0))
		return "it has given its space back, but the pool counts on it";
	if (st_target_given_up(t) && t->state == TGT_ST_UPIN)
		return "it was given up, and serves";
	if (t->exclusion == EXCLUSION_PENDING && t->state != TGT_ST_DOWN)
		return "it runs, and its exclusion is pending";
	return NULL;
}

const char *
st_target_check(const struct st_target *t, uint32_t map_version)
{
	if (t->state != TGT_ST_UPIN && t->state != TGT_ST_DOWN && t->state != TGT_ST_UP)
		return "its state is one that only queries show";
	if (t->marked)
		return "a command has left it marked";
	if (t->fseq > map_version || t->up_ver > map_version || t->in_ver > map_version)
		return "it names a later map version";
	if (t->role == TGT_ROLE_IN && (t->state == TGT_ST_UPIN) != (t->lacks_from == 0))
		return "it is a member whose state contradicts what it lacks";
	if (t->turn == TURN_OVERTAKES && t->state != TGT_ST_UP)
		return "it overtakes, but does not resync";
	if (t->turn == TURN_WAITS && t->lacks_from == 0)
		return "it waits for its turn, but lacks nothing";
	return layout_check(t);
}

/* --- the stored form --- */

void
st_target_store(const struct st_target *t, Ms__SnapTarget *m)
{
	ms__snap_target__init(m);
	m->id = t->id;
	m->rank = t->rank;
	m->index = t->index;
	m->gap = t->gap;
	m->state = t->state;
	m->failed = st_target_failed(t);
	m->blank = st_target_blank(t);
	m->released = t->part == PART_RELEASED;
	m->retire = st_target_retires(t);
	m->excluded = t->wish == WISH_EXCLUDED || t->wish == WISH_WITHDRAWN;
	m->overtakes = t->turn == TURN_OVERTAKES;
	m->waits = t->turn == TURN_WAITS;
	m->reverted = st_target_reverted(t);
	m->former = st_target_former(t);
	m->needed = st_target_needed(t);
	m->given_up = st_target_given_up(t);
	m->exclusion = t->exclusion;
	m->role = t->role;
	m->goal = t->goal;
	m->leave = t->leave;
	m->recalled = t->recalled;
	m->in_ver = t->in_ver;
	m->in_seq = t->in_seq;
	m->out_seq = t->out_seq;
	m->entering = t->entering;
	m->fseq = t->fseq;
	m->up_ver = t->up_ver;
	m->judged_fseq = t->judged_fseq;
	m->lacks_from = t->lacks_from;
	m->lacks_unsure = t->lacks_unsure;
	m->copy_to = t->copy_to;
	m->first_down_ms = t->first_down_ms;
	m->down_ms = t->down_ms;
	m->missed_ver = (uint32_t *)t->absence.missed_ver;
	m->n_missed_ver = m->missed_ver[0] != 0 ? ABSENCE_TOLERATED_MAX : 0;
}

struct st_target
st_target_load(const Ms__SnapTarget *m)
{
	static const uint8_t parts[2][2] = {{PART_FILLED, PART_BLANK},
					    {PART_FAILED, PART_REPLACEABLE}};
	static const uint8_t wishes[2][2] = {{WISH_MEMBER, WISH_WITHDRAWN},
					     {WISH_DRAINED, WISH_EXCLUDED}};
	static const uint8_t turns[2][2] = {{TURN_IN_ORDER, TURN_OVERTAKES},
					    {TURN_WAITS, TURN_WAITS}};
	static const uint8_t copies[2][2] = {{COPY_OWN, COPY_REVERTED},
					     {COPY_FORMER, COPY_RECALLED}};
	static const uint8_t needs[2][2] = {{NEED_NONE, NEED_LAST_COPY},
					    {NEED_GIVEN_UP, NEED_RECLAIMED}};
	struct st_target t = {
	    .id = m->id,
	    .rank = m->rank,
	    .index = m->index,
	    .gap = m->gap,
	    .state = m->state,
	    .part = m->released ? PART_RELEASED : parts[m->failed != 0][m->blank != 0],
	    .wish = wishes[m->retire != 0][m->excluded != 0],
	    .turn = turns[m->waits != 0][m->overtakes != 0],
	    .copy = copies[m->former != 0][m->reverted != 0],
	    .need = needs[m->given_up != 0][m->needed != 0],
	    .exclusion = m->exclusion,
	    .role = m->role,
	    .goal = m->goal,
	    .leave = m->leave,
	    .recalled = m->recalled,
	    .in_ver = m->in_ver,
	    .in_seq = m->in_seq,
	    .out_seq = m->out_seq,
	    .entering = m->entering,
	    .fseq = m->fseq,
	    .up_ver = m->up_ver,
	    .judged_fseq = m->judged_fseq,
	    .lacks_from = m->lacks_from,
	    .lacks_unsure = m->lacks_unsure,
	    .copy_to = m->copy_to,
	    .first_down_ms = m->first_down_ms,
	    .down_ms = m->down_ms,
	};

	if (m->n_missed_ver == ABSENCE_TOLERATED_MAX)
		memcpy(t.absence.missed_ver, m->missed_ver, sizeof(t.absence.missed_ver));
	return t;
}
