/*
 * The decoded form of a pipeline's filters, which the decoder passes to the evaluation (filter.h).
 */
#ifndef PROTO_PIPELINE_FILTER_INTERNAL_H
#define PROTO_PIPELINE_FILTER_INTERNAL_H

#include "proto/pipeline/filter.h"

/* The kind of value that a tree of operations yields. */
enum filter_kind : uint8_t { KIND_UINT, KIND_INT, KIND_REAL, KIND_BYTES, KIND_BOOL, KIND_TOTAL };

union filter_value {
	uint64_t u;
	int64_t i;
	double real;
	struct {
		const uint8_t *bytes;
		size_t len;
	};
};

/* One node of a tree. Its operands follow it in the array. */
struct filter_part {
	enum filter_op op;
	enum filter_kind kind;
	enum filter_type type; /* of a key or constant */
	uint32_t end;          /* index of the part after its tree */
	uint32_t nr;           /* of operands, or of constants */
	uint32_t idx;          /* AKEY: of its iod, plus 1. CONST: of its first constant. */
	uint64_t off, len;
};

/* Read bytes as a value of a type. Returns false if there are too few bytes. */
bool filter_value_of(enum filter_type type, const uint8_t *bytes, size_t len,
		     union filter_value *ret_v);

#endif
