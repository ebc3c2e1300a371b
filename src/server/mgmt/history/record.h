/*
 * Builds an entry of the history of administrative changes (README.md). Both the management service
 * and daos_server use this.
 */
#ifndef MGMT_HISTORY_RECORD_H
#define MGMT_HISTORY_RECORD_H

#include "proto/history.pb-c.h"
#include "proto/mgmt.pb-c.h"

/* The history's log lines name users, so the status page must not show them. */
#define HISTORY_FACILITY "history"

enum { RECORD_NAME_LEN = 128, RECORD_DETAILS_LEN = 400, RECORD_PACKED_MAX = 2048 };

/* The strings of msg point to the arrays, so a record must not be copied. */
struct change_record {
	History__Entry msg;
	char user[RECORD_NAME_LEN], certificate[RECORD_NAME_LEN];
	char node[RECORD_NAME_LEN], address[RECORD_NAME_LEN], job[RECORD_NAME_LEN];
	char operation[RECORD_NAME_LEN], pool[RECORD_NAME_LEN], container[RECORD_NAME_LEN];
	char details[RECORD_DETAILS_LEN];
};

void record_init(struct change_record *r);
/* Sets one of the names, and cuts a long one. text may be NULL. */
void record_name(char name[RECORD_NAME_LEN], const char *text);
/* Appends a word to the details. They end with "..." if they had to be cut. */
void record_detail(struct change_record *r, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Appends a property, which need not be valid, as NAME:VALUE. An ACL appears as its entries. */
void record_prop(struct change_record *r, const Mgmt__Prop *prop);
/* Return a hash of the user, job, operation, pool, container and details. The node is left out. */
uint64_t record_hash(const struct change_record *r, uint64_t seed);
/* Writes it to the log of this process as one line. */
void record_log(const struct change_record *r);

#endif
