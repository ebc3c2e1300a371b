/*
 * Judges the history of a round. Each byte is a regular register in Lamport's sense: a read returns
 * the value of a change that began before the read returned, unless a later change of that byte
 * was already due when the read began. Whether a byte exists is a second such register, which
 * judges sizes and short reads. Call #0 creates the file, and counts as a truncation to 0.
 */
#include "model.h"

enum { CONTEXT_NR = 14, SOURCE_NR = 4, SHOWN_BYTES = 8 };
enum finding { FAILED_CALL, WRONG_STORED, WRONG_READ, SHORT_READ, WRONG_SIZE, FINDING_NR };

struct calls {
	int nr;
	struct call *at[CALL_MAX];
};

static struct calls changes;
static int found_nr[FINDING_NR];

static long
end_of(const struct call *c)
{
	return c->off + (c->kind == STORED ? c->result : c->len);
}

/* A truncation clears all bytes from its offset on. */
static long
reach_of(const struct call *c)
{
	return c->kind == TRUNCATE ? LONG_MAX : end_of(c);
}

static bool
covers(const struct call *c, long off)
{
	return c->off <= off && off < reach_of(c);
}

/* sendfile() asks for no size. No delegation covers a mapping while its dfuse is taken over, or on
 * a mount without a cache. */
static bool
may_lag(const struct call *c)
{
	static int is_uncovered = -1;

	if (is_uncovered < 0)
		is_uncovered = getenv("MODEL_REPLACE") != NULL || getenv("MODEL_CRASH") != NULL ||
			       getenv("MODEL_DIRECT") != NULL;
	return c->kind == SEND || (c->kind == LOAD && is_uncovered);
}

/* The contract: must that call see the effect of this change? */
static bool
is_due(const struct call *change, const struct call *c)
{
	bool same_pages = change->node == c->node && !change->has_library && !c->has_library;

	if (change->published == NEVER && (change->kind != STORE || change->result < 0))
		return false;
	if (change->process == c->process || (change->locked && c->locked) ||
	    (same_pages && c->kind != SEND))
		return change->returned < c->began;
	return change->published < (may_lag(c) ? c->refreshed : c->began);
}

/* The rivals are the changes of one register. */
static bool
may_see(const struct call *reader, const struct call *change, const struct calls *rivals)
{
	if (change == reader || change->began > reader->returned)
		return false;
	for (int i = rivals->nr - 1; i >= 0; i--)
		if (is_due(rivals->at[i], reader) && is_due(change, rivals->at[i]))
			return false;
	return true;
}

static bool
may_find(const struct call *reader, long off, bool exists)
{
	static struct calls rivals;

	rivals.nr = 0;
	for (int i = 0; i < changes.nr; i++) {
		struct call *c = changes.at[i];

		if (c->began < reader->returned && (c->kind == TRUNCATE || c->kind == STORED ||
						    (c->kind != STORE && end_of(c) > off)))
			rivals.at[rivals.nr++] = c;
	}
	for (int i = rivals.nr - 1; i >= 0; i--)
		if ((end_of(rivals.at[i]) > off) == exists &&
		    may_see(reader, rivals.at[i], &rivals))
			return true;
	return false;
}

/* The offset below which the change leaves a hole. A write that fails in a crash may have stored
 * only its last chunk. */
static long
hole_off(const struct call *c)
{
	return met_crash(c) && c->published == NEVER
		   ? MAX(c->off, (end_of(c) - 1) / CHUNK_BYTES * CHUNK_BYTES)
		   : c->off;
}

/*
 * A cleared byte reads as zero only if the file has grown past it since. As on a local file system,
 * a truncation clears the rest of its last page under the readers of its own kernel.
 */
