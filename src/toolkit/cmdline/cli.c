/*
 * Command lines by tables (see cli.h).
 *
 * One pass over the arguments: a word that is an option is looked up in the options of the command
 * path found so far and in the tool's own; a word that is not selects a sub-command while a group
 * is current, and is a positional afterwards. "--" ends option parsing. An option may stand before
 * its command, so the tree below is searched for one that is unknown so far. If several commands
 * have that name or letter and the first is the wrong one, the line is parsed again as that of each
 * command in turn.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <strings.h>

#include "base/err.h"
#include "toolkit/cmdline/address.h"
#include "toolkit/cmdline/exit.h"
#include "base/release.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/units.h"

enum {
	GIVEN_MAX = 256,
	ARG_MAX_NR = 256,
	DEPTH_MAX = 8,
};

struct given {
	const struct cli_opt *opt;
	const char *value; /* NULL for a flag */
};

struct cli {
	const struct cli_tool *tool;
	const struct cli_cmd *path[DEPTH_MAX];
	uint32_t path_nr;
	const struct cli_cmd *guess[DEPTH_MAX]; /* the path that the line is taken to have */
	uint32_t guess_nr;
	struct given given[GIVEN_MAX];
	uint32_t given_nr;
	const char *args[ARG_MAX_NR];
	uint32_t arg_nr;
	struct cli_address address;
	bool json;
	bool help;
	FILE *out;
	FILE *notes; /* in memory; NULL if there is none */
	char *notes_text;
	size_t notes_len;
	json_t *response;
	bool items_begun; /* the response is being printed */
	char *error;
	int status;
	int unexplained; /* the error as a DER number, or 0 once it has an explanation */
	bool failed;
	bool version;
};

static const struct cli_opt common_opts[] = {
    {"json", 'j', NULL, "print one JSON document", false},
    {"help", 'h', NULL, "show this help", false},
    {0},
};

static const struct cli_opt *
opt_find(const struct cli_opt *opts, const char *name, size_t len, char letter)
{
	for (; opts != NULL && opts->name != NULL; opts++) {
		if (letter != 0 && opts->letter == letter)
			return opts;
		if (letter == 0 && strlen(opts->name) == len && memcmp(opts->name, name, len) == 0)
			return opts;
	}
	return NULL;
}

/* Search a subtree: for options that stand before the command they belong to. */
static const struct cli_opt *
opt_find_below(const struct cli_cmd *cmds, const char *name, size_t len, char letter)
{
	const struct cli_opt *opt;

	for (; cmds != NULL && cmds->name != NULL; cmds++) {
		opt = opt_find(cmds->opts, name, len, letter);
		if (opt == NULL)
			opt = opt_find_below(cmds->subs, name, len, letter);
		if (opt != NULL)
			return opt;
	}
	return NULL;
}

static const struct cli_opt *
opt_lookup(const struct cli *cli, const char *name, size_t len, char letter)
{
	const struct cli_opt *opt;
	uint32_t i;

	for (i = cli->path_nr; i > 0; i--) {
		opt = opt_find(cli->path[i - 1]->opts, name, len, letter);
		if (opt != NULL)
			return opt;
	}
	opt = opt_find(cli->tool->opts, name, len, letter);
	if (opt == NULL)
		opt = opt_find(common_opts, name, len, letter);
	for (i = cli->guess_nr; opt == NULL && i > cli->path_nr; i--)
		opt = opt_find(cli->guess[i - 1]->opts, name, len, letter);
	if (opt == NULL && cli->guess_nr == 0 &&
	    (cli->path_nr == 0 || cli->path[cli->path_nr - 1]->run == NULL))
		opt = opt_find_below(cli->path_nr == 0 ? cli->tool->cmds
						       : cli->path[cli->path_nr - 1]->subs,
				     name, len, letter);
	return opt;
}

static bool
is_global(const struct cli *cli, const struct cli_opt *opt)
{
	return opt_find(cli->tool->opts, opt->name, strlen(opt->name), 0) == opt;
}

