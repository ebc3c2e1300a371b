/* Findings as JSON and as text: see show.h. */
#include "toolkit/health/show.h"

#include <string.h>

#include "toolkit/cmdline/cli.h"

static json_t *
text_or_null(const char *text)
{
	return text != NULL && text[0] != '\0' ? cli_json_text(text) : json_null();
}

json_t *
finding_json(const Health__Finding *f)
{
	return json_pack("{s:o,s:s,s:o,s:o,s:o,s:o,s:o,s:o,s:o}", "kind", cli_json_text(f->kind),
			 "severity", health_severity_name(f->severity), "ranks",
			 cli_json_ranks(f->ranks, (uint32_t)f->n_ranks), "pool",
			 text_or_null(f->pool), "container", text_or_null(f->container), "text",
			 cli_json_text(f->text), "command", text_or_null(f->command), "loses",
			 text_or_null(f->loses), "hosts", text_or_null(f->hosts));
}

json_t *
findings_json(Health__Finding *const *findings, size_t nr)
{
	json_t *list = json_array();

	for (size_t i = 0; i < nr; i++)
		json_array_append_new(list, finding_json(findings[i]));
	return list;
}

static const char *
member(const json_t *findings, size_t idx, const char *key)
{
	const char *text = json_string_value(json_object_get(json_array_get(findings, idx), key));

	return text != NULL ? text : "";
}

bool
findings_healthy(const json_t *findings)
{
	for (size_t i = 0; i < json_array_size(findings); i++)
		if (strcmp(member(findings, i, "severity"), "notice") != 0)
			return false;
	return true;
}

void
findings_print(FILE *out, const json_t *findings, bool verbose)
{
	json_auto_t *groups = findings_group(findings, !verbose);

	for (size_t i = 0; i < json_array_size(groups); i++) {
		const json_t *effects = json_object_get(json_array_get(groups, i), "effects");

		fprintf(out, "%s: %s\n", member(groups, i, "severity"), member(groups, i, "text"));
		if (member(groups, i, "command")[0] != '\0')
			fprintf(out, "  Run: %s\n", member(groups, i, "command"));
		if (member(groups, i, "hosts")[0] != '\0')
			fprintf(out, "  Where: %s\n", member(groups, i, "hosts"));
		for (size_t k = 0; k < json_array_size(effects); k++) {
			fprintf(out, "  Effect: %s\n", member(effects, k, "text"));
			if (member(effects, k, "command")[0] != '\0')
				fprintf(out, "    Or run: %s\n", member(effects, k, "command"));
		}
	}
}
