/* daos: usage, quotas and handles (quota.c, handles.c). */
#ifndef CLI_DAOS_QUOTA_H
#define CLI_DAOS_QUOTA_H

#include "cli/daos/daos_cmd.h"
#include "toolkit/reports/quota.h"

/* The limits that a command line gives. Start with zeros. */
struct quota_setting {
	bool given[QUOTA_UNIT_NR];
	uint64_t value[QUOTA_UNIT_NR];
	char rest[4096]; /* the other properties */
};

/*
 * Take the properties `quota` and `quota_files` out of a list "name:value,..." or "name,...". They
 * are not among those of <daos_prop.h>. *list becomes the rest, or NULL if nothing else was in it.
 */
int quota_props_take(struct cli *cli, const char **list, struct quota_setting *s);
int quota_names_take(struct cli *cli, const char **list, struct quota_setting *s);
/* Set the limits that s gives, if any, on the open container t. */
int quota_props_set(struct cli *cli, struct target *t, const struct quota_setting *s);
/* Return the named quota properties, and with `all` those that are set, as [{name, description,
 * value, text}]. */
json_t *quota_props_get(struct target *t, const struct quota_setting *s, bool all);

/* Fetch the report (toolkit/reports/quota.h) of the open container. pool_usage_fetch() does so for
 * all containers of the connected pool. Both return NULL if the servers cannot tell. */
json_t *cont_usage_fetch(struct target *t, bool overhead);
/* Say what the quota in a POSIX container's row leaves for files. */
void quota_usable_print(FILE *out, const struct target *t, const json_t *row);
json_t *pool_usage_fetch(struct target *t);
/* Add a row's figures to the JSON of its container. row may be NULL. */
void usage_merge(json_t *cont, json_t *row);

int run_fs_set_quota(struct cli *cli);
int run_fs_remove_quota(struct cli *cli);
/* Return the advice to append to an error when the service has refused an owner or a group because
 * of quotas. It is "" unless `applies` is set. */
const char *quota_owner_advice(bool applies);

int run_list_quotas(struct cli *cli);
int run_list_handles(struct cli *cli);
extern const struct cli_opt fs_set_quota_opts[], fs_remove_quota_opts[];

#endif
