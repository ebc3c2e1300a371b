/*
 * Evaluates the filters of a pipeline request on a row, which is a dkey with its values.
 *
 * A key or value that is missing, or too short for its type, is null. Arithmetic on null gives
 * null, a comparison with null is false, and an aggregation leaves null out. Integers wrap around.
 */
#include <math.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "proto/pipeline/filter_internal.h"

enum { IS_NULL = 1 }; /* a result of value_eval(), besides 0 and errors */

/* --- values --- */

static void
number_of(enum filter_type type, const uint8_t *bytes, size_t size, union filter_value *v)
{
	union {
		uint8_t u1;
		uint16_t u2;
		uint32_t u4;
		uint64_t u8;
		float r4;
	} n;

	if (size == sizeof(n.u8)) {
		memcpy(&v->u, bytes, sizeof(v->u));
		return;
	}
	if (size == sizeof(n.u4))
		memcpy(&n, bytes, sizeof(n.u4));
	else
		memcpy(&n, bytes, size);
	if (type == FILTER_R4)
		v->real = n.r4;
	else if (type <= FILTER_U8)
		v->u = size == 1 ? n.u1 : size == 2 ? n.u2 : n.u4;
	else
		v->i = size == 1 ? (int8_t)n.u1 : size == 2 ? (int16_t)n.u2 : (int32_t)n.u4;
}

bool
filter_value_of(enum filter_type type, const uint8_t *bytes, size_t len, union filter_value *v)
{
	static const uint8_t least[FILTER_TYPE_NR] = {1, 2, 4, 8, 1, 2, 4, 8, 4, 8, 0, 8, 0};
	uint64_t stated;

	if (len < least[type])
		return false;
	if (type < FILTER_BINARY) {
		number_of(type, bytes, least[type], v);
	} else if (type == FILTER_STRING) {
		memcpy(&stated, bytes, sizeof(stated));
		v->bytes = bytes + sizeof(stated);
		v->len = MIN(stated, len - sizeof(stated));
	} else {
		v->bytes = bytes;
		v->len = type == FILTER_CSTRING ? strnlen((const char *)bytes, len) : len;
	}
	return true;
}

/* The bytes from a part's offset to the end of the single value, or of the extent that has it. */
static const uint8_t *
akey_bytes(const struct filter_part *p, struct filter_row *row, uint64_t *ret_len)
{
	const struct filter_field *field;
	const daos_iod_t *iod;
	uint64_t at = 0;

	if (p->idx == 0 || p->idx > row->iod_nr)
		return NULL;
	iod = &row->iods[p->idx - 1];
	field = &row->fields[p->idx - 1];
	if (iod->iod_type != DAOS_IOD_ARRAY) {
		*ret_len = field->len - p->off;
		return p->off < field->len ? field->data + p->off : NULL;
	}
	for (uint32_t i = 0; field->len > 0 && i < iod->iod_nr; i++, row->steps++) {
		const daos_recx_t *r = &iod->iod_recxs[i];

		if (p->off >= r->rx_idx && p->off - r->rx_idx < r->rx_nr) {
			*ret_len = (r->rx_nr - (p->off - r->rx_idx)) * field->rec_size;
			return field->data + (at + p->off - r->rx_idx) * field->rec_size;
		}
		at += r->rx_nr;
	}
	return NULL;
}

static int
key_eval(const struct filter_part *p, struct filter_row *row, union filter_value *v)
{
	uint64_t len = row->dkey.iov_len - p->off;
	const uint8_t *bytes = NULL;

	if (p->op == FILTER_AKEY)
		bytes = akey_bytes(p, row, &len);
	else if (p->off < row->dkey.iov_len)
		bytes = (const uint8_t *)row->dkey.iov_buf + p->off;
	if (bytes == NULL)
		return IS_NULL;
	if (p->kind == KIND_BYTES && p->len != 0)
		len = MIN(len, p->len);
	row->steps += p->kind == KIND_BYTES ? len / 16 : 0;
	return filter_value_of(p->type, bytes, len, v) ? 0 : IS_NULL;
}

