/*
 * The state of a takeover. An input is the number of used bytes, and the records. A successor that
 * adopts them must find all that they name within them, and get new records that overlap none.
 */
#include "posix/fuse/takeover/state.c"  /* NOLINT(bugprone-suspicious-include): for its statics */
#include "posix/fuse/takeover/verify.c" /* NOLINT(bugprone-suspicious-include) */

#include "parser.h"

static void *
record_add(enum record_kind kind, size_t bytes)
{
	struct record *r = record_append_locked(class_bytes(class_of(bytes)));

	r->kind = kind;
	return r;
}

static void
volumes_add(void)
{
	struct saved_volume *home = record_add(RECORD_VOLUME, sizeof(*home) + 20);
	struct saved_volume *snapshot = record_add(RECORD_VOLUME, sizeof(*snapshot) + 20);

	memset(home->pool, 'p', sizeof(home->pool) - 1);
	memset(home->cont_uuid, 'c', sizeof(home->cont_uuid) - 1);
	home->data_bytes = 20;
	memory.state->home = snapshot->base = record_off(home);
	snapshot->data_bytes = snprintf(snapshot->data, 20, "/dir") + 1;
}

size_t
parser_start(uint8_t sample[SAMPLE_MAX])
{
	struct saved_handle *handle;
	uint32_t len;

	must(state_create() == 0);
	volumes_add();
	for (int i = 0; i < 4; i++) {
		struct saved_node *node =
		    record_add(RECORD_NODE, offsetof(struct saved_node, name) + 5);

		node->volume = memory.state->home;
		memcpy(node->name, "file", 4);
		record_add(RECORD_FREE, class_bytes(1 + i));
	}
	handle = record_add(RECORD_HANDLE, sizeof(*handle));
	handle->fh = 1ULL << 32 | record_off(handle);
	((struct saved_lock *)record_add(RECORD_LOCK, sizeof(struct saved_lock)))->fh = handle->fh;
	((struct saved_request *)record_add(RECORD_REQUEST, sizeof(struct saved_request)))
	    ->intent.fh = handle->fh;
	record_add(RECORD_GUEST, sizeof(struct saved_guest));
	record_add(RECORD_PAGES, sizeof(struct saved_pages));
	len = memory.state->used_bytes - sizeof(struct state);
	must(sizeof(len) + len <= SAMPLE_MAX);
	memcpy(sample, &len, sizeof(len));
	memcpy(sample + sizeof(len), memory.state + 1, len);
	return sizeof(len) + len;
}

static bool
lies_in(const struct record *r, const void *end)
{
	return (const char *)end <= (const char *)r + r->bytes;
}

static bool
is_listed(uint32_t off)
{
	const struct record *r = NULL;

	while ((r = record_after(r)) != NULL && record_off(r) != off)
		;
	return r != NULL;
}

/* Follow a record as resume.c does. A sanitizer sees no bounds within the state. */
static void
record_follow(const struct record *r)
{
	const struct saved_volume *volume = (const void *)r;
	const struct saved_node *node = (const void *)r;
	const struct saved_handle *handle = (const void *)r;
	const struct saved_lock *lock = (const void *)r;
	const struct saved_request *request = (const void *)r;
	const struct saved_pages *pages = (const void *)r;

	if (r->kind == RECORD_VOLUME) {
		must(lies_in(r, volume->data + volume->data_bytes));
		must(strlen(volume->pool) < sizeof(volume->pool) &&
		     strlen(volume->cont_uuid) < sizeof(volume->cont_uuid));
		must(volume->base == 0 || (is_listed(volume->base) &&
					   lies_in(r, volume->data + strlen(volume->data) + 1)));
	}
	must(r->kind != RECORD_NODE ||
	     (lies_in(r, node->name + strlen(node->name) + 1) &&
	      strlen(node->name) <= DFS_MAX_NAME && is_listed(node->volume)));
	must(r->kind != RECORD_HANDLE || (lies_in(r, handle + 1) && record_at(handle->fh) == r));
	must(r->kind != RECORD_LOCK || (lies_in(r, lock + 1) && is_listed(lock->fh)));
	must(r->kind != RECORD_REQUEST ||
	     (lies_in(r, request + 1) &&
	      (request->intent.fh == 0 || is_listed(request->intent.fh))));
	for (int i = 0; r->kind == RECORD_PAGES && i < SAVED_PAGE_NR; i++)
		must(lies_in(r, pages + 1) && pages->pages[i].copy < memory.state->used_bytes);
}

int
parser_try(const uint8_t *data, size_t size)
{
	enum { FILLED = 0xee, TOUCHED_BYTES = 4 * INPUT_MAX };
	uint32_t len, before = 0, after = 0;

	if (size < sizeof(len))
		return -1;
	memcpy(&len, data, sizeof(len));
	memset(memory.state + 1, 0, TOUCHED_BYTES);
	memcpy(memory.state + 1, data + sizeof(len), size - sizeof(len));
	memory.state->used_bytes = sizeof(struct state) + len;
	memset(memory.free, 0, sizeof(memory.free));
	memset(spares, 0, sizeof(spares));
	if (!state_adopt())
		return -1;
	for (struct record *r = NULL; (r = record_after(r)) != NULL;
	     before += r->kind == RECORD_NODE)
		record_follow(r);
	for (size_t bytes = sizeof(struct record); bytes < 80; bytes += 8) {
		struct record *r = record_alloc(bytes);

		must(r == NULL || (r->kind == RECORD_FREE && r->bytes >= bytes));
		if (r == NULL)
			continue;
		memset(r + 1, FILLED, bytes - sizeof(*r));
		r->kind = RECORD_LOCK;
	}
	for (void *r = NULL; (r = record_next(r, RECORD_NODE)) != NULL;)
		after++;
	must(after == before);
	return 0;
}
