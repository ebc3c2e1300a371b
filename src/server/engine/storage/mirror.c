/*
 * Keeps the mirrors on the engine's drives current (mirror.h). A mirror is a copy of the small
 * files in the engine's directory, from which that directory can be restored.
 *
 * For each kind of mirror, one coroutine reads the directory into an image, and one for each drive
 * writes that image. A drive that hangs thus holds up no other. Changes that come meanwhile are
 * combined.
 */
#define LOG_FACILITY "engine"

#include "server/engine/storage/mirror.h"

#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/time_units.h"
#include "proto/leases.h"
#include "proto/msg.h"
#include "runtime/io_thread.h"
#include "server/engine/life.h"
#include "server/engine/storage/devices.h"
#include "store/crypt/crypt.h"
#include "store/dev/spread.h"

enum {
	/* So many drives get every change, so that one of them may die. */
	CURRENT_NR = 2,
	/* The longest wait for the mirrors before a mark is reported. The lease must not depend on
	 * a drive. */
	MARK_WAIT_MS = HEARTBEAT_MS / 2,
	HANGS_MS = LEASE_MS / 2,
	/* The pause between two images of the service's state, so that a large state that keeps
	 * changing does not wear the drives. */
	PAUSE_NS_PER_BYTE = 60,
};

struct image {
	uint32_t ref_nr;
	uint64_t seq;
	uint32_t keys_crc;
	struct blob sealed;
};

/* One kind of mirror on one drive. */
struct writer {
	struct series *series;
	uint32_t idx;
	uint64_t since_ns; /* when the running write began; 0: none runs */
	uint64_t seq;      /* of the image that the drive has; 0: not known */
	uint32_t slot;
	bool has_read, replaced;
	bool retry; /* write again, although the last write has failed */
	int rc;     /* the result of the last write */
};

/* The images of one kind. */
struct series {
	struct engine *e;
	enum mirror_kind kind;
	struct image *image; /* the newest, or NULL */
	uint64_t seq;        /* the highest sequence number that was seen */
	uint64_t full_seq;   /* every drive should have this image or a later one */
	uint32_t rest_crc;   /* of the newest image's files other than the superblock */
	bool due, full_due;
	uint64_t since_ns; /* when the reading of the directory began; 0: none runs */
	uint64_t after_ns; /* the next reading waits until then */
	int rc;            /* the result of the last reading */
	struct writer writers[DEV_ROLES_DEVICE_MAX];
};

/* A file that could not be written to the directory, with the bytes that it would have there. The
 * mirrors get it all the same. */
struct unstored {
	const char *name;
	struct blob bytes; /* empty: the directory's file is current, or rc is set */
	int rc;            /* of making the bytes */
};
enum { UNSTORED_COPY, UNSTORED_NEWS, UNSTORED_NR };

struct engine_mirror {
	struct unstored unstored[UNSTORED_NR];
	struct series series[MIRROR_KIND_NR];
	struct co_group work;
	struct co_waitq progress;
	uint32_t keys_crcs[DEV_ROLES_DEVICE_MAX]; /* for each drive, the checksum of its key ring */
	uint64_t keys_seq; /* of the stored mirror from which keys_crcs were read */
	char host[HOST_NAME_MAX + 1];
	uint32_t old_keys[DEV_ROLES_DEVICE_MAX];
	char why[PATH_MAX];
};

static void series_go_on(struct series *s);

static void
image_put(struct image *image)
{
	if (image == NULL || --image->ref_nr > 0)
		return;
	blob_fini(&image->sealed);
	free(image);
}

static bool
has_lasted(const struct engine *e, uint64_t since_ns, uint32_t ms)
{
	return since_ns != 0 && xs_now_ns(e->sys) >= since_ns + ms * MS_NS;
}

/* --- writing --- */

/* Learn from a mirror that a drive has from the last run. It knows which key ring each drive has,
 * even one that is absent now. */
static void
stored_take(struct writer *w, const Rec__Mirror *stored)
{
	struct series *s = w->series;
	struct engine_mirror *m = s->e->mirror;

	if (uuid_compare(stored->uuid.data, s->e->sb->uuid) != 0)
		return;
	s->due |= stored->seq > s->seq; /* the clock has gone back */
	s->seq = MAX(s->seq, stored->seq);
	if (s->kind != MIRROR_ENGINE || stored->seq <= m->keys_seq)
		return;
	s->due = true; /* the first image has only guessed keys_crcs */
	m->keys_seq = stored->seq;
	for (uint32_t i = 0; i < stored->n_keys_crcs && i < s->e->conf.device_nr; i++)
		if (s->writers[i].seq == 0)
			m->keys_crcs[i] = stored->keys_crcs[i];
}

