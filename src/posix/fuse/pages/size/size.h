/* What the files of this folder share. ../pages.h has their functions for other files. */
#ifndef POSIX_FUSE_PAGES_SIZE_H
#define POSIX_FUSE_PAGES_SIZE_H

#include "posix/fuse/node.h"

/* --- size.c --- */

/* Make has_shrunk_locked() true. */
void shrunk_note_locked(struct opened *o);
/* Make setters_await_locked() wait until the caller has applied the answer to the running request.
 */
void setter_note_locked(struct opened *o, bool is_write);

/* --- overtaking.c --- */

/* Call the first before the running request's answer with attributes is prepared, and the second
 * after the notifications for that. */
void asker_note_locked(struct opened *o);
void asker_note_fresh_locked(struct opened *o);
/* Record that the kernel may ignore the answers to earlier requests, and return when that was. */
void overtaking_note(struct opened *o);
uint64_t last_overtaking_ns(const struct opened *o);
/* Record that the file has shrunk, that an answer is about to lower the kernel's size, and that it
 * has surely fallen. */
void former_size_note_locked(struct node *n);
void former_size_note_answer_locked(struct opened *o);
void former_size_forget_locked(struct opened *o);

/* --- short_load.c --- */

/* Count the short loads that have succeeded. */
uint32_t short_load_nr_locked(const struct opened *o);
/* Record that the file has shrunk, and that the kernel has taken a size whatever has happened. */
void unproven_size_note_locked(struct node *n);
void unproven_size_forget_locked(struct opened *o);

#endif