static long
hole_end(const struct call *reader, const struct call *truncation)
{
	long end = 0;

	if (!is_due(truncation, reader) &&
	    (truncation->node == reader->node || getenv("MODEL_LOCAL")))
		end = roundup(truncation->off, getpagesize());
	for (int i = 0; i < changes.nr; i++) {
		const struct call *c = changes.at[i];

		if ((c->kind == WRITE || c->len == 0) && c->began < reader->returned &&
		    !is_due(c, truncation))
			end = MAX(end, hole_off(c));
	}
	return end;
}

/* The first byte from off on in which the read differs from the change, or else end. */
static long
match_end(const struct call *reader, const struct call *change, long off, long end)
{
	const unsigned char *got = data_of(reader) + (off - reader->off), *put;

	if (change->kind == TRUNCATE) {
		long limit = *got == 0 ? hole_end(reader, change) : off;

		while (off < MIN(end, limit) && *got++ == 0)
			off++;
		return off;
	}
	put = data_of(change) + (off - change->off);
	if (memcmp(got, put, end - off) == 0)
		return end;
	while (*got++ == *put++)
		off++;
	return off;
}

/* The kernel copies a part into its cache before that fails. Until the write returns, the readers
 * of its node can see it. */
static long
failed_part_end(const struct call *reader, long off, long end)
{
	for (int i = 0; i < changes.nr && off < end; i++) {
		const struct call *c = changes.at[i];

		if (c->is_cut && c->split && c->node == reader->node &&
		    c->began < reader->returned && reader->began < c->returned &&
		    end_of(c) <= off && off < c->off + c->asked_len)
			off = match_end(reader, c, off, MIN(end, c->off + c->asked_len));
	}
	return off;
}

/* The first byte from off on that no change explains, or else the end of the read. */
static long
right_until(const struct call *reader, long off)
{
	static struct calls near, rivals;
	long read_end = reader->off + reader->result;

	near.nr = 0;
	for (int i = 0; i < changes.nr; i++)
		if (changes.at[i]->began < reader->returned && changes.at[i]->off < read_end &&
		    reach_of(changes.at[i]) > off)
			near.at[near.nr++] = changes.at[i];
	while (off < read_end) {
		long end = read_end, from = off;

		rivals.nr = 0;
		for (int i = 0; i < near.nr; i++) {
			struct call *c = near.at[i];

			if (covers(c, off)) {
				rivals.at[rivals.nr++] = c;
				end = MIN(end, reach_of(c));
			} else if (c->off > off) {
				end = MIN(end, c->off);
			}
		}
		for (int i = rivals.nr - 1; i >= 0 && off < end; i--)
			if (may_see(reader, rivals.at[i], &rivals))
				off = match_end(reader, rivals.at[i], off, end);
		if (off == from && (off = failed_part_end(reader, off, end)) == from)
			break;
	}
	return off;
}

/* --- explanations: only the first finding of each kind gets one --- */

static bool
is_first(enum finding finding)
{
	static const char *const titles[] = {"FAILED CALL", "WRONG BYTES STORED",
					     "WRONG BYTES READ", "SHORT READ", "WRONG SIZE"};

	if (found_nr[finding]++ > 0)
		return false;
	printf("%s, seed %u: %s: ", scenarios[shared->scenario_idx].name, shared->round.seed,
	       titles[finding]);
	return true;
}

static void
context_print(const struct call *focus)
{
	int nr = 0;

	printf("  around #%d, the calls of its node and the changes of the others:\n",
	       id_of(focus));
	for (int i = 0; i < shared->round.call_nr; i++) {
		const struct call *c = &shared->calls[i];
		bool matters = c->node == focus->node || c->kind < STORED || focus->kind == OTHER;

		if (c == focus ||
		    (matters && c->began < focus->returned &&
		     (long)c->returned + CONTEXT_NR > focus->began && nr++ < CONTEXT_NR))
			call_print(c, c == focus ? "=>" : "");
	}
}