static bool
name_matches(const struct cli_cmd *cmd, const char *word)
{
	const char *p = cmd->aliases;
	size_t len = strlen(word);

	if (strcmp(cmd->name, word) == 0)
		return true;
	while (p != NULL && *p != '\0') {
		size_t n = strcspn(p, ",");

		if (n == len && memcmp(p, word, len) == 0)
			return true;
		p += n + (p[n] == ',');
	}
	return false;
}

static const struct cli_cmd *
cmd_find(const struct cli_cmd *cmds, const char *word)
{
	for (; cmds != NULL && cmds->name != NULL; cmds++)
		if (name_matches(cmds, word))
			return cmds;
	return NULL;
}

static const struct cli_cmd *
cmd_current(const struct cli *cli)
{
	return cli->path_nr == 0 ? NULL : cli->path[cli->path_nr - 1];
}

static const struct cli_cmd *
cmd_choices(const struct cli *cli)
{
	const struct cli_cmd *cmd = cmd_current(cli);

	if (cmd == NULL)
		return cli->tool->cmds;
	return cmd->run == NULL ? cmd->subs : NULL;
}

/* "a, b or c" of the commands that could stand here. */
static void
choices_text(const struct cli_cmd *cmds, char *buf, size_t len)
{
	size_t used = 0;

	buf[0] = '\0';
	for (; cmds != NULL && cmds->name != NULL && used < len; cmds++) {
		const char *sep = used == 0 ? "" : cmds[1].name == NULL ? " or " : ", ";

		used += snprintf(buf + used, len - used, "%s%s", sep, cmds->name);
	}
}

static int
fail_v(struct cli *cli, int der, const char *tail, const char *fmt, va_list ap)
{
	char *text = NULL;
	char *all = NULL;

	if (vasprintf(&text, fmt, ap) < 0)
		text = NULL;
	if (asprintf(&all, "%s%s", text == NULL ? "out of memory" : text, tail) < 0)
		all = NULL;
	free(text);
	free(cli->error);
	cli->error = all;
	cli->status = der != 0 ? der : -1025;
	cli->unexplained = cli->status;
	cli->failed = true;
	return cli->status;
}

int
cli_explain(struct cli *cli, const char *fmt, ...)
{
	char text[1024], *all;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (text[0] != '\0' && cli->error != NULL &&
	    asprintf(&all, "%s%s", cli->error, text) >= 0) {
		free(cli->error);
		cli->error = all;
		cli->unexplained = 0;
	}
	return cli->status;
}

int
cli_fail_label(struct cli *cli, int der, const char *text)
{
	return cli_fail(cli, der,
			"invalid label \"%s\"; a label has 1 to 127 letters, digits or characters "
			"of \"._:-\", and is not a UUID",
			text);
}

int
cli_fail(struct cli *cli, int der, const char *fmt, ...)
{
	va_list ap;
	int rc;

	va_start(ap, fmt);
	rc = fail_v(cli, der, "", fmt, ap);
	va_end(ap);
	return rc;
}

static const char *
advice(const struct cli *cli, int der)
{
	return cli->tool->advice != NULL ? cli->tool->advice(der) : "";
}

int
cli_fail_der(struct cli *cli, int der, const char *fmt, ...)
{
	char tail[512];
	va_list ap;
	int rc;

	snprintf(tail, sizeof(tail), ": %s(%d): %s%s", err_name(der), der, err_text(der),
		 advice(cli, der));
	va_start(ap, fmt);
	rc = fail_v(cli, der, tail, fmt, ap);
	va_end(ap);
	return rc;
}

int
cli_fail_errno(struct cli *cli, int en, const char *fmt, ...)
{
	char tail[512];
	va_list ap;
	int rc;

	snprintf(tail, sizeof(tail), ": errno %d (%s)%s", en, strerror(en),
		 advice(cli, en == ETIMEDOUT ? -DER_TIMEDOUT : 0));
	va_start(ap, fmt);
	rc = fail_v(cli, 0, tail, fmt, ap);
	va_end(ap);
	if (en == EINVAL)
		cli->unexplained = -DER_INVAL;
	return rc;
}

