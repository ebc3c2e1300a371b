/* `dfuse --replace`: the command, and how the running dfuse makes way. README.md has the steps. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/release.h"
#include "client/cont/adopt.h"
#include "posix/fuse/callers/idmap.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/start/start.h"
#include "posix/fuse/takeover/takeover.h"
#include "posix/fuse/tend.h"
#include "proto/feature.h"

enum {
	TRIAL_S = 30,
	TRIAL_POLL_MS = 10,
	DRAIN_S = 30,
	PAUSE_MIN_MS = 50,
	KERNEL_MAX_MS = 1600,
	SERVE_MS = 10, /* between two pauses */
	NOTIFIERS_MS = 1000,
	AT_ONCE = 16,
};

static int heir = -1;    /* the socket of the standby that is to inherit the mount */
static bool is_relieved; /* that standby has asked for it, so this job has not left */

/* Another process starts the successor, so there is no trial and no way back. */
static bool
passes_on(void)
{
	return is_supervised() || heir >= 0;
}

int
replace_ask(const char *mountpoint, char order)
{
	int fd = open(mountpoint, O_RDONLY | O_DIRECTORY | O_CLOEXEC), err;
	char text[PATH_MAX];

	if (fd < 0)
		return start_fail("--replace %s: %s%s", mountpoint, strerror(errno),
				  errno == EACCES ? "; run this as the user who has mounted it"
						  : "");
	memcpy(text, state_get()->program, sizeof(text));
	if (standby_name() != NULL)
		snprintf(text, sizeof(text), "%c%s", order, standby_name());
	err = ioctl(fd, REPLACE_IOC, text) != 0 ? errno : 0;
	/* A successor answers with all zeros. A dfuse that passes the mount on sends one byte, and
	 * this command may have to end before the next one starts. */
	if (err == 0 && text[0] == '\0' && text[1] == '\0')
		(void)ioctl(fd, RESUMED_IOC);
	close(fd);
	if (err != 0)
		return start_fail("--replace %s: %s", mountpoint,
				  err == ENOTTY || err == ENOSYS || err == EINVAL
				      ? "it is no mount of dfuse, or of a release that has to be "
					"unmounted instead"
				      : strerror(err));
	if (text[0] != '\0')
		return start_fail("--replace %s: %.*s; the old dfuse goes on serving", mountpoint,
				  REASON_BYTES, text);
	return 0;
}

/* --- steps that can fail; each returns NULL or the reason --- */

/* A process in a container must not choose a program to run outside of it. */
static const char *
request_check(const struct dfuse *d, const struct fuse_ctx *caller, const char *program)
{
	size_t len = strlen(d->conf.mountpoint);

	if (caller->uid != d->uid && caller->uid != 0)
		return "only the user who has mounted it, or root, may replace its dfuse";
	if (is_supervised() && !caller_shares_namespace(caller->pid, "mnt"))
		return "only its supervisor may replace this dfuse";
	if (memchr(program, '\0', PATH_MAX) == NULL)
		return "the new program has no absolute path";
	if (program[0] != '/' && (!d->conf.of_job || is_supervised()))
		return "it is not the mount of a job";
	if (strcmp(program, state_get()->program) != 0 &&
	    !caller_shares_namespace(caller->pid, "mnt"))
		return "only the mount's user, in its mount namespace, may change the program's "
		       "path";
	if (strncmp(program, d->conf.mountpoint, len) == 0 && program[len] == '/')
		return "the new program is stored in this mount";
	return state_fd() < 0 ? "it was mounted with `ulimit -f` below 64 MiB" : NULL;
}

static void
child_await(struct dfuse *d, pid_t pid, uint64_t until_ns)
{
	while (waitpid(pid, NULL, WNOHANG) == 0) {
		if (dfuse_now_ns() > until_ns || serve_ending(d))
			kill(pid, SIGKILL);
		job_wait(&pid, TRIAL_POLL_MS * MS_NS);
	}
}

