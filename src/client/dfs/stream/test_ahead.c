/* The read-ahead, with and without jobs, on a file whose bytes follow from offset and version. */
#include <sys/param.h>

#include "client/dfs/stream/ahead.h"
#include "client/dfs/test_dfs.h"

#define MIB    (1LL << 20)
#define RECORD 47008LL

enum { JOB_MAX = 256, READER_NR = 12, SAMPLE_BYTES = 61 };

static struct dfs_ahead_host host;
static struct dfs_ahead *readers[READER_NR];
static int64_t file_bytes, bad_off, asked, fetched, wait_nr;
static uint64_t version;
static unsigned seed;
static void (*job_fn)(void *arg);
static void *jobs[JOB_MAX];
static int job_nr;
static bool paged;

/* Only every SAMPLE_BYTES-th byte of the file is set and checked, which saves time. */
static char
byte_at(int64_t off)
{
	return (char)((off + version) * 0x9e3779b97f4a7c15ULL >> 56);
}

static int
fetch(dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl, daos_size_t *ret_bytes)
{
	*ret_bytes = 0;
	wait_nr += host.start == NULL;
	for (daos_size_t i = 0; i < iod->iod_nr; i++) {
		int64_t off = (int64_t)iod->iod_rgs[i].rg_idx;
		int64_t end = MIN(off + (int64_t)iod->iod_rgs[i].rg_len, file_bytes);

		assert_true(off >= 0);
		if (off <= bad_off && bad_off < end)
			return EIO;
		for (int64_t at = roundup(off, SAMPLE_BYTES); at < end; at += SAMPLE_BYTES)
			((char *)sgl->sg_iovs->iov_buf)[*ret_bytes + at - off] = byte_at(at);
		*ret_bytes += MAX(end - off, 0);
	}
	fetched += (int64_t)*ret_bytes;
	return 0;
}

static int
job_start(void (*fn)(void *arg), void *arg)
{
	assert_true(job_nr < JOB_MAX);
	job_fn = fn;
	jobs[job_nr++] = arg;
	return 0;
}

/* One round trip ends all jobs. */
static int
job_await(const void *key)
{
	assert_true(job_nr > 0);
	wait_nr++;
	while (job_nr > 0)
		job_fn(jobs[--job_nr]);
	return 0;
}

static void
begin(bool with_jobs)
{
	host = (struct dfs_ahead_host){.window_bytes = MIB,
				       .depth_bytes = with_jobs ? 4 * MIB : MIB,
				       .max_bytes = 8 * MIB,
				       .fetch = fetch,
				       .start = with_jobs ? job_start : NULL,
				       .await = with_jobs ? job_await : NULL};
	file_bytes = MIB * MIB;
	bad_off = -1;
	paged = false;
	asked = fetched = wait_nr = 0;
}

static void
end(void)
{
	for (int i = 0; i < READER_NR; i++) {
		dfs_ahead_destroy(readers[i]);
		readers[i] = NULL;
	}
	rc_is(host.bytes, 0);
}

static void
read_check(int reader, int64_t off, int64_t len)
{
	static char buf[MIB];
	struct dfs_ahead_read rd = {
	    .off = off, .len = len, .paged = paged, .version = {0, version}};

	asked += len;
	if (!dfs_ahead_note(&host, &readers[reader], &rd) || !dfs_ahead_copy(&rd, buf)) {
		fetched += len;
		wait_nr++;
		return;
	}
	assert_true(host.bytes <= host.max_bytes);
	rc_is(rd.bytes, MAX(MIN(len, file_bytes - off), 0));
	for (int64_t at = roundup(off, SAMPLE_BYTES); at < off + rd.bytes; at += SAMPLE_BYTES)
		if (buf[at - off] != byte_at(at))
			fail_msg("byte %jd is wrong", (intmax_t)at);
}