static void
bytes_explain(const struct call *reader, long off)
{
	const unsigned char *got = data_of(reader) + (off - reader->off);
	const struct call *newest = reader;
	long len = 0, zero_nr = 0;

	while (off + len < reader->off + reader->result && len < getpagesize() &&
	       right_until(reader, off + len) == off + len)
		zero_nr += got[len++] == 0;
	printf("#%d has %ld wrong bytes from %ld on (byte %ld of its page), %ld of them zeros:",
	       id_of(reader), len, off, off % getpagesize(), zero_nr);
	for (int i = 0; i < MIN(len, SHOWN_BYTES); i++)
		printf(" %02x", got[i]);
	printf("\n  the last changes of that byte (!: due, =: has these bytes):\n");
	for (int i = changes.nr - 1, nr = 0; i >= 0 && nr < SOURCE_NR; i--) {
		const struct call *c = changes.at[i];
		long end = MIN(off + len, reach_of(c));

		if (c == reader || c->began > reader->returned || !covers(c, off))
			continue;
		if (nr++ == 0)
			newest = c;
		call_print(c, (char[]){is_due(c, reader) ? '!' : ' ',
				       match_end(reader, c, off, end) == end ? '=' : ' ', 0});
	}
	context_print(reader->kind == STORED ? newest : reader);
}

static void
size_explain(const struct call *reader, long size)
{
	printf("#%d finds the end of the file at %ld, after:\n", id_of(reader), size);
	for (int i = changes.nr - 1, nr = 0; i >= 0 && nr < SOURCE_NR; i--) {
		const struct call *c = changes.at[i];

		if (is_due(c, reader) && (c->kind == TRUNCATE || end_of(c) > size)) {
			call_print(c, "!");
			nr++;
		}
	}
	context_print(reader);
}

/* --- the history --- */

static struct call *
append_at(const struct call *stored, long off, long compared_bytes)
{
	for (struct call *c = shared->calls; c < stored; c++) {
		long len = MIN(c->len, compared_bytes);

		if (c->off < 0 && off + len <= stored->result &&
		    memcmp(data_of(c), data_of(stored) + off, len) == 0)
			return c;
	}
	return NULL;
}

/* The stored file tells where each append has landed: whole, once, and after those that were due.
 */
static bool
appends_place(const struct call *stored)
{
	const struct call *latest = shared->calls;
	long off = shared->round.first_bytes;
	struct call *c;

	for (; (c = append_at(stored, off, LONG_MAX)) != NULL; off += c->len) {
		c->off = off;
		if (is_due(c, latest))
			complain(c, "it is stored after #%d, which began later", id_of(latest));
		if (c->began > latest->began)
			latest = c;
	}
	for (c = shared->calls; c < stored; c++) {
		if (c->off < 0 && c->published != NEVER && is_first(WRONG_STORED)) {
			const struct call *torn = append_at(stored, off, 4);

			printf("whole appends end at %ld of %ld bytes; #%d is %s\n", off,
			       stored->result, id_of(torn ?: c),
			       torn != NULL ? "torn" : "not among them");
			context_print(torn ?: c);
			return false;
		}
	}
	return true;
}

static bool
meets_cached_write(const struct call *c)
{
	for (const struct call *o = shared->calls; o < shared->calls + shared->round.call_nr; o++)
		if (o->split && o->node == c->node && o->began < c->returned &&
		    c->began < o->returned)
			return true;
	return false;
}

static bool
is_alone_on_node(const struct call *c)
{
	for (const struct call *o = shared->calls; o < shared->calls + shared->round.call_nr; o++)
		if (o != c && o->node == c->node && o->began < c->returned &&
		    c->began < o->returned)
			return false;
	return true;
}

static bool
follows_interrupted_call(const struct call *c)
{
	for (const struct call *o = c; o-- > shared->calls;)
		if (o->process == c->process)
			return o->result == -EINTR;
	return false;
}

/* The kernel takes no smaller size during a write through its cache, and dfuse cannot make it take
 * one on a mount that was passed to it. dfuse then fails the request for a page rather than pass on
 * zeros. */
