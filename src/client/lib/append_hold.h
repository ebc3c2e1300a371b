/* Keeping the append lock of an array across several calls. Results are DER codes. */
#ifndef CLIENT_LIB_APPEND_HOLD_H
#define CLIENT_LIB_APPEND_HOLD_H

#include <daos_array.h>

/* The state of a held lock. Initialize it with zeros. */
struct dc_append_hold {
	struct obj *obj;
	uint64_t owner;
	/* The caller sets this to the end of its last part, or to 0 if there was none. */
	uint64_t end;
	bool is_overtaken; /* result: the array no longer ends there */
};

#pragma GCC visibility push(default)

/* Append a part, and keep the lock. With an empty list it only takes the lock. If the array no
 * longer ends at hold->end, it fails with -DER_IO and sets is_overtaken. */
int dc_array_append_held(daos_handle_t oh, d_sg_list_t *sgl, struct dc_append_hold *hold,
			 daos_off_t *ret_off);
void dc_append_hold_end(struct dc_append_hold *hold);

#pragma GCC visibility pop

#endif