static int co_fn
stored_read(struct writer *w, struct dev_dir *drive)
{
	struct arena arena = {0};
	Rec__Mirror *stored;
	int rc = mirror_read(&arena, drive, w->series->kind, &stored, &w->slot);

	if (rc == 0)
		stored_take(w, stored);
	arena_fini(&arena);
	w->has_read = rc != -DER_NOMEM;
	return w->has_read ? 0 : rc;
}

static int co_fn
image_write(struct dev_dir *drive, void *arg)
{
	struct writer *w = arg;
	struct series *s = w->series;
	struct mirror_write write = {.kind = s->kind};
	struct image *image;
	int rc = w->has_read ? 0 : stored_read(w, drive);

	if (rc != 0)
		return rc;
	image = s->image;
	image->ref_nr++;
	write.sealed = &image->sealed;
	write.both = w->seq < s->full_seq;
	write.pool_bytes = engine_pool_bytes_on(s->e, w->idx);
	write.slot = w->slot;
	rc = mirror_write(drive, &write);
	w->slot = write.slot;
	if (rc == 0)
		w->seq = image->seq;
	if (rc == 0 && s->kind == MIRROR_ENGINE)
		s->e->mirror->keys_crcs[w->idx] = image->keys_crc;
	image_put(image);
	return rc;
}

static int co_fn
writer_run(void *arg)
{
	struct writer *w = arg;
	struct series *s = w->series;

	w->rc = dev_spread_call(s->e->conf.bulk_dir, w->idx, image_write, w);
	w->since_ns = 0;
	if (w->replaced)
		*w = (struct writer){.series = s, .idx = w->idx};
	if (w->rc != 0)
		log_every(3600000, LOG_LVL_WARN,
			  "cannot mirror the engine's directory to %s: " ERR_F,
			  s->e->device_paths[w->idx], ERR_P(w->rc));
	series_go_on(s);
	return 0;
}

static bool
works(const struct writer *w)
{
	const struct engine *e = w->series->e;

	return w->rc == 0 && !has_lasted(e, w->since_ns, HANGS_MS) &&
	       dev_spread_has(e->conf.bulk_dir, w->idx);
}

static void
writers_start(struct series *s)
{
	uint32_t working_nr = 0;

	for (struct writer *w = s->writers; w < s->writers + s->e->conf.device_nr; w++) {
		uint64_t wanted = working_nr < CURRENT_NR ? s->image->seq : s->full_seq;
		bool due = works(w) ? w->seq < wanted
				    : w->retry && dev_spread_has(s->e->conf.bulk_dir, w->idx);

		working_nr += works(w);
		if (!due || w->since_ns != 0)
			continue;
		w->retry = false;
		if (co_group_spawn(&s->e->mirror->work, writer_run, w) == 0)
			w->since_ns = xs_now_ns(s->e->sys);
		else
			w->rc = -DER_NOMEM;
	}
}

/* --- reading the directory --- */

struct reading {
	const struct series *series;
	struct arena arena;
	Rec__Mirror msg;
	struct blob *sealed;
};

static int
gather_blocking(void *arg)
{
	struct reading *r = arg;
	const struct engine_conf *conf = &r->series->e->conf;

	if (conf->mirror_gather != NULL)
		return conf->mirror_gather(&r->arena, r->series->kind, &r->msg, conf->cb_arg);
	return mirror_gather(&r->arena, conf->dir_path, r->series->kind, &r->msg);
}

static int
seal_blocking(void *arg)
{
	const struct reading *r = arg;

	return seal(&r->msg.base, r->sealed);
}

static int
unstored_gather(struct reading *r)
{
	const struct unstored *all = r->series->e->mirror->unstored;
	int rc = 0;

	for (const struct unstored *u = all; rc == 0 && u < all + UNSTORED_NR; u++) {
		uint8_t *buf = arena_dup(&r->arena, u->bytes.data, u->bytes.len);

		rc = buf != NULL ? u->rc : -DER_NOMEM;
		if (rc == 0)
			rc = mirror_add(&r->arena, u->name, buf, u->bytes.len, &r->msg);
	}
	return rc;
}

/*
 * Read the directory's files, again until the superblock has not changed meanwhile. A pool's key
 * exists for longer than the superblock names the pool, so the key ring then fits the superblock.
 * Holding the superblock's lock instead would make updates wait.
 */
