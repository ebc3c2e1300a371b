/* Properties as the command lines write them, for pools and containers alike. */
#ifndef CLI_PROPS_H
#define CLI_PROPS_H

#include <stddef.h>
#include <jansson.h>

#include "toolkit/cmdline/cli.h"
#include "client/common/prop_desc.h"

/* A row of get-prop. */
struct prop_row {
	uint32_t type;
	const char *title;
	bool json_number; /* its JSON value is a number, not text */
};

/* All of pools or of containers, in the order of the output. */
struct prop_table {
	bool pool;
	const struct prop_row *rows;
	size_t nr;
};

/* By name in either spelling, case ignored; NULL: this table has no such row. */
const struct prop_row *props_named(const struct prop_table *t, const char *name, size_t len);
/* Is the row one of a comma separated list? NULL, "" and "all": every row is. */
bool props_wanted(const struct prop_table *t, const struct prop_row *row, const char *names);
/* An error if the list has a name that the table has not. */
int props_check(struct cli *cli, const struct prop_table *t, const char *names);

/* Print the names for --help, with those apart that have no effect. */
void props_help(const struct prop_table *t);

/* Cut "name:value" in two. Reports errors. */
int props_split(struct cli *cli, char *pair, char **ret_value);
/* Reports that the value is not one of the property's. */
int props_bad_value(struct cli *cli, const struct prop_desc *desc, const char *value);
/* Says on standard error what a time means, and warns of a value that is probably a mistake. */
void props_value_tell(const struct cli *cli, const struct prop_desc *desc, const char *text,
		      uint64_t val);

/* A number as JSON and, in text, as people read it. */
json_t *props_num_json(const struct prop_row *row, uint64_t val, char *text, size_t size);

/* --- of pools --- */

void pool_props_help(void);
/* "name:value,..." to [{type, num | str}] for the management API. Reports errors itself. */
int pool_props_parse(struct cli *cli, const char *text, json_t **ret_props);
/* The answer of pool-get-prop, those named in names (see props_wanted); responds in JSON. */
int pool_props_print(struct cli *cli, const char *pool, const json_t *rep, const char *names);

#endif
