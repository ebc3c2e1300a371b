/* The formats of find's -printf. */
#include <inttypes.h>
#include <string.h>

#include "cli/daos/find/expr.h"

static const char escapes[] = "nt0\\", escaped[] = "\n\t\0\\";

char
type_letter(mode_t mode)
{
	return "?pc?d?b?f?l?s???"[(mode & S_IFMT) >> 12];
}

const char *
last_name(const char *path, char name[PATH_MAX])
{
	size_t end = strlen(path), begin;

	while (end > 1 && path[end - 1] == '/')
		end--;
	begin = end;
	while (begin > 0 && (path[begin - 1] != '/' || end == 1))
		begin--;
	snprintf(name, PATH_MAX, "%.*s", (int)(end - begin), path + begin);
	return name;
}

const char *
format_check(const char *format, struct program *p)
{
	for (const char *c = format; (c = strpbrk(c, "%\\")) != NULL; c += 2) {
		bool is_time =
		    *c == '%' && c[1] != '\0' && strchr("ACT", c[1]) != NULL && c[2] == '@';

		if (!is_time && (c[1] == '\0' ||
				 strchr(*c == '%' ? "pPfhdysbkmnugUG%" : escapes, c[1]) == NULL))
			return c;
		p->uses_times |= is_time;
		p->uses_atimes |= is_time && c[1] == 'A';
		p->uses_sizes |= *c == '%' && strchr("sbk", c[1]) != NULL;
	}
	return NULL;
}

static void
time_print(FILE *out, struct timespec t)
{
	fprintf(out, "%lld.%09ld0", (long long)t.tv_sec, t.tv_nsec);
}

/* Print the path or a part of it. Returns false if the directive asks for something else. */
static bool
path_print(FILE *out, char directive, const struct dfs_found *f, size_t top_len)
{
	const char *slash = strrchr(f->path, '/');
	char name[PATH_MAX];

	if (directive == 'p')
		fputs(f->path, out);
	else if (directive == 'P')
		fputs(f->path + top_len + (f->path[top_len] == '/'), out);
	else if (directive == 'f')
		fputs(last_name(f->name, name), out);
	else if (directive == 'h' && slash == NULL)
		fputc('.', out);
	else if (directive == 'h')
		fwrite(f->path, 1, slash - f->path, out);
	else
		return false;
	return true;
}

static uint64_t
number_of(char directive, const struct dfs_found *f)
{
	switch (directive) {
	case 'd':
		return f->depth;
	case 's':
		return f->st.st_size;
	case 'b':
		return f->st.st_blocks;
	case 'k':
		return (f->st.st_blocks + 1) / 2;
	case 'n':
		return f->st.st_nlink;
	case 'U':
		return f->st.st_uid;
	default:
		return f->st.st_gid;
	}
}

static void
attribute_print(FILE *out, char directive, const struct dfs_found *f)
{
	const struct stat *st = &f->st;

	if (directive == '%' || directive == 'y')
		fputc(directive == '%' ? '%' : type_letter(st->st_mode), out);
	else if (directive == 'm')
		fprintf(out, "%o", st->st_mode & 07777);
	else if (directive == 'u' || directive == 'g')
		fputs(owner_name(directive == 'u' ? st->st_uid : st->st_gid, directive == 'g'),
		      out);
	else if (directive == 'A')
		time_print(out, st->st_atim);
	else if (directive == 'C' || directive == 'T')
		time_print(out, directive == 'C' ? st->st_ctim : st->st_mtim);
	else
		fprintf(out, "%" PRIu64, number_of(directive, f));
}

void
format_print(FILE *out, const char *format, const struct dfs_found *f, size_t top_len)
{
	for (const char *c = format; *c != '\0'; c++) {
		if (*c == '\\') {
			fputc(escaped[strchr(escapes, *++c) - escapes], out);
		} else if (*c != '%') {
			fputc(*c, out);
		} else if (!path_print(out, *++c, f, top_len)) {
			attribute_print(out, *c, f);
			c += strchr("ACT", *c) != NULL;
		}
	}
}
