/* The user for whom a mount of root makes a request. It decides shares and limits, and no rights.
 */
#ifndef PROTO_CALLER_H
#define PROTO_CALLER_H

#include <stdint.h>

enum { CALLER_NAME_LEN = 27 };

/* How long a limit may delay a request. Other users may wait for a lock of the kernel meanwhile. */
enum caller_urgency { CALLER_ORDINARY, CALLER_PRESSING, CALLER_IMMEDIATE };

struct obj_caller {
	uint32_t user;              /* the upper half of cap_who(); 0: there is no caller */
	char name[CALLER_NAME_LEN]; /* for display: its beginning, without a final zero if it is
				       full */
	uint8_t urgency;
};

#endif
