/* The format of mirrors: files to a drive and back, crashes, growth, and the stored sample. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "base/hash.h"
#include "runtime/xs.h"
#include "server/engine/storage/mirror_file.h"
#include "server/engine/storage/superblock.h"
#include "store/dev/mem.h"

#define MIB (1ull << 20)

enum { SB_BYTES = 128 << 10 };

static struct xs *xs;
static struct mem_disk *disk;
static struct dev_dir *drive;
static struct arena arena;
static char dir[64];

static int
setup(void **state)
{
	static struct env env;

	env_init_real(&env);
	assert_int_equal(xs_create(&(struct xs_conf){.name = "t", .env = &env, .cpu = -1}, &xs), 0);
	assert_int_equal(mem_disk_create(NULL, 32 * MIB, &disk), 0);
	assert_non_null(mkdtemp(strcpy(dir, "/var/tmp/test_mirror.XXXXXX")));
	return mem_disk_open(disk, &drive);
}

static int
teardown(void **state)
{
	dev_dir_close(drive);
	mem_disk_destroy(disk);
	xs_destroy(xs);
	arena_fini(&arena);
	return mirror_scatter(dir, MIRROR_ENGINE, &(Rec__Mirror)REC__MIRROR__INIT) | rmdir(dir);
}

static int
store(struct mirror_write *w, uint64_t seq, size_t bytes)
{
	Rec__MirrorPiece piece = REC__MIRROR_PIECE__INIT, *pieces[] = {&piece};
	Rec__Mirror msg = REC__MIRROR__INIT;
	uuid_t uuid = {1};
	struct blob sealed;
	int rc;

	piece.data = (ProtobufCBinaryData){bytes, memset(malloc(bytes), (int)seq, bytes)};
	msg.seq = seq;
	msg.uuid = (ProtobufCBinaryData){sizeof(uuid), uuid};
	msg.pieces = pieces;
	msg.n_pieces = 1;
	assert_int_equal(seal(&msg.base, &sealed), 0);
	w->sealed = &sealed;
	rc = mirror_write(drive, w);
	w->sealed = NULL;
	blob_fini(&sealed);
	free(piece.data.data);
	return rc;
}

/* 0: the drive has no mirror. */
static uint64_t
stored_seq(struct mirror_write *w)
{
	Rec__Mirror *msg;
	int rc = mirror_read(&arena, drive, w->kind, &msg, &w->slot);
	uint64_t seq = rc == 0 ? msg->seq : 0;

	assert_true(rc == 0 || rc == -DER_NONEXIST);
	arena_fini(&arena);
	return seq;
}

static uint64_t
rnd_next(void *arg)
{
	return hash_u64(++*(uint64_t *)arg);
}

/* The power fails at each write of a creation, of both kinds of update, and of a growth. */
static int
crashes(void *arg)
{
	static const size_t sizes[] = {9000, 9000, 20000, 2 * MIB, 9000};
	struct mirror_write w = {.kind = MIRROR_SERVICE};
	uint64_t seq = 0, rnd = 0, crash_nr = 0;

	for (int step = 0; step < 5; step++) {
		w.both = step == 2;
		for (uint64_t stop = 1;; stop++, crash_nr++) {
			uint64_t now;
			int rc;

			mem_disk_stop_at(disk, mem_disk_writes(disk) + stop);
			rc = store(&w, seq + 1, sizes[step]);
			mem_disk_stop_at(disk, 0);
			mem_disk_stop(disk);
			dev_dir_close(drive);
			mem_disk_restart(disk, rnd_next, &rnd);
			assert_int_equal(mem_disk_open(disk, &drive), 0);
			now = stored_seq(&w);
			assert_true(now == seq + 1 || (rc != 0 && now == seq));
			seq = now;
			if (rc == 0)
				break;
		}
	}
	assert_true(crash_nr > 12);
	return 0;
}

static int
leaves_room_to_pools(void *arg)
{
	struct mirror_write w = {.kind = MIRROR_SERVICE, .pool_bytes = 32 * MIB};

	assert_int_equal(store(&w, 1, 100), -DER_NOSPACE);
	w.pool_bytes = 29 * MIB;
	assert_int_equal(store(&w, 2, 100), 0);
	assert_int_equal(store(&w, 3, 2 * MIB), -DER_NOSPACE);
	assert_int_equal(stored_seq(&w), 2);
	return 0;
}

static int
nothing_earlier_is_left(void *arg)
{
	struct mirror_write w = {.kind = MIRROR_ENGINE};
	uint8_t *buf = dev_buf_alloc(MIB), earlier[32];
	struct dev *dev;

	assert_int_equal(store(&w, 1, 200000), 0);
	w.both = true;
	assert_int_equal(store(&w, 2, 100), 0);
	assert_int_equal(drive->ops->open(drive, xs, "mirror.engine", true, &dev), 0);
	assert_int_equal(dev_read(dev, 0, buf, MIB), 0);
	assert_null(memmem(buf, MIB, memset(earlier, 1, sizeof(earlier)), sizeof(earlier)));
	dev_close(dev);
	free(buf);
	return 0;
}

/* The sample is the first slot of a mirror that an engine has written. */
static int
stored_sample(void *arg)
{
	int fd = open(getenv("MIRROR_SAMPLE"), O_RDONLY);
	Rec__Mirror *msg, again = REC__MIRROR__INIT;
	uint8_t *buf = dev_buf_alloc(MIB);
	struct superblock *sb;
	struct dev_dir *files;
	struct dev *dev;
	uint32_t slot;
	bool is_new;

	assert_true(read(fd, memset(buf, 0, MIB), MIB) > 0);
	close(fd);
	assert_int_equal(drive->ops->create(drive, xs, "mirror.engine", MIB, false, &dev), 0);
	assert_int_equal(dev_write(dev, 0, buf, MIB, 0), 0);
	dev_close(dev);
	free(buf);
	assert_int_equal(mirror_read(&arena, drive, MIRROR_ENGINE, &msg, &slot), 0);
	assert_true(slot == 1 && msg->rank == 0 && msg->target_nr == 2 && msg->n_keys_crcs == 2);
	assert_string_equal(msg->system_name, "daos_server");
	assert_memory_equal(mirror_piece(msg, ROLES_FILE)->data.data, "77\n", 3);

	assert_int_equal(mirror_gather(&arena, dir, MIRROR_ENGINE, &again), -DER_NONEXIST);
	assert_int_equal(mirror_scatter(dir, MIRROR_ENGINE, msg), 0);
	assert_int_equal(mirror_gather(&arena, dir, MIRROR_ENGINE, &again), 0);
	assert_int_equal(mirror_crc(&again, "", true), mirror_crc(msg, "", true));
	assert_int_equal(dev_dir_open_files(dir, &files), 0);
	assert_int_equal(sb_open(files, xs, &sb, &is_new), 0);
	assert_true(!is_new && sb->pool_nr == 1 && uuid_compare(sb->uuid, msg->uuid.data) == 0);
	sb_close(sb);
	dev_dir_close(files);

	msg->pieces[0]->offset = SB_BYTES;
	assert_int_equal(mirror_scatter(dir, MIRROR_ENGINE, msg), -DER_CSUM);
	return 0;
}

static void
run(void **state)
{
	assert_int_equal(xs_call(xs, (int (*)(void *)) * state, NULL), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    {"crashes", run, setup, teardown, crashes},
	    {"leaves_room_to_pools", run, setup, teardown, leaves_room_to_pools},
	    {"nothing_earlier_is_left", run, setup, teardown, nothing_earlier_is_left},
	    {"stored_sample", run, setup, teardown, stored_sample},
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