static int
give(struct cli *cli, const struct cli_opt *opt, const char *value)
{
	if (cli->given_nr == GIVEN_MAX)
		return cli_fail(cli, 0, "too many options");
	cli->given[cli->given_nr].opt = opt;
	cli->given[cli->given_nr].value = value;
	cli->given_nr++;
	if (strcmp(opt->name, "json") == 0)
		cli->json = true;
	if (strcmp(opt->name, "help") == 0)
		cli->help = true;
	return 0;
}

/* --name, --name=value, --name value */
static int
parse_long(struct cli *cli, char **argv, int argc, int *i)
{
	const char *word = argv[*i] + 2;
	size_t len = strcspn(word, "=");
	const struct cli_opt *opt = opt_lookup(cli, word, len, 0);

	if (opt == NULL)
		return cli_fail(cli, 0, "unknown flag `%.*s'", (int)len, word);
	if (opt->value == NULL) {
		if (word[len] == '=')
			return cli_fail(cli, 0, "bool flag `--%s' cannot have an argument",
					opt->name);
		return give(cli, opt, NULL);
	}
	if (word[len] == '=')
		return give(cli, opt, word + len + 1);
	if (*i + 1 >= argc)
		return cli_fail(cli, 0, "expected argument for flag `--%s'", opt->name);
	return give(cli, opt, argv[++*i]);
}

/* -v, -vj, -ovalue, -o value, -o=value */
static int
parse_short(struct cli *cli, char **argv, int argc, int *i)
{
	const char *p;
	int rc;

	for (p = argv[*i] + 1; *p != '\0'; p++) {
		const struct cli_opt *opt = opt_lookup(cli, NULL, 0, *p);

		if (opt == NULL)
			return cli_fail(cli, 0, "unknown flag `%c'", *p);
		if (opt->value == NULL) {
			rc = give(cli, opt, NULL);
			if (rc != 0)
				return rc;
			continue;
		}
		if (p[1] != '\0')
			return give(cli, opt, p[1] == '=' ? p + 2 : p + 1);
		if (*i + 1 >= argc)
			return cli_fail(cli, 0, "expected argument for flag `-%c'", *p);
		return give(cli, opt, argv[++*i]);
	}
	return 0;
}

static int
parse_word(struct cli *cli, const char *word)
{
	const struct cli_cmd *choices = cmd_choices(cli);
	const struct cli_cmd *cmd;
	char text[1024];

	if (choices == NULL) {
		if (cli->arg_nr == ARG_MAX_NR)
			return cli_fail(cli, 0, "too many arguments");
		cli->args[cli->arg_nr++] = word;
		return 0;
	}
	cmd = cmd_find(choices, word);
	if (cmd == NULL && strcmp(word, "help") == 0) {
		cli->help = true;
		return 0;
	}
	if (cmd == NULL) {
		choices_text(choices, text, sizeof(text));
		return cli_fail(cli, 0, "Unknown command `%s'. Please specify one command of: %s",
				word, text);
	}
	cli->path[cli->path_nr++] = cmd;
	return 0;
}

/* Is a word with dashes a part of the command's own language? */
static bool
is_own_word(const struct cli *cli, const char *w)
{
	const struct cli_cmd *cmd = cmd_current(cli);

	if (cmd == NULL || cmd->words == NULL || w[0] != '-' || w[1] == '\0')
		return false;
	if (w[1] == '-')
		return opt_lookup(cli, w + 2, strcspn(w + 2, "="), 0) == NULL;
	return w[2] != '\0' || opt_lookup(cli, NULL, 0, w[1]) == NULL;
}

/* A tool without the command "version" has the option too. */
static int
parse_version(struct cli *cli)
{
	cli->version = cmd_find(cli->tool->cmds, "version") == NULL;
	return cli->version ? 0 : parse_word(cli, "version");
}

