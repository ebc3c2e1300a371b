/*
 * Decodes and checks the filters that a client sends with a pipeline request. What passes here can
 * be evaluated on any row, at a bounded cost.
 */
#include <stdlib.h>

#include "base/codec.h"
#include "base/mem.h"
#include "proto/pipeline/filter_internal.h"

struct decoder {
	struct codec_rd rd;
	struct filters *f;
	uint32_t part_cap, constant_cap;
	uint64_t pattern_bytes;
};

int
filter_operand_nr(enum filter_op op)
{
	if (op <= FILTER_CONST)
		return 0;
	if (op <= FILTER_LIKE)
		return 2;
	return op == FILTER_AND || op == FILTER_OR ? -1 : 1;
}

static int
refuse(const struct decoder *d, const char *why)
{
	d->f->why = d->rd.err != 0 ? "a filter is malformed" : why;
	return -DER_INVAL;
}

static int
constants_decode(struct decoder *d, struct filter_part *p)
{
	struct filters *f = d->f;
	int rc;

	p->nr = (uint32_t)codec_rd_varint_max(&d->rd, codec_rd_left(&d->rd));
	p->idx = f->constant_nr;
	if (p->nr == 0)
		return refuse(d, "a constant has no value");
	rc = mem_grow(&f->constants, NULL, &d->constant_cap, f->constant_nr + p->nr,
		      sizeof(*f->constants));
	for (uint32_t i = 0; rc == 0 && i < p->nr; i++) {
		size_t len;
		const uint8_t *bytes = codec_rd_blob(&d->rd, FILTER_BYTES_MAX, &len);

		if (bytes == NULL ||
		    !filter_value_of(p->type, bytes, len, &f->constants[f->constant_nr++]))
			return refuse(d, "a constant is shorter than its type");
	}
	return rc;
}

static int
leaf_decode(struct decoder *d, struct filter_part *p)
{
	p->type = codec_rd_u8(&d->rd);
	if (p->type >= FILTER_TYPE_NR)
		return refuse(d, "a data type is unknown");
	p->kind = p->type <= FILTER_U8   ? KIND_UINT
		  : p->type <= FILTER_I8 ? KIND_INT
		  : p->type <= FILTER_R8 ? KIND_REAL
					 : KIND_BYTES;
	if (p->op == FILTER_CONST)
		return constants_decode(d, p);
	p->off = codec_rd_varint(&d->rd);
	p->len = codec_rd_varint(&d->rd);
	if (p->op == FILTER_AKEY)
		p->idx = (uint32_t)codec_rd_varint_max(&d->rd, UINT32_MAX);
	return 0;
}

/* Limit the total length of the patterns of LIKE. For each byte of the text, matching takes up to
 * as many steps as the pattern has bytes. */
static int
pattern_check(struct decoder *d, const struct filter_part *pattern)
{
	uint64_t len = pattern->len != 0 ? pattern->len : UINT64_MAX;

	if (pattern->op == FILTER_CONST)
		len = d->f->constants[pattern->idx].len;
	if (len > FILTER_PATTERN_MAX - d->pattern_bytes)
		return refuse(d, "the patterns of LIKE may have more than 1024 bytes together");
	d->pattern_bytes += len;
	return 0;
}

static bool
takes(enum filter_op op, const struct filter_part *operand)
{
	if (op == FILTER_BITAND)
		return operand->kind <= KIND_INT;
	if (op <= FILTER_DIV || op >= FILTER_SUM)
		return operand->kind <= KIND_REAL;
	if (op <= FILTER_GT)
		return operand->kind <= KIND_BYTES;
	if (op == FILTER_LIKE)
		return operand->kind == KIND_BYTES;
	return op <= FILTER_ISNOTNULL ? operand->op == FILTER_AKEY : operand->kind == KIND_BOOL;
}

