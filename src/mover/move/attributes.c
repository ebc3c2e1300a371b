/* Copying the user attributes of the containers and of the pool, for `daos pool move`. */
#include "mover/move/move.h"

/* Is this an attribute that sets how long dfuse caches? It is left out, because here it would
 * suspend the consistency between mounts. */
static bool
is_cache_time(const char *name)
{
	const size_t len = strlen(name);

	return strncmp(name, "dfuse-", strlen("dfuse-")) == 0 &&
	       (strcmp(name + len - strlen("-time"), "-time") == 0 ||
		strcmp(name, "dfuse-data-cache") == 0);
}

static int
attr_put(struct move *m, struct move_cont *cont, struct attr_owner dst, const char *name,
	 const json_t *value)
{
	int rc = settings_attr_write(dst, name, value);

	if (rc == -DER_INVAL || rc == -DER_NOSPACE || rc == -DER_OVERFLOW)
		return move_fail(
		    m, cont, rc,
		    "the attribute \"%s\" exceeds the limits of this system; store its "
		    "value in another way, and delete it from the source",
		    name);
	return move_step(m, cont, rc, "set an attribute");
}

int
cont_attrs_move(struct moving *g)
{
	const struct attr_owner dst = {g->dst.t.coh};
	json_auto_t *wanted = json_object(), *found = json_object();
	json_t *value;
	struct move *m = g->move;
	const char *name;
	void *next;
	int rc = move_step(m, g->cont, settings_attrs_read(source_attr_fetch, &g->src, wanted),
			   "read its attributes");

	json_object_foreach_safe(wanted, next, name, value)
	{
		if (!is_cache_time(name))
			continue;
		move_notice(m, g->cont,
			    "the attribute %s is left out, because here it would let mounts show "
			    "outdated files",
			    name);
		json_object_del(wanted, name);
	}
	if (rc == 0 && !m->opt->dry)
		rc = move_step(m, g->cont, settings_attrs_read(attr_fetch, &dst, found),
			       "read the attributes of the copy");
	json_object_foreach (found, name, value)
		if (rc == 0 && json_object_get(wanted, name) == NULL)
			rc = move_step(m, g->cont, daos_cont_del_attr(dst.h, 1, &name, NULL),
				       "delete an attribute of the copy");
	json_object_foreach (wanted, name, value)
		if (rc == 0 && !m->opt->dry && !json_equal(value, json_object_get(found, name)))
			rc = attr_put(m, g->cont, dst, name, value);
	return rc;
}

/* The move has not created the pool, so it replaces no value there. Only the last run knows the
 * values that the source ends with. */
void
pool_attrs_move(struct move *m)
{
	const struct attr_owner dst = {m->dst.t.poh, .is_pool = true};
	json_auto_t *wanted = json_object(), *found = json_object();
	json_t *value;
	const char *name;
	int rc = settings_attrs_read(source_attr_fetch, &m->src_pool, wanted);

	if (rc == 0)
		rc = settings_attrs_read(attr_fetch, &dst, found);
	if (move_step(m, NULL, rc, "read the attributes of the pools") != 0)
		json_object_clear(wanted);
	json_object_foreach (wanted, name, value) {
		const json_t *there = json_object_get(found, name);

		if (there == NULL && m->opt->final && !m->opt->dry)
			attr_put(m, NULL, dst, name, value);
		else if (there != NULL && !json_equal(there, value))
			move_fail(m, NULL, -DER_EXIST,
				  "the attribute \"%s\" has another value in the new pool; delete "
				  "it from one of the pools",
				  name);
	}
}
