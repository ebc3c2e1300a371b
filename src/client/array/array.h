/* Private to client/array. */
#ifndef CLIENT_ARRAY_H
#define CLIENT_ARRAY_H

#include <daos_array.h>

#include "client/object/obj.h"

/* An open array: an object, and how its index space is divided. */
struct array {
	struct obj *obj; /* counted */
	uint64_t cell_bytes;
	_Atomic uint64_t chunk_cells; /* changed only by daos_array_update_chunk_size() */
	_Atomic uint64_t end_seen;    /* a digest of the last size query of a read; 0: none */
	_Atomic bool extends;         /* the last write across a chunk's end has added cells */
	_Atomic uint32_t window_max;  /* not 0: a window of more pieces has been too large */
};

#define ARRAY_PIN(var, client, hdl)                                                                \
	PIN(array, var, handle_pin(client_handles(client), hdl, DAOS_HTYPE_ARRAY))

/* Index behind the last cell, and what the query for the last extent has found. */
int co_fn array_last(struct op *op, struct array *array, uint64_t *ret_cells,
		     struct obj_found *ret_found);
/* The same with other flags of OBJ_QUERY_OWN than OBJ_QUERY_LAST alone. */
int co_fn array_measure(struct op *op, struct array *array, uint64_t more, uint64_t *ret_cells,
			struct obj_found *found);
/* Find out whether a cell has been written. */
int co_fn array_has_cell(struct op *op, struct array *array, uint64_t cell, bool *ret_there);
int co_fn array_cell_is_zero(struct op *op, struct array *array, uint64_t cell, bool *ret_is_zero);
/* Write zeros to one cell: the mark of an end where nothing was written. */
int co_fn array_mark_end(struct op *op, struct array *array, uint64_t cell);
/* Punch the dkeys from first to last, or with a punch add them to that. found has the used groups.
 */
struct hole_punch;
int co_fn array_chunks_punch(struct op *op, struct array *array, const struct obj_found *found,
			     uint64_t first, uint64_t last, struct hole_punch *punch);
/* Punch cells of one chunk. */
int co_fn array_cells_punch(struct op *op, struct array *array, uint64_t cell, uint64_t nr);
/* Punch cells of one chunk that were written at this epoch. -DER_NONEXIST: they have changed since.
 */
int co_fn array_take_back(struct op *op, struct array *array, uint64_t cell, uint64_t nr,
			  uint64_t epoch);
/* Keep array_take_back() from making the array shorter than size. A call needs that if it relies on
 * a cell which an unfinished write of another client may have added. rc is the result of the
 * conditional update that was to add the cell, or -DER_NONEXIST if there was none. */
int co_fn array_size_keep(struct op *op, struct array *array, uint64_t size, int rc);
/* Make every transaction fail that has read the present end. The contents stay as they are. */
int co_fn array_end_touch(struct op *op, struct array *array);
/* Return the last argument of dc_array_write_name() in this thread. */
uint64_t array_write_name(void);

/* The name of the akey that holds cells, and, under dkey 0, the array's description. */
void array_akey(daos_key_t *ret_akey);

#endif
