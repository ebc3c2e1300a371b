/* Building a pipeline, and translating its named parts into the bytes of proto/pipeline. */
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "client/pipeline/pipeline.h"

#define CONDITION   "DAOS_FILTER_CONDITION"
#define AGGREGATION "DAOS_FILTER_AGGREGATION"

static const char *const op_names[FILTER_OP_NR] = {
    [FILTER_DKEY] = "DKEY",
    [FILTER_AKEY] = "AKEY",
    [FILTER_CONST] = "CONST",
    [FILTER_ADD] = "FUNC_ADD",
    [FILTER_SUB] = "FUNC_SUB",
    [FILTER_MUL] = "FUNC_MUL",
    [FILTER_DIV] = "FUNC_DIV",
    [FILTER_BITAND] = "FUNC_BITAND",
    [FILTER_EQ] = "FUNC_EQ",
    [FILTER_NE] = "FUNC_NE",
    [FILTER_LT] = "FUNC_LT",
    [FILTER_LE] = "FUNC_LE",
    [FILTER_GE] = "FUNC_GE",
    [FILTER_GT] = "FUNC_GT",
    [FILTER_LIKE] = "FUNC_LIKE",
    [FILTER_ISNULL] = "FUNC_ISNULL",
    [FILTER_ISNOTNULL] = "FUNC_ISNOTNULL",
    [FILTER_NOT] = "FUNC_NOT",
    [FILTER_AND] = "FUNC_AND",
    [FILTER_OR] = "FUNC_OR",
    [FILTER_SUM] = "FUNC_SUM",
    [FILTER_MIN] = "FUNC_MIN",
    [FILTER_MAX] = "FUNC_MAX",
    [FILTER_AVG] = "FUNC_AVG",
};
static const char *const type_names[FILTER_TYPE_NR] = {
    "UINTEGER1", "UINTEGER2", "UINTEGER4", "UINTEGER8", "INTEGER1", "INTEGER2", "INTEGER4",
    "INTEGER8",  "REAL4",     "REAL8",     "BINARY",    "STRING",   "CSTRING",
};

/* Does `iov` hold the prefix followed by the name? Its length may include the final zero. */
static bool
is_named(const d_iov_t *iov, const char *prefix, const char *name)
{
	size_t len = iov->iov_buf != NULL ? strnlen(iov->iov_buf, iov->iov_len) : 0;
	size_t prefix_len = strlen(prefix);

	return len > 0 && len == prefix_len + strlen(name) &&
	       memcmp((const char *)iov->iov_buf + prefix_len, name, len - prefix_len) == 0 &&
	       memcmp(iov->iov_buf, prefix, prefix_len) == 0;
}

/* Return the index of the name that `iov` holds, or nr if it is none of them. */
static int
name_find(const d_iov_t *iov, const char *prefix, const char *const *names, int nr)
{
	int i = 0;

	while (i < nr && !is_named(iov, prefix, names[i]))
		i++;
	return i;
}

/* --- translating --- */

struct compiler {
	struct compiled *c;
	const daos_iod_t *iods;
	uint32_t iod_nr;
};

static int
refuse(const struct compiler *k, int rc, const char *why)
{
	k->c->filters.why = why;
	return rc;
}

static bool
constant_valid(enum filter_type type, const d_iov_t *c)
{
	uint64_t len;

	if (c->iov_buf == NULL)
		return c->iov_len == 0 && type == FILTER_BINARY;
	if (type == FILTER_CSTRING)
		return memchr(c->iov_buf, 0, c->iov_len) != NULL;
	if (type != FILTER_STRING)
		return true;
	if (c->iov_len < sizeof(len))
		return false;
	memcpy(&len, c->iov_buf, sizeof(len));
	return len <= c->iov_len - sizeof(len);
}

