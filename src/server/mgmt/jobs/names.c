/*
 * Translates the hashes by which engines know users and jobs into names, for top.c. It also finds
 * the user and job that an administrator means, for limits.c and evict.c. The names come from the
 * open pool handles, and from a small table of recent ones.
 */
#include <stdio.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "server/mgmt/jobs/jobs.h"

enum { RECENT_NR = 1024 };

/* A name that was in use lately. A job of short processes may have no handle at the moment of a
 * query. */
struct recent_name {
	uint64_t who;
	char user[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN], job[HANDLE_JOB_MAX + 1];
	/* The last survey of the engines has found requests that stated this job name. */
	bool stated;
};

static uint64_t
name_note(struct mgmt *mgmt, const char *user, const char *job, bool stated)
{
	uint64_t who = cap_who(user, job);
	struct recent_name *name;

	if (mgmt->names == NULL)
		mgmt->names = mem_calloc(RECENT_NR, sizeof(*name));
	name = mgmt->names != NULL ? &mgmt->names[hash_u64(who) % RECENT_NR] : NULL;
	if (name != NULL && name->who != who) {
		name->who = who;
		name->stated = false;
		snprintf(name->user, sizeof(name->user), "%s", user);
		snprintf(name->job, sizeof(name->job), "%s", job);
	}
	if (name != NULL)
		name->stated |= stated;
	return who;
}

uint64_t
ms_names_note(struct mgmt *mgmt, const struct st_handle *h)
{
	return name_note(mgmt, h->user ?: "", h->job ?: "", false);
}

void
ms_names_forget(struct mgmt *mgmt)
{
	free(mgmt->names);
	mgmt->names = NULL;
}

typedef bool (*name_fn)(const char *user, const char *job, void *arg);

static void
handles_walk(struct mgmt *mgmt, name_fn fn, void *arg)
{
	uvec_for_each (pool, struct st_pool, &mgmt->st->pools)
		list_for_each_entry (h, const struct st_handle, link, &pool->handles)
			if (!fn(h->user ?: "", h->job ?: "", arg))
				return;
}

/* Calls fn for the recent names and then for all handles, until it returns false. */
static void
names_walk(struct mgmt *mgmt, name_fn fn, void *arg)
{
	for (uint32_t i = 0; mgmt->names != NULL && i < RECENT_NR; i++)
		if (mgmt->names[i].who != 0 && !fn(mgmt->names[i].user, mgmt->names[i].job, arg))
			return;
	handles_walk(mgmt, fn, arg);
}

static bool
user_tick_off(const char *user, const char *job, void *arg)
{
	const char **wanted = (const char **)arg;

	if (strcmp(user, *wanted) == 0)
		*wanted = NULL;
	return *wanted != NULL;
}

bool
ms_user_seen(struct mgmt *mgmt, const char *user)
{
	names_walk(mgmt, user_tick_off, (void *)&user);
	return user == NULL;
}

struct filling {
	struct arena *arena;
	Share__Load *missing[LOAD_ROWS_MAX];
	size_t nr;
	bool with_job;
};

static bool
row_fill(const char *user, const char *job, void *arg)
{
	struct filling *f = arg;
	uint64_t who = cap_who(user, f->with_job ? job : NULL);

	for (size_t i = 0; i < f->nr; i++) {
		if (((f->missing[i]->who ^ who) & CAP_USER_MASK) != 0)
			continue;
		/* The user matches but the job does not. No handle may name the row's job, so fill
		 * in at least the user. */
		if (f->missing[i]->who != who) {
			if (f->missing[i]->user != NULL && f->missing[i]->user[0] == '\0')
				f->missing[i]->user = arena_str(f->arena, user);
			continue;
		}
		f->missing[i]->user = arena_str(f->arena, user);
		f->missing[i]->job = arena_str(f->arena, f->with_job ? job : "");
		f->missing[i] = f->missing[--f->nr];
		break;
	}
	return f->nr > 0;
}

/* Remember the job name that a client has sent to an engine, if it matches the hash. The client
 * supplies both, so they may disagree. */