static int co_fn
gather(struct reading *r)
{
	enum { TRY_NR = 16 };
	struct engine *e = r->series->e;

	for (int i = 0; i < TRY_NR; i++) {
		uint64_t seq;
		int rc;

		co_mutex_lock(&e->sb->lock);
		seq = e->sb->seq;
		co_mutex_unlock(&e->sb->lock);
		r->msg.n_pieces = 0;
		rc = r->series->kind == MIRROR_SERVICE ? unstored_gather(r) : 0;
		if (rc == 0)
			rc = io_thread_call(gather_blocking, r);
		if (rc != 0 || r->series->kind != MIRROR_ENGINE)
			return rc;
		if (e->keys != NULL && mirror_piece(&r->msg, KEYRING_FILE) == NULL)
			return -DER_NONEXIST;
		r->msg.sb_seq = seq;
		if (seq == e->sb->seq && e->sb->lock.owner == NULL)
			return 0;
	}
	return -DER_BUSY;
}

static void
head_fill(struct series *s, struct reading *r)
{
	struct engine *e = s->e;

	r->msg.seq = s->seq = MAX(s->seq + 1, env_real_ns(e->env));
	r->msg.uuid = msg_uuid(e->sb->uuid);
	r->msg.system_name = e->sb->system_name;
	r->msg.rank = e->sb->rank;
	r->msg.target_nr = e->sb->target_nr;
	r->msg.host = e->mirror->host;
}

static int co_fn
image_make_next(struct series *s, struct reading *r, struct image *image, bool full)
{
	uint32_t *keys_crcs = s->e->mirror->keys_crcs, sealed_crcs[DEV_ROLES_DEVICE_MAX];
	uint32_t rest_crc = 0;
	int rc = gather(r);

	if (rc != 0)
		return rc;
	head_fill(s, r);
	image->seq = r->msg.seq;
	if (s->kind == MIRROR_ENGINE) {
		image->keys_crc = mirror_crc(&r->msg, KEYRING_FILE, false);
		rest_crc = mirror_crc(&r->msg, SB_DEV_NAME, true);
		for (uint32_t i = 0; s->image == NULL && i < s->e->conf.device_nr; i++)
			keys_crcs[i] = image->keys_crc;
		r->msg.keys_crcs = memcpy(sealed_crcs, keys_crcs, sizeof(sealed_crcs));
		r->msg.n_keys_crcs = s->e->conf.device_nr;
	}
	r->msg.full_seq =
	    full || s->image == NULL || rest_crc != s->rest_crc ? image->seq : s->full_seq;
	rc = io_thread_call(seal_blocking, r);
	r->msg.keys_crcs = NULL;
	if (rc != 0)
		return rc;
	s->full_seq = r->msg.full_seq;
	s->rest_crc = rest_crc;
	return 0;
}

static int co_fn
reader_run(void *arg)
{
	struct series *s = arg;
	struct image *image = mem_new(struct image);
	struct reading r = {.series = s, .msg = REC__MIRROR__INIT};
	bool full;

	life_sleep(s->e, s->after_ns);
	full = s->full_due;
	s->due = s->full_due = false;
	r.sealed = image != NULL ? &image->sealed : NULL;
	s->rc = image != NULL ? image_make_next(s, &r, image, full) : -DER_NOMEM;
	arena_fini(&r.arena);
	if (s->rc == 0) {
		image->ref_nr = 1;
		image_put(s->image);
		s->image = image;
		if (s->kind == MIRROR_SERVICE)
			s->after_ns = xs_now_ns(s->e->sys) + image->sealed.len * PAUSE_NS_PER_BYTE;
	} else {
		s->full_due |= full;
		free(image);
	}
	s->since_ns = 0;
	series_go_on(s);
	return 0;
}

/* --- the start --- */

/* The sequence numbers of the newest engine mirror on the drives that were read so far. */
struct newest {
	const struct engine *e;
	uint64_t seq, sb_seq;
};

static int co_fn
newest_take(struct dev_dir *drive, void *arg)
{
	struct newest *n = arg;
	struct arena arena = {0};
	Rec__Mirror *stored;
	uint32_t slot;
	int rc = mirror_read(&arena, drive, MIRROR_ENGINE, &stored, &slot);

	if (rc == 0 && uuid_compare(stored->uuid.data, n->e->sb->uuid) == 0 &&
	    stored->seq > n->seq) {
		n->seq = stored->seq;
		n->sb_seq = stored->sb_seq;
	}
	arena_fini(&arena);
	return rc;
}