static int
constants_encode(const struct compiler *k, const daos_filter_part_t *part, enum filter_type type)
{
	struct codec_wr *w = &k->c->bytes;

	codec_wr_varint(w, part->num_constants);
	for (size_t i = 0; i < part->num_constants && codec_wr_err(w) == 0; i++) {
		if (part->constant == NULL || !constant_valid(type, &part->constant[i]))
			return refuse(k, -DER_INVAL, "a constant is missing or has no end");
		codec_wr_blob(w, part->constant[i].iov_buf, part->constant[i].iov_len);
	}
	return 0;
}

static uint32_t
iod_number(const struct compiler *k, const daos_key_t *akey)
{
	for (uint32_t i = 0; akey->iov_buf != NULL && i < k->iod_nr; i++)
		if (k->iods[i].iod_name.iov_len == akey->iov_len &&
		    memcmp(k->iods[i].iod_name.iov_buf, akey->iov_buf, akey->iov_len) == 0)
			return i + 1;
	return 0;
}

static int
part_encode(const struct compiler *k, const daos_filter_part_t *part, bool aggregates)
{
	int op = is_named(&part->part_type, "DAOS_FILTER_", "FUNC_IN")
		     ? FILTER_EQ
		     : name_find(&part->part_type, "DAOS_FILTER_", op_names, FILTER_OP_NR);
	int type = name_find(&part->data_type, "DAOS_FILTER_TYPE_", type_names, FILTER_TYPE_NR);
	struct codec_wr *w = &k->c->bytes;

	if (op == FILTER_OP_NR || (op >= FILTER_EQ && (op >= FILTER_SUM) != aggregates))
		return refuse(k, -DER_NOSYS, "a filter of this type has no such part");
	if (filter_operand_nr(op) >= 0 && part->num_operands != (uint32_t)filter_operand_nr(op))
		return refuse(k, -DER_INVAL, "a part has the wrong number of operands");
	if (type == FILTER_TYPE_NR && part->data_type.iov_len != 0)
		return refuse(k, -DER_NOSYS, "a data type is unknown");
	codec_wr_u8(w, (uint8_t)op);
	if (filter_operand_nr(op) < 0)
		codec_wr_varint(w, part->num_operands);
	if (op > FILTER_CONST)
		return 0;
	if (type == FILTER_TYPE_NR)
		return refuse(k, -DER_INVAL, "a key or constant has no data type");
	codec_wr_u8(w, (uint8_t)type);
	if (op == FILTER_CONST)
		return constants_encode(k, part, type);
	codec_wr_varint(w, part->data_offset);
	codec_wr_varint(w, part->data_len);
	if (op == FILTER_AKEY)
		codec_wr_varint(w, iod_number(k, &part->akey));
	return 0;
}

static int
filter_encode(const struct compiler *k, const daos_filter_t *filter, bool aggregates)
{
	uint64_t due = filter->num_parts > 0; /* parts that the tree still needs */
	uint32_t i;

	for (i = 0; i < filter->num_parts && due > 0; i++) {
		const daos_filter_part_t *part = filter->parts[i];
		int rc = part != NULL ? part_encode(k, part, aggregates) : -DER_INVAL;

		if (rc != 0)
			return rc;
		due = due - 1 + part->num_operands;
	}
	if (due > 0 || i < filter->num_parts)
		return refuse(k, -DER_INVAL, "the parts of a filter do not form one tree");
	return 0;
}

/* Check the filters, and count their trees. A filter without parts has no tree. */
static int
trees_count(daos_filter_t *const *filters, uint32_t nr, const char *type, uint32_t *ret_nr)
{
	*ret_nr = 0;
	for (uint32_t i = 0; i < nr; i++) {
		if (filters == NULL || filters[i] == NULL ||
		    !is_named(&filters[i]->filter_type, "", type) ||
		    (filters[i]->num_parts > 0 && filters[i]->parts == NULL))
			return -DER_INVAL;
		*ret_nr += filters[i]->num_parts > 0;
	}
	return 0;
}

int
pipeline_compile(const daos_pipeline_t *p, const daos_iod_t *iods, uint32_t iod_nr,
		 struct compiled *c)
{
	const struct compiler k = {.c = c, .iods = iods, .iod_nr = iod_nr};
	uint32_t cond_nr, aggr_nr;
	int rc = 0;

