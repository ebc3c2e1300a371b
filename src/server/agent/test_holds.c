/* The files by which the agent knows which handles its processes have. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <cmocka.h>

#include <daos_errno.h>

#include "proto/hold_report.h"
#include "proto/hold_time.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "server/agent/agent_internal.h"

static char parent[] = "/dev/shm/test_holds.XXXXXX";
static const uuid_t first = {1}, second = {2}, third = {3};

static uint32_t last_number;

/* As a client does it. */
static uint8_t *
take(struct holds *holds, const uuid_t handle)
{
	int fd = holds_take(holds, handle, &last_number);
	uint8_t *map = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0);

	assert_ptr_not_equal(map, MAP_FAILED);
	assert_int_equal(write(fd, "x", 1), -1);
	close(fd);
	return map;
}

/* The first byte of each handle that is held, as a digit. */
static void
expect(struct holds *holds, const char *digits)
{
	uuid_t *handles;
	uint32_t nr;

	assert_int_equal(holds_list(holds, &handles, &nr), 0);
	assert_int_equal(nr, strlen(digits));
	for (uint32_t i = 0; i < nr; i++)
		assert_int_equal('0' + handles[i][0], digits[i]);
	free(handles);
}

static struct holds *
opened(void)
{
	struct holds *holds = NULL;

	assert_int_equal(holds_open(parent, "key", &holds), 0);
	return holds;
}

static void
test_last_mapping(void **state)
{
	struct holds *holds = opened();
	uint8_t *a = take(holds, second), *b = take(holds, first), *c = take(holds, second);

	assert_true(holds_changed(holds));
	expect(holds, "12");
	holds_doubt(holds, second);
	assert_true(*a == 1 && *b == 0 && *c == 1);
	munmap(a, 1);
	assert_false(holds_changed(holds));
	munmap(c, 1);
	assert_true(holds_changed(holds));
	expect(holds, "1");
	munmap(b, 1);
	holds_close(holds);
}

static void
lock_until(int fd, off_t end)
{
	struct flock all = {.l_type = F_UNLCK};
	struct flock times = {
	    .l_type = F_RDLCK, .l_start = HOLD_TIMES_OFF, .l_len = end - HOLD_TIMES_OFF};

	assert_int_equal(fcntl(fd, F_OFD_SETLK, &all), 0);
	assert_int_equal(fcntl(fd, F_OFD_SETLK, &times), 0);
}

/* A limit ends only its own hold. */
static void
test_time_limit(void **state)
{
	struct holds *holds = opened();
	const int fd = holds_take(holds, first, &last_number);
	uint8_t *other;

	lock_until(fd, HOLD_TIMES_OFF + time(NULL) + 1000);
	expect(holds, "1");
	other = take(holds, first);
	lock_until(fd, HOLD_TIMES_OFF + time(NULL));
	expect(holds, "1");
	munmap(other, 1);
	expect(holds, "");
	close(fd);
	holds_close(holds);
}

static int
reserve(struct holds *holds, const uuid_t handle, off_t seconds)
{
	const int fd = holds_take(holds, handle, &last_number);

	assert_true(hold_reserve_set(fd, seconds));
	return fd;
}

static void
test_reserve(void **state)
{
	struct holds *holds = opened();
	uint8_t *a = take(holds, first), *b = take(holds, second);
	const int limited = holds_take(holds, third, &last_number);
	const int fds[] = {reserve(holds, first, 1000), reserve(holds, second, 1),
			   reserve(holds, third, 1000)};

	lock_until(limited, HOLD_TIMES_OFF + time(NULL) - 1);
	munmap(a, 1);
	munmap(b, 1);
	assert_true(holds_changed(holds)); /* the seconds count from here */
	sleep(1);
	expect(holds, "1");
	close(fds[0]);
	expect(holds, "");
	close(fds[1]);
	close(fds[2]);
	close(limited);
	holds_close(holds);
}

static void
test_restart(void **state)
{
	struct holds *holds = opened();
	uint8_t *a = take(holds, first), *b = take(holds, second);
	uuid_t node;

	uuid_copy(node, holds_node(holds));
	holds_close(holds);
	munmap(a, 1);
	holds = opened();
	assert_memory_equal(holds_node(holds), node, sizeof(node));
	assert_true(holds_changed(holds));
	expect(holds, "2");
	munmap(b, 1);
	holds_close(holds);
}

static void
test_file_deleted(void **state)
{
	struct holds *holds = opened();
	uint8_t *a = take(holds, first), *b;
	char path[PATH_MAX], name[UUID_STR_LEN];

	uuid_unparse_lower(first, name);
	snprintf(path, sizeof(path), "%s/%s", holds_dir(holds), name);
	assert_int_equal(unlink(path), 0);
	expect(holds, "1");
	b = take(holds, first);
	munmap(a, 1);
	expect(holds, "1");
	munmap(b, 1);
	expect(holds, "");
	holds_close(holds);
}

/* Neither the directory of a running agent is taken, nor one that others can write to. */
static void
test_directory_of_others(void **state)
{
	struct holds *one = opened(), *two = opened();
	char path[PATH_MAX];

	assert_string_not_equal(holds_dir(one), holds_dir(two));
	assert_int_not_equal(uuid_compare(holds_node(one), holds_node(two)), 0);
	snprintf(path, sizeof(path), "%s", holds_dir(one));
	holds_close(one);
	holds_close(two);
	assert_int_equal(mkdir(path, 0700), 0);
	assert_int_equal(chmod(path, 0777), 0);
	one = opened();
	assert_string_not_equal(holds_dir(one), path);
	holds_close(one);
	assert_int_equal(rmdir(path), 0);
}

