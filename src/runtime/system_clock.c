/* Implements the system time as a struct env that wraps the machine's own (system_clock.h). */
#include "runtime/system_clock.h"

#include <string.h>

#include "base/time_units.h"

/* An engine hears of a step with its next heartbeat, and gives out the old time until then. */
enum { STEP_SPREADS_MS = 5000 };

static uint64_t
mono_ns(void *ctx)
{
	const struct system_clock *clock = ctx;

	return env_mono_ns(clock->machine);
}

static uint64_t
real_ns(void *ctx)
{
	const struct system_clock *clock = ctx;
	uint64_t machine = env_real_ns(clock->machine), system = system_clock_ns(clock);
	uint64_t apart = machine > system ? machine - system : system - machine;

	return apart <= SYSTEM_CLOCK_NEAR_MS * MS_NS ? machine : system;
}

static const struct clock_ops ops = {.mono_ns = mono_ns, .real_ns = real_ns};

void
system_clock_init(struct system_clock *clock, const struct env *machine)
{
	*clock = (struct system_clock){.env = *machine, .machine = machine};
	clock->env.clock = &ops;
	clock->env.clock_ctx = clock;
	pthread_mutex_init(&clock->lock, NULL);
	system_clock_set(clock, SYSTEM_TIME_FIRST_NS);
}

void
system_clock_fini(struct system_clock *clock)
{
	pthread_mutex_destroy(&clock->lock);
}

struct system_clock *
system_clock_of(const struct env *env)
{
	return env->clock == &ops ? env->clock_ctx : NULL;
}

uint64_t
system_clock_ns(const struct system_clock *clock)
{
	return env_mono_ns(clock->machine) +
	       atomic_load_explicit(&clock->offset_ns, memory_order_relaxed);
}

void
system_clock_set(struct system_clock *clock, uint64_t time_ns)
{
	atomic_store(&clock->offset_ns, time_ns - env_mono_ns(clock->machine));
}

void
system_clock_set_mode(struct system_clock *clock, enum system_clock_mode mode)
{
	if (clock->mode == mode)
		return;
	system_clock_set(clock, system_clock_ns(clock));
	atomic_store(&clock->mode, mode);
}

static void
step_add_locked(struct system_clock *clock, struct clock_step step)
{
	if (clock->step_nr == SYSTEM_CLOCK_STEPS) {
		clock->steps[1].size_ns += clock->steps[0].size_ns;
		memmove(clock->steps, clock->steps + 1, --clock->step_nr * sizeof(*clock->steps));
	}
	clock->steps[clock->step_nr].at_ns = env_mono_ns(clock->machine) - step.ago_ms * MS_NS;
	clock->steps[clock->step_nr++].size_ns = step.size_ns;
}

void
system_clock_step(struct system_clock *clock, uint64_t time_ns)
{
	uint64_t now = system_clock_ns(clock);

	if (time_ns <= now)
		return;
	pthread_mutex_lock(&clock->lock);
	step_add_locked(clock, (struct clock_step){.size_ns = time_ns - now});
	system_clock_set(clock, time_ns);
	pthread_mutex_unlock(&clock->lock);
}

uint32_t
system_clock_steps(struct system_clock *clock, uint64_t within_ms,
		   struct clock_step ret_steps[SYSTEM_CLOCK_STEPS])
{
	uint32_t nr = 0;

	pthread_mutex_lock(&clock->lock);
	for (uint32_t i = 0; i < clock->step_nr; i++) {
		uint64_t ago_ms = (env_mono_ns(clock->machine) - clock->steps[i].at_ns) / MS_NS;

		if (ago_ms <= within_ms)
			ret_steps[nr++] = (struct clock_step){ago_ms, clock->steps[i].size_ns};
	}
	pthread_mutex_unlock(&clock->lock);
	return nr;
}

void
system_clock_set_steps(struct system_clock *clock, const struct clock_step *steps, uint32_t nr)
{
	pthread_mutex_lock(&clock->lock);
	clock->step_nr = 0;
	for (uint32_t i = 0; i < nr; i++)
		step_add_locked(clock, steps[i]);
	pthread_mutex_unlock(&clock->lock);
}

uint64_t
env_machine_ns(const struct env *env)
{
	const struct system_clock *clock = system_clock_of(env);

	return env_real_ns(clock != NULL ? clock->machine : env);
}

uint64_t
env_unstepped_ns(const struct env *env, uint64_t within_ms)
{
	struct system_clock *clock = system_clock_of(env);
	struct clock_step steps[SYSTEM_CLOCK_STEPS];
	/* First the time: a step that comes in between then makes the result only lower. */
	uint64_t now = env_real_ns(env);
	uint32_t nr =
	    clock != NULL ? system_clock_steps(clock, within_ms + STEP_SPREADS_MS, steps) : 0;

	for (uint32_t i = 0; i < nr; i++)
		now -= steps[i].size_ns < now / 2 ? steps[i].size_ns : now / 2;
	return now;
}
