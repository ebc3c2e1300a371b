/*
 * Reads and writes of memory that cannot be pinned, in the current directory. memfd_secret() stands
 * in for a GPU driver. With the argument "mount", it leaves out what only the libraries can do.
 */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

enum { BYTES = 3 << 20, HEAD = 100, NR_MEMFD_SECRET = 447, SKIPPED = 77 };

static char plain[BYTES], back[HEAD + BYTES], *driver;

static void
expect_file(const char *name, size_t head, size_t len)
{
	int fd = open(name, O_RDONLY);

	assert(read(fd, back, sizeof(back)) == (ssize_t)(head + len));
	assert(memcmp(back, plain, head) == 0 && memcmp(back + head, plain, len) == 0);
	close(fd);
}

static void
both_ways(int flags, size_t len)
{
	const struct iovec iov[] = {{plain, HEAD}, {driver, len}},
			   into[] = {{back, HEAD}, {driver, len}};
	int fd = open("file", O_CREAT | O_TRUNC | flags, 0644);

	assert(write(fd, driver, len) == (ssize_t)len && lseek(fd, 0, SEEK_CUR) == (off_t)len);
	expect_file("file", 0, len);
	assert(ftruncate(fd, 0) == 0 && pwritev(fd, iov, 2, 0) == (ssize_t)(HEAD + len));
	expect_file("file", HEAD, len);
	close(fd);
	fd = open("file", O_RDWR | (flags & O_APPEND));
	memset(driver, 0, len);
	assert(readv(fd, into, 2) == (ssize_t)(HEAD + len) && memcmp(driver, plain, len) == 0);
	memset(driver, 0, len);
	assert(pread(fd, driver, BYTES, HEAD) == (ssize_t)len && memcmp(driver, plain, len) == 0);
	assert(read(fd, driver, 1) == 0);
	close(fd);
}

static void
streams(void)
{
	FILE *f = fopen("stream", "w+");

	assert(fwrite(driver, 1, BYTES, f) == BYTES && fseek(f, 0, SEEK_SET) == 0);
	memset(driver, 0, BYTES);
	assert(fread(driver, 1, BYTES, f) == BYTES && memcmp(driver, plain, BYTES) == 0);
	assert(!ferror(f) && fclose(f) == 0);
	expect_file("stream", 0, BYTES);
}

static void
bad_pointers(void)
{
	char *none = mmap(NULL, BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	int fd = open("stream", O_RDWR);

	assert(write(fd, none, BYTES) == -1 && errno == EFAULT);
	assert(read(fd, none, BYTES) == -1 && errno == EFAULT);
	assert(mprotect(none, BYTES, PROT_READ) == 0);
	assert(read(fd, none, BYTES) == -1 && errno == EFAULT);
	assert(lseek(fd, 0, SEEK_CUR) == 0);
	expect_file("stream", 0, BYTES);
}

int
main(int argc, char **argv)
{
	int fd = (int)syscall(NR_MEMFD_SECRET, 0);

	if (fd < 0 || ftruncate(fd, BYTES) != 0 ||
	    (driver = mmap(NULL, BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
		return SKIPPED;
	for (int i = 0; i < BYTES; i++)
		driver[i] = plain[i] = (char)(i % 251);
	for (size_t len = 3000; len <= BYTES; len *= 1000) {
		both_ways(O_WRONLY, len);
		both_ways(O_RDWR, len);
		if (argc == 1)
			both_ways(O_WRONLY | O_APPEND, len);
	}
	streams();
	bad_pointers();
	return 0;
}
