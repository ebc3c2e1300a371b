/* The record of a round's calls, which all processes write at once. */
#include "model.h"

#include <assert.h>
#include <stdarg.h>

struct shared *shared;

/* SplitMix64, so that consecutive seeds give unrelated rounds. */
long
pick(struct process *p, long nr)
{
	uint64_t x = p->random += 0x9e3779b97f4a7c15;

	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
	x = (x ^ x >> 27) * 0x94d049bb133111eb;
	return (x ^ x >> 31) % nr;
}

bool
chance(struct process *p, int percent)
{
	return pick(p, 100) < percent;
}

unsigned
tick(void)
{
	return ++shared->clock;
}

unsigned char *
data_of(const struct call *c)
{
	return shared->data + c->data_off;
}

int
id_of(const struct call *c)
{
	return c - shared->calls;
}

char *
path_of(const struct process *p, const char *name, char ret_path[PATH_MAX])
{
	if (p->node == WITNESS)
		snprintf(ret_path, PATH_MAX, "%s/witness/%s/%s", shared->top, shared->round.dir,
			 name);
	else
		snprintf(ret_path, PATH_MAX, "%s/node%d/%s/%s", shared->top, p->node,
			 shared->round.dir, name);
	return ret_path;
}

struct call *
call_begin(struct process *p, enum kind kind, long off, long len, const char *format, ...)
{
	struct round *r = &shared->round;
	int id = r->call_nr++;
	struct call *c = &shared->calls[id];
	va_list args;

	assert(id < CALL_MAX);
	*c = (struct call){.kind = kind,
			   .process = p->idx,
			   .node = p->node,
			   .has_library = p->has_library,
			   .locked = p->locked,
			   .returned = NEVER,
			   .published = NEVER,
			   .refreshed = p->refreshed,
			   .off = off,
			   .len = len};
	if (kind >= STORED && kind <= LOAD)
		c->data_off = PATTERN_BYTES + atomic_fetch_add(&r->data_bytes, len);
	else
		c->data_off = id * 37L + r->seed % 4096;
	assert(c->data_off + len <= DATA_BYTES);
	va_start(args, format);
	vsnprintf(c->text, sizeof(c->text), format, args);
	va_end(args);
	c->began = tick();
	return c;
}

bool
met_crash(const struct call *c)
{
	const struct round *r = &shared->round;

	return scenarios[shared->scenario_idx].crashes == CRASH_ALWAYS &&
	       c->returned > r->crashed && c->began < r->recovered && c->node == r->crashed_node;
}

/* A change that fails in a crash is never published: a read may see it or not. */
bool
call_end_or(struct call *c, long result, int allowed_errno)
{
	bool is_short = (c->kind == WRITE || c->kind == APPEND) && result != c->len;

	c->result = result < 0 ? -errno : result;
	c->returned = tick();
	if (result >= 0 && !is_short) {
		if (c->kind != STORE)
			c->published = c->returned;
		return true;
	}
	/* Without resending, the part that a crash has failed may be stored too. */
	if (result > 0 && (!met_crash(c) || getenv("MODEL_RESENDS") != NULL)) {
		c->is_cut = true;
		c->asked_len = c->len;
		c->len = result;
		c->published = c->returned;
	}
	if (met_crash(c) && (result >= 0 || c->result == -EIO))
		return false;
	if (result >= 0)
		complain(c, "the write is short");
	else if (c->result != -allowed_errno)
		complain(c, "%s", strerrorname_np(-c->result));
	return false;
}

bool
call_end(struct call *c, long result)
{
	return call_end_or(c, result, 0);
}

void
complain(struct call *c, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(c->complaint, sizeof(c->complaint), format, args);
	va_end(args);
	shared->round.failed = true;
}

void
call_print(const struct call *c, const char *mark)
{
	printf("  %2s #%-4d time %5u..%-5d ", mark, id_of(c), c->began, (int)c->returned);
	if (c->node == WITNESS)
		printf("witness: %s", c->text);
	else
		printf("node %d process %d%s: %s", c->node, c->process,
		       c->has_library ? " (library)" : "", c->text);
	if (c->kind == TRUNCATE || c->kind == ALLOCATE)
		printf(" to %ld", c->off);
	else if (c->off < 0)
		printf(" of %ld bytes", c->len);
	else if (c->len > 0)
		printf(" [%ld, %ld)", c->off, c->off + c->len);
	if (c->returned == NEVER)
		printf(" has not returned");
	else if (c->result < 0)
		printf(" = %s", strerrorname_np(-c->result));
	else
		printf(" = %ld", c->result);
	if (c->kind == STORE && c->published != NEVER)
		printf(", synced at %u", c->published);
	if (c->kind == SEND || c->kind == LOAD)
		printf(", opened or locked at %u", c->refreshed);
	putchar('\n');
}
