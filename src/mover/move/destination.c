/*
 * Creating and opening the copy of a container, and handing it over to its users (README.md).
 *
 * Until it is handed over, its ACL lets only the mover read it, and nobody write it. A handle keeps
 * the rights with which it was opened, so a run grants itself the right to write, opens the copy
 * exclusively, and withdraws that right. Any other ACL means that somebody else may have written.
 */
#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <unistd.h>
#include <uuid/uuid.h>

#include <daos/common.h>
#include <daos_security.h>

#include "mover/move/move.h"
#include "client/common/prop_desc.h"
#include "client/lib/cont_private.h"
#include "proto/snap_schedule.h"
#include "proto/undelete.h"
#include "proto/default_redundancy.h"

#define ACL_AT_REST "A::OWNER@:rdtTaAo"
#define ACL_OPENING "A::OWNER@:rwtTaAo"

enum { CHUNK_USUAL_BYTES = 1 << 20 }; /* DAOS stores it if none was chosen */

bool
is_private(daos_handle_t coh, const char *entry)
{
	scoped_props *is = daos_prop_alloc(2), *wanted = private_props(entry, 0);
	char *user = NULL;
	bool same = false;

	if (is != NULL && wanted != NULL && daos_acl_uid_to_principal(geteuid(), &user) == 0) {
		struct daos_acl *acl = wanted->dpp_entries[0].dpe_val_ptr, *found;

		is->dpp_entries[0].dpe_type = DAOS_PROP_CO_ACL;
		is->dpp_entries[1].dpe_type = DAOS_PROP_CO_OWNER;
		same = daos_cont_query(coh, NULL, is, NULL) == 0 &&
		       (found = is->dpp_entries[0].dpe_val_ptr) != NULL &&
		       found->dal_len == acl->dal_len &&
		       memcmp(found->dal_ace, acl->dal_ace, acl->dal_len) == 0 &&
		       strcmp(is->dpp_entries[1].dpe_str, user) == 0;
	}
	free(user);
	return same;
}

daos_prop_t *
private_props(const char *entry, uint32_t more_nr)
{
	daos_prop_t *props = daos_prop_alloc(1 + more_nr);
	struct daos_acl *acl;

	if (props == NULL || daos_acl_from_strs(&entry, 1, &acl) != 0) {
		daos_prop_free(props);
		return NULL;
	}
	props->dpp_nr = 1;
	props->dpp_entries[0] =
	    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_ACL, .dpe_val_ptr = acl};
	return props;
}

static int
acl_set(daos_handle_t coh, const char *entry)
{
	scoped_props *props = private_props(entry, 0);

	return props == NULL ? -DER_NOMEM : daos_cont_set_prop(coh, props, NULL);
}

/* --- finding it --- */

static const char *
unfinished_label(const struct move_cont *cont, char label[DAOS_PROP_MAX_LABEL_BUF_LEN])
{
	snprintf(label, DAOS_PROP_MAX_LABEL_BUF_LEN, UNFINISHED_PREFIX "%s", cont->uuid);
	return label;
}

int
copies_list(struct move *m)
{
	struct daos_pool_cont_info *v;
	daos_size_t nr;
	int rc = m->ui->pool_conts_fetch(m->ui, &m->dst.t, &v, &nr);

	if (rc != 0)
		return rc;
	json_object_clear(m->copies);
	for (daos_size_t i = 0; i < nr; i++) {
		char uuid[DAOS_UUID_STR_SIZE];

		uuid_unparse_lower(v[i].pci_uuid, uuid);
		json_object_set_new(m->copies, uuid, json_string(v[i].pci_label));
		json_object_set_new(m->copies, v[i].pci_label, json_string(uuid));
	}
	free(v);
	return 0;
}