/* Check the nth operand of the function p, which has just been decoded. */
static int
operand_check(struct decoder *d, const struct filter_part *p, uint32_t n,
	      const struct filter_part *operand)
{
	bool compares = p->op >= FILTER_EQ && p->op <= FILTER_GT;

	if (!takes(p->op, operand))
		return refuse(d, "a function has an operand of the wrong type");
	if (operand->kind != p[1].kind)
		return refuse(d, "the operands of a function have different types");
	if (operand->op == FILTER_CONST && operand->nr > 1 && !(compares && n == 1))
		return refuse(d, "a list of constants is not the right side of a comparison");
	return p->op == FILTER_LIKE && n == 1 ? pattern_check(d, operand) : 0;
}

static int
tree_decode(struct decoder *d, uint32_t depth)
{
	struct filters *f = d->f;
	struct filter_part p = {.op = codec_rd_u8(&d->rd)};
	uint32_t at = f->part_nr;
	int rc;

	if (d->rd.err != 0 || p.op >= FILTER_OP_NR)
		return refuse(d, "a function is unknown");
	if (depth == FILTER_DEPTH_MAX)
		return refuse(d, "a filter is more than 32 levels deep");
	if (at == FILTER_PARTS_MAX)
		return refuse(d, "the filters have more than 1024 parts");
	rc = mem_grow(&f->parts, NULL, &d->part_cap, at + 1, sizeof(*f->parts));
	if (rc == 0 && p.op <= FILTER_CONST)
		rc = leaf_decode(d, &p);
	if (rc != 0)
		return rc;
	if (filter_operand_nr(p.op) < 0) {
		p.nr = (uint32_t)codec_rd_varint_max(&d->rd, UINT32_MAX);
		if (p.nr < 2)
			return refuse(d, "AND or OR has fewer than two operands");
	} else if (p.op > FILTER_CONST) {
		p.nr = filter_operand_nr(p.op);
	}
	f->parts[f->part_nr++] = p;
	for (uint32_t n = 0; p.op > FILTER_CONST && n < p.nr; n++) {
		uint32_t operand = f->part_nr;

		rc = tree_decode(d, depth + 1);
		if (rc == 0)
			rc = operand_check(d, &f->parts[at], n, &f->parts[operand]);
		if (rc != 0)
			return rc;
	}
	f->parts[at].end = f->part_nr;
	if (p.op >= FILTER_EQ)
		f->parts[at].kind = p.op >= FILTER_SUM ? KIND_TOTAL : KIND_BOOL;
	else if (p.op > FILTER_CONST)
		f->parts[at].kind = f->parts[at + 1].kind;
	return 0;
}

static int
trees_decode(struct decoder *d, uint32_t nr, enum filter_kind kind, const char *why)
{
	for (uint32_t i = 0; i < nr; i++) {
		uint32_t root = d->f->part_nr;
		int rc = tree_decode(d, 0);

		if (rc != 0)
			return rc;
		if (d->f->parts[root].kind != kind)
			return refuse(d, why);
	}
	return 0;
}

int
filters_decode(const void *buf, size_t len, struct filters *f)
{
	struct decoder d = {.f = f};
	int rc;

	*f = (struct filters){0};
	codec_rd_init(&d.rd, buf, len);
	f->cond_nr = (uint32_t)codec_rd_varint_max(&d.rd, UINT32_MAX);
	f->aggr_nr = (uint32_t)codec_rd_varint_max(&d.rd, UINT32_MAX);
	if (len > FILTER_BYTES_MAX)
		return refuse(&d, "the filters have more than 32 KiB");
	if (f->aggr_nr > FILTER_AGGR_MAX)
		return refuse(&d, "there are more than 64 aggregations");
	rc = trees_decode(&d, f->cond_nr, KIND_BOOL, "a condition is neither true nor false");
	f->aggr_first = f->part_nr;
	if (rc == 0)
		rc = trees_decode(&d, f->aggr_nr, KIND_TOTAL,
				  "an aggregation does not begin with SUM, MIN, MAX or AVG");
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < f->aggr_first; i++)
		f->tests_values |= f->parts[i].op == FILTER_AKEY;
	return codec_rd_end(&d.rd) != 0 ? refuse(&d, "a filter is malformed") : 0;
}

void
filters_fini(struct filters *f)
{
	free(f->parts);
	free(f->constants);
	f->parts = NULL;
	f->constants = NULL;
}
