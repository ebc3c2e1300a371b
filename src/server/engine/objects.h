/* The messages about stored objects between an engine and the management service. */
#ifndef SERVER_ENGINE_OBJECTS_H
#define SERVER_ENGINE_OBJECTS_H

#include "server/engine/engine_internal.h"

/* Register the handlers of OPC_ENG_WIDEST and OPC_ENG_OVERHEAD. */
int engine_objects_register(struct engine *e);
/* Implements obj_svc_ops.admit, and runs on a target's xstream. It is in ask.c. */
int co_fn target_ask_admit(void *target, const struct cont_shard *cont, uint32_t tolerance);

#endif
