#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/bytes.h"
#include "cli/props/props.h"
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
			return cli_fail(cli, 0, "\"%.*s\" is not a known property", (int)len, name);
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
		return "; write off, or a time such as 90m, 12h or 7d, up to 3650d";
	case PROP_PO_BY_RACKS:
	case PROP_PO_PRIVATE:
	case PROP_PO_PROTECT:
	case PROP_CO_PROTECT:
		return "; write on or off";
	default:
		return "";
	}
}

int
props_bad_value(struct cli *cli, const struct prop_desc *desc, const char *value)
{
	return cli_fail(cli, 0, "invalid value \"%s\" for property \"%s\"%s", value, desc->name,
			form_of(desc->type));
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
