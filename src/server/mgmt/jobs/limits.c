/*
 * Serves the request that sets or lists the rate limits of users and jobs, and the rebuild's share.
 * They are attributes of the system, so snapshots, backups and recoveries carry them:
 *
 * - daos.limit:USER:JOB is "BYTES REQUESTS", both per second. 0 means no limit.
 * - daos.rebuild_share is "PERCENT".
 */
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "runtime/fair.h"
#include "server/mgmt/jobs/jobs.h"

#define LIMIT_ATTR   "daos.limit:"
#define REBUILD_ATTR "daos.rebuild_share"
enum { VALUE_LEN = 48, REBUILD_PCT_MAX = 99 };

struct rate_limit *
ms_limit_find(struct ms_limits *limits, uint64_t who)
{
	for (uint32_t i = 0; limits != NULL && i < limits->nr; i++)
		if (limits->all[i].who == who)
			return &limits->all[i];
	return NULL;
}

/* Add the limit that an attribute sets. If `old` has the same limit, keep the state of the control
 * loop that enforces it (rates.c). */
static void
attr_read(struct ms_limits *limits, struct ms_limits *old, const Mgmt__Attr *attr)
{
	struct rate_limit *limit = &limits->all[limits->nr], *was;
	char value[VALUE_LEN] = "", *next = value;
	const char *user, *colon;

	if (attr->value.len == 0 || attr->value.len >= sizeof(value))
		return;
	memcpy(value, attr->value.data, attr->value.len);
	if (strcmp(attr->name, REBUILD_ATTR) == 0)
		limits->rebuild_pct = MIN(strtoul(value, NULL, 10), REBUILD_PCT_MAX);
	if (strncmp(attr->name, LIMIT_ATTR, strlen(LIMIT_ATTR)) != 0 ||
	    limits->nr == RATE_LIMITS_MAX)
		return;
	user = attr->name + strlen(LIMIT_ATTR);
	colon = strchr(user, ':');
	if (colon == NULL)
		return;
	snprintf(limit->subject.user, sizeof(limit->subject.user), "%.*s", (int)(colon - user),
		 user);
	(void)name_escape(colon + 1, limit->subject.job);
	limit->who = cap_who(limit->subject.user, limit->subject.job);
	was = ms_limit_find(old, limit->who);
	limit->step_ns = was != NULL ? was->step_ns : 0;
	for (int unit = 0; unit < RATE_UNIT_NR; unit++) {
		limit->units[unit].limit = strtoull(next, &next, 10);
		if (was != NULL && was->units[unit].limit == limit->units[unit].limit)
			limit->units[unit] = was->units[unit];
	}
	limits->nr++;
}

struct ms_limits *
ms_limits(struct mgmt *mgmt)
{
	const struct blob *stored = &mgmt->st->attrs;
	uint64_t hash = hash_bytes(stored->data, stored->len, mgmt->epoch);
	struct ms_limits *limits;
	Mgmt__AttrRep *attrs;

	if (mgmt->limits != NULL && mgmt->limits->attrs_hash == hash)
		return mgmt->limits;
	attrs = mgmt__attr_rep__unpack(NULL, stored->len, stored->data);
	if (attrs == NULL)
		return NULL;
	limits = mem_calloc(1, sizeof(*limits) + MIN(attrs->n_attrs, RATE_LIMITS_MAX) *
						     sizeof(struct rate_limit));
	if (limits != NULL) {
		limits->attrs_hash = hash;
		for (size_t i = 0; i < attrs->n_attrs; i++)
			attr_read(limits, mgmt->limits, attrs->attrs[i]);
		free(mgmt->limits);
		mgmt->limits = limits;
	}
	mgmt__attr_rep__free_unpacked(attrs, NULL);
	return limits;
}

/* Set an attribute of the system. An empty value deletes it. */
static int co_fn
attr_commit(struct mgmt *mgmt, struct ms_req *req, const char *name, const char *value)
{
	Mgmt__Attr attr = MGMT__ATTR__INIT, *one = &attr;
	Mgmt__AttrReq set = MGMT__ATTR_REQ__INIT;
	Ms__Cmd cmd;

	attr.name = (char *)name;
	attr.value = (ProtobufCBinaryData){.data = (uint8_t *)value, .len = strlen(value)};
	set.attrs = &one;
	set.n_attrs = 1;
	ms_cmd_start(mgmt, &cmd, MS_CMD_SYS_ATTR_SET);
	ms_cmd_ident(&cmd, ((const Share__LimitsReq *)req->msg)->id);
	cmd.req.data = arena_alloc(&req->arena, mgmt__attr_req__get_packed_size(&set));
	if (cmd.req.data == NULL)
		return -DER_NOMEM;
	cmd.req.len = mgmt__attr_req__pack(&set, cmd.req.data);
	return ms_commit(mgmt, &cmd, NULL);
}

