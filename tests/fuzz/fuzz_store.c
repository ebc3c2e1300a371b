/*
 * Fuzz target of what the store reads from its files. A pool with known content, as a power failure
 * left it, is damaged as the input says (fuzz_damage.c) and then used (fuzz_use.c). Most kinds of
 * damage come with right checksums, and so reach those who follow pointers, lengths and counts.
 * These may answer with errors, but must neither end the program nor go on without end. After raw
 * damage, besides, whatever is read without an error must be what was written.
 *
 * Input: the first byte chooses what is damaged, see enum fuzz_kind.
 *
 * With FUZZ_RUNS_MAIN: a program that tries pseudo-random inputs (fuzz_store_runs [NUMBER
 * [FIRST]]); otherwise a libFuzzer target, which begins with such inputs and changes them.
 */
#include "tests/fuzz/fuzz_store.h"
#include "tests/fuzz/fuzz_runs.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <unistd.h>

#include <daos_prop.h>

#include "base/hash.h"
#include "base/log.h"
#include "base/sanitize.h"
#include "runtime/sim.h"
#include "store/heap/heap_internal.h"
#include "store/vos/model/vos_model.h"
#include "store/wal/wal_inspect.h"
#include "store/wal/wal_internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { OPS = 50, OPS_LOGGED = 15, REGION = 64 << 10 };

/* --- the pool --- */

static int co_fn
ops(struct fuzz *f, struct vm_rng *rng, uint32_t nr)
{
	struct vm_op op;
	int rc = 0;

	for (; rc == 0 && nr > 0; nr--) {
		vm_op_random(rng, ++f->epoch, 6000, &op);
		op.cond = 0;
		rc = vm_run(f->cont, &op, NULL);
		vm_apply(f->model, &op);
	}
	return rc;
}

static int co_fn
prepare(struct fuzz *f)
{
	const struct vm_op op = {.kind = VM_UPDATE,
				 .epoch = ++f->epoch,
				 .seed = 5,
				 .iod = {{.akey = 0, .size = 30}},
				 .iod_nr = 1};
	struct vm_built *b;
	int rc;

	f->intent = (struct vos_dtx_ref){
	    .id = {.client = {1, 2}, .seq = 3}, .attempt = 1, .epoch = f->epoch};
	rc = vm_build(f->cont, &op, &b);
	if (rc != 0)
		return rc;
	rc = vos_dtx_prepare(f->cont, &f->intent, 1, "abc", 3, vm_built_op(b), 1, NULL);
	vm_built_free(b);
	vm_apply(f->model, &op);
	if (rc == 0)
		f->body_off = vos_intent_find(f->cont, &f->intent.id)->body_off;
	return rc;
}

/* Most of it is in pages, an intent too; then comes what only the log has when the power fails. */
static int co_fn
build(struct fuzz *f)
{
	const struct vos_cont_conf conf = {.csum_type = DAOS_PROP_CO_CSUM_CRC32,
					   .csum_chunk = 1000};
	struct vm_rng rng = {.state = 3};
	int rc;

	f->epoch = 100;
	f->model = vm_create();
	rc = vos_pool_create(f->dir, f->xs, &f->conf);
	if (rc == 0)
		rc = vos_pool_open(f->dir, f->xs, &f->conf, &f->pool);
	if (rc == 0)
		rc = vos_cont_create_with(f->pool, FUZZ_CONT, &conf);
	if (rc == 0)
		rc = vos_cont_open(f->pool, FUZZ_CONT, &f->cont);
	if (rc == 0)
		rc = vos_cont_set_keep(f->cont, 1, NULL, 0);
	if (rc == 0)
		rc = ops(f, &rng, OPS);
	if (rc == 0)
		rc = prepare(f);
	if (rc == 0)
		rc = heap_checkpoint(f->pool->heap);
	if (rc == 0)
		rc = ops(f, &rng, OPS_LOGGED);
	if (rc == 0) /* a last write, which proves all others durable */
		rc = vos_cont_set_keep(f->cont, 2, NULL, 0);
	crash_disk_power(f->disk, false);
	vos_cont_close(f->cont);
	vos_pool_close(f->pool);
	crash_disk_power(f->disk, true);
	return rc;
}

