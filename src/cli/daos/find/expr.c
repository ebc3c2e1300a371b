/* Parsing the expression of find. Each test on a number becomes a range. */
#include "cli/daos/find/expr.h"

#include <ctype.h>
#include <errno.h>
#include <grp.h>
#include <locale.h>
#include <pwd.h>
#include <stdckdint.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include "base/time_units.h"
#include "toolkit/cmdline/times.h"

struct parser {
	struct cli *cli;
	struct program *p;
	uint32_t next; /* the index of the next positional argument */
	int64_t now_ns;
	bool has_action, prunes;
	reg_syntax_t regex_syntax;
	int rc; /* the first error */
};

struct primary {
	const char *name;
	/* Parses the argument into e and returns NULL, or returns a text that says what it expects.
	 * The pointer is NULL for a word without an argument. */
	const char *(*take)(struct parser *k, const struct primary *row, const char *arg,
			    struct expr *e);
	enum expr_op op;
	enum dfs_field field;
	/* For a time: its unit in seconds. 1 marks a pattern that ignores case, and -maxdepth. */
	int64_t unit;
};

static struct expr *
node(struct parser *k, enum expr_op op, const struct expr *a, const struct expr *b)
{
	struct expr *e = &k->p->nodes[k->p->node_nr];

	if (k->p->node_nr < EXPR_NODES_MAX - 1)
		k->p->node_nr++;
	else if (k->rc == 0)
		k->rc = cli_fail(k->cli, -DER_INVAL, "the expression is too long");
	*e = (struct expr){.op = op, .a = a, .b = b};
	return e;
}

/* --- arguments --- */

/* Parse [+-]N. Returns the text after it, or NULL if there is no such number. */
static const char *
count_parse(const char *arg, char *ret_sign, int64_t *ret_n)
{
	char *end;

	*ret_sign = *arg == '+' || *arg == '-' ? *arg++ : '\0';
	errno = 0;
	*ret_n = strtoll(arg, &end, 10);
	return isdigit((unsigned char)*arg) && errno == 0 && *ret_n < INT64_MAX ? end : NULL;
}

/* Set the range of e to the values that, rounded up to the unit, are more than, less than or
 * exactly n units. Returns false on overflow. */
static bool
range_of_count(struct expr *e, char sign, int64_t n, int64_t unit)
{
	int64_t top;

	if (ckd_mul(&top, n, unit))
		return false;
	e->lo = sign == '+' ? top + 1 : sign == '-' ? INT64_MIN : top - unit + 1;
	e->hi = sign == '+' ? INT64_MAX : sign == '-' ? top - unit : top;
	return true;
}

static const char *
take_count(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	int64_t n;
	char sign;
	const char *end = count_parse(arg, &sign, &n);

	return end != NULL && *end == '\0' && range_of_count(e, sign, n, 1) ? NULL : "N, +N or -N";
}

static const char *
take_size(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	static const char letters[] = "cwbkMG";
	static const int64_t units[] = {1, 2, 512, 1 << 10, 1 << 20, 1 << 30};
	int64_t n;
	char sign;
	const char *end = count_parse(arg, &sign, &n);
	const char *letter = end == NULL ? NULL : strchr(letters, *end != '\0' ? *end : 'b');

	if (letter == NULL || strlen(end) > 1 ||
	    !range_of_count(e, sign, n, units[letter - letters]))
		return "N, +N or -N, with the unit c, w, b, k, M or G";
	return NULL;
}

/* Parse the argument of a test such as -mtime. GNU find rounds an age down to days, but up to
 * minutes. */
