/* Ending a turn of the event loop early. */
#ifndef RUNTIME_TURN_H
#define RUNTIME_TURN_H

/* End this turn of the event loop when the calling coroutine next waits. Its messages then leave,
 * and the loop looks for events, before the other ready coroutines run. */
void turn_end_soon(void);
/* Is an event loop running on this thread? */
bool turn_is_running(void);

#endif
