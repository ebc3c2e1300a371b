/*
 * The scenarios in one directory. A file holds the id of the call that has created it, followed by
 * that call's pattern, so a process judges what it reads at once.
 */
#include "model.h"

#include <dirent.h>

enum { ABSENT = 0, EMPTY = -1, CONTESTED_NR = 3 };

struct content {
	int id;
	unsigned char pattern[96];
};

/* Renames also cross directories. */
static const char *const names[NAME_NR] = {"a", "b", "c", "d",     "e",     "f",
					   "g", "h", "i", "sub/j", "sub/k", "sub/l"};

static struct call *
name_open(struct process *p, const char *name, int flags, int allowed_errno)
{
	struct call *c = call_begin(p, OTHER, 0, 0, "open '%s'%s%s", name,
				    (flags & O_CREAT) != 0 ? " O_CREAT" : "",
				    (flags & O_EXCL) != 0 ? " O_EXCL" : "");
	char path[PATH_MAX];

	p->fd = open(path_of(p, name, path), flags, 0644);
	call_end_or(c, p->fd, allowed_errno);
	return c;
}

/* The descriptor must work, whatever has happened to its name. */
static int
content_read_and_close(struct process *p, const char *name)
{
	struct content got[2] = {{.id = EMPTY}};
	struct call *c = call_begin(p, OTHER, 0, 0, "pread '%s'", name);
	struct stat st;

	if (call_end(c, pread(p->fd, got, sizeof(got), 0)) && c->result > 0 &&
	    (c->result != sizeof(*got) || got->id <= 0 || got->id >= shared->round.call_nr ||
	     memcmp(got->pattern, data_of(&shared->calls[got->id]), sizeof(got->pattern)) != 0))
		complain(c, "nobody has written these bytes");
	c = call_begin(p, OTHER, 0, 0, "fstat '%s'", name);
	if (call_end(c, fstat(p->fd, &st) == 0 ? st.st_size : -1) && got->id != EMPTY &&
	    c->result != sizeof(*got))
		complain(c, "the process has just read %zu bytes", sizeof(*got));
	file_close(p);
	return got->id;
}

static int
name_create(struct process *p, const char *name, int allowed_errno)
{
	struct call *c = name_open(p, name, O_RDWR | O_CREAT | O_EXCL, allowed_errno);
	struct content content = {.id = id_of(c)};

	if (p->fd < 0)
		return ABSENT;
	memcpy(content.pattern, data_of(c), sizeof(content.pattern));
	c = call_begin(p, OTHER, 0, 0, "write '%s'", name);
	call_end(c, write(p->fd, &content, sizeof(content)));
	if (content_read_and_close(p, name) != content.id && !shared->round.failed)
		complain(c, "the process does not read back what it has written");
	return content.id;
}

static void
name_rename(struct process *p, const char *from, const char *to, int allowed_errno)
{
	struct call *c = call_begin(p, OTHER, 0, 0, "rename '%s' '%s'", from, to);
	char from_path[PATH_MAX], to_path[PATH_MAX];

	call_end_or(c, rename(path_of(p, from, from_path), path_of(p, to, to_path)), allowed_errno);
}

static void
name_unlink(struct process *p, const char *name, int allowed_errno)
{
	struct call *c = call_begin(p, OTHER, 0, 0, "unlink '%s'", name);
	char path[PATH_MAX];

	call_end_or(c, unlink(path_of(p, name, path)), allowed_errno);
}

static bool
name_take(struct name *n)
{
	return atomic_fetch_or(&n->version, 1) % 2 == 0;
}

static bool
is_unchanged(const struct name *n, unsigned version)
{
	return version % 2 == 0 && n->version == version && !shared->round.failed;
}

static void
name_look(struct process *p, int idx)
{
	const struct name *n = &shared->round.names[idx];
	unsigned version = n->version;
	int expected = n->content;
	struct call *c = name_open(p, names[idx], chance(p, 70) ? O_RDONLY : O_RDWR, ENOENT);
	bool is_certain = is_unchanged(n, version);
	int got = p->fd < 0 ? ABSENT : content_read_and_close(p, names[idx]);

	if (is_certain && got != expected && !shared->round.failed)
		complain(c, "it finds the file of #%d instead of #%d (0: none, -1: empty)", got,
			 expected);
}

static void
list(struct process *p)
{
	const struct name *all = shared->round.names;
	unsigned versions[NAME_NR];
	int found_nr[NAME_NR] = {0};
	char path[PATH_MAX];
	struct dirent *entry;
	struct call *c;
	DIR *dir;

	for (int i = 0; i < NAME_NR; i++)
		versions[i] = all[i].version;
	c = call_begin(p, OTHER, 0, 0, "list");
	dir = opendir(path_of(p, "", path));
	while (dir != NULL && (errno = 0, entry = readdir(dir)) != NULL)
		for (int i = 0; i < NAME_NR; i++)
			found_nr[i] += strcmp(entry->d_name, names[i]) == 0;
	call_end(c, errno == 0 ? 0 : -1);
	for (int i = 0; i < NAME_NR && strchr(names[i], '/') == NULL; i++)
		if (found_nr[i] != (all[i].content != ABSENT) && is_unchanged(&all[i], versions[i]))
			complain(c, "'%s' is listed %d times", names[i], found_nr[i]);
	if (dir != NULL)
		closedir(dir);
}

/* One process at a time changes a name, so every result is known. */
void
names_step(struct process *p)
{
	int from_idx = pick(p, NAME_NR), to_idx = pick(p, NAME_NR);
	struct name *from = &shared->round.names[from_idx], *to = &shared->round.names[to_idx];

	if (chance(p, 5))
		list(p);
	if (!chance(p, shared->round.change_percent * 2 / 3) || !name_take(from)) {
		name_look(p, from_idx);
		return;
	}
	if (from->content == ABSENT) {
		from->content = name_create(p, names[from_idx], 0);
	} else if (chance(p, 75) && name_take(to)) {
		name_rename(p, names[from_idx], names[to_idx], 0);
		to->content = atomic_exchange(&from->content, ABSENT);
		to->version++;
	} else {
		name_unlink(p, names[from_idx], 0);
		from->content = ABSENT;
	}
	from->version++;
}

void
names_verify(struct process *p)
{
	list(p);
	for (int i = 0; i < NAME_NR && p->local_idx == 0; i++)
		name_look(p, i);
}

/* All processes change the same names at once. "file" is only ever replaced, so it always exists.
 */
void
contested_step(struct process *p)
{
	const char *name = names[pick(p, CONTESTED_NR)];
	char own[32];

	switch (chance(p, shared->round.change_percent) ? pick(p, 7) : pick(p, 2)) {
	case 0:
		name = "file";
		name_open(p, name, O_RDONLY, 0);
		break;
	case 1:
		name_open(p, name, O_RDONLY, ENOENT);
		break;
	case 2:
		name_open(p, name, O_RDWR | O_CREAT, 0);
		break;
	case 3:
		name_create(p, name, EEXIST);
		break;
	case 4:
		name_unlink(p, name, ENOENT);
		break;
	case 5:
		name_rename(p, name, names[pick(p, CONTESTED_NR)], ENOENT);
		break;
	default:
		snprintf(own, sizeof(own), "%snew%d", chance(p, 50) ? "sub/" : "", p->idx);
		name_create(p, own, 0);
		name_rename(p, own, chance(p, 50) ? "file" : name, 0);
	}
	if (p->fd >= 0)
		content_read_and_close(p, name);
}
