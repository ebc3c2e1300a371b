/* Is a history of one register linearizable? (Values are unique numbers; 0 = nothing there.) */
#ifndef SIM_LINEAR_H
#define SIM_LINEAR_H

#include <stdbool.h>
#include <stdint.h>

enum { LINEAR_MAX = 64 }; /* operations of one register */

enum linear_kind {
	LIN_WRITE,       /* value is there from now on */
	LIN_READ,        /* found value */
	LIN_PUNCH,       /* nothing is there from now on */
	LIN_INSERT,      /* as write, if nothing was there */
	LIN_INSERT_FAIL, /* something was there */
	LIN_UPDATE,      /* as write, if something was there */
	LIN_REMOVE,      /* as punch, if something was there */
	LIN_MISSED,      /* one of these two: nothing was there */
	LIN_REFUSED,     /* nothing happened */
};
struct linear_op {
	enum linear_kind kind;
	uint32_t value;
	uint64_t begin, end; /* of the call */
};
bool linear_check(const struct linear_op *ops, uint32_t nr);

#endif