	c->filters = (struct filters){.why = "a filter is missing or has the wrong type"};
	codec_wr_init(&c->bytes, FILTER_BYTES_MAX);
	if (p == NULL || trees_count(p->filters, p->num_filters, CONDITION, &cond_nr) != 0 ||
	    trees_count(p->aggr_filters, p->num_aggr_filters, AGGREGATION, &aggr_nr) != 0)
		return -DER_INVAL;
	if (aggr_nr != p->num_aggr_filters)
		return refuse(&k, -DER_INVAL, "an aggregation has no parts");
	codec_wr_varint(&c->bytes, cond_nr);
	codec_wr_varint(&c->bytes, aggr_nr);
	for (uint32_t i = 0; rc == 0 && i < p->num_filters; i++)
		rc = filter_encode(&k, p->filters[i], false);
	for (uint32_t i = 0; rc == 0 && i < aggr_nr; i++)
		rc = filter_encode(&k, p->aggr_filters[i], true);
	if (rc == 0)
		rc = codec_wr_err(&c->bytes);
	if (rc == -DER_OVERFLOW)
		return refuse(&k, -DER_INVAL, "the filters have more than 32 KiB");
	return rc != 0 ? rc : filters_decode(c->bytes.base, c->bytes.len, &c->filters);
}

void
compiled_fini(struct compiled *c)
{
	filters_fini(&c->filters);
	codec_wr_fini(&c->bytes);
}

/* --- public calls --- */

void
daos_pipeline_init(daos_pipeline_t *pipeline)
{
	if (pipeline != NULL)
		*pipeline = (daos_pipeline_t){.version = 1};
}

void
daos_filter_init(daos_filter_t *filter)
{
	if (filter != NULL)
		*filter = (daos_filter_t){0};
}

static int
filters_append(daos_filter_t ***filters, uint32_t *nr, daos_filter_t *filter)
{
	daos_filter_t **more = mem_realloc(*filters, *nr + 1, sizeof(daos_filter_t *));

	if (more == NULL)
		return -DER_NOMEM;
	more[(*nr)++] = filter;
	*filters = more;
	return 0;
}

int
daos_pipeline_add(daos_pipeline_t *p, daos_filter_t *filter)
{
	if (p == NULL || filter == NULL)
		return -DER_INVAL;
	if (is_named(&filter->filter_type, "", CONDITION))
		return filters_append(&p->filters, &p->num_filters, filter);
	if (is_named(&filter->filter_type, "", AGGREGATION))
		return filters_append(&p->aggr_filters, &p->num_aggr_filters, filter);
	return -DER_INVAL;
}

int
daos_filter_add(daos_filter_t *filter, daos_filter_part_t *part)
{
	daos_filter_part_t **more;

	if (filter == NULL || part == NULL)
		return -DER_INVAL;
	more = mem_realloc(filter->parts, filter->num_parts + 1, sizeof(daos_filter_part_t *));
	if (more == NULL)
		return -DER_NOMEM;
	more[filter->num_parts++] = part;
	filter->parts = more;
	return 0;
}

int
daos_pipeline_check(daos_pipeline_t *pipeline)
{
	struct compiled c;
	int rc = pipeline_compile(pipeline, NULL, 0, &c);

	compiled_fini(&c);
	return rc;
}

static void
filters_free(daos_filter_t **filters, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		if (filters[i] != NULL && filters[i]->num_parts > 0) {
			free(filters[i]->parts);
			filters[i]->parts = NULL;
		}
	}
	free(filters);
}

int
daos_pipeline_free(daos_pipeline_t *p)
{
	if (p == NULL || (p->num_filters > 0 && p->filters == NULL) ||
	    (p->num_aggr_filters > 0 && p->aggr_filters == NULL))
		return -DER_INVAL;
	filters_free(p->filters, p->num_filters);
	filters_free(p->aggr_filters, p->num_aggr_filters);
	daos_pipeline_init(p);
	return 0;
}
