/*
 * Restoring an engine's directory from the mirrors on its drives (server/engine/storage/README.md).
 *
 * The directory counts as restored until its engine has joined. Until then nobody has confirmed
 * that the drives are current and of this system, and a format may still give them up.
 */
#ifndef SERVER_CONTROL_RESTORE_H
#define SERVER_CONTROL_RESTORE_H

#include <jansson.h>

#include "server/control/storage/storage.h"

/* Restore the empty directories of all engines, when the server starts. Sets conf_engine.restorable
 * or .unrestorable; with only_check that is all. True: load the configuration again. */
bool restore_all(struct server_conf *conf, bool only_check);

/* Return what a drive's mirror says of its engine, for a new configuration; NULL: it has none. */
json_t *restore_describe(const char *name);

/* Refuse a directory that has lost its superblock or its key ring, if the drives have them. Also
 * refuse an empty one whose drives were not read. The engine could only advise to give the data up.
 */
int restore_check_complete(const struct server_conf *conf, char why[CONF_ERR_LEN]);

/* Tell whether the directory counts as restored. text, unless NULL, gets a line for the log. */
bool restore_is_pending(const struct conf_engine *e, char text[CONF_ERR_LEN]);
/* The engine has joined. */
void restore_confirm(const struct conf_engine *e);

/* Empty such a directory for a format, or restore it again if the format is refused. Its engine
 * must not run. */
void restore_undo(const struct server_conf *conf, unsigned idx);
void restore_redo(const struct server_conf *conf, unsigned idx);

#endif
