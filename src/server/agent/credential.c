/*
 * Who a client is: the user and the groups that the kernel reports for the other end of the socket,
 * and the groups that the user database lists for that user. A failed lookup is an error, because
 * an ACL may deny access by a group's name.
 */
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/compare.h"
#include "base/mem.h"
#include "proto/security/credential.h"
#include "proto/feature.h"
#include "server/agent/agent_internal.h"

enum { RECORD_BYTES_FIRST = 16 << 10, RECORD_BYTES_MAX = 256 << 20, GROUP_NR_MAX = 1 << 17 };

struct who {
	Mgmt__Credential cred;
	gid_t *gids;
	size_t gid_nr;
	char *record; /* for the C library, which puts all members of a group there */
	size_t record_bytes;
	char *err;
};

static void
who_fini(struct who *w)
{
	for (size_t i = 0; i < w->cred.n_groups; i++)
		free(w->cred.groups[i]);
	free(w->cred.groups);
	free(w->cred.user);
	free(w->cred.group);
	free(w->gids);
	free(w->record);
}

/* --- names --- */

/* An errno value. *ret_name points into w->record, or is NULL when the id has no name. */
static int
lookup_once(struct who *w, bool is_user, uint32_t id, const char **ret_name)
{
	struct passwd pw, *user = NULL;
	struct group gr, *group = NULL;
	int en = is_user ? getpwuid_r(id, &pw, w->record, w->record_bytes, &user)
			 : getgrgid_r(id, &gr, w->record, w->record_bytes, &group);

	*ret_name = NULL;
	if (user != NULL)
		*ret_name = pw.pw_name;
	if (group != NULL)
		*ret_name = gr.gr_name;
	return en == ENOENT || en == ESRCH ? 0 : en; /* getpwnam(3): these too mean "not found" */
}

static int
lookup(struct who *w, bool is_user, uint32_t id, const char **ret_name)
{
	int en = w->record != NULL ? lookup_once(w, is_user, id, ret_name) : ERANGE;

	while (en == ERANGE && w->record_bytes < RECORD_BYTES_MAX) {
		w->record_bytes = w->record != NULL ? 4 * w->record_bytes : RECORD_BYTES_FIRST;
		free(w->record);
		w->record = mem_alloc(w->record_bytes);
		en = w->record != NULL ? lookup_once(w, is_user, id, ret_name) : ENOMEM;
	}
	if (en == 0)
		return 0;
	snprintf(w->err, HTTP_ERR_LEN, "cannot look up the %s %u: %s", is_user ? "user" : "group",
		 id, strerror(en));
	return -DER_MISC;
}

/* "name@", "name@domain" for a name that has a domain, or "1234@" for an id without a name. */
static char *
principal_of(const char *name, uint32_t id)
{
	if (name == NULL)
		return mem_printf("%u@", id);
	return strchr(name, '@') != NULL ? mem_strdup(name) : mem_printf("%s@", name);
}

static int
group_name(struct who *w, gid_t gid, char **ret_principal)
{
	const char *name = NULL;
	int rc = lookup(w, false, gid, &name);

	if (rc != 0)
		return rc;
	*ret_principal = principal_of(name, gid);
	return *ret_principal != NULL ? 0 : -DER_NOMEM;
}

/* --- groups --- */

/* user NULL: the database does not know the user. Untouched pages of w->gids cost nothing. */
static int
gids_collect(struct who *w, int fd, const char *user)
{
	socklen_t len = GROUP_NR_MAX * sizeof(gid_t);
	int nr = GROUP_NR_MAX;

	w->gids = mem_alloc(2 * (size_t)len);
	if (w->gids == NULL)
		return -DER_NOMEM;
	if (getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, w->gids, &len) == 0)
		w->gid_nr = len / sizeof(gid_t);
	if (user != NULL && getgrouplist(user, w->cred.gid, w->gids + w->gid_nr, &nr) < 0)
		return -DER_OVERFLOW;
	w->gid_nr += user != NULL ? (size_t)nr : 0;
	qsort(w->gids, w->gid_nr, sizeof(gid_t), compare_u32);
	return 0;
}

static int
groups_name(struct who *w)
{
	size_t bytes = 0;
	int rc = 0;

	w->cred.groups = mem_calloc(w->gid_nr + 1, sizeof(char *));
	if (w->cred.groups == NULL)
		return -DER_NOMEM;
	for (size_t i = 0; rc == 0 && i < w->gid_nr; i++) {
		if (i > 0 && w->gids[i] == w->gids[i - 1])
			continue;
		rc = group_name(w, w->gids[i], &w->cred.groups[w->cred.n_groups]);
		if (rc == 0)
			bytes += strlen(w->cred.groups[w->cred.n_groups++]) + 2;
		if (bytes > CREDENTIAL_BYTES_MAX)
			rc = -DER_OVERFLOW;
	}
	return rc;
}

/* --- the credential --- */

static int
who_find(struct who *w, int fd)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);
	const char *user = NULL;
	int rc;

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0)
		return -DER_NO_PERM;
	w->cred.uid = peer.uid;
	w->cred.gid = peer.gid;
	rc = lookup(w, true, peer.uid, &user);
	if (rc != 0)
		return rc;
	w->cred.user = principal_of(user, peer.uid);
	rc = w->cred.user != NULL ? gids_collect(w, fd, user) : -DER_NOMEM;
	if (rc == 0)
		rc = group_name(w, peer.gid, &w->cred.group);
	return rc != 0 ? rc : groups_name(w);
}

int
credential_make(int fd, const struct mac_key *key, uint8_t **ret_buf, size_t *ret_len,
		char err[HTTP_ERR_LEN])
{
	CLEANUP(who_fini)
	struct who w = {.cred = MGMT__CREDENTIAL__INIT, .err = err};
	uint8_t sig[MAC_BYTES];
	char host[256] = "";
	int rc;

	w.cred.user = w.cred.group = NULL;
	snprintf(err, HTTP_ERR_LEN, "cannot name the caller");
	rc = who_find(&w, fd);
	if (rc == -DER_OVERFLOW)
		snprintf(
		    err, HTTP_ERR_LEN,
		    "the names of the groups of user %u take more than %d KiB; leave some groups",
		    w.cred.uid, CREDENTIAL_BYTES_MAX >> 10);
	gethostname(host, sizeof(host) - 1);
	w.cred.machine = host;
	w.cred.agent = release_own();
	w.cred.made_s = (uint64_t)time(NULL);
	if (rc == 0 && key != NULL)
		rc = credential_sign(&w.cred, key, sig);
	if (rc != 0)
		return rc;
	*ret_buf = mem_alloc(mgmt__credential__get_packed_size(&w.cred));
	if (*ret_buf == NULL)
		return -DER_NOMEM;
	*ret_len = mgmt__credential__pack(&w.cred, *ret_buf);
	err[0] = '\0';
	return 0;
}
