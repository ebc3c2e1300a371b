/*
 * A file of the servers that a daemon has met, which it asks besides the configured ones. The file
 * is FILE.servers, or has that last part in $STATE_DIRECTORY. It has one address a line. If
 * FILE is NULL, nothing is kept.
 */
#ifndef TOOLKIT_CONTROL_MET_H
#define TOOLKIT_CONTROL_MET_H

#include <jansson.h>
#include <limits.h>

enum { MET_MAX = 8 };

/* Return an array of addresses, which is empty without a file of this user or of root. */
json_t *met_read(const char *file);
/* Store the addresses. An empty array removes the file. A failure is logged. */
void met_write(const char *file, const json_t *addrs);
/* Return the path of a file that lies beside that one, and has this suffix instead of ".servers".
 * False: there is no such place. */
bool met_path(const char *file, const char *suffix, char path[PATH_MAX]);

#endif