static const char *
take_age(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	char sign = *arg == '+' || *arg == '-' ? *arg++ : '\0', *end;
	int64_t unit_ns = row->unit * SIGNED_SECOND_NS, at, oldest;
	double n = strtod(arg, &end);

	if ((!isdigit((unsigned char)*arg) && *arg != '.') || *end != '\0' || n * unit_ns > 9e18)
		return "N, +N or -N, for less than 280 years";
	at = k->now_ns - (int64_t)(n * unit_ns);
	oldest = row->unit == 60 ? at : at - unit_ns;
	e->lo = sign == '+' ? INT64_MIN : sign == '-' ? at + 1 : oldest + 1;
	e->hi = sign == '+' ? oldest - 1 : sign == '-' ? INT64_MAX : oldest + unit_ns;
	return NULL;
}

static const char *
take_newer(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	struct stat st;

	if (lstat(arg, &st) != 0)
		return "a file that exists";
	e->lo = st.st_mtim.tv_sec * SIGNED_SECOND_NS + st.st_mtim.tv_nsec + 1;
	e->hi = INT64_MAX;
	return NULL;
}

static const char *
take_date(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	time_t time;

	if (!cli_time_parse(arg, &time) || ckd_mul(&e->lo, time, SIGNED_SECOND_NS))
		return CLI_TIME_FORMS;
	e->lo++;
	e->hi = INT64_MAX;
	return NULL;
}

static const char *
take_owner(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	const struct passwd *pw = row->field == DFS_FIELD_UID ? getpwnam(arg) : NULL;
	const struct group *gr = row->field == DFS_FIELD_GID ? getgrnam(arg) : NULL;

	if (pw == NULL && gr == NULL)
		return isdigit((unsigned char)*arg) && take_count(k, row, arg, e) == NULL
			   ? NULL
			   : "a name that this machine knows, or a number";
	e->lo = e->hi = pw != NULL ? pw->pw_uid : gr->gr_gid;
	return NULL;
}

static const char *
take_type(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	static const char letters[] = "fdlpscb";
	static const mode_t types[] = {S_IFREG,  S_IFDIR, S_IFLNK, S_IFIFO,
				       S_IFSOCK, S_IFCHR, S_IFBLK};
	const char *letter = *arg != '\0' ? strchr(letters, *arg) : NULL;
	struct expr *first, *others;

	if (letter == NULL || (arg[1] != '\0' && arg[1] != ',') || strlen(arg) > 16)
		return "f, d, l, p, s, c or b, or several of them with commas";
	e->lo = e->hi = types[letter - letters];
	if (arg[1] == '\0')
		return NULL;
	first = node(k, EXPR_RANGE, NULL, NULL);
	others = node(k, EXPR_RANGE, NULL, NULL);
	*first = *others = *e;
	*e = (struct expr){.op = EXPR_OR, .a = first, .b = others};
	return take_type(k, row, arg + 2, others);
}

/* Parse an octal mode, or clauses such as "ug+rw,o=r", applied to no permissions. Returns -1 if the
 * text is neither. */
static long
mode_parse(const char *p)
{
	static const char whos[] = "ugoa", perms[] = "rwxst";
	static const long who_bits[] = {04700, 02070, 01007, 07777};
	static const long perm_bits[] = {0444, 0222, 0111, 06000, 01000};
	long mode = 0;

	if (*p != '\0' && p[strspn(p, "01234567")] == '\0')
		return strtol(p, NULL, 8) <= 07777 ? strtol(p, NULL, 8) : -1;
	do {
		long who = 0, bits = 0;
		char op;

		for (; *p != '\0' && strchr(whos, *p) != NULL; p++)
			who |= who_bits[strchr(whos, *p) - whos];
		op = *p++;
		if (op != '+' && op != '=' && op != '-')
			return -1;
		for (; *p != '\0' && strchr(perms, *p) != NULL; p++)
			bits |= perm_bits[strchr(perms, *p) - perms];
		who = who != 0 ? who : 07777;
		mode = op == '-' ? mode & ~(bits & who)
				 : (op == '=' ? mode & ~who : mode) | (bits & who);
	} while (*p++ == ',');
	return p[-1] == '\0' ? mode : -1;
}