int
copy_find(struct move *m, struct move_cont *cont)
{
	char label[DAOS_PROP_MAX_LABEL_BUF_LEN];
	const char *uuid =
	    json_string_value(json_object_get(m->copies, unfinished_label(cont, label)));
	json_auto_t *record = NULL;
	int rc = uuid == NULL ? ledger_get(&m->ledger, cont->uuid, &record) : 0;

	if (json_object_get(record, "handed_over") != NULL) {
		uuid = json_string_value(json_object_get(record, "copy"));
		if (uuid != NULL && json_object_get(m->copies, uuid) != NULL)
			cont->outcome = MOVE_HANDED_OVER;
		else
			uuid = NULL;
	}
	snprintf(cont->copy, sizeof(cont->copy), "%s", uuid != NULL ? uuid : "");
	return move_step(m, cont, rc, "read its record in the ledger");
}

/* --- creating it --- */

static bool
is_given_at_creation(const struct moving *g, const struct daos_prop_entry *e)
{
	const struct daos_prop_entry *csum = daos_prop_entry_get(g->props, DAOS_PROP_CO_CSUM);

	switch (e->dpe_type) {
	case DAOS_PROP_CO_SNAPSHOT_MAX: /* the move needs snapshots of its own */
		return false;
	case DAOS_PROP_CO_CSUM: /* what the source has turned off gets the default of this system */
	case DAOS_PROP_CO_CSUM_CHUNK_SIZE:
	case DAOS_PROP_CO_CSUM_SERVER_VERIFY:
		return e->dpe_val != 0 && csum != NULL && csum->dpe_val != DAOS_PROP_CO_CSUM_OFF;
	case DAOS_PROP_CO_LAYOUT_TYPE:
		return g->cont->layout != DAOS_PROP_CO_LAYOUT_POSIX;
	case DAOS_PROP_CO_ENCRYPT:
		return e->dpe_val == DAOS_PROP_CO_ENCRYPT_AES_XTS256 &&
		       source_is_ours(g->src.remote);
	default:
		return settings_keep_number(e->dpe_type);
	}
}

enum { CLASS_PROP_NR = 4 };

/* Add what the copy needs to choose the same classes and users for its files. The original DAOS has
 * the oldest rule. */
static int
class_props_add(struct moving *g, daos_prop_t *props)
{
	static const uint32_t types[CLASS_PROP_NR] = {PROP_CO_CLASS_RULE, PROP_CO_DEFAULT_RD_FAC,
						      PROP_CO_RD_FAC_FIXED,
						      PROP_CO_USER_DIRECTORIES};
	scoped_props *own = NULL;
	int rc =
	    source_is_ours(g->src.remote) ? source_props(&g->src, types, CLASS_PROP_NR, &own) : 0;

	for (uint32_t i = 0; rc == 0 && i < CLASS_PROP_NR; i++) {
		const struct daos_prop_entry *e = daos_prop_entry_get(own, types[i]);
		const uint64_t value = e != NULL ? e->dpe_val : 0;

		if (value != 0 || types[i] == PROP_CO_CLASS_RULE)
			props->dpp_entries[props->dpp_nr++] =
			    (struct daos_prop_entry){.dpe_type = types[i], .dpe_val = value};
	}
	return rc;
}

static daos_prop_t *
creation_props(struct moving *g)
{
	daos_prop_t *props = private_props(ACL_AT_REST, g->props->dpp_nr + CLASS_PROP_NR);

	for (uint32_t i = 0; props != NULL && i < g->props->dpp_nr; i++) {
		const struct daos_prop_entry *e = &g->props->dpp_entries[i];

		if (is_given_at_creation(g, e))
			props->dpp_entries[props->dpp_nr++] = *e;
		else if (e->dpe_val != 0 &&
			 (e->dpe_type == DAOS_PROP_CO_COMPRESS ||
			  e->dpe_type == DAOS_PROP_CO_DEDUP || e->dpe_type == DAOS_PROP_CO_ENCRYPT))
			move_notice(g->move, g->cont,
				    "the property %s does not apply here, and is left out",
				    prop_desc_of(e->dpe_type)->name);
	}
	if (props != NULL && class_props_add(g, props) != 0) {
		daos_prop_free(props);
		return NULL;
	}
	return props;
}

