/* The counts of the kernel's requests, which `daos filesystem query` shows. */
#ifndef POSIX_FUSE_CALLS_H
#define POSIX_FUSE_CALLS_H

#include "client/duns/usage.h"
#include "posix/fuse/dfuse.h"

/* One thread writes them, and any may read. */
struct call_counts {
	struct {
		_Atomic uint64_t nr, bytes, ns, cached_nr;
	} of[CALL_KIND_NR];
	_Atomic uint64_t small_write_ns;
};

/* Tell whether dfuse implements a request. The kernel falls back only after ENOSYS. */
bool call_is_known(uint32_t opcode);
/* Count a request that has its answer. cached: no server was asked. */
void call_count(struct call_counts *counts, const struct fuse_in_header *in,
		const struct fuse_out_header *out, uint64_t ns, bool cached);
void calls_add(const struct call_counts *counts, struct dfuse_calls *sum);
/* Add up those of all threads (serve/). */
void serve_calls(const struct dfuse *d, struct dfuse_calls *sum);

#endif
