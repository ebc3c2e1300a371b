/*
 * Write-behind against a model. One node makes random calls, and the model records the state after
 * each. Another node looks at the files in turns, or after the first has died.
 *
 * The other node sees the state after the last call. After a crash it sees the state after some
 * call, and the first node is told if that is not the last. A full pool or quota fails the call
 * that meets it, and loses nothing.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "base/hash.h"
#include "client/quota/quota.h"
#include "host.h"
#include "proto/opcodes.h"
#include "proto/quota_defs.h"
#include "store/dev/mem.h"

enum {
	NAME_NR = 8, /* in two directories; others keep using the second */
	OPEN_NR = 3,
	CALLS_MAX = 160,
	MIB = 1 << 20,
	FILE_MAX = 3 * MIB,
	FILL_MAX = 4096,
};

struct file {
	uint32_t refs; /* its name and its descriptors */
	mode_t mode;
	size_t size;
	uint8_t *bytes;
};

struct descriptor {
	struct file *file; /* NULL: closed */
	dfs_obj_t *obj;
};

struct mount {
	struct host host;
	dfs_obj_t *dirs[2];
};

struct site {
	struct sc sc;
	struct mount writer, other;
	bool large; /* some writes are */
	bool dense; /* no write leaves a hole, which would end the delay */
	bool stop;

	struct file *names[NAME_NR];
	struct descriptor open[OPEN_NR];
	uint64_t states[CALLS_MAX + 1]; /* after so many calls */
	uint32_t begun_nr, done_nr, synced_nr, crash_nr;
	uint64_t seen, longest_ns;
	bool by_stat; /* the other node opens no file */

	size_t fill_bytes;
	uint32_t fill_nr, other_nr;
	size_t filled[FILL_MAX];
};

static uint64_t
roll(struct site *s, uint64_t below)
{
	return sim_rand_below(s->sc.sim, below);
}

/* --- the site --- */

static void
mount_open(struct site *s, struct mount *m, dfs_attr_t *attr)
{
	host_open(&m->host, &s->sc, m == &s->other, attr);
	for (int i = 0; i < 2; i++)
		OK(dfs_open(m->host.dfs, NULL, i == 0 ? "own" : "shared", S_IFDIR | 0755,
			    O_RDWR | O_CREAT, 0, 0, NULL, &m->dirs[i]));
}

static struct site *
site_open_with(struct sc_conf conf, enum host_mode mode, uint64_t bulk_bytes, bool is_redundant)
{
	struct site *s = calloc(1, sizeof(*s));
	dfs_attr_t attr = {.da_dir_oclass_id = OC_RP_2G1};

	SC_CHECK(s != NULL);
	conf.target_nr = conf.client_nr = 1;
	conf.node_lease_s = 60;
	sc_open_tank(&s->sc, &conf, 16 << 20, bulk_bytes);
	attr.da_file_oclass_id = roll(s, 3) != 0 ? OC_RP_2G1 : OC_EC_2P1G1;
	if (!is_redundant)
		attr = (dfs_attr_t){.da_dir_oclass_id = OC_S1, .da_file_oclass_id = OC_SX};
	s->large = roll(s, 10) == 0;
	mount_open(s, &s->writer, &attr);
	host_delegate(&s->writer.host, mode);
	mount_open(s, &s->other, NULL);
	sim_run_for(s->sc.sim, 3 * SC_SEC);
	return s;
}

static struct site *
site_open(uint64_t seed, enum host_mode mode, uint64_t bulk_bytes)
{
	return site_open_with((struct sc_conf){.seed = seed, .engine_nr = 3}, mode, bulk_bytes,
			      true);
}

static void
file_put(struct file *f)
{
	if (f == NULL || --f->refs > 0)
		return;
	free(f->bytes);
	free(f);
}

static int
descriptor_close(struct descriptor *d)
{
	int rc = dfs_delay_flush(d->obj, DFS_FLUSH_CLOSE);

	OK(dfs_delay_flush(d->obj, DFS_FLUSH_END));
	OK(dfs_release(d->obj));
	file_put(d->file);
	d->file = NULL;
	return rc;
}

static int
close_all(void *arg)
{
	struct site *s = arg;

	for (struct descriptor *d = s->open; d < s->open + OPEN_NR; d++)
		if (d->file != NULL)
			descriptor_close(d);
	return 0;
}

static void
site_close(struct site *s)
{
	OK(host_run(&s->writer.host, close_all, s));
	for (struct mount *m = &s->writer; m != NULL; m = m == &s->writer ? &s->other : NULL) {
		process_use(&m->host.process);
		OK(dfs_umount(m->host.dfs));
		OK(dfs_release(m->dirs[0]));
		OK(dfs_release(m->dirs[1]));
		host_close(&m->host);
	}
	for (int i = 0; i < NAME_NR; i++)
		file_put(s->names[i]);
	sc_close(&s->sc);
	free(s);
}

/* --- calls, as dfuse makes them --- */

#define NAME(i) ((char[]){(char)('a' + (i)), '\0'})

static dfs_obj_t *
dir_of(const struct mount *m, uint32_t name)
{
	return m->dirs[name >= NAME_NR - 2];
}

static int
file_create(dfs_obj_t *dir, const char *name, dfs_obj_t **ret_obj)
{
	const struct dfs_new what = {.mode = S_IFREG | 0644,
				     .delayer = dfs_delay_session(dir, name)};
	struct stat st;
	int rc = dfs_create_as(dir->dfs, dir, name, &what, ret_obj, &st);

	if (rc == 0 && what.delayer != 0)
		dfs_delay_begin(*ret_obj);
	return rc;
}

static int
file_write(dfs_obj_t *obj, void *bytes, size_t size, off_t off)
{
	int rc;

	return dfs_delay_write(obj, bytes, size, &off, false, &rc)
		   ? rc
		   : io_buffer(obj->dfs, obj, bytes, size, off, NULL, true, NULL);
}

static int
file_chmod(dfs_obj_t *obj, mode_t mode)
{
	struct stat st = {.st_mode = S_IFREG | mode};

	if (dfs_delay_setattr(obj, &st, DFS_SET_ATTR_MODE))
		return 0;
	OK(dfs_delay_flush(obj, DFS_FLUSH_END));
	return dfs_osetattr(obj->dfs, obj, &st, DFS_SET_ATTR_MODE);
}

/* --- the model --- */

static uint64_t
state_add(const struct site *s, uint64_t state, uint32_t name, const struct file *f)
{
	state = hash_combine(hash_combine(state, name << 16 | f->mode), f->size);
	return s->by_stat || f->size == 0 ? state : hash_bytes(f->bytes, f->size, state);
}

/* The model has changed, and the call follows. */
static void
call_begin(struct site *s)
{
	uint64_t state = 0;

	for (uint32_t i = 0; i < NAME_NR; i++)
		state = s->names[i] != NULL ? state_add(s, state, i, s->names[i]) : state;
	s->states[++s->begun_nr] = state;
}