static const char *
take_perm(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	char kind = *arg == '-' || *arg == '/' ? *arg++ : '\0';
	long mode = mode_parse(arg);

	if (mode < 0)
		return "MODE, -MODE or /MODE, where MODE is like 644 or u+w";
	e->mask = kind == '\0' ? 07777 : (uint32_t)mode;
	e->lo = kind == '/' ? 1 : mode;
	e->hi = kind == '/' ? INT64_MAX : mode;
	if (e->mask == 0)
		e->op = EXPR_TRUE;
	return NULL;
}

static const char *
take_pattern(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	e->text = arg;
	e->any_case = row->unit != 0;
	return NULL;
}

static const char *
take_regex(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	e->regex = calloc(1, sizeof(*e->regex));
	re_set_syntax(k->regex_syntax | (row->unit != 0 ? RE_ICASE : 0));
	return e->regex != NULL && re_compile_pattern(arg, strlen(arg), e->regex) == NULL
		   ? NULL
		   : "a regular expression in the syntax of Emacs, or of -regextype";
}

static const char *
take_regex_type(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	static const struct {
		const char *name;
		reg_syntax_t syntax;
	} types[] = {
	    {"emacs", RE_SYNTAX_EMACS},
	    {"posix-basic", RE_SYNTAX_POSIX_BASIC},
	    {"posix-extended", RE_SYNTAX_POSIX_EXTENDED},
	    {"posix-egrep", RE_SYNTAX_POSIX_EGREP},
	    {"posix-awk", RE_SYNTAX_POSIX_AWK},
	    {"grep", RE_SYNTAX_GREP},
	    {"egrep", RE_SYNTAX_EGREP},
	    {"awk", RE_SYNTAX_AWK},
	    {"sed", RE_SYNTAX_SED},
	};

	for (size_t i = 0; i < countof(types); i++) {
		k->regex_syntax = types[i].syntax;
		if (strcmp(arg, types[i].name) == 0)
			return NULL;
	}
	return "emacs, posix-basic, posix-extended, posix-egrep, posix-awk, grep, egrep, awk or "
	       "sed";
}

static const char *
take_format(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	e->text = arg;
	return format_check(arg, k->p) == NULL ? NULL
					       : "only %p %P %f %h %d %y %s %b %k %m %n %u %g %U "
						 "%G %A@ %C@ %T@ %% and \\n \\t \\0 \\\\";
}

static const char *
take_depth(struct parser *k, const struct primary *row, const char *arg, struct expr *e)
{
	int64_t n;
	char sign;
	const char *end = count_parse(arg, &sign, &n);

	if (end == NULL || *end != '\0' || sign != '\0' || n > INT32_MAX)
		return "a number of levels";
	*(row->unit != 0 ? &k->p->max_depth : &k->p->min_depth) = (uint32_t)n;
	return NULL;
}

