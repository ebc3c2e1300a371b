/*
 * AWS's two files, read as botocore reads them with Python's configparser. A file that botocore
 * refuses is refused here too, because a guess could send data to another server. Unlike botocore,
 * we accept a byte order mark.
 */
#include <ctype.h>
#include <errno.h>
#include <pwd.h>
#include <stdarg.h>
#include <unistd.h>

#include "mover/s3/config.h"

#define SPACES    " \t\r\n\f\v"
#define INHERITED "DEFAULT" /* all other sections of a file have the settings of this one */

enum { FILE_BYTES_MAX = 1 << 20 };

void
profile_refuse(struct profile *p, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	if (p->why == NULL && vasprintf(&p->why, format, args) < 0)
		must(NULL);
	va_end(args);
	for (char *at = p->why; *at != '\0'; at++)
		*at = (char)(iscntrl((uint8_t)*at) ? ' ' : *at);
}

const char *
setting_get(const char *variable, const json_t *section, const char *name)
{
	const char *value = variable != NULL ? getenv(variable) : NULL;

	if (*or_empty(value) == '\0')
		value = json_string_value(json_object_get(section, name));
	return *or_empty(value) != '\0' ? value : NULL;
}

void
setting_copy(struct profile *p, const char *what, const char *value, char *to, size_t size)
{
	if ((size_t)snprintf(to, size, "%s", or_empty(value)) >= size)
		profile_refuse(p, "%s is too long", what);
}

bool
words_split(const char *text, struct pairs *words)
{
	char quote = '\0';

	while (*(text += strspn(text, SPACES)) != '\0') {
		CLEANUP(text_fini)
		struct text word = {0};

		for (; *text != '\0' && (quote != '\0' || strchr(SPACES, *text) == NULL); text++) {
			if (*text == quote)
				quote = '\0';
			else if (quote == '\0' && (*text == '"' || *text == '\''))
				quote = *text;
			else if (*text == '\\' && text[1] != '\0' &&
				 (quote == '\0' ||
				  (quote == '"' && strchr("\"\\", text[1]) != NULL)))
				text_add(&word, ++text, 1);
			else
				text_add(&word, text, 1);
		}
		pairs_add(words, or_empty(word.s), "");
	}
	return quote == '\0';
}

/* --- lines. The functions return what is wrong with one, or NULL. --- */

struct parser {
	json_t *sections, *section;
	const char *name; /* of the section's last setting */
	size_t indent;    /* of that */
};

static char *
trimmed(char *text)
{
	size_t len = strlen(text);

	while (len > 0 && isspace((uint8_t)text[len - 1]))
		text[--len] = '\0';
	return text + strspn(text, SPACES);
}

static void
value_set(json_t *section, const char *name, const char *value)
{
	json_object_set_new_nocheck(section, name, must(json_string_nocheck(value)));
}

/* An indented line continues a value. Below an empty value it is a setting of that group. */
static const char *
continuation_take(struct parser *p, char *line)
{
	json_t *value = json_object_get(p->section, p->name);
	CLEANUP(text_fini)
	struct text longer = {0};
	char *name;

	if (json_string_length(value) > 0) {
		text_printf(&longer, "%s\n%s", json_string_value(value), line);
		value_set(p->section, p->name, longer.s);
		return NULL;
	}
	if (!json_is_object(value))
		json_object_set_new_nocheck(p->section, p->name, value = must(json_object()));
	name = strsep(&line, "=");
	if (line == NULL)
		return "write NAME = VALUE";
	value_set(value, trimmed(name), trimmed(line));
	return NULL;
}

static const char *
section_begin(struct parser *p, const char *name)
{
	p->name = NULL;
	p->section = json_object_get(p->sections, name);
	if (p->section != NULL)
		return equal(name, INHERITED) ? NULL : "the section occurs twice; remove one";
	json_object_set_new_nocheck(p->sections, name, p->section = must(json_object()));
	return NULL;
}

static const char *
line_take(struct parser *p, char *line)
{
	const size_t indent = strspn(line, SPACES);
	char *text = trimmed(line), *bracket = strrchr(text, ']');

	if (*text == '\0' || *text == '#' || *text == ';')
		return NULL;
	if (p->name != NULL && indent > p->indent)
		return continuation_take(p, text);
	p->indent = indent;
	if (*text == '[' && bracket != NULL && bracket > text + 1) {
		*bracket = '\0';
		return section_begin(p, text + 1);
	}
	if (p->section == NULL)
		return "begin with a section such as [default]";
	p->name = lower_case(trimmed(strsep(&text, "=:")));
	if (text == NULL || *p->name == '\0')
		return "write NAME = VALUE or [SECTION]";
	if (json_object_get(p->section, p->name) != NULL)
		return "the setting occurs twice; remove one";
	value_set(p->section, p->name, trimmed(text));
	return NULL;
}

