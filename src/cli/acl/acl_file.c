/*
 * Reading and showing access control lists.
 *
 * The library says only that an entry is invalid. Who wrote it wants to know why and where, so an
 * entry that it refuses is looked at once more, field by field, for the first thing that is wrong.
 */
#include "cli/acl/acl_file.h"
#include "toolkit/cmdline/units.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

/* --- entries --- */

struct field {
	const char *name;
	const char *letters; /* allowed ones; NULL: the principal */
};

static const struct field fields[] = {
    {"access type", "AUL"},
    {"flag", "GSFP"},
    {"principal", NULL},
    {"permission", "rwcdtTaAo"},
};
enum { FIELD_NR = 4, F_TYPE = 0, F_FLAG, F_PRINCIPAL, F_PERM };

/* The first thing that is wrong with the letters and the principal. */
static const char *
fields_fault(const char *text, char why[ACL_ERR_LEN])
{
	char name[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN];
	size_t i, n, len;

	for (i = n = 0; text[i] != '\0'; i++)
		n += text[i] == ':';
	if (n != FIELD_NR - 1)
		return "it must be TYPES:FLAGS:PRINCIPAL:PERMISSIONS";
	for (i = 0; i < FIELD_NR; i++, text += len + 1) {
		len = strcspn(text, ":");
		if (fields[i].letters != NULL) {
			for (n = 0; n < len; n++)
				if (strchr(fields[i].letters, text[n]) == NULL) {
					snprintf(why, ACL_ERR_LEN, "unknown %s '%c' (known: %s)",
						 fields[i].name, text[n], fields[i].letters);
					return why;
				}
			continue;
		}
		if (len == 0)
			return "it names no principal";
		if (len > DAOS_ACL_MAX_PRINCIPAL_LEN)
			return "the principal is too long";
		memcpy(name, text, len);
		name[len] = '\0';
		if (!daos_acl_principal_is_valid(name)) {
			snprintf(why, ACL_ERR_LEN,
				 "invalid principal \"%s\" (name@, OWNER@, GROUP@ or EVERYONE@)",
				 name);
			return why;
		}
	}
	return NULL;
}

/* Fields that are right alone, but not together. */
static const char *
entry_fault(const char *text)
{
	const char *flags = strchr(text, ':') + 1, *who = strchr(flags, ':') + 1;
	size_t types_len = flags - text - 1, flags_len = who - flags - 1,
	       who_len = strcspn(who, ":");
	bool group = memchr(flags, 'G', flags_len) != NULL;
	bool when = memchr(flags, 'S', flags_len) != NULL || memchr(flags, 'F', flags_len) != NULL;
	bool audits = memchr(text, 'U', types_len) != NULL || memchr(text, 'L', types_len) != NULL;

	if (types_len == 0)
		return "it has no access type";
	if (group &&
	    (strncmp(who, "OWNER@", who_len) == 0 || strncmp(who, "EVERYONE@", who_len) == 0))
		return "flag G is for groups";
	if (!group && strncmp(who, "GROUP@", who_len) == 0)
		return "GROUP@ needs flag G";
	if (audits && !when)
		return "access types U and L need flag S or F";
	if (when && !audits)
		return "flags S and F need access type U or L";
	return "it is not valid";
}

static const char *
perms_fault(const struct daos_ace *ace, enum acl_of of)
{
	uint64_t perms = ace->dae_allow_perms | ace->dae_audit_perms | ace->dae_alarm_perms;

	if (of == ACL_OF_POOL && (perms & ~(uint64_t)DAOS_ACL_PERM_POOL_ALL) != 0)
		return "pools have only the permissions r, w, c, d and t";
	if (of == ACL_OF_CONT && (perms & ~(uint64_t)DAOS_ACL_PERM_CONT_ALL) != 0)
		return "permission c is for pools";
	return NULL;
}

/* What is wrong with the text of an entry, in words; NULL: nothing, and *ret_ace is the caller's
 * (daos_ace_free). */
