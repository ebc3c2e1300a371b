/*
 * Reading YAML: see conf_yaml.h.
 *
 * libyaml needs quadratic time for deep nesting and for many anchors. A first pass over the events
 * therefore enforces the limits, before a second one builds the document.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "toolkit/control/conf_yaml.h"

enum { ANCHORS_MAX = 1024 };

struct text {
	const char *path;
	const unsigned char *bytes; /* a zero follows them */
	size_t len;
};

static int
file_read(const char *path, unsigned char *buf, size_t *ret_len, char err[CONF_ERR_LEN])
{
	FILE *f = fopen(path, "re");
	int en = errno;

	if (f != NULL) {
		*ret_len = fread(buf, 1, CONF_BYTES_MAX + 1, f);
		en = ferror(f) ? errno : 0;
		fclose(f);
	}
	if (f == NULL || en != 0) {
		snprintf(err, CONF_ERR_LEN, "%s: %s", path, strerror(en));
		return en == EACCES ? -DER_NO_PERM : f == NULL ? -DER_NONEXIST : -DER_INVAL;
	}
	if (*ret_len <= CONF_BYTES_MAX)
		return 0;
	snprintf(err, CONF_ERR_LEN, "%s: the file is larger than %d MiB", path,
		 CONF_BYTES_MAX >> 20);
	return -DER_INVAL;
}

/* Spaces that come with text from a web page or a word processor. YAML takes them for letters. */
static const struct odd_space {
	const char *bytes, *name;
} odd_spaces[] = {
    {"\xc2\xa0", "a no-break space (U+00A0)"},
    {"\xe1\x9a\x80", "an Ogham space (U+1680)"},
    {"\xe2\x80\x80", "an en quad (U+2000)"},
    {"\xe2\x80\x81", "an em quad (U+2001)"},
    {"\xe2\x80\x82", "an en space (U+2002)"},
    {"\xe2\x80\x83", "an em space (U+2003)"},
    {"\xe2\x80\x84", "a three-per-em space (U+2004)"},
    {"\xe2\x80\x85", "a four-per-em space (U+2005)"},
    {"\xe2\x80\x86", "a six-per-em space (U+2006)"},
    {"\xe2\x80\x87", "a no-break space (U+2007)"},
    {"\xe2\x80\x88", "a punctuation space (U+2008)"},
    {"\xe2\x80\x89", "a thin space (U+2009)"},
    {"\xe2\x80\x8a", "a hair space (U+200A)"},
    {"\xe2\x80\xaf", "a no-break space (U+202F)"},
    {"\xe2\x80\x8b", "a zero-width space (U+200B)"},
    {"\xe2\x81\x9f", "a mathematical space (U+205F)"},
    {"\xe2\x81\xa0", "a word joiner (U+2060)"},
    {"\xe3\x80\x80", "an ideographic space (U+3000)"},
    {0},
};

/* Return the unusual space that begins at `at`, or NULL. One inside a word does not count, because
 * it may belong to a path. */
static const struct odd_space *
odd_space_at(const char *at, char before)
{
	for (const struct odd_space *s = odd_spaces; s->bytes != NULL; s++) {
		const char *next = at;

		while (strncmp(next, s->bytes, strlen(s->bytes)) == 0)
			next += strlen(s->bytes);
		if (next != at &&
		    (strchr(" \t\r\n:-,[{'\"", before) != NULL ||
		     strchr(" \t\r\n:,]}#", *next) != NULL ||
		     (before >= '0' && before <= '9' && strchr("kKMGTP", *next) != NULL)))
			return s;
	}
	return NULL;
}

static const char *
after_byte_order_mark(const struct text *text)
{
	const char *at = (const char *)text->bytes;

	return strncmp(at, "\xef\xbb\xbf", 3) == 0 ? at + 3 : at;
}

/* Refuse a file with unusual spaces. Comments and quoted text may have any character. */
static int
spaces_check(const struct text *text, char err[CONF_ERR_LEN])
{
	char before = '\n', closer = 0;
	size_t line = 1;

	for (const char *at = after_byte_order_mark(text); *at != '\0'; before = *at++) {
		const struct odd_space *s = closer == 0 ? odd_space_at(at, before) : NULL;

		if (s != NULL) {
			snprintf(err, CONF_ERR_LEN,
				 "%s: line %zu: found %s; use an ordinary space, or put the value "
				 "in quotes",
				 text->path, line, s->name);
			return -DER_INVAL;
		}
		line += *at == '\n';
		if (closer == '"' && *at == '\\' && (at[1] == '"' || at[1] == '\\'))
			at++;
		else if (*at == '\n' || *at == closer)
			closer = 0;
		else if (closer == 0 && *at == '#' && strchr(" \t\n", before) != NULL)
			closer = '\n';
		else if (closer == 0 && strchr("'\"", *at) != NULL &&
			 strchr(" \t\n,[{'", before) != NULL)
			closer = *at;
	}
	return 0;
}

