/*
 * From a YAML document to a structure, by a table of keys (see conf.h).
 *
 * The loader walks the table, not the document, so an alias costs only what its place in the table
 * can hold. It records the line of every key that it takes, for the messages of later checks.
 */
#include <ctype.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "toolkit/control/conf_yaml.h"
#include "toolkit/control/hostlist.h"

enum {
	KEY_LEN = 128,
	FIELDS_MAX = 64,    /* of one table */
	STEPS_MAX = 100000, /* keys and items taken, with those that aliases repeat */
	TAKEN_MAX = 16 * CONF_BYTES_MAX,
};

struct place {
	const char *key;
	size_t line;
};

struct conf_file {
	const char *path;
	void **blocks;
	uint32_t block_nr, block_cap;
	struct place *places;
	uint32_t place_nr, place_cap;
	const char **warnings;
	uint32_t warning_nr, warning_cap;
};

/* --- the file --- */

static void *
keep(struct conf_file *file, void *block)
{
	if (block == NULL || mem_grow(&file->blocks, NULL, &file->block_cap, file->block_nr + 1,
				      sizeof(*file->blocks)) != 0) {
		free(block);
		return NULL;
	}
	file->blocks[file->block_nr++] = block;
	return block;
}

void *
conf_alloc(struct conf_file *file, size_t size)
{
	return keep(file, calloc(1, size + 1));
}

char *
conf_printf(struct conf_file *file, const char *fmt, ...)
{
	char *text;
	va_list ap;
	int len;

	va_start(ap, fmt);
	len = vasprintf(&text, fmt, ap);
	va_end(ap);
	return len < 0 ? NULL : keep(file, text);
}

const char *
conf_path(const struct conf_file *file)
{
	return file != NULL ? file->path : NULL;
}

void
conf_free(struct conf_file *file)
{
	if (file == NULL)
		return;
	while (file->block_nr > 0)
		free(file->blocks[--file->block_nr]);
	free(file->blocks);
	free(file->places);
	free(file->warnings);
	free(file);
}

/* --- messages --- */

/* Return the line of the key, or of the nearest section around it that the file has, or 0. */
static size_t
line_of(const struct conf_file *file, const char *key)
{
	size_t line = 0, best = 0;

	for (uint32_t i = 0; i < file->place_nr; i++) {
		size_t len = strlen(file->places[i].key);

		if (len > best && strncmp(file->places[i].key, key, len) == 0 &&
		    strchr(".[", key[len]) != NULL) {
			best = len;
			line = file->places[i].line;
		}
	}
	return line;
}

static void
one_line(char *text)
{
	for (; *text != '\0'; text++)
		if ((unsigned char)*text < ' ')
			*text = ' ';
}

static void __attribute__((format(printf, 4, 0)))
message(char out[CONF_ERR_LEN], const struct conf_file *file, const char *key, const char *fmt,
	va_list ap)
{
	char text[CONF_ERR_LEN], where[32] = "";
	size_t line = line_of(file, key);

	vsnprintf(text, sizeof(text), fmt, ap);
	if (line > 0)
		snprintf(where, sizeof(where), " line %zu:", line);
	snprintf(out, CONF_ERR_LEN, "%s:%s key '%s': %s", file->path, where, key, text);
	one_line(out);
}

int
conf_bad(char err[CONF_ERR_LEN], const struct conf_file *file, const char *key, const char *fmt,
	 ...)
{
	va_list ap;

	va_start(ap, fmt);
	message(err, file, key, fmt, ap);
	va_end(ap);
	return -DER_INVAL;
}

static void
warning_add(struct conf_file *file, const char *text)
{
	if (text != NULL && mem_grow(&file->warnings, NULL, &file->warning_cap,
				     file->warning_nr + 1, sizeof(*file->warnings)) == 0)
		file->warnings[file->warning_nr++] = text;
}

void
conf_warn(struct conf_file *file, const char *key, const char *fmt, ...)
{
	char text[CONF_ERR_LEN];
	va_list ap;

	va_start(ap, fmt);
	message(text, file, key, fmt, ap);
	va_end(ap);
	warning_add(file, conf_printf(file, "%s", text));
}

