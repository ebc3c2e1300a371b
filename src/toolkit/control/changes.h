/*
 * The methods of the management API that change a system.
 *
 * dmg calls them as METHOD@SYSTEM if its configuration names a system, and the servers of any other
 * system refuse that. The request's member "caller" has "user", "node" and "job" for the history,
 * and a number "run" that is the same for all calls of one command.
 */
#ifndef TOOLKIT_CONTROL_CHANGES_H
#define TOOLKIT_CONTROL_CHANGES_H

#include <jansson.h>

enum change_flags {
	CHANGE_LOCAL = 1,     /* a server does it without the management service */
	CHANGE_STOPS = 2,     /* afterwards the service or the server may be gone */
	CHANGE_OF_SERVER = 4, /* the history says on which server it was done */
};

struct change_method {
	const char *name;
	const char *operation; /* in the history; NULL: it depends on the request */
	const char *details;   /* the members of the request that the history shows */
	unsigned flags;
};

/* Returns NULL if the request only reads. req may be NULL. */
const struct change_method *change_method_of(const char *name, const json_t *req);
/* Writes the command that makes this request, as in "pool drain". */
void change_operation(const struct change_method *method, const json_t *req, char *text,
		      size_t size);

#define WRONG_SYSTEM_F                                                                             \
	"%s belongs to system '%s', not to '%.64s', so nothing was changed there; correct 'name' " \
	"or 'hostlist' in dmg's configuration"

#endif
