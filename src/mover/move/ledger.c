/*
 * The ledger: a container in the destination pool, whose root is a key-value object. It maps the
 * uuid of a source container to a record in JSON (README.md).
 */
#include <stdlib.h>
#include <unistd.h>
#include <uuid/uuid.h>

#include "mover/move/move.h"

#define LEDGER_ACL "A::OWNER@:rwdtTaAo"

static const char *
ledger_label(const char *src_pool, char label[DAOS_PROP_MAX_LABEL_BUF_LEN])
{
	snprintf(label, DAOS_PROP_MAX_LABEL_BUF_LEN, "move-ledger.%s.%u", src_pool, geteuid());
	return label;
}

/* Open the ledger. Returns -DER_NO_PERM if somebody else may have written it. */
static int
ledger_attach(daos_handle_t poh, const char *label, bool writes, struct ledger *l)
{
	scoped_props *prop = NULL;
	int rc =
	    daos_cont_open(poh, label, writes ? DAOS_COO_RW : DAOS_COO_RO, &l->coh, NULL, NULL);

	if (rc != 0 || !is_private(l->coh, LEDGER_ACL))
		return rc != 0 ? rc : -DER_NO_PERM;
	rc = cont_prop_get(l->coh, DAOS_PROP_CO_ROOTS, &prop);
	if (rc == 0) {
		daos_obj_id_t oid =
		    ((struct daos_prop_co_roots *)prop->dpp_entries->dpe_val_ptr)->cr_oids[0];

		oid.hi |= (uint64_t)DAOS_OT_KV_HASHED << OID_FMT_TYPE_SHIFT;
		rc = daos_kv_open(l->coh, oid, writes ? DAOS_OO_RW : DAOS_OO_RO, &l->oh, NULL);
	}
	return rc;
}

int
ledger_open(struct move *m)
{
	const daos_handle_t poh = m->dst.t.poh;
	char label[DAOS_PROP_MAX_LABEL_BUF_LEN];
	int rc = ledger_attach(poh, ledger_label(m->src_uuid, label), !m->opt->dry, &m->ledger);

	if (rc == -DER_NONEXIST && m->opt->dry)
		return 0;
	if (rc == -DER_NONEXIST) {
		scoped_props *props = private_props(LEDGER_ACL, 0);

		rc = props == NULL ? -DER_NOMEM
				   : daos_cont_create_with_label(poh, label, props, NULL, NULL);
		if (rc != 0 && rc != -DER_EXIST)
			return ui_fail_der(m->ui, rc, "failed to create a container in pool %s",
					   m->dst.t.pool);
		rc = ledger_attach(poh, label, true, &m->ledger);
	}
	if (rc == -DER_NO_PERM)
		return ui_fail(m->ui, rc,
			       "container %s records the move, so it must be yours and have only "
			       "the ACL entry " LEDGER_ACL,
			       label);
	return ui_fail_der(m->ui, rc, "failed to open container %s", label);
}

void
ledger_close(struct ledger *l)
{
	if (l->oh.cookie != 0)
		daos_kv_close(l->oh, NULL);
	if (l->coh.cookie != 0)
		daos_cont_close(l->coh, NULL);
}

int
ledger_get(const struct ledger *l, const char *uuid, json_t **ret_record)
{
	daos_size_t size = 0;
	char *text = NULL;
	int rc =
	    l->oh.cookie != 0 ? daos_kv_get(l->oh, DAOS_TX_NONE, 0, uuid, &size, NULL, NULL) : 0;

	/* The part that owns the container may enlarge the record meanwhile. */
	while (size > 0 && (rc == -DER_REC2BIG || (rc == 0 && text == NULL))) {
		free(text);
		text = malloc(size);
		rc = text == NULL ? -DER_NOMEM
				  : daos_kv_get(l->oh, DAOS_TX_NONE, 0, uuid, &size, text, NULL);
	}
	if (rc == 0) {
		*ret_record = size > 0 ? json_loadb(text, size, 0, NULL) : json_object();
		rc = *ret_record != NULL ? 0 : -DER_IO;
	}
	free(text);
	return rc;
}

int
ledger_put(const struct ledger *l, const char *uuid, const json_t *record)
{
	char *text = json_dumps(record, JSON_COMPACT);
	int rc = text == NULL ? -DER_NOMEM
			      : daos_kv_put(l->oh, DAOS_TX_NONE, 0, uuid, strlen(text), text, NULL);

	free(text);
	return rc;
}

static int
pool_search(const struct move *m, const char *name, const char *label,
	    char cont[DAOS_UUID_STR_SIZE])
{
	struct ledger l = {0};
	json_auto_t *record = NULL;
	const char *copy;
	daos_handle_t poh;
	int rc = daos_pool_connect(name, m->opt->sys_name, DAOS_PC_RO, &poh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = ledger_attach(poh, label, false, &l);
	if (rc == 0)
		rc = ledger_get(&l, cont, &record);
	copy = json_string_value(json_object_get(record, "copy"));
	if (copy != NULL)
		snprintf(cont, DAOS_UUID_STR_SIZE, "%s", copy);
	ledger_close(&l);
	daos_pool_disconnect(poh, NULL);
	return rc == 0 && copy == NULL ? -DER_NONEXIST : rc;
}

int
ledgers_translate(const struct move *m, char pool[DAOS_UUID_STR_SIZE],
		  char cont[DAOS_UUID_STR_SIZE])
{
	char label[DAOS_PROP_MAX_LABEL_BUF_LEN];
	int rc = -DER_NONEXIST;

	ledger_label(pool, label);
	for (daos_size_t i = 0; rc != 0 && i < m->pool_nr; i++) {
		uuid_unparse_lower(m->pools[i].mgpi_uuid, pool);
		rc = pool_search(m, pool, label, cont);
	}
	return rc == 0 ? 0 : -DER_NONEXIST;
}
