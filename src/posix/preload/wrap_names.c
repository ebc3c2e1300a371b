/* The wrappers of the calls that create, remove, rename and resolve names. */
#include <string.h>
#include <sys/random.h>

#include "posix/preload/standalone.h"

static int
wrap_mkdirat(int dir_fd, const char *path, mode_t mode)
{
	CALL c = {.fd = dir_fd,
		  .path = path,
		  .flags = AT_SYMLINK_NOFOLLOW,
		  .of_name = true,
		  .work = work_make,
		  .creates = true,
		  .mode = S_IFDIR | (mode & 01777)};
	int ret;

	if (path != NULL && standalone_call(&c))
		return (int)c.result;
	return names_mkdir(dir_fd, c.path, mode, &ret) ? ret : REAL(mkdirat)(dir_fd, c.path, mode);
}
WRAP(mkdirat, wrap_mkdirat);

static int
wrap_mkdir(const char *path, mode_t mode)
{
	return wrap_mkdirat(AT_FDCWD, path, mode);
}
WRAP(mkdir, wrap_mkdir);

static int
wrap_unlinkat(int dir_fd, const char *path, int flags)
{
	CALL c = {.fd = dir_fd,
		  .path = path,
		  .flags = (flags & AT_REMOVEDIR) | AT_SYMLINK_NOFOLLOW,
		  .of_name = true,
		  .work = work_unlink};
	int ret;

	if (path != NULL && standalone_call(&c))
		return (int)c.result;
	return names_unlink(dir_fd, c.path, flags, &ret) ? ret
							 : REAL(unlinkat)(dir_fd, c.path, flags);
}
WRAP(unlinkat, wrap_unlinkat);

static int
wrap_unlink(const char *path)
{
	return wrap_unlinkat(AT_FDCWD, path, 0);
}
WRAP(unlink, wrap_unlink);

static int
wrap_rmdir(const char *path)
{
	return wrap_unlinkat(AT_FDCWD, path, AT_REMOVEDIR);
}
WRAP(rmdir, wrap_rmdir);

static int
wrap_remove(const char *path)
{
	int ret = wrap_unlink(path);

	return ret != 0 && errno == EISDIR ? wrap_rmdir(path) : ret;
}
WRAP(remove, wrap_remove);

static int
wrap_renameat2(int dir_fd, const char *path, int new_dir_fd, const char *new_path,
	       unsigned int flags)
{
	CALL to = {
	    .fd = new_dir_fd, .path = new_path, .flags = AT_SYMLINK_NOFOLLOW, .of_name = true};
	CALL c = {.fd = dir_fd,
		  .path = path,
		  .flags = AT_SYMLINK_NOFOLLOW,
		  .of_name = true,
		  .work = work_rename,
		  .creates = true, /* an error in the second path comes first */
		  .numbers = {flags},
		  .second = &to};
	int ret;

	if (path != NULL && new_path != NULL && standalone_call(&c))
		return (int)c.result;
	if (flags == 0 && names_rename(dir_fd, c.path, new_dir_fd, to.path, &ret))
		return ret;
	return REAL(renameat2)(dir_fd, c.path, new_dir_fd, to.path, flags);
}
WRAP(renameat2, wrap_renameat2);

static int
wrap_renameat(int dir_fd, const char *path, int new_dir_fd, const char *new_path)
{
	return wrap_renameat2(dir_fd, path, new_dir_fd, new_path, 0);
}
WRAP(renameat, wrap_renameat);

static int
wrap_rename(const char *path, const char *new_path)
{
	return wrap_renameat2(AT_FDCWD, path, AT_FDCWD, new_path, 0);
}
WRAP(rename, wrap_rename);

/* --- temporary names, which the C library would create by internal calls --- */

/* Try random names in place of the six X that end suffix_len bytes before the template does. */
static int
temp_create(char *template, int suffix_len, int flags, bool is_dir)
{
	enum { RANDOM_LEN = 6, TRY_NR = 1000 };
	static const char letters[] =
	    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
	long start = (long)strlen(template) - suffix_len - RANDOM_LEN;
	uint8_t random[RANDOM_LEN];
	int ret = result_of(EINVAL);

	if (suffix_len < 0 || start < 0 || strncmp(template + start, "XXXXXX", RANDOM_LEN) != 0)
		return ret;
	for (int try = 0; try < TRY_NR && (try == 0 || (ret < 0 && errno == EEXIST)); try++) {
		if (getrandom(random, sizeof(random), 0) != sizeof(random))
			return -1;
		for (int i = 0; i < RANDOM_LEN; i++)
			template[start + i] = letters[random[i] % (sizeof(letters) - 1)];
		ret = is_dir
			  ? wrap_mkdir(template, 0700)
			  : open(template, (flags & ~O_ACCMODE) | O_RDWR | O_CREAT | O_EXCL, 0600);
	}
	return ret;
}

static int
wrap_mkostemps(char *template, int suffix_len, int flags)
{
	struct opening o;
	int fd;

	if (standalone_configured())
		return temp_create(template, suffix_len, flags, false);
	opening_begin(&o, 0);
	fd = REAL(mkostemps)(template, suffix_len, flags);
	opening_end(&o, fd);
	return fd;
}
WRAP(mkostemps, wrap_mkostemps);
WRAP(mkostemps64, wrap_mkostemps);