int co_fn
engine_mirror_check(struct engine *e)
{
	struct newest n = {.e = e};

	for (uint32_t i = 0; e->mirror != NULL && i < e->conf.device_nr; i++)
		if (dev_spread_call(e->conf.bulk_dir, i, newest_take, &n) == -DER_NOMEM) {
			life_fail(e, "cannot read the mirrors on the drives: out of memory");
			return -DER_NOMEM;
		}
	/* Each change is written twice, so a damaged copy leaves the directory one behind. */
	if (n.sb_seq <= e->sb->seq + 1)
		return 0;
	life_fail(e,
		  "%s is older than its drives, as if it came from a backup; move it away and "
		  "restart daos_server, which restores it from the drives",
		  e->conf.dir_path);
	return -DER_STALE;
}

/* --- the calls --- */

/* Return whether the mirrors are written. They are not until the engine has joined, because its
 * directory may be outdated or another system's. */
static bool
is_on(const struct engine *e)
{
	return e->mirror != NULL && e->storage_passed;
}

static void
series_go_on(struct series *s)
{
	struct engine *e = s->e;

	if (s->due && s->since_ns == 0 && is_on(e)) {
		s->rc = co_group_spawn(&e->mirror->work, reader_run, s);
		s->since_ns = s->rc == 0 ? xs_now_ns(e->sys) : 0;
	}
	if (s->image != NULL)
		writers_start(s);
	co_waitq_wake_all(&e->mirror->progress);
}

void
engine_mirror_changed(struct engine *e, enum mirror_kind kind)
{
	if (!is_on(e))
		return;
	e->mirror->series[kind].due = true;
	series_go_on(&e->mirror->series[kind]);
}

static int
bytes_make(struct engine *e, const char *name, const struct blob *sealed, struct blob *ret_bytes)
{
	size_t len = roundup(sealed->len, DEV_BLOCK);
	struct blob bytes = {.data = mem_calloc(1, len), .len = len};
	int rc = 0;

	if (bytes.data == NULL)
		return -DER_NOMEM;
	memcpy(bytes.data, sealed->data, sealed->len);
	if (e->keys != NULL)
		rc = dev_dir_encrypt(e->conf.dir, name, bytes.data, len);
	if (rc == 0)
		*ret_bytes = bytes;
	else
		blob_fini(&bytes);
	return rc;
}

int co_fn
engine_mirror_store(struct engine *e, const char *name, const struct blob *sealed)
{
	int rc = sealed_write(e->sys, e->conf.dir, name, sealed);
	struct blob bytes = {0};
	struct unstored *u;
	bool is_repeated;

	if (e->mirror == NULL)
		return rc;
	u = &e->mirror->unstored[strcmp(name, COPY_FILE) == 0 ? UNSTORED_COPY : UNSTORED_NEWS];
	u->name = name;
	u->rc = rc != 0 ? bytes_make(e, name, sealed, &bytes) : 0;
	is_repeated = bytes.len > 0 && bytes.len == u->bytes.len &&
		      memcmp(bytes.data, u->bytes.data, bytes.len) == 0;
	blob_fini(&u->bytes);
	u->bytes = bytes;
	if (!is_repeated)
		engine_mirror_changed(e, MIRROR_SERVICE);
	return rc;
}

/* Return whether a reading or a write is running that began less than `ms` ago. What has already
 * lasted for that long is not waited for again. */
static bool
is_busy(const struct series *s, uint32_t ms)
{
	bool busy = s->since_ns != 0 && !has_lasted(s->e, s->since_ns, ms);

	for (uint32_t i = 0; i < s->e->conf.device_nr; i++)
		busy |=
		    s->writers[i].since_ns != 0 && !has_lasted(s->e, s->writers[i].since_ns, ms);
	return busy;
}

static void co_fn
await_up_to(struct engine *e, enum mirror_kind last, uint32_t ms)
{
	const struct series *all = e->mirror->series;
	uint64_t until_ns = xs_now_ns(e->sys) + ms * MS_NS;

	while ((is_busy(&all[MIRROR_ENGINE], ms) || is_busy(&all[last], ms)) &&
	       co_waitq_wait(&e->mirror->progress, until_ns) == 0)
		;
}

void co_fn
engine_mirror_await(struct engine *e)
{
	if (is_on(e))
		await_up_to(e, MIRROR_ENGINE, MARK_WAIT_MS);
}

