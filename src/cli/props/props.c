#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/bytes.h"
#include "cli/props/props.h"
#include "toolkit/cmdline/units.h"
#include "client/common/schedule_text.h"
#include "proto/undelete.h"

const struct prop_row *
props_named(const struct prop_table *t, const char *name, size_t len)
{
	const struct prop_desc *desc = prop_desc_named(t->pool, name, len);

	for (size_t i = 0; desc != NULL && i < t->nr; i++)
		if (t->rows[i].type == desc->type)
			return &t->rows[i];
	return NULL;
}

static bool
is_all(const char *names)
{
	return names == NULL || names[0] == '\0' || strcasecmp(names, "all") == 0;
}

/* The next name of a list; false at its end. */
static bool
next_name(const char **names, const char **ret_name, size_t *ret_len)
{
	if (**names == '\0')
		return false;
	*ret_name = *names;
	*ret_len = strcspn(*names, ",");
	*names += *ret_len + ((*names)[*ret_len] == ',');
	return true;
}

bool
props_wanted(const struct prop_table *t, const struct prop_row *row, const char *names)
{
	const char *name;
	size_t len;

	if (is_all(names))
		return true;
	while (next_name(&names, &name, &len))
		if (props_named(t, name, len) == row)
			return true;
	return false;
}

int
props_check(struct cli *cli, const struct prop_table *t, const char *names)
{
	const char *name;
	size_t len;

	while (!is_all(names) && next_name(&names, &name, &len))
		if (props_named(t, name, len) == NULL)
			return cli_fail(
			    cli, 0,
			    "\"%.*s\" is not a known property; get-prop without a name shows all",
			    (int)len, name);
	return 0;
}

int
props_split(struct cli *cli, char *pair, char **ret_value)
{
	char *value = strchr(pair, ':');

	if (value == NULL || value == pair || value[1] == '\0')
		return cli_fail(cli, 0, "invalid property \"%s\" (must be key:val)", pair);
	*value = '\0';
	*ret_value = value + 1;
	return 0;
}

static const char *
form_of(uint32_t type)
{
	switch (type) {
	case PROP_CO_SNAP_SCHEDULE:
		return "; " SCHEDULE_FORM;
	case PROP_PO_KEEP_DESTROYED:
		return "; write off, or a time such as 90min, 12h or 7d, up to 3650d";
	case PROP_PO_BY_RACKS:
	case PROP_PO_PROTECT:
	case PROP_CO_PROTECT:
	case PROP_CO_USER_DIRECTORIES:
		return "; write on or off";
	default:
		return NULL;
	}
}

int
props_bad_value(struct cli *cli, const struct prop_desc *desc, const char *value)
{
	char least[BYTES_STR_LEN], most[BYTES_STR_LEN];
	int rc = cli_fail(cli, 0, "invalid value \"%s\" for property \"%s\"", value, desc->name);

	if (form_of(desc->type) != NULL)
		return cli_explain(cli, "%s", form_of(desc->type));
	for (const struct prop_word *w = desc->words; w != NULL && w->word != NULL; w++)
		cli_explain(cli, "%s%s",
			    w == desc->words    ? "; write "
			    : w[1].word != NULL ? ", "
						: " or ",
			    w->word);
	if (desc->words != NULL)
		return cli_explain(
		    cli, "%s", desc->flags & PROP_FLAGS ? ", or several with ; between them" : "");
	if (desc->flags & PROP_BYTES)
		cli_explain(cli, "; write a size from %s to %s, with its unit",
			    bytes_fmt_bin(desc->min, least), bytes_fmt_bin(desc->max, most));
	else
		cli_explain(cli, "; write a number from %" PRIu64 " to %" PRIu64 "%s", desc->min,
			    desc->max,
			    desc->flags & PROP_SECONDS
				? " in seconds, or a time such as 5min or 7d in that range"
			    : desc->flags & PROP_PERCENT ? " in percent"
							 : "");
	return desc->multiple == 0
		   ? rc
		   : cli_explain(cli, "; it must be a multiple of %" PRIu64 " bytes",
				 desc->multiple);
}