static int
parse(struct cli *cli, int argc, char **argv)
{
	bool words_only = false;
	int rc = 0;
	int i;

	cli->path_nr = cli->given_nr = cli->arg_nr = 0;
	cli->json = cli->help = cli->failed = false;
	for (i = 1; i < argc && rc == 0; i++) {
		const char *w = argv[i];

		if (!words_only && strcmp(w, "--") == 0)
			words_only = true;
		else if (!words_only && cli->path_nr == 0 && strcmp(w, "--version") == 0)
			rc = parse_version(cli);
		else if (is_own_word(cli, w))
			rc = parse_word(cli, w);
		else if (!words_only && w[0] == '-' && w[1] == '-')
			rc = parse_long(cli, argv, argc, &i);
		else if (!words_only && w[0] == '-' && w[1] != '\0')
			rc = parse_short(cli, argv, argc, &i);
		else
			rc = parse_word(cli, w);
	}
	return rc;
}

/* The first option that was given and is not one of the command, or NULL. */
static const struct cli_opt *
opt_foreign(const struct cli *cli)
{
	for (uint32_t i = 0; i < cli->given_nr; i++) {
		const struct cli_opt *o = cli->given[i].opt;

		if (!is_global(cli, o) && opt_lookup(cli, o->name, strlen(o->name), 0) != o)
			return o;
	}
	return NULL;
}

/* Is the line that of one of these commands, or of one below them? */
static bool
parse_as_one_of(struct cli *cli, const struct cli_cmd *cmds, uint32_t depth, int argc, char **argv)
{
	for (; cmds != NULL && cmds->name != NULL; cmds++) {
		cli->guess[depth] = cmds;
		cli->guess_nr = depth + 1;
		if (cmds->run == NULL ? parse_as_one_of(cli, cmds->subs, depth + 1, argc, argv)
				      : parse(cli, argc, argv) == 0 && cmd_current(cli) == cmds)
			return true;
	}
	return false;
}

static int
parse_line(struct cli *cli, int argc, char **argv)
{
	if (parse(cli, argc, argv) == 0 && opt_foreign(cli) == NULL)
		return 0;
	if (parse_as_one_of(cli, cli->tool->cmds, 0, argc, argv))
		return 0;
	cli->guess_nr = 0;
	return parse(cli, argc, argv);
}

/* Positionals beside options that replace some of them: one of the two would be ignored. */
static int
check_replaced(struct cli *cli, const struct cli_cmd *cmd)
{
	uint32_t replaced = 0;

	for (uint32_t i = 0; i < cli->given_nr; i++) {
		const struct cli_opt *o = cli->given[i].opt;

		replaced += o->names_args;
		if (o->names_args > 0 && cli->arg_nr + replaced > cmd->args_max && cli->arg_nr > 0)
			return cli_fail(cli, 0,
					"--%s cannot be combined with \"%s\": both name what to "
					"work on",
					o->name, cli->args[0]);
	}
	return 0;
}

int
cli_arg_to_option(struct cli *cli, const struct cli_opt *opt)
{
	const char *value = cli->args[0];

	memmove((void *)cli->args, (void *)(cli->args + 1), --cli->arg_nr * sizeof(cli->args[0]));
	return give(cli, opt, value);
}

int
cli_arg_replace(struct cli *cli, const char *first, const char *second)
{
	if (second != NULL && cli->arg_nr == ARG_MAX_NR)
		return cli_fail(cli, 0, "too many arguments");
	if (second != NULL) {
		memmove((void *)(cli->args + 1), (void *)cli->args,
			cli->arg_nr++ * sizeof(cli->args[0]));
		cli->args[1] = second;
	}
	cli->args[0] = first;
	return 0;
}

/* After the command is known: does each given option belong to it? And are there as many
 * positionals as it takes? */
