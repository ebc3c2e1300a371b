/* Appends with Linux AIO, in calls that the kernel cuts into parts. Usage: SOURCE FILE */
#include <assert.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

static char data[8 << 20];

int
main(int argc, char **argv)
{
	const int in = open(argv[1], O_RDONLY);
	const int out = open(argv[2], O_WRONLY | O_APPEND | O_CREAT, 0644);
	aio_context_t context = 0;
	ssize_t len;

	assert(in >= 0 && out >= 0 && syscall(SYS_io_setup, 1, &context) == 0);
	while ((len = read(in, data, sizeof(data))) > 0) {
		struct iocb call = {.aio_lio_opcode = IOCB_CMD_PWRITE,
				    .aio_fildes = (uint32_t)out,
				    .aio_buf = (uintptr_t)data,
				    .aio_nbytes = (uint64_t)len};
		struct iocb *calls[] = {&call};
		struct io_event event;

		assert(syscall(SYS_io_submit, context, 1, calls) == 1);
		assert(syscall(SYS_io_getevents, context, 1, 1, &event, NULL) == 1);
		assert(event.res == len);
	}
	return len != 0 || close(out) != 0;
}