static const char *
acl_entry_parse(const char *text, enum acl_of of, struct daos_ace **ret_ace, char why[ACL_ERR_LEN])
{
	struct daos_ace *ace = NULL;
	const char *fault;
	int rc;

	if (strlen(text) > DAOS_ACL_MAX_ACE_STR_LEN)
		return "it is too long";
	if (!cli_is_utf8(text))
		return "it is not UTF-8 text";
	fault = fields_fault(text, why);
	if (fault != NULL)
		return fault;
	rc = daos_ace_from_str(text, &ace);
	if (rc != 0)
		return rc == -DER_NOMEM ? "out of memory" : entry_fault(text);
	fault = perms_fault(ace, of);
	if (fault != NULL) {
		daos_ace_free(ace);
		return fault;
	}
	*ret_ace = ace;
	return NULL;
}

/* --- lists --- */

static char *
trim(char *line)
{
	size_t n;

	while (isspace((unsigned char)*line))
		line++;
	n = strlen(line);
	while (n > 0 && isspace((unsigned char)line[n - 1]))
		line[--n] = '\0';
	return line;
}

/* Without a byte-order mark and a comment. A '#' inside the principal begins no comment. */
static char *
entry_of_line(char *line, bool first)
{
	static const char mark[] = "\xef\xbb\xbf";
	char *rest;

	if (first && strncmp(line, mark, strlen(mark)) == 0)
		line += strlen(mark);
	rest = line = trim(line);
	for (int i = 0; line[0] != '#' && i < F_PERM && strchr(rest, ':') != NULL; i++)
		rest = strchr(rest, ':') + 1;
	rest[strcspn(rest, "#")] = '\0';
	return trim(line);
}

/* Add an entry; one per principal. */
static const char *
list_add(struct daos_acl **acl, struct daos_ace *ace)
{
	const char *name = ace->dae_principal_len != 0 ? ace->dae_principal : NULL;
	enum daos_acl_principal_type type = (enum daos_acl_principal_type)ace->dae_principal_type;
	struct daos_ace *other;

	if (daos_acl_get_ace_for_principal(*acl, type, name, &other) == 0)
		return "this principal has an entry already";
	return daos_acl_add_ace(acl, ace) == 0 ? NULL : "the list becomes too long";
}

enum { LINE_BYTES_MAX = 1 << 20, FILE_BYTES_MAX = 2 << 20 };

/* What is wrong with the next line, or NULL. A device or a pipe may have no end. */
static const char *
line_read(FILE *in, char line[LINE_BYTES_MAX], size_t *total_bytes)
{
	size_t len = 0;
	int c;

	while ((c = getc_unlocked(in)) != EOF) {
		if (c == '\0')
			return "it has a zero byte; save the file as UTF-8 text";
		if (++*total_bytes > FILE_BYTES_MAX)
			return "the file is larger than 2 MiB";
		if (c == '\r' && (c = getc_unlocked(in)) != '\n') {
			ungetc(c, in);
			break;
		}
		if (c == '\n')
			break;
		if (len == LINE_BYTES_MAX - 1)
			return "it is too long";
		line[len++] = (char)c;
	}
	line[len] = '\0';
	return NULL;
}

int
acl_lines_parse(FILE *in, const char *name, enum acl_of of, struct daos_acl **ret_acl,
		char err[ACL_ERR_LEN])
{
	struct daos_acl *acl = daos_acl_create(NULL, 0);
	char *line = malloc(LINE_BYTES_MAX), why[ACL_ERR_LEN];
	const char *fault = NULL;
	size_t total_bytes = 0, nr = 0;
	uint32_t line_nr = 0;
	int rc = acl != NULL && line != NULL ? 0 : -DER_NOMEM;

	while (rc == 0 && !feof(in) && !ferror(in)) {
		struct daos_ace *ace = NULL;
		char *text;

		line_nr++;
		fault = line_read(in, line, &total_bytes);
		if (fault != NULL) {
			snprintf(err, ACL_ERR_LEN, "ACL file '%s', line %u: %s", name, line_nr,
				 fault);
			rc = -DER_INVAL;
			break;
		}
		text = entry_of_line(line, line_nr == 1);
		if (text[0] == '\0')
			continue;
		fault = acl_entry_parse(text, of, &ace, why);
		if (fault == NULL)
			fault = list_add(&acl, ace);
		daos_ace_free(ace);
		nr++;
		if (fault != NULL) {
			snprintf(err, ACL_ERR_LEN, "ACL file '%s', line %u: \"%.100s\": %s", name,
				 line_nr, cli_is_utf8(text) ? text : "...", fault);
			rc = -DER_INVAL;
		}
	}
	if (rc == 0 && ferror(in)) {
		snprintf(err, ACL_ERR_LEN, "ACL file '%s' cannot be read: %s", name,
			 strerror(errno));
		rc = -DER_INVAL;
	} else if (rc == 0 && nr == 0) {
		snprintf(err, ACL_ERR_LEN, "ACL file '%s' contains no entries", name);
		rc = -DER_INVAL;
	}
	free(line);
	if (rc != 0)
		daos_acl_free(acl);
	else
		*ret_acl = acl;
	return rc;
}

