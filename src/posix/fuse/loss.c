/*
 * Refusing changes after a loss (loss.h). Each lost path has a record in the state, from which a
 * successor learns of the refusal. All of it is under the mount's lock.
 */
#include "posix/fuse/loss.h"

#include <stdlib.h>
#include <string.h>

#include "client/dfs/core/snapshots.h"
#include "client/duns/usage.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"
#include "posix/fuse/takeover/takeover.h"

enum { COMMAND_BYTES = 4 * PATH_MAX + 64 };

/* The libraries send all changes to the mount while they count a delayed one. */
static void
refusal_set_locked(struct volume *vol, bool refuses)
{
	struct dfuse *d = vol->d;

	if (atomic_exchange(&vol->refusal.is_on, refuses) != refuses && vol == d->home &&
	    d->bypass.shared != NULL)
		d->bypass.state->unstored_nr += refuses ? 1 : -1;
}

/* The refusal has a reference, because the kernel may forget a container that nobody uses. */
static void
refusal_begin_locked(struct volume *vol)
{
	if (vol->refusal.is_on)
		return;
	vol->refs++;
	refusal_set_locked(vol, true);
}

/* The caller has a reference too. */
static void
refusal_end(struct volume *vol)
{
	struct refusal_state *r = &vol->refusal;

	dfuse_lock(vol->d);
	if (r->is_on) {
		while (r->path_nr > 0)
			record_free(r->paths[--r->path_nr]);
		refusal_set_locked(vol, false);
		vol->refs--;
	}
	dfuse_unlock(vol->d);
}

void
loss_add(struct volume *vol, const char *path)
{
	struct refusal_state *r = &vol->refusal;
	struct saved_loss *s = NULL;
	uint32_t i = 0;

	dfuse_lock(vol->d);
	refusal_begin_locked(vol);
	while (i < r->path_nr && strcmp(r->paths[i]->path, path) != 0)
		i++;
	if (i == r->path_nr && i < LOST_PATH_NR)
		s = record_alloc(sizeof(*s) + strlen(path) + 1);
	if (s != NULL) {
		s->ino_bits = vol->ino_bits;
		memcpy(s->path, path, strlen(path) + 1);
		s->head.kind = RECORD_LOSS;
		r->paths[r->path_nr++] = s;
	}
	dfuse_unlock(vol->d);
}

void
refusals_resume(struct dfuse *d)
{
	for (struct saved_loss *s = NULL; (s = record_next(s, RECORD_LOSS)) != NULL;) {
		struct volume *vol = NULL;

		while ((vol = volume_next(d, vol)) != NULL && vol->ino_bits != s->ino_bits)
			;
		dfuse_lock(d);
		if (vol != NULL && vol->refusal.path_nr < LOST_PATH_NR) {
			refusal_begin_locked(vol);
			vol->refusal.paths[vol->refusal.path_nr++] = s;
		} else {
			record_free(s);
		}
		dfuse_unlock(d);
		if (vol != NULL)
			volume_put(vol);
	}
}

int
loss_refusal(struct volume *vol)
{
	return vol->refusal.is_on ? EROFS : 0;
}

uint32_t
refusals_count(struct dfuse *d)
{
	uint32_t nr = 0;

	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;) {
		dfs_behind_check(vol->dfs);
		nr += loss_refusal(vol) != 0;
	}
	return nr;
}

/* --- telling --- */

/* A shell must take the mount point as one word. */
static void
command_make(const struct dfuse *d, char command[COMMAND_BYTES])
{
	const char *path = d->conf.mountpoint;
	const bool quotes =
	    path[strspn(path,
			"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-")] !=
	    '\0';
	char *end = stpcpy(command, quotes ? USAGE_ACCEPT_COMMAND " '" : USAGE_ACCEPT_COMMAND " ");

	for (; *path != '\0'; path++)
		end = *path == '\'' ? stpcpy(end, "'\\''") : mempcpy(end, path, 1);
	stpcpy(end, quotes ? "'" : "");
}

static void
announce(void *arg)
{
	struct volume *vol = arg;
	char command[COMMAND_BYTES], *text;

	command_make(vol->d, command);
	if (loss_refusal(vol) != 0 &&
	    asprintf(
		&text,
		"container %s refuses changes with EROFS, because they could depend on the lost "
		"ones. Check the files, and then mount again or run: %s",
		vol->cont, command) > 0) {
		user_tell(vol->d, text);
		free(text);
	}
	volume_put(vol);
}

/* The caller may be bound to a session that has ended. */
void
loss_announce(struct volume *vol)
{
	vol->refs++;
	if (job_start(announce, vol) != 0)
		announce(vol);
}

void
losses_print(struct dfuse *d, bool with_paths, FILE *f)
{
	char command[COMMAND_BYTES];

	command_make(d, command);
	fprintf(f, "%s%c", command, '\0');
	for (struct volume *vol = NULL; with_paths && (vol = volume_next(d, vol)) != NULL;) {
		dfuse_lock(d);
		for (uint32_t i = 0; i < vol->refusal.path_nr; i++) {
			if (vol != d->home)
				fprintf(f, "daos://%s/%s", vol->pool, vol->cont);
			fprintf(f, "%s%c", vol->refusal.paths[i]->path, '\0');
		}
		dfuse_unlock(d);
	}
}

/* --- accepting --- */

static void
node_accept(struct node *n, void *arg)
{
	if (n->saved != NULL)
		n->saved->lost = false;
}

void
losses_accept(struct dfuse *d)
{
	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;) {
		dfs_behind_check(vol->dfs);
		dfs_losses_forget(vol->dfs);
		refusal_end(vol);
	}
	nodes_visit(d, node_accept, NULL);
	state_get()->loss_nr = 0;
	if (atomic_exchange(&d->loss_nr, 0) > 0)
		user_tell(d, "a user has accepted the loss of delayed changes");
}

void
refusals_free(struct dfuse *d)
{
	for (struct volume *vol = NULL; (vol = volume_next(d, vol)) != NULL;)
		refusal_end(vol);
}
