/* See charge.h. A user's name is looked up at the first request, and is kept as long as the mount.
 */
#include "posix/fuse/callers/charge.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/object/caller.h"
#include "posix/fuse/serve/serve.h"

enum { CHAIN_NR = 256, RECORD_BYTES = 16384, PAGED_NR = 1021 };
enum { VISIT_MS = 20000 }; /* a request that a limit delays is sent again within this time */

struct user {
	const struct user *next;
	uid_t uid;
	_Atomic bool named;
	struct obj_caller caller;
	_Atomic uint64_t moving_ns; /* until then the user counts as renaming between directories */
};

/* They only grow, so readers need no lock. Two threads may add the same user. */
static const struct user *_Atomic chains[CHAIN_NR];

/* The name is the one that the agent puts into credentials. */
static void *
user_name(void *arg)
{
	char record[RECORD_BYTES], principal[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN];
	struct passwd entry, *found = NULL;
	struct user *u = arg;

	if (getpwuid_r(u->uid, &entry, record, sizeof(record), &found) != 0 || found == NULL)
		snprintf(principal, sizeof(principal), "%u@", u->uid);
	else
		snprintf(principal, sizeof(principal), "%s%s", entry.pw_name,
			 strchr(entry.pw_name, '@') != NULL ? "" : "@");
	dc_caller_init(&u->caller, principal);
	u->named = true;
	return NULL;
}

/* A directory service may be slow, so no request waits for it. */
static void
user_add(const struct user *_Atomic *chain, uid_t uid)
{
	struct user *u = calloc(1, sizeof(*u));
	pthread_t thread;

	if (u == NULL)
		return;
	u->uid = uid;
	if (pthread_create(&thread, NULL, user_name, u) != 0) {
		free(u);
		return;
	}
	pthread_detach(thread);
	while (!atomic_compare_exchange_weak(chain, &u->next, u))
		;
}

/* The kernel's own requests have no user. */
void
charge_to(uid_t uid)
{
	const struct user *u = chains[uid % CHAIN_NR];

	if (uid == 0 || uid == (uid_t)-1)
		return;
	while (u != NULL && u->uid != uid)
		u = u->next;
	if (u == NULL)
		user_add(&chains[uid % CHAIN_NR], uid);
	else if (u->named && charged_user() != &u->caller)
		(void)dc_caller_bind(&u->caller);
}

/* Who last loaded or stored pages of a file. A collision only changes who waits. */
static struct paged {
	_Atomic uint64_t id;
	_Atomic uid_t uid;
	_Atomic bool stores; /* even stat() waits for that */
	struct dc_urgency urgency;
} paged[PAGED_NR];

void
charge_visit(uid_t uid, uint64_t id, bool opens)
{
	struct paged *p = &paged[id % PAGED_NR];

	if (p->id != id || p->uid == uid || !(opens || p->stores))
		return;
	p->urgency.level = CALLER_PRESSING;
	p->urgency.until_ns = dfuse_now_ns() + VISIT_MS * MS_NS;
}

void
charge_pages_to(uid_t uid, uint64_t id, bool stores)
{
	struct paged *p = &paged[id % PAGED_NR];

	charge_to(uid);
	charge_visit(uid, id, true);
	p->stores = stores;
	p->id = id;
	p->uid = uid;
	(void)dc_urgency_bind(&p->urgency);
}

void
charge_name_call(bool moves)
{
	static const struct user *_Atomic last_mover;
	static struct dc_urgency contested = {.level = CALLER_IMMEDIATE};
	const struct obj_caller *caller = charged_user();
	struct user *u = caller != NULL ? container_of(caller, struct user, caller) : NULL;
	uint64_t now_ns = dfuse_now_ns(), until_ns = now_ns + VISIT_MS * MS_NS;
	const struct user *last = moves ? atomic_exchange(&last_mover, u) : NULL;

	if (last != NULL && last != u && now_ns < last->moving_ns)
		contested.until_ns = until_ns;
	if (u != NULL && moves)
		u->moving_ns = until_ns;
	if (u != NULL && now_ns < u->moving_ns)
		(void)dc_urgency_bind(&contested);
}

struct charged {
	const struct obj_caller *caller;
	const struct dc_urgency *urgency;
	void (*fn)(void *arg);
	void *arg;
};

static void
charged_run(void *arg)
{
	struct charged c = *(struct charged *)arg;

	free(arg);
	(void)dc_caller_bind(c.caller);
	(void)dc_urgency_bind(c.urgency);
	c.fn(c.arg);
}

int
job_start_charged(void (*fn)(void *arg), void *arg)
{
	const struct obj_caller *caller = dc_caller();
	struct charged *c;
	int rc;

	if (caller == NULL)
		return job_start(fn, arg);
	c = malloc(sizeof(*c));
	if (c == NULL)
		return ENOMEM;
	*c = (struct charged){caller, dc_urgency_bind(NULL), fn, arg};
	(void)dc_urgency_bind(c->urgency);
	rc = job_start(charged_run, c);
	if (rc != 0)
		free(c);
	return rc;
}
