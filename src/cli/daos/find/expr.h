/* The expression of `daos filesystem find`, in the language of GNU find. */
#ifndef CLI_DAOS_EXPR_H
#define CLI_DAOS_EXPR_H

#include <regex.h>

#include "base/time_units.h"
#include "cli/daos/find/search.h"

enum { EXPR_NODES_MAX = 1024 };
constexpr int64_t SIGNED_SECOND_NS = SECOND_NS; /* a file may be from before 1970 */

enum expr_op {
	EXPR_AND,
	EXPR_OR,
	EXPR_NOT,
	EXPR_TRUE,
	EXPR_FALSE,
	EXPR_NAME,
	EXPR_PATH,
	EXPR_REGEX,
	EXPR_RANGE, /* the field, masked, lies between lo and hi */
	EXPR_LINKS, /* the same for the link count */
	EXPR_EMPTY,
	EXPR_WEAKER,
	EXPR_PRUNE,
	/* Actions. */
	EXPR_PRINT,
	EXPR_PRINT0,
	EXPR_PRINTF,
	EXPR_DELETE,
	EXPR_QUIT,
};

struct expr {
	enum expr_op op;
	const struct expr *a, *b;
	const char *text; /* a pattern, or the format */
	bool any_case;
	regex_t *regex;
	enum dfs_field field;
	uint32_t mask;  /* 0: all bits */
	int64_t lo, hi; /* times are in nanoseconds */
};

/* A parsed expression with its global options. */
struct program {
	const struct expr *root;
	uint32_t min_depth, max_depth;
	bool uses_sizes, uses_times, uses_atimes, deletes;
	int64_t atimes_from_ns; /* the earliest time that an access time is compared with, or
				   INT64_MAX */
	uint32_t node_nr;
	struct expr nodes[EXPR_NODES_MAX];
};

/* Is the word the first of an expression, and no path? */
bool expr_begins(const char *word);
/* Parse the positional arguments from index `first` on into p, which must be zeroed. It reports its
 * errors. */
int expr_parse(struct cli *cli, uint32_t first, struct program *p);
void program_fini(struct program *p);

/* Memory for the part of an expression that the servers can test (cond.c). */
struct conds {
	uint32_t nr;
	size_t text_len;
	struct dfs_cond v[EXPR_NODES_MAX];
	char text[4096];
};
/* Return a condition for the servers that lets every entry pass on which the program may act. It is
 * NULL if all must pass. The result lies in mem, which must be zeroed. */
const struct dfs_cond *expr_cond(const struct program *p, struct conds *mem);

/* Check a format of -printf, and record in p what it uses. Returns the first unknown directive, or
 * NULL. */
const char *format_check(const char *format, struct program *p);
/* Print an entry in that format. top_len is the length of the path at which the walk began. */
void format_print(FILE *out, const char *format, const struct dfs_found *f, size_t top_len);
/* Return the letter of -type. */
char type_letter(mode_t mode);
/* Return the last name of a path, without the slashes after it. */
const char *last_name(const char *path, char name[PATH_MAX]);

#endif
