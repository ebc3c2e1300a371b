/*
 * A drive of a known speed: paced_drive FILE MIB MICROSECONDS mounts over FILE, for a loop device.
 * It keeps its data in memory, and serves one read after the other in that time. Writes take none.
 */
#define FUSE_USE_VERSION 34
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include <fuse_lowlevel.h>

struct drive {
	char *data;
	off_t size;
	useconds_t read_us;
};

static size_t
inside(const struct drive *d, off_t off, size_t len)
{
	return off < d->size ? MIN(len, (size_t)(d->size - off)) : 0;
}

static void
on_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	const struct drive *d = fuse_req_userdata(req);

	fuse_reply_attr(
	    req,
	    &(struct stat){
		.st_ino = ino, .st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = d->size},
	    3600);
}

static void
on_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	fi->direct_io = 1;
	fuse_reply_open(req, fi);
}

static void
on_read(fuse_req_t req, fuse_ino_t ino, size_t len, off_t off, struct fuse_file_info *fi)
{
	const struct drive *d = fuse_req_userdata(req);

	usleep(d->read_us);
	fuse_reply_buf(req, d->data + MIN(off, d->size), inside(d, off, len));
}

static void
on_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t len, off_t off,
	 struct fuse_file_info *fi)
{
	const struct drive *d = fuse_req_userdata(req);

	memcpy(d->data + MIN(off, d->size), buf, inside(d, off, len));
	fuse_reply_write(req, inside(d, off, len));
}

int
main(int argc, char **argv)
{
	static const struct fuse_lowlevel_ops ops = {
	    .getattr = on_getattr, .open = on_open, .read = on_read, .write = on_write};
	static struct drive d;
	struct fuse_args args = FUSE_ARGS_INIT(1, argv);
	struct fuse_session *session;

	if (argc != 4) {
		fprintf(stderr, "usage: paced_drive FILE MIB MICROSECONDS\n");
		return 2;
	}
	d.size = strtol(argv[2], NULL, 10) << 20;
	d.read_us = strtoul(argv[3], NULL, 10);
	d.data = calloc(1, d.size);
	session = fuse_session_new(&args, &ops, sizeof(ops), &d);
	if (d.data == NULL || session == NULL || fuse_set_signal_handlers(session) != 0 ||
	    fuse_session_mount(session, argv[1]) != 0)
		return 1;
	puts("ready");
	fflush(stdout);
	(void)fuse_session_loop(session);
	fuse_session_unmount(session);
	fuse_session_destroy(session);
	return 0;
}
