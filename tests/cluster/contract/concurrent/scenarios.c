/* What the processes do to a round's file. A step is a few calls; check.c judges them afterwards.
 */
#include "model.h"

enum { READ_MAX_BYTES = 9000, WATCH_MAX_BYTES = 40000, POLL_US = 5000 };

static bool
can_read(const struct process *p)
{
	return (p->flags & O_ACCMODE) != O_WRONLY;
}

static bool
wants_change(struct process *p)
{
	return p->flags != O_RDONLY && chance(p, shared->round.change_percent);
}

/* In a third of the rounds a process keeps its first descriptor. */
static bool
reopen_sometimes(struct process *p, int flags)
{
	static const int percents[] = {0, 10, 50};

	if (p->fd >= 0 && !chance(p, percents[shared->round.seed / 3 % COUNT(percents)]))
		return true;
	return file_open(p, flags);
}

/* An early descriptor may be that of a reader. */
static bool
reopen_to_write(struct process *p, int more_flags)
{
	if (p->flags == O_RDONLY)
		file_close(p);
	return reopen_sometimes(p, (chance(p, 50) ? O_RDWR : O_WRONLY) | more_flags);
}

static int
any_mode(struct process *p)
{
	return p->local_idx == 0 || chance(p, 40) ? O_RDWR : chance(p, 60) ? O_RDONLY : O_WRONLY;
}

static long
near_end(struct process *p, long size)
{
	long back = chance(p, 80) ? pick(p, 3 * shared->round.record_bytes) : pick(p, size + 1);

	return MAX(size - 1 - back, 0);
}

static long
some_bytes(struct process *p)
{
	return 8 + pick(p, shared->round.record_bytes);
}

static void
look(struct process *p)
{
	long len = 1 + pick(p, READ_MAX_BYTES);

	if (!can_read(p) || chance(p, 25))
		file_size(p);
	else if (chance(p, 40))
		p->tail_off += file_read(p, READ, p->tail_off, len + shared->round.record_bytes);
	else
		file_read(p, READ, near_end(p, shared->round.size), len);
}

static void
record_add(struct process *p)
{
	long len = shared->round.record_bytes, off = atomic_fetch_add(&shared->round.next_off, len);

	file_write(p, off, len);
	if (can_read(p) && chance(p, 70))
		file_read(p, READ, off, len);
	if (chance(p, 60))
		file_size(p);
	if (chance(p, 3))
		file_sync(p);
}

static void
records_in_mode(struct process *p, int flags)
{
	if (!reopen_sometimes(p, flags))
		return;
	if (wants_change(p))
		record_add(p);
	else
		look(p);
}

static void
records_step(struct process *p)
{
	records_in_mode(p, O_RDWR);
}

static void
modes_step(struct process *p)
{
	records_in_mode(p, any_mode(p));
}

/* One process writes at a time, so the file never has a hole and no read may return a zero. */
static void
tail_step(struct process *p)
{
	if (!reopen_sometimes(p, any_mode(p)))
		return;
	if (p->flags != O_RDONLY && atomic_exchange(&shared->round.writer_nr, 1) == 0) {
		file_write(p, shared->round.size, some_bytes(p));
		shared->round.writer_nr = 0;
	}
	look(p);
}

static void
overwrite_step(struct process *p)
{
	long off = near_end(p, shared->round.size);

	if (!reopen_sometimes(p, any_mode(p)))
		return;
	if (wants_change(p))
		file_write(p, off, some_bytes(p));
	look(p);
}

static bool
wants_long_append(struct process *p)
{
	return p->local_idx == 0 && shared->round.size < 2 * CHUNK_BYTES && appends_may_be_long() &&
	       chance(p, 10);
}

static void
append_in_mode(struct process *p, int flags)
{
	if (!reopen_sometimes(p, p->local_idx == 0 || chance(p, 40) ? flags | O_APPEND : O_RDONLY))
		return;
	if (wants_change(p))
		file_append(p, -1, some_bytes(p) + (wants_long_append(p) ? CHUNK_BYTES : 0));
	if (chance(p, 70))
		look(p);
}

