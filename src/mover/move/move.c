/*
 * daos pool move: the main function, which takes the source's containers through the steps of the
 * move (README.md).
 */
#include <stdlib.h>
#include <uuid/uuid.h>

#include "mover/copy.h"
#include "mover/move/move.h"

/* Is it daos://POOL or daos://POOL/CONTAINER? */
static bool
url_parse(const char *url, struct target *t)
{
	struct duns_attr_t attr = {0};
	bool is_whole;

	if (url == NULL || strncmp(url, "daos://", strlen("daos://")) != 0 ||
	    duns_resolve_path(url, &attr) != 0)
		return false;
	snprintf(t->pool, sizeof(t->pool), "%s", attr.da_pool);
	snprintf(t->cont, sizeof(t->cont), "%s", attr.da_cont);
	is_whole = attr.da_rel_path == NULL || strcmp(attr.da_rel_path, "/") == 0;
	duns_destroy_attr(&attr);
	return is_whole;
}

static int
sides_open(struct move *m)
{
	const char *src = m->opt->src, *dst = m->opt->dst;
	struct source_handle *pool = &m->src_pool;
	int rc;

	if (src == NULL || !url_parse(remote_url(src), &m->src.t))
		return ui_fail(
		    m->ui, -DER_INVAL,
		    "--src must be [USER@]HOST:daos://POOL[/CONTAINER]; the HOST \"local\" "
		    "is this node");
	if (!url_parse(dst, &m->dst.t) || m->dst.t.cont[0] != '\0')
		return ui_fail(m->ui, -DER_INVAL,
			       "--dst must be daos://POOL; the containers keep their labels");
	rc = m->ui->target_connect(m->ui, &m->dst.t, DAOS_PC_RW);
	if (rc == 0)
		rc = m->ui->pools_fetch(m->ui, &m->pools, &m->pool_nr);
	if (rc == 0)
		rc = remote_open(m->mover, src, &pool->remote);
	if (rc != 0)
		return rc;
	uuid_unparse_lower(m->dst.t.pool_info.pi_uuid, m->dst_uuid);
	rc = remote_pool_open(pool->remote, m->src.t.pool, DAOS_PC_RO, &pool->id);
	if (remote_trouble(pool->remote) != NULL)
		return ui_fail(m->ui, -DER_UNREACH, "%s: %s", src, remote_trouble(pool->remote));
	return ui_fail_der(m->ui, rc, "%s: failed to connect to the pool", src);
}

/* A struct move_cont begins with its uuid. */
static int
uuid_order(const void *a, const void *b)
{
	return strcmp(a, b);
}

const struct move_cont *
move_cont_find(const struct move *m, const char *uuid)
{
	return bsearch(uuid, m->conts, m->cont_nr, sizeof(*m->conts), uuid_order);
}

static bool
is_named(const struct move *m, const struct move_cont *c)
{
	const char *name = m->src.t.cont;

	return name[0] == '\0' || strcmp(name, c->label) == 0 || strcasecmp(name, c->uuid) == 0;
}

static int
containers_list(struct move *m)
{
	struct daos_pool_cont_info *v = NULL;
	bool found = m->src.t.cont[0] == '\0';
	uint64_t nr = 0;
	uuid_t pool;
	int rc = source_containers(&m->src_pool, pool, &v, &nr);

	if (rc == 0 && (m->conts = calloc(nr + 1, sizeof(*m->conts))) == NULL)
		rc = -DER_NOMEM;
	for (uint64_t i = 0; rc == 0 && i < nr; i++) {
		struct move_cont *c = &m->conts[m->cont_nr++];

		uuid_unparse_lower(v[i].pci_uuid, c->uuid);
		if (strcmp(v[i].pci_label, DAOS_PROP_CO_LABEL_DEFAULT) != 0)
			snprintf(c->label, sizeof(c->label), "%s", v[i].pci_label);
		found |= is_named(m, c);
		c->is_selected = is_named(m, c) &&
				 hash_bytes(v[i].pci_uuid, sizeof(uuid_t), 0) % m->opt->part_nr ==
				     m->opt->part_idx;
	}
	free(v);
	if (rc != 0)
		return ui_fail_der(m->ui, rc, "failed to list the containers of pool %s",
				   m->src.t.pool);
	qsort(m->conts, m->cont_nr, sizeof(*m->conts), uuid_order);
	uuid_unparse_lower(pool, m->src_uuid);
	if (strcmp(m->src_uuid, m->dst_uuid) == 0)
		return ui_fail(m->ui, -DER_INVAL,
			       "--src and --dst are the same pool; let --remote-program name the "
			       "agent and the libraries of the old system");
	return found ? 0
		     : ui_fail(m->ui, -DER_NONEXIST, "the old pool %s has no container \"%s\"",
			       m->src.t.pool, m->src.t.cont);
}

static int
copies_find(struct move *m)
{
	int rc = copies_list(m);

	for (struct move_cont *c = m->conts; rc == 0 && c < m->conts + m->cont_nr; c++)
		if (c->outcome == MOVE_PENDING)
			copy_find(m, c);
	return rc;
}

