/*
 * OPC_OBJ_PIPELINE: a listing of dkeys with their values, through filters (filter.h). The
 *  engine examines a bounded number of dkeys, so a reply can be empty before the
 * end. Its anchor is that of OPC_OBJ_LIST.
 *
 * Results besides those of obj_proto.h: -DER_INVAL for filters that do not pass the check,
 * -DER_DIV_BY_ZERO, -DER_REC2BIG for a value that is larger than its iod says, and -DER_NOSYS if
 * the client has to evaluate the next dkeys itself.
 */
#ifndef PROTO_PIPELINE_PROTO_H
#define PROTO_PIPELINE_PROTO_H

#include "proto/object/obj_proto.h"
#include "proto/pipeline/filter.h"

enum {
	PIPELINE_IOD_MAX = 64,
	PIPELINE_RECX_MAX = 256,         /* of all iods */
	PIPELINE_ROW_MAX = 20 * 1024,    /* bytes that the iods may ask for in one dkey */
	PIPELINE_ROWS_BYTES = 46 * 1024, /* of one reply */
	PIPELINE_FIELD_HEAD = 6,         /* what a value takes in a row besides its data, at most */
	PIPELINE_KEY_HEAD = 3,           /* the same for the dkey */
};

struct pipeline_req {
	struct obj_head head;
	uint8_t anchor[OBJ_ANCHOR_BYTES];
	bool want_set;   /* ask the home group for the set of used groups */
	uint32_t max_nr; /* rows wanted. Aggregations go on beyond them. */
	/* A dkey that contains these bytes may be an alias for a long key, which only clients can
	 * resolve. */
	d_iov_t alias_mark;
	d_iov_t filters;
	uint32_t iod_nr;
	daos_iod_t *iods;
};
/* Memory for the iods of a decoded request. */
struct pipeline_iods {
	daos_iod_t iods[PIPELINE_IOD_MAX];
	daos_recx_t recxs[PIPELINE_RECX_MAX];
};

struct pipeline_rep {
	uint8_t anchor[OBJ_ANCHOR_BYTES];
	bool eof;
	struct obj_groups set; /* prefix 0: not asked for, or none is stored */
	uint64_t scanned_nr;   /* dkeys that were examined */
	uint32_t aggr_nr;
	struct filter_totals totals;
	uint32_t row_nr;
	d_iov_t rows;
};

/* Return the bytes of all the iods; UINT64_MAX if a request cannot have them. */
uint64_t pipeline_row_bytes(const daos_iod_t *iods, uint32_t iod_nr);

/* Encode and decode the messages. Decoders return -DER_PROTO for anything malformed. They do not
 * look into filters and rows. */
void pipeline_req_encode(struct codec_wr *w, const struct pipeline_req *m);
int pipeline_req_decode(const uint8_t *buf, size_t len, struct pipeline_iods *mem,
			struct pipeline_req *ret_m);
void pipeline_rep_encode(struct codec_wr *w, const struct pipeline_rep *m);
int pipeline_rep_decode(const uint8_t *buf, size_t len, struct pipeline_rep *ret_m);

/* Encode and decode a row: a blob with the dkey, and for each iod a varint with the record size and
 * a blob. */
void pipeline_row_encode(struct codec_wr *w, const struct filter_row *row);
void pipeline_row_decode(struct codec_rd *rd, uint32_t iod_nr, daos_key_t *ret_dkey,
			 struct filter_field *ret_fields);

#endif
