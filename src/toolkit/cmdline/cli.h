/*
 * What every command line tool shares: a tree of verbs described by tables, options that may stand
 * anywhere on the line, one way to report an error, one way to print JSON.
 *
 *	--opt=value  --opt value  -ovalue  -o value  -o=value      and single flags combined: -jv
 *
 * Exit status: 0 for success and --help, 1 for every failure. With -j exactly one JSON document
 * goes to stdout:
 *
 *	{"response": ..., "error": null | text, "status": 0 | negative DER number}
 */
#ifndef TOOLKIT_CMDLINE_CLI_H
#define TOOLKIT_CMDLINE_CLI_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <jansson.h>

struct cli;
struct cli_address;

struct cli_opt {
	const char *name;  /* long name without dashes; the key for cli_value() */
	char letter;       /* 0 = none */
	const char *value; /* what the value is called in the help, NULL = a flag */
	const char *help;
	bool repeat;           /* may be given several times: cli_value_nth() */
	uint32_t names_args;   /* how many positionals it replaces, which cannot be given then */
	const char *no_effect; /* why it changes nothing; its user is told. NULL = it does */
};

/* Options of several tools. */
#define CLI_OPT_JSON_LOGGING                                                                       \
	{                                                                                          \
		.name = "json-logging", .letter = 'J', .help = "log lines as JSON",                \
		.no_effect = "log lines are text"                                                  \
	}
#define CLI_OPT_ALLOW_PROXY                                                                        \
	{                                                                                          \
		.name = "allow-proxy", .help = "use the proxy that the environment names",         \
		.no_effect = "servers are always asked directly"                                   \
	}

/* The list in which the help shows a command. */
enum cli_section {
	CLI_USUAL,
	CLI_REPAIRS,
	CLI_FOR_SCRIPTS, /* it exists only because scripts for DAOS call it */
};

/* A command or a group of commands. Tables end with an entry whose name is NULL. */
struct cli_cmd {
	const char *name;
	const char *aliases;         /* comma separated, NULL = none */
	const char *help;            /* one line */
	const char *args;            /* positionals in the usage line, NULL = none */
	const struct cli_opt *opts;  /* NULL = none */
	const struct cli_cmd *subs;  /* a group: its commands, run is NULL */
	int (*run)(struct cli *cli); /* 0 or an error number the tool gave to cli_fail(); returns
					cli_fail(...)'s value */
	uint32_t args_min, args_max; /* how many positionals; more is an error */
	/* Not NULL: a word with dashes that is no option is a positional. The help shows this text.
	 */
	const char *words;
	enum cli_section section;
	void (*help_more)(void); /* prints more of the help; may be NULL */
	/* It changes a whole container, so it takes no path below the top or into a snapshot. With
	 * whole_with, that holds only if this option is given. */
	bool whole_container;
	const char *whole_with;
};

struct cli_tool {
	const char *name;  /* "daos": as in "ERROR: daos: ..." */
	const char *title; /* "DAOS CLI": as in version output */
	const char *help;
	/* global options besides -h/--help and -j/--json, which every tool has */
	const struct cli_opt *opts;
	const struct cli_cmd *cmds;
	int (*begin)(struct cli *cli); /* before any command; NULL = nothing */
	/* run this one when no command is named; NULL = that is an error */
	const char *default_cmd;
	/* what to do about an error (-DER_...): appended to it, "" = nothing; may be NULL */
	const char *(*advice)(int der);
	/* Find the container of a path. NULL: the tool takes no addresses (address.c). */
	int (*resolve)(struct cli *cli, const char *path, struct cli_address *ret);
	const char *const *examples; /* whole command lines, and then NULL; may be NULL */
	/* after any command; der is 0, or its error if that may need cli_explain(); may be NULL */
	void (*end)(struct cli *cli, const char *command, int der);
};

/* Tell whether the command, with its options, changes a whole container. */
bool cli_changes_whole_container(const struct cli *cli);

/* Parse, run, report. Returns the exit status. */
int cli_main(const struct cli_tool *tool, int argc, char **argv);