static void
append_step(struct process *p)
{
	append_in_mode(p, O_WRONLY);
}

static void
append_plus_step(struct process *p)
{
	append_in_mode(p, chance(p, 80) ? O_RDWR : O_WRONLY);
}

/* Unlike fstat(), this returns the size that the kernel keeps, and not that of dfuse's reply. */
static void
seek_end_step(struct process *p)
{
	if (shared->round.seed % 2 == 0)
		append_step(p);
	else
		modes_step(p);
	if (p->fd >= 0)
		file_seek_end(p);
}

static void
allocate_step(struct process *p)
{
	modes_step(p);
	if (p->fd >= 0 && wants_change(p) && chance(p, 30))
		file_allocate(p, shared->round.next_off + some_bytes(p));
}

static void
truncate_step(struct process *p)
{
	long size;

	modes_step(p);
	if (p->fd >= 0 && chance(p, 30))
		file_seek_end(p);
	if (p->fd < 0 || !wants_change(p) || !chance(p, 10))
		return;
	size = chance(p, 70) ? near_end(p, shared->round.size) : shared->round.size + some_bytes(p);
	shared->round.next_off = p->tail_off = size;
	file_truncate(p, size);
}

static void
watch(struct process *p, long size)
{
	if ((can_read(p) || file_open(p, O_RDONLY)) && reopen_sometimes(p, O_RDONLY))
		for (int i = 0; i < 3; i++)
			file_read(p, READ, pick(p, size + 1), 1 + pick(p, WATCH_MAX_BYTES));
}

/* One process keeps writing the file anew, as fopen() does with "w". No read may return a zero. */
static void
rewrite_step(struct process *p)
{
	const struct round *r = &shared->round;
	long most = r->first_bytes * 3 / 2 + 100;

	if (p->idx != r->first_node + (int)(r->seed % 2) * (shared->process_nr - shared->node_nr)) {
		watch(p, most);
		return;
	}
	file_empty(p);
	if (p->fd >= 0)
		file_write(p, 0, most - pick(p, most / 2));
	if (chance(p, 50))
		file_close(p);
}

/* One process of each node appends to a log or empties it, in turns. The others read it. */
static void
emptied_step(struct process *p)
{
	struct round *r = &shared->round;

	if (p->local_idx != 0) {
		watch(p, r->size);
	} else if (atomic_exchange(&r->writer_nr, 1) != 0) {
		usleep(POLL_US);
	} else {
		if (chance(p, 30)) {
			file_empty(p);
			file_close(p);
		} else if (reopen_sometimes(p, O_WRONLY | O_APPEND)) {
			file_append(p, r->size, 1 + pick(p, WATCH_MAX_BYTES));
		}
		r->writer_nr = 0;
		usleep(pick(p, POLL_US));
	}
}

/* Writes that the kernel splits begin at the start of the file, and others cut it back to there. No
 * later byte may ever be zero. */
static void
parted_step(struct process *p)
{
	enum { START_BYTES = 100, LONG_STEP_NR = 60 };

	if (p->local_idx == 1) {
		watch(p, shared->round.size);
		if (p->fd >= 0)
			file_seek_end(p);
	} else if (!reopen_to_write(p, 0)) {
		return;
	} else if (chance(p, 40)) {
		file_truncate(p, chance(p, 50) ? pick(p, START_BYTES) : 0);
	} else if (shared->round.step_idx < LONG_STEP_NR && chance(p, 50)) {
		file_write(p, pick(p, START_BYTES), CHUNK_BYTES + some_bytes(p));
	} else if (chance(p, 50)) {
		file_write(p, pick(p, START_BYTES), getpagesize() + some_bytes(p));
	} else {
		file_write_pieces(p, getpagesize() + some_bytes(p));
	}
}

/* One append at a time begins at the first size, and all others cut the file back to there. A part
 * that followed a truncation would land in the wrong place. */
