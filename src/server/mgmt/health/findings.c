/*
 * Keeps a list of findings in the order of their severity (findings.h), and formats their texts. It
 * also has the standard finding, with its advice, for each state in which a rank does not serve.
 */
#include "server/mgmt/health/findings.h"

#include <stdcountof.h>
#include <stdio.h>

#include "proto/mgmt_defs.h"

static void *
allocate(struct findings *f, size_t size)
{
	void *p = arena_alloc(f->arena, size);

	f->failed |= p == NULL;
	return p;
}

char *
findings_vtext(struct findings *f, const char *fmt, va_list ap)
{
	va_list again;
	size_t size;
	char *text;

	va_copy(again, ap);
	size = (size_t)vsnprintf(NULL, 0, fmt, again) + 1;
	va_end(again);
	text = allocate(f, size);
	if (text == NULL)
		return (char *)"";
	vsnprintf(text, size, fmt, ap);
	return text;
}

char *
findings_text(struct findings *f, const char *fmt, ...)
{
	va_list ap;
	char *text;

	va_start(ap, fmt);
	text = findings_vtext(f, fmt, ap);
	va_end(ap);
	return text;
}

char *
findings_ranks(struct findings *f, const uint32_t *ranks, size_t nr)
{
	size_t size = nr * sizeof("4294967295") + 1, len = 0, end;
	char *text = allocate(f, size);

	if (text == NULL)
		return (char *)"";
	for (size_t i = 0; i < nr; i = end) {
		for (end = i + 1; end < nr && ranks[end] == ranks[end - 1] + 1; end++)
			;
		len += (size_t)snprintf(text + len, size - len, "%s%u", i > 0 ? "," : "", ranks[i]);
		if (end - i > 1)
			len += (size_t)snprintf(text + len, size - len, "-%u", ranks[end - 1]);
	}
	return text;
}

char *
findings_of_ranks(struct findings *f, const uint32_t *ranks, size_t nr, const char *one,
		  const char *many)
{
	return findings_text(f, "%s %s %s", nr == 1 ? "Rank" : "Ranks",
			     findings_ranks(f, ranks, nr), nr == 1 ? one : many);
}

static bool
make_room(struct findings *f)
{
	Health__Finding **list;

	if (f->nr < f->cap)
		return true;
	list = allocate(f, (2 * f->cap + 8) * sizeof(Health__Finding *));
	if (list == NULL)
		return false;
	for (size_t i = 0; i < f->nr; i++)
		list[i] = f->list[i];
	f->list = list;
	f->cap = 2 * f->cap + 8;
	return true;
}

static char *
copy(struct findings *f, const char *text)
{
	return findings_text(f, "%s", text != NULL ? text : "");
}

void
findings_add(struct findings *f, const Health__Finding *finding)
{
	size_t at = f->nr;
	Health__Finding *m;

	while (at > 0 && f->list[at - 1]->severity < finding->severity)
		at--;
	if (at >= FINDINGS_MAX && f->list[at - FINDINGS_MAX]->severity == finding->severity)
		return;
	m = allocate(f, sizeof(*m));
	if (m == NULL || !make_room(f))
		return;
	health__finding__init(m);
	m->kind = copy(f, finding->kind);
	m->severity = finding->severity;
	m->pool = copy(f, finding->pool);
	m->container = copy(f, finding->container);
	m->text = copy(f, finding->text);
	m->command = copy(f, finding->command);
	m->loses = copy(f, finding->loses);
	m->ranks = allocate(f, finding->n_ranks * sizeof(*m->ranks));
	for (; m->ranks != NULL && m->n_ranks < finding->n_ranks; m->n_ranks++)
		m->ranks[m->n_ranks] = finding->ranks[m->n_ranks];
	memmove(&f->list[at + 1], &f->list[at], (f->nr++ - at) * sizeof(Health__Finding *));
	f->list[at] = m;
}

/* --- the states of ranks --- */

static const struct advice {
	uint32_t state, other_state;
	const char *kind;
	Health__Severity severity;
	const char *one, *many; /* what follows "Rank 1", and "Ranks 1-2" */
	const char *command;
	bool takes_ranks; /* --ranks=LIST is appended to the command */
} advices[] = {
    {SYS_ST_UNRESPONSIVE, SYS_ST_EXCLUDED, "rank_silent", HEALTH_WARNING,
     "does not answer. Check its machine, its network (also the MTU) and its daos_server, and "
     "then start it.",
     "do not answer. Check their machines, networks and daos_server, and then start them.",
     "dmg system start", true},
    {SYS_ST_STOPPED, SYS_ST_STOPPING, "rank_stopped", HEALTH_WARNING, "is stopped.", "are stopped.",
     "dmg system start", true},
    {SYS_ST_ERRORED, SYS_ST_ERRORED, "rank_failed", HEALTH_WARNING,
     "has failed. Fix the cause that 'dmg system query -v' names, and then start it.",
     "have failed. Fix the causes that 'dmg system query -v' names, and then start them.",
     "dmg system start", true},
    {SYS_ST_AWAIT_FORMAT, SYS_ST_AWAIT_FORMAT, "rank_empty", HEALTH_WARNING,
     "finds its storage empty. Mount the storage, or if it is lost, replace it (add -l SERVER).",
     "find their storage empty. Mount the storage, or if it is lost, replace it (add -l SERVERS).",
     "dmg storage format --replace", false},
    {SYS_ST_ADMIN_EXCLUDED, SYS_ST_ADMIN_EXCLUDED, "rank_excluded", HEALTH_WARNING,
     "was excluded by an administrator.", "were excluded by an administrator.",
     "dmg system clear-exclude", true},
    {SYS_ST_STARTING, SYS_ST_READY, "rank_starting", HEALTH_NOTICE, "is starting.", "are starting.",
     NULL, false},
};

void
findings_add_states(struct findings *f, Health__RankState *const *states, size_t nr)
{
	uint32_t *ranks = allocate(f, nr * sizeof(*ranks));

	for (size_t a = 0; ranks != NULL && a < countof(advices); a++) {
		const struct advice *advice = &advices[a];
		Health__Finding m = {.kind = (char *)advice->kind,
				     .severity = advice->severity,
				     .ranks = ranks,
				     .command = (char *)advice->command};

		for (size_t i = 0; i < nr; i++)
			if (states[i]->state == advice->state ||
			    states[i]->state == advice->other_state)
				ranks[m.n_ranks++] = states[i]->rank;
		if (m.n_ranks == 0)
			continue;
		m.text = findings_of_ranks(f, ranks, m.n_ranks, advice->one, advice->many);
		if (advice->takes_ranks)
			m.command = findings_text(f, "%s --ranks=%s", advice->command,
						  findings_ranks(f, ranks, m.n_ranks));
		findings_add(f, &m);
	}
}