/* --- for commands --- */
const char *cli_value(const struct cli *cli, const char *opt); /* NULL when not given */
const char *cli_value_nth(const struct cli *cli, const char *opt, uint32_t n);
bool cli_flag(const struct cli *cli, const char *opt);
/* Only as a global option, not as one of the same name that the command has. */
bool cli_flag_global(const struct cli *cli, const char *opt);
uint32_t cli_arg_nr(const struct cli *cli);
const char *cli_arg(const struct cli *cli, uint32_t i); /* NULL when there is none */
bool cli_json(const struct cli *cli);
const struct cli_tool *cli_tool(const struct cli *cli);
/* The name of the command in its table, also if the user has typed an alias. */
const char *cli_command(const struct cli *cli);

/* Where human output goes: stdout, or nowhere with -j. */
FILE *cli_out(struct cli *cli);
/* The response of a -j run; takes the reference. May be given together with an error. */
void cli_respond(struct cli *cli, json_t *response);
/* Instead, for a response that is a long array: print its next item at once. Takes the reference.
 */
void cli_respond_item(struct cli *cli, json_t *item);
/* Answer the command "version". Scripts parse the line of DAOS, which ends with `more`, so the
 * product's own version goes to stderr. */
void cli_version(struct cli *cli, const char *name, const char *more);
/* Report a failure; der: negative DER number, or 0 when there is none (status -1025 in JSON). The
 * text does not end in a newline and is printed as "ERROR: tool: text". Returns der, or -1025 for
 * 0, so that commands can return it. */
int cli_fail(struct cli *cli, int der, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* The same with ": DER_NAME(-number): description" appended. */
int cli_fail_der(struct cli *cli, int der, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* The same with ": errno N (text)" appended; en is a positive errno. */
int cli_fail_errno(struct cli *cli, int en, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Append to the error that was reported last, as in "; the reason; the remedy". Returns its status.
 * Unless the text is empty, the tool's function `end` then adds nothing. */
int cli_explain(struct cli *cli, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Report that this is no label, with the rule. */
int cli_fail_label(struct cli *cli, int der, const char *text);

/* --- text from users --- */
bool cli_is_utf8(const char *text);
/* JSON holds only UTF-8. If the text is not, its bytes above ASCII become "\xNN". NULL gives "". */
json_t *cli_json_text(const char *text);
/* Returns a copy that cannot steer a terminal: control characters become "\xNN", and so do all
 * bytes above ASCII if the text is not UTF-8. NULL gives "". Tables and blocks do this by
 * themselves. */
char *cli_printable(const char *text);

/* --- tables: header, dashes as wide as each title, padded columns --- */
struct cli_table;
struct cli_table *cli_table_create(const char *const *titles, uint32_t col_nr);
/* Leaves the last column unpadded, for cells of very different lengths. */
void cli_table_ragged(struct cli_table *t);
void cli_table_row(struct cli_table *t, const char *const *cells);
void cli_table_print(const struct cli_table *t, FILE *out, const char *indent);
void cli_table_destroy(struct cli_table *t);
/* Print the table and destroy it. If it has no rows, `none` is printed instead, unless it is NULL.
 */
void cli_table_end(struct cli_table *t, FILE *out, const char *none);
/* "  Key : value" blocks: a title line may precede; keys padded to equal width. */
struct cli_pair {
	const char *key;
	const char *value;
};
void cli_pairs_print(FILE *out, const char *indent, const struct cli_pair *pairs, uint32_t nr);

/* A name between two lines of dashes. */
void cli_heading_print(FILE *out, const char *indent, const char *name);
/* The result of a network scan: "Interfaces" and "Providers". */
void cli_fabric_print(FILE *out, const char *host, const json_t *scan);

/* --- rank lists (sizes: base/bytes.h) --- */
/* "0-2,5" from a sorted or unsorted list; brackets: "[0-2,5]" when there is more than one rank.
 * malloced. */
char *cli_ranks_text(const uint32_t *ranks, uint32_t nr, bool brackets);
/* The reverse; 0 or -DER_INVAL. Accepts brackets. *ret_ranks malloced, sorted, unique. */
int cli_ranks_parse(const char *text, uint32_t **ret_ranks, uint32_t *ret_nr);
json_t *cli_json_ranks(const uint32_t *ranks, uint32_t nr);
/* As cli_ranks_text(), for an array of integers. */
char *cli_json_ranks_text(const json_t *ranks, bool brackets);

#endif
