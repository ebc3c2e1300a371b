/* Keeping the append lock of an array across several calls. Results are DER codes. */
#ifndef CLIENT_LIB_APPEND_HOLD_H
#define CLIENT_LIB_APPEND_HOLD_H

#include <daos_array.h>

/* It begins as zeros. */
struct dc_append_hold {
	struct obj *obj;
	uint64_t owner;
	uint64_t end; /* the caller sets it to where its last part has ended; 0: there was none */
	bool is_overtaken; /* result: the array no longer ends there */
};

#pragma GCC visibility push(default)

/* Append a part, and keep the lock. An empty list only takes it. -DER_IO with is_overtaken. */
int dc_array_append_held(daos_handle_t oh, d_sg_list_t *sgl, struct dc_append_hold *hold,
			 daos_off_t *ret_off);
void dc_append_hold_end(struct dc_append_hold *hold);

#pragma GCC visibility pop

#endif
