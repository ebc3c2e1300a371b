/*
 * The users. Each takes a few names, makes random calls on them, syncs, and gives the names back.
 * So one user changes a name at a time, while all of them share the directories.
 */
#include <string.h>
#include <sys/param.h>

#include "mixed.h"

enum { THINK_MS = 700, SYNC_MS = 200, PIECES_MAX = 4, SMALL_WRITE_BYTES = 2000 };

static dfs_obj_t *
dir_of(const struct actor *a, uint32_t name)
{
	return a->dirs[name % DIR_NR];
}

static bool
has_lost(const struct actor *a)
{
	return a->host.loss_nr != a->known_loss_nr;
}

/* --- calls, as dfuse makes them --- */

static int
file_create(struct actor *a, uint32_t name, dfs_obj_t **ret_obj)
{
	struct dfs_new what = {.mode = S_IFREG | 0644};
	dfs_obj_t *dir = dir_of(a, name);
	struct stat st;
	int rc;

	if (a->role != DELAYING_USER)
		return dfs_open(dir->dfs, dir, FILE_NAME(name), what.mode,
				O_RDWR | O_CREAT | O_EXCL, class_draw(a->mx, false), 0, NULL,
				ret_obj);
	what.delayer = dfs_delay_session(dir, FILE_NAME(name));
	rc = dfs_create_as(dir->dfs, dir, FILE_NAME(name), &what, ret_obj, &st);
	if (rc == 0 && what.delayer != 0 && dfs_delay_begin(*ret_obj))
		took_effect(a->mx, WITH_WRITE_BEHIND);
	return rc;
}

static int
file_open(struct actor *a, uint32_t name, dfs_obj_t **ret_obj)
{
	struct file *f = &a->mx->files[name];
	int rc;

	if (f->exists)
		return dfs_lookup_rel(a->host.dfs, dir_of(a, name), FILE_NAME(name), O_RDWR,
				      ret_obj, NULL, NULL);
	rc = file_create(a, name, ret_obj);
	if (rc == 0) {
		memset(f, 0, sizeof(*f));
		f->exists = true;
		f->oid = (*ret_obj)->oid;
		f->mode = S_IFREG | 0644;
		reasons_sample(a->mx); /* the file may be gone again before the next sample */
	}
	return rc;
}

/* Returns rc, or else the error of the close. */
static int
file_close(dfs_obj_t *obj, int rc)
{
	const int flushed = dfs_delay_flush(obj, DFS_FLUSH_CLOSE);
	const int ended = dfs_delay_flush(obj, DFS_FLUSH_END);
	const int released = dfs_release(obj);

	return rc ?: flushed ?: ended ?: released;
}

int
piece_write(struct actor *a, dfs_obj_t *obj, off_t off, size_t len)
{
	d_iov_t iov = {a->next.data + off, len, len};
	int rc;

	if (obj->dfs->buffered)
		took_effect(a->mx, WITH_BUFFERING);
	if (dfs_delay_write(obj, iov.iov_buf, len, &off, false, &rc))
		return rc;
	return dfs_write(obj->dfs, obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, off, NULL);
}

/* --- changes of an open file, which are first made in a->next --- */

/* Health judges the pool as it is, so under its promise the users add little to it. Writes of less
 * than a block go to the metadata tier, which has room. */
static size_t
write_len_draw(struct mixed *mx)
{
	const size_t len = 1 + roll(mx, roll(mx, 3) == 0 ? FILE_BYTES : 9000);

	if (!mx->has_promise)
		return len;
	if (len > mx->write_bytes)
		return 1 + len % SMALL_WRITE_BYTES;
	mx->write_bytes -= len;
	return len;
}

void
bytes_draw(struct mixed *mx, struct file *f, size_t off, size_t len)
{
	const uint32_t salt = roll(mx, UINT32_MAX);

	for (size_t i = off; i < off + len; i++)
		f->data[i] = ((uint32_t)i + salt) * 2654435761u >> 24;
	f->size = MAX(f->size, off + len);
}

static int
change_data(struct actor *a, dfs_obj_t *obj)
{
	struct mixed *mx = a->mx;
	const size_t len = write_len_draw(mx);
	const size_t wanted = roll(mx, 2) == 0 ? a->next.size : roll(mx, a->next.size + 9000);
	const size_t off = MIN(wanted, FILE_BYTES - len),
		     piece = 1 + len / (1 + roll(mx, PIECES_MAX));
	int rc = 0;

	trace_note(&mx->st, "user %d writes %zu bytes at %zu of %lx.%lx", a->role, len, off,
		   obj->oid.hi, obj->oid.lo);
	bytes_draw(mx, &a->next, off, len);
	for (size_t done = 0; rc == 0 && done < len; done += piece)
		rc = piece_write(a, obj, (off_t)(off + done), MIN(piece, len - done));
	return rc;
}

