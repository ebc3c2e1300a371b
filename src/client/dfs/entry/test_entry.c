/* Stored inodes with the flags of levels 8 and 9. FORMAT.md has the layout. A sample is never
 * replaced. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "client/dfs/entry/entry.h"

/* A small file of five bytes with mode 0644 that was executable. */
static const uint8_t was_executable[DFS_INODE_BYTES] = {
    0xa4,     0x81,     [4] = 7,  [12] = 9, [20] = 1, [28] = 2,
    [72] = 5, [88] = 3, [91] = 1, [92] = 1, [112] = 3};

/* The same file with an array, after a program has exported its handle. */
static const uint8_t exported[DFS_INODE_BYTES] = {
    0xa4, 0x81, [4] = 7, [12] = 9, [20] = 1, [28] = 2, [88] = 1, 0x40, [92] = 1, [112] = 4};

/* The same file while a mount delays it, and has made no hole. */
static const uint8_t dense[DFS_INODE_BYTES] = {
    0xa4,     0x81, [4] = 7,  [12] = 9, [20] = 1,  [28] = 2,
    [88] = 1, 4,    [91] = 2, [92] = 1, [112] = 5, [120] = 6};

/* The same file if its writers do not store the time. */
static const uint8_t array_time[DFS_INODE_BYTES] = {
    0xa4, 0x81, [4] = 7, [12] = 9, [20] = 1, [28] = 2, [88] = 1, [91] = 4, [92] = 1, [112] = 6};

/* The same file after several clients have written it. */
static const uint8_t writers[DFS_INODE_BYTES] = {
    0xa4, 0x81, [4] = 7, [12] = 9, [20] = 1, [28] = 2, [88] = 1, 2, 8, [92] = 1, [112] = 6};

/* The small file after chattr +i, and after chattr +a. */
static const uint8_t immutable[DFS_INODE_BYTES] = {
    0xa4,     0x81,     [4] = 7,     [12] = 9, [20] = 1, [28] = 2,
    [72] = 5, [88] = 3, [91] = 0x10, [92] = 1, [112] = 7};
static const uint8_t append_only[DFS_INODE_BYTES] = {
    0xa4,     0x81,     [4] = 7,     [12] = 9, [20] = 1, [28] = 2,
    [72] = 5, [88] = 3, [91] = 0x20, [92] = 1, [112] = 8};

/* The small file as O_TMPFILE has made it: an orphan that may get a name. */
static const uint8_t linkable[DFS_INODE_BYTES] = {
    0xa4, 0x81, [4] = 7, [12] = 9, [20] = 1, [28] = 2, [72] = 5, [88] = 3, [91] = 8, [112] = 9};

static void
sample_check(const uint8_t sample[DFS_INODE_BYTES], uint32_t flags, uint32_t body_len)
{
	uint8_t again[DFS_INODE_BYTES];
	struct dfs_entry e;

	assert_int_equal(entry_decode(sample, &e), 0);
	assert_int_equal(e.mode, S_IFREG | 0644);
	assert_int_equal(e.flags, E_EXTENDED | flags);
	assert_int_equal(e.body_len, body_len);
	assert_int_equal(e.nlink, (flags & E_LINKABLE) != 0 ? 0 : 1);
	entry_encode(&e, again);
	assert_memory_equal(again, sample, sizeof(again));
}

static void
stored_samples(void **state)
{
	sample_check(was_executable, E_SMALL | E_WAS_EXECUTABLE, 5);
	sample_check(exported, E_EXPORTED, 0);
	sample_check(dense, E_DELAYED | E_DENSE, 0);
	sample_check(array_time, E_ARRAY_TIME, 0);
	sample_check(writers, E_SETTLED | E_WRITERS, 0);
	sample_check(immutable, E_SMALL | E_IMMUTABLE, 5);
	sample_check(append_only, E_SMALL | E_APPEND, 5);
	sample_check(linkable, E_SMALL | E_LINKABLE, 5);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(stored_samples)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