static void
stated_note(struct mgmt *mgmt, Share__Load *row)
{
	uint64_t who = cap_who(row->user ?: "", row->job);

	if (who == row->who)
		(void)name_note(mgmt, row->user ?: "", row->job ?: "", true);
	else if (((who ^ row->who) & CAP_JOB_MASK) != 0)
		row->job = "";
}

void
ms_names_fill(struct mgmt *mgmt, struct arena *a, Share__Load **rows, size_t nr, bool with_job)
{
	struct filling f = {.arena = a, .with_job = with_job};
	bool stated[LOAD_ROWS_MAX];

	for (size_t i = 0; i < nr; i++) {
		stated[i] = rows[i]->job != NULL && rows[i]->job[0] != '\0';
		if (rows[i]->who != 0)
			f.missing[f.nr++] = rows[i];
	}
	names_walk(mgmt, row_fill, &f);
	for (uint32_t i = 0; with_job && mgmt->names != NULL && i < RECENT_NR; i++)
		mgmt->names[i].stated = false;
	while (nr-- > 0) /* the busiest job last, so that no other replaces its entry */
		if (stated[nr])
			stated_note(mgmt, rows[nr]);
}

struct search {
	struct job_subject *subject;
	int rc;
};

static bool
user_match(const char *user, const char *job, void *arg)
{
	struct search *s = arg;
	char text[NAME_TEXT_LEN];

	if (strcmp(name_escape(job, text), s->subject->job) != 0)
		return true;
	if (s->rc == -DER_NONEXIST) {
		snprintf(s->subject->user, sizeof(s->subject->user), "%s", user);
		s->rc = 0;
	} else if (strcmp(user, s->subject->user) != 0) {
		s->rc = -DER_MISMATCH;
	}
	return s->rc == 0;
}

/* Cut an escaped job name to HANDLE_JOB_MAX characters, because a handle records only the beginning
 * of a long name. */
static void
job_cut(char *escaped)
{
	for (int nr = 0; *escaped != '\0' && nr < HANDLE_JOB_MAX; nr++)
		escaped += strncmp(escaped, "\\x", 2) == 0 ? strnlen(escaped, 4) : 1;
	*escaped = '\0';
}

int co_fn
ms_subject_find(struct mgmt *mgmt, const char *user, const char *job, unsigned first,
		struct job_subject *ret)
{
	int rc = user[0] == '\0' && (first & SUBJECT_CONNECTED) != 0 ? ms_jobs_survey(mgmt) : 0;
	const struct ms_limits *limits = ms_limits(mgmt);
	struct search search = {ret, -DER_NONEXIST};

	if (rc != 0 || limits == NULL)
		return rc ?: -DER_NOMEM;
	if ((user[0] == '\0' && job[0] == '\0') || strlen(user) >= sizeof(ret->user) ||
	    strchr(user, ':') != NULL)
		return -DER_INVAL;
	snprintf(ret->user, sizeof(ret->user), "%s", user);
	(void)name_escape(job, ret->job);
	job_cut(ret->job);
	if (user[0] != '\0')
		return 0;
	for (uint32_t i = 0; (first & SUBJECT_LIMITED) != 0 && i < limits->nr; i++)
		(void)user_match(limits->all[i].subject.user, limits->all[i].subject.job, &search);
	if ((first & SUBJECT_CONNECTED) != 0) {
		handles_walk(mgmt, user_match, &search);
		for (uint32_t i = 0; mgmt->names != NULL && i < RECENT_NR; i++)
			if (mgmt->names[i].stated)
				(void)user_match(mgmt->names[i].user, mgmt->names[i].job, &search);
	}
	if (search.rc == -DER_NONEXIST)
		names_walk(mgmt, user_match, &search);
	return search.rc;
}

bool
ms_subject_has(const struct job_subject *subject, const struct st_handle *pool_handle)
{
	char text[NAME_TEXT_LEN];

	return strcmp(pool_handle->user ?: "", subject->user) == 0 &&
	       (subject->job[0] == '\0' ||
		strcmp(name_escape(pool_handle->job ?: "", text), subject->job) == 0);
}