static void
test_runs_seldom_wait(void **state)
{
	const int64_t steps[] = {RECORD, 2 * RECORD, 1000 * RECORD, -RECORD, -7 * RECORD};

	for (int i = 0; i < 10; i++) {
		begin(i % 2);
		for (int k = 0; k < 400; k++)
			read_check(0, 1000 * MIB + k * steps[i / 2], RECORD);
		end();
		assert_in_range(wait_nr, 1, 400 / 8);
		assert_in_range(fetched, asked, asked * 5 / 4);
	}
}

static void
test_strides_in_pages(void **state)
{
	const int64_t steps[] = {2 * RECORD, 5 * RECORD, 1000 * RECORD, -7 * RECORD};

	for (int i = 0; i < 4; i++) {
		begin(true);
		paged = true;
		for (int64_t k = 0, off = 1000 * MIB; k < 400; k++, off += steps[i])
			read_check(0, off - off % 4096, roundup(off % 4096 + RECORD, 4096));
		end();
		assert_in_range(wait_nr, 1, 400 / 4);
		assert_in_range(fetched, asked, 400 * RECORD * 3 / 2);
	}
}

static void
test_interleaved_runs(void **state)
{
	for (int with_jobs = 0; with_jobs < 2; with_jobs++) {
		begin(with_jobs);
		for (int k = 0; k < 1600; k++)
			read_check(0, (100 * MIB << k % 4) + k / 4 * RECORD, RECORD);
		end();
		assert_in_range(wait_nr, 1, 1600 / 4);
		assert_in_range(fetched, asked, asked * 5 / 4);
	}
}

static void
test_short_runs_waste_little(void **state)
{
	for (int i = 2; i < 40; i++) {
		begin(i % 2);
		for (int sample = 0; sample < 20; sample++)
			for (int64_t k = 0, off = rand_r(&seed) * 100LL; k < i / 2; k++)
				read_check(0, off + k * RECORD, RECORD);
		end();
		assert_in_range(fetched, asked, i / 2 == 1 ? asked : asked * 5 / 4);
	}
}

static void
test_age(void **state)
{
	begin(false);
	for (int64_t off = 0; off < 3; off++) {
		struct dfs_ahead_read rd = {.off = off, .len = 1, .max_age_ns = 100000 * MS_NS};

		memdaos_pause(60000 * MS_NS);
		assert_true(dfs_ahead_note(&host, readers, &rd) && dfs_ahead_copy(&rd, &(char){0}));
		rc_is(wait_nr, 1 + off / 2);
	}
	end();
}

/* Runs of all kinds cross the end and a bad byte of a file that changes, and compete for memory. */
static void
test_random(void **state)
{
	for (int with_jobs = 0; with_jobs < 2; with_jobs++) {
		begin(with_jobs);
		bad_off = MIB;
		for (int run = 0; run < 2000; run++) {
			int64_t len = 1 + rand_r(&seed) % (256 << run % 10);
			int64_t step = len * (rand_r(&seed) % 7 - 3),
				off = rand_r(&seed) % (4 * MIB);
			int reader = rand_r(&seed) % READER_NR;

			paged = with_jobs && run % 3 == 0;
			for (int k = rand_r(&seed) % 40; k > 0 && off >= 0; k--, off += step) {
				if (rand_r(&seed) % 300 == 0) {
					version++;
					file_bytes = rand_r(&seed) % (6 * MIB);
				}
				read_check(reader, paged ? off - off % 4096 : off,
					   rand_r(&seed) % 20 == 0 ? 3 * len : len);
			}
		}
		end();
	}
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_runs_seldom_wait),
	    cmocka_unit_test(test_strides_in_pages),
	    cmocka_unit_test(test_interleaved_runs),
	    cmocka_unit_test(test_short_runs_waste_little),
	    cmocka_unit_test(test_age),
	    cmocka_unit_test(test_random),
	};

	seed = argc > 1 ? strtoul(argv[1], NULL, 0) : 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