static void
cut_appends_step(struct process *p)
{
	enum { LONG_STEP_NR = 100 };
	struct round *r = &shared->round;
	const long len = some_bytes(p) + (r->step_idx < LONG_STEP_NR ? CHUNK_BYTES : getpagesize());

	if (p->local_idx == 1) {
		watch(p, r->first_bytes + (chance(p, 50) ? len : 0));
		return;
	}
	if (!reopen_to_write(p, O_APPEND))
		return;
	if (atomic_exchange(&r->writer_nr, 1) != 0) {
		usleep(pick(p, 4 * POLL_US));
		if (chance(p, 50))
			file_truncate(p, r->first_bytes);
		return;
	}
	file_truncate(p, r->first_bytes);
	file_append(p, r->first_bytes, len);
	if (can_read(p) || file_open(p, O_RDWR | O_APPEND))
		file_read(p, READ, r->first_bytes, READ_MAX_BYTES);
	r->writer_nr = 0;
}

static void
sendfile_step(struct process *p)
{
	modes_step(p);
	if (p->fd >= 0 && can_read(p))
		file_read(p, SEND, near_end(p, shared->round.size), READ_MAX_BYTES);
}

/*
 * Each page belongs to one node. Every third page
 * belongs to none: all nodes write it, and none stores into it.
 */
static void
page_change(struct process *p, bool writes_own)
{
	long page_bytes = getpagesize(), len = some_bytes(p);
	long off = chance(p, 40) ? MAX(p->known_bytes - len, 0) : near_end(p, p->known_bytes);

	for (; off >= 0; off -= page_bytes) {
		long page = off / page_bytes + shared->round.seed;
		bool is_common = page % 3 == 0;

		if (!is_common && (page - page / 3) % shared->node_nr != p->node)
			continue;
		len = MIN(len, page_bytes - off % page_bytes);
		if (is_common || (writes_own && chance(p, 50)))
			file_write(p, off, len);
		else if (can_read(p))
			file_access_map(p, STORE, off, len);
		return;
	}
}

static void
mapped_with(struct process *p, bool writes_own)
{
	if (!reopen_sometimes(p, any_mode(p)))
		return;
	if (wants_change(p) && chance(p, 10))
		file_allocate(p, shared->round.size + 1 + pick(p, getpagesize()));
	if (p->flags != O_RDONLY)
		page_change(p, writes_own);
	if (chance(p, 60))
		look(p);
	if (can_read(p) && chance(p, 40))
		file_access_map(p, LOAD, near_end(p, p->known_bytes), READ_MAX_BYTES);
	if (chance(p, 10))
		file_sync(p);
}

static void
mapped_step(struct process *p)
{
	mapped_with(p, false);
}

static void
mapped_writes_step(struct process *p)
{
	mapped_with(p, true);
}

/* Each record belongs to one node, so all nodes store into the same pages and write to them. */
static void
mapped_records_step(struct process *p)
{
	long len = shared->round.record_bytes, stride = len * shared->node_nr;
	long off = near_end(p, shared->round.size) / stride * stride + p->node * len;

	if (!reopen_sometimes(p, any_mode(p)))
		return;
	if (p->flags == O_RDWR && off < p->known_bytes && chance(p, 70))
		file_access_map(p, STORE, off, len);
	else if (wants_change(p))
		file_write(p, off, len);
	if (chance(p, 40))
		look(p);
	if (can_read(p) && chance(p, 40))
		file_access_map(p, LOAD, near_end(p, p->known_bytes), READ_MAX_BYTES);
	if (chance(p, 20))
		file_sync(p);
}

/* One process of each node writes. The others only load from mappings, so no request of theirs
 * refreshes a page. */