static int
change_size(struct actor *a, dfs_obj_t *obj)
{
	const size_t size = roll(a->mx, 1 + roll(a->mx, FILE_BYTES));

	trace_note(&a->mx->st, "user %d sets the size to %zu", a->role, size);
	a->next.size = size;
	memset(a->next.data + size, 0, FILE_BYTES - size);
	return dfs_delay_flush(obj, DFS_FLUSH_END)
		   ?: dfs_osetattr(obj->dfs, obj, &(struct stat){.st_size = (off_t)size},
				   DFS_SET_ATTR_SIZE);
}

static int
change_mode(struct actor *a, dfs_obj_t *obj)
{
	struct stat st = {.st_mode = S_IFREG | 0600 | roll(a->mx, 0100)};

	a->next.mode = st.st_mode;
	if (dfs_delay_setattr(obj, &st, DFS_SET_ATTR_MODE))
		return 0;
	return dfs_delay_flush(obj, DFS_FLUSH_END)
		   ?: dfs_osetattr(obj->dfs, obj, &st, DFS_SET_ATTR_MODE);
}

/* After a refusal each byte must be old or new. The model takes what the file has. */
static int
partial_change_adopt(struct actor *a, uint32_t name)
{
	struct file *f = &a->mx->files[name];
	daos_size_t got = 0;
	dfs_obj_t *obj;
	int rc = file_open(a, name, &obj);

	if (rc == 0)
		rc = file_close(obj,
				io_buffer(obj->dfs, obj, a->buf, FILE_BYTES, 0, &got, false, NULL));
	if (rc != 0 || has_lost(a))
		return rc;
	trace_note(&a->mx->st, "user %d was refused, and finds %zu bytes", a->role, got);
	SC_CHECK(got >= MIN(f->size, a->next.size) && got <= MAX(f->size, a->next.size));
	memset(a->buf + got, 0, FILE_BYTES - got);
	for (size_t i = 0; i < got; i++)
		if (a->buf[i] != f->data[i] && a->buf[i] != a->next.data[i])
			mixed_fail(a->mx, "after a refusal, byte %zu of %s is neither old nor new",
				   i, FILE_NAME(name));
	memcpy(f->data, a->buf, FILE_BYTES);
	f->size = got;
	return 0;
}

/* --- steps --- */

static int
step_change(struct actor *a, uint32_t name, uint32_t other)
{
	const uint64_t kind = roll(a->mx, 11);
	dfs_obj_t *obj;
	int rc = file_open(a, name, &obj);

	if (rc != 0)
		return !a->mx->files[name].exists && is_refusal(a->mx, rc) ? 0 : rc;
	a->mx->files[name].mtime_ns = 0;
	a->next = a->mx->files[name];
	if ((kind == 5 ||
	     (kind > 7 && a->role == DELAYING_USER && plan_has(&a->mx->plan, WITH_APPENDS))) &&
	    share_is_possible(a))
		rc = change_shared(a, obj, name);
	else
		rc = (kind == 0   ? change_size
		      : kind == 1 ? change_mode
		      : kind == 2 ? change_hole
		      : kind <= 4 ? change_few_bytes
				  : change_data)(a, obj);
	rc = file_close(obj, rc);
	if (rc == 0)
		a->mx->files[name] = a->next;
	return rc == ENOLCK || is_refusal(a->mx, rc) ? partial_change_adopt(a, name) : rc;
}

static int
step_read(struct actor *a, uint32_t name, uint32_t other)
{
	return file_check(a, dir_of(a, name), name, &a->mx->files[name]);
}

static int
step_remove(struct actor *a, uint32_t name, uint32_t other)
{
	const bool existed = a->mx->files[name].exists;
	const int rc = dfs_remove(a->host.dfs, dir_of(a, name), FILE_NAME(name), false, NULL);

	a->mx->files[name].exists = false;
	return existed ? rc : rc == ENOENT ? 0 : rc ?: EEXIST;
}

static int
step_rename(struct actor *a, uint32_t name, uint32_t other)
{
	struct file *files = a->mx->files;
	int rc;

	if (!files[name].exists || name == other)
		return 0;
	rc = dfs_move(a->host.dfs, dir_of(a, name), FILE_NAME(name), dir_of(a, other),
		      FILE_NAME(other), NULL);
	if (rc != 0)
		return is_refusal(a->mx, rc) ? 0 : rc;
	files[other] = files[name];
	files[name].exists = false;
	return 0;
}