static int
real_apply(enum filter_op op, double *a, double b)
{
	if (op == FILTER_DIV && b == 0)
		return -DER_DIV_BY_ZERO;
	*a = op == FILTER_ADD   ? *a + b
	     : op == FILTER_SUB ? *a - b
	     : op == FILTER_MUL ? *a * b
				: *a / b;
	return 0;
}

static int
apply(const struct filter_part *p, union filter_value *a, const union filter_value *b)
{
	if (p->kind == KIND_REAL)
		return real_apply(p->op, &a->real, b->real);
	if (p->op == FILTER_BITAND)
		a->u &= b->u;
	else if (p->op == FILTER_ADD)
		a->u += b->u;
	else if (p->op == FILTER_SUB)
		a->u -= b->u;
	else if (p->op == FILTER_MUL)
		a->u *= b->u;
	else if (b->u == 0)
		return -DER_DIV_BY_ZERO;
	else if (p->kind == KIND_UINT)
		a->u /= b->u;
	else if (b->i == -1) /* dividing the least number by -1 would trap */
		a->u = -a->u;
	else
		a->i /= b->i;
	return 0;
}

static int
value_eval(const struct filters *f, const struct filter_part *p, struct filter_row *row,
	   union filter_value *v)
{
	union filter_value right;
	int rc;

	if (p->op == FILTER_CONST) {
		*v = f->constants[p->idx];
		return 0;
	}
	if (p->op < FILTER_CONST)
		return key_eval(p, row, v);
	rc = value_eval(f, p + 1, row, v);
	if (rc == 0)
		rc = value_eval(f, &f->parts[p[1].end], row, &right);
	return rc != 0 ? rc : apply(p, v, &right);
}

/* --- conditions --- */

enum order { LESS = 1, EQUAL = 2, GREATER = 4, UNORDERED = 8 };

/* As in DAOS, a string is neither less nor greater than a longer one that begins with it. */
static enum order
order_of(enum filter_kind kind, const union filter_value *a, const union filter_value *b)
{
	int sign;

	if (kind == KIND_UINT)
		return a->u < b->u ? LESS : a->u > b->u ? GREATER : EQUAL;
	if (kind == KIND_INT)
		return a->i < b->i ? LESS : a->i > b->i ? GREATER : EQUAL;
	if (kind == KIND_REAL && isunordered(a->real, b->real))
		return UNORDERED;
	if (kind == KIND_REAL)
		return a->real < b->real ? LESS : a->real > b->real ? GREATER : EQUAL;
	sign = memcmp(a->bytes, b->bytes, MIN(a->len, b->len));
	return sign < 0 ? LESS : sign > 0 ? GREATER : a->len == b->len ? EQUAL : UNORDERED;
}

/* Return whether the text matches a pattern of LIKE. Once a later % is reached, no earlier % has to
 * match more, so one point to return to is enough. */
static bool
like(const union filter_value *text, const union filter_value *pattern, uint64_t *steps)
{
	const uint8_t *t = text->bytes, *t_end = t + text->len, *t_again = NULL;
	const uint8_t *p = pattern->bytes, *p_end = p + pattern->len, *p_again = NULL;
	uint64_t nr = 0;

	for (; t < t_end; nr++) {
		bool escaped = p + 1 < p_end && *p == '\\';

		if (p < p_end && *p == '%') {
			p_again = ++p;
			t_again = t;
		} else if (p < p_end && (*p == '_' || p[escaped] == *t)) {
			p += 1 + escaped;
			t++;
		} else if (p_again != NULL) {
			p = p_again;
			t = ++t_again;
		} else {
			break;
		}
	}
	*steps += nr;
	while (p < p_end && *p == '%')
		p++;
	return t == t_end && p == p_end;
}

