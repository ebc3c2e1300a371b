/* Keeping the caches within the memory of dfuse's control group (pressure.c). */
#ifndef POSIX_FUSE_PRESSURE_H
#define POSIX_FUSE_PRESSURE_H

struct dfuse;

/* Size the caches. Call before the threads start. */
void pressure_init(void);
/* Have the caches fitted to the memory that is left, in another thread. */
void pressure_check(struct dfuse *d);
/* Call for each new node. */
void pressure_note_node(struct dfuse *d);

#endif