static int
step_open(struct site *s, struct descriptor *d, uint32_t name)
{
	dfs_obj_t *dir = dir_of(&s->writer, name);
	bool is_new = s->names[name] == NULL;
	int rc;

	if (is_new) {
		SC_CHECK((s->names[name] = malloc(sizeof(struct file))) != NULL);
		*s->names[name] = (struct file){.refs = 1, .mode = 0644};
	}
	call_begin(s);
	rc = is_new ? file_create(dir, NAME(name), &d->obj)
		    : dfs_lookup_rel(dir->dfs, dir, NAME(name), O_RDWR, &d->obj, NULL, NULL);
	if (rc == 0)
		(d->file = s->names[name])->refs++;
	return rc;
}

/* An open with O_TRUNC of a file that is closed. */
static int
step_overwrite(struct site *s, struct descriptor *d, uint32_t name)
{
	dfs_obj_t *dir = dir_of(&s->writer, name);
	int rc;

	s->names[name]->size = 0;
	call_begin(s);
	rc = dfs_lookup_rel(dir->dfs, dir, NAME(name), O_RDWR, &d->obj, NULL, NULL);
	if (rc != 0)
		return rc;
	(d->file = s->names[name])->refs++;
	(void)dfs_delay_overwrite(d->obj);
	rc = dfs_punch(dir->dfs, d->obj, 0, DFS_MAX_FSIZE);
	if (rc == 0)
		dfs_delay_resized(d->obj, 0, false);
	return rc;
}

/* A direct write is atomic only within a chunk. */
static int
step_write(struct site *s, struct descriptor *d)
{
	struct file *f = d->file;
	size_t off = roll(s, 4) != 0 || s->dense ? f->size : roll(s, f->size + 100);
	size_t size = 1 + roll(s, roll(s, 4) != 0 ? 3000 : 30000);

	if (s->large && roll(s, 3) == 0) {
		off = (f->size + MIB - 1) / MIB * MIB;
		size = MIB;
	}
	off = off < FILE_MAX ? off : 0;
	size = min(size, MIB - off % MIB);
	if (off + size > f->size) {
		void *grown = realloc(f->bytes, off + size);

		SC_CHECK(grown != NULL);
		f->bytes = grown;
		memset(f->bytes + f->size, 0, off + size - f->size);
		f->size = off + size;
	}
	memset(f->bytes + off, 1 + (int)s->begun_nr, size);
	call_begin(s);
	return file_write(d->obj, f->bytes + off, size, (off_t)off);
}

/* With to == from it removes the name. */
static int
step_move(struct site *s, uint32_t from, uint32_t to)
{
	dfs_obj_t *dir = dir_of(&s->writer, from);

	file_put(s->names[to]);
	s->names[to] = s->names[from];
	s->names[from] = NULL;
	call_begin(s);
	return to == from
		   ? dfs_remove(dir->dfs, dir, NAME(from), false, NULL)
		   : dfs_move(dir->dfs, dir, NAME(from), dir_of(&s->writer, to), NAME(to), NULL);
}

/* Extended attributes are never delayed, so all earlier calls are durable afterwards. */
static int
step_sync(struct site *s, dfs_obj_t *obj)
{
	int rc;

	call_begin(s);
	rc = roll(s, 2) == 0 ? dfs_obj_sync(obj) : dfs_setxattr(obj->dfs, obj, "user.x", "1", 1, 0);
	if (rc == 0 && s->writer.host.loss_nr == 0)
		s->synced_nr = s->begun_nr;
	return rc;
}

static int
step(void *arg)
{
	struct site *s = arg;
	struct descriptor *d = &s->open[roll(s, OPEN_NR)];
	uint32_t name = roll(s, roll(s, 3) == 0 ? NAME_NR : NAME_NR - 2), kind = roll(s, 100);
	int rc;

	if (kind < 22 && s->names[name] != NULL) {
		rc = step_move(s, name, kind < 14 ? name : roll(s, NAME_NR));
	} else if (d->file == NULL && kind < 70 && s->names[name] != NULL &&
		   s->names[name]->refs == 1) {
		rc = step_overwrite(s, d, name);
	} else if (d->file == NULL) {
		rc = step_open(s, d, name);
	} else if (kind < 72) {
		rc = step_write(s, d);
	} else if (kind < 82) {
		d->file->mode = 0600 | roll(s, 0100);
		call_begin(s);
		rc = file_chmod(d->obj, d->file->mode);
	} else if (kind < 98) {
		call_begin(s);
		rc = descriptor_close(d);
	} else {
		rc = step_sync(s, d->obj);
	}
	s->done_nr += rc == 0;
	return rc;
}

static int
file_inspect(struct site *s, uint32_t name, struct file *f)
{
	dfs_obj_t *dir = dir_of(&s->other, name), *obj;
	daos_size_t got = 0;
	struct stat st;
	int rc = dfs_stat(dir->dfs, dir, NAME(name), &st);

	if (rc != 0)
		return rc;
	*f = (struct file){.mode = st.st_mode & 07777, .size = st.st_size};
	if (s->by_stat || f->size == 0)
		return 0;
	SC_CHECK((f->bytes = calloc(1, f->size)) != NULL);
	OK(dfs_lookup_rel(dir->dfs, dir, NAME(name), O_RDONLY, &obj, NULL, NULL));
	OK(io_buffer(dir->dfs, obj, f->bytes, f->size, 0, &got, false, NULL));
	SC_CHECK(got == f->size);
	return dfs_release(obj);
}

static int
look(void *arg)
{
	struct site *s = arg;

	s->seen = 0;
	for (uint32_t i = 0; i < NAME_NR; i++) {
		struct file f;
		int rc = file_inspect(s, i, &f);

		SC_CHECK(rc == 0 || rc == ENOENT);
		if (rc != 0)
			continue;
		s->seen = state_add(s, s->seen, i, &f);
		free(f.bytes);
	}
	return 0;
}

/* --- in turns --- */

static void
others_see_all(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 2 == 0 ? HOST_ALL : HOST_ON, 64 << 20);

	s->by_stat = seed % 4 < 2;
	for (int turn = 0; turn < 6; turn++) {
		struct call call = {.fn = look, .arg = s};

		for (uint64_t left = 1 + roll(s, 16); left > 0; left--)
			OK(host_run(&s->writer.host, step, s));
		sim_run_for(s->sc.sim, roll(s, 2) * roll(s, 1500 * SC_MS));
		host_spawn(&s->other.host, &call);
		OK(host_await(&s->other.host, &call, 2));
		SC_CHECK(s->seen == s->states[s->done_nr]);
		sim_run_for(s->sc.sim, roll(s, 2) * 2500 * SC_MS);
	}
	SC_CHECK(s->writer.host.loss_nr == 0);
	site_close(s);
}

static bool
counts_request(const struct sim_net_msg *msg, void *arg)
{
	*(uint32_t *)arg += sc_msg_has(msg, OPC_OBJ_FETCH, 0);
	return false;
}

static int
write_first(void *arg)
{
	struct site *s = arg;

	OK(step_open(s, s->open, 0));
	return step_write(s, s->open);
}