static void
watched_step(struct process *p)
{
	const long off = near_end(p, p->known_bytes);

	if (p->fd < 0 && !file_open(p, p->local_idx == 0 ? O_WRONLY
				       : chance(p, 50)   ? O_RDWR
							 : O_RDONLY))
		return;
	if (!can_read(p))
		file_write(p, off, some_bytes(p));
	else if (p->known_bytes > 0)
		file_access_map(p, LOAD, off, READ_MAX_BYTES);
	else
		file_close(p);
	usleep(pick(p, POLL_US));
}

/* In turns, a process dirties the end of the file, reads, and moves the end to a new page. */
static void
last_byte_step(struct process *p)
{
	struct round *r = &shared->round;
	long len = 1 + pick(p, 100);

	if (atomic_exchange(&r->writer_nr, 1) != 0) {
		if (chance(p, 10) && (p->fd >= 0 || file_open(p, O_RDONLY)))
			look(p);
		usleep(POLL_US);
		return;
	}
	if (file_open(p, O_RDWR)) {
		file_access_map(p, STORE, MAX(r->size - len, 0), len);
		file_read(p, READ, 0, len);
		if (chance(p, 50))
			file_write(p, roundup(r->size, getpagesize()) + pick(p, 3000), 100);
		else
			file_allocate(p, r->size + getpagesize() + 100 + len);
	}
	r->writer_nr = 0;
}

static void
locked_change(struct process *p)
{
	long size = shared->round.size, len = some_bytes(p), off = near_end(p, size);

	if ((p->flags & O_APPEND) != 0 && (!can_read(p) || chance(p, 50))) {
		struct call *c;
		long position;

		/* To lower the size at a lock, dfuse has to reach its own mount. */
		if (shared->round.shrunk && getenv("MODEL_PASSED") != NULL)
			file_size(p);
		c = file_append(p, size, len);
		position = lseek(p->fd, 0, SEEK_CUR);
		if (c->result == len && position != size + len)
			complain(c, "the position after the append is %ld", position);
		p->known_bytes = shared->round.size;
	} else if ((p->flags & O_APPEND) != 0 || (can_read(p) && chance(p, 50))) {
		file_access_map(p, STORE, off, len);
	} else if (chance(p, 75)) {
		file_write(p, chance(p, 60) ? size : off, len);
	} else if (chance(p, 50)) {
		file_allocate(p, size + len);
	} else {
		file_truncate(p, off + len);
	}
}

/* All changes are under the lock. Processes without it go on reading. */
static void
locked_with(struct process *p, int append_mode)
{
	struct round *r = &shared->round;
	atomic_int *holder_nr;
	struct call *lock;
	bool changes;

	if (!reopen_sometimes(p, chance(p, 30) ? append_mode | O_APPEND : any_mode(p)))
		return;
	changes = wants_change(p);
	if (chance(p, 50) || (!changes && !can_read(p))) {
		look(p);
		return;
	}
	lock = file_lock(p, changes ? F_WRLCK : F_RDLCK);
	holder_nr = changes ? &r->writer_nr : &r->reader_nr;
	++*holder_nr;
	if (lock->result == 0 && (changes ? r->writer_nr + r->reader_nr > 1 : r->writer_nr > 0))
		complain(lock, "another process holds the lock too");
	for (long nr = 1 + pick(p, 3); nr > 0 && !r->failed; nr--) {
		if (changes && chance(p, 60))
			locked_change(p);
		else if (chance(p, 10))
			file_seek_end(p);
		else if (!can_read(p) || chance(p, 20))
			look(p);
		else if (chance(p, 80))
			file_access_map(p, LOAD, near_end(p, r->size), READ_MAX_BYTES);
		else
			file_read(p, SEND, near_end(p, r->size), READ_MAX_BYTES);
	}
	--*holder_nr;
	file_lock(p, F_UNLCK);
}

static void
locked_step(struct process *p)
{
	locked_with(p, O_WRONLY);
}

static void
locked_plus_step(struct process *p)
{
	locked_with(p, O_RDWR);
}

static void
file_verify(struct process *p)
{
	if ((p->local_idx != 0 && !p->has_library) || !file_open(p, O_RDONLY))
		return;
	file_read(p, READ, 0, shared->round.size + 1);
	file_size(p);
}