/* Create the copies of all containers first, also those that other parts fill, because links need
 * their uuids. */
static void
containers_prepare(struct move *m)
{
	for (struct move_cont *c = m->conts; c < m->conts + m->cont_nr && !move_is_stopped(m);
	     c++) {
		if (c->outcome != MOVE_PENDING || !is_named(m, c))
			continue;
		if (c->label[0] != '\0' && json_object_get(m->copies, c->label) != NULL)
			move_fail(
			    m, c, -DER_EXIST,
			    "pool %s has another container with this label; change one of the "
			    "labels with `daos container set-prop`",
			    m->dst.t.pool);
		else if (c->is_selected || (c->copy[0] == '\0' && !m->opt->dry))
			container_prepare(m, c);
	}
}

static void
containers_move(struct move *m, bool posix)
{
	for (struct move_cont *c = m->conts; c < m->conts + m->cont_nr && !move_is_stopped(m); c++)
		if (c->is_selected && c->outcome != MOVE_FAILED && c->outcome != MOVE_HANDED_OVER &&
		    (c->layout == DAOS_PROP_CO_LAYOUT_POSIX) == posix)
			container_move(m, c);
}

/* Report containers that were used on the old system after their handover. The run that would call
 * the move complete checks those of all parts. */
static void
late_uses_tell(struct move *m)
{
	bool is_last = m->opt->final;

	for (uint64_t i = 0; i < m->cont_nr; i++)
		is_last &= m->conts[i].outcome == MOVE_HANDED_OVER;
	for (struct move_cont *c = m->conts; c < m->conts + m->cont_nr && !move_is_stopped(m); c++)
		if (c->outcome == MOVE_HANDED_OVER && (c->is_selected || is_last))
			container_late_use_tell(m, c);
}

/* Report containers that were created during the run, or destroyed since their copy was begun. */
static void
changes_tell(struct move *m)
{
	struct daos_pool_cont_info *v = NULL;
	char source[DAOS_UUID_STR_SIZE];
	const char *label;
	json_t *uuid;
	uint64_t nr = 0;
	uuid_t pool;

	move_step(m, NULL, source_containers(&m->src_pool, pool, &v, &nr), "list its containers");
	for (uint64_t i = 0; m->opt->final && i < nr; i++) {
		uuid_unparse_lower(v[i].pci_uuid, source);
		if (move_cont_find(m, source) == NULL)
			move_fail(m, NULL, -DER_BUSY, "container %s was created during this run",
				  source);
	}
	free(v);
	json_object_foreach (m->copies, label, uuid) {
		json_auto_t *record = NULL;

		if (sscanf(label, UNFINISHED_PREFIX "%36s", source) == 1 &&
		    move_cont_find(m, source) == NULL &&
		    ledger_get(&m->ledger, source, &record) == 0 &&
		    json_equal(uuid, json_object_get(record, "copy")))
			move_notice(m, NULL,
				    "the source of %s is gone, so you can destroy that copy",
				    label);
	}
}

static int
move_run(struct move *m)
{
	struct copy trial = {0};
	int rc = copy_init(m->mover, &trial); /* it checks the patterns */

	copy_fini(&trial);
	if (rc == 0)
		rc = sides_open(m);
	if (rc == 0)
		rc = containers_list(m);
	if (rc == 0)
		rc = ledger_open(m);
	if (rc == 0)
		rc = copies_find(m);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; m->opt->excludes[i] != NULL; i++)
		move_notice(m, NULL, "the files that match \"%s\" are left out",
			    m->opt->excludes[i]);
	if (m->opt->ignore_objects)
		move_notice(m, NULL, "objects beside the files of POSIX containers are left out");
	if (source_is_ours(m->src_pool.remote))
		move_notice(m, NULL,
			    "quotas are left out; `daos container list-quotas` shows the old ones");
	ends_defer();
	containers_prepare(m);
	rc = copies_find(m); /* other parts may have been first */
	if (rc != 0)
		return rc;
	containers_move(m, false); /* a link to one that fails is then not handed over */
	containers_move(m, true);
	rc = copies_find(m);
	if (rc != 0)
		return rc;
	pool_attrs_move(m);
	changes_tell(m);
	late_uses_tell(m);
	return move_summary(m);
}

int
mover_move(struct mover *mover)
{
	struct move m = {.mover = mover,
			 .ui = mover->ui,
			 .opt = &mover->opt,
			 .copies = json_object(),
			 .errors = json_array(),
			 .notices = json_array()};
	int rc = move_run(&m);

	if (m.src_pool.id != 0)
		remote_release(m.src_pool.remote, m.src_pool.id);
	remote_close(m.src_pool.remote);
	ledger_close(&m.ledger);
	target_close(&m.dst.t);
	pools_free(m.pools, m.pool_nr);
	free(m.conts);
	json_decref(m.copies);
	json_decref(m.errors);
	json_decref(m.notices);
	return rc;
}
