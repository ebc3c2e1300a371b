/*
 * Stat-ahead: fetching the attributes of names before the program asks for them. Parallel programs
 * number their files, so a run is a series of names whose last number counts up. The call that
 * finds no result asks for its own name and the next ones in parallel. A listing would not do: it
 * has another order, and in a shared directory also the names of all other ranks.
 */
#include "client/dfs/stream/stat_ahead.h"

#include <ctype.h>
#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/time_units.h"
#include "client/dfs/entry/inode_table.h"
#include "client/lib/changes.h"

enum {
	RUN_NR = 16,
	WINDOW_MAX = 64,
	EARN_DIVISOR = 4,
	AGE_MAX_NS = SECOND_NS,
	GRACE_NS = 100000000
};

/* A run ends when any of these changes. */
struct scope {
	uint64_t mount, process, change_nr, forget_nr;
	daos_obj_id_t dir;
};

struct name_run {
	atomic_flag busy; /* whoever finds it set asks directly */
	struct scope scope;
	char next[DFS_MAX_NAME + 1];
	uint64_t length, asked_ns;
	uint32_t used_nr, nr; /* of the results */
	struct {
		struct stat st;
		int rc;
	} results[WINDOW_MAX];
};

struct window {
	stat_fn *ask;
	dfs_t *dfs;
	dfs_obj_t *dir;
	const char *first;
	struct name_run *run;
	uint32_t done_nr;
	bool canceled;
};

static struct name_run runs[RUN_NR];
static _Atomic uint64_t forget_nr;

void
stat_ahead_forget(void)
{
	forget_nr++;
}

/* Return where the number in a name ends, or 0 if there is none. The number of "part-007.h5" is 7,
 * and that of "file.3.12" is 12. */
static size_t
number_end(const char *name)
{
	const char *dot = strrchr(name, '.');
	size_t end = dot != NULL && isalpha((unsigned char)dot[1]) &&
			     strcspn(name, "0123456789") < (size_t)(dot - name)
			 ? (size_t)(dot - name)
			 : strlen(name);

	while (end > 0 && !isdigit((unsigned char)name[end - 1]))
		end--;
	return end;
}

/* Add `carry` to the number in a name, and keep its leading zeros. `sum` is empty if there is no
 * such name. */
static void
name_add(const char *name, uint32_t carry, char sum[DFS_MAX_NAME + 1])
{
	size_t len = strlen(name), at = number_end(name);
	const bool numbered = at > 0;

	memcpy(sum, name, len + 1);
	for (; carry > 0; carry /= 10) {
		if (at > 0 && isdigit((unsigned char)sum[at - 1])) {
			carry += sum[--at] - '0';
		} else if (numbered && len < DFS_MAX_NAME) {
			memmove(sum + at + 1, sum + at, ++len - at);
		} else {
			sum[0] = '\0';
			return;
		}
		sum[at] = (char)('0' + carry % 10);
	}
}

/* Wait a little for the other names of the window, and then cancel them. The caller has its own
 * result, and another name may need a server that is down. */
static void
others_await(struct window *w, struct dc_job *job)
{
	uint64_t now_ns = mono_ns();
	const uint64_t until_ns = now_ns + MAX(now_ns - w->run->asked_ns, GRACE_NS);

	while (w->done_nr < w->run->nr && now_ns < until_ns && dc_sleep(until_ns - now_ns) == 0)
		now_ns = mono_ns();
	w->canceled = w->done_nr < w->run->nr;
	if (w->canceled)
		dc_job_cancel(job, true);
}

static int
result_fetch(void *arg, uint32_t i)
{
	struct window *w = arg;
	struct dc_job *job = dc_job_self(); /* of the whole window */
	char name[DFS_MAX_NAME + 1];

	name_add(w->first, i, name);
	w->run->results[i].rc =
	    name[0] != '\0' ? w->ask(w->dfs, w->dir, name, &w->run->results[i].st) : ENOENT;
	if (w->canceled)
		w->run->results[i].rc = ECANCELED;
	if (++w->done_nr == w->run->nr && job != NULL)
		dc_job_wake(job);
	else if (i == 0 && job != NULL)
		others_await(w, job);
	return 0;
}

static int
run_serve(struct window *w, struct stat *ret_st)
{
	const struct scope scope = {w->dfs->id, this_process(), dc_change_count(), forget_nr,
				    w->dir->oid};
	const uint64_t now_ns = mono_ns();
	struct name_run *r = w->run;
	int rc = 0;

	if (memcmp(&scope, &r->scope, sizeof(scope)) != 0 || strcmp(w->first, r->next) != 0 ||
	    (r->used_nr < r->nr &&
	     (r->results[r->used_nr].rc != 0 || now_ns - r->asked_ns > AGE_MAX_NS)))
		r->length = r->used_nr = r->nr = 0;
	r->scope = scope;
	if (r->used_nr == r->nr) {
		r->used_nr = 0;
		r->nr = MIN(1 + r->length / EARN_DIVISOR, WINDOW_MAX);
		r->asked_ns = now_ns;
		rc = together(r->nr, result_fetch, w);
	}
	if (rc == 0)
		rc = r->results[r->used_nr].rc;
	if (rc == 0)
		*ret_st = r->results[r->used_nr++].st;
	name_add(rc == 0 ? w->first : "", 1, r->next);
	r->length++;
	return rc;
}

int
stat_ahead(stat_fn *ask, dfs_t *dfs, dfs_obj_t *dir, const char *name, struct stat *ret_st)
{
	struct name_run *r = &runs[hash_u64((uintptr_t)pthread_self()) % RUN_NR];
	int rc;

	if (dc_job_self() != NULL || atomic_flag_test_and_set(&r->busy))
		return ask(dfs, dir, name, ret_st);
	rc = run_serve(
	    &(struct window){.ask = ask, .dfs = dfs, .dir = dir, .first = name, .run = r}, ret_st);
	atomic_flag_clear(&r->busy);
	return rc;
}
