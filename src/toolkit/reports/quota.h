/* Usage and quotas for people and scripts: shared by `daos`, `dmg` and `daos_server`. */
#ifndef TOOLKIT_REPORTS_QUOTA_H
#define TOOLKIT_REPORTS_QUOTA_H

#include "toolkit/cmdline/cli.h"
#include "proto/quota_defs.h"

/* Build a report. A *report* is {"usage": [row, ...], "missing_ranks": [...]}; row_json() in
 * quota.c defines a row's members. This adds one page of rows to the report, or to a new report if
 * report is NULL, and returns the report. */
json_t *usage_report_add(json_t *report, const Quota__UsageRep *rep);
/* Add the engines' estimates to a container's row. */
void usage_overhead_add(json_t *row, const Quota__Overhead *overhead);
/* Return the first row of that kind, or NULL. name NULL: any. */
json_t *usage_row_find(const json_t *report, enum quota_kind kind, const char *name);

enum { USAGE_TEXT_LEN = 96 };
/* Write a member of a row as "1.5 GiB", or "-" if it is null. Returns text. */
const char *usage_value_text(const json_t *row, const char *member, char text[USAGE_TEXT_LEN]);
/* Write a row's usage as "1.5 GiB", or with a quota as "1.5 GiB of 10 GiB (15%)". Returns text. */
const char *usage_text(const json_t *row, enum quota_unit unit, char text[USAGE_TEXT_LEN]);
void usage_table_print(FILE *out, const json_t *report);
/* Print what the figures mean, and which ranks they lack. */
void usage_notes_print(FILE *out, const json_t *report);
/* Warn if the row's usage has reached a limit. row may be NULL. */
void usage_warn_if_over(const json_t *row);

/* Parse a limit as users write it; "none" and 0 give 0. what: the option or property, for the
 * error. */
int quota_value_parse(struct cli *cli, const char *what, const char *text, enum quota_unit unit,
		      uint64_t *ret_value);

/* Say how much of a container's row only snapshots hold, and how much waits for parity. */
void usage_overhead_print(FILE *out, const json_t *row);

#endif