static int
wrap_mkstemps(char *template, int suffix_len)
{
	return wrap_mkostemps(template, suffix_len, 0);
}
WRAP(mkstemps, wrap_mkstemps);
WRAP(mkstemps64, wrap_mkstemps);

static int
wrap_mkostemp(char *template, int flags)
{
	return wrap_mkostemps(template, 0, flags);
}
WRAP(mkostemp, wrap_mkostemp);
WRAP(mkostemp64, wrap_mkostemp);

static int
wrap_mkstemp(char *template)
{
	return wrap_mkostemps(template, 0, 0);
}
WRAP(mkstemp, wrap_mkstemp);
WRAP(mkstemp64, wrap_mkstemp);

static char *
wrap_mkdtemp(char *template)
{
	if (!standalone_configured())
		return REAL(mkdtemp)(template);
	return temp_create(template, 0, 0, true) == 0 ? template : NULL;
}
WRAP(mkdtemp, wrap_mkdtemp);

/* --- the rest is the kernel's on a mount --- */

static int
wrap_symlinkat(const char *link, int dir_fd, const char *path)
{
	CALL c = {.fd = dir_fd,
		  .path = path,
		  .flags = AT_SYMLINK_NOFOLLOW,
		  .of_name = true,
		  .work = work_make,
		  .creates = true,
		  .mode = S_IFLNK | 0777,
		  .in = link};

	return path != NULL && standalone_call(&c) ? (int)c.result
						   : REAL(symlinkat)(link, dir_fd, c.path);
}
WRAP(symlinkat, wrap_symlinkat);

static int
wrap_symlink(const char *link, const char *path)
{
	return wrap_symlinkat(link, AT_FDCWD, path);
}
WRAP(symlink, wrap_symlink);

static ssize_t
wrap_readlinkat(int dir_fd, const char *path, char *buf, size_t len)
{
	CALL c = {.fd = dir_fd,
		  .path = path,
		  .flags = AT_SYMLINK_NOFOLLOW,
		  .work = work_readlink,
		  .numbers = {(int64_t)len},
		  .out = buf};

	return path != NULL && standalone_call(&c) ? c.result
						   : REAL(readlinkat)(dir_fd, c.path, buf, len);
}
WRAP(readlinkat, wrap_readlinkat);

static ssize_t
wrap_readlink(const char *path, char *buf, size_t len)
{
	return wrap_readlinkat(AT_FDCWD, path, buf, len);
}
WRAP(readlink, wrap_readlink);

static ssize_t
wrap_readlinkat_chk(int dir_fd, const char *path, char *buf, size_t len, size_t room)
{
	room_check(len, room);
	return wrap_readlinkat(dir_fd, path, buf, len);
}
WRAP(__readlinkat_chk, wrap_readlinkat_chk);

static ssize_t
wrap_readlink_chk(const char *path, char *buf, size_t len, size_t room)
{
	return wrap_readlinkat_chk(AT_FDCWD, path, buf, len, room);
}
WRAP(__readlink_chk, wrap_readlink_chk);

static char *
wrap_realpath(const char *path, char *buf)
{
	CALL c = {.fd = AT_FDCWD, .path = path, .work = work_realpath, .out = buf};

	if (!standalone_call(&c))
		return REAL(realpath)(c.path, buf);
	return c.result == 0 ? c.out : NULL;
}
WRAP(realpath, wrap_realpath);

static char *
wrap_realpath_chk(const char *path, char *buf, size_t room)
{
	room_check(PATH_MAX, room);
	return wrap_realpath(path, buf);
}
WRAP(__realpath_chk, wrap_realpath_chk);

static char *
wrap_canonicalize_file_name(const char *path)
{
	return wrap_realpath(path, NULL);
}
WRAP(canonicalize_file_name, wrap_canonicalize_file_name);

static int
wrap_chdir(const char *path)
{
	CALL c = {.fd = AT_FDCWD, .path = path, .work = work_chdir};

	return standalone_call(&c) ? (int)c.result : REAL(chdir)(c.path);
}
WRAP(chdir, wrap_chdir);

static int
wrap_fchdir(int fd)
{
	struct call c = {.fd = fd, .work = work_chdir};

	return standalone_call(&c) ? (int)c.result : REAL(fchdir)(fd);
}
WRAP(fchdir, wrap_fchdir);

static char *
path_give(const char *path, char *buf, size_t len)
{
	size_t bytes = strlen(path) + 1;

	if (buf == NULL && len == 0)
		len = bytes;
	if (len < bytes) {
		errno = len == 0 ? EINVAL : ERANGE;
		return NULL;
	}
	if (buf == NULL)
		buf = malloc(len);
	return buf == NULL ? NULL : memcpy(buf, path, bytes);
}

static char *
wrap_getcwd(char *buf, size_t len)
{
	char *path = standalone_configured() ? cwd_inside() : NULL;

	if (path == NULL)
		return REAL(getcwd)(buf, len);
	buf = path_give(path, buf, len);
	free(path);
	return buf;
}
WRAP(getcwd, wrap_getcwd);

static char *
wrap_getcwd_chk(char *buf, size_t len, size_t room)
{
	room_check(len, room);
	return wrap_getcwd(buf, len);
}
WRAP(__getcwd_chk, wrap_getcwd_chk);