static const struct primary primaries[] = {
    {"name", take_pattern, EXPR_NAME},
    {"iname", take_pattern, EXPR_NAME, .unit = 1},
    {"path", take_pattern, EXPR_PATH},
    {"wholename", take_pattern, EXPR_PATH},
    {"ipath", take_pattern, EXPR_PATH, .unit = 1},
    {"regex", take_regex, EXPR_REGEX},
    {"iregex", take_regex, EXPR_REGEX, .unit = 1},
    {"regextype", take_regex_type, EXPR_TRUE},
    {"type", take_type, EXPR_RANGE, DFS_FIELD_TYPE},
    {"size", take_size, EXPR_RANGE, DFS_FIELD_SIZE},
    {"perm", take_perm, EXPR_RANGE, DFS_FIELD_MODE},
    {"user", take_owner, EXPR_RANGE, DFS_FIELD_UID},
    {"group", take_owner, EXPR_RANGE, DFS_FIELD_GID},
    {"uid", take_count, EXPR_RANGE, DFS_FIELD_UID},
    {"gid", take_count, EXPR_RANGE, DFS_FIELD_GID},
    {"atime", take_age, EXPR_RANGE, DFS_FIELD_ATIME, DAY_S},
    {"ctime", take_age, EXPR_RANGE, DFS_FIELD_CTIME, DAY_S},
    {"mtime", take_age, EXPR_RANGE, DFS_FIELD_MTIME, DAY_S},
    {"amin", take_age, EXPR_RANGE, DFS_FIELD_ATIME, 60},
    {"cmin", take_age, EXPR_RANGE, DFS_FIELD_CTIME, 60},
    {"mmin", take_age, EXPR_RANGE, DFS_FIELD_MTIME, 60},
    {"anewer", take_newer, EXPR_RANGE, DFS_FIELD_ATIME},
    {"cnewer", take_newer, EXPR_RANGE, DFS_FIELD_CTIME},
    {"newer", take_newer, EXPR_RANGE, DFS_FIELD_MTIME},
    {"newerat", take_date, EXPR_RANGE, DFS_FIELD_ATIME},
    {"newerct", take_date, EXPR_RANGE, DFS_FIELD_CTIME},
    {"newermt", take_date, EXPR_RANGE, DFS_FIELD_MTIME},
    {"links", take_count, EXPR_LINKS},
    {"empty", NULL, EXPR_EMPTY},
    {"weaker", NULL, EXPR_WEAKER},
    {"true", NULL, EXPR_TRUE},
    {"false", NULL, EXPR_FALSE},
    {"xdev", NULL, EXPR_TRUE},
    {"mount", NULL, EXPR_TRUE},
    {"mindepth", take_depth, EXPR_TRUE},
    {"maxdepth", take_depth, EXPR_TRUE, .unit = 1},
    {"prune", NULL, EXPR_PRUNE},
    {"print", NULL, EXPR_PRINT},
    {"print0", NULL, EXPR_PRINT0},
    {"printf", take_format, EXPR_PRINTF},
    {"delete", NULL, EXPR_DELETE},
    {"quit", NULL, EXPR_QUIT},
    {0},
};

/* --- the grammar --- */

bool
expr_begins(const char *word)
{
	return (word[0] == '-' && word[1] != '\0') || strcmp(word, "(") == 0 ||
	       strcmp(word, "!") == 0;
}

/* Return the next word, without the second dash of "--name". After an error, and at the end, it
 * returns "". */
static const char *
peek(const struct parser *k)
{
	const char *word = k->rc == 0 ? cli_arg(k->cli, k->next) : NULL;

	return word == NULL ? "" : word + (strncmp(word, "--", 2) == 0);
}

static bool
next_is(const struct parser *k, const char *word, const char *other)
{
	return strcmp(peek(k), word) == 0 || strcmp(peek(k), other) == 0;
}

static bool
skip(struct parser *k, const char *word, const char *other)
{
	bool is = next_is(k, word, other);

	k->next += is;
	return is;
}

static void
refuse_word(struct parser *k)
{
	const char *word = cli_arg(k->cli, k->next);

	if (k->rc != 0)
		return;
	if (word == NULL)
		k->rc = cli_fail(k->cli, -DER_INVAL, "the expression ends too early");
	else if (next_is(k, "-exec", "-ok") || next_is(k, "-execdir", "-ls"))
		k->rc = cli_fail(
		    k->cli, -DER_INVAL,
		    "%s is not supported; use -print0, and pipe the result to xargs -0", word);
	else if (!expr_begins(word) && strcmp(word, ")") != 0)
		k->rc =
		    cli_fail(k->cli, -DER_INVAL,
			     "\"%s\" is no test: paths come first, and patterns need quotes", word);
	else
		k->rc = cli_fail(k->cli, -DER_INVAL,
				 "\"%s\" is not expected here; 'daos filesystem find --help' lists "
				 "the tests",
				 word);
}