static bool
is_indented_by_tab(const struct text *text, size_t line)
{
	const char *at = after_byte_order_mark(text);

	for (; line > 1 && *at != '\0'; at++)
		line -= *at == '\n';
	return at[strspn(at, " -")] == '\t';
}

static int
syntax_error(const struct text *text, const yaml_parser_t *parser, char err[CONF_ERR_LEN])
{
	size_t line = parser->problem_mark.line + 1;
	const char *advice = "";

	if (parser->error == YAML_SCANNER_ERROR && is_indented_by_tab(text, line)) {
		snprintf(err, CONF_ERR_LEN, "%s: line %zu: found a tab; indent with spaces",
			 text->path, line);
		return -DER_INVAL;
	}
	if (parser->error == YAML_READER_ERROR) {
		line = 1;
		for (size_t i = 0; i < parser->problem_offset && i < text->len; i++)
			line += text->bytes[i] == '\n';
		advice = "; save the file as UTF-8 text";
	} else if (parser->context != NULL && strstr(parser->context, "flow sequence") != NULL) {
		advice = "; inside [ ], put an item with brackets in quotes";
	}
	snprintf(err, CONF_ERR_LEN, "%s: line %zu: %s%s", text->path, line,
		 parser->problem != NULL ? parser->problem : "out of memory", advice);
	return -DER_INVAL;
}

static bool
has_anchor(const yaml_event_t *ev)
{
	return (ev->type == YAML_SCALAR_EVENT && ev->data.scalar.anchor != NULL) ||
	       (ev->type == YAML_SEQUENCE_START_EVENT && ev->data.sequence_start.anchor != NULL) ||
	       (ev->type == YAML_MAPPING_START_EVENT && ev->data.mapping_start.anchor != NULL);
}

static int
limits_check(const struct text *text, yaml_parser_t *parser, size_t *ret_next_line,
	     char err[CONF_ERR_LEN])
{
	int depth = 0, anchors = 0;
	bool first_ended = false;

	*ret_next_line = 0;
	for (;;) {
		yaml_event_type_t type;
		yaml_event_t ev;
		size_t line;

		if (!yaml_parser_parse(parser, &ev))
			return first_ended ? 0 : syntax_error(text, parser, err);
		type = ev.type;
		line = ev.start_mark.line + 1;
		anchors += has_anchor(&ev);
		yaml_event_delete(&ev);
		depth += type == YAML_SEQUENCE_START_EVENT || type == YAML_MAPPING_START_EVENT;
		depth -= type == YAML_SEQUENCE_END_EVENT || type == YAML_MAPPING_END_EVENT;
		if (first_ended && depth > 0)
			*ret_next_line = line;
		if (type == YAML_STREAM_END_EVENT || *ret_next_line != 0)
			return 0;
		first_ended |= type == YAML_DOCUMENT_END_EVENT;
		if (depth > CONF_DEPTH_MAX || anchors > ANCHORS_MAX) {
			snprintf(err, CONF_ERR_LEN, "%s: line %zu: more than %d %s", text->path,
				 line, depth > CONF_DEPTH_MAX ? CONF_DEPTH_MAX : ANCHORS_MAX,
				 depth > CONF_DEPTH_MAX ? "levels of lists and mappings"
							: "anchors");
			return -DER_INVAL;
		}
	}
}

static bool
parser_start(yaml_parser_t *parser, const struct text *text)
{
	if (!yaml_parser_initialize(parser))
		return false;
	yaml_parser_set_input_string(parser, text->bytes, text->len);
	return true;
}

int
conf_yaml_read(const char *path, yaml_document_t *ret_doc, size_t *ret_next_line,
	       char err[CONF_ERR_LEN])
{
	CLEANUP(freep)
	unsigned char *buf = malloc(CONF_BYTES_MAX + 1);
	struct text text = {.path = path, .bytes = buf};
	yaml_parser_t parser;
	int rc;

	if (buf == NULL)
		return -DER_NOMEM;
	rc = file_read(path, buf, &text.len, err);
	if (rc != 0)
		return rc;
	buf[text.len] = 0;
	rc = spaces_check(&text, err);
	if (rc != 0)
		return rc;
	if (!parser_start(&parser, &text))
		return -DER_NOMEM;
	rc = limits_check(&text, &parser, ret_next_line, err);
	yaml_parser_delete(&parser);
	if (rc != 0)
		return rc;
	if (!parser_start(&parser, &text))
		return -DER_NOMEM;
	if (!yaml_parser_load(&parser, ret_doc))
		rc = syntax_error(&text, &parser, err);
	yaml_parser_delete(&parser);
	return rc;
}
