/* What the launch of an asynchronous write may wait for. */
#ifndef CLIENT_LAUNCH_H
#define CLIENT_LAUNCH_H

struct op;

/* Is this outermost operation the only one on its context, so that a wait holds up no other? */
bool op_is_alone(const struct op *op);

#endif