static bool
see_obj(void *arg, uint64_t off, uint32_t size)
{
	struct fuzz *f = arg;

	if (f->obj_nr < FUZZ_OBJS_MAX)
		f->obj[f->obj_nr++] = (struct fuzz_obj){.off = off, .size = size};
	return true;
}

static int co_fn
see_batch(const struct wal_inspect_batch *b, void *arg)
{
	struct fuzz *f = arg;

	if (f->batch_nr < FUZZ_BATCHES_MAX)
		f->batch[f->batch_nr++] = (struct fuzz_batch){
		    .at = WAL_SUPER_NR * DEV_BLOCK + b->ring_off, .len = b->len_bytes};
	return 0;
}

static void
see_block(const char *file, uint64_t blk, void *arg)
{
	struct fuzz *f = arg;

	if (strcmp(file, FUZZ_WAL_FILE) == 0 && blk * DEV_BLOCK >= f->batch[f->batch_nr - 1].at)
		return;
	if (f->block_nr == FUZZ_BLOCKS_MAX)
		abort();
	f->block[f->block_nr++] = (struct fuzz_block){.file = file, .at = blk * DEV_BLOCK};
}

/* Where there is something to damage. */
static int co_fn
look(struct fuzz *f)
{
	struct vos_pool_conf conf = f->conf;
	struct wal_inspect wi;
	struct dev *dev;
	int rc;

	conf.read_only = true;
	rc = vos_pool_open(f->dir, f->xs, &conf, &f->pool);
	if (rc == 0) {
		rc = heap_verify(f->pool->heap, see_obj, f);
		vos_pool_close(f->pool);
	}
	if (rc == 0)
		rc = f->dir->ops->open(f->dir, f->xs, FUZZ_WAL_FILE, true, &dev);
	if (rc == 0) {
		rc = wal_inspect(f->xs, dev, see_batch, f, &wi);
		dev_close(dev);
	}
	return rc == 0 && (f->obj_nr == 0 || f->batch_nr < OPS_LOGGED) ? -DER_MISC : rc;
}

static int
make_main(void *arg)
{
	int rc = build(arg);

	return rc != 0 ? rc : look(arg);
}

static struct fuzz *
fuzz_get(void)
{
	static struct fuzz *f;
	struct xs_conf xc = {.name = "fuzz", .cpu = -1};
	static const uint8_t zeros[DEV_BLOCK];
	struct heap_super_df super;
	int rc;

	if (f != NULL)
		return f;
	f = calloc(1, sizeof(*f));
	if (f == NULL)
		abort();
	crash_keep_memory();
	log_set_level(LOG_LVL_NONE);
	f->conf = (struct vos_pool_conf){
	    .name = "fuzz",
	    .scm_bytes = 4 << 20,
	    .nvme_bytes = 6 << 20,
	    .wal_bytes = 4 << 20,
	    .cache_bytes = 4 << 20,
	    .data_thresh = 1024,
	};
	if (sim_create(1, &f->sim) != 0)
		abort();
	xc.env = sim_env_create(f->sim, 0);
	if (xs_create(&xc, &f->xs) != 0)
		abort();
	f->disk = crash_disk_create();
	f->dir = crash_disk_open(f->disk, NULL);
	rc = xs_call(f->xs, make_main, f);
	if (rc != 0) {
		fprintf(stderr, "the pool could not be made: %d, %u objects, %u batches\n", rc,
			f->obj_nr, f->batch_nr);
		abort();
	}
	/* nothing shall be put back over the damage */
	crash_disk_peek(f->disk, FUZZ_HEAP_FILE, 0, &super, sizeof(super));
	crash_disk_poke(f->disk, FUZZ_HEAP_FILE, super.dw_blk * DEV_BLOCK, zeros, DEV_BLOCK);
	crash_disk_commit(f->disk);
	crash_disk_blocks(f->disk, see_block, f);
	return f;
}

