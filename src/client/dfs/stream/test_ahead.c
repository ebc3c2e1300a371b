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
static bool paged, one_file; /* the readers share the first read-ahead */
static uint64_t round_trip_ns;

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
				       .max_bytes = with_jobs ? 16 * MIB : 8 * MIB,
				       .scale_max = 4,
				       .fetch = fetch,
				       .start = with_jobs ? job_start : NULL,
				       .await = with_jobs ? job_await : NULL};
	file_bytes = MIB * MIB;
	bad_off = -1;
	paged = one_file = false;
	round_trip_ns = 0;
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
	struct dfs_ahead_read rd = {.reader = &readers[reader],
				    .off = off,
				    .len = len,
				    .round_trip_ns = round_trip_ns,
				    .paged = paged,
				    .version = {0, version}};

	asked += len;
	if (!dfs_ahead_note(&host, &readers[one_file ? 0 : reader], &rd) ||
	    !dfs_ahead_copy(&rd, buf)) {
		fetched += len;
		wait_nr++;
		return;
	}
	assert_true(host.bytes <= host.max_bytes * (round_trip_ns != 0 ? host.scale_max : 1));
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
test_long_round_trips_deepen(void **state)
{
	for (int with_jobs = 0; with_jobs < 2; with_jobs++) {
		int64_t wait_nrs[2];

		for (int far = 0; far < 2; far++) {
			begin(with_jobs);
			round_trip_ns = far ? 2 * MS_NS : MS_NS / 50;
			for (int64_t off = 0; off < 256 * MIB; off += MIB / 8)
				read_check(0, off, MIB / 8);
			end();
			wait_nrs[far] = wait_nr;
		}
		assert_true(2 * wait_nrs[1] < wait_nrs[0]);
	}
}

/* As processes do that map one file. */
static void
test_readers_take_turns(void **state)
{
	int64_t wait_nrs[2];

	for (int several = 0; several < 2; several++) {
		begin(true);
		one_file = paged = true;
		for (int64_t off = 0; off < 64 * MIB; off += MIB / 8)
			read_check(several ? rand_r(&seed) % READER_NR : 0, off, MIB / 8);
		end();
		wait_nrs[several] = wait_nr;
	}
	rc_is(wait_nrs[1], wait_nrs[0]);
}

/* There are more of them than one reader has runs. */
static void
test_readers_keep_their_runs(void **state)
{
	begin(true);
	one_file = true;
	host.max_bytes = 128 * MIB;
	for (int k = 0; k < 200 * READER_NR; k++)
		read_check(k % READER_NR, 1000 * MIB * (k % READER_NR) + k / READER_NR * 3 * RECORD,
			   RECORD);
	end();
	assert_in_range(wait_nr, 1, 200 * READER_NR / 8);
	assert_in_range(fetched, asked, asked * 3 / 2);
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
			one_file = run % 5 < 2;
			if (run % 7 == 0)
				dfs_ahead_leave(readers[0], &readers[reader], NULL);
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
	    cmocka_unit_test(test_long_round_trips_deepen),
	    cmocka_unit_test(test_readers_take_turns),
	    cmocka_unit_test(test_readers_keep_their_runs),
	    cmocka_unit_test(test_short_runs_waste_little),
	    cmocka_unit_test(test_age),
	    cmocka_unit_test(test_random),
	};

	seed = argc > 1 ? strtoul(argv[1], NULL, 0) : 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
