/*
 * The state of the engine's benchmark (README.md). bench.c runs the phases of a step, scratch.c
 * creates its files, and load.c does the I/O on each target.
 */
#ifndef SERVER_ENGINE_BENCH_INTERNAL_H
#define SERVER_ENGINE_BENCH_INTERNAL_H

#include "base/time_units.h"
#include "proto/bench.pb-c.h"
#include "server/engine/engine_internal.h"
#include "store/dev/roles.h"

enum {
	/* The size of each request of a large transfer. The kernel splits a larger request on most
	 * drives; io_uring then submits it again, and the limit of a control group counts it
	 * twice. */
	BENCH_PIECE_BYTES = 512 << 10,
	BENCH_FILE_MAX = 3, /* the files of a target: one for each device role */
};

enum bench_phase {
	BENCH_WRITE,
	BENCH_READ,
	BENCH_WRITE_LATENCY,
	BENCH_READ_LATENCY,
	BENCH_SEND,
};

/* The bytes that were transferred in the last phase, and the time that it took. */
struct bench_amount {
	uint64_t bytes, ns;
};

struct bench_drive {
	Bench__Drive msg; /* owns its path */
	bool has_rates;   /* false: only its latencies are measured */
	uint32_t file_nr;
	uint64_t file_bytes;
};

struct bench_file {
	struct bench_drive *drive;
	bool is_first; /* the first file on its drive, whose target measures the latencies */
	char name[64];
	struct dev *dev;
	int rc;
	uint64_t written_bytes; /* how much has been written; only that part is read */
	struct bench_amount moved;
};

/* The target's xstream owns this during a phase, and the system xstream between phases. */
struct bench_target {
	struct dev_watch watch;
	struct bench_file files[BENCH_FILE_MAX];
	uint32_t file_nr;
	struct bench_amount sent;
	uint32_t busy_pct;
};

struct engine_bench {
	struct engine *engine;
	Bench__Request *req; /* of the last step, or NULL */
	bool running;
	int rc;
	struct co_waitq ended;
	Bench__Result result;
	/* One for each device, and then one for the engine's directory. */
	struct bench_drive *drives;
	uint32_t drive_nr;
	/* Only while a step runs: */
	enum bench_phase phase;
	struct bench_target *targets;
	void *pattern; /* a piece of random bytes, which no drive can compress */
};

/* --- scratch.c --- */
/* Lists the drives and creates their files. A failure of one drive is left in its status or in its
 * file. Call bench_scratch_remove() in every case. */
int co_fn bench_scratch_create(struct engine_bench *b);
void co_fn bench_scratch_remove(struct engine_bench *b);

/* --- load.c --- */
/* Runs the phase of the engine_bench on one target. A drive's error is left in its file. */
int co_fn bench_load(struct target *t, void *arg);

#endif