/* Neither side polls: the open file costs no such request, and the look takes no tick. */
static void
recall_is_prompt(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 2 == 0 ? HOST_ALL : HOST_ON, 16 << 20);
	uint32_t request_nr = 0;
	uint64_t began_ns;

	s->by_stat = s->dense = true;
	s->large = false;
	OK(host_run(&s->writer.host, write_first, s));
	sim_run_for(s->sc.sim, 6 * SC_SEC);
	sim_net_lose_if(s->sc.sn, counts_request, &request_nr);
	sim_run_for(s->sc.sim, 3 * SC_SEC + roll(s, SC_SEC));
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	SC_CHECK(request_nr == 0 && dfs_is_delaying(s->open->obj));
	began_ns = sim_now_ns(s->sc.sim);
	OK(host_run(&s->other.host, look, s));
	SC_CHECK(s->seen == s->states[s->begun_nr] && !dfs_is_delaying(s->open->obj));
	SC_CHECK(sim_now_ns(s->sc.sim) - began_ns < 80 * SC_MS);
	site_close(s);
}

enum { STUCK_BYTES = 300000 };

static int
stuck_write(void *arg)
{
	static char bytes[STUCK_BYTES];
	struct site *s = arg;

	/* Its number decides which servers have the file and its home. */
	for (uint32_t nr = roll(s, 26); nr > 0; nr--)
		OK(dfs_mkdir(s->writer.host.dfs, s->writer.dirs[1], NAME(nr - 1), 0755, 0));
	OK(file_create(s->writer.dirs[1], "stuck", &s->open->obj));
	return file_write(s->open->obj, bytes, sizeof(bytes), 0);
}

static int
stuck_stat(void *arg)
{
	struct site *s = arg;
	struct stat st;
	int rc = dfs_stat(s->other.host.dfs, s->other.dirs[1], "stuck", &st);

	s->seen = st.st_size;
	return rc;
}

static int
stuck_close(void *arg)
{
	struct site *s = arg;

	OK(dfs_delay_flush(s->open->obj, DFS_FLUSH_END));
	return dfs_release(s->open->obj);
}

static struct site *
stuck_open(uint64_t seed, uint32_t engine_nr)
{
	struct site *s = site_open_with((struct sc_conf){.seed = seed, .engine_nr = engine_nr},
					HOST_ON, 16 << 20, true);

	OK(host_run(&s->writer.host, stuck_write, s));
	sim_run_for(s->sc.sim, 200 * SC_MS);
	SC_CHECK(dfs_is_delaying(s->open->obj) && s->writer.host.unstored_nr > 0);
	return s;
}

static void
writer_cut(struct site *s, uint32_t engine, bool cut)
{
	SC_RC(sim_net_cut(s->sc.sn, s->writer.host.node->id, engine, cut));
	SC_RC(sim_net_cut(s->sc.sn, engine, s->writer.host.node->id, cut));
}

/* A writer that cannot reach one server holds a reader up for less than the manual's 21 s. */
static void
recall_has_deadline(uint64_t seed)
{
	for (uint32_t cut = 0; cut < 4; cut++) {
		struct site *s = stuck_open(seed, 4);
		struct call reading = {.fn = stuck_stat, .arg = s};
		struct call closing = {.fn = stuck_close, .arg = s};

		writer_cut(s, cut, true);
		host_spawn(&s->other.host, &reading);
		OK(host_await(&s->other.host, &reading, 21));
		writer_cut(s, cut, false);
		host_spawn(&s->writer.host, &closing);
		OK(host_await(&s->writer.host, &closing, 30));
		SC_CHECK(s->seen == STUCK_BYTES || s->writer.host.loss_nr > 0);
		site_close(s);
	}
}

/* A writer that waits for servers that are down loses nothing, however long a reader waits. */
static void
writer_waits_for_servers(uint64_t seed)
{
	for (uint32_t first = 0; first < 4; first++) {
		struct site *s = stuck_open(seed, 4);
		struct call reading = {.fn = stuck_stat, .arg = s};
		const uint32_t down[] = {first, (first + 1 + roll(s, 3)) % 4};
		const uint32_t down_nr = 1 + (roll(s, 4) != 0);

		for (uint32_t i = 0; i < down_nr; i++)
			sc_power_off(&s->sc, down[i], roll(s, 2) == 0);
		host_spawn(&s->other.host, &reading);
		sim_run_for(s->sc.sim, 15 * SC_SEC + roll(s, 20 * SC_SEC));
		for (uint32_t i = 0; i < down_nr; i++)
			sc_start(&s->sc, down[i]);
		OK(host_await(&s->other.host, &reading, 60));
		OK(host_run(&s->writer.host, stuck_close, s));
		SC_CHECK(s->seen == STUCK_BYTES && s->writer.host.loss_nr == 0);
		site_close(s);
	}
}

/* --- a crash --- */

static int
work(void *arg)
{
	struct site *s = arg;

	while (!s->stop && s->begun_nr < CALLS_MAX && step(s) == 0)
		if (roll(s, 4) == 0)
			dc_sleep(roll(s, roll(s, 8) == 0 ? 600 * SC_MS : 20 * SC_MS));
	return 0;
}

static int
disturb(void *arg)
{
	struct site *s = arg;
	struct stat st;

	for (; !s->stop; dc_sleep(SC_SEC))
		dfs_stat(s->other.host.dfs, s->other.dirs[1], "none", &st);
	return 0;
}

static int
sync_root(void *arg)
{
	return dfs_obj_sync(((struct site *)arg)->writer.host.dfs->root);
}

static int
write_anew(void *arg)
{
	struct site *s = arg;
	dfs_obj_t *obj;

	dfs_behind_check(s->writer.host.dfs); /* as dfuse does before a creation */
	OK(file_create(s->writer.dirs[0], "anew", &obj));
	OK(file_write(obj, "x", 1, 0));
	OK(dfs_delay_flush(obj, DFS_FLUSH_END));
	OK(dfs_obj_sync(obj));
	return dfs_release(obj);
}

static bool
has_begun(void *arg)
{
	const struct site *s = arg;

	return s->begun_nr >= s->crash_nr;
}

static void
crash_keeps_a_prefix(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_ALL, 64 << 20);
	struct call working = {.fn = work, .arg = s}, looking = {.fn = disturb, .arg = s};
	struct host *writer = &s->writer.host;
	uint32_t done_nr, kept_nr;

	s->crash_nr = 10 + roll(s, CALLS_MAX - 10);
	host_spawn(&s->other.host, &looking);
	host_spawn(writer, &working);
	OK(sim_run_until(s->sc.sim, has_begun, s, sim_now_ns(s->sc.sim) + 60 * SC_SEC));
	sim_run_for(s->sc.sim, roll(s, 2) * roll(s, 3 * SC_MS));
	host_absent(writer, PAUSED, true);
	s->stop = true;
	done_nr = s->done_nr;
	SC_CHECK(writer->loss_nr == 0);
	sim_run_for(s->sc.sim, SC_SEC);
	OK(host_await(&s->other.host, &looking, 15));
	looking.fn = look;
	host_spawn(&s->other.host, &looking);
	OK(host_await(&s->other.host, &looking, 15));
	for (kept_nr = s->begun_nr; s->states[kept_nr] != s->seen; kept_nr--)
		SC_CHECK(kept_nr > s->synced_nr);

	host_absent(writer, PAUSED, false);
	OK(host_await(writer, &working, 30));
	if (kept_nr < done_nr) {
		SC_CHECK(host_run(writer, sync_root, s) == EIO);
		SC_CHECK(writer->lock_loss_nr > 0);
	}
	OK(host_run(writer, close_all, s));
	OK(host_run(writer, write_anew, s));
	site_close(s);
}