const struct scenario scenarios[] = {
    {"records", records_step, file_verify, CRASH_ALWAYS},
    {"modes", modes_step, file_verify, CRASH_ALWAYS},
    {"tail", tail_step, file_verify, CRASH_ALWAYS},
    {"overwrite", overwrite_step, file_verify, CRASH_ALWAYS},
    {"append", append_step, file_verify, CRASH_ALWAYS},
    {"append_plus", append_plus_step, file_verify, CRASH_ALWAYS},
    {"allocate", allocate_step, file_verify, CRASH_ALWAYS},
    {"truncate", truncate_step, file_verify, CRASH_ALWAYS},
    {"sendfile", sendfile_step, file_verify, CRASH_ALWAYS},
    {"mapped", mapped_step, file_verify, CRASH_IF_RESENT},
    {"mapped_writes", mapped_writes_step, file_verify, CRASH_IF_RESENT},
    {"locked", locked_step, file_verify, CRASH_IF_RESENT},
    {"locked_plus", locked_plus_step, file_verify, CRASH_IF_RESENT},
    {"seek_end", seek_end_step, file_verify, CRASH_ALWAYS},
    {"last_byte", last_byte_step, file_verify, CRASH_IF_RESENT},
    {"names", names_step, names_verify, CRASH_IF_RESENT},
    {"contested", contested_step, NULL, CRASH_IF_RESENT},
    {"rewrite", rewrite_step, file_verify, CRASH_IF_RESENT},
    {"emptied", emptied_step, file_verify, CRASH_IF_RESENT},
    {"mapped_records", mapped_records_step, file_verify, CRASH_IF_RESENT},
    {"watched", watched_step, file_verify, CRASH_IF_RESENT},
    {"parted", parted_step, file_verify, CRASH_IF_RESENT},
    {"cut_appends", cut_appends_step, file_verify, CRASH_IF_RESENT},
};
const int scenario_nr = COUNT(scenarios);

static void
fill(struct process *p)
{
	long size = shared->round.first_bytes;

	if (size == 0 || !file_open(p, chance(p, 50) ? O_RDWR : O_WRONLY))
		return;
	if (chance(p, 70))
		file_write(p, 0, size);
	else if (chance(p, 50))
		file_allocate(p, size);
	else
		file_truncate(p, size);
}

/* A descriptor that is opened before any node writes uses the cache, and stays open for the run. */
static void
open_early(struct process *p, const struct scenario *s)
{
	bool only_reads = s->step == append_step || s->step == append_plus_step ||
			  s->step == seek_end_step || s->step == rewrite_step ||
			  s->step == emptied_step || s->step == cut_appends_step;

	if ((!only_reads || p->local_idx != 0) && file_open(p, only_reads ? O_RDONLY : any_mode(p)))
		look(p);
}

void
phase_play(struct process *p)
{
	const struct scenario *s = &scenarios[shared->scenario_idx];
	struct round *r = &shared->round;

	if (shared->phase == PHASE_LOOK) {
		p->random = (uint64_t)(p->idx + 1) << 32 | r->seed;
		p->tail_off = r->first_bytes;
		if (chance(p, 30) && file_open(p, O_RDONLY))
			look(p);
	} else if (shared->phase == PHASE_FILL) {
		if (r->seed % shared->process_nr == (unsigned)p->idx)
			fill(p);
	} else if (shared->phase == PHASE_OPEN) {
		open_early(p, s);
		return;
	} else if (shared->phase == PHASE_RUN) {
		while (p->node != r->first_node && r->step_idx < r->alone_step_nr && !r->failed)
			usleep(POLL_US);
		/* Without the pauses, a process that reads its cache would take all steps. */
		while (!r->failed && r->step_idx++ < r->step_nr) {
			s->step(p);
			if (chance(p, 25))
				usleep(pick(p, 4000));
		}
	} else if (s->verify != NULL) {
		s->verify(p);
	}
	file_close(p);
}
