/*
 * The user and the job for which a request is made, if they are not those of its handle, as in a
 * mount that several users share. They affect fair sharing and rate limits, but give no rights.
 */
#ifndef PROTO_CALLER_H
#define PROTO_CALLER_H

#include <stdint.h>

enum { CALLER_NAME_LEN = 27, CALLER_JOB_LEN = 64 };

/* How long a limit may delay a request. Other users may wait for a lock of the kernel meanwhile. */
enum caller_urgency { CALLER_ORDINARY, CALLER_PRESSING, CALLER_IMMEDIATE };

struct obj_caller {
	uint32_t user; /* the upper half of cap_who(); 0: that of the handle */
	/* The user's name, for display. A long one is cut, and then has no final zero. */
	char name[CALLER_NAME_LEN];
	uint8_t urgency;               /* enum caller_urgency */
	uint32_t job;                  /* the lower half of cap_who(); 0: none */
	char job_name[CALLER_JOB_LEN]; /* like name */
};

#endif