/* --- for commands --- */

/* Names with a domain are not looked up. hint: how a group of this name would be written. */
static void
name_check(const struct cli *cli, const char *principal, bool is_group, const char *hint)
{
	char name[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN];
	const int len = (int)strcspn(principal, "@");
	bool user, group;

	snprintf(name, sizeof(name), "%.*s", len, principal);
	if (strcmp(principal + len, "@") != 0)
		return;
	user = getpwnam(name) != NULL;
	group = getgrnam(name) != NULL;
	if (is_group ? group : user)
		return;
	cli_warn(cli, "this machine knows no %s \"%s\"; %s", is_group ? "group" : "user", name,
		 (user || group) && hint != NULL            ? hint
		 : name[strspn(name, "0123456789")] == '\0' ? "write the name, not the number"
							    : "check the spelling");
}

void
acl_name_check(const struct cli *cli, const char *principal, bool is_group)
{
	name_check(cli, principal, is_group, NULL);
}

/* Other nodes may know more names, so this only warns. */
static void
names_check(const struct cli *cli, struct daos_acl *acl)
{
	for (struct daos_ace *e = daos_acl_get_next_ace(acl, NULL); e != NULL;
	     e = daos_acl_get_next_ace(acl, e))
		if (e->dae_principal_type == DAOS_ACL_USER)
			name_check(
			    cli, e->dae_principal, false,
			    "that is a group, whose entry needs the flag G, as in A:G:NAME@:r");
		else if (e->dae_principal_type == DAOS_ACL_GROUP)
			name_check(cli, e->dae_principal, true,
				   "that is a user, whose entry has no flag G");
}

int
acl_file_read(struct cli *cli, const char *path, enum acl_of of, struct daos_acl **ret_acl)
{
	FILE *in = fopen(path, "re");
	char err[ACL_ERR_LEN] = "out of memory";
	int rc;

	if (in == NULL)
		return cli_fail(cli, -DER_INVAL, "ACL file '%s' cannot be opened: %s", path,
				strerror(errno));
	rc = acl_lines_parse(in, path, of, ret_acl, err);
	fclose(in);
	if (rc == 0)
		names_check(cli, *ret_acl);
	return rc == 0 ? 0 : cli_fail(cli, rc, "%s", err);
}

static int
entry_read(struct cli *cli, const char *text, enum acl_of of, struct daos_acl **ret_acl)
{
	struct daos_ace *ace = NULL;
	char why[ACL_ERR_LEN];
	const char *fault = acl_entry_parse(text, of, &ace, why);

	if (fault != NULL)
		return cli_fail(cli, -DER_INVAL, "invalid entry \"%.100s\": %s",
				cli_is_utf8(text) ? text : "...", fault);
	*ret_acl = daos_acl_create(&ace, 1);
	daos_ace_free(ace);
	if (*ret_acl != NULL)
		names_check(cli, *ret_acl);
	return *ret_acl != NULL ? 0 : cli_fail(cli, -DER_NOMEM, "out of memory");
}

int
acl_changes_read(struct cli *cli, enum acl_of of, struct daos_acl **ret_acl)
{
	const char *entry = cli_value(cli, "entry"), *path = cli_value(cli, "acl-file");

	if (entry != NULL && path != NULL)
		return cli_fail(cli, 0, "only one of --entry or --acl-file may be supplied");
	if (entry == NULL && path == NULL)
		return cli_fail(cli, 0, "one of --entry or --acl-file must be supplied");
	return entry != NULL ? entry_read(cli, entry, of, ret_acl)
			     : acl_file_read(cli, path, of, ret_acl);
}

