/*
 * Formats the fields of an entry of the history (record.h): names, details, properties and ACLs. It
 * also writes an entry to the process's log as one line.
 */
#define LOG_FACILITY HISTORY_FACILITY

#include "server/mgmt/history/record.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/hash.h"
#include "base/log.h"
#include "client/common/prop_desc.h"
#include "server/mgmt/state/prop.h"

enum { LOG_NAME_LEN = 132, LOG_LINE_LEN = 2048 };

void
record_init(struct change_record *r)
{
	*r = (struct change_record){.msg = HISTORY__ENTRY__INIT};
	r->msg.user = r->user;
	r->msg.certificate = r->certificate;
	r->msg.node = r->node;
	r->msg.address = r->address;
	r->msg.job = r->job;
	r->msg.operation = r->operation;
	r->msg.pool = r->pool;
	r->msg.container = r->container;
	r->msg.details = r->details;
}

void
record_name(char name[RECORD_NAME_LEN], const char *text)
{
	snprintf(name, RECORD_NAME_LEN, "%s", text != NULL ? text : "");
}

void
record_detail(struct change_record *r, const char *fmt, ...)
{
	size_t len = strlen(r->details);
	va_list ap;

	if (len > 0 && len + 1 < sizeof(r->details))
		r->details[len++] = ' ';
	va_start(ap, fmt);
	len += vsnprintf(r->details + len, sizeof(r->details) - len, fmt, ap);
	va_end(ap);
	if (len >= sizeof(r->details))
		memcpy(r->details + sizeof(r->details) - sizeof("..."), "...", sizeof("..."));
}

/* Engines do not link libdaos_common, which has daos_ace_to_str(). */
static void
ace_add(struct change_record *r, const struct daos_ace *ace, const char *name, bool removed)
{
	static const char *const special[NUM_DAOS_ACL_TYPES] = {[DAOS_ACL_OWNER] = "OWNER@",
								[DAOS_ACL_OWNER_GROUP] = "GROUP@",
								[DAOS_ACL_EVERYONE] = "EVERYONE@"};
	static const char letters[] = "rwcdtTaAo"; /* in the order of DAOS_ACL_PERM_* */
	char perms[sizeof(letters)] = "";

	for (size_t bit = 0, nr = 0; letters[bit] != '\0'; bit++)
		if ((ace->dae_allow_perms >> bit & 1) != 0)
			perms[nr++] = letters[bit];
	name = special[ace->dae_principal_type] ?: name;
	if (removed)
		record_detail(r, "%s%s", ace->dae_principal_type == DAOS_ACL_GROUP ? "g:" : "",
			      name);
	else
		record_detail(r, "A:%s:%s:%s",
			      (ace->dae_access_flags & DAOS_ACL_FLAG_GROUP) != 0 ? "G" : "", name,
			      perms);
}

static void
acl_add(struct change_record *r, const Mgmt__Prop *prop)
{
	struct daos_ace ace;
	const char *name;

	for (size_t off = sizeof(struct daos_acl), size;
	     off < prop->blob.len &&
	     access_ace_at(prop->blob.data, prop->blob.len, off, &ace, &name, &size);
	     off += size)
		ace_add(r, &ace, name, prop->how == ACL_REMOVE);
}

void
record_prop(struct change_record *r, const Mgmt__Prop *prop)
{
	const struct prop_desc *desc = prop_desc_of(prop->type);
	char value[RECORD_NAME_LEN] = "";

	if (desc == NULL) {
		record_detail(r, "property-%u", prop->type);
	} else if (desc->kind == PROP_ACL) {
		acl_add(r, prop);
	} else if (desc->kind == PROP_STR) {
		record_detail(r, "%s:%s", desc->name, prop->str);
	} else if (desc->kind == PROP_NUM) {
		(void)prop_num_print(desc, prop->num, value, sizeof(value));
		record_detail(r, "%s:%s", desc->name, value);
	} else {
		record_detail(r, "%s", desc->name);
	}
}

uint64_t
record_hash(const struct change_record *r, uint64_t seed)
{
	const char *const texts[] = {r->user, r->job,       r->operation,
				     r->pool, r->container, r->details};

	for (size_t i = 0; i < countof(texts); i++)
		seed = hash_bytes(texts[i], strlen(texts[i]), seed);
	return seed;
}

/* Append key="text" to a log line. Users choose these texts, so they are escaped and cut: none may
 * end the line, imitate a field or push one out. */
static void
field_add(char line[LOG_LINE_LEN], const char *key, const char *text, size_t max)
{
	size_t len = strlen(line), end = len + strlen(key) + max;
	const size_t last = LOG_LINE_LEN - sizeof(" certificate=\"\\x00\"");

	if (text[0] == '\0' || len >= last)
		return;
	len += sprintf(line + len, " %s=\"", key);
	for (const unsigned char *c = (const unsigned char *)text;
	     *c != '\0' && len < end && len < last; c++)
		len +=
		    sprintf(line + len, *c >= ' ' && *c <= '~' && *c != '"' ? "%c" : "\\x%02x", *c);
	memcpy(line + len, "\"", 2);
}

void
record_log(const struct change_record *r)
{
	const char *const fields[][2] = {
	    {"operation", r->operation},
	    {"result", r->msg.status == 0 ? "done" : err_name(r->msg.status)},
	    {"pool", r->pool},
	    {"container", r->container},
	    {"user", r->user},
	    {"certificate", r->certificate},
	    {"address", r->address},
	    {"node", r->node},
	    {"job", r->job},
	};
	char line[LOG_LINE_LEN] = "";

	for (size_t i = 0; i < countof(fields); i++)
		field_add(line, fields[i][0], fields[i][1], LOG_NAME_LEN);
	field_add(line, "details", r->details, LOG_LINE_LEN);
	log_note("%s:%s", r->msg.status == 0 ? "change" : "refused change", line);
}