static const char earlier_release[] =
    "the new dfuse is of an earlier release, which cannot use an upgraded pool; install "
    "release " RELEASE_NAME " or a later one";

/* Release 10 takes the handle of an upgraded pool for an invalid one. Later releases word the
 * reason for an invalid handle differently. */
static bool
trial_met_upgraded_pool(struct dfuse *d)
{
	bool is_upgraded = false;

	if (strcmp(state_get()->reason,
		   "the new dfuse cannot use the container's handle: Invalid argument") != 0)
		return false;
	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;)
		is_upgraded |= dc_cont_has_feature(vol->coh, FEAT_LEVEL_11);
	return is_upgraded;
}

static const char *
trial_run(struct dfuse *d, const char *program)
{
	uint64_t until_ns = dfuse_now_ns() + TRIAL_S * SECOND_NS;
	struct state *state = state_get();
	pid_t pid;

	state->trial_layout = 0;
	state->reason[0] = '\0';
	pid = fork();
	if (pid < 0)
		return "dfuse cannot start another process";
	if (pid == 0) {
		successor_exec(program, ROLE_TRIAL);
		_exit(1);
	}
	child_await(d, pid, until_ns);
	if (state->trial_layout != 0)
		return NULL;
	if (state->reason[0] != '\0')
		return trial_met_upgraded_pool(d) ? earlier_release : state->reason;
	return dfuse_now_ns() > until_ns
		   ? "the new dfuse has not reached the servers in 30 s"
		   : "the new dfuse does not start with this mount's options and environment";
}

/* A request may depend on an unread one, so a pause ends when it makes no progress. But reading
 * lets every program begin a further request, and so the next pause must be able to outlast the
 * slowest. */
struct patience {
	uint32_t servers_ms;
	uint32_t blocked_nr; /* pauses that have ended while a thread waited for the kernel */
};

/* A notification often waits for an unread request, and other nodes may wait for it. Then only
 * another attempt helps, so most pauses are short: 1, 2, 1, 4, 1, 2, 1, 8 times the shortest. */
static uint64_t
kernel_patience_ns(const struct patience *p)
{
	const uint32_t nr = p->blocked_nr + 1, lowest_bit = nr & -nr;

	return MIN(PAUSE_MIN_MS * lowest_bit, KERNEL_MAX_MS) * MS_NS;
}

/* The one request that is left is that of the command. */
static bool
pause_drains(struct dfuse *d, struct patience *p, uint64_t until_ns)
{
	uint64_t progress_ns = 0;
	uint32_t fewest_nr = UINT32_MAX;

	while (job_wait(p, MS_NS) == 0 && !serve_ending(d) && dfuse_now_ns() < until_ns) {
		const uint32_t nr = journal_nr(), notice_nr = d->notice_nr;

		if (nr <= d->blocked_nr + 1 && notice_nr == 0 && d->unstored_lock_nr == 0)
			return true;
		if (nr + notice_nr < fewest_nr) {
			fewest_nr = nr + notice_nr;
			progress_ns = dfuse_now_ns();
		} else if (notice_nr > 0 && dfuse_now_ns() > progress_ns + kernel_patience_ns(p)) {
			p->blocked_nr++;
			break;
		} else if (notice_nr == 0 && dfuse_now_ns() > progress_ns + p->servers_ms * MS_NS) {
			p->servers_ms *= 4;
			break;
		}
	}
	return false;
}

static const char *
requests_drain(struct dfuse *d)
{
	const uint64_t until_ns = dfuse_now_ns() + DRAIN_S * SECOND_NS;
	struct patience patience = {.servers_ms = PAUSE_MIN_MS};

	while (dfuse_now_ns() < until_ns && !serve_ending(d)) {
		d->leaving = LEAVING_PAUSED;
		d->is_drained = pause_drains(d, &patience, until_ns);
		if (d->is_drained)
			return NULL;
		d->leaving = LEAVING_SOON;
		job_wait(&patience, SERVE_MS * MS_NS);
	}
	return "calls are waiting for the servers or for other nodes";
}

