/*
 * Records what a POSIX container's object ids are used for (id_use.h). apply_cont.c calls it for
 * each allocation of ids. It keeps the largest chunk size of any file, and the ranges of ids that
 * programs use outside the file system. After an allocation that names no chunk size, the largest
 * one stays unknown (0).
 */
#include "server/mgmt/state/id_use.h"

#include <sys/param.h>

#include "base/ids/oid_range.h"
#include "proto/object/reset_defs.h"
#include "server/mgmt/state/must.h"

Mgmt__IdUse *
id_use_unpack(struct arena *a, const struct st_cont *cont)
{
	ProtobufCAllocator in_arena = {
	    .alloc = arena_pb_alloc, .free = arena_pb_free, .allocator_data = a};

	return mgmt__id_use__unpack(&in_arena, cont->id_use.len, cont->id_use.data);
}

static void
range_add(struct arena *a, Mgmt__IdUse *use, uint64_t first, uint64_t end)
{
	const size_t nr = use->n_program_ranges;
	uint64_t *ranges;

	if (nr > 0 && use->program_ranges[nr - 1] == first) {
		use->program_ranges[nr - 1] = end;
	} else if (nr / 2 < PROGRAM_RANGES_MAX) {
		ranges = must(arena_alloc(a, (nr + 2) * sizeof(*ranges)));
		for (size_t i = 0; i < nr; i++)
			ranges[i] = use->program_ranges[i];
		ranges[nr] = first;
		ranges[nr + 1] = end;
		use->program_ranges = ranges;
		use->n_program_ranges += 2;
	}
}

uint64_t
id_use_note(struct st_cont *cont, const Mgmt__ContAllocOidsReq *req)
{
	const uint64_t chunk = req->for_program ? 1 : req->chunk_bytes;
	struct arena arena = {0};
	Mgmt__IdUse use = *(Mgmt__IdUse *)must(id_use_unpack(&arena, cont));
	const bool is_known = chunk != 0 && (cont->oid_next == 1 || use.chunk_max != 0);
	uint8_t *packed;

	use.chunk_max = is_known ? MAX(use.chunk_max, chunk) : 0;
	if (req->for_program)
		range_add(&arena, &use, cont->oid_next, cont->oid_next + req->nr);
	packed = must(arena_alloc(&arena, mgmt__id_use__get_packed_size(&use) + 1));
	must0(blob_set(&cont->id_use, packed, mgmt__id_use__pack(&use, packed)));
	arena_fini(&arena);
	return use.chunk_max;
}

/* Small ids are counters, ranks and process ids. Large ones are random, or times in nanoseconds.
 * An oid_next of 1 must stay, because it shows that there are no files. */
Mgmt__IdUse *
id_use_concede(struct arena *a, struct st_cont *cont)
{
	constexpr uint64_t small_end = 1 << 22;
	Mgmt__ContAllocOidsReq req = MGMT__CONT_ALLOC_OIDS_REQ__INIT;
	Mgmt__IdUse *use;

	if (cont->oid_next > 1 && cont->oid_next < small_end) {
		req.for_program = true;
		req.nr = small_end - cont->oid_next;
		id_use_note(cont, &req);
		cont->oid_next = small_end;
	}
	use = must(id_use_unpack(a, cont));
	if (cont->oid_next < OID_UNREACHED)
		range_add(a, use, OID_UNREACHED, UINT64_MAX);
	return use;
}

void
id_use_set_unknown(struct st_cont *cont)
{
	id_use_note(cont, &(Mgmt__ContAllocOidsReq)MGMT__CONT_ALLOC_OIDS_REQ__INIT);
}