/* Half of the descriptors are left for connections. */
static void
test_few_descriptors(void **state)
{
	struct rlimit old, few;
	struct holds *holds;

	assert_int_equal(getrlimit(RLIMIT_NOFILE, &old), 0);
	few = (struct rlimit){.rlim_cur = 64, .rlim_max = old.rlim_max};
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
	holds = opened();
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &old), 0);
	for (uint8_t i = 0; i < 32; i++)
		assert_int_equal(close(holds_take(holds, (uuid_t){0, i}, &last_number)), 0);
	assert_int_equal(holds_take(holds, first, &last_number), -EMFILE);
	expect(holds, "");
	assert_int_equal(close(holds_take(holds, first, &last_number)), 0);
	holds_close(holds);
}

static int
setup(void **state)
{
	return mkdtemp(parent) == NULL;
}

static struct share shares[SHARE_NR];

/* The kernel notes the effective ids of whoever makes the sockets. */
static int
share_ask(struct holds *holds, gid_t gid, uint32_t method, const uuid_t handle)
{
	static const uuid_t key = {9};
	uuid_t offered[] = {{1}, {3}}; /* the pool handle and the container handle */
	Agent__Request req = AGENT__REQUEST__INIT;
	ProtobufCBinaryData offer = {0};
	int fds[2], rc;

	assert_int_equal(setegid(gid), 0);
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
	assert_int_equal(setegid(getgid()), 0);
	req.method = method;
	req.key = msg_uuid(method == AGENT_SHARE_LEAVE ? holds_node(holds) : key);
	req.handle = msg_uuid(handle);
	req.offer = (ProtobufCBinaryData){sizeof(offered), offered[0]};
	rc = shares_serve(shares, holds, fds[0], &req, &offer);
	assert_int_equal(offer.len, rc == 0 && method == AGENT_SHARE_FIND ? sizeof(offered) : 0);
	close(fds[0]);
	close(fds[1]);
	return rc;
}

static void
test_shared_connection(void **state)
{
	struct holds *holds = opened();
	uint8_t *a = take(holds, first), *b = take(holds, third);
	const gid_t gid = getgid();

	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_FIND, second), -DER_NONEXIST);
	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_FIND, second), -DER_AGAIN);
	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_OFFER, first), 0);
	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_FIND, second), 0);
	if (geteuid() == 0) /* another group gets nothing for the same key */
		assert_int_equal(share_ask(holds, gid + 1, AGENT_SHARE_FIND, second),
				 -DER_NONEXIST);
	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_ENTER, first), 0);
	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_LEAVE, first), -DER_BUSY);
	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_LEAVE, first), 0);
	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_ENTER, first), -DER_NONEXIST);
	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_FIND, second), -DER_NONEXIST);

	/* The offerer dies, and an importer keeps only its pool handle open. */
	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_OFFER, first), 0);
	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_FIND, second), 0);
	munmap(b, 1);
	expect(holds, "1");
	assert_int_equal(share_ask(holds, gid, AGENT_SHARE_FIND, second), -DER_NONEXIST);
	assert_int_equal(
	    shares_serve(shares, holds, -1, &(Agent__Request)AGENT__REQUEST__INIT, NULL),
	    -DER_INVAL);
	munmap(a, 1);
	holds_close(holds);
}

/* The holds end in a seeded order, and the agent restarts in between. */
static void
test_ended_holds(void **state)
{
	enum { NR = 40 };
	static uint8_t report[HOLD_REPORT_BYTES];
	struct holds *holds = opened();
	uint8_t *maps[NR + 2] = {0}, *unshared = take(holds, second);
	unsigned seed = 1;

	munmap(take(holds, second), 1);
	for (uint32_t i = 1; i <= NR; i++) {
		maps[i] = take(holds, first);
		assert_int_equal(last_number, i);
	}
	assert_int_equal(holds_use(holds, first, AGENT_SHARE_OFFER), 0);
	assert_int_equal(holds_report(holds, report), 0);
	for (uint32_t round = 0; round < 3 * NR; round++) {
		const uint32_t victim = 2 + rand_r(&seed) % (NR - 1);
		size_t len;

		if (maps[victim] != NULL)
			munmap(maps[victim], 1);
		maps[victim] = NULL;
		if (round == NR / 2) {
			holds_close(holds);
			holds = opened();
		}
		len = holds_report(holds, report);
		for (uint32_t i = 0; i <= NR + 1; i++)
			assert_int_equal(hold_has_ended(report, len, first, i),
					 i >= 1 && i <= NR && maps[i] == NULL);
		assert_false(hold_has_ended(report, len, second, 2));
		assert_false(hold_has_ended(report, HOLD_HEAD_BYTES, first, victim));
	}
	munmap(take(holds, first), 1);
	assert_int_equal(last_number, NR + 1);
	for (uint32_t i = 1; i <= NR; i++)
		if (maps[i] != NULL)
			munmap(maps[i], 1);
	munmap(unshared, 1);
	holds_close(holds);
}

/* An agent whose processes have ended leaves nothing behind. */
static void
test_nothing_left(void **state)
{
	assert_int_equal(rmdir(parent), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_last_mapping),    cmocka_unit_test(test_time_limit),
	    cmocka_unit_test(test_reserve),         cmocka_unit_test(test_restart),
	    cmocka_unit_test(test_file_deleted),    cmocka_unit_test(test_directory_of_others),
	    cmocka_unit_test(test_few_descriptors), cmocka_unit_test(test_shared_connection),
	    cmocka_unit_test(test_ended_holds),     cmocka_unit_test(test_nothing_left),
	};

	return cmocka_run_group_tests(tests, setup, NULL);
}
