/* See write_call.h. */
#include "posix/fuse/pages/write_call.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/serve/serve.h"

constexpr size_t PROOF_BYTES = 4096;
constexpr uint64_t PEEK_MS = 100;

/* The caller of an asynchronous write may go on computing. */
static long
syscall_glance(pid_t tid, unsigned long ret_args[SYSCALL_ARG_NR])
{
	long nr = caller_syscall(tid, ret_args);

	for (uint64_t ns = MS_NS / 16; nr == SYSCALL_RUNNING && ns < MS_NS; ns *= 2)
		nr = job_wait(ret_args, ns) == 0 ? caller_syscall(tid, ret_args) : SYSCALL_UNKNOWN;
	return nr;
}

/* The position of a descriptor moves only when the call ends. */
struct write_call
write_call_get(const struct node *n, bool is_patient)
{
	struct write_call call = {.tid = caller_id(n->vol->d, request_tid()), .start = -1};
	unsigned long args[SYSCALL_ARG_NR];
	const long nr =
	    is_patient ? caller_syscall_settled(call.tid, args) : syscall_glance(call.tid, args);
	const bool has_offset =
	    nr == SYS_pwrite64 || nr == SYS_pwritev || (nr == SYS_pwritev2 && (long)args[3] != -1);
	off_t position;
	uint64_t ino;

	if (nr == SYS_sendfile || nr == SYS_splice || nr == SYS_copy_file_range)
		call.start = INT64_MAX; /* they make many writes on a local file system too */
	if ((!has_offset && nr != SYS_write && nr != SYS_writev && nr != SYS_pwritev2) ||
	    !caller_descriptor(call.tid, (int)args[0], &ino, &position) || ino != node_ino(n))
		return call;
	call.start = has_offset ? (off_t)args[3] : position;
	if (nr == SYS_pwrite64) {
		const size_t kernel_max = INT_MAX / getpagesize() * getpagesize();

		call.address = args[1];
		call.end = (off_t)((uint64_t)call.start + MIN(args[2], kernel_max));
	}
	return call;
}

void
unsent_put(struct unsent *u)
{
	if (u != nullptr && --u->refs == 0)
		free(u);
}

struct peek {
	pid_t tid;
	uintptr_t address; /* of the proof, which the unsent bytes follow */
	struct unsent *unsent;
	char proof[PROOF_BYTES];
	bool is_done;
};

/* This takes the lock of the caller's address space, whose holder may wait for this mount. A page
 * fault could wait for it too, or for a handler in the program. */
static void
peek_run(const struct dfuse *d, void *data)
{
	struct peek *p = data;
	const struct iovec local[] = {{p->proof, PROOF_BYTES}, {p->unsent->bytes, p->unsent->len}};

	p->is_done = proc_is_resident(p->tid, p->address, PROOF_BYTES + p->unsent->len) &&
		     proc_parts_read(p->tid, p->address, local);
	unsent_put(p->unsent);
}

/* The end of the request must be in the buffer too. A stacked file system may have changed the data
 * of the call. */
struct unsent *
write_call_peek(struct dfuse *d, const struct write_call *call, const char *data, off_t off,
		size_t size, size_t len)
{
	const off_t end = off + (off_t)size;
	struct peek p = {.tid = call->tid,
			 .address = call->address + (end - call->start) - PROOF_BYTES};
	int rc;

	if (size < PROOF_BYTES || off < call->start || call->end - end < (off_t)len ||
	    thread_file_size_limit(call->tid) < end + len)
		return nullptr;
	p.unsent = malloc(sizeof(*p.unsent) + len);
	if (p.unsent == nullptr)
		return nullptr;
	*p.unsent = (struct unsent){.refs = 2, .len = len}; /* the thread may outlast the wait */
	rc = call_in_thread(&d->stat_threads, peek_run, &p, sizeof(p),
			    dfuse_now_ns() + PEEK_MS * MS_NS);
	if (rc == 0 && p.is_done && memcmp(p.proof, data + size - PROOF_BYTES, PROOF_BYTES) == 0)
		return p.unsent;
	if (rc == ENOMEM)
		free(p.unsent);
	else
		unsent_put(p.unsent);
	return nullptr;
}