static int co_fn
limit_set(struct mgmt *mgmt, struct ms_req *req, const Share__Limit *msg, Share__LimitsRep *rep)
{
	uint64_t rates[RATE_UNIT_NR] = {msg->bytes, msg->requests};
	struct job_subject subject;
	char name[sizeof(LIMIT_ATTR) + sizeof(subject)], value[VALUE_LEN] = "";
	const struct rate_limit *old;
	bool removes = msg->bytes == 0 && msg->requests == 0;
	int rc = ms_subject_find(mgmt, msg->user, msg->job,
				 SUBJECT_LIMITED | (removes ? 0 : SUBJECT_CONNECTED), &subject);

	if (rc != 0)
		return rc;
	old = ms_limit_find(mgmt->limits, cap_who(subject.user, subject.job));
	for (int unit = 0; unit < RATE_UNIT_NR; unit++)
		if (rates[unit] == RATE_KEEP)
			rates[unit] = old != NULL ? old->units[unit].limit : 0;
	if (rates[RATE_BYTES] != 0 || rates[RATE_REQUESTS] != 0)
		snprintf(value, sizeof(value), "%" PRIu64 " %" PRIu64, rates[RATE_BYTES],
			 rates[RATE_REQUESTS]);
	if (old == NULL && value[0] != '\0' && mgmt->limits->nr == RATE_LIMITS_MAX)
		return -DER_OVERFLOW;
	rep->had_none = old == NULL && value[0] == '\0';
	rep->user_unseen = value[0] != '\0' && !ms_user_seen(mgmt, subject.user);
	snprintf(name, sizeof(name), LIMIT_ATTR "%s:%s", subject.user, subject.job);
	return attr_commit(mgmt, req, name, value);
}

static int co_fn
change(struct mgmt *mgmt, struct ms_req *req, Share__LimitsRep *rep)
{
	const Share__LimitsReq *msg = req->msg;
	char value[VALUE_LEN];

	if (msg->rebuild_pct > REBUILD_PCT_MAX || (msg->limit != NULL && msg->rebuild_pct != 0))
		return -DER_INVAL;
	if (msg->limit != NULL)
		return limit_set(mgmt, req, msg->limit, rep);
	snprintf(value, sizeof(value), "%u", msg->rebuild_pct);
	return msg->rebuild_pct != 0 ? attr_commit(mgmt, req, REBUILD_ATTR, value) : 0;
}

static int
list(struct mgmt *mgmt, struct ms_req *req, Share__LimitsRep *rep)
{
	Share__Limit **msgs =
	    (Share__Limit **)arena_alloc(&req->arena, RATE_LIMITS_MAX * sizeof(Share__Limit *));
	const struct ms_limits *limits = ms_limits(mgmt);

	if (msgs == NULL || limits == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < limits->nr; i++) {
		struct job_subject *subject =
		    arena_dup(&req->arena, &limits->all[i].subject, sizeof(*subject));

		msgs[i] = ms_new(req, Share__Limit, share__limit__init);
		if (subject == NULL || msgs[i] == NULL)
			return -DER_NOMEM;
		msgs[i]->user = subject->user;
		msgs[i]->job = subject->job;
		msgs[i]->bytes = limits->all[i].units[RATE_BYTES].limit;
		msgs[i]->requests = limits->all[i].units[RATE_REQUESTS].limit;
	}
	rep->limits = msgs;
	rep->n_limits = limits->nr;
	rep->rebuild_pct = limits->rebuild_pct ?: FAIR_REBUILD_PCT;
	req->reply = &rep->base;
	return 0;
}

int co_fn
svc_limits(struct mgmt *mgmt, struct ms_req *req)
{
	const Share__LimitsReq *msg = req->msg;
	Share__LimitsRep *rep = ms_new(req, Share__LimitsRep, share__limits_rep__init);
	int rc = 0;

	if (rep == NULL)
		return -DER_NOMEM;
	co_mutex_lock(&mgmt->limits_lock); /* a change builds on the one before */
	if (!state_result_known(mgmt->st, msg->id))
		rc = change(mgmt, req, rep);
	co_mutex_unlock(&mgmt->limits_lock);
	return rc != 0 ? rc : list(mgmt, req, rep);
}