static int
check(struct cli *cli)
{
	const struct cli_cmd *cmd = cmd_current(cli);
	const struct cli_opt *foreign = opt_foreign(cli);
	char text[1024];

	if (cmd == NULL || cmd->run == NULL) {
		choices_text(cmd_choices(cli), text, sizeof(text));
		return cli_fail(cli, 0, "Please specify one command of: %s", text);
	}
	if (foreign != NULL)
		return cli_fail(cli, 0, "unknown flag `%s'", foreign->name);
	if (cli->tool->resolve != NULL && address_take(cli, cmd, &cli->address) != 0)
		return cli->status;
	if (cli->arg_nr < cmd->args_min)
		return cli_fail(cli, 0, "missing argument: %s takes %s", cmd->name,
				cmd->args == NULL ? "none" : cmd->args);
	if (cli->arg_nr > cmd->args_max)
		return cli_fail(cli, 0, "unexpected argument \"%s\"%s%s", cli->args[cmd->args_max],
				cmd->args == NULL ? "" : ": it takes ",
				cmd->args == NULL ? "" : cmd->args);
	return check_replaced(cli, cmd);
}

/* Scripts may give options that mean nothing here; whoever reads what they say should know. */
static void
note_no_effect(const struct cli *cli)
{
	for (uint32_t i = 0; i < cli->given_nr; i++) {
		const struct cli_opt *o = cli->given[i].opt;

		if (o->no_effect != NULL)
			fprintf(stderr, "NOTE: %s: --%s has no effect: %s\n", cli->tool->name,
				o->name, o->no_effect);
	}
}

static void
help_opts(const struct cli *cli, const struct cli_opt *opts, const char *title)
{
	if (opts == NULL || opts->name == NULL)
		return;
	printf("\n%s:\n", title);
	for (; opts->name != NULL; opts++) {
		/* The letter may belong to another option here. */
		bool letter = opts->letter != 0 && opt_lookup(cli, NULL, 0, opts->letter) == opts;
		char left[64];

		snprintf(left, sizeof(left), "%c%c%s --%s%s%s", letter ? '-' : ' ',
			 letter ? opts->letter : ' ', letter ? "," : " ", opts->name,
			 opts->value != NULL ? "=" : "", opts->value != NULL ? opts->value : "");
		printf("  %-34s %s%s\n", left, opts->help,
		       opts->no_effect != NULL ? " (no effect)" : "");
	}
}

static void
help_cmds(const struct cli_cmd *c, enum cli_section section, const char *title)
{
	for (; c != NULL && c->name != NULL; c++) {
		if (c->section != section)
			continue;
		printf("%s  %-16s %s", title, c->name, c->help);
		if (c->aliases != NULL)
			printf(" (aliases: %s)", c->aliases);
		printf("\n");
		title = "";
	}
}

static void
help_examples(const struct cli *cli)
{
	const char *title = "\nExample:\n";

	for (const char *const *e = cli->tool->examples; e != NULL && *e != NULL; e++) {
		const char *rest = *e + strlen(cli->tool->name);
		uint32_t i = 0;

		for (; i < cli->path_nr && rest[0] == ' '; i++) {
			const size_t len = strcspn(++rest, " ");

			if (len != strlen(cli->path[i]->name) ||
			    memcmp(rest, cli->path[i]->name, len) != 0)
				break;
			rest += len;
		}
		if (i == cli->path_nr) {
			printf("%s  %s\n", title, *e);
			title = "";
		}
	}
}

