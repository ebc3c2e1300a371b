/*
 * The state of a takeover. An input is the number of used bytes, and the records. A successor that
 * adopts them must get new records that overlap none of those in use. Their contents are not read.
 */
#include "posix/fuse/takeover/state.c" /* NOLINT(bugprone-suspicious-include): for its statics */

#include "parser.h"

size_t
parser_start(uint8_t sample[SAMPLE_MAX])
{
	uint32_t len;

	must(state_create() == 0);
	for (uint32_t i = 0; i < 12; i++)
		record_append_locked(class_bytes(1 + i % 3))->kind = i % 4;
	len = memory.state->used_bytes - sizeof(struct state);
	memcpy(sample, &len, sizeof(len));
	memcpy(sample + sizeof(len), memory.state + 1, len);
	return sizeof(len) + len;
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
	for (void *r = NULL; (r = record_next(r, RECORD_NODE)) != NULL;)
		before++;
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
