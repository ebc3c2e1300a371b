/*
 * Letting root's copy exceed the quotas of users. Root puts back what the users have had, so a
 * quota that has been lowered since must not leave them with only a part of their files.
 */
#include <unistd.h>

#include "base/ids/usage.h"
#include "client/dfs/dfs_ext.h"
#include "client/quota/quota.h"
#include "client/quota/room.h"
#include "mover/copy.h"

static bool
fs_is_shared(const struct fs *fs)
{
	return fs->dfs != NULL && dc_cont_has_user_directories(fs->dfs->coh);
}

bool
fs_may_be_shared(const struct fs *fs)
{
	return fs_is_shared(fs) || (fs_can(fs).has_account && fs_uid(fs) == 0);
}

/* May this copy go beyond the quotas of the destination's users? */
static bool
may_exceed(const struct copy *c, bool restores)
{
	return geteuid() == 0 && !copy_is_dry(c) && c->dst_fs->dfs != NULL &&
	       (restores || fs_is_shared(c->dst_fs));
}

/* Call fn for each account of the destination. Returns whether it was true for all. */
static bool
accounts_each(const struct copy *c, bool (*fn)(const Quota__Usage *u, void *arg), void *arg)
{
	Quota__UsageReq req = QUOTA__USAGE_REQ__INIT;
	bool more = true, holds = true;

	while (more && holds) {
		Quota__UsageRep *rep;

		req.fresh = req.skip == 0;
		if (dc_cont_usage(c->dst_fs->dfs->coh, &req, &rep) != 0)
			return false;
		for (size_t i = 0; holds && i < rep->n_rows; i++, req.skip++)
			holds = rep->rows[i]->limit == NULL || fn(rep->rows[i], arg);
		more = rep->more && rep->n_rows > 0;
		protobuf_c_message_free_unpacked(&rep->base, NULL);
	}
	return holds;
}

static bool
limits_at_most_a_user(const Quota__Usage *u, void *arg)
{
	return u->limit->kind == QUOTA_USER || (u->limit->bytes | u->limit->files) == 0;
}

/* An engine has one allowance for all the quotas of an account. So the quota of the container's
 * owner can be exceeded only if no quotas but those of users exist. */
void
charges_permit(const struct copy *c, bool restores)
{
	if (may_exceed(c, restores))
		dc_cont_exceed(c->dst_fs->dfs->coh,
			       restores && accounts_each(c, limits_at_most_a_user, NULL)
				   ? EXCEEDS_ALL
			       : fs_is_shared(c->dst_fs) ? EXCEEDS_USERS
							 : EXCEEDS_NONE);
}

static bool
excess_tell(const Quota__Usage *u, void *arg)
{
	const Quota__Limit *limit = u->limit;
	const bool files = limit->files != 0 && u->files > limit->files;
	char text[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN + 128];

	if (limit->kind != QUOTA_USER ||
	    (!files && (limit->bytes == 0 || u->bytes <= limit->bytes)))
		return true;
	snprintf(text, sizeof(text),
		 "user %s now exceeds the quota of %s, and has to delete files before writing more",
		 limit->name, files ? "files" : "bytes");
	copy_notice(arg, TOP_DIR, "", text);
	return true;
}

void
charges_report(struct copy *c, bool restores)
{
	if (may_exceed(c, restores))
		accounts_each(c, excess_tell, c);
}
