/* Checking the contents of the records, which a predecessor may have overwritten as it crashed. */
#include <stdcountof.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "posix/fuse/takeover/state.h"

#define IS_TEXT(array) (memchr(array, '\0', sizeof(array)) != NULL)

/* The dfuse of the other live level reads and writes the same records. */
static_assert(sizeof(struct state) == 23232 && sizeof(struct saved_volume) == 408 &&
	      offsetof(struct saved_node, name) == 91 &&
	      offsetof(struct saved_handle, call) == 168 && sizeof(struct saved_lock) == 64 &&
	      sizeof(struct saved_guest) == 24 && sizeof(struct saved_request) == 408 &&
	      sizeof(struct saved_pages) == 1016 && sizeof(struct saved_loss) == 40);

/* An offset stays that of a record, but the record may have been freed and used again. */
static bool
is_record(uint32_t off)
{
	const struct record *r = record_at(off);

	return off >= sizeof(struct state) && off % sizeof(void *) == 0 &&
	       off + sizeof(*r) <= state_get()->used_bytes && r->local == r;
}

static bool
volume_is_sound(const void *record)
{
	const struct saved_volume *s = record;

	return IS_TEXT(s->pool) && IS_TEXT(s->cont) && IS_TEXT(s->pool_uuid) &&
	       IS_TEXT(s->cont_uuid) &&
	       s->data_bytes <= s->head.bytes - offsetof(struct saved_volume, data) &&
	       (s->base == 0 || (is_record(s->base) &&
				 memchr(s->data, '\0', MIN(s->data_bytes, PATH_MAX)) != NULL));
}

static bool
node_is_sound(const void *record)
{
	const struct saved_node *s = record;
	const size_t room = s->head.bytes - offsetof(struct saved_node, name);

	return is_record(s->volume) && memchr(s->name, '\0', MIN(room, DFS_MAX_NAME + 1)) != NULL;
}

static bool
handle_is_sound(const void *record)
{
	return (uint32_t)((const struct saved_handle *)record)->fh == record_off(record);
}

static bool
lock_is_sound(const void *record)
{
	return is_record((uint32_t)((const struct saved_lock *)record)->fh);
}

static bool
request_is_sound(const void *record)
{
	const struct saved_request *s = record;

	return s->intent.fh == 0 || is_record((uint32_t)s->intent.fh);
}

static bool
loss_is_sound(const void *record)
{
	const struct saved_loss *s = record;

	return memchr(s->path, '\0', s->head.bytes - sizeof(*s)) != NULL;
}

/* A hash confirms the contents of a copy. */
static bool
pages_are_sound(const void *record)
{
	const struct saved_pages *s = record;

	for (int i = 0; i < SAVED_PAGE_NR; i++)
		if (s->pages[i].copy != 0 &&
		    (uint64_t)s->pages[i].copy + getpagesize() > state_get()->used_bytes)
			return false;
	return true;
}

bool
records_are_sound(void)
{
	static const struct {
		uint32_t min_bytes;
		bool (*is_sound)(const void *record);
	} kinds[] = {
	    [RECORD_VOLUME] = {sizeof(struct saved_volume), volume_is_sound},
	    [RECORD_NODE] = {offsetof(struct saved_node, name) + 1, node_is_sound},
	    [RECORD_HANDLE] = {offsetof(struct saved_handle, call), handle_is_sound},
	    [RECORD_LOCK] = {sizeof(struct saved_lock), lock_is_sound},
	    [RECORD_GUEST] = {sizeof(struct saved_guest)},
	    [RECORD_REQUEST] = {sizeof(struct saved_request), request_is_sound},
	    [RECORD_PAGES] = {sizeof(struct saved_pages), pages_are_sound},
	    [RECORD_COPIES] = {COPIES_BYTES},
	    [RECORD_LOSS] = {sizeof(struct saved_loss) + 1, loss_is_sound},
	};
	const struct state *state = state_get();

	for (uint32_t kind = RECORD_VOLUME; kind < countof(kinds); kind++)
		for (const struct record *r = NULL; (r = record_next(r, kind)) != NULL;)
			if (r->bytes < kinds[kind].min_bytes ||
			    (kinds[kind].is_sound != NULL && !kinds[kind].is_sound(r)))
				return false;
	return is_record(state->home) &&
	       ((const struct record *)record_at(state->home))->kind == RECORD_VOLUME;
}