/* Once dfuse has begun to leave, no call is served until its changes are stored. */
static const char *
changes_store(struct dfuse *d)
{
	int rc = 0;

	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;)
		rc = rc != 0 ? rc : dfs_obj_settle(vol->dfs->root);
	return rc != 0 ? "delayed changes are waiting for the servers" : NULL;
}

/* A successor inherits the handles without connecting, so the service does not check its release.
 */
static const char *
volumes_hand_over(struct dfuse *d)
{
	const uint32_t layout = state_get()->trial_layout;
	int rc = 0;

	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;)
		if (rc == 0 || rc == -DER_NO_HDL || rc == -DER_NONEXIST)
			rc = dc_cont_hand_over(vol->coh, layout);
	if (rc == -DER_NOTSUPPORTED)
		return earlier_release;
	if (rc != 0 && rc != -DER_NO_HDL && rc != -DER_NONEXIST)
		return "the management service has not agreed to an earlier release; try "
		       "again, or mount again";
	return NULL;
}

/* --- making way --- */

struct each {
	struct dfuse *d;
	struct saved_handle *next;
	void (*fn)(struct handle *h);
};

static int
each_worker(void *arg, uint32_t worker)
{
	struct each *e = arg;

	while (e->next != NULL) {
		const struct saved_handle *s = e->next;

		e->next = record_next(s, RECORD_HANDLE);
		if (!S_ISDIR(node_of(e->d, s->node_id)->mode))
			e->fn(s->head.local);
	}
	return 0;
}

void
handles_each(struct dfuse *d, void (*fn)(struct handle *h))
{
	dc_together(AT_ONCE, each_worker, &(struct each){d, record_next(NULL, RECORD_HANDLE), fn});
}

/* A handle keeps the error of what it has lost. */
static void
handle_hand_over(struct handle *h)
{
	delay_end(h->node);
	bypass_writes_note(h->node);
	dfs_obj_flush(h->obj);
	dfs_hand_over(h->obj->dfs);
}

static const char *
way_make(struct dfuse *d, const char *program)
{
	const char *reason;

	state_get()->version = STATE_VERSION_REPLACING;
	reason = passes_on() ? NULL : trial_run(d, program);
	state_get()->version = STATE_VERSION;
	if (reason != NULL)
		return reason;
	kernel_cache_await(d);
	reason = changes_store(d); /* calls go on meanwhile */
	if (reason == NULL)
		reason = requests_drain(d);
	if (reason == NULL)
		reason = changes_store(d);
	if (reason == NULL && !passes_on())
		reason = volumes_hand_over(d);
	if (reason != NULL)
		return reason;
	bypass_unmounted(d);
	handles_each(d, handle_hand_over);
	closings_send(d);
	/* A supervisor runs no trial. It may go back to release 10 until the pool is upgraded. */
	state_get()->version = is_supervised() && dc_cont_has_feature(d->home->coh, FEAT_LEVEL_11)
				   ? STATE_VERSION
				   : STATE_VERSION_REPLACING;
	return NULL;
}

static const char *
standby_admit(const char *name)
{
	const int socket = standby_connect(name);
	const bool sent = socket >= 0 && descriptors_send(socket, NEWS_SERVING);

	if (socket >= 0)
		close(socket);
	return sent ? "" : "dfuse cannot reach the standby";
}

static const char *
leave(struct dfuse *d, const char *program)
{
	const char *reason;

	is_relieved = program[0] == STANDBY_RELIEVES;
	if (is_relieved && !is_warned(getpid()))
		return "its job is not ending";
	if (program[0] != '/' && (heir = standby_connect(program + 1)) < 0)
		return "dfuse cannot reach the standby";
	reason = way_make(d, program);
	if (reason != NULL && heir >= 0) {
		close(heir);
		heir = -1;
	}
	return reason;
}