/* --- a stream whose buffers overtake each other --- */

enum { STREAM_BYTES = 12 * MIB, SEEK_BYTES = 5000 };

struct stream {
	struct site *site;
	dfs_obj_t *obj;
	bool overwrites, seeks;
	size_t piece, synced, written;
	uint8_t bytes[STREAM_BYTES];
};

static int
stream_put(struct stream *t, size_t end)
{
	int rc = 0;

	for (size_t len; rc == 0 && t->written < end; t->written += len) {
		len = min(t->piece, end - t->written);
		rc = file_write(t->obj, t->bytes + t->written, len, (off_t)t->written);
	}
	return rc;
}

/* The file that it overwrites has a hole. A hole of its own has to stay, with all behind it. */
static int
stream_begin(void *arg)
{
	struct stream *t = arg;
	dfs_obj_t *dir = t->site->writer.dirs[0];

	OK(file_create(dir, NAME(0), &t->obj));
	if (t->overwrites) {
		OK(file_write(t->obj, "x", 1, MIB));
		OK(dfs_delay_flush(t->obj, DFS_FLUSH_END));
		(void)dfs_delay_overwrite(t->obj);
		OK(dfs_punch(dir->dfs, t->obj, 0, DFS_MAX_FSIZE));
		dfs_delay_resized(t->obj, 0, false);
	}
	if (t->seeks)
		memset(t->bytes, 0, t->written = SEEK_BYTES);
	OK(stream_put(t, t->synced));
	OK(dfs_delay_flush(t->obj, DFS_FLUSH_DATA));
	SC_CHECK(t->overwrites || dfs_is_delaying(t->obj) == !t->seeks);
	return 0;
}

static int
stream_run(void *arg)
{
	(void)stream_put(arg, STREAM_BYTES);
	return 0;
}

/* It cannot cut the file. With an epoch, it mounts that snapshot. */
static daos_size_t
stream_read_only(const struct stream *t, daos_epoch_t epoch)
{
	const dfs_t *other = t->site->other.host.dfs;
	uint8_t *bytes = malloc(STREAM_BYTES);
	daos_size_t size, got;
	struct stat st;
	dfs_obj_t *obj;
	dfs_t *dfs;

	SC_CHECK(bytes != NULL);
	OK(epoch != 0 ? dfs_mount_snap(other->poh, other->coh, O_RDONLY, epoch, NULL, &dfs)
		      : dfs_mount(other->poh, other->coh, O_RDONLY, &dfs));
	OK(dfs_lookup(dfs, "/own/a", O_RDONLY, &obj, NULL, &st));
	OK(dfs_get_size(dfs, obj, &size));
	OK(io_buffer(dfs, obj, bytes, STREAM_BYTES, 0, &got, false, NULL));
	SC_CHECK(got == size && (daos_size_t)st.st_size == size &&
		 memcmp(bytes, t->bytes, got) == 0);
	OK(dfs_release(obj));
	OK(dfs_umount(dfs));
	free(bytes);
	return size;
}

static int
stream_inspect(void *arg)
{
	struct stream *t = arg;
	daos_epoch_t epoch;
	daos_size_t shown;
	struct file f;

	OK(daos_cont_create_snap(t->site->other.host.dfs->coh, &epoch, NULL, NULL));
	SC_CHECK(stream_read_only(t, epoch) >= t->synced);
	shown = stream_read_only(t, 0);
	OK(file_inspect(t->site, 0, &f));
	SC_CHECK(f.size == shown);
	SC_CHECK(f.size >= t->synced && memcmp(f.bytes, t->bytes, f.size) == 0);
	free(f.bytes);
	return 0;
}

static int
stream_close(void *arg)
{
	struct stream *t = arg;

	OK(dfs_delay_flush(t->obj, DFS_FLUSH_END));
	return dfs_release(t->obj);
}

static bool
loses_one_update(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_OBJ_UPDATE, 0) && (*(uint32_t *)arg)-- == 0;
}

static int
stream_abandon(void *arg)
{
	struct stream *t = arg;

	(void)dfs_delay_flush(t->obj, DFS_FLUSH_END);
	return dfs_release(t->obj);
}

/* Without redundancy, the buffers of one engine fail while those behind them are stored. */
static void
failure_leaves_no_hole(uint64_t seed)
{
	struct site *s = site_open_with((struct sc_conf){.seed = seed, .engine_nr = 3}, HOST_ON,
					128 << 20, false);
	struct stream *t = calloc(1, sizeof(*t));
	struct call working = {.fn = stream_run, .arg = t},
		    looking = {.fn = stream_inspect, .arg = t};

	SC_CHECK(t != NULL);
	t->site = s;
	t->piece = 65536;
	t->synced = 3 * MIB;
	memset(t->bytes, 1 + (int)seed % 200, STREAM_BYTES);
	OK(host_run(&s->writer.host, stream_begin, t));
	sc_power_off(&s->sc, seed % 3, false);
	host_spawn(&s->writer.host, &working);
	sim_run_for(s->sc.sim, 100 * SC_SEC);
	sc_start(&s->sc, seed % 3);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 300 * SC_SEC));
	OK(host_await(&s->writer.host, &working, 120));
	OK(host_run(&s->writer.host, stream_abandon, t));
	host_spawn(&s->other.host, &looking);
	OK(host_await(&s->other.host, &looking, 60));
	free(t);
	site_close(s);
}

static void
crash_leaves_no_hole(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_ON, 128 << 20);
	struct stream *t = calloc(1, sizeof(*t));
	struct call working = {.fn = stream_run, .arg = t},
		    looking = {.fn = stream_inspect, .arg = t};
	struct host *writer = &s->writer.host;
	uint32_t passed_nr = roll(s, 4);

	SC_CHECK(t != NULL);
	t->site = s;
	t->overwrites = seed % 2 == 0;
	t->seeks = seed % 4 == 3;
	t->piece = 1000 + roll(s, 100000);
	t->synced = 2 * SEEK_BYTES + roll(s, 2 * MIB);
	memset(t->bytes, 1 + (int)seed % 200, STREAM_BYTES);
	OK(host_run(writer, stream_begin, t));
	sim_net_lose_if(s->sc.sn, loses_one_update, &passed_nr);
	host_spawn(writer, &working);
	sim_run_for(s->sc.sim, 100 * SC_MS);
	host_absent(writer, PAUSED, true);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	host_spawn(&s->other.host, &looking);
	OK(host_await(&s->other.host, &looking, 30));
	host_absent(writer, PAUSED, false);
	OK(host_await(writer, &working, 120));
	OK(host_run(writer, stream_close, t));
	free(t);
	site_close(s);
}

/* --- writers that overlap --- */

enum { WRITER_NR = 5, WRITES_MAX = 24 };

/* A program that creates a file, and then appends to it and changes its mode. */
struct writer {
	struct site *site;
	struct writer *all;
	struct call call;
	dfs_obj_t *obj;
	uint32_t begun_nr;
	uint32_t known_nr; /* calls that have returned, or whose effect another program has seen */
	uint32_t kept_nr;
	struct {
		size_t size;
		mode_t mode;
		uint32_t needs[WRITER_NR]; /* each writer's known_nr when it began */
	} calls[WRITES_MAX];
};

