/*
 * Finding a bucket's endpoint and its access keys, from the environment variables and configuration
 * files that AWS's tools use.
 */
#ifndef MOVER_S3_CONFIG_H
#define MOVER_S3_CONFIG_H

#include <jansson.h>
#include <limits.h>
#include <time.h>

#include "toolkit/s3_wire/text.h"

enum { SETTING_SIZE = 512, REGION_SIZE = 96, TOKEN_SIZE = 8192 };

struct s3_endpoint {
	bool tls;
	char host[2 * SETTING_SIZE];
	char path[2 * SETTING_SIZE]; /* of the bucket, without a slash at its end */
	char region[REGION_SIZE];
	char ca_bundle[PATH_MAX];
	uint32_t attempt_nr;
};

struct s3_credentials {
	char id[SETTING_SIZE], secret[SETTING_SIZE], token[TOKEN_SIZE];
	time_t expires;     /* 0: not known */
	const char *origin; /* for messages */
};

/* Read the endpoint, or the credentials, from the configuration, without a request. Returns NULL,
 * or an error text that the caller frees. */
char *endpoint_read(const char *bucket, struct s3_endpoint *ret);
char *credentials_read(struct s3_credentials *ret);

/* --- profile.c: what those two functions share --- */

/* A profile of the AWS files. Each section is a JSON object of strings, and of objects for the
 * groups of indented settings. */
struct profile {
	const char *name;
	json_t *config, *credentials; /* the sections of the two files */
	json_t *settings;             /* of this profile, from both */
	char *why;                    /* the first thing that is wrong */
};

void profile_read(struct profile *p);
/* Returns p->why. */
char *profile_fini(struct profile *p);
void profile_refuse(struct profile *p, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Return the section [KIND NAME] of the configuration file, or NULL. */
json_t *profile_section(const struct profile *p, const char *kind, const char *name);
/* Return the variable, or else the setting; NULL if they are missing or empty. Any argument may be
 * NULL. */
const char *setting_get(const char *variable, const json_t *section, const char *name);
/* Copy a value, which may be NULL. If it does not fit, record an error that calls it `what`. */
void setting_copy(struct profile *p, const char *what, const char *value, char *to, size_t size);
/* Split a text into words by a shell's rules for quotes, and add each as a name to `words`. Returns
 * false if a quote is not closed. */
bool words_split(const char *text, struct pairs *words);

#endif
