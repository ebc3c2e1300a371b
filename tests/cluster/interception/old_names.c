/* Calls that an older glibc has under other names, or in several versions. */
#include "check.h"

static void
nodes(void)
{
	struct stat st;

	CHECK(mknod("a", S_IFREG | 0600, 0) == 0 && mknodat(AT_FDCWD, "b", S_IFREG | 0400, 0) == 0);
	CHECK(stat("a", &st) == 0 && st.st_mode == (S_IFREG | 0600));
	CHECK(lstat("b", &st) == 0 && st.st_mode == (S_IFREG | 0400));
	CHECK(fstatat(AT_FDCWD, "a", &st, 0) == 0 && fstat(open("a", O_RDONLY), &st) == 0);
}

static void
allocated_path(void)
{
	char *own = realpath(".", NULL), *local = realpath("/etc/..", NULL);

	CHECK(own != NULL && strcmp(strrchr(own, '/'), "/allocated_path") == 0);
	CHECK(local != NULL && strcmp(local, "/") == 0);
	free(own);
	free(local);
}

int
main(int argc, char **argv)
{
	static const struct test tests[] = {{"nodes", nodes}, {"allocated_path", allocated_path}};

	return tests_run(tests, sizeof(tests) / sizeof(tests[0]), argc, argv);
}
