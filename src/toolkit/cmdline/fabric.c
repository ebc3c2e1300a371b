/* Printing the result of a network scan as a table (cli.h). */
#include <string.h>

#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/json_fields.h"

void
cli_heading_print(FILE *out, const char *indent, const char *name)
{
	char line[256] = "";
	size_t len = strlen(name);

	memset(line, '-', len < sizeof(line) ? len : sizeof(line) - 1);
	fprintf(out, "%s%s\n%s%s\n%s%s\n", indent, line, indent, name, indent, line);
}

static json_int_t
node_of(const json_t *interface)
{
	return json_integer_value(json_object_get(interface, "NumaNode"));
}

/* Return the lowest NUMA node above `after` that has an interface, or -1. */
static json_int_t
node_after(const json_t *interfaces, json_int_t after)
{
	json_int_t next = -1;

	for (size_t i = 0; i < json_array_size(interfaces); i++) {
		json_int_t node = node_of(json_array_get(interfaces, i));

		if (node > after && (next < 0 || node < next))
			next = node;
	}
	return next;
}

static void
row_add(struct cli_table *t, const json_t *interfaces, json_int_t node, const json_t *provider)
{
	char names[1024] = "";

	json_array_each (one, interfaces) {
		const char *name = json_string_value(json_object_get(one, "Device"));
		size_t len = strlen(names);

		if (name != NULL && node_of(one) == node &&
		    json_equal(json_object_get(one, "Provider"), provider))
			snprintf(names + len, sizeof(names) - len, "%s%s", len > 0 ? ", " : "",
				 name);
	}
	if (names[0] != '\0')
		cli_table_row(t, (const char *[]){json_string_value(provider), names});
}

void
cli_fabric_print(FILE *out, const char *host, const json_t *scan)
{
	static const char *const titles[] = {"Provider", "Interfaces"};
	const json_t *interfaces = json_object_get(scan, "Interfaces");
	const json_t *providers = json_object_get(scan, "Providers");

	cli_heading_print(out, "", host);
	fprintf(out,
		json_array_size(interfaces) > 0 ? "\n" : "\n    No fabric interfaces found\n\n");
	for (json_int_t node = node_after(interfaces, -1); node >= 0;
	     node = node_after(interfaces, node)) {
		struct cli_table *t = cli_table_create(titles, 2);
		char title[40];

		snprintf(title, sizeof(title), "NUMA Socket %d", (int)node);
		cli_heading_print(out, "    ", title);
		for (size_t i = 0; i < json_array_size(providers); i++)
			row_add(t, interfaces, node, json_array_get(providers, i));
		fprintf(out, "\n");
		cli_table_print(t, out, "        ");
		fprintf(out, "\n");
		cli_table_destroy(t);
	}
}
