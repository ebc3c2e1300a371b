/* The answers of S3, through expat. */
#include <errno.h>
#include <expat.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/daos/mover/s3/s3_internal.h"

enum { DEPTH_MAX = 8, NAME_SIZE = 48, TEXT_SIZE = 8192 };

struct reader {
	xml_fn *fn;
	void *arg;
	int rc;
	uint32_t depth;
	char names[DEPTH_MAX + 1][NAME_SIZE]; /* the first is "" */
	size_t len;
	char text[TEXT_SIZE];
};

static void
element_begin(void *arg, const char *name, const char **attributes)
{
	struct reader *r = arg;

	if (++r->depth <= DEPTH_MAX)
		snprintf(r->names[r->depth], NAME_SIZE, "%s", name);
	r->len = 0;
}

static void
characters(void *arg, const char *text, int len)
{
	struct reader *r = arg;

	if (r->len + (size_t)len >= sizeof(r->text)) {
		r->rc = EPROTO;
		return;
	}
	memcpy(r->text + r->len, text, (size_t)len);
	r->len += (size_t)len;
}

static void
element_end(void *arg, const char *name)
{
	struct reader *r = arg;

	r->text[r->len] = '\0';
	r->len = 0;
	if (--r->depth < DEPTH_MAX && r->rc == 0)
		r->rc = r->fn(r->arg, r->names[r->depth], name, r->text);
}

/* During a long copy the server sends spaces, even before the declaration. */
int
xml_parse(const struct s3_request *request, xml_fn *fn, void *arg)
{
	const char *text = request->text != NULL ? request->text : "";
	const size_t skipped = strspn(text, " \r\n");
	struct reader r = {.fn = fn, .arg = arg};
	XML_Parser parser = XML_ParserCreate(NULL);

	if (parser == NULL)
		return ENOMEM;
	XML_SetUserData(parser, &r);
	XML_SetElementHandler(parser, element_begin, element_end);
	XML_SetCharacterDataHandler(parser, characters);
	if (XML_Parse(parser, text + skipped, (int)(request->text_len - skipped), 1) !=
		XML_STATUS_OK &&
	    r.rc == 0)
		r.rc = EPROTO;
	XML_ParserFree(parser);
	return r.rc;
}

struct search {
	const char *name;
	char *text;
	size_t size;
	bool found;
};

static int
search_take(void *arg, const char *parent, const char *name, const char *text)
{
	struct search *s = arg;

	if (!s->found && strcmp(name, s->name) == 0)
		s->found = (size_t)snprintf(s->text, s->size, "%s", text) < s->size;
	return 0;
}

bool
xml_find(const struct s3_request *r, const char *name, char *text, size_t size)
{
	struct search s = {.name = name, .text = text, .size = size};

	return xml_parse(r, search_take, &s) == 0 && s.found;
}