/* --- one input --- */

/* A record that is found right may be applied: it stays inside. */
static void
record(const uint8_t *p, size_t size)
{
	static uint8_t *image;
	struct heap heap = {.region.size = REGION};
	uint32_t len = 0;
	uint8_t *copy;

	if (image == NULL) {
		uint8_t *map = mmap(NULL, REGION + 2 * HEAP_PAGE, PROT_NONE,
				    MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

		if (map == MAP_FAILED ||
		    mprotect(map + HEAP_PAGE, REGION, PROT_READ | PROT_WRITE) != 0)
			abort();
		image = map + HEAP_PAGE;
	}
	copy = malloc(size + 1);
	if (copy == NULL)
		abort();
	memcpy(copy, p, size);
	if (heap_rec_check(&heap, copy, size, &len) == 0) {
		if (len > size)
			abort();
		heap_rec_apply(image, copy);
	}
	free(copy);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct fuzz *f = fuzz_get();

	if (size == 0)
		return 0;
	if (data[0] % FUZZ_KINDS == FUZZ_RECORD) {
		record(data + 1, size - 1);
		return 0;
	}
	fuzz_damage(f, data[0] % FUZZ_KINDS, data + 1, size - 1);
	f->raw = data[0] % FUZZ_KINDS == FUZZ_RAW;
	if (xs_call(f->xs, fuzz_use, f) != 0)
		abort();
	crash_disk_rollback(f->disk, 0);
	return 0;
}

/* --- inputs --- */

/* Small values and small changes are likelier, and places where something begins. */
static size_t
make_patches(struct vm_rng *rng, uint8_t *buf, uint64_t places)
{
	size_t len = 0;
	uint32_t i, n;

	for (n = 1 + vm_below(rng, 3); n > 0; n--) {
		uint64_t place = vm_below(rng, places);
		uint64_t off = vm_below(rng, vm_below(rng, 2) ? 16 : 512);
		uint32_t bytes = 1 + vm_below(rng, 8);

		if (vm_below(rng, 4) != 0)
			off *= 8;
		memcpy(buf + len, &place, 2);
		memcpy(buf + len + 2, &off, 2);
		buf[len + 4] = bytes - 1;
		len += 5;
		for (i = 0; i < bytes; i++)
			buf[len++] = vm_below(rng, 3) ? vm_below(rng, 4) : vm_rand(rng);
	}
	return len;
}

/* A record nearly right. */
static size_t
make_record(struct vm_rng *rng, uint8_t *buf)
{
	struct heap_rec_df hdr = {.range_nr = 1 + vm_below(rng, 3)};
	size_t len = sizeof(hdr);
	uint32_t i;

	for (i = 0; i < hdr.range_nr; i++) {
		uint64_t bytes = vm_below(rng, 40);
		uint64_t off = vm_below(rng, 4) ? vm_below(rng, REGION + 50) : vm_rand(rng) >> 24;
		uint64_t word = off << HEAP_RANGE_LEN_BITS | bytes;

		memcpy(buf + len, &word, 8);
		len += 8 + bytes;
	}
	hdr.len_bytes = len - (vm_below(rng, 8) == 0);
	memcpy(buf, &hdr, sizeof(hdr));
	return len;
}

enum { INPUT_MAX = 512 };

static size_t
make_input(uint64_t nr, uint8_t buf[INPUT_MAX])
{
	static const uint8_t kinds[] = {
	    FUZZ_OBJECTS,   FUZZ_OBJECTS, FUZZ_OBJECTS, FUZZ_OBJECTS, FUZZ_BATCHES,
	    FUZZ_BATCHES,   FUZZ_BATCHES, FUZZ_PAGES,   FUZZ_PAGES,   FUZZ_SUPER,
	    FUZZ_WAL_SUPER, FUZZ_RECORD,  FUZZ_RAW,     FUZZ_RAW,
	};
	struct vm_rng rng = {.state = hash_u64(nr)};
	size_t len = 1;

	buf[0] = kinds[vm_below(&rng, sizeof(kinds))];
	switch (buf[0]) {
	case FUZZ_PAGES: /* those in use are the first ones */
		return 1 + make_patches(&rng, buf + 1, vm_below(&rng, 2) ? 100 : 1024);
	case FUZZ_OBJECTS:
	case FUZZ_BATCHES:
	case FUZZ_RAW:
		return 1 + make_patches(&rng, buf + 1, 1 << 16);
	case FUZZ_RECORD:
		return 1 + make_record(&rng, buf + 1);
	default:
		for (nr = 1 + vm_below(&rng, 3); nr > 0; nr--) {
			buf[len++] = vm_rand(&rng);
			buf[len++] = vm_rand(&rng);
		}
		return len;
	}
}

#ifdef FUZZ_RUNS_MAIN
enum {
	MEMORY_KIB = 1 << 20,
};

#ifdef WITH_ASAN
__attribute__((visibility("default"))) const char *__asan_default_options(void);

/* It has address space without end. */
const char *
__asan_default_options(void)
{
	return "hard_rss_limit_mb=3000";
}
#endif

/* What takes memory without end meets this limit, and is found by check_memory(). */
static void
limit_memory(void)
{
#if !defined(WITH_ASAN) && !defined(WITH_TSAN)
	const struct rlimit all = {.rlim_cur = 2048ull * MEMORY_KIB, .rlim_max = RLIM_INFINITY};

	setrlimit(RLIMIT_AS, &all);
#endif
}

static void
check_memory(void)
{
#if !defined(WITH_ASAN) && !defined(WITH_TSAN)
	struct rusage used;

	if (getrusage(RUSAGE_SELF, &used) == 0 && used.ru_maxrss > MEMORY_KIB)
		abort();
#endif
}

/* Found by libFuzzer: each was a bug. */
static const struct {
	const char *bytes;
	size_t len;
} found[] = {
    /* the same intent again and again */
    {"\x04\x0a\x04\x93\x7c\xb9\x00\x07\x01\xe2\x03\x02\x23\x02\x1c\x03\x3d\xe2", 18},
};

/* Pseudo-random inputs beyond those that every run tries: each was a bug. */
static const uint32_t found_nr[] = {
    1558,  /* inspection took as much memory as a damaged record size said */
    3130,  /* aggregation in a circle: a key that does not agree with its hash */
    3837,  /* the same in another walk */
    10702, /* a version that says both that it has checksums and that it has none */
    12399, /* merging in a circle: segments out of order */
    33852, /* a tree of keys where one of another kind belongs */
};

static void
try_input(const struct fuzz_runs *runs, uint64_t nr)
{
	uint8_t buf[INPUT_MAX] = {0};

	fuzz_runs_next(runs, nr);
	LLVMFuzzerTestOneInput(buf, make_input(nr, buf));
	check_memory();
}

int
main(int argc, char **argv)
{
	struct fuzz_runs runs;

	fuzz_runs_begin(&runs, "fuzz_store_runs", FUZZ_RUNS, argc, argv);
	limit_memory();
	for (uint32_t i = 0; i < sizeof(found) / sizeof(found[0]); i++) {
		fuzz_runs_next(&runs, i); /* one of found[] */
		LLVMFuzzerTestOneInput((const uint8_t *)found[i].bytes, found[i].len);
		check_memory();
	}
	for (uint32_t i = 0; i < sizeof(found_nr) / sizeof(found_nr[0]); i++)
		try_input(&runs, found_nr[i]);
	for (uint64_t i = runs.first; i < runs.first + runs.nr; i++)
		try_input(&runs, i);
	printf("fuzz runs: %llu damaged pools\n", (unsigned long long)runs.nr);
	return 0;
}
#else
size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t max);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max, unsigned int seed);

/* There is no kept corpus: every other input is a fresh one. */
size_t
LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max, unsigned int seed)
{
	return seed % 2 == 0 && max >= INPUT_MAX ? make_input(seed, data)
						 : LLVMFuzzerMutate(data, size, max);
}
#endif