static bool
has_no_effect(uint32_t type)
{
	switch (type) {
	case DAOS_PROP_PO_EC_PDA:
	case DAOS_PROP_PO_RP_PDA:
	case DAOS_PROP_PO_PERF_DOMAIN:
	case DAOS_PROP_PO_REINT_MODE:
	case DAOS_PROP_PO_SVC_OPS_ENABLED:
	case DAOS_PROP_PO_SVC_OPS_ENTRY_AGE:
	case DAOS_PROP_CO_EC_PDA:
	case DAOS_PROP_CO_RP_PDA:
	case DAOS_PROP_CO_PERF_DOMAIN:
	case DAOS_PROP_CO_COMPRESS:
	case DAOS_PROP_CO_DEDUP:
	case DAOS_PROP_CO_DEDUP_THRESHOLD:
		return true;
	default:
		return false;
	}
}

static void
names_print(const struct prop_table *t, bool without_effect, const char *title)
{
	enum { LINE_LEN = 80 };
	int column = LINE_LEN;

	printf("\n%s:", title);
	for (size_t i = 0; i < t->nr; i++) {
		const struct prop_desc *desc = prop_desc_of(t->rows[i].type);

		if ((desc->flags & (PROP_CREATE | PROP_SET)) == 0 ||
		    has_no_effect(desc->type) != without_effect)
			continue;
		if (column + (int)strlen(desc->name) >= LINE_LEN)
			column = printf("\n ");
		column += printf(" %s", desc->name);
	}
	putchar('\n');
}

void
props_help(const struct prop_table *t)
{
	names_print(t, false, "Properties");
	names_print(t, true, "Properties that exist only for scripts of DAOS, and have no effect");
}

static void
schedule_tell(const struct cli *cli, const char *text, uint64_t schedule)
{
	static const char *const periods[] = {"minute", "hour", "day", "week", "month"};
	const char *separator = "";

	fprintf(cli_notes(cli), "NOTE: %s: snap_schedule %s means ", cli_tool(cli)->name, text);
	for (uint32_t unit = 0; unit < SCHEDULE_UNIT_NR; unit++) {
		const uint32_t nr = schedule_count(schedule, unit);

		if (nr == 0)
			continue;
		fprintf(cli_notes(cli), "%sone snapshot every %s, kept for %u %s%s", separator,
			periods[unit], nr, periods[unit], nr == 1 ? "" : "s");
		separator = "; ";
	}
	fputc('\n', cli_notes(cli));
}

void
props_value_tell(const struct cli *cli, const struct prop_desc *desc, const char *text,
		 uint64_t val)
{
	if (desc->type == PROP_CO_SNAP_SCHEDULE && val != 0)
		schedule_tell(cli, text, val);
	else if (desc->type == PROP_PO_KEEP_DESTROYED && val != 0) /* 12m may be meant as a year */
		cli_time_tell(cli, desc->name, text, (double)val,
			      text[strlen(text) - 1] == 'm' ? 3600 : 60);
	else if (desc->flags & PROP_SECONDS)
		cli_time_tell(cli, desc->name, text, (double)val,
			      desc->type == DAOS_PROP_PO_SCRUB_FREQ ? 3600 : 0);
	else if ((desc->flags & PROP_BYTES) && (val != 0 || desc->type != DAOS_PROP_PO_DATA_THRESH))
		cli_block_check(cli, desc->name, text, val, 512);
	else if (desc->type == DAOS_PROP_PO_SPACE_RB && val > 50)
		cli_warn(cli,
			 "space_rb %s keeps %" PRIu64
			 " %% of the pool free for rebuilds, and leaves writers only %" PRIu64
			 " %%",
			 text, val, 100 - val);
}

json_t *
props_num_json(const struct prop_row *row, uint64_t val, char *text, size_t size)
{
	const struct prop_desc *desc = prop_desc_of(row->type);
	char bytes[32];

	if (desc->flags & PROP_BYTES) {
		bytes_fmt_bin(val, bytes);
		snprintf(text, size, "%s", bytes);
	} else {
		prop_num_print(desc, val, text, size);
	}
	return row->json_number ? json_integer((json_int_t)val) : json_string(text);
}
