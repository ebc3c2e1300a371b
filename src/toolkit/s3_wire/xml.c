/* Parsing an XML document into a small tree, with expat (xml.h). */
#include "toolkit/s3_wire/xml.h"

#include <expat.h>

struct builder {
	XML_Parser parser;
	struct xml *root, *open;
	struct text text; /* since the last tag */
	uint32_t depth, element_nr;
	bool refused;
};

static void
refuse(struct builder *b)
{
	b->refused = true;
	XML_StopParser(b->parser, XML_FALSE);
}

static void
on_start(void *arg, const char *name, const char **attributes)
{
	struct builder *b = arg;
	const char *colon = strrchr(name, ':');
	struct xml *e;

	if (b->refused || ++b->depth > XML_DEPTH_MAX || ++b->element_nr > XML_ELEMENTS_MAX) {
		refuse(b);
		return;
	}
	name = colon != NULL ? colon + 1 : name;
	e = must(calloc(1, sizeof(*e) + strlen(name) + 1));
	memcpy(e->name, name, strlen(name) + 1);
	e->parent = b->open;
	if (b->open == NULL)
		b->root = e;
	else if (b->open->first == NULL)
		b->open->first = b->open->last = e;
	else
		b->open->last = b->open->last->next = e;
	b->open = e;
	b->text.len = 0;
}

static void
on_end(void *arg, const char *name)
{
	struct builder *b = arg;

	if (b->refused)
		return;
	if (b->open->first == NULL && b->text.len > 0)
		b->open->text = must(strdup(b->text.s));
	b->open = b->open->parent;
	b->depth--;
}

static void
on_text(void *arg, const char *bytes, int len)
{
	text_add(&((struct builder *)arg)->text, bytes, len);
}

/* Refuse a document type. Without one there are no entities to expand or to fetch. */
static void
on_doctype(void *arg, const char *name, const char *system, const char *public, int has_subset)
{
	refuse(arg);
}

struct xml *
xml_parse(const char *bytes, size_t len)
{
	struct builder b = {.parser = must(XML_ParserCreate(NULL))};

	XML_SetUserData(b.parser, &b);
	XML_SetElementHandler(b.parser, on_start, on_end);
	XML_SetCharacterDataHandler(b.parser, on_text);
	XML_SetStartDoctypeDeclHandler(b.parser, on_doctype);
	if (len > XML_BYTES_MAX || XML_Parse(b.parser, bytes, (int)len, XML_TRUE) != XML_STATUS_OK)
		xml_destroyp(&b.root);
	XML_ParserFree(b.parser);
	text_fini(&b.text);
	return b.root;
}

void
xml_destroyp(struct xml **root)
{
	while (*root != NULL) {
		struct xml *e = *root;

		*root = e->next;
		xml_destroyp(&e->first);
		free(e->text);
		free(e);
	}
}

static const struct xml *
first_named(const struct xml *e, const char *name)
{
	while (e != NULL && strcmp(e->name, name) != 0)
		e = e->next;
	return e;
}

const struct xml *
xml_child(const struct xml *parent, const char *name)
{
	return parent != NULL ? first_named(parent->first, name) : NULL;
}

const struct xml *
xml_next(const struct xml *element)
{
	return first_named(element->next, element->name);
}

uint32_t
xml_count(const struct xml *parent, const char *name)
{
	uint32_t nr = 0;

	for (const struct xml *e = xml_child(parent, name); e != NULL; e = xml_next(e))
		nr++;
	return nr;
}

const char *
xml_text(const struct xml *parent, const char *name)
{
	const struct xml *e = xml_child(parent, name);

	return e != NULL ? or_empty(e->text) : NULL;
}
