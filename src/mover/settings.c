/* What a copy of a container takes over besides the data: properties, ACL and attributes. */
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include <daos_security.h>

#include "mover/side.h"
#include "client/common/prop_desc.h"
#include "proto/default_redundancy.h"
#include "proto/mgmt_defs.h"
#include "proto/undelete.h"

/* The numeric properties that a copy gets. The label, the owner and what depends on the pool or the
 * objects are not copied. */
static const uint32_t numbers[] = {
    DAOS_PROP_CO_CSUM,
    DAOS_PROP_CO_CSUM_CHUNK_SIZE,
    DAOS_PROP_CO_CSUM_SERVER_VERIFY,
    DAOS_PROP_CO_REDUN_FAC,
    DAOS_PROP_CO_REDUN_LVL,
    DAOS_PROP_CO_EC_CELL_SZ,
    DAOS_PROP_CO_EC_PDA,
    DAOS_PROP_CO_RP_PDA,
    DAOS_PROP_CO_SNAPSHOT_MAX,
    DAOS_PROP_CO_SCRUBBER_DISABLED,
};
enum {
	NUMBER_NR = countof(numbers),
	GROUP_IDX = NUMBER_NR,
	ACL_IDX,
	OWN_IDX,
	OWN_NR = 4,
	PROP_NR = OWN_IDX + OWN_NR
};

/* These are not among the "properties", because earlier releases refuse unknown ones there. */
static const struct {
	uint32_t type;
	const char *name;
} own[OWN_NR] = {{PROP_CO_DEFAULT_RD_FAC, "default_rd_fac"},
		 {PROP_CO_CLASS_RULE, "class_rule"},
		 {PROP_CO_RD_FAC_FIXED, "rd_fac_fixed"},
		 {PROP_CO_USER_DIRECTORIES, "user_directories"}};

bool
settings_keep_number(uint32_t type)
{
	for (size_t i = 0; i < NUMBER_NR; i++)
		if (numbers[i] == type)
			return true;
	return false;
}

json_t *
settings_numbers_only(const json_t *settings)
{
	json_t *some = json_pack("{s:O}", "properties", json_object_get(settings, "properties"));

	for (size_t i = 0; i < OWN_NR; i++)
		if (json_object_get(settings, own[i].name) != NULL)
			json_object_set(some, own[i].name, json_object_get(settings, own[i].name));
	return some;
}

int
cont_prop_get(daos_handle_t coh, uint32_t type, daos_prop_t **ret)
{
	*ret = daos_prop_alloc(1);
	if (*ret == NULL)
		return -DER_NOMEM;
	(*ret)->dpp_entries->dpe_type = type;
	return daos_cont_query(coh, NULL, *ret, NULL);
}

int
cont_label_set(daos_handle_t coh, const char *label)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = (char *)label};

	return daos_cont_set_prop(coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry}, NULL);
}

/* --- from a container --- */

/* Add the ACL to the settings. An administrator's entries are left out, or they would outlast their
 * removal from the source. */
static int
acl_get(struct daos_acl *acl, json_t *settings)
{
	struct daos_ace *ace = NULL;
	json_t *entries;
	char **texts;
	size_t nr;
	int rc = daos_acl_to_strs(acl, &texts, &nr);

	if (rc != 0)
		return rc;
	entries = json_array();
	for (size_t i = 0; i < nr; i++) {
		ace = daos_acl_get_next_ace(acl, ace);
		if (ace->dae_reserv != ACE_BY_ADMIN)
			json_array_append_new(entries, json_string(texts[i]));
		free(texts[i]);
	}
	free(texts);
	return json_object_set_new(settings, "acl", entries) == 0 ? 0 : -DER_NOMEM;
}

static int
props_get(daos_handle_t coh, json_t *settings)
{
	scoped_props *prop = daos_prop_alloc(PROP_NR);
	struct daos_prop_entry *e;
	int rc;

	if (prop == NULL)
		return -DER_NOMEM;
	e = prop->dpp_entries;
	for (size_t i = 0; i < NUMBER_NR; i++)
		e[i].dpe_type = numbers[i];
	e[GROUP_IDX].dpe_type = DAOS_PROP_CO_OWNER_GROUP;
	e[ACL_IDX].dpe_type = DAOS_PROP_CO_ACL;
	for (size_t i = 0; i < OWN_NR; i++)
		e[OWN_IDX + i].dpe_type = own[i].type;
	rc = daos_cont_query(coh, NULL, prop, NULL);
	for (size_t i = 0; rc == 0 && i < OWN_NR; i++)
		if (e[OWN_IDX + i].dpe_val != 0)
			json_object_set_new(settings, own[i].name,
					    json_integer((json_int_t)e[OWN_IDX + i].dpe_val));
	for (size_t i = 0; rc == 0 && i < NUMBER_NR; i++)
		json_object_set_new(json_object_get(settings, "properties"),
				    prop_desc_of(numbers[i])->name,
				    json_integer((json_int_t)e[i].dpe_val));
	if (rc == 0)
		json_object_set_new(settings, "group", json_string(e[GROUP_IDX].dpe_str));
	if (rc == 0 && e[ACL_IDX].dpe_val_ptr != NULL) /* else the caller may not read it */
		rc = acl_get(e[ACL_IDX].dpe_val_ptr, settings);
	return rc;
}

static json_t *
value_json(const char *value, size_t size)
{
	json_t *text = json_stringn(value, size), *bytes;

	if (text != NULL)
		return text;
	bytes = json_array();
	for (size_t i = 0; i < size; i++)
		json_array_append_new(bytes, json_integer((uint8_t)value[i]));
	return bytes;
}

