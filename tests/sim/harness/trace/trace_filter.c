/*
 * Which lines concern an object: those that name it, and those of a change that any line names
 * together with it. Messages and log lines alike are chosen by their text
 * (proto/object/obj_text.h).
 *
 * That a change concerns the object may turn out late: the list of a large transaction is not in
 * its message. So the lines of all other changes are held back, and written when it does.
 */
#include <inttypes.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "proto/object/obj_text.h"
#include "trace.h"

struct change {
	uint64_t id[2]; /* client, sequence */
	bool concerns;
	char *held; /* lines */
	size_t held_len;
};

static void *changes; /* tsearch() */

static int
change_cmp(const void *a, const void *b)
{
	const struct change *x = a, *y = b;

	return memcmp(x->id, y->id, sizeof(x->id));
}

static void
change_destroy(void *arg)
{
	struct change *c = arg;

	free(c->held);
	free(c);
}

/* The one that the line names, or NULL. */
static struct change *
change_of(const char *line)
{
	const char *at = strstr(line, " change ");
	struct change key = {0}, *c, **found;

	if (at == NULL || sscanf(at, " change %" SCNx64 "/%" SCNu64, &key.id[0], &key.id[1]) != 2 ||
	    key.id[1] == 0)
		return NULL;
	found = tfind(&key, &changes, change_cmp);
	if (found != NULL)
		return *found;
	c = malloc(sizeof(*c));
	SC_CHECK(c != NULL);
	*c = key;
	SC_CHECK(tsearch(c, &changes, change_cmp) != NULL);
	return c;
}

static void
hold(struct change *c, const char *line)
{
	size_t len = strlen(line);

	c->held = realloc(c->held, c->held_len + len + 1);
	SC_CHECK(c->held != NULL);
	memcpy(c->held + c->held_len, line, len + 1);
	c->held_len += len;
}

void
trace_filter_put(daos_obj_id_t oid, const char *line, FILE *file)
{
	struct change *c = change_of(line);
	char name[40];
	bool named;

	snprintf(name, sizeof(name), OID_F, OID_P(oid));
	named = strstr(line, name) != NULL;
	if (c != NULL && named && !c->concerns) {
		c->concerns = true;
		if (c->held != NULL)
			fputs(c->held, file);
	}
	if (named || (c != NULL && c->concerns))
		fputs(line, file);
	else if (c != NULL)
		hold(c, line);
}

void
trace_filter_fini(void)
{
	tdestroy(changes, change_destroy);
	changes = NULL;
}
