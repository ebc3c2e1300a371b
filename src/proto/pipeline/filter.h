/*
 * The filters of a pipeline as they are sent and evaluated. Engines and clients use the same code.
 *
 *	filters		varint conditions | varint aggregations | one tree for each
 *	tree		u8 enum filter_op | what the operation needs | the trees of its operands
 *	AND, OR		varint operands
 *	DKEY		u8 enum filter_type | varint offset | varint length
 *	AKEY		the same | varint index of its iod plus 1, or 0 if no iod fetches it
 *	CONST		u8 enum filter_type | varint constants | a blob for each
 *
 * Numbers in keys, values and constants have the byte order of the machine, as in DAOS.
 */
#ifndef PROTO_PIPELINE_FILTER_H
#define PROTO_PIPELINE_FILTER_H

#include <stddef.h>
#include <stdint.h>

#include <daos_obj.h>

enum {
	FILTER_BYTES_MAX = 32 * 1024,
	FILTER_PARTS_MAX = 1024, /* of all trees together */
	FILTER_DEPTH_MAX = 32,
	FILTER_PATTERN_MAX = 1024, /* bytes of all LIKE patterns together */
	FILTER_AGGR_MAX = 64,
};

/* These numbers are sent. */
enum filter_op : uint8_t {
	FILTER_DKEY,
	FILTER_AKEY,
	FILTER_CONST,
	FILTER_ADD,
	FILTER_SUB,
	FILTER_MUL,
	FILTER_DIV,
	FILTER_BITAND,
	FILTER_EQ,
	FILTER_NE,
	FILTER_LT,
	FILTER_LE,
	FILTER_GE,
	FILTER_GT,
	FILTER_LIKE,
	FILTER_ISNULL,
	FILTER_ISNOTNULL,
	FILTER_NOT,
	FILTER_AND,
	FILTER_OR,
	FILTER_SUM,
	FILTER_MIN,
	FILTER_MAX,
	FILTER_AVG,
	FILTER_OP_NR,
};
enum filter_type : uint8_t {
	FILTER_U1,
	FILTER_U2,
	FILTER_U4,
	FILTER_U8,
	FILTER_I1,
	FILTER_I2,
	FILTER_I4,
	FILTER_I8,
	FILTER_R4,
	FILTER_R8,
	FILTER_BINARY,
	FILTER_STRING,  /* its length in 8 bytes, and then its bytes */
	FILTER_CSTRING, /* it ends before its first zero */
	FILTER_TYPE_NR,
};

/* Return how many operands an operation has; -1 for two or more. */
int filter_operand_nr(enum filter_op op);

/* Checked filters. They point into the bytes from which they were decoded. */
struct filters {
	struct filter_part *parts; /* all trees, in prefix order */
	union filter_value *constants;
	uint32_t part_nr, constant_nr;
	uint32_t cond_nr, aggr_nr;
	uint32_t aggr_first; /* index of the part with which the aggregations begin */
	bool tests_values;   /* a condition names an akey */
	const char *why;     /* after -DER_INVAL: the reason, as a sentence for the log */
};

/* Decode and check a pipeline's filters. -DER_INVAL: malformed, ill-typed, or beyond a limit. Call
 * filters_fini() in every case. */
int filters_decode(const void *buf, size_t len, struct filters *ret_f);
void filters_fini(struct filters *f);

/* What one iod has fetched: its extents one after the other, with zeros for holes. */
struct filter_field {
	const uint8_t *data;
	uint64_t len; /* 0: the akey has no value */
	uint64_t rec_size;
};
/* A dkey with its values. */
struct filter_row {
	daos_key_t dkey;
	uint32_t iod_nr;
	const daos_iod_t *iods;
	const struct filter_field *fields;
	uint64_t steps; /* evaluation adds the work that it has done */
};

/* Test a row. Returns 1 if it meets all conditions, 0 if not, or -DER_DIV_BY_ZERO. */
int filters_test(const struct filters *f, struct filter_row *row);

/* The state of the aggregations. That of FILTER_AVG is a sum until filter_totals_end(). */
struct filter_totals {
	uint64_t row_nr;
	double v[FILTER_AGGR_MAX];
};
void filter_totals_init(const struct filters *f, struct filter_totals *t);
/* Add a row that has met the conditions. -DER_DIV_BY_ZERO. */
int filter_totals_add(const struct filters *f, struct filter_totals *t, struct filter_row *row);
void filter_totals_merge(const struct filters *f, struct filter_totals *t,
			 const struct filter_totals *more);
void filter_totals_end(const struct filters *f, struct filter_totals *t);

#endif
