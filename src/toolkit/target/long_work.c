/* What commands that run for a long time share: progress, and cleaning up after a signal. */
#include <signal.h>
#include <stdcountof.h>
#include <unistd.h>

#include "toolkit/target/target.h"

struct progress
progress_begin(const struct cli *cli, const char *what, const char *unit)
{
	return (struct progress){
	    .out = cli_json(cli) ? NULL : stderr,
	    .terminal = isatty(STDERR_FILENO),
	    .what = what,
	    .unit = unit,
	    .begin_ns = monotonic_ns(),
	};
}

static volatile sig_atomic_t ended_by;

static void
end_later(int sig)
{
	ended_by = sig;
}

void
ends_defer(void)
{
	static const int sigs[] = {SIGHUP, SIGINT, SIGPIPE, SIGTERM};

	for (size_t i = 0; i < countof(sigs); i++) {
		struct sigaction act;

		if (sigaction(sigs[i], NULL, &act) != 0 || act.sa_handler == SIG_IGN)
			continue;
		act = (struct sigaction){
		    .sa_handler = end_later,
		    .sa_flags = SA_RESTART | (sigs[i] == SIGPIPE ? 0 : SA_RESETHAND),
		};
		sigaction(sigs[i], &act, NULL);
	}
}

bool
end_is_deferred(void)
{
	return ended_by != 0;
}

void
end_if_deferred(void)
{
	if (ended_by == 0)
		return;
	signal(ended_by, SIG_DFL);
	raise(ended_by);
}

int
entries_tell(void *progress, uint64_t entry_nr)
{
	progress_tell(progress, (struct progress_count){.done = entry_nr}, monotonic_ns());
	return end_is_deferred() ? ECANCELED : 0;
}
