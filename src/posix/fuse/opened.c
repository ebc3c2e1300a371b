/* See opened.h. */
#include <stdlib.h>
#include <sys/param.h>

#include "posix/fuse/ops/ops.h"

static struct mechanism *const mechanisms[] = {
    &ahead_mechanism,        &chains_mechanism,     &coherence_mechanism,  &eof_hole_mechanism,
    &exclusive_mechanism,    &flush_mechanism,      &holes_mechanism,      &interest_mechanism,
    &lower_mechanism,        &overtaking_mechanism, &page_io_mechanism,    &pages_mechanism,
    &parts_mechanism,        &reloads_mechanism,    &short_load_mechanism, &size_mechanism,
    &sorted_names_mechanism, &split_call_mechanism, &tell_mechanism,       &told_mechanism,
    &version_mechanism,      &writeback_mechanism,  &zeroing_mechanism,    NULL};

static size_t opened_bytes = sizeof(struct opened);

[[gnu::constructor]] static void
mechanisms_place(void)
{
	for (struct mechanism *const *m = mechanisms; *m != NULL; m++) {
		(*m)->offset = roundup(opened_bytes, alignof(uint64_t));
		opened_bytes = (*m)->offset + (*m)->bytes;
	}
}

struct opened *
opened_create(struct node *n)
{
	struct opened *o = calloc(1, opened_bytes);

	if (o == NULL)
		return NULL;
	list_init(&o->handles);
	for (struct mechanism *const *m = mechanisms; *m != NULL; m++)
		if ((*m)->init != NULL)
			(*m)->init(mechanism_state(o, *m), n);
	return o;
}

void
opened_destroy(struct opened *o)
{
	if (o == NULL)
		return;
	locks_free(o->locks);
	for (struct mechanism *const *m = mechanisms; *m != NULL; m++)
		if ((*m)->fini != NULL)
			(*m)->fini(mechanism_state(o, *m));
	free(o);
}