static void
step(struct actor *a, const uint32_t names[HELD_NR])
{
	static const struct step {
		const char *name;
		int (*run)(struct actor *a, uint32_t name, uint32_t other);
		uint32_t below_pct;
		enum step_effect effect;
	} steps[] = {{"change", step_change, 55, STEP_CHANGES},
		     {"read", step_read, 75, STEP_READS},
		     {"rename", step_rename, 88, STEP_RENAMES},
		     {"remove", step_remove, 100, STEP_REMOVES}};
	const uint32_t name = names[roll(a->mx, HELD_NR)], other = names[roll(a->mx, HELD_NR)];
	const uint64_t pct = roll(a->mx, 100), begin_ns = now_of(a->mx);
	const struct step *s = steps;
	int rc;

	while (pct >= s->below_pct)
		s++;
	trace_note(&a->mx->st, "user %d: %s %s %s", a->role, s->name, FILE_NAME(name),
		   s->run == step_rename ? FILE_NAME(other) : "");
	journal_step_begin(a, s->effect, name, other);
	a->mx->reasons.used_ns[name] = UINT64_MAX;
	if (s->effect == STEP_RENAMES)
		a->mx->reasons.used_ns[other] = UINT64_MAX;
	rc = s->run(a, name, other);
	journal_step_end(a, !has_lost(a));
	call_check_time(a->mx, begin_ns, s->name);
	a->mx->call_nr++;
	a->step_nr++;
	if (rc != 0 && !has_lost(a))
		mixed_fail(a->mx, "user %d cannot %s %s: %s", a->role, s->name, FILE_NAME(name),
			   strerror(rc));
}

/* A file keeps the error of a loss until somebody syncs it. */
static void
file_loss_take(struct actor *a, uint32_t name)
{
	dfs_obj_t *obj;
	int rc;

	if (dfs_lookup_rel(a->host.dfs, dir_of(a, name), FILE_NAME(name), O_RDWR, &obj, NULL,
			   NULL) != 0)
		return;
	rc = dfs_obj_sync(obj);
	SC_CHECK(rc == 0 || rc == EIO || rc == ENOSPC || has_lost(a));
	SC_RC(dfs_release(obj));
}

/* Make the changes durable. A user who is told that delayed changes were lost looks what is left.
 */
static void
names_sync(struct actor *a, const uint32_t names[HELD_NR])
{
	const uint64_t begin_ns = now_of(a->mx);
	int rc = dfs_obj_sync(a->host.dfs->root);

	call_check_time(a->mx, begin_ns, "sync");
	if (!has_lost(a)) {
		SC_RC(rc);
		return;
	}
	trace_note(&a->mx->st, "user %d has lost delayed changes", a->role);
	reasons_check_outage(a->mx, a->synced_ns, "delayed changes are lost");
	a->mx->loss_nr++;
	while (has_lost(a)) {
		a->known_loss_nr = a->host.loss_nr;
		rc = dfs_obj_sync(a->host.dfs->root);
		SC_CHECK(rc == 0 || rc == EIO || rc == ENOSPC);
		for (uint32_t i = 0; i < HELD_NR; i++) {
			a->mx->reasons.used_ns[names[i]] = UINT64_MAX;
			file_loss_take(a, names[i]);
			rc = file_load(a, names[i], &a->found[i]);
			SC_RC(has_lost(a) ? 0 : rc);
		}
	}
	journal_check(a, a->found);
	for (uint32_t i = 0; i < HELD_NR; i++)
		a->mx->files[names[i]] = a->found[i];
}

/* A mount delays names only in a directory that no other is using, so the users then mostly keep to
 * their own. The user who delays also has one name anywhere, whose changes are direct. */
static uint32_t
name_take(struct actor *a, bool keeps_to_own)
{
	struct mixed *mx = a->mx;
	uint32_t name;

	do
		name = roll(mx, mx->is_beyond ? NAME_NR / 2 : NAME_NR);
	while (mx->taken[name] || (keeps_to_own && name % DIR_NR != (a->role == DELAYING_USER) &&
				   roll(mx, 1000) != 0));
	mx->taken[name] = true;
	return name;
}

static void
names_use(struct actor *a)
{
	struct mixed *mx = a->mx;
	const bool keeps_to_own = mx->actors[DELAYING_USER].delays_names && roll(mx, 16) != 0;
	uint32_t names[HELD_NR];

	for (uint32_t i = 0; i < HELD_NR; i++)
		names[i] = name_take(a, keeps_to_own && !(a->delays_names && i == 0));
	mx->reasons.busy_ns[a->role] = now_of(mx);
	journal_begin(a, names);
	for (uint64_t nr = 1 + roll(mx, STEPS_MAX); nr > 0 && !has_lost(a); nr--)
		step(a, names);
	if (a->delays_names && a->host.unstored_nr > 0) { /* so that faults meet delayed changes */
		took_effect(mx, WITH_DELAYED_NAMES);
		dc_sleep(1 + roll(mx, SYNC_MS * SC_MS));
	}
	names_sync(a, names);
	a->synced_ns = now_of(mx);
	a->has_unclosed = dfs_closings_send(a->host.dfs, &(bool){false});
	for (uint32_t i = 0; i < HELD_NR; i++) {
		mx->taken[names[i]] = false;
		mx->reasons.used_ns[names[i]] = MIN(mx->reasons.used_ns[names[i]], now_of(mx));
	}
	a->journal.state_nr = 0;
	mx->reasons.busy_ns[a->role] = 0;
}

int
user_run(void *actor)
{
	struct actor *a = actor;

	a->known_loss_nr = a->host.loss_nr;
	while (!a->mx->stop) {
		if (!a->mx->pause)
			names_use(a);
		dc_sleep(1 + roll(a->mx, THINK_MS * SC_MS));
	}
	return dc_later_wait(0);
}
