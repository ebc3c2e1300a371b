/*
 * Translating an expression of find into a condition that the servers can test, so that they send
 * fewer entries.
 *
 * Each function returns a condition that holds for at least all entries for which its part of the
 * expression may be true. It can always return ANY, and does so for what the servers cannot test,
 * and when memory runs out.
 */
#include <ctype.h>
#include <string.h>

#include "cli/daos/find/expr.h"

#define ANY NULL
/* A condition that only directories meet. It stands for "no entry", because the walk visits
 * directories in any case. */
static const struct dfs_cond none = {.op = DFS_COND_EQ, .field = DFS_FIELD_TYPE, .value = S_IFDIR};

static const struct dfs_cond *
cond_new(struct conds *m, struct dfs_cond c)
{
	if (m->nr == EXPR_NODES_MAX)
		return ANY;
	m->v[m->nr] = c;
	return &m->v[m->nr++];
}

static const struct dfs_cond *
both(struct conds *m, const struct dfs_cond *a, const struct dfs_cond *b)
{
	if (a == ANY || b == &none)
		return b;
	if (b == ANY || a == &none)
		return a;
	return cond_new(m, (struct dfs_cond){.op = DFS_COND_AND, .a = a, .b = b});
}

static const struct dfs_cond *
either(struct conds *m, const struct dfs_cond *a, const struct dfs_cond *b)
{
	if (a == ANY || b == &none)
		return a;
	if (b == ANY || a == &none)
		return b;
	return cond_new(m, (struct dfs_cond){.op = DFS_COND_OR, .a = a, .b = b});
}

/*
 * LIKE knows bytes, and neither classes nor case. Whatever stands for one character of unknown
 * length becomes %, and so does all from a [ on. That includes a letter of any case, because some
 * characters of several bytes have a plain letter as their other case.
 */
static const struct dfs_cond *
name_may_be(struct conds *m, const struct expr *e, bool result)
{
	char *like = m->text + m->text_len, *to = like;
	bool exact = true;

	if (2 * strlen(e->text) >= sizeof(m->text) - m->text_len)
		return ANY;
	for (const char *p = e->text; *p != '\0'; p++) {
		bool escaped = *p == '\\' && p[1] != '\0';
		unsigned char c = *(p += escaped);
		bool rest = !escaped && (c == '[' || c == '\\');

		if (!escaped && c == '*') {
			*to++ = '%';
		} else if (rest || (!escaped && c == '?') ||
			   (e->any_case && (c > 127 || isalpha(c)))) {
			*to++ = '%';
			exact = false;
		} else {
			if (c == '%' || c == '_' || c == '\\')
				*to++ = '\\';
			*to++ = (char)c;
			exact &= c <= 127; /* it may be a part of another character */
		}
		if (rest)
			break;
	}
	*to++ = '\0';
	m->text_len += to - like;
	if (!result && !exact)
		return ANY;
	return cond_new(
	    m, (struct dfs_cond){.op = result ? DFS_COND_LIKE : DFS_COND_UNLIKE, .pattern = like});
}

/* Make the condition that the field is at least, or at most, the value. The servers know only the
 * seconds of a time. */
static const struct dfs_cond *
bound(struct conds *m, const struct expr *e, enum dfs_cond_op op, int64_t value)
{
	bool at_least = op == DFS_COND_GE;

	if (e->field == DFS_FIELD_ATIME && at_least)
		return ANY;
	if (e->field >= DFS_FIELD_ATIME)
		value = value / SIGNED_SECOND_NS - (value % SIGNED_SECOND_NS < 0);
	else if (value < 0)
		return at_least ? ANY : &none;
	else if (e->field != DFS_FIELD_SIZE && value > UINT32_MAX)
		return at_least ? &none : ANY;
	return cond_new(
	    m, (struct dfs_cond){.op = op, .field = e->field, .mask = e->mask, .value = value});
}

static const struct dfs_cond *
range_may_be(struct conds *m, const struct expr *e, bool result)
{
	bool has_lo = e->lo > INT64_MIN, has_hi = e->hi < INT64_MAX;

	if (e->lo == e->hi && e->field < DFS_FIELD_ATIME && e->lo >= 0 && e->lo <= UINT32_MAX)
		return cond_new(m, (struct dfs_cond){.op = result ? DFS_COND_EQ : DFS_COND_NE,
						     .field = e->field,
						     .mask = e->mask,
						     .value = e->lo});
	if (result)
		return both(m, has_lo ? bound(m, e, DFS_COND_GE, e->lo) : ANY,
			    has_hi ? bound(m, e, DFS_COND_LE, e->hi) : ANY);
	return either(m, has_lo ? bound(m, e, DFS_COND_LE, e->lo - 1) : &none,
		      has_hi ? bound(m, e, DFS_COND_GE, e->hi + 1) : &none);
}

/* Make a condition that holds for every entry for which the expression may have this result. */
static const struct dfs_cond *
may_be(struct conds *m, const struct expr *e, bool result)
{
	switch (e->op) {
	case EXPR_AND:
	case EXPR_OR:
		return ((e->op == EXPR_AND) == result ? both : either)(m, may_be(m, e->a, result),
								       may_be(m, e->b, result));
	case EXPR_NOT:
		return may_be(m, e->a, !result);
	case EXPR_NAME:
		return name_may_be(m, e, result);
	case EXPR_RANGE:
		return range_may_be(m, e, result);
	case EXPR_EMPTY:
		return result ? range_may_be(m, &(struct expr){.field = DFS_FIELD_SIZE}, true)
			      : ANY;
	case EXPR_PATH:
	case EXPR_REGEX:
	case EXPR_DELETE:
	case EXPR_LINKS:
	case EXPR_WEAKER:
		return ANY;
	default:
		return result == (e->op != EXPR_FALSE) ? ANY : &none;
	}
}

/* Make a condition that holds for every entry for which the expression may run an action. */
static const struct dfs_cond *
may_act(struct conds *m, const struct expr *e)
{
	const struct dfs_cond *second;

	if (e->op == EXPR_NOT)
		return may_act(m, e->a);
	if (e->op != EXPR_AND && e->op != EXPR_OR)
		return e->op >= EXPR_PRINT ? ANY : &none;
	second = may_act(m, e->b);
	if (second != &none)
		second = both(m, may_be(m, e->a, e->op == EXPR_AND), second);
	return either(m, may_act(m, e->a), second);
}

const struct dfs_cond *
expr_cond(const struct program *p, struct conds *mem)
{
	return may_act(mem, p->root);
}