const char *
conf_warning(const struct conf_file *file, uint32_t idx)
{
	return idx < file->warning_nr ? file->warnings[idx] : NULL;
}

/* --- values --- */

struct loader {
	struct conf_file *file;
	yaml_document_t doc;
	uint32_t step_nr;
	size_t taken_bytes;
	/* The keys without effect that were warned about, each once. */
	const struct conf_field *unused[4 * FIELDS_MAX];
	uint32_t unused_nr;
	char *err;
};

static int take_section(struct loader *l, const yaml_node_t *node, const struct conf_field *fields,
			char *data, const char *key);

static int __attribute__((format(printf, 3, 4)))
bad_node(const struct loader *l, const yaml_node_t *node, const char *fmt, ...)
{
	char text[CONF_ERR_LEN];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	snprintf(l->err, CONF_ERR_LEN, "%s: line %zu: %s", l->file->path, node->start_mark.line + 1,
		 text);
	one_line(l->err);
	return -DER_INVAL;
}

static int
step(struct loader *l, const yaml_node_t *node)
{
	if (node->type == YAML_SCALAR_NODE)
		l->taken_bytes += node->data.scalar.length;
	if (++l->step_nr > STEPS_MAX || l->taken_bytes > TAKEN_MAX)
		return bad_node(l, node,
				"with its aliases, the file has more than %d values or %d MiB",
				STEPS_MAX, TAKEN_MAX >> 20);
	return 0;
}

static int
place_add(struct loader *l, const char *key, const yaml_node_t *node)
{
	struct conf_file *file = l->file;
	struct place place = {conf_printf(file, "%s", key), node->start_mark.line + 1};

	if (place.key == NULL ||
	    mem_grow(&file->places, NULL, &file->place_cap, file->place_nr + 1, sizeof(place)) != 0)
		return -DER_NOMEM;
	file->places[file->place_nr++] = place;
	return 0;
}

/* Return the text of a scalar. A list, a mapping, and text with a zero byte give NULL. */
static const char *
text_of(const yaml_node_t *node)
{
	const char *text = (const char *)node->data.scalar.value;

	return node->type == YAML_SCALAR_NODE && strlen(text) == node->data.scalar.length ? text
											  : NULL;
}

/* Is this node an empty value? A key without a value counts as absent, unless its field needs
 * one. */
static bool
is_null(const yaml_node_t *node)
{
	const char *text = text_of(node);

	return text != NULL && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
	       (text[0] == '\0' || strcmp(text, "~") == 0);
}

static int
take_number(struct loader *l, const char *text, const struct conf_field *f, uint32_t **ret,
	    const char *key)
{
	char *end;
	unsigned long long value = strtoull(text, &end, 0);

	if (text[0] == '0' && isdigit((unsigned char)text[1])) /* some readers of YAML see octal */
		return conf_bad(l->err, l->file, key, "write '%.64s' without the leading 0", text);
	if (end == text || *end != '\0' || value < f->min || value > f->max)
		return conf_bad(l->err, l->file, key, "'%.64s' is not %s from %u to %u%s", text,
				f->what, f->min, f->max,
				end != text && *end != '\0' ? "; write only the number" : "");
	*ret = conf_alloc(l->file, sizeof(**ret));
	if (*ret == NULL)
		return -DER_NOMEM;
	**ret = (uint32_t)value;
	return 0;
}

static int
take_bool(struct loader *l, const char *text, enum conf_bool *ret, const char *key)
{
	static const char *const words[] = {"false", "true", "no", "yes", "off", "on", "n", "y"};

	for (size_t i = 0; i < countof(words); i++) {
		if (strcasecmp(text, words[i]) == 0) {
			*ret = i % 2 ? CONF_TRUE : CONF_FALSE;
			return 0;
		}
	}
	return conf_bad(l->err, l->file, key, "'%.64s' is neither true nor false", text);
}

