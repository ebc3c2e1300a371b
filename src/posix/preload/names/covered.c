/*
 * Recognizing the names on which something is mounted. The library works on a path's last name
 * without the kernel, so it would reach the file below such a mount.
 *
 * The library keeps the last names of all mount points, as bits by their hash, and leaves those
 * names to the kernel in every directory. One poll() tells whether the mount table has changed. The
 * kernel tells that only once for each descriptor, so each context (../guard.h) has its own table.
 */
#include <poll.h>
#include <string.h>

#include "posix/preload/names/names.h"

enum { BIT_NR = 1 << 16, ID_FIELD = 0, POINT_FIELD = 4, ESCAPE_LEN = 3 };

struct mount_table {
	uint64_t version;         /* a hash of the text, so equal tables have the same version */
	uint64_t last_missing_id; /* a mount that the table lacked although it was just read */
	uint64_t name_bits[BIT_NR / 64], id_bits[BIT_NR / 64];
};

static void
bit_set(uint64_t *bits, uint64_t nr)
{
	bits[nr % BIT_NR / 64] |= 1ULL << nr % 64;
}

static bool
bit_test(const uint64_t *bits, uint64_t nr)
{
	return (bits[nr % BIT_NR / 64] >> nr % 64 & 1) != 0;
}

static uint64_t
name_bit(const char *name)
{
	return il_name_hash(0, name) >> 32;
}

/* The state of parsing one line of mountinfo. */
struct line {
	uint32_t field, len;
	uint32_t escape_left; /* octal digits */
	char word[NAME_MAX + 2];
};

static void
line_take(struct mount_table *t, struct line *l, char c)
{
	t->version = shared_mix(t->version, (uint8_t)c, 0x9e3779b97f4a7c15ULL);
	if (c == ' ' || c == '\n') {
		l->word[l->len] = '\0';
		if (l->field == ID_FIELD)
			bit_set(t->id_bits, strtoull(l->word, NULL, 10));
		else if (l->field == POINT_FIELD)
			bit_set(t->name_bits, name_bit(l->word));
		l->field = c == '\n' ? 0 : l->field + 1;
		l->len = l->escape_left = 0;
	} else if (c == '/') {
		l->len = 0;
	} else if (l->escape_left > 0) {
		l->word[l->len - 1] = (char)(l->word[l->len - 1] * 8 + c - '0');
		l->escape_left--;
	} else if (l->len <= NAME_MAX) {
		l->escape_left = c == '\\' ? ESCAPE_LEN : 0;
		l->word[l->len++] = (char)(c == '\\' ? 0 : c);
	}
}

/* The table is opened again, because the thread may be in another mount namespace by now. */
static void
table_read(struct context *c)
{
	struct line line = {0};
	ssize_t len = -1;
	char buf[4096];

	if (c->table_fd >= 0)
		close(c->table_fd);
	c->table_fd = descriptors_free_nr(DESCRIPTORS_MIN) >= DESCRIPTORS_MIN
			  ? hidden_open("/proc/thread-self/mountinfo")
			  : -1;
	*c->table = (struct mount_table){0};
	while (c->table_fd >= 0 && (len = REAL(read)(c->table_fd, buf, sizeof(buf))) > 0)
		for (ssize_t i = 0; i < len; i++)
			line_take(c->table, &line, buf[i]);
	if (len < 0)
		memset(c->table->name_bits, 0xff, sizeof(c->table->name_bits));
}

bool
name_covered(const struct statx *dir, const char *name, uint64_t *ret_version)
{
	const uint64_t id = STX_MNT_ID(dir); /* 0 before Linux 5.8 */
	struct context *c = guard_current->context;
	struct pollfd change = {.fd = c->table_fd, .events = POLLPRI};
	struct mount_table *t = c->table = c->table != NULL ? c->table : malloc(sizeof(*t));

	if (t == NULL)
		return true;
	if (c->table_fd < 0 || poll(&change, 1, 0) != 0 ||
	    (id != 0 && id != t->last_missing_id && !bit_test(t->id_bits, id)))
		table_read(c);
	*ret_version = t->version;
	if (id == 0 || bit_test(t->id_bits, id))
		return bit_test(t->name_bits, name_bit(name));
	t->last_missing_id = id;
	return true;
}
