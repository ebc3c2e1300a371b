/* What `dmg pool create` asks for and says if the user names no rd_fac. */
#include "cli/dmg/default_redundancy.h"

#include <stdlib.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "base/bytes.h"
#include "proto/default_redundancy.h"

#define DEFAULT_VARIABLE "DAOS_DEFAULT_RD_FAC"

static const char *
default_setting(void)
{
	const char *text = getenv(DEFAULT_VARIABLE);

	return text != NULL && text[0] != '\0' ? text : NULL;
}

int
default_redundancy_ask(struct cli *cli, json_t *req, bool *ret_is_default)
{
	const char *text = default_setting();
	json_t *props = json_object_get(req, "props"), *p;
	size_t i;

	*ret_is_default = true;
	json_array_foreach (props, i, p)
		*ret_is_default &= json_u64(p, "type") != DAOS_PROP_PO_REDUN_FAC;
	if (!*ret_is_default || text == NULL)
		return 0;
	if (text[0] < '0' || text[0] > '0' + DAOS_RF_MAX || text[1] != '\0')
		return cli_fail(cli, -DER_INVAL,
				DEFAULT_VARIABLE
				" is \"%.40s\"; set it to a number from 0 to %d, or unset it",
				text, DAOS_RF_MAX);
	if (props == NULL)
		json_object_set_new(req, "props", props = json_array());
	/* Servers of every release understand rd_fac 0, and it has the same effect. */
	json_array_append_new(
	    props, json_pack("{s:i,s:i}", "type",
			     text[0] == '0' ? DAOS_PROP_PO_REDUN_FAC : PROP_PO_DEFAULT_RD_FAC,
			     "num", text[0] - '0'));
	return 0;
}

void
default_redundancy_print(FILE *out, const json_t *rep)
{
	const json_t *r = json_object_get(rep, "redundancy");
	const unsigned rd_fac = json_u64(r, "rd_fac"), domain_nr = json_u64(r, "fault_domains");
	char usable[BYTES_STR_LEN];

	bytes_fmt_dec(json_u64(r, "usable_bytes"), usable);
	fprintf(out, "The pool has rd_fac %u, %s %u fault domain%s, so its containers ", rd_fac,
		default_setting() != NULL ? "by " DEFAULT_VARIABLE " and its" : "the default for",
		domain_nr, domain_nr == 1 ? "" : "s");
	if (rd_fac > 0) {
		fprintf(
		    out,
		    "%s the failure of any %u of those.\n"
		    "About %s are usable for files, which take %.2f times their size.\n"
		    "To decline this redundancy, create the pool with --properties=rd_fac:0, or "
		    "set " DEFAULT_VARIABLE "=0.\n",
		    json_object_get(r, "service_limit") != NULL ? "lose no data by" : "survive",
		    rd_fac, usable, 1 + (double)rd_fac / (double)json_u64(r, "data_members"));
		return;
	}
	fprintf(out, "have no redundancy by default.\nAbout %s are usable for files.\n", usable);
}
