/*
 * Restoring an engine's directory from the mirrors on its drives (server/engine/storage/README.md).
 *
 * A restore is pending until the engine has joined. Until then nobody has confirmed that the drives
 * are current and of this system, and a format may still discard them.
 */
#ifndef SERVER_CONTROL_RESTORE_H
#define SERVER_CONTROL_RESTORE_H

#include <jansson.h>

#include "server/control/storage/storage.h"

/* Restore the empty directories of all engines, when the server starts. This sets
 * conf_engine.restorable or .unrestorable, and with only_check does nothing else. Returns true if
 * the caller must load the configuration again. */
bool restore_all(struct server_conf *conf, bool only_check);

/* Return what a drive's mirror says of its engine, for a new configuration; NULL: it has none. */
json_t *restore_describe(const char *name);

/* Refuse a directory that has lost its superblock or its key ring, if the drives have them. Also
 * refuse an empty one whose drives were not read. If the engine started on such a directory, it
 * could only advise giving the data up. */
int restore_check_complete(const struct server_conf *conf, char why[CONF_ERR_LEN]);

/* Tell whether a restore is pending. text, unless NULL, gets a line for the log. */
bool restore_is_pending(const struct conf_engine *e, char text[CONF_ERR_LEN]);
/* End the pending restore, because the engine has joined. */
void restore_confirm(const struct conf_engine *e);

/* restore_undo() empties a directory with a pending restore, before a format. restore_redo()
 * restores it again if the format is refused. The engine must not be running. */
void restore_undo(const struct server_conf *conf, unsigned idx);
void restore_redo(const struct server_conf *conf, unsigned idx);

#endif
