/*
 * For tools, which end with one line about what went wrong: what to do when the way to the system
 * is closed. Other programs may say nothing, so the library logs it for them.
 */
#ifndef CLIENT_ADVICE_H
#define CLIENT_ADVICE_H

#include <stdlib.h>

#include <daos_errno.h>

/* To be appended to the error; "" = nothing. */
static inline const char *
agent_advice(int der)
{
	switch (der) {
	case -DER_AGENT_COMM:
		return "; is daos_agent running, and does DAOS_AGENT_DRPC_DIR name its "
		       "runtime_dir?";
	case -DER_UNREACH:
		return "; is daos_server running where access_points of daos_agent.yml say?";
	case -DER_BAD_CERT:
		return "; the certificate of daos_agent has expired, or it or the server's is "
		       "wrong: "
		       "the agent's log names the file";
	case -DER_NO_SERVICE:
		return "; the management service does not answer: `dmg system query` shows its "
		       "ranks, `dmg system start` starts them";
	case -DER_HLC_SYNC:
		return "; the clock of this node differs from the servers' clocks by more than 5 "
		       "minutes: synchronize it with NTP";
	default:
		return "";
	}
}

/* Before daos_init(): the library leaves that line to the tool, unless somebody set up a log. */
static inline void
advice_log_quiet(void)
{
	if (getenv("D_LOG_FILE") == NULL)
		setenv("D_LOG_MASK", "ERR,agent=CRIT,mgmt=CRIT", 0);
}

#endif
