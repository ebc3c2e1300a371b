/*
 * OPC_OBJ_EXECUTED keeps a request from executing twice when a rebuild has moved its object. The
 * client asks the former members whether they have committed the request, and tells the new ones
 * (client/object/obj_moved.c). The body is a struct obj_query whose head has the request id, and
 * whose query_flags are one of the verbs. The reply has only a status.
 */
#ifndef PROTO_EXECUTED_H
#define PROTO_EXECUTED_H

enum executed_verb {
	EXECUTED_ASK = 1, /* 0: this target has committed it; -DER_NONEXIST: it has not */
	EXECUTED_NOTE,    /* record it as committed, durably */
};

#endif