static uint32_t
writer_name(const struct writer *w)
{
	return NAME_NR - 2 - (uint32_t)(w - w->all); /* the first is in the shared directory */
}

/* Return how many of the writer's calls lead to these attributes. */
static uint32_t
calls_until(const struct writer *w, size_t size, mode_t mode)
{
	uint32_t i = 0;

	while (w->calls[i].size != size || w->calls[i].mode != (mode & 07777))
		SC_CHECK(++i < w->begun_nr);
	return i + 1;
}

static int
writer_step(struct writer *w)
{
	static const size_t most[] = {3000, 3000, 200000, MIB};
	struct site *s = w->site;
	struct writer *watched = &w->all[roll(s, WRITER_NR)];
	const uint32_t i = w->begun_nr++, name = writer_name(w);
	struct stat st = {.st_mode = 0644};
	size_t off, size;
	uint8_t *bytes;
	int rc;

	if (watched->known_nr > 0 && roll(s, 2) == 0 && dfs_delay_stat(watched->obj, &st))
		watched->known_nr =
		    max(watched->known_nr, calls_until(watched, st.st_size, st.st_mode));
	for (uint32_t k = 0; k < WRITER_NR; k++)
		w->calls[i].needs[k] = w->all[k].known_nr;
	s->begun_nr++;
	w->calls[i].mode = i == 0 ? 0644 : w->calls[i - 1].mode;
	if (i == 0)
		return file_create(dir_of(&s->writer, name), NAME(name), &w->obj);
	off = w->calls[i].size = w->calls[i - 1].size;
	if (roll(s, 5) == 0)
		return file_chmod(w->obj, w->calls[i].mode = 0700 + i);
	size = 1 + roll(s, most[roll(s, s->large ? 4 : 3)]);
	w->calls[i].size += size;
	SC_CHECK((bytes = malloc(size)) != NULL);
	rc = file_write(w->obj, memset(bytes, (int)i, size), size, (off_t)off);
	free(bytes);
	return rc;
}

static int
writer_run(void *arg)
{
	struct writer *w = arg;
	struct site *s = w->site;

	while (!s->stop && w->begun_nr < WRITES_MAX && writer_step(w) == 0) {
		w->known_nr = w->begun_nr;
		if (roll(s, 3) == 0) /* a long pause leaves the mount to one writer */
			dc_sleep(roll(s, roll(s, 4) == 0 ? 300 * SC_MS : 2 * SC_MS));
	}
	return 0;
}

static int
writer_inspect(void *arg)
{
	struct writer *w = arg;
	struct file f;
	int rc = file_inspect(w->site, writer_name(w), &f);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	w->kept_nr = calls_until(w, f.size, f.mode);
	for (size_t i = 1, at = 0; i < w->kept_nr; i++)
		for (; at < w->calls[i].size; at++)
			SC_CHECK(f.bytes[at] == i);
	free(f.bytes);
	return 0;
}

static int
writer_close(void *arg)
{
	const struct writer *w = arg;

	return w->obj == NULL ? 0 : dfs_delay_flush(w->obj, DFS_FLUSH_END) ?: dfs_release(w->obj);
}

static int
share(void *arg)
{
	dfs_obj_t *dir = ((struct site *)arg)->other.dirs[1];

	return dfs_mkdir(dir->dfs, dir, "other", 0755, 0);
}

static bool
loses_some_updates(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_OBJ_UPDATE, 0) && roll(arg, 3) == 0;
}

/* Whichever way a write takes, it is durable as a whole, and only after the calls that it could
 * have known of. */
static void
overlapping_writers_keep_order(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_ALL, 128 << 20);
	struct call looking = {.fn = disturb, .arg = s};
	struct host *host = &s->writer.host;
	struct writer all[WRITER_NR];

	s->large = seed % 4 != 0;
	if (seed % 2 != 0) /* most large writes then span chunks */
		host->dfs->attr.da_chunk_size = MIB / 4;
	s->crash_nr = WRITER_NR + roll(s, WRITER_NR * (WRITES_MAX - 1));
	OK(host_run(&s->other.host, share, s));
	host_spawn(&s->other.host, &looking);
	for (struct writer *w = all; w < all + WRITER_NR; w++)
		*w = (struct writer){.site = s, .all = all, .call = {.fn = writer_run, .arg = w}};
	for (struct writer *w = all; w < all + WRITER_NR; w++)
		host_spawn(host, &w->call);
	OK(sim_run_until(s->sc.sim, has_begun, s, sim_now_ns(s->sc.sim) + 60 * SC_SEC));
	sim_net_lose_if(s->sc.sn, loses_some_updates, s);
	sim_run_for(s->sc.sim, roll(s, roll(s, 2) == 0 ? SC_SEC : 10 * SC_MS));
	host_absent(host, PAUSED, true);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	s->stop = true;
	sim_run_for(s->sc.sim, SC_SEC);
	OK(host_await(&s->other.host, &looking, 15));
	for (struct writer *w = all; w < all + WRITER_NR; w++) {
		looking = (struct call){.fn = writer_inspect, .arg = w};
		host_spawn(&s->other.host, &looking);
		OK(host_await(&s->other.host, &looking, 30));
	}
	for (const struct writer *w = all; w < all + WRITER_NR; w++)
		for (uint32_t k = 0; w->kept_nr > 0 && k < WRITER_NR; k++)
			SC_CHECK(all[k].kept_nr >= w->calls[w->kept_nr - 1].needs[k]);

	host_absent(host, PAUSED, false);
	for (struct writer *w = all; w < all + WRITER_NR; w++)
		OK(host_await(host, &w->call, 120));
	for (struct writer *w = all; w < all + WRITER_NR; w++)
		OK(host_run(host, writer_close, w));
	site_close(s);
}

static bool
loses_updates(const struct sim_net_msg *msg, void *arg)
{
	return sc_msg_has(msg, OPC_OBJ_UPDATE, 0);
}

static int
open_two(void *arg)
{
	struct site *s = arg;

	OK(step_open(s, &s->open[0], 0));
	return step_open(s, &s->open[1], NAME_NR - 1);
}

static int
byte_write(void *arg)
{
	return file_write(arg, "x", 1, 0);
}

/* A write in the shared directory is held up. Another one overtakes it, but not once a program has
 * seen its size. */
static void
seen_write_comes_first(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_ALL, 16 << 20);
	struct call first = {.fn = byte_write}, second = {.fn = byte_write};
	struct host *host = &s->writer.host;
	struct stat st = {0};

	OK(host_run(host, open_two, s));
	OK(host_run(&s->other.host, share, s)); /* it recalls the directory */
	first.arg = s->open[1].obj;
	second.arg = s->open[0].obj;
	sim_net_lose_if(s->sc.sn, loses_updates, NULL);
	host_spawn(host, &first);
	sim_run_for(s->sc.sim, 20 * SC_MS);
	OK(host_run(host, byte_write, second.arg));
	SC_CHECK(!first.done);
	SC_CHECK(dfs_delay_stat(first.arg, &st) && st.st_size == 1);
	host_spawn(host, &second);
	sim_run_for(s->sc.sim, 100 * SC_MS);
	SC_CHECK(!first.done && !second.done);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	OK(host_await(host, &first, 120));
	OK(host_await(host, &second, 1));
	site_close(s);
}

