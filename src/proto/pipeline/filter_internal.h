/* What the decoder of filters hands to their evaluation. */
#ifndef PROTO_PIPELINE_FILTER_INTERNAL_H
#define PROTO_PIPELINE_FILTER_INTERNAL_H

#include "proto/pipeline/filter.h"

/* What a tree yields. */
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

struct filter_part {
	enum filter_op op;
	enum filter_kind kind;
	enum filter_type type; /* of a key or constant */
	uint32_t end;          /* index of the part after its tree */
	uint32_t nr;           /* of operands, or of constants */
	uint32_t idx;          /* AKEY: of its iod, plus 1. CONST: of its first constant. */
	uint64_t off, len;
};

/* Read bytes as a value of a type. False: they are too few. */
bool filter_value_of(enum filter_type type, const uint8_t *bytes, size_t len,
		     union filter_value *ret_v);

#endif