static int
take_word(struct loader *l, const char *text, const struct conf_field *f, int *ret, const char *key)
{
	char allowed[KEY_LEN] = "";

	for (int i = 0; f->words[i] != NULL; i++) {
		size_t len = strlen(allowed);

		if (strcasecmp(text, f->words[i]) == 0) {
			*ret = i;
			return 0;
		}
		snprintf(allowed + len, sizeof(allowed) - len, "%s%s", i > 0 ? ", " : "",
			 f->words[i]);
	}
	return conf_bad(l->err, l->file, key, "'%.64s' is none of: %s", text, allowed);
}

struct strings {
	char **v;
	uint32_t nr, cap;
};

static int
strings_add(struct loader *l, struct strings *list, const char *text, const char *key)
{
	if (list->nr == HOSTS_MAX)
		return conf_bad(l->err, l->file, key, "the list has more than %d items", HOSTS_MAX);
	if (mem_grow(&list->v, NULL, &list->cap, list->nr + 1, sizeof(*list->v)) != 0)
		return -DER_NOMEM;
	list->v[list->nr] = conf_printf(l->file, "%s", text);
	return list->v[list->nr++] != NULL ? 0 : -DER_NOMEM;
}

static int
hosts_add(struct loader *l, struct strings *list, const char *text, const char *key)
{
	char **hosts = NULL, name[HOST_NAME_LEN];
	uint32_t nr = 0;
	uint16_t port;
	bool good = hosts_expand(text, &hosts, &nr) == 0;
	int rc = 0;

	for (uint32_t i = 0; good && rc == 0 && i < nr; i++) {
		good = host_split(hosts[i], name, &port);
		rc = strings_add(l, list, hosts[i], key);
	}
	hosts_free(hosts, nr);
	if (!good)
		return conf_bad(l->err, l->file, key,
				"'%.64s' is not HOST, HOST:PORT, [IPV6]:PORT or a range such as "
				"srv[001-128]",
				text);
	return rc;
}

static size_t
item_nr(const yaml_node_t *node)
{
	if (node->type != YAML_SEQUENCE_NODE)
		return 1;
	return node->data.sequence.items.top - node->data.sequence.items.start;
}

/* Return an item of a list. A single value stands for a list of one. */
static const yaml_node_t *
item_at(struct loader *l, const yaml_node_t *node, size_t idx)
{
	if (node->type != YAML_SEQUENCE_NODE)
		return node;
	return yaml_document_get_node(&l->doc, node->data.sequence.items.start[idx]);
}

static int
take_strings(struct loader *l, const yaml_node_t *node, const struct conf_field *f, char *data,
	     const char *key)
{
	struct strings list = {0};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < item_nr(node); i++) {
		const yaml_node_t *item = item_at(l, node, i);
		const char *text = text_of(item);

		rc = text != NULL ? step(l, item)
				  : conf_bad(l->err, l->file, key, "it must be a list of texts");
		if (rc == 0 && text != NULL)
			rc = f->type == CONF_HOSTS ? hosts_add(l, &list, text, key)
						   : strings_add(l, &list, text, key);
	}
	if (list.v != NULL && keep(l->file, list.v) == NULL)
		return -DER_NOMEM;
	*(char ***)(data + f->offset) = list.v;
	*(unsigned *)(data + f->count_offset) = list.nr;
	return rc;
}

static int
take_sections(struct loader *l, const yaml_node_t *node, const struct conf_field *f, char *data,
	      const char *key)
{
	size_t nr = item_nr(node);
	char *array, at[KEY_LEN];
	int rc = 0;

	if (node->type != YAML_SEQUENCE_NODE || nr < f->min || nr > f->max)
		return conf_bad(
		    l->err, l->file, key,
		    "it must be a list of %u to %u items, each of which begins with '-'", f->min,
		    f->max);
	array = conf_alloc(l->file, nr * f->size);
	if (array == NULL)
		return -DER_NOMEM;
	*(void **)(data + f->offset) = array;
	*(unsigned *)(data + f->count_offset) = nr;
	for (size_t i = 0; rc == 0 && i < nr; i++) {
		snprintf(at, sizeof(at), "%s[%zu]", key, i);
		rc = place_add(l, at, item_at(l, node, i));
		if (rc == 0)
			rc = take_section(l, item_at(l, node, i), f->fields, array + i * f->size,
					  at);
	}
	return rc;
}

