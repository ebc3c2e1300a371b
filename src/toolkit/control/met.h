/*
 * A file in which a daemon keeps the addresses of the servers that it has met, one on each line. It
 * asks those besides the configured ones. Its name is the argument `file` plus ".servers". If
 * $STATE_DIRECTORY is set, it lies in that directory instead. If `file` is NULL, nothing is kept.
 */
#ifndef TOOLKIT_CONTROL_MET_H
#define TOOLKIT_CONTROL_MET_H

#include <jansson.h>
#include <limits.h>

enum { MET_MAX = 8 };

/* Return an array of the addresses. It is empty unless the file exists and belongs to this user or
 * to root. */
json_t *met_read(const char *file);
/* Store the addresses. An empty array removes the file. A failure is logged. */
void met_write(const char *file, const json_t *addrs);
/* Return the path of a file that lies beside that one, and has this suffix instead of ".servers".
 * False: there is no such place. */
bool met_path(const char *file, const char *suffix, char path[PATH_MAX]);

#endif
