/*
 * Principals: "name@" or "name@domain", and the system's users and groups behind them. The domain
 * is not used.
 */
#include <ctype.h>
#include <grp.h>
#include <pwd.h>

#include <gurt/common.h>
#include <daos_security.h>

/* Room for one entry of the user or group database; entries with many members need a lot. */
#define DB_BUF_MIN 4096
#define DB_BUF_MAX (1 << 20)

bool
daos_acl_principal_is_valid(const char *name)
{
	const char *at = NULL;
	size_t len;
	size_t i;

	if (name == NULL)
		return false;
	len = strnlen(name, DAOS_ACL_MAX_PRINCIPAL_BUF_LEN);
	if (len == 0 || len > DAOS_ACL_MAX_PRINCIPAL_LEN)
		return false;
	for (i = 0; i < len; i++) {
		/* A colon would end the field in the text form. */
		if (name[i] == ':' || iscntrl((unsigned char)name[i]))
			return false;
		if (name[i] != '@')
			continue;
		if (at != NULL || i == 0)
			return false;
		at = &name[i];
	}
	return at != NULL;
}

/*
 * One question to the database of users or of groups: by name, or with name NULL by *id. ret_name
 * is for the caller to free. The buffer grows until the answer fits.
 */
static int
db_query(bool of_users, const char *name, uint32_t *id, char **ret_name)
{
	struct passwd pwd, *user = NULL;
	struct group grp, *group = NULL;
	size_t size = DB_BUF_MIN;
	char *buf = NULL;
	int rc;

	do {
		d_free(buf);
		buf = d_malloc(size);
		if (buf == NULL)
			return -DER_NOMEM;
		if (of_users)
			rc = name != NULL ? getpwnam_r(name, &pwd, buf, size, &user)
					  : getpwuid_r(*id, &pwd, buf, size, &user);
		else
			rc = name != NULL ? getgrnam_r(name, &grp, buf, size, &group)
					  : getgrgid_r(*id, &grp, buf, size, &group);
		size *= 2;
	} while (rc == ERANGE && size <= DB_BUF_MAX);
	if (rc == 0 && (user != NULL || group != NULL)) {
		*id = user != NULL ? pwd.pw_uid : grp.gr_gid;
		*ret_name = d_asprintf2(&rc, "%s@", user != NULL ? pwd.pw_name : grp.gr_name);
		rc = *ret_name == NULL ? -DER_NOMEM : 0;
	} else {
		rc = rc == 0 ? -DER_NONEXIST : d_errno2der(rc);
	}
	d_free(buf);
	return rc;
}

/* It looks up the name in front of the @. */
static int
principal_to_id(bool of_user, const char *principal, uint32_t *ret_id)
{
	char *name, *full = NULL;
	int rc;

	if (ret_id == NULL || !daos_acl_principal_is_valid(principal))
		return -DER_INVAL;
	name = d_strndup(principal, strcspn(principal, "@"));
	rc = name != NULL ? db_query(of_user, name, ret_id, &full) : -DER_NOMEM;
	d_free(full);
	d_free(name);
	return rc;
}

int
daos_acl_uid_to_principal(uid_t uid, char **name)
{
	return name != NULL ? db_query(true, NULL, &uid, name) : -DER_INVAL;
}

int
daos_acl_gid_to_principal(gid_t gid, char **name)
{
	return name != NULL ? db_query(false, NULL, &gid, name) : -DER_INVAL;
}

int
daos_acl_principal_to_uid(const char *principal, uid_t *uid)
{
	return principal_to_id(true, principal, uid);
}

int
daos_acl_principal_to_gid(const char *principal, gid_t *gid)
{
	return principal_to_id(false, principal, gid);
}
