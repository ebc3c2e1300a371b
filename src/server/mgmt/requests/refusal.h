/*
 * Builds the replies that refuse an administrator's command. Each has one line with the reason,
 * which may name the ranks or clients that are in the way.
 */
#ifndef MGMT_REQUESTS_REFUSAL_H
#define MGMT_REQUESTS_REFUSAL_H

#include "server/mgmt/leader/leader.h"

enum { REFUSAL_LEN = 900, REFUSAL_NAME_MAX = 8, REFUSAL_NAME_LEN = 80 };

/* A list of up to REFUSAL_NAME_MAX different names. Initialize it with zeros. */
struct names {
	char v[REFUSAL_NAME_MAX][REFUSAL_NAME_LEN];
	uint32_t nr;
	bool more; /* further names did not fit */
};

/* Format a reason of up to REFUSAL_LEN bytes, and return rc. */
int reason_set(char *reason, int rc, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Make the reply of the request, with room for a reason. Returns NULL without memory. */
Mgmt__UpgradeRep *refusal_reply_new(struct ms_req *req);
void names_add(struct names *n, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void names_add_client(struct names *n, const struct st_handle *h);
/* Set the reason to the names, between the two texts. Returns false if there are no names. */
bool names_refuse(Mgmt__UpgradeRep *rep, const struct names *n, const char *before,
		  const char *after);
/* Like names_refuse(), with the text for ranks that run an older release. */
bool names_refuse_ranks(Mgmt__UpgradeRep *rep, const struct names *n);

#endif
