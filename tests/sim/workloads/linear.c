/*
 * Linearizability of one register: search for an order of the operations, each at a moment between
 * its beginning and its end, that explains what every one of them saw. What was tried (a set of
 * operations done, and the value then) is not tried again.
 */
#include "linear.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "cluster.h"

enum { SEEN_SLOTS = 1 << 16 };

struct seen {
	uint64_t done;
	uint32_t value;
	bool used;
};
struct search {
	const struct linear_op *ops;
	uint32_t nr;
	struct seen *seen;
	uint32_t seen_nr;
};

static bool
apply(const struct linear_op *op, uint32_t value, uint32_t *ret_value)
{
	*ret_value = value;
	switch (op->kind) {
	case LIN_WRITE:
		*ret_value = op->value;
		return true;
	case LIN_READ:
		return value == op->value;
	case LIN_PUNCH:
		*ret_value = 0;
		return true;
	case LIN_INSERT:
		*ret_value = op->value;
		return value == 0;
	case LIN_INSERT_FAIL:
		return value != 0;
	case LIN_UPDATE:
		*ret_value = op->value;
		return value != 0;
	case LIN_REMOVE:
		*ret_value = 0;
		return value != 0;
	case LIN_MISSED:
		return value == 0;
	case LIN_REFUSED:
		return true;
	}
	return false;
}

/* False if it was there already. */
static bool
remember(struct search *s, uint64_t done, uint32_t value)
{
	uint32_t i = (uint32_t)hash_combine(done, value) % SEEN_SLOTS;

	SC_CHECK(s->seen_nr < SEEN_SLOTS / 2); /* keep histories short */
	while (s->seen[i].used) {
		if (s->seen[i].done == done && s->seen[i].value == value)
			return false;
		i = (i + 1) % SEEN_SLOTS;
	}
	s->seen[i] = (struct seen){.done = done, .value = value, .used = true};
	s->seen_nr++;
	return true;
}

static bool
explain(struct search *s, uint64_t done, uint32_t value)
{
	uint64_t first_end = UINT64_MAX;

	if (__builtin_popcountll(done) == (int)s->nr)
		return true;
	if (!remember(s, done, value))
		return false;
	/* the next one must begin before any other that is left has ended */
	for (uint32_t i = 0; i < s->nr; i++) {
		if (!(done >> i & 1) && s->ops[i].end < first_end)
			first_end = s->ops[i].end;
	}
	for (uint32_t i = 0; i < s->nr; i++) {
		uint32_t then;

		if ((done >> i & 1) || s->ops[i].begin > first_end)
			continue;
		if (apply(&s->ops[i], value, &then) && explain(s, done | 1ull << i, then))
			return true;
	}
	return false;
}

bool
linear_check(const struct linear_op *ops, uint32_t nr)
{
	struct search s = {.ops = ops, .nr = nr};
	bool ok;

	SC_CHECK(nr <= LINEAR_MAX);
	s.seen = calloc(SEEN_SLOTS, sizeof(*s.seen));
	SC_CHECK(s.seen != NULL);
	ok = explain(&s, 0, 0);
	free(s.seen);
	return ok;
}