/* With a list of constants on the right, one of them has to meet the comparison. */
static int
comparison_eval(const struct filters *f, const struct filter_part *p, struct filter_row *row)
{
	static const uint8_t meets[FILTER_OP_NR] = {
	    [FILTER_EQ] = EQUAL,
	    [FILTER_NE] = LESS | GREATER | UNORDERED,
	    [FILTER_LT] = LESS,
	    [FILTER_LE] = LESS | EQUAL,
	    [FILTER_GE] = GREATER | EQUAL,
	    [FILTER_GT] = GREATER,
	};
	const struct filter_part *right = &f->parts[p[1].end];
	union filter_value a, b;
	int rc = value_eval(f, p + 1, row, &a);

	if (rc == 0)
		rc = value_eval(f, right, row, &b);
	if (rc != 0)
		return rc == IS_NULL ? 0 : rc;
	if (p->op == FILTER_LIKE)
		return like(&a, &b, &row->steps);
	if (right->op != FILTER_CONST)
		return (order_of(right->kind, &a, &b) & meets[p->op]) != 0;
	for (uint32_t i = 0; i < right->nr; i++, row->steps++)
		if ((order_of(right->kind, &a, &f->constants[right->idx + i]) & meets[p->op]) != 0)
			return 1;
	return 0;
}

static int
cond_eval(const struct filters *f, const struct filter_part *p, struct filter_row *row)
{
	const struct filter_part *operand = p + 1;
	uint64_t len;
	int rc, neutral = p->op == FILTER_AND;

	if (p->op <= FILTER_LIKE)
		return comparison_eval(f, p, row);
	if (p->op <= FILTER_ISNOTNULL)
		return (akey_bytes(operand, row, &len) == NULL) == (p->op == FILTER_ISNULL);
	rc = cond_eval(f, operand, row);
	if (p->op == FILTER_NOT)
		return rc < 0 ? rc : !rc;
	while (rc == neutral && operand->end < p->end) {
		operand = &f->parts[operand->end];
		rc = cond_eval(f, operand, row);
	}
	return rc;
}

int
filters_test(const struct filters *f, struct filter_row *row)
{
	int rc = 1;

	row->steps += f->aggr_first;
	for (uint32_t i = 0; rc == 1 && i < f->aggr_first; i = f->parts[i].end)
		rc = cond_eval(f, &f->parts[i], row);
	return rc;
}

/* --- aggregations --- */

static void
total_add(enum filter_op op, double *total, double value)
{
	if (op == FILTER_SUM || op == FILTER_AVG)
		*total += value;
	else if (op == FILTER_MIN ? value < *total : value > *total)
		*total = value;
}

void
filter_totals_init(const struct filters *f, struct filter_totals *t)
{
	t->row_nr = 0;
	for (uint32_t n = 0, i = f->aggr_first; n < f->aggr_nr; n++, i = f->parts[i].end)
		t->v[n] = f->parts[i].op == FILTER_MIN   ? INFINITY
			  : f->parts[i].op == FILTER_MAX ? -INFINITY
							 : 0;
}

int
filter_totals_add(const struct filters *f, struct filter_totals *t, struct filter_row *row)
{
	t->row_nr++;
	row->steps += f->part_nr - f->aggr_first;
	for (uint32_t n = 0, i = f->aggr_first; n < f->aggr_nr; n++, i = f->parts[i].end) {
		const struct filter_part *operand = &f->parts[i + 1];
		union filter_value v;
		int rc = value_eval(f, operand, row, &v);

		if (rc < 0)
			return rc;
		if (rc != IS_NULL)
			total_add(f->parts[i].op, &t->v[n],
				  operand->kind == KIND_UINT  ? (double)v.u
				  : operand->kind == KIND_INT ? (double)v.i
							      : v.real);
	}
	return 0;
}

void
filter_totals_merge(const struct filters *f, struct filter_totals *t,
		    const struct filter_totals *more)
{
	t->row_nr += more->row_nr;
	for (uint32_t n = 0, i = f->aggr_first; n < f->aggr_nr; n++, i = f->parts[i].end)
		total_add(f->parts[i].op, &t->v[n], more->v[n]);
}

/* As in DAOS, an average also counts the rows whose value is null. */
void
filter_totals_end(const struct filters *f, struct filter_totals *t)
{
	for (uint32_t n = 0, i = f->aggr_first; n < f->aggr_nr; n++, i = f->parts[i].end)
		if (f->parts[i].op == FILTER_AVG && t->row_nr > 0)
			t->v[n] /= (double)t->row_nr;
}
