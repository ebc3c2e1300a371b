/* Tests of a target's recovery state: its stored form, its transitions and its invariants. */
#include <stdcountof.h>

#include "server/mgmt/state/tests/test_state.h"

enum { FLAG_NR = 10, MAP_VERSION = 9 };

static Ms__SnapTarget
stored_with(uint32_t flags)
{
	Ms__SnapTarget m = MS__SNAP_TARGET__INIT;
	protobuf_c_boolean *fields[FLAG_NR] = {&m.overtakes, &m.waits,    &m.failed, &m.blank,
					       &m.retire,    &m.excluded, &m.former, &m.reverted,
					       &m.needed,    &m.given_up};

	m.state = TGT_ST_UPIN;
	for (uint32_t i = 0; i < FLAG_NR; i++)
		*fields[i] = (flags >> i & 1) != 0;
	return m;
}

/* Replicas of earlier releases keep the flags, and must get the same bytes. */
static void
test_flags_survive(void **state)
{
	for (uint32_t flags = 0; flags < 1U << FLAG_NR; flags++) {
		Ms__SnapTarget m = stored_with(flags), again;
		struct st_target t = st_target_load(&m);
		uint8_t before[64], after[64];
		size_t len = ms__snap_target__pack(&m, before);

		if (m.overtakes && m.waits) /* no release stores that */
			continue;
		st_target_store(&t, &again);
		assert_int_equal(ms__snap_target__pack(&again, after), len);
		assert_memory_equal(before, after, len);
	}
}

/* No event moves a target a second time. */
static void
test_events_are_idempotent(void **state)
{
	static const uint32_t states[] = {TGT_ST_UPIN, TGT_ST_DOWN, TGT_ST_UP};

	for (enum target_event event = 0; event < EV_NR; event++) {
		bool moves = false;

		for (uint32_t i = 0; i < 9U << FLAG_NR; i++) {
			Ms__SnapTarget m = stored_with(i);
			struct st_target t, once;

			m.state = states[(i >> FLAG_NR) % 3];
			m.exclusion = (i >> FLAG_NR) / 3;
			m.released = i == 0;
			t = st_target_load(&m);
			memcpy(&once, &t, sizeof(t));
			st_target_on(&once, event);
			moves |= memcmp(&once.state, &t.state,
					offsetof(struct st_target, role) -
					    offsetof(struct st_target, state)) != 0;
			memcpy(&t, &once, sizeof(t));
			st_target_on(&t, event);
			t.illegal_event = once.illegal_event;
			assert_memory_equal(&once, &t, sizeof(t));
		}
		assert_true(moves);
	}
}

static void
test_a_move_skips_no_phase(void **state)
{
	static const uint32_t phases[] = {MOVE_COPY,   MOVE_COPY,  MOVE_SWITCH, MOVE_COPY,
					  MOVE_SWITCH, MOVE_PURGE, MOVE_NONE};
	struct st_move move = {0};

	st_move_begin(&move, 1, 0);
	for (size_t i = 0; i < countof(phases); i++) {
		struct st_move wrong = move;

		st_move_enter(&wrong, move.phase == MOVE_COPY ? MOVE_PURGE : MOVE_SWITCH, 1);
		assert_true(wrong.illegal_step);
		st_move_enter(&move, phases[i], 1);
		assert_false(move.illegal_step);
	}
	st_move_enter(&move, MOVE_COPY, 1);
	assert_true(move.illegal_step);
}

static void
test_illegal_events_fail_the_check(void **state)
{
	static const enum target_event illegal[] = {
	    EV_STORAGE_REPAIRED,   EV_STORAGE_RETRY, EV_ALLOW_FORMAT, EV_REALLOCATE,
	    EV_OVERTAKE_END,       EV_WAIT_END,      EV_FORMER_END,   EV_LAST_COPY_END,
	    EV_EXCLUSION_RETURNED, EV_EXCLUSION_END, EV_RETURN,       EV_RETURN_BEHIND,
	    EV_UP_TO_DATE};
	struct st_target healthy = st_target_initial(0, 0, 0);

	st_target_on(&healthy, EV_STORAGE_USED); /* legal, although it changes nothing */
	assert_null(st_target_check(&healthy, MAP_VERSION));
	for (size_t i = 0; i < countof(illegal); i++) {
		struct st_target t = healthy;

		st_target_on(&t, illegal[i]);
		assert_non_null(st_target_check(&t, MAP_VERSION));
		t.illegal_event = false;
		assert_null(st_target_check(&t, MAP_VERSION));
	}
	st_target_on(&healthy, EV_RELEASE);
	assert_false(healthy.illegal_event);
	st_target_on(&healthy, EV_RETURN); /* it needs its storage first */
	assert_true(healthy.illegal_event);
}

static void
test_invariants(void **state)
{
	static const struct st_target broken[] = {
	    {.state = TGT_ST_DOWNOUT, .lacks_from = 1},
	    {.state = TGT_ST_UPIN, .lacks_from = 1},
	    {.state = TGT_ST_DOWN},
	    {.state = TGT_ST_UPIN, .up_ver = MAP_VERSION + 1},
	    {.state = TGT_ST_UPIN, .selected = true},
	    {.state = TGT_ST_DOWN, .lacks_from = 1, .order = ORDER_OVERTAKES},
	    {.state = TGT_ST_UPIN, .order = ORDER_WAITS},
	    {.state = TGT_ST_UPIN, .role = TGT_ROLE_OUT, .goal = TGT_ROLE_PARTIAL},
	    {.state = TGT_ST_DOWN, .lacks_from = 1, .leave = TGT_ROLE_NEW},
	    {.state = TGT_ST_UP, .lacks_from = 1, .leave = TGT_ROLE_OUT},
	    {.state = TGT_ST_UPIN, .role = TGT_ROLE_OUT, .recalled = TGT_ROLE_OUT},
	    {.state = TGT_ST_UPIN, .copy = COPY_FORMER},
	    {.state = TGT_ST_DOWN, .lacks_from = 1, .storage = TGT_STORAGE_RELEASED},
	    {.state = TGT_ST_UPIN, .exclusion = EXCLUSION_PENDING},
	};
	struct twin *t = *state;

	for (size_t i = 0; i < countof(broken); i++)
		assert_non_null(st_target_check(&broken[i], MAP_VERSION));
	furnished(t);
	assert_true(state_check(t->a, 0));
	state_pool(t->a, P1)->targets[1].selected = true;
	assert_false(state_check(t->a, 0));
}

int
target_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_flags_survive),
	    cmocka_unit_test(test_events_are_idempotent),
	    cmocka_unit_test(test_a_move_skips_no_phase),
	    cmocka_unit_test(test_illegal_events_fail_the_check),
	    cmocka_unit_test_setup_teardown(test_invariants, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