/* --- files --- */

static json_t *
sections_parse(struct profile *profile, const char *path, char *text)
{
	struct parser p = {.sections = must(json_object())};
	const char *name, *why;
	json_t *section;

	text += starts_with(text, "\xef\xbb\xbf") ? 3 : 0;
	for (uint32_t nr = 1; *text != '\0' && profile->why == NULL; nr++) {
		char *line = text, *end = text + strcspn(text, "\r\n");

		text = end + (*end != '\0') + starts_with(end, "\r\n");
		*end = '\0';
		if ((why = line_take(&p, line)) != NULL)
			profile_refuse(profile, "%s, line %u: %s", path, nr, why);
	}
	json_object_foreach (p.sections, name, section)
		json_object_update_missing(section, json_object_get(p.sections, INHERITED));
	json_object_del(p.sections, INHERITED);
	return p.sections;
}

/* Replace ~ or ~USER at the start, and return the rest. */
static const char *
home_expand(const char *given, struct text *path)
{
	const size_t len = strcspn(given, "/");
	CLEANUP(freep)
	char *first = must(strndup(given, len));
	const char *home = equal(first, "~") ? getenv("HOME") : NULL;
	const struct passwd *user;

	if (*first == '~' && home == NULL &&
	    (user = len == 1 ? getpwuid(getuid()) : getpwnam(first + 1)) != NULL)
		home = user->pw_dir;
	text_str(path, or_empty(home));
	return home != NULL ? given + len : given;
}

/* $NAME and ${NAME} stay if the variable is not set. */
static void
path_expand(const char *given, struct text *path)
{
	for (const char *at = home_expand(given, path); *at != '\0';) {
		const bool braces = starts_with(at, "${");
		const char *start = at + 1 + braces, *end = start, *value;
		CLEANUP(freep)
		char *name = NULL;

		while (*at == '$' && (isalnum((uint8_t)*end) || *end == '_'))
			end++;
		name = must(strndup(start, (size_t)(end - start)));
		value = braces && *end != '}' ? NULL : getenv(name);
		text_add(path, value != NULL ? value : at, value != NULL ? strlen(value) : 1);
		at = value != NULL ? end + braces : at + 1;
	}
}

static json_t *
file_read(struct profile *p, const char *variable, const char *usual)
{
	const char *given = setting_get(variable, NULL, NULL);
	CLEANUP(freep)
	char *text = must(calloc(1, FILE_BYTES_MAX + 1));
	CLEANUP(text_fini)
	struct text path = {0};
	size_t len = 0;
	FILE *file;

	path_expand(given != NULL ? given : usual, &path);
	file = fopen(path.s, "re");
	if (file != NULL)
		len = fread(text, 1, FILE_BYTES_MAX, file);
	if (file != NULL ? ferror(file) : errno != ENOENT && errno != ENOTDIR)
		profile_refuse(p, "cannot read %s: %s", path.s, strerror(errno));
	else if (len == FILE_BYTES_MAX || strlen(text) != len)
		profile_refuse(p, "%s is too long or no plain text; save it as UTF-8", path.s);
	if (file != NULL)
		fclose(file);
	return sections_parse(p, path.s, text);
}

/* Of several spellings, such as [default] and [profile default], the last one counts alone. */
json_t *
profile_section(const struct profile *p, const char *kind, const char *name)
{
	json_t *section, *found = NULL;
	const char *title;

	json_object_foreach (p->config, title, section) {
		const char *full = equal(title, "default") ? "profile default" : title;
		CLEANUP(pairs_fini)
		struct pairs words = {0};

		if (starts_with(full, kind) && words_split(full, &words) && words.nr == 2 &&
		    equal(words.v[1].name, name))
			found = section;
	}
	return found;
}

void
profile_read(struct profile *p)
{
	const char *name = setting_get("AWS_DEFAULT_PROFILE", NULL, NULL);
	json_t *first, *second;

	if (name == NULL)
		name = setting_get("AWS_PROFILE", NULL, NULL);
	*p = (struct profile){.name = name != NULL ? name : "default",
			      .settings = must(json_object())};
	p->config = file_read(p, "AWS_CONFIG_FILE", "~/.aws/config");
	p->credentials = file_read(p, "AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
	first = profile_section(p, "profile", p->name);
	second = json_object_get(p->credentials, p->name);
	if (name != NULL && first == NULL && second == NULL)
		profile_refuse(
		    p,
		    "AWS's files have no profile \"%s\"; check AWS_DEFAULT_PROFILE and AWS_PROFILE",
		    name);
	json_object_update(p->settings, first);
	json_object_update(p->settings, second);
}

char *
profile_fini(struct profile *p)
{
	json_decref(p->config);
	json_decref(p->credentials);
	json_decref(p->settings);
	return p->why;
}