static int
posix_create(struct moving *g, const char *label, daos_prop_t *props, uuid_t *ret_uuid)
{
	const daos_handle_t poh = g->move->dst.t.poh;
	dfs_attr_t attr;
	int rc = source_defaults(&g->src, &attr, &g->usual);

	if (rc != 0)
		return move_step(g->move, g->cont, rc, "read its superblock");
	attr.da_props = props;
	if (attr.da_chunk_size == CHUNK_USUAL_BYTES)
		attr.da_chunk_size = 0;
	rc = dfs_cont_create_with_label(poh, label, &attr, ret_uuid, NULL, NULL);
	if (rc == EINVAL && (attr.da_dir_oclass_id != 0 || attr.da_file_oclass_id != 0)) {
		attr.da_dir_oclass_id = attr.da_file_oclass_id = 0;
		rc = dfs_cont_create_with_label(poh, label, &attr, ret_uuid, NULL, NULL);
		if (rc == 0)
			move_notice(g->move, g->cont,
				    "its default object classes do not fit pool %s, so it gets the "
				    "automatic ones",
				    g->move->dst.t.pool);
	}
	return daos_errno2der(rc);
}

static int
relabel(daos_handle_t poh, const char *from, const char *to)
{
	daos_handle_t coh;
	int rc = daos_cont_open(poh, from, DAOS_COO_RW, &coh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = cont_label_set(coh, to);
	daos_cont_close(coh, NULL);
	return rc;
}

/* Creating a POSIX container takes several steps, and other parts may create it too. So it gets its
 * label only when it is whole. */
int
copy_create(struct moving *g)
{
	struct move *m = g->move;
	const daos_handle_t poh = m->dst.t.poh;
	char label[DAOS_PROP_MAX_LABEL_BUF_LEN], first[DAOS_PROP_MAX_LABEL_BUF_LEN];
	scoped_props *props = creation_props(g);
	uuid_t uuid;
	int rc;

	if (props == NULL || m->opt->dry)
		return move_step(m, g->cont, props == NULL ? -DER_NOMEM : 0, "create the copy");
	snprintf(first, sizeof(first), UNFINISHED_PREFIX "%s.%u", g->cont->uuid,
		 m->opt->part_idx + 1);
	dc_cont_discard(poh, first, false);
	rc = g->cont->layout == DAOS_PROP_CO_LAYOUT_POSIX
		 ? posix_create(g, first, props, &uuid)
		 : daos_cont_create_with_label(poh, first, props, &uuid, NULL);
	if (rc == 0 && (rc = relabel(poh, first, unfinished_label(g->cont, label))) != 0) {
		dc_cont_discard(poh, first, false);
		if (rc == -DER_EXIST)
			return 0;
	}
	if (rc == 0)
		uuid_unparse_lower(uuid, g->cont->copy);
	if (g->cont->outcome == MOVE_FAILED)
		return rc;
	if (rc == -DER_INVAL)
		return move_fail(
		    m, g->cont, rc,
		    "pool %s cannot give it its properties, such as rd_fac and rd_lvl; "
		    "use a pool on more servers",
		    m->dst.t.pool);
	return move_step(m, g->cont, rc, "create the copy");
}

/* --- opening it --- */

static int
copy_reopen(struct moving *g, unsigned flags)
{
	struct target *t = &g->dst.t;
	uint32_t waited_ms = 0;
	int rc;

	if (t->opened)
		daos_cont_close(t->coh, NULL);
	do
		rc = daos_cont_open(t->poh, g->cont->copy, flags, &t->coh, &t->cont_info, NULL);
	while (rc == -DER_BUSY && handles_await(&waited_ms));
	t->opened = rc == 0;
	return rc;
}

/* Is the copy still the mover's own? Another run may have handed it over since this one has listed
 * the pool. */
static bool
is_unfinished(const struct moving *g)
{
	char label[DAOS_PROP_MAX_LABEL_BUF_LEN];
	scoped_props *prop = NULL;

	return cont_prop_get(g->dst.t.coh, DAOS_PROP_CO_LABEL, &prop) == 0 &&
	       strcmp(prop->dpp_entries->dpe_str, unfinished_label(g->cont, label)) == 0 &&
	       (is_private(g->dst.t.coh, ACL_AT_REST) || is_private(g->dst.t.coh, ACL_OPENING));
}

int
copy_open(struct moving *g)
{
	const bool dry = g->move->opt->dry;
	char label[DAOS_PROP_MAX_LABEL_BUF_LEN];
	int rc;

	g->dst.text = unfinished_label(g->cont, g->dst.t.cont);
	g->dst.t.poh = g->move->dst.t.poh;
	rc = copy_reopen(g, dry ? DAOS_COO_RO : DAOS_COO_EX);
	if (rc == 0 && !is_unfinished(g))
		rc = -DER_NO_PERM;
	if (rc == 0 && !dry)
		rc = acl_set(g->dst.t.coh, ACL_OPENING);
	if (rc == 0 && !dry)
		rc = copy_reopen(g, DAOS_COO_EX);
	if (rc == 0 && !dry)
		rc = is_unfinished(g) ? acl_set(g->dst.t.coh, ACL_AT_REST) : -DER_NO_PERM;
	unfinished_label(g->cont, label);
	if (rc == -DER_BUSY)
		return move_fail(g->move, g->cont, rc,
				 "its copy %s is in use; unmount it, or wait for the other move",
				 label);
	if (rc == -DER_NO_PERM)
		return move_fail(g->move, g->cont, rc,
				 "its copy %s has another owner or ACL than the move gave it, so "
				 "others may have written it; destroy it or change its label, and "
				 "the next run makes a new copy",
				 label);
	return move_step(g->move, g->cont, rc, "open the copy");
}

/* --- handing it over --- */

/* One request sets the label, the owner and the ACL, so the copy is either the mover's or its
 * owner's. */
int
copy_hand_over(struct moving *g)
{
	static const uint32_t types[] = {DAOS_PROP_CO_ACL, DAOS_PROP_CO_OWNER,
					 DAOS_PROP_CO_OWNER_GROUP, DAOS_PROP_CO_SNAPSHOT_MAX,
					 DAOS_PROP_CO_SCRUBBER_DISABLED};
	static const uint32_t own_types[] = {PROP_CO_SNAP_SCHEDULE, PROP_CO_PROTECT,
					     PROP_CO_USER_DIRECTORIES};
	enum { NR = countof(types), OWN_NR = 3 };
	struct daos_prop_entry entries[1 + NR + OWN_NR] = {{
	    .dpe_type = DAOS_PROP_CO_LABEL,
	    .dpe_str = g->cont->label[0] != '\0' ? g->cont->label : (char *)DAOS_PROP_NO_CO_LABEL,
	}};
	daos_prop_t props = {.dpp_nr = 1, .dpp_entries = entries}, *own = NULL;
	int rc = source_is_ours(g->src.remote) ? source_props(&g->src, own_types, OWN_NR, &own) : 0;

	for (uint32_t i = 0; i < NR + OWN_NR; i++) {
		const struct daos_prop_entry *e = i < NR
						      ? daos_prop_entry_get(g->props, types[i])
						      : daos_prop_entry_get(own, own_types[i - NR]);

		if (e != NULL && (i < NR || e->dpe_val != 0))
			entries[props.dpp_nr++] = *e;
	}
	json_object_set_new(g->record, "handed_over", json_integer((json_int_t)g->info.opened_hlc));
	if (rc == 0)
		rc = ledger_put(&g->move->ledger, g->cont->uuid, g->record);
	if (rc == 0)
		rc = daos_cont_set_prop(g->dst.t.coh, &props, NULL);
	daos_prop_free(own);
	return move_step(g->move, g->cont, rc, "give the copy its label, owner and ACL");
}