/* --- room --- */

static int
fill_one(dfs_obj_t *dir, uint32_t nr, size_t size, size_t *ret_written)
{
	static uint8_t bytes[MIB / 4];
	dfs_obj_t *obj;
	char name[16];
	int rc;

	snprintf(name, sizeof(name), "%u", nr);
	*ret_written = SIZE_MAX;
	rc = file_create(dir, name, &obj);
	if (rc != 0)
		return rc;
	for (*ret_written = 0; *ret_written < size; *ret_written += min(size, sizeof(bytes)))
		if ((rc = file_write(obj, bytes, min(size, sizeof(bytes)), (off_t)*ret_written)) !=
		    0)
			break;
	OK(dfs_delay_flush(obj, DFS_FLUSH_END));
	OK(dfs_release(obj));
	return rc;
}

static int
fill_next(void *arg)
{
	struct site *s = arg;
	uint32_t nr = s->fill_nr++;

	SC_CHECK(nr < FILL_MAX);
	return fill_one(s->writer.dirs[0], nr, s->fill_bytes, &s->filled[nr]);
}

static int
fill_by_writer(void *arg)
{
	int rc;

	while ((rc = fill_next(arg)) == 0)
		;
	return rc;
}

static int
fill_by_other(void *arg)
{
	struct site *s = arg;
	size_t written;
	int rc = 0;

	/* Each file is on some of the targets only. */
	for (uint32_t failed_nr = 0; failed_nr < 4; failed_nr += rc != 0)
		rc = fill_one(s->other.dirs[1], s->other_nr++, 4 * s->fill_bytes, &written);
	return rc;
}

static int
filled_check(void *arg)
{
	struct site *s = arg;

	for (uint32_t i = 0; i < s->fill_nr; i++) {
		struct stat st;
		char name[16];

		snprintf(name, sizeof(name), "%u", i);
		if (s->filled[i] == SIZE_MAX)
			continue;
		OK(dfs_stat(s->other.host.dfs, s->other.dirs[0], name, &st));
		SC_CHECK((size_t)st.st_size == s->filled[i]);
	}
	return 0;
}

/* The writer is paused with delayed changes, while the other node takes all the room there is. */
static void
race_for_room(struct site *s, int err)
{
	struct call other = {.fn = fill_by_other, .arg = s}, own = {.fn = fill_by_writer, .arg = s};

	for (uint64_t left = 2 + roll(s, 4); left > 0; left--)
		OK(host_run(&s->writer.host, fill_next, s));
	host_absent(&s->writer.host, PAUSED, true);
	host_spawn(&s->other.host, &other);
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	host_absent(&s->writer.host, PAUSED, false);
	host_spawn(&s->writer.host, &own);
	SC_CHECK(host_await(&s->writer.host, &own, 60) == err);
	SC_CHECK(host_await(&s->other.host, &other, 60) == err);
	OK(host_run(&s->writer.host, sync_root, s));
	SC_CHECK(s->writer.host.loss_nr == 0);
	OK(host_run(&s->other.host, filled_check, s));
}

static void
full_pool(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 3 != 0 ? HOST_ALL : HOST_ON, 16 << 20);

	s->fill_bytes = (roll(s, 2) + 1) * (MIB / 8);
	race_for_room(s, ENOSPC);
	site_close(s);
}

static void
full_quota(uint64_t seed)
{
	struct site *s = site_open(seed, seed % 3 != 0 ? HOST_ALL : HOST_ON, 64 << 20);
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;

	limit.kind = QUOTA_CONTAINER;
	if (seed % 4 != 0)
		limit.files = 30 + roll(s, 100);
	else
		limit.bytes = 6 * MIB;
	req.limit = &limit;
	process_use(&s->other.host.process);
	SC_RC(dc_cont_quota_set(s->other.host.process.coh, &req, &(uint32_t){0}));
	sim_run_for(s->sc.sim, 2 * SC_SEC);
	s->fill_bytes = limit.files != 0 ? 100 : MIB / 8;
	race_for_room(s, EDQUOT);
	/* The two directories count too. At least four creates of the other node have failed. */
	SC_CHECK(limit.files == 0 || s->fill_nr - 1 + s->other_nr - 4 + 2 <= limit.files + 2);
	site_close(s);
}

static int
is_delayed(void *arg)
{
	return dfs_delay_session(((struct site *)arg)->writer.dirs[0], "new") != 0;
}

static int
fill_steadily(void *arg)
{
	int rc;

	while ((rc = fill_next(arg)) == 0)
		dc_sleep(100 * SC_MS);
	return rc;
}

/* A steady writer loses no delayed change when the pool fills, or when its quota is lowered. */
static void
full_steadily(uint64_t seed)
{
	const struct sc_conf conf = {.seed = seed, .engine_nr = 3};
	struct site *s = site_open_with(conf, seed % 2 != 0 ? HOST_ALL : HOST_ON, 16 << 20, true);
	const bool by_quota = seed % 4 < 2;
	struct call own = {.fn = fill_steadily, .arg = s};
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;

	limit.kind = QUOTA_CONTAINER;
	limit.bytes = 1ull << 40;
	req.limit = &limit;
	process_use(&s->other.host.process);
	SC_RC(dc_cont_quota_set(s->other.host.process.coh, &req, &(uint32_t){0}));
	SC_CHECK(host_run(&s->writer.host, is_delayed, s));
	limit.bytes = by_quota ? 2 * MIB : limit.bytes;
	process_use(&s->other.host.process);
	SC_RC(dc_cont_quota_set(s->other.host.process.coh, &req, &(uint32_t){0}));
	sim_run_for(s->sc.sim, 4 * SC_SEC);
	s->fill_bytes = MIB / 8;
	host_spawn(&s->writer.host, &own);
	SC_CHECK(host_await(&s->writer.host, &own, 120) == (by_quota ? EDQUOT : ENOSPC));
	OK(host_run(&s->writer.host, sync_root, s));
	SC_CHECK(s->writer.host.loss_nr == 0);
	OK(host_run(&s->other.host, filled_check, s));
	site_close(s);
}

/* A refused write takes back its later chunks. Their holes go by aggregation, but the time stays.
 */