void
replace_serve(fuse_req_t req, const char *program)
{
	const struct fuse_in_header *in = (const struct fuse_in_header *)request_body() - 1;
	struct dfuse *d = dfuse_of(req);
	const struct fuse_ctx caller = caller_of(req);
	const char *reason = request_check(d, &caller, program);
	enum leaving none = LEAVING_NOT;

	request_insist();
	if (reason == NULL && program[0] == STANDBY_JOINS)
		reason = standby_admit(program + 1);
	if (reason == NULL && !atomic_compare_exchange_strong(&d->leaving, &none, LEAVING_SOON)) {
		reason = "another replacement is under way";
	} else if (reason == NULL && (reason = leave(d, program)) != NULL) {
		d->is_drained = false;
		job_wake(&d->is_drained);
		d->leaving = LEAVING_NOT;
	}
	if (reason != NULL) {
		fuse_reply_ioctl(req, 0, reason, strlen(reason) + 1);
		return;
	}
	if (passes_on()) { /* the command's container may have to end before a successor runs */
		fuse_reply_ioctl(req, 0, "", 1);
	} else {
		memcpy(state_get()->next_program, program, PATH_MAX);
		state_get()->replace_unique = in->unique;
		journal_end(in->unique);
	}
	d->leaving = LEAVING_NOW;
	serve_end(d);
}

static void
loss_save(struct node *n, void *arg)
{
	if (n->obj != NULL && n->saved != NULL && dfs_obj_loss(n->obj) != 0)
		n->saved->lost = true;
}

static void
handle_save(struct handle *h, void *arg)
{
	/* A crash at this moment would have found the same. */
	INVARIANT(fh_record(h->fh) != NULL && fh_record(h->fh)->flags == h->flags);
	INVARIANT(fh_record(h->fh)->locked || !h->holder.keeps);
	handle_save_locked(h);
}

/* exec() would wait for ever for a thread whose notification waits for an unread request. The
 * keeper then starts the successor instead. */
void
replace_finish(struct dfuse *d)
{
	pid_t keeper;

	if (d->loss_nr > 0)
		nodes_visit(d, loss_save, NULL);
	handles_visit(d, handle_save, NULL);
	if (passes_on()) {
		keeper_appoint(0);
		state_get()->clean =
		    descriptors_send(heir >= 0 ? heir : STDIN_FILENO, NEWS_LEAVING);
		if (is_relieved)
			standby_leave_behind();
		supervisor_takes_over();
		_exit(0);
	}
	keeper = keeper_fork(&d->conf, NULL);
	if (keeper != 0)
		keeper_appoint(keeper);
	state_get()->clean = keeper != 0;
	for (int ms = 0; d->notice_nr > 0 && ms < NOTIFIERS_MS; ms++)
		poll(NULL, 0, 1);
	if (d->notice_nr == 0) {
		successor_exec(state_get()->next_program, ROLE_SUCCESSOR);
		_exit(1);
	}
	keeper = keeper_fork(&d->conf, state_get()->next_program);
	if (keeper == 0)
		_exit(1);
	keeper_appoint(keeper);
	_exit(0);
}

void
replace_answer(void)
{
	struct state *state = state_get();
	struct {
		struct fuse_ioctl_out out;
		char reason[REASON_BYTES];
	} answer = {0};

	if (state->replace_unique == 0)
		return;
	if (state->failure_nr == 0)
		memcpy(state->program, state->next_program, PATH_MAX);
	else
		snprintf(answer.reason, REASON_BYTES, "%s",
			 state->reason[0] != '\0' ? state->reason : "the new dfuse has died");
	device_send(state->replace_unique, 0, &answer, sizeof(answer));
	state->replace_unique = 0;
}
