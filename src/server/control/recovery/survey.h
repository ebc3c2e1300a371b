/* What all servers of a system hold of its management service, as one of them finds it. */
#ifndef SERVER_CONTROL_SURVEY_H
#define SERVER_CONTROL_SURVEY_H

#include <jansson.h>

#include "server/control/recovery/holding.h"

enum { SURVEY_ERR_LEN = 1024 };

struct found {
	Rec__Holding *h;
	const char *host; /* NULL: this server */
};

/* An image, and where it is. */
struct candidate {
	Rec__Image *image;      /* of another server: without its state until it is fetched */
	const struct found *at; /* NULL: it was given */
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
	json_t *asked;           /* by host: whether it has answered */
	json_t *callers;         /* the hosts that have called those, as an array */
	const char *service_at;  /* a server through which the service answers, or NULL */
	const char *untrusted;   /* one that runs, but whose certificate is refused, or NULL */
	struct candidate newest; /* image NULL: there is none */
	struct state *st;        /* of newest */
	char err[SURVEY_ERR_LEN];
};

/* Read this server's storage. The survey is for survey_fini() whatever the result. */
int survey_init(struct survey *s, const struct server_conf *conf);
/* Ask the servers of the configuration, those that have called them, and those that the newest
 * image names. */
int survey_ask(struct survey *s);
void survey_fini(struct survey *s);

/* Make c the best one if it is newer, and of at most this generation. */
void survey_consider(struct candidate *best, struct candidate c, uint64_t generation_max);
/* Return the newest image up to this generation. */
struct candidate survey_newest(const struct survey *s, uint64_t generation_max);
/* Fetches the image if it is on another server. *ret_st is a new state. */
int survey_state(struct survey *s, struct candidate *c, struct state **ret_st);

const struct found *survey_rank(const struct survey *s, const struct st_rank *rank);
/* Has neither its storage been seen, nor its server answered? */
bool survey_is_silent(const struct survey *s, const struct st_rank *rank);
/* Tell whether another rank knows a mark that this storage lacks. */
bool survey_is_outdated(const struct survey *s, const struct found *f);

/* The replicas that the newest state has. */
struct quorum {
	uint32_t nr;
	uint32_t intact_nr;
	uint32_t outdated_nr; /* would be intact, but do not vote */
	uint32_t running_nr;  /* of the intact ones */
	uint32_t silent_nr;
};
struct quorum survey_quorum(const struct survey *s);

/* Sets s->err, and returns rc. */
int survey_fail(struct survey *s, int rc, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* "2026-03-14 09:00:00 UTC" */
const char *survey_time(uint64_t ms, char text[32]);

#endif