void
engine_mirror_retry(struct engine *e)
{
	for (int kind = 0; is_on(e) && kind < MIRROR_KIND_NR; kind++) {
		struct series *s = &e->mirror->series[kind];

		s->due |= s->rc != 0 || (s->image == NULL && s->since_ns == 0);
		for (struct writer *w = s->writers; w < s->writers + e->conf.device_nr; w++)
			w->retry = w->rc != 0;
		series_go_on(s);
	}
}

void co_fn
engine_mirror_sync(struct engine *e)
{
	if (!is_on(e))
		return;
	e->mirror->series[MIRROR_ENGINE].full_due = true;
	engine_mirror_changed(e, MIRROR_ENGINE);
	engine_mirror_retry(e);
	await_up_to(e, MIRROR_SERVICE, HANGS_MS);
}

void
engine_mirror_attached(struct engine *e, uint32_t idx)
{
	for (int kind = 0; e->mirror != NULL && kind < MIRROR_KIND_NR; kind++) {
		struct writer *w = &e->mirror->series[kind].writers[idx];

		if (w->since_ns != 0)
			w->replaced = true;
		else
			*w = (struct writer){.series = w->series, .idx = idx};
	}
	engine_mirror_retry(e);
}

void co_fn
engine_mirror_stop(struct engine *e)
{
	if (e->mirror == NULL)
		return;
	engine_mirror_sync(e);
	co_group_join(&e->mirror->work);
}

/* --- health --- */

static void
gaps_describe(struct engine *e, const struct series *s, char *why, size_t size)
{
	uint32_t attached_nr = 0, working_nr = 0;
	const struct writer *bad = NULL;

	for (const struct writer *w = s->writers; w < s->writers + e->conf.device_nr; w++) {
		if (!dev_spread_has(e->conf.bulk_dir, w->idx))
			continue;
		attached_nr++;
		working_nr += w->rc == 0;
		bad = w->rc != 0 ? w : bad;
	}
	if (s->rc != 0 && s->since_ns == 0)
		snprintf(why, size, "its directory cannot be read (%s)", err_text(s->rc));
	else if (bad != NULL && working_nr < MIN(attached_nr, CURRENT_NR))
		snprintf(why, size, "%s %s", e->device_paths[bad->idx],
			 bad->rc == -DER_NOSPACE ? "has no room beside its pools" : "gives errors");
}

void
engine_mirror_describe(struct engine *e, Met__Checks *msg)
{
	struct engine_mirror *m = e->mirror;
	const struct series *own = m != NULL ? &m->series[MIRROR_ENGINE] : NULL;

	if (m == NULL && e->conf.dir_path != NULL &&
	    (dev_roles_any(engine_roles(e)) & DEV_ROLE_WAL) != 0)
		msg->unmirrored = "no drive has the role 'meta'";
	if (!is_on(e) || own == NULL)
		return;
	m->why[0] = '\0';
	for (int kind = 0; kind < MIRROR_KIND_NR; kind++)
		gaps_describe(e, &m->series[kind], m->why, sizeof(m->why));
	msg->unmirrored = m->why;
	msg->old_keys = m->old_keys;
	for (uint32_t i = 0; own->image != NULL && i < e->conf.device_nr; i++) {
		const struct writer *w = &own->writers[i];

		if (m->keys_crcs[i] != own->image->keys_crc && w->rc != -DER_NOSPACE && !works(w))
			m->old_keys[msg->n_old_keys++] = i;
	}
}

/* --- life --- */

int
engine_mirror_init(struct engine *e)
{
	struct engine_mirror *m;

	if (e->conf.dir_path == NULL || (dev_roles_any(engine_roles(e)) & DEV_ROLE_META) == 0)
		return 0;
	m = e->mirror = mem_new(struct engine_mirror);
	if (m == NULL)
		return -DER_NOMEM;
	co_group_init(&m->work);
	co_waitq_init(&m->progress);
	(void)gethostname(m->host, sizeof(m->host) - 1);
	for (int kind = 0; kind < MIRROR_KIND_NR; kind++) {
		struct series *s = &m->series[kind];

		s->e = e;
		s->kind = kind;
		for (uint32_t i = 0; i < e->conf.device_nr; i++)
			s->writers[i] = (struct writer){.series = s, .idx = i};
	}
	return 0;
}

void
engine_mirror_fini(struct engine *e)
{
	for (int kind = 0; e->mirror != NULL && kind < MIRROR_KIND_NR; kind++)
		image_put(e->mirror->series[kind].image);
	for (int i = 0; e->mirror != NULL && i < UNSTORED_NR; i++)
		blob_fini(&e->mirror->unstored[i].bytes);
	free(e->mirror);
}
