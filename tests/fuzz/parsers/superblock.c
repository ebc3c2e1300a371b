/*
 * The superblock of an engine. An input is its version, its flags and its body. What is accepted
 * must open again with the same contents after it has been written.
 */
#include <string.h>

#include "base/codec.h"
#include "base/coding/crc.h"
#include "parser.h"
#include "runtime/xs.h"
#include "server/engine/storage/superblock.h"
#include "server/engine/storage/superblock_format.h"
#include "store/dev/mem.h"

enum { BOTH_BYTES = 2 * SB_SLOT_BYTES, VERSION_AT = 8, CRC_AT = 12, LEN_AT = 24, FLAGS_AT = 28 };

static struct env env;
static struct xs *xs;
static struct dev_dir *dir;
static uint8_t *slots;

static int co_fn
sample_write(void *arg)
{
	char *uris[] = {"tcp://10.0.0.1:31416", "tcp://10.0.0.2:31416"};
	struct superblock *sb;
	struct mem_disk *disk;
	bool is_new;

	must(mem_disk_create(NULL, 1 << 20, &disk) == 0 && mem_disk_open(disk, &dir) == 0);
	must(sb_open(dir, xs, &sb, &is_new) == 0);
	snprintf(sb->system_name, sizeof(sb->system_name), "daos_server");
	sb->target_nr = 4;
	sb->features = 1 | SB_HAS_MARKS | SB_HAS_CHANGED;
	sb->mark_nr = 2;
	sb_set_uris(sb, uris, 2);
	for (uint8_t i = 1; i <= 3; i++) {
		must(sb_pool_add(sb, &(struct sb_pool){.uuid = {i}, .scm_bytes = 1 << 30}) == 0);
		must(sb_stamp_set(sb, &(struct sb_stamp){.pool = {i}, .target = i, .stamp = 999}) ==
		     0);
	}
	must(sb_write(sb) == 0 && dev_read(sb->dev, 0, slots, BOTH_BYTES) == 0);
	sb_close(sb);
	return 0;
}

size_t
parser_start(uint8_t sample[SAMPLE_MAX])
{
	struct codec_rd rd;
	uint32_t len;

	env_init_real(&env);
	slots = dev_buf_alloc(BOTH_BYTES);
	must(xs_create(&(struct xs_conf){.name = "fuzz", .env = &env, .cpu = -1}, &xs) == 0);
	must(slots != NULL && xs_call(xs, sample_write, NULL) == 0);
	codec_rd_init(&rd, slots + LEN_AT, 4);
	len = codec_rd_u32(&rd);
	sample[0] = slots[VERSION_AT];
	sample[1] = slots[FLAGS_AT];
	memcpy(sample + 2, slots + SB_HEAD_BYTES, len);
	return 2 + len;
}

static int co_fn
slots_try(void *arg)
{
	struct superblock *sb, *again;
	struct dev *dev;
	bool is_new;
	int rc;

	must(dir->ops->open(dir, xs, SB_DEV_NAME, false, &dev) == 0);
	must(dev_write(dev, 0, slots, BOTH_BYTES, DEV_WRITE_SYNC) == 0);
	dev_close(dev);
	rc = sb_open(dir, xs, &sb, &is_new);
	if (rc != 0)
		return rc;
	must(!is_new && sb_write(sb) == 0);
	dev_close(sb->dev);
	sb->dev = NULL;
	must(sb_open(dir, xs, &again, &is_new) == 0);
	must(again->rank == sb->rank && again->epoch_ceiling == sb->epoch_ceiling);
	must(again->pool_nr == sb->pool_nr && again->stamp_nr == sb->stamp_nr);
	must(again->uri_nr == sb->uri_nr && again->mark_nr == sb->mark_nr);
	sb_close(again);
	sb_close(sb);
	return 0;
}

int
parser_try(const uint8_t *data, size_t size)
{
	struct codec_wr wr;

	if (size < 2)
		return -1;
	slots[VERSION_AT] = data[0];
	slots[FLAGS_AT] = data[1];
	size -= 2;
	memcpy(slots + SB_HEAD_BYTES, data + 2, size);
	codec_wr_init_fixed(&wr, slots + LEN_AT, 4);
	codec_wr_u32(&wr, size);
	codec_wr_init_fixed(&wr, slots + CRC_AT, 4);
	codec_wr_u32(&wr, crc32c(0, slots + SB_CRC_FROM, SB_HEAD_BYTES - SB_CRC_FROM + size));
	memcpy(slots + SB_SLOT_BYTES, slots, SB_SLOT_BYTES);
	return xs_call(xs, slots_try, NULL);
}
