/* Access control lists as people write them, for daos and dmg: files, single entries, principals,
 * and the way both tools show a list. */
#ifndef CLI_ACL_FILE_H
#define CLI_ACL_FILE_H

#include <daos_security.h>

#include "toolkit/cmdline/cli.h"

enum acl_of { ACL_OF_POOL, ACL_OF_CONT };
enum { ACL_ERR_LEN = 512 };

/*
 * A list from lines: an entry each; blank lines and those that begin with # are skipped. name is
 * what errors call it: "ACL file 'name', line N: \"entry\": what is wrong". 0, -DER_INVAL with err
 * set, -DER_NOMEM.
 */
int acl_lines_parse(FILE *in, const char *name, enum acl_of of, struct daos_acl **ret_acl,
		    char err[ACL_ERR_LEN]);

/* For commands; each reports what is wrong. */
int acl_file_read(struct cli *cli, const char *path, enum acl_of of, struct daos_acl **ret_acl);
/* Of --entry or of --acl-file, whichever was given. */
int acl_changes_read(struct cli *cli, enum acl_of of, struct daos_acl **ret_acl);
/* "u:name@", "g:name@", "OWNER@", "GROUP@", "EVERYONE@". *ret_name is malloced, or NULL. */
int acl_principal_parse(struct cli *cli, const char *text, enum daos_acl_principal_type *ret_type,
			char **ret_name);
/* "name" is "name@". Into buf; reported when it is no principal. */
int acl_owner_value(struct cli *cli, const char *text, char buf[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN]);
/* Warns if this machine does not know "name@". */
void acl_name_check(const struct cli *cli, const char *principal, bool is_group);

/* {"entries": [...], "owner_user": ..., "owner_group": ...}; NULL: no memory. */
json_t *acl_json(struct daos_acl *acl, const char *user, const char *group);
/* Show such a list: to the command's output, or, when outfile is given, into a new file (force:
 * also an existing one). */
int acl_show(struct cli *cli, const json_t *acl, bool verbose, const char *outfile, bool force);

#endif