static bool
is_interrupted_by_truncation(const struct call *c)
{
	bool ended = c->result == -EINTR || (c->result > 0 && (c->result < c->len || c->is_cut) &&
					     (c->off + c->result) % getpagesize() == 0);

	ended = ended && getenv("MODEL_DIRECT") == NULL &&
		(getenv("MODEL_PASSED") != NULL || meets_cached_write(c));
	if (c->kind == SIZE && strncmp(c->text, "lseek", strlen("lseek")) == 0)
		ended = c->result == -EINTR && getenv("MODEL_PASSED") != NULL;
	else
		ended = ended && (c->kind == READ || c->kind == WRITE);
	for (int i = 1; ended && i < changes.nr; i++)
		if (changes.at[i]->kind == TRUNCATE && changes.at[i]->began < c->returned &&
		    (!is_due(changes.at[i], c) || !is_alone_on_node(c) ||
		     (getenv("MODEL_PASSED") != NULL && follows_interrupted_call(c))))
			return true;
	return false;
}

/* A write ends at the truncation of another client. If dfuse does not know its callers, that can
 * also fail a call that only follows another one. */
static bool
is_ended_by_truncation(const struct call *c)
{
	const bool is_in_doubt = c->result == -EINTR && getenv("MODEL_HIDDEN") != NULL;

	for (int i = 1; c->kind == WRITE && (c->is_cut || is_in_doubt) && i < changes.nr; i++) {
		const struct call *t = changes.at[i];

		if (t->kind == TRUNCATE && t->began < c->returned && t->off < end_of(c) &&
		    (t->node != c->node || t->has_library) && (is_in_doubt || !is_due(t, c)))
			return true;
	}
	return false;
}

/* An append ends at that of another node if its own node cannot keep the append lock. */
static bool
is_overtaken_append(const struct call *c)
{
	return c->kind == APPEND && getenv("MODEL_PASSED") != NULL &&
	       (c->is_cut || c->result == -EINTR);
}

static void
result_check(const struct call *c)
{
	long end = c->off + c->result, off;

	if (c->kind == SIZE) {
		if ((!may_find(c, end, false) || (end > 0 && !may_find(c, end - 1, true))) &&
		    is_first(WRONG_SIZE))
			size_explain(c, end);
		return;
	}
	off = right_until(c, c->off);
	if (off < end && is_first(c->kind == STORED ? WRONG_STORED : WRONG_READ))
		bytes_explain(c, off);
	/* The kernel returns the pages before one whose request has failed. */
	if (c->result < c->len && !(met_crash(c) && c->result > 0) &&
	    !is_interrupted_by_truncation(c) && !may_find(c, end, false) &&
	    is_first(c->kind == STORED ? WRONG_STORED : SHORT_READ))
		size_explain(c, end);
}

bool
history_is_right(void)
{
	struct call *end = shared->calls + shared->round.call_nr;
	bool placed = false;
	int sum = 0;

	memset(found_nr, 0, sizeof(found_nr));
	changes.nr = 0;
	for (struct call *c = shared->calls; c < end; c++)
		if (c->kind == STORED && c->result >= 0)
			placed = appends_place(c);
	for (struct call *c = shared->calls; c < end; c++)
		if (c->kind <= STORED && c->off >= 0)
			changes.at[changes.nr++] = c;
	for (struct call *c = shared->calls; c < end; c++) {
		if (c->complaint[0] != '\0' && !is_interrupted_by_truncation(c) &&
		    !is_ended_by_truncation(c) && !is_overtaken_append(c) &&
		    is_first(FAILED_CALL)) {
			printf("#%d, %s: %s\n", id_of(c), c->text, c->complaint);
			context_print(c);
		}
		if (placed && c->kind >= STORED && c->kind <= SIZE && c->result >= 0)
			result_check(c);
	}
	for (int i = 0; i < FINDING_NR; i++)
		sum += found_nr[i];
	return sum == 0;
}
