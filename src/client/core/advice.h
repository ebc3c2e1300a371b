/*
 * For tools, which end with one line about what went wrong: what to do when the way to the system
 * is closed. Other programs may say nothing, so the library logs it for them.
 */
#ifndef CLIENT_ADVICE_H
#define CLIENT_ADVICE_H

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <daos_errno.h>
#include <daos_mgmt.h>

#include "proto/rollback.h"

/* To be appended to the error; "" = nothing. */
static inline const char *
agent_advice(int der)
{
	const char *dir = getenv("DAOS_AGENT_DRPC_DIR");

	switch (der) {
	case -DER_AGENT_COMM:
		if (dir != NULL && access(dir, X_OK) != 0 && errno == EACCES)
			return "; you may not enter the directory that DAOS_AGENT_DRPC_DIR names";
		return "; is daos_agent running, and does DAOS_AGENT_DRPC_DIR name its "
		       "runtime_dir?";
	case -DER_UNREACH:
		return "; is daos_server running where access_points of daos_agent.yml say?";
	case -DER_BAD_CERT:
		return "; the certificate of daos_agent has expired, or it or the server's is "
		       "wrong: "
		       "the agent's log names the file";
	case -DER_NO_CERT:
		return "; the server has turned daos_agent away: allow_insecure must be the same "
		       "in daos_agent.yml and daos_server.yml";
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

enum { ADVICE_LEN = 640 };

static inline const char *
advice_user(void)
{
	const struct passwd *user = getpwuid(geteuid());

	return user != NULL ? user->pw_name : "USER";
}

static inline bool
advice_agent_is_refused(void)
{
	struct daos_sys_info *info;
	const int rc = daos_mgmt_get_sys_info(NULL, &info);

	if (rc == 0)
		daos_mgmt_put_sys_info(info);
	return rc == -DER_NO_PERM;
}

/* Likewise for a failed connection to a pool. Returns text. */
static inline const char *
pool_advice(int der, const char *pool, bool write, char text[ADVICE_LEN])
{
	const char *user = der == -DER_NO_PERM ? advice_user() : NULL;

	text[0] = '\0';
	if (der == -DER_NONEXIST)
		snprintf(text, ADVICE_LEN,
			 "; there is no pool \"%s\"; `daos pool list` shows those that you may use",
			 pool);
	else if (user != NULL && advice_agent_is_refused())
		snprintf(
		    text, ADVICE_LEN,
		    "; the servers refuse the key of this node's daos_agent, whose log says why");
	else if (user != NULL)
		snprintf(
		    text, ADVICE_LEN,
		    "; user %s needs the permission %s in the ACL of pool \"%s\"; an administrator "
		    "can give it with `dmg pool update-acl %s -e A::%s@:%s`",
		    user, write ? "w (write), or c to create containers," : "r (read)", pool, pool,
		    user, write ? "rw" : "r");
	return text;
}

/* Likewise for a container. permission: what the call needs; NULL if that is not known. */
static inline const char *
cont_advice(int der, const char *pool, const char *cont, const char *permission,
	    char text[ADVICE_LEN])
{
	text[0] = '\0';
	if (der == -DER_NONEXIST)
		snprintf(text, ADVICE_LEN,
			 "; pool \"%s\" has no container \"%s\"; `daos container list %s` shows "
			 "its containers",
			 pool, cont, pool);
	else if (der == -DER_NO_PERM && permission != NULL)
		snprintf(
		    text, ADVICE_LEN,
		    "; user %s needs the permission %s in the ACL of container \"%s\"; its owner "
		    "can add it with `daos container update-acl %s %s`",
		    advice_user(), permission, cont, pool, cont);
	else if (der == -DER_RF)
		snprintf(text, ADVICE_LEN,
			 "; the container is UNCLEAN, and `daos health check` says what to do");
	else if (der == -DER_ROLLING_BACK)
		snprintf(
		    text, ADVICE_LEN,
		    "; a rollback of the container has not ended; if it was interrupted, `daos "
		    "container rollback %s %s` finishes it",
		    pool, cont);
	return text;
}

/* Before daos_init(): the library leaves that line to the tool, unless somebody set up a log. */
static inline void
advice_log_quiet(void)
{
	if (getenv("D_LOG_FILE") == NULL)
		setenv("D_LOG_MASK", "ERR,agent=CRIT,mgmt=CRIT", 0);
}

#endif
