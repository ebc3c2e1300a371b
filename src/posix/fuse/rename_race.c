/*
 * For a rename the kernel looks both names up. If another client makes the same rename in between,
 * both lead to one file, and the kernel reports success without a request.
 *
 * dfuse sees only that two lookups of a thread have found one file, and they may belong to two
 * calls. ESTALE makes the kernel begin again, once, and dfuse then knows which lookup is which. If
 * the file moves again, ENOENT for the second name makes the kernel send its request. A file with
 * hard links may really have both names, so it does not get that.
 */
#include <sys/syscall.h>

#include "posix/fuse/dfuse.h"

enum { I386_RENAME = 38, I386_RENAMEAT = 302, I386_RENAMEAT2 = 353 };

static const long rename_calls[] = {
#if defined(__x86_64__)
    SYS_rename,    I386_RENAME, I386_RENAMEAT, I386_RENAMEAT2,
#endif
#if defined(SYS_renameat)
    SYS_renameat,
#endif
    SYS_renameat2,
};

/* Other calls must not get the refusal: the kernel does not repeat a mkdir() or a bind(). */
static bool
caller_renames(struct dfuse *d, bool if_unknown)
{
	unsigned long args[4];
	const long call = caller_syscall_await(caller_id(d, request_tid()), args);

	for (size_t i = 0; i < sizeof(rename_calls) / sizeof(long); i++)
		if (rename_calls[i] == call)
			return true;
	return call < 0 && if_unknown;
}

static struct last_lookup *
last_lookup_of(struct dfuse *d)
{
	return &d->last_lookups[(uint32_t)request_tid() % THREAD_SLOT_NR];
}

void
lookups_end(struct dfuse *d)
{
	struct last_lookup *last = last_lookup_of(d);

	last->file = last->failed = 0;
	last->was_source = false;
}

/*
 * The kernel ignores an error while it only checks an entry, and at once looks the name up anew.
 * When it repeats the whole call, it first asks for the attributes that this function drops.
 */
static int
refuse(struct node *dir, const char *name, uint64_t hash, int error)
{
	struct last_lookup *last = last_lookup_of(dir->vol->d);

	last->failed = hash;
	last->error = error;
	node_attrs_drop(dir);
	name_contest(dir->vol->d, name_slot(name));
	return error;
}

static int
found_check(struct node *dir, const char *name, uint64_t hash, struct node *n, bool linked)
{
	struct dfuse *d = dir->vol->d;
	struct last_lookup *last = last_lookup_of(d);
	const uint64_t file = node_id(n) * 0x9e3779b97f4a7c15ULL + request_tid();
	const uint64_t last_name = atomic_exchange(&last->name, hash);
	const bool same_file = atomic_exchange(&last->file, file) == file && request_tid() > 0;
	const bool is_anew = atomic_exchange(&last->failed, 0) == hash;
	const bool follows_source = last->was_source;

	if (is_anew && same_file)
		return last->error;
	if (last->pair[0] == hash || last->pair[1] == hash) {
		last->pair[0] = last->pair[1] = 0;
		last->was_source = !is_anew && caller_renames(d, false);
		return 0;
	}
	if (last_name == hash)
		return 0;
	last->was_source = false;
	if (!same_file || (linked && follows_source) || !caller_renames(d, !linked))
		return 0;
	if (follows_source)
		return refuse(dir, name, hash, ENOENT);
	last->pair[0] = last_name;
	last->pair[1] = hash;
	return refuse(dir, name, hash, ESTALE);
}

/* A lookup that finds nothing may only have checked an entry, so it counts with the next one. */
int
lookup_check_move(struct node *dir, const char *name, struct node *n, bool linked)
{
	struct last_lookup *last = last_lookup_of(dir->vol->d);
	const uint64_t hash = il_name_hash(node_ino(dir), name) + request_tid();
	const uint64_t missing = atomic_exchange(&last->missing, n == NULL ? hash : 0);

	if (missing != 0 && (missing != hash || n == NULL))
		last->file = last->failed = last->pair[0] = last->pair[1] = 0;
	return n != NULL ? found_check(dir, name, hash, n, linked) : 0;
}