static const struct expr *
primary_parse(struct parser *k)
{
	const struct primary *row = primaries;
	const char *word = peek(k), *arg, *expected;
	struct expr *e;

	while (row->name != NULL && (word[0] != '-' || strcmp(row->name, word + 1) != 0))
		row++;
	e = node(k, row->name != NULL ? row->op : EXPR_FALSE, NULL, NULL);
	if (row->name == NULL) {
		refuse_word(k);
		return e;
	}
	k->next++;
	e->field = row->field;
	k->has_action |= e->op >= EXPR_PRINT && e->op != EXPR_QUIT;
	k->p->uses_sizes |= e->op == EXPR_EMPTY || e->field == DFS_FIELD_SIZE;
	k->p->uses_times |= e->field == DFS_FIELD_MTIME || e->field == DFS_FIELD_CTIME;
	k->p->uses_atimes |= e->field == DFS_FIELD_ATIME;
	k->p->deletes |= e->op == EXPR_DELETE;
	k->prunes |= e->op == EXPR_PRUNE;
	if (row->take == NULL)
		return e;
	arg = cli_arg(k->cli, k->next++);
	expected = arg != NULL ? row->take(k, row, arg, e) : NULL;
	if (arg == NULL)
		k->rc = cli_fail(k->cli, -DER_INVAL, "%s needs an argument", word);
	else if (expected != NULL)
		k->rc = cli_fail(k->cli, -DER_INVAL, "%s \"%s\": expected %s", word, arg, expected);
	else if (e->field == DFS_FIELD_ATIME)
		k->p->atimes_from_ns =
		    MIN(k->p->atimes_from_ns, e->lo != INT64_MIN ? e->lo : e->hi);
	return e;
}

static const struct expr *or_parse(struct parser *k);

static const struct expr *
factor_parse(struct parser *k)
{
	const struct expr *e;

	if (skip(k, "!", "-not"))
		return node(k, EXPR_NOT, factor_parse(k), NULL);
	if (!skip(k, "(", "("))
		return primary_parse(k);
	e = or_parse(k);
	if (!skip(k, ")", ")"))
		refuse_word(k);
	return e;
}

static const struct expr *
and_parse(struct parser *k)
{
	const struct expr *e = factor_parse(k);

	while (!next_is(k, "", ")") && !next_is(k, "-o", "-or")) {
		skip(k, "-a", "-and");
		e = node(k, EXPR_AND, e, factor_parse(k));
	}
	return e;
}

static const struct expr *
or_parse(struct parser *k)
{
	const struct expr *e = and_parse(k);

	while (skip(k, "-o", "-or"))
		e = node(k, EXPR_OR, e, and_parse(k));
	return e;
}

int
expr_parse(struct cli *cli, uint32_t first, struct program *p)
{
	struct parser k = {
	    .cli = cli, .p = p, .next = first, .regex_syntax = RE_SYNTAX_EMACS | RE_DOT_NEWLINE};
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	k.now_ns = now.tv_sec * SIGNED_SECOND_NS + now.tv_nsec;
	setlocale(LC_CTYPE, ""); /* for regular expressions */
	p->max_depth = UINT32_MAX;
	p->atimes_from_ns = INT64_MAX;
	p->root = first < cli_arg_nr(cli) ? or_parse(&k) : node(&k, EXPR_TRUE, NULL, NULL);
	if (k.next < cli_arg_nr(cli))
		refuse_word(&k);
	if (!k.has_action)
		p->root = node(&k, EXPR_AND, p->root, node(&k, EXPR_PRINT, NULL, NULL));
	if (k.rc == 0 && p->deletes && k.prunes)
		return cli_fail(cli, -DER_INVAL,
				"-prune cannot be combined with -delete, which visits a directory "
				"after its entries; use ! -path instead");
	return k.rc;
}

void
program_fini(struct program *p)
{
	for (uint32_t i = 0; i < EXPR_NODES_MAX; i++) {
		if (p->nodes[i].regex != NULL)
			regfree(p->nodes[i].regex);
		free(p->nodes[i].regex);
	}
}