static void
take_unused(struct loader *l, const struct conf_field *f, const char *key)
{
	for (uint32_t i = 0; i < l->unused_nr; i++)
		if (l->unused[i] == f)
			return;
	if (l->unused_nr < countof(l->unused))
		l->unused[l->unused_nr++] = f;
	conf_warn(l->file, key, "it has no effect in this implementation");
}

static int
take_value(struct loader *l, const yaml_node_t *node, const struct conf_field *f, char *data,
	   const char *key)
{
	const char *text = text_of(node);
	void *member = data + f->offset;

	switch (f->type) {
	case CONF_UNUSED:
		take_unused(l, f, key);
		return 0;
	case CONF_STRINGS:
	case CONF_HOSTS:
		return take_strings(l, node, f, data, key);
	case CONF_SECTIONS:
		return take_sections(l, node, f, data, key);
	case CONF_SECTION:
		*(void **)member = conf_alloc(l->file, f->size);
		if (*(void **)member == NULL)
			return -DER_NOMEM;
		return take_section(l, node, f->fields, *(char **)member, key);
	default:
		break;
	}
	if (text == NULL)
		return conf_bad(l->err, l->file, key, "it must be a single value");
	if (f->type == CONF_NUMBER)
		return take_number(l, text, f, member, key);
	if (f->type == CONF_BOOL)
		return take_bool(l, text, member, key);
	if (f->type == CONF_WORD)
		return take_word(l, text, f, member, key);
	*(char **)member = conf_printf(l->file, "%s", text);
	return *(char **)member != NULL ? 0 : -DER_NOMEM;
}

/* --- mappings --- */

struct section {
	const struct conf_field *fields;
	char *data;
	const char *key; /* "" at the top */
	bool seen[FIELDS_MAX];
	bool given[FIELDS_MAX]; /* seen, and with a value */
};

static void
key_in(const struct section *s, const char *name, char key[KEY_LEN])
{
	snprintf(key, KEY_LEN, "%s%s%s", s->key, s->key[0] != '\0' ? "." : "", name);
}

/* Return advice if `key` is a key of DAOS 1.x that the key `present` has replaced, and otherwise
 * NULL. */
static const char *
former_key_advice(const char *key, const char *present)
{
	if (strcmp(present, "engines") == 0 && strcmp(key, "servers") == 0)
		return "rename it to 'engines'";
	if (strcmp(present, "storage") == 0 &&
	    (strncmp(key, "scm_", 4) == 0 || strncmp(key, "bdev_", 5) == 0))
		return "move it into a tier under 'storage', where a class is called 'class'";
	return NULL;
}

static int
unknown_key(const struct loader *l, const struct section *s, const yaml_node_t *node)
{
	char allowed[CONF_ERR_LEN] = "";

	for (const struct conf_field *f = s->fields; f->key != NULL; f++) {
		const char *advice =
		    text_of(node) != NULL ? former_key_advice(text_of(node), f->key) : NULL;
		size_t len = strlen(allowed);

		if (advice != NULL)
			return bad_node(l, node, "unknown key '%.64s'; %s", text_of(node), advice);
		if (f->type != CONF_UNUSED)
			snprintf(allowed + len, sizeof(allowed) - len, "%s%s", len > 0 ? ", " : "",
				 f->key);
	}
	return bad_node(l, node, "unknown key '%.64s'; the keys here are: %s",
			text_of(node) != NULL ? text_of(node) : "", allowed);
}

/* Load one key with its value. `here` marks the keys that this very mapping has had so far, without
 * those that were merged into it. */
static int
take_pair(struct loader *l, struct section *s, const yaml_node_t *name, const yaml_node_t *value,
	  bool here[FIELDS_MAX])
{
	const char *text = text_of(name);
	char key[KEY_LEN];
	size_t i = 0;
	int rc;

	while (s->fields[i].key != NULL && (text == NULL || strcmp(s->fields[i].key, text) != 0))
		i++;
	if (s->fields[i].key == NULL)
		return unknown_key(l, s, name);
	if (here[i] && s->fields[i].type != CONF_UNUSED)
		return bad_node(l, name, "key '%s' is there for the second time", text);
	here[i] = true;
	if (s->seen[i])
		return 0;
	s->seen[i] = true;
	s->given[i] = !is_null(value);
	key_in(s, s->fields[i].key, key);
	rc = place_add(l, key, name);
	if (rc == 0 && !s->given[i] && s->fields[i].needs_value)
		return conf_bad(l->err, l->file, key,
				"it has no value; give one, or remove the line");
	return rc == 0 && s->given[i] ? take_value(l, value, &s->fields[i], s->data, key) : rc;
}