static void
refused_keeps_time(uint64_t seed)
{
	enum { FILE_NR = 12, CHUNK_BYTES = 32 << 10 };
	static uint8_t bytes[2 * CHUNK_BYTES + 100]; /* the last chunk is in the metadata tier */
	struct site *s = site_open_with((struct sc_conf){.seed = seed, .engine_nr = 4}, HOST_PLAIN,
					16 << 20, true);
	struct mem_disk *disk = s->sc.nodes[seed % 4].disk;
	d_iov_t iov = {bytes, sizeof(bytes), sizeof(bytes)};
	dfs_t *dfs = s->writer.host.dfs;
	struct stat before[FILE_NR], after;
	uint32_t empty_nr = 0;
	dfs_obj_t *obj;

	mem_disk_thin(disk); /* for the devices that are opened from now on */
	sc_stop(&s->sc, seed % 4);
	sc_start(&s->sc, seed % 4);
	SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	mem_disk_break(disk, ".data", -DER_NOSPACE);
	process_use(&s->writer.host.process);
	for (int i = 0; i < FILE_NR; i++) {
		const char name[] = {(char)('a' + i), '\0'};
		int rc;

		OK(dfs_open(dfs, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT, OC_RP_2G1,
			    CHUNK_BYTES, NULL, &obj));
		rc = dfs_write(dfs, obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL);
		SC_CHECK(rc == 0 || rc == ENOSPC);
		OK(dfs_release(obj));
		OK(dfs_stat(dfs, NULL, name, &before[i]));
		empty_nr += before[i].st_size == 0;
	}
	SC_CHECK(empty_nr > 0);
	mem_disk_break(disk, NULL, 0);
	for (uint32_t i = 0; i < s->sc.conf.engine_nr; i++) { /* each then aggregates everything */
		sim_run_for(s->sc.sim, 30 * SC_SEC);
		sc_stop(&s->sc, i);
		sc_start(&s->sc, i);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	}
	sim_run_for(s->sc.sim, 30 * SC_SEC);
	process_use(&s->other.host.process);
	for (int i = 0; i < FILE_NR; i++) {
		OK(dfs_stat(s->other.host.dfs, NULL, (char[]){(char)('a' + i), '\0'}, &after));
		SC_CHECK(memcmp(&after.st_mtim, &before[i].st_mtim, sizeof(after.st_mtim)) == 0);
	}
	site_close(s);
}

/* Neither the move of a small file to its array nor earlier writes show after a refusal. */
static void
refusal_leaves_time(uint64_t seed, bool is_thin)
{
	/* No target has room for its part, in the pool or in what a thin disk has allocated. */
	static uint8_t bytes[14 * MIB];
	struct site *s = site_open(seed, HOST_PLAIN, is_thin ? 64 * MIB : 4 * MIB);
	d_iov_t iov = {bytes, sizeof(bytes), seed % 2 != 0 ? 100 : 100000};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	struct stat st = {.st_mtim.tv_sec = 1866};
	dfs_t *dfs = s->writer.host.dfs;
	dfs_obj_t *obj;

	process_use(&s->writer.host.process);
	OK(dfs_open(dfs, NULL, "f", S_IFREG | 0644, O_RDWR | O_CREAT,
		    seed % 4 < 2 ? OC_EC_2P1G1 : OC_RP_2G1, 16 * MIB, NULL, &obj));
	OK(dfs_write(dfs, obj, &sgl, 0, NULL));
	OK(dfs_osetattr(dfs, obj, &st, DFS_SET_ATTR_MTIME));
	OK(dfs_release(obj));
	for (int i = 0; is_thin && i < 3; i++) {
		mem_disk_thin(s->sc.nodes[i].disk);
		mem_disk_break(s->sc.nodes[i].disk, ".data", -DER_NOSPACE);
	}
	iov.iov_len = sizeof(bytes);
	for (int i = 0; i < 3; i++) {
		OK(dfs_open(dfs, NULL, "f", S_IFREG, O_RDWR, 0, 0, NULL, &obj));
		SC_CHECK(dfs_write(dfs, obj, &sgl, 0, NULL) == ENOSPC);
		OK(dfs_release(obj));
		OK(dfs_stat(dfs, NULL, "f", &st));
		SC_CHECK(st.st_mtim.tv_sec == 1866);
	}
	for (int i = 0; i < 3; i++)
		mem_disk_break(s->sc.nodes[i].disk, NULL, 0);
	iov.iov_len = 1;
	OK(dfs_open(dfs, NULL, "f", S_IFREG, O_RDWR, 0, 0, NULL, &obj));
	OK(dfs_write(dfs, obj, &sgl, 0, NULL));
	OK(dfs_release(obj));
	OK(dfs_stat(dfs, NULL, "f", &st));
	SC_CHECK(st.st_mtim.tv_sec != 1866);
	site_close(s);
}

static void
refused_leaves_time(uint64_t seed)
{
	refusal_leaves_time(seed, false);
	refusal_leaves_time(seed, true);
}

/* --- planned restarts --- */

static int
work_timed(void *arg)
{
	struct site *s = arg;

	for (; !s->stop; dc_sleep(roll(s, 100 * SC_MS))) {
		uint64_t began_ns = sim_now_ns(s->sc.sim);

		s->begun_nr = s->done_nr = 0;
		OK(step(s));
		s->longest_ns = max(s->longest_ns, sim_now_ns(s->sc.sim) - began_ns);
	}
	return 0;
}

/* No call waits for the delegations of an engine that has handed over, and nothing is lost. */
static void
rolling_restart(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_CACHES + seed % 3, 64 << 20);
	struct call working = {.fn = work_timed, .arg = s};

	s->large = false;
	sim_run_for(s->sc.sim, 12 * SC_SEC);
	host_spawn(&s->writer.host, &working);
	for (uint32_t i = 0; i < s->sc.conf.engine_nr; i++) {
		sim_run_for(s->sc.sim, SC_SEC + roll(s, SC_SEC));
		engine_hand_over(s->sc.nodes[i].engine);
		sc_stop(&s->sc, i);
		sim_run_for(s->sc.sim, roll(s, 2 * SC_SEC));
		sc_start(&s->sc, i);
		SC_CHECK(sc_wait_whole(&s->sc, "tank", 60 * SC_SEC));
	}
	sim_run_for(s->sc.sim, SC_SEC);
	s->stop = true;
	OK(host_await(&s->writer.host, &working, 10));
	SC_CHECK(s->longest_ns < SC_SEC);
	OK(host_run(&s->other.host, look, s));
	SC_CHECK(s->seen == s->states[s->begun_nr] && s->writer.host.loss_nr == 0);
	site_close(s);
}

/* --- imported handles --- */

struct imported {
	struct site *site;
	size_t bytes;
	bool read_only; /* the exporter's mount */
	bool by_size;   /* the importer asks for the size first */
	dfs_t *dfs;
	dfs_obj_t *handle, *overwritten;
	uint8_t buf[MIB / 4];
};

static int
old_store(void *arg)
{
	struct imported *i = arg;
	dfs_obj_t *dir = i->site->other.dirs[1], *f;

	memset(i->buf, 'o', i->bytes);
	OK(dfs_open(dir->dfs, dir, "f", S_IFREG | 0644, O_RDWR | O_CREAT, 0, 0, NULL, &f));
	OK(io_buffer(dir->dfs, f, i->buf, i->bytes, 0, NULL, true, NULL));
	return dfs_release(f);
}

static int
import_and_close(void *arg)
{
	struct imported *i = arg;
	const dfs_t *dfs = i->site->other.host.dfs;
	d_iov_t glob = {i->buf, sizeof(i->buf), sizeof(i->buf)};
	dfs_t *exporter;
	dfs_obj_t *f;

	OK(dfs_mount(dfs->poh, dfs->coh, i->read_only ? O_RDONLY : O_RDWR, &exporter));
	OK(dfs_mount(dfs->poh, dfs->coh, O_RDWR, &i->dfs));
	OK(dfs_lookup(exporter, "/shared/f", O_RDONLY, &f, NULL, NULL));
	OK(dfs_obj_local2global(exporter, f, &glob));
	OK(dfs_obj_global2local(i->dfs, 0, glob, &i->handle));
	OK(dfs_release(f));
	return dfs_umount(exporter);
}

