/* The main() of a bundle of test programs. bundles.py defines MEMBERS. */
#include <libgen.h>
#include <stdio.h>
#include <string.h>

#ifndef MEMBERS
#define MEMBERS
#endif

#define MEMBER(name) int main_##name(int argc, char **argv);
MEMBERS
#undef MEMBER

#define MEMBER(name) {#name, main_##name},
static const struct member {
	const char *name;
	int (*main)(int argc, char **argv);
} members[] = {MEMBERS{NULL, NULL}};

int
main(int argc, char **argv)
{
	for (const struct member *m = members; m->name != NULL; m++)
		if (strcmp(m->name, basename(argv[0])) == 0)
			return m->main(argc, argv);
	fprintf(stderr, "%s: start it through a link with one of these names:\n", argv[0]);
	for (const struct member *m = members; m->name != NULL; m++)
		fprintf(stderr, "  %s\n", m->name);
	return 2;
}