static void
help(const struct cli *cli)
{
	const struct cli_cmd *cmd = cmd_current(cli);
	uint32_t i;

	printf("Usage:\n  %s [OPTIONS]", cli->tool->name);
	for (i = 0; i < cli->path_nr; i++)
		printf(" %s", cli->path[i]->name);
	if (cmd_choices(cli) != NULL)
		printf(" <command>");
	else if (cmd->opts != NULL)
		printf(" [%s-OPTIONS]", cmd->name);
	if (cmd != NULL && cmd->run != NULL && cmd->args != NULL)
		printf(" %s", cmd->args);
	printf("\n\n%s\n", cmd == NULL ? cli->tool->help : cmd->help);
	if (cmd != NULL && cli->tool->resolve != NULL && cmd->args != NULL &&
	    strstr(cmd->args, "<container") != NULL)
		printf("A path in a mount, or daos://POOL/CONTAINER, can stand for both labels.\n");
	if (cmd != NULL && cmd->words != NULL)
		printf("\n%s", cmd->words);
	help_opts(cli, cli->tool->opts, "Application Options");
	help_opts(cli, common_opts, "Help Options");
	for (i = 0; i < cli->path_nr; i++)
		help_opts(cli, cli->path[i]->opts, "Command Options");
	help_cmds(cmd_choices(cli), CLI_USUAL, "\nAvailable commands:\n");
	help_cmds(cmd_choices(cli), CLI_REPAIRS, "\nCommands for repairs:\n");
	help_cmds(cmd_choices(cli), CLI_FOR_SCRIPTS,
		  "\nCommands that exist only for scripts of DAOS:\n");
	if (cmd != NULL && cmd->help_more != NULL)
		cmd->help_more();
	if (cmd_choices(cli) == NULL)
		help_examples(cli);
}

void
cli_respond_item(struct cli *cli, json_t *item)
{
	if (cli->json) {
		fputs(cli->items_begun ? ",\n    " : "{\n  \"response\": [\n    ", stdout);
		cli->items_begun = true;
		json_dumpf(item != NULL ? item : json_null(), stdout, JSON_ENCODE_ANY);
	}
	json_decref(item);
}

static void
items_end(const struct cli *cli)
{
	json_auto_t *error = cli->failed ? cli_json_text(cli->error) : json_null();

	fputs("\n  ],\n  \"error\": ", stdout);
	json_dumpf(error, stdout, JSON_ENCODE_ANY);
	printf(",\n  \"status\": %d\n}\n", cli->failed ? cli->status : 0);
}

FILE *
cli_notes(const struct cli *cli)
{
	return cli->notes != NULL ? cli->notes : stderr;
}

void
cli_notes_flush(const struct cli *cli)
{
	if (cli->notes == NULL || fflush(cli->notes) != 0)
		return;
	fwrite(cli->notes_text, 1, cli->notes_len, stderr);
	rewind(cli->notes);
}

static int
report(struct cli *cli)
{
	if (cli->items_begun)
		items_end(cli);
	if (cli->json && !cli->items_begun) {
		json_auto_t *doc = json_object();

		json_object_set_new(doc, "response",
				    cli->response != NULL ? cli->response : json_null());
		json_object_set_new(doc, "error",
				    cli->failed ? cli_json_text(cli->error) : json_null());
		json_object_set_new(doc, "status", json_integer(cli->failed ? cli->status : 0));
		json_dumpf(doc, stdout, JSON_INDENT(2) | JSON_REAL_PRECISION(15));
		printf("\n");
	} else {
		json_decref(cli->response);
	}
	cli->response = NULL;
	fflush(stdout);
	if (cli->failed)
		fprintf(stderr, "ERROR: %s: %s\n", cli->tool->name,
			cli->error == NULL ? "out of memory" : cli->error);
	else
		cli_notes_flush(cli);
	return cli->failed ? 1 : 0;
}

void
cli_exit(struct cli *cli)
{
	_Exit(report(cli));
}