static bool
is_merge_key(const yaml_node_t *node)
{
	return text_of(node) != NULL && strcmp(text_of(node), "<<") == 0;
}

/* Load the mapping's own keys, and then those that "<<" merges into it. If a key occurs in several,
 * the first one counts. */
static int
take_mapping(struct loader *l, struct section *s, const yaml_node_t *node, int depth)
{
	const yaml_node_pair_t *first, *end;
	bool here[FIELDS_MAX] = {false};
	int rc = step(l, node);

	if (node->type != YAML_MAPPING_NODE)
		return bad_node(l, node, "keys with values, as in 'KEY: VALUE', are expected here");
	if (depth > CONF_DEPTH_MAX)
		return bad_node(l, node, "more than %d levels of merge keys", CONF_DEPTH_MAX);
	first = node->data.mapping.pairs.start;
	end = node->data.mapping.pairs.top;
	for (const yaml_node_pair_t *p = first; rc == 0 && p < end; p++) {
		const yaml_node_t *name = yaml_document_get_node(&l->doc, p->key);
		const yaml_node_t *value = yaml_document_get_node(&l->doc, p->value);

		rc = step(l, value);
		if (rc == 0 && !is_merge_key(name))
			rc = take_pair(l, s, name, value, here);
	}
	for (const yaml_node_pair_t *p = first; rc == 0 && p < end; p++) {
		const yaml_node_t *value = yaml_document_get_node(&l->doc, p->value);

		if (!is_merge_key(yaml_document_get_node(&l->doc, p->key)))
			continue;
		for (size_t i = 0; rc == 0 && i < item_nr(value); i++)
			rc = take_mapping(l, s, item_at(l, value, i), depth + 1);
	}
	return rc;
}

static int
take_section(struct loader *l, const yaml_node_t *node, const struct conf_field *fields, char *data,
	     const char *key)
{
	struct section s = {.fields = fields, .data = data, .key = key};
	char missing[KEY_LEN];
	int rc = node == NULL || is_null(node) ? 0 : take_mapping(l, &s, node, 0);

	for (size_t i = 0; rc == 0 && fields[i].key != NULL; i++) {
		key_in(&s, fields[i].key, missing);
		if (fields[i].required && !s.given[i])
			rc = conf_bad(l->err, l->file, missing, "it is missing");
	}
	return rc;
}

static int
load(struct loader *l, const struct conf_field *fields, void *data)
{
	size_t next_line;
	int rc = conf_yaml_read(l->file->path, &l->doc, &next_line, l->err);

	if (rc != 0)
		return rc;
	rc = take_section(l, yaml_document_get_root_node(&l->doc), fields, data, "");
	yaml_document_delete(&l->doc);
	if (next_line != 0)
		warning_add(l->file,
			    conf_printf(l->file,
					"%s: line %zu: a second YAML document has no effect",
					l->file->path, next_line));
	return rc;
}

int
conf_load(const char *path, const struct conf_field *fields, size_t size,
	  struct conf_file **ret_file, void **ret_data, char err[CONF_ERR_LEN])
{
	struct loader l = {.file = mem_new(struct conf_file), .err = err};
	void *data = NULL;
	int rc = -DER_NOMEM;

	snprintf(err, CONF_ERR_LEN, "%s: out of memory", path);
	if (l.file != NULL) {
		l.file->path = conf_printf(l.file, "%s", path);
		data = conf_alloc(l.file, size);
	}
	if (data != NULL && l.file->path != NULL)
		rc = load(&l, fields, data);
	if (rc != 0) {
		conf_free(l.file);
		return rc;
	}
	*ret_file = l.file;
	*ret_data = data;
	return 0;
}
