/*
 * Runs a target of parser.h: under libFuzzer, or with FUZZ_RUNS as a test of so many seeded inputs.
 * The link wraps main(), so that a target can have the objects of a whole program.
 */
#include <string.h>
#include <sys/param.h>

#include "../fuzz_runs.h"
#include "base/hash.h"
#include "base/log.h"
#include "parser.h"

static uint8_t sample[SAMPLE_MAX];
static size_t sample_size;

static uint64_t
draw(uint64_t *state, uint64_t nr)
{
	*state = hash_combine(*state, 1);
	return *state % nr;
}

/* The sample with a few changes, of which most keep its length. */
static size_t
input_make(uint64_t state, uint8_t *buf)
{
	static const uint8_t extremes[] = {0, 1, 0x7f, 0x80, 0xff};
	size_t size = sample_size;

	memcpy(buf, sample, size);
	for (uint64_t left = 1 + draw(&state, 3); left > 0 && size > 0; left--) {
		const size_t at = draw(&state, size), wanted = 1 + draw(&state, 9);
		const size_t len = MIN(wanted, size - at);

		switch (draw(&state, 8)) {
		case 0:
			memmove(buf + at, buf + at + len, size - at - len);
			size -= len;
			break;
		case 1:
			memmove(buf + at + len, buf + at, size - at);
			size += len;
			break;
		case 2:
			memset(buf + at, extremes[draw(&state, sizeof(extremes))], len);
			break;
		case 3:
			memcpy(buf + at, sample + draw(&state, sample_size - len + 1), len);
			break;
		case 4:
			buf[at] = extremes[draw(&state, sizeof(extremes))];
			break;
		default:
			buf[at] ^= 1 << draw(&state, 8);
		}
	}
	return size;
}

/* A copy of exactly that size lets a sanitizer see the first byte that is read beyond it. */
static int
copy_try(const uint8_t *data, size_t size)
{
	uint8_t *copy = malloc(MAX(size, 1));
	int rc;

	must(copy != NULL);
	rc = parser_try(memcpy(copy, data, size), size);
	free(copy);
	return rc;
}

#ifdef FUZZ_RUNS
static int
inputs_try(int argc, char **argv)
{
	unsigned long long accepted_nr = 0;
	struct fuzz_runs runs;
	uint8_t buf[INPUT_MAX];

	fuzz_runs_begin(&runs, argv[0], FUZZ_RUNS, argc, argv);
	for (uint64_t i = runs.first; i < runs.first + runs.nr; i++) {
		fuzz_runs_next(&runs, i);
		accepted_nr += copy_try(buf, input_make(i, buf)) == 0;
	}
	printf("fuzz runs: %llu, of which %llu were accepted\n", (unsigned long long)runs.nr,
	       accepted_nr);
	must(runs.nr < 100 || (accepted_nr > 0 && accepted_nr < runs.nr));
	return 0;
}
#else
int LLVMFuzzerRunDriver(int *argc, char ***argv, int (*fn)(const uint8_t *data, size_t size));
size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t max);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max, unsigned int seed);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

size_t
LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max, unsigned int seed)
{
	uint8_t buf[INPUT_MAX];

	if (seed % 4 != 0)
		return LLVMFuzzerMutate(data, size, max);
	size = input_make(seed, buf);
	memcpy(data, buf, MIN(size, max));
	return MIN(size, max);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	copy_try(data, MIN(size, INPUT_MAX));
	return 0;
}

static int
inputs_try(int argc, char **argv)
{
	return LLVMFuzzerRunDriver(&argc, &argv, LLVMFuzzerTestOneInput);
}
#endif

int wrapped_main(int argc, char **argv) __asm__("__wrap_main");

int
wrapped_main(int argc, char **argv)
{
	log_set_level(LOG_LVL_NONE);
	sample_size = parser_start(sample);
	must(sample_size > 16 && sample_size <= SAMPLE_MAX && copy_try(sample, sample_size) == 0);
	return inputs_try(argc, argv);
}