/* The file stays open, and so its write stays delayed. */
static int
new_store(void *arg)
{
	struct imported *i = arg;
	dfs_obj_t *dir = i->site->writer.dirs[1];
	int rc = 0;

	OK(dfs_lookup_rel(dir->dfs, dir, "f", O_RDWR, &i->overwritten, NULL, NULL));
	(void)dfs_delay_overwrite(i->overwritten);
	OK(dfs_punch(dir->dfs, i->overwritten, 0, DFS_MAX_FSIZE));
	dfs_delay_resized(i->overwritten, 0, false);
	if (!dfs_delay_write(i->overwritten, "new", 3, &(off_t){0}, false, &rc))
		rc = io_buffer(dir->dfs, i->overwritten, "new", 3, 0, NULL, true, NULL);
	return rc;
}

static int
new_read(void *arg)
{
	struct imported *i = arg;
	daos_size_t size = 0;

	SC_CHECK(!i->by_size || (dfs_get_size(i->dfs, i->handle, &size) == 0 && size == 3));
	OK(io_buffer(i->dfs, i->handle, i->buf, i->bytes, 0, &size, false, NULL));
	SC_CHECK(size == 3 && memcmp(i->buf, "new", 3) == 0);
	OK(dfs_release(i->handle));
	return dfs_umount(i->dfs);
}

static int
overwritten_close(void *arg)
{
	struct imported *i = arg;

	OK(dfs_delay_flush(i->overwritten, DFS_FLUSH_END));
	OK(dfs_release(i->overwritten));
	return dfs_remove(i->site->writer.host.dfs, i->site->writer.dirs[1], "f", false, NULL);
}

/* The exporter has closed the file, and a mount then overwrites it. */
static void
importer_sees_overwrite(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_ON, 16 << 20);
	static struct imported i;

	for (int n = 0; n < 8; n++) {
		i = (struct imported){.site = s,
				      .bytes = n % 2 == 0 ? 100 : sizeof(i.buf),
				      .read_only = n / 2 % 2 != 0,
				      .by_size = n / 4 != 0};
		OK(host_run(&s->other.host, old_store, &i));
		sim_run_for(s->sc.sim, 20 * SC_SEC);
		OK(host_run(&s->other.host, import_and_close, &i));
		OK(host_run(&s->writer.host, new_store, &i));
		OK(host_run(&s->other.host, new_read, &i));
		OK(host_run(&s->writer.host, overwritten_close, &i));
	}
	site_close(s);
}

/* --- locks --- */

struct locked {
	struct site *site;
	uint64_t session;
	const char *name;
};

static int
session_take(void *arg)
{
	struct locked *l = arg;

	return dc_session_get(l->site->writer.host.dfs->coh, &l->session);
}

static int
session_take_away(void *arg)
{
	struct locked *l = arg;

	return dc_session_fence(l->site->other.host.dfs->coh, l->session, true);
}

static int
create_locked(void *arg)
{
	struct locked *l = arg;
	dfs_obj_t *dir = l->site->writer.dirs[0];

	dc_session_bind(l->session);
	return dfs_mkdir(dir->dfs, dir, l->name, 0755, 0);
}

static int
create_unlocked(void *arg)
{
	const struct locked *l = arg;

	return create_locked(&(struct locked){.site = l->site, .name = l->name});
}

/* A holder that has nothing delayed keeps its locks. One that has lost them delays nothing under
 * them. */
static void
silent_holder(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_ALL, 16 << 20);
	struct locked l = {.site = s, .name = "first"};
	struct host *writer = &s->writer.host;

	OK(host_run(writer, session_take, &l));
	OK(host_run(writer, create_locked, &l));
	SC_CHECK(writer->unstored_nr > 0);
	OK(host_run(writer, sync_root, s));
	host_absent(writer, PAUSED, true);
	OK(host_run(&s->other.host, look, s));
	host_absent(writer, PAUSED, false);
	l.name = "second";
	OK(host_run(writer, create_locked, &l));
	OK(host_run(writer, sync_root, s));
	SC_CHECK(writer->loss_nr == 0);

	sim_run_for(s->sc.sim, 8 * SC_SEC);
	OK(host_run(&s->other.host, session_take_away, &l));
	l.name = "third";
	OK(host_run(writer, create_unlocked, &l));
	SC_CHECK(writer->unstored_nr > 0);
	l.name = "fourth";
	SC_CHECK(host_run(writer, create_locked, &l) != 0);
	site_close(s);
}

static int
stream_seek(void *arg)
{
	struct stream *t = arg;

	memset(t->bytes + t->written, 0, SEEK_BYTES);
	t->written += SEEK_BYTES;
	t->synced = t->written + t->piece;
	return stream_put(t, t->synced);
}

/* The fence strikes while a write behind the end is ending the delay. Nothing is lost, so that
 * write succeeds, and nobody cuts it later. */
static void
hole_after_fence(uint64_t seed)
{
	struct site *s = site_open(seed, HOST_ON, 128 << 20);
	struct stream *t = calloc(1, sizeof(*t));
	struct call working = {.fn = stream_seek, .arg = t};
	struct host *writer = &s->writer.host;
	struct locked l = {.site = s};
	uint32_t passed_nr = 0;

	SC_CHECK(t != NULL);
	t->site = s;
	t->piece = 70000;
	t->synced = seed % 2 * MIB;
	memset(t->bytes, 1, STREAM_BYTES);
	OK(host_run(writer, stream_begin, t));
	l.session = inode_entry(t->obj->inode).delayer;
	sim_net_lose_if(s->sc.sn, loses_one_update, &passed_nr);
	host_spawn(writer, &working);
	sim_run_for(s->sc.sim, 100 * SC_MS);
	host_absent(writer, PAUSED, true);
	sim_net_lose_if(s->sc.sn, NULL, NULL);
	sim_run_for(s->sc.sim, 8 * SC_SEC);
	OK(host_run(&s->other.host, session_take_away, &l));
	host_absent(writer, PAUSED, false);
	OK(host_await(writer, &working, 120));
	OK(host_run(writer, stream_abandon, t));
	OK(host_run(&s->other.host, stream_inspect, t));
	free(t);
	site_close(s);
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"others_see_all", others_see_all},
	    {"crash_keeps_a_prefix", crash_keeps_a_prefix},
	    {"crash_leaves_no_hole", crash_leaves_no_hole},
	    {"failure_leaves_no_hole", failure_leaves_no_hole},
	    {"hole_after_fence", hole_after_fence},
	    {"overlapping_writers_keep_order", overlapping_writers_keep_order},
	    {"seen_write_comes_first", seen_write_comes_first},
	    {"recall_is_prompt", recall_is_prompt},
	    {"recall_has_deadline", recall_has_deadline},
	    {"writer_waits_for_servers", writer_waits_for_servers},
	    {"rolling_restart", rolling_restart},
	    {"full_pool", full_pool},
	    {"full_quota", full_quota},
	    {"full_steadily", full_steadily},
	    {"refused_keeps_time", refused_keeps_time},
	    {"refused_leaves_time", refused_leaves_time},
	    {"importer_sees_overwrite", importer_sees_overwrite},
	    {"silent_holder", silent_holder},
	    {NULL, NULL}};

	sc_run_scenes(argc, argv, 4, scenes);
	return 0;
}
