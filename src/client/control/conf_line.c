/*
 * Where in a configuration file a key is (see conf.h).
 *
 * The schema's loader hands out values without their places, so the file is read once more when
 * there is something to complain of.
 */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include <daos_errno.h>

#include "client/control/conf.h"

static const yaml_node_pair_t *
pair_find(yaml_document_t *doc, const yaml_node_t *map, const char *key, size_t len)
{
	const yaml_node_pair_t *p;

	for (p = map->data.mapping.pairs.start; p < map->data.mapping.pairs.top; p++) {
		const yaml_node_t *k = yaml_document_get_node(doc, p->key);

		if (k->type == YAML_SCALAR_NODE && k->data.scalar.length == len &&
		    memcmp(k->data.scalar.value, key, len) == 0)
			return p;
	}
	return NULL;
}

/* The line of the last part of at ("engines[0].storage[1].class") that is there; 0: none is. */
static long
line_in(yaml_document_t *doc, const char *at)
{
	yaml_node_t *node = yaml_document_get_root_node(doc);
	long line = 0;

	while (node != NULL && *at != '\0') {
		if (node->type == YAML_SEQUENCE_NODE && *at == '[') {
			char *end;
			const yaml_node_item_t *item =
			    node->data.sequence.items.start + strtoul(at + 1, &end, 10);

			if (item >= node->data.sequence.items.top)
				break;
			node = yaml_document_get_node(doc, *item);
			line = (long)node->start_mark.line + 1;
			at = end + strspn(end, "].");
		} else if (node->type == YAML_MAPPING_NODE) {
			size_t len = strcspn(at, ".[");
			const yaml_node_pair_t *pair = pair_find(doc, node, at, len);

			if (pair == NULL)
				break;
			line = (long)yaml_document_get_node(doc, pair->key)->start_mark.line + 1;
			node = yaml_document_get_node(doc, pair->value);
			at += len + (at[len] == '.');
		} else {
			break;
		}
	}
	return line;
}

long
conf_line(const char *path, const char *at)
{
	FILE *f = fopen(path, "r");
	yaml_document_t doc;
	yaml_parser_t parser;
	long line = 0;

	if (f == NULL)
		return 0;
	if (yaml_parser_initialize(&parser)) {
		yaml_parser_set_input_file(&parser, f);
		if (!yaml_parser_load(&parser, &doc)) {
			line = (long)parser.problem_mark.line + 1;
		} else {
			line = line_in(&doc, at);
			yaml_document_delete(&doc);
		}
		yaml_parser_delete(&parser);
	}
	fclose(f);
	return line;
}

/* By text: the loader stopped at this key, so what follows need not be YAML. */
long
conf_key_line(const char *path, const char *key, long from)
{
	FILE *f = fopen(path, "r");
	char text[1024];
	size_t len = strlen(key);
	long line = 0;
	long found = from;

	while (f != NULL && fgets(text, sizeof(text), f) != NULL) {
		const char *p = text + strspn(text, " \t-'\"");

		if (++line >= from && strncmp(p, key, len) == 0 &&
		    strchr(" \t:'\"", p[len]) != NULL) {
			found = line;
			break;
		}
	}
	if (f != NULL)
		fclose(f);
	return found;
}

int
conf_bad(char err[CONF_ERR_LEN], const char *path, const char *fmt, ...)
{
	char text[CONF_ERR_LEN], line[32] = "";
	const char *what;
	va_list ap;
	long nr;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	what = strstr(text, ": ");
	text[what - text] = '\0';
	nr = conf_line(path, text);
	if (nr > 0)
		snprintf(line, sizeof(line), " line %ld:", nr);
	snprintf(err, CONF_ERR_LEN, "%s:%s key '%s': %s", path, line, text, what + 2);
	return -DER_INVAL;
}
