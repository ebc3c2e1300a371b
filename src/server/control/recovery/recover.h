/* Recovering the management service on this server, whose engines are stopped. */
#ifndef SERVER_CONTROL_RECOVER_H
#define SERVER_CONTROL_RECOVER_H

#include "server/control/recovery/survey.h"

enum { RECOVER_WAIT_S = 20 };

/*
 * Recover the management service, from s->given or else from the newest copy of its state on this
 * server.
 *
 * *ret_report has "source", "source_time", "rank", "complete", and the arrays of lines "newer" and
 * "warnings". If some servers were silent, the recovery is not complete until recover_resume().
 *
 * If the ranks are of two histories (histories.h), this keeps the one with keep_rank. With
 * MGMT_RANK_NONE, it keeps the one in which users have changed data.
 */
int recover_run(struct survey *s, bool force, uint32_t keep_rank, json_t **ret_report);

/* At the server's start: complete an unfinished recovery, if there is one. It waits up to
 * RECOVER_WAIT_S for silent servers, and returns -DER_CANCELED when pause() says true. */
int recover_resume(const struct server_conf *conf, bool (*pause)(void *arg), void *arg,
		   char err[CONF_ERR_LEN]);

#endif
