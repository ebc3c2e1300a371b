/*
 * Streams of the C library. Those of C++ and Fortran call read() and write() like any program.
 *
 * glibc's streams reach the kernel by internal calls that a preloaded library cannot replace. They
 * make those calls through two exported tables of functions, so the library replaces entries
 * there. A stream thus stays the C library's own in all other respects: fileno(), freopen(), wide
 * characters, and a standard stream that was redirected. Where the tables are not as expected,
 * streams use the mount.
 */
#include <dlfcn.h>
#include <link.h>

#include "posix/preload/preload.h"

enum { TABLE_ENTRY_NR = 21, NOT_CANCELLED = 2 /* in _flags2, after the letter c of fopen() */ };

static ssize_t (*next_read)(FILE *stream, void *buf, ssize_t len);
static ssize_t (*next_write)(FILE *stream, const void *buf, ssize_t len);
static off_t (*next_seek)(FILE *stream, off_t off, int whence);

static void
cancel_point(const FILE *stream)
{
	if ((stream->_flags2 & NOT_CANCELLED) == 0)
		pthread_testcancel();
}

/*
 * Read or write for a stream. Returns false if the C library's own function has to do it.
 *
 * The C library passes a large buffer of the program straight on, and would mark the stream as
 * failed after EFAULT. So such a buffer is copied if the kernel cannot use it.
 */
static bool
stream_io(FILE *stream, const struct iovec *iov, bool write, ssize_t *ret)
{
	const struct transfer t = {stream->_fileno, iov, 1, AT_POSITION, write, 0};
	const char *buf = iov->iov_base;

	cancel_point(stream);
	if (!data_io(t.fd, iov, 1, t.off, write, ret))
		return (buf < stream->_IO_buf_base || buf >= stream->_IO_buf_end) &&
		       copy_if_unpinned(&t, ret);
	*ret = copy_rest(&t, *ret);
	return true;
}

static ssize_t
stream_read(FILE *stream, void *buf, ssize_t len)
{
	struct iovec iov = {.iov_base = buf, .iov_len = len};
	ssize_t ret;

	return stream_io(stream, &iov, false, &ret) ? ret : next_read(stream, buf, len);
}

/* Like the function that it replaces: write everything, or mark the stream. */
static ssize_t
stream_write(FILE *stream, const void *buf, ssize_t len)
{
	ssize_t done = 0, ret;

	while (done < len) {
		struct iovec iov = {.iov_base = (char *)buf + done, .iov_len = len - done};

		if (!stream_io(stream, &iov, true, &ret))
			return done + next_write(stream, iov.iov_base, len - done);
		if (ret < 0) {
			stream->_flags |= _IO_ERR_SEEN;
			break;
		}
		done += ret;
		if (stream->_offset >= 0)
			stream->_offset += ret;
	}
	return done;
}

static off_t
stream_seek(FILE *stream, off_t off, int whence)
{
	off_t ret;

	return standalone_seek(stream->_fileno, off, whence, &ret) ? ret
								   : next_seek(stream, off, whence);
}

/* glibc takes the size for SEEK_END from here, and seeks by stream_seek() if this fails. */
static int (*next_stat)(FILE *stream, void *st);

static int
stream_stat(FILE *stream, void *st)
{
	return standalone_refuses(stream->_fileno) ? -1 : next_stat(stream, st);
}

struct protection {
	uintptr_t address;
	bool read_only;
};

/* Find out whether an address is read-only. The loader protects only the whole pages of the
 * PT_GNU_RELRO segment, and leaves its last part writable. */
static int
protection_find(struct dl_phdr_info *info, size_t size, void *arg)
{
	const uintptr_t page_mask = ~((uintptr_t)getpagesize() - 1);
	struct protection *p = arg;

	for (int i = 0; i < info->dlpi_phnum; i++) {
		const ElfW(Phdr) *segment = &info->dlpi_phdr[i];
		uintptr_t start = info->dlpi_addr + segment->p_vaddr,
			  end = start + segment->p_memsz;

		if (segment->p_type == PT_GNU_RELRO)
			p->read_only |= p->address >= start && p->address < (end & page_mask);
		else if (segment->p_type == PT_LOAD && (segment->p_flags & PF_W) == 0)
			p->read_only |= p->address >= start && p->address < end;
	}
	return 0;
}

static void
entry_replace(void **entry, void *function)
{
	struct protection p = {.address = (uintptr_t)entry};
	size_t page_bytes = (size_t)getpagesize();
	char *page = (char *)entry - (p.address & (page_bytes - 1));

	dl_iterate_phdr(protection_find, &p);
	if (p.read_only && mprotect(page, page_bytes, PROT_READ | PROT_WRITE) != 0)
		return;
	__atomic_store_n(entry, function, __ATOMIC_RELEASE);
	if (p.read_only)
		mprotect(page, page_bytes, PROT_READ);
}

/* Replace the entries that hold the function called name; *next gets that function first. */
static void
hook(const char *name, void *next, void *function)
{
	static const char *const tables[] = {"_IO_file_jumps", "_IO_wfile_jumps"};
	void *original = dlsym(RTLD_NEXT, name);

	if (original == NULL)
		return;
	__builtin_memcpy(next, &original, sizeof(original));
	for (int t = 0; t < 2; t++) {
		void **table = dlsym(RTLD_NEXT, tables[t]);

		for (int i = 0; table != NULL && i < TABLE_ENTRY_NR; i++)
			if (table[i] == original)
				entry_replace(&table[i], function);
	}
}

void
streams_hook(void)
{
	static _Atomic bool hooked;

	if (atomic_exchange(&hooked, true))
		return;
	hook("_IO_file_read", &next_read, (void *)stream_read);
	hook("_IO_file_write", &next_write, (void *)stream_write);
	if (standalone_configured()) {
		hook("_IO_file_seek", &next_seek, (void *)stream_seek);
		hook("_IO_file_stat", &next_stat, (void *)stream_stat);
	}
}
