/* The XML documents of S3, as small trees. Attributes and namespaces are left out. */
#ifndef TOOLKIT_S3_WIRE_XML_H
#define TOOLKIT_S3_WIRE_XML_H

#include "toolkit/s3_wire/text.h"

enum { XML_BYTES_MAX = 4 << 20, XML_DEPTH_MAX = 8, XML_ELEMENTS_MAX = 60000 };

struct xml {
	struct xml *parent, *first, *last, *next;
	char *text; /* NULL: it has none, or has elements */
	char name[];
};

/* Parse a document. NULL: it is malformed, has a document type, or exceeds a limit. */
struct xml *xml_parse(const char *bytes, size_t len);
void xml_destroyp(struct xml **root);
/* Return the first child of that name, and the next sibling of the same name. NULL if there is
 * none. */
const struct xml *xml_child(const struct xml *parent, const char *name);
const struct xml *xml_next(const struct xml *element);
uint32_t xml_count(const struct xml *parent, const char *name);
/* Return the text of that child, or NULL if there is no such child. */
const char *xml_text(const struct xml *parent, const char *name);

#endif