int
acl_principal_parse(struct cli *cli, const char *text, enum daos_acl_principal_type *ret_type,
		    char **ret_name)
{
	int rc;

	*ret_name = NULL;
	rc = daos_acl_principal_from_str(text, ret_type, ret_name);
	if (rc == 0)
		return 0;
	return cli_fail(cli, rc,
			"unable to parse principal string \"%s\" (u:name@, g:name@, OWNER@, GROUP@ "
			"or EVERYONE@)",
			text);
}

int
acl_owner_value(struct cli *cli, const char *text, char buf[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN])
{
	int n = snprintf(buf, DAOS_ACL_MAX_PRINCIPAL_BUF_LEN, "%s%s", text,
			 strchr(text, '@') == NULL ? "@" : "");

	if (!cli_is_utf8(text))
		return cli_fail(cli, -DER_INVAL, "the name of the user or group is not UTF-8 text");
	if (n >= DAOS_ACL_MAX_PRINCIPAL_BUF_LEN || !daos_acl_principal_is_valid(buf))
		return cli_fail(cli, -DER_INVAL, "invalid ACL principal \"%s\"", text);
	return 0;
}

/* --- showing --- */

json_t *
acl_json(struct daos_acl *acl, const char *user, const char *group)
{
	json_t *entries = json_array();
	char **strs = NULL;
	size_t nr = 0, i;

	if (acl != NULL && daos_acl_to_strs(acl, &strs, &nr) != 0) {
		json_decref(entries);
		return NULL;
	}
	for (i = 0; i < nr; i++) {
		json_array_append_new(entries, cli_json_text(strs[i]));
		free(strs[i]);
	}
	free(strs);
	return json_pack("{s:o,s:o,s:o}", "entries", entries, "owner_user", cli_json_text(user),
			 "owner_group", cli_json_text(group));
}

static void
list_print(FILE *out, const json_t *acl, bool verbose)
{
	const char *user = json_string_value(json_object_get(acl, "owner_user")),
		   *group = json_string_value(json_object_get(acl, "owner_group"));
	const json_t *entries = json_object_get(acl, "entries");
	char words[DAOS_ACL_MAX_ACE_STR_LEN * 2];
	size_t i;

	if (user != NULL && user[0] != '\0')
		fprintf(out, "# Owner: %s\n", user);
	if (group != NULL && group[0] != '\0')
		fprintf(out, "# Owner Group: %s\n", group);
	fprintf(out, "# Entries:\n");
	if (json_array_size(entries) == 0)
		fprintf(out, "#   None\n");
	for (i = 0; i < json_array_size(entries); i++) {
		const char *text = json_string_value(json_array_get(entries, i));

		if (text == NULL)
			continue;
		if (verbose && daos_ace_str_get_verbose(text, words, sizeof(words)) == 0)
			fprintf(out, "# %s\n", words);
		fprintf(out, "%s\n", text);
	}
}

int
acl_show(struct cli *cli, const json_t *acl, bool verbose, const char *outfile, bool force)
{
	FILE *out;
	int fd;

	if (outfile == NULL) {
		list_print(cli_out(cli), acl, verbose);
		return 0;
	}
	fd = open(outfile, O_WRONLY | O_CREAT | O_CLOEXEC | (force ? O_TRUNC : O_EXCL), 0644);
	if (fd < 0 && errno == EEXIST)
		return cli_fail(cli, 0, "file already exists: %s; --force overwrites it", outfile);
	out = fd < 0 ? NULL : fdopen(fd, "w");
	if (out == NULL) {
		int en = errno;

		if (fd >= 0)
			close(fd);
		return cli_fail_errno(cli, en, "failed to open ACL output file %s", outfile);
	}
	list_print(out, acl, verbose);
	if (fclose(out) != 0)
		return cli_fail_errno(cli, errno, "failed to write ACL output file %s", outfile);
	fprintf(cli_out(cli), "Wrote ACL to output file: %s\n", outfile);
	return 0;
}
