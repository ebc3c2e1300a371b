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
range_add(struct arena *a, Mgmt__IdUse *use, uint64_t first, uint64_t end, size_t max_nr)
{
	const size_t nr = use->n_program_ranges;
	uint64_t *ranges;

	if (nr > 0 && use->program_ranges[nr - 1] == first) {
		use->program_ranges[nr - 1] = end;
	} else if (nr / 2 < max_nr) {
		ranges = must(arena_alloc(a, (nr + 2) * sizeof(*ranges)));
		for (size_t i = 0; i < nr; i++)
			ranges[i] = use->program_ranges[i];
		ranges[nr] = first;
		ranges[nr + 1] = end;
		use->program_ranges = ranges;
		use->n_program_ranges += 2;
	}
}

static void
use_store(struct arena *a, struct st_cont *cont, const Mgmt__IdUse *use)
{
	uint8_t *packed = must(arena_alloc(a, mgmt__id_use__get_packed_size(use) + 1));

	must0(blob_set(&cont->id_use, packed, mgmt__id_use__pack(use, packed)));
}

uint64_t
id_use_note(struct st_cont *cont, const Mgmt__ContAllocOidsReq *req)
{
	const uint64_t chunk = req->for_program ? 1 : req->chunk_bytes;
	struct arena arena = {0};
	Mgmt__IdUse use = *(Mgmt__IdUse *)must(id_use_unpack(&arena, cont));
	const bool is_known = chunk != 0 && (cont->oid_next == 1 || use.chunk_max != 0);

	use.chunk_max = is_known ? MAX(use.chunk_max, chunk) : 0;
	if (req->for_program)
		range_add(&arena, &use, cont->oid_next, cont->oid_next + req->nr,
			  PROGRAM_RANGES_MAX);
	use_store(&arena, cont, &use);
	arena_fini(&arena);
	return use.chunk_max;
}

/* Return the first id to allocate after a loss, and assign the skipped ids to programs. */
static uint64_t
leap(struct arena *a, const struct st_cont *cont, Mgmt__IdUse *use)
{
	const uint64_t next = cont->oid_next;

	if (next >= OID_UNREACHED / 8 || oid_serial(next) >= 1ull << (PROJECT_SHIFT - 3))
		return next;
	range_add(a, use, next, next + OID_LOSS_LEAP, SIZE_MAX);
	return next + OID_LOSS_LEAP;
}

void
id_use_leap(struct st_cont *cont)
{
	struct arena arena = {0};
	Mgmt__IdUse *use = must(id_use_unpack(&arena, cont));

	if (cont->oid_next == 1)
		use->chunk_max = 1; /* it is known, because there are no files */
	cont->oid_next = leap(&arena, cont, use);
	use_store(&arena, cont, use);
	arena_fini(&arena);
}

/* An oid_next of 1 shows that there are no files, so it stays until the next allocation. */
Mgmt__IdUse *
id_use_concede(struct arena *a, struct st_cont *cont, uint64_t *ret_next)
{
	Mgmt__IdUse *use;

	if (cont->oid_next > 1)
		id_use_leap(cont);
	use = must(id_use_unpack(a, cont));
	*ret_next = leap(a, cont, use);
	if (*ret_next < OID_UNREACHED)
		range_add(a, use, OID_UNREACHED, UINT64_MAX, SIZE_MAX);
	return use;
}

void
id_use_set_unknown(struct st_cont *cont)
{
	id_use_note(cont, &(Mgmt__ContAllocOidsReq)MGMT__CONT_ALLOC_OIDS_REQ__INIT);
}