int
settings_attrs_read(typeof(attr_fetch) *fetch, const void *owner, json_t *attrs)
{
	d_iov_t list;
	int rc = fetch(owner, NULL, &list);
	char *names = list.iov_buf;

	for (size_t at = 0; rc == 0 && at < list.iov_len; at += strlen(names + at) + 1) {
		d_iov_t value;

		rc = fetch(owner, names + at, &value);
		if (rc == 0 &&
		    json_object_set_new_nocheck(attrs, names + at,
						value_json(value.iov_buf, value.iov_len)) != 0)
			rc = -DER_NOMEM;
		else if (rc == -DER_NONEXIST) /* it has just gone */
			rc = 0;
		free(value.iov_buf);
	}
	free(names);
	return rc;
}

int
settings_get(daos_handle_t coh, bool with_attrs, json_t **ret_settings)
{
	json_t *settings = json_pack("{s:{},s:{}}", "properties", "attributes");
	int rc = settings == NULL ? -DER_NOMEM : props_get(coh, settings);

	if (rc == 0 && with_attrs)
		rc = settings_attrs_read(attr_fetch, &(struct attr_owner){coh},
					 json_object_get(settings, "attributes"));
	if (rc == 0)
		*ret_settings = settings;
	else
		json_decref(settings);
	return rc;
}

/* --- to a container; the settings may come from a file that somebody has edited --- */

static int
acl_parse(const json_t *entries, struct daos_prop_entry *e)
{
	size_t nr = json_array_size(entries);
	const char **texts = calloc(nr + 1, sizeof(*texts));
	struct daos_acl *acl = NULL;
	int rc = texts == NULL ? -DER_NOMEM : json_is_array(entries) ? 0 : -DER_INVAL;

	for (size_t i = 0; rc == 0 && i < nr; i++)
		if ((texts[i] = json_string_value(json_array_get(entries, i))) == NULL)
			rc = -DER_INVAL;
	if (rc == 0 && nr > 0)
		rc = daos_acl_from_strs(texts, nr, &acl);
	else if (rc == 0 && (acl = daos_acl_create(NULL, 0)) == NULL)
		rc = -DER_NOMEM;
	free(texts);
	*e = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_ACL, .dpe_val_ptr = acl};
	return rc;
}

static int
numbers_parse(const json_t *values, daos_prop_t *prop)
{
	for (size_t i = 0; i < NUMBER_NR; i++) {
		const json_t *value = json_object_get(values, prop_desc_of(numbers[i])->name);

		if (value == NULL)
			continue;
		if (!json_is_integer(value))
			return -DER_INVAL;
		prop->dpp_entries[prop->dpp_nr++] = (struct daos_prop_entry){
		    .dpe_type = numbers[i], .dpe_val = (uint64_t)json_integer_value(value)};
	}
	return json_is_object(values) && prop->dpp_nr == json_object_size(values) ? 0 : -DER_INVAL;
}

int
settings_props(const json_t *settings, daos_prop_t **ret)
{
	const json_t *group = json_object_get(settings, "group");
	const json_t *acl = json_object_get(settings, "acl");
	daos_prop_t *prop = daos_prop_alloc(PROP_NR);
	int rc;

	if (prop == NULL)
		return -DER_NOMEM;
	prop->dpp_nr = 0;
	rc = numbers_parse(json_object_get(settings, "properties"), prop);
	for (size_t i = 0; rc == 0 && i < OWN_NR; i++) {
		const json_int_t value = json_integer_value(json_object_get(settings, own[i].name));

		/* Without a rule, the new container would get the newest. */
		if (value != 0 || own[i].type == PROP_CO_CLASS_RULE)
			prop->dpp_entries[prop->dpp_nr++] = (struct daos_prop_entry){
			    .dpe_type = own[i].type, .dpe_val = (uint64_t)value};
	}
	if (rc == 0 && group != NULL && !json_is_string(group))
		rc = -DER_INVAL;
	if (rc == 0 && group != NULL)
		prop->dpp_entries[prop->dpp_nr++] =
		    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_OWNER_GROUP,
					     .dpe_str = strdup(json_string_value(group))};
	if (rc == 0 && acl != NULL)
		rc = acl_parse(acl, &prop->dpp_entries[prop->dpp_nr++]);
	if (rc != 0 || prop->dpp_nr == 0) {
		daos_prop_free(prop);
		prop = NULL;
	}
	*ret = prop;
	return rc;
}

int
settings_attr_write(struct attr_owner owner, const char *name, const json_t *value)
{
	size_t size = json_is_string(value) ? json_string_length(value) : json_array_size(value);
	const void *bytes = json_string_value(value);
	uint8_t *decoded = NULL;
	int rc;

	if (json_is_array(value)) {
		bytes = decoded = malloc(size + 1);
		if (decoded == NULL)
			return -DER_NOMEM;
		for (size_t i = 0; i < size; i++)
			decoded[i] = (uint8_t)json_integer_value(json_array_get(value, i));
	}
	rc = bytes == NULL ? -DER_INVAL
			   : (owner.is_pool ? daos_pool_set_attr : daos_cont_set_attr)(
				 owner.h, 1, &name, &bytes, &size, NULL);
	free(decoded);
	return rc;
}

int
settings_set_attrs(const json_t *settings, daos_handle_t coh)
{
	json_t *attrs = json_object_get(settings, "attributes");
	int rc = 0;

	for (void *at = json_object_iter(attrs); rc == 0 && at != NULL;
	     at = json_object_iter_next(attrs, at))
		rc = settings_attr_write((struct attr_owner){coh}, json_object_iter_key(at),
					 json_object_iter_value(at));
	return rc;
}
