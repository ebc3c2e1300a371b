/*
 * A survey collects what all servers of a system have stored of its management service, so that a
 * recovery can choose the newest state. An image is that state in a file: a backup, a replica, or
 * an engine's copy (server/mgmt/recovery/README.md).
 */
#ifndef SERVER_CONTROL_SURVEY_H
#define SERVER_CONTROL_SURVEY_H

#include <jansson.h>

#include "server/control/recovery/holding.h"

enum { SURVEY_ERR_LEN = 1024 };

/* What one engine's storage holds (holding.h), and on which server. */
struct found {
	Rec__Holding *h;
	const char *host; /* NULL: this server */
};

/* An image, and where it is. */
struct candidate {
	Rec__Image *image;      /* if it is on another server, its state is fetched later */
	const struct found *at; /* NULL: it is the backup that the administrator gave */
	bool is_replica;
};

struct survey {
	const struct server_conf *conf;
	struct arena arena;
	Rec__Holding **local; /* one for each engine of the configuration */
	uuid_t system_uuid;
	Rec__Image *given;    /* a backup, or NULL */
	struct found **found; /* the storage of this system's ranks */
	uint32_t found_nr;
	json_t *asked;           /* an object that says for each host whether it has answered */
	json_t *callers;         /* an array of the hosts that have called the asked ones */
	const char *service_at;  /* a server through which the service answers, or NULL */
	const char *untrusted;   /* a running server whose certificate is refused, or NULL */
	struct candidate newest; /* its image is NULL if there is none */
	struct state *st;        /* the decoded state of `newest` */
	char err[SURVEY_ERR_LEN];
};

/* Read this server's storage. Call survey_fini() even after a failure. */
int survey_init(struct survey *s, const struct server_conf *conf);
/* Ask the servers of the configuration, those that have called them, and those that the newest
 * image names. */
int survey_ask(struct survey *s);
void survey_fini(struct survey *s);

/* Replace *best by c if c is newer, and its generation is at most generation_max. Each recovery
 * begins a new generation. */
void survey_consider(struct candidate *best, struct candidate c, uint64_t generation_max);
/* Return the newest image up to this generation. */
struct candidate survey_newest(const struct survey *s, uint64_t generation_max);
/* Decode an image into a new state, after fetching it if it is on another server. */
int survey_state(struct survey *s, struct candidate *c, struct state **ret_st);

const struct found *survey_rank(const struct survey *s, const struct st_rank *rank);
/* Tell whether nothing is known of a rank: its storage was not found, and its server did not
 * answer. */
bool survey_is_silent(const struct survey *s, const struct st_rank *rank);
/* Tell whether this storage was reverted: another rank knows of a later epoch (mark) than it
 * has. */
bool survey_is_outdated(const struct survey *s, const struct found *f);

/* Counts the replicas that the newest state lists, by their condition. */
struct quorum {
	uint32_t nr;
	uint32_t intact_nr;
	uint32_t outdated_nr; /* undamaged, but on reverted storage, so they do not vote */
	uint32_t running_nr;  /* of the intact ones */
	uint32_t silent_nr;
};
struct quorum survey_quorum(const struct survey *s);

/* Sets s->err, and returns rc. */
int survey_fail(struct survey *s, int rc, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Format a time as in "2026-03-14 09:00:00 UTC". */
const char *survey_time(uint64_t ms, char text[32]);

#endif
