/*
 * A mount has a special session by which it tells the service that it has open files. These are
 * that session's flag and its reports. server/object/delegation/README.md explains them.
 */
#ifndef PROTO_OPENS_DEFS_H
#define PROTO_OPENS_DEFS_H

#include <stdint.h>

#include "proto/deleg_defs.h"

#define SESSION_OF_OPENS (1ull << 3)

/* Tell whether a session is that special one. Every other session has one of SESSION_KINDS or
 * SESSION_UNREPORTED. */
static inline bool
session_is_of_opens(uint64_t id)
{
	return (id & (SESSION_OF_OPENS | SESSION_KINDS | SESSION_UNREPORTED)) == SESSION_OF_OPENS;
}

/* A report is a mgmt.SessionReq with one of these as its confirmed_version, and with the ticket of
 * the last reply as its idle_ticket. */
enum opens_report {
	OPENS_SOME = 1, /* the mount has open files */
	OPENS_FIRST,    /* it has none, and waits for the reply before it opens one */
	OPENS_RENEWED,  /* it has renewed all of them since it got the ticket */
	OPENS_NONE,     /* it has none, and reports no more if the reply has no ticket */
};

#endif