int
cli_main(const struct cli_tool *tool, int argc, char **argv)
{
	struct cli *cli = calloc(1, sizeof(*cli));
	int rc;

	if (cli == NULL) {
		fprintf(stderr, "ERROR: %s: out of memory\n", tool->name);
		return 1;
	}
	/* A socket or a file must not take the place of a closed standard descriptor. */
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		if (fcntl(fd, F_GETFD) < 0)
			open("/dev/null", O_RDWR);
	cli->tool = tool;
	cli->out = stdout;
	cli->notes = open_memstream(&cli->notes_text, &cli->notes_len);
	rc = parse_line(cli, argc, argv);
	if (rc == 0 && cli->version) {
		printf("%s, " RELEASE_TITLE "\n", tool->name);
		goto out;
	}
	if (rc == 0 && cli->path_nr == 0 && tool->default_cmd != NULL && !cli->help)
		rc = parse_word(cli, tool->default_cmd);
	if (rc == 0 && cli->help) {
		help(cli);
		goto out;
	}
	if (rc == 0)
		rc = check(cli);
	if (rc == 0) {
		if (cli->json)
			cli->out = fopen("/dev/null", "w");
		if (cli->out == NULL)
			cli->out = stdout;
		note_no_effect(cli);
		if (tool->begin != NULL)
			rc = tool->begin(cli);
		if (rc == 0)
			rc = cmd_current(cli)->run(cli);
		if (rc != 0 && !cli->failed)
			cli_fail_der(cli, rc, "%s failed", cmd_current(cli)->name);
		if (tool->end != NULL)
			tool->end(cli, cmd_current(cli)->name, cli->failed ? cli->unexplained : 0);
		if (cli->out != stdout)
			fclose(cli->out);
	}
	rc = report(cli);
out:
	if (cli->notes != NULL)
		fclose(cli->notes);
	free(cli->notes_text);
	free(cli->error);
	free(cli);
	return rc;
}

const char *
cli_value_nth(const struct cli *cli, const char *opt, uint32_t n)
{
	uint32_t i;

	for (i = 0; i < cli->given_nr; i++)
		if (strcmp(cli->given[i].opt->name, opt) == 0 && n-- == 0)
			return cli->given[i].value;
	return NULL;
}

/* The last one given counts. */
const char *
cli_value(const struct cli *cli, const char *opt)
{
	uint32_t i;

	for (i = cli->given_nr; i > 0; i--)
		if (strcmp(cli->given[i - 1].opt->name, opt) == 0)
			return cli->given[i - 1].value;
	return NULL;
}

bool
cli_flag(const struct cli *cli, const char *opt)
{
	uint32_t i;

	for (i = 0; i < cli->given_nr; i++)
		if (strcmp(cli->given[i].opt->name, opt) == 0)
			return true;
	return false;
}

bool
cli_flag_global(const struct cli *cli, const char *opt)
{
	uint32_t i;

	for (i = 0; i < cli->given_nr; i++)
		if (strcmp(cli->given[i].opt->name, opt) == 0 && is_global(cli, cli->given[i].opt))
			return true;
	return false;
}

uint32_t
cli_arg_nr(const struct cli *cli)
{
	return cli->arg_nr;
}

const char *
cli_arg(const struct cli *cli, uint32_t i)
{
	return i < cli->arg_nr ? cli->args[i] : NULL;
}

bool
cli_json(const struct cli *cli)
{
	return cli->json;
}

const struct cli_tool *
cli_tool(const struct cli *cli)
{
	return cli->tool;
}

bool
cli_changes_whole_container(const struct cli *cli)
{
	const struct cli_cmd *cmd = cmd_current(cli);

	return cmd->whole_container && (cmd->whole_with == NULL || cli_flag(cli, cmd->whole_with));
}

const char *
cli_command(const struct cli *cli)
{
	return cmd_current(cli)->name;
}

FILE *
cli_out(struct cli *cli)
{
	return cli->out;
}

void
cli_respond(struct cli *cli, json_t *response)
{
	json_decref(cli->response);
	cli->response = response;
}

void
cli_version(struct cli *cli, const char *name, const char *more)
{
	fprintf(cli_out(cli), "%s version %s%s\n", name, DAOS_VERSION_STR, more);
	fflush(cli_out(cli));
	if (!cli_json(cli))
		fputs(RELEASE_TITLE "\n", stderr);
	cli_respond(cli, json_pack("{s:s,s:s,s:s}", "name", name, "version", DAOS_VERSION_STR,
				   "release", RELEASE_NAME));
}
