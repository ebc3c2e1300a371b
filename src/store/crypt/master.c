/*
 * Reads the master keys, from a file or from the output of a command. They encrypt an engine's key
 * ring (keyring.c). The text has one key of 256 bits on each line, in hexadecimal or base64.
 */
#include <ctype.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <daos_errno.h>

#include "base/os/file_access.h"
#include "base/os/file_sync.h"
#include "base/cleanup.h"
#include "store/crypt/crypt_internal.h"

enum {
	TEXT_MAX = 16 << 10,
	HEX_LEN = 2 * CRYPT_KEY_BYTES,
	BASE64_LEN = 44,
	COMMAND_S = 30,
	TICK_MS = 5,
};

#define COMMAND "encryption_key_command" /* its text may hold a secret */

struct text {
	char bytes[TEXT_MAX + 1]; /* one more byte shows that the text is too long */
	size_t len;
};

int
crypt_fail(char err[CRYPT_ERR_LEN], int rc, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(err, CRYPT_ERR_LEN, fmt, ap);
	va_end(ap);
	return rc;
}

/* --- parsing --- */

static bool
key_decode(const char *word, size_t len, uint8_t key[CRYPT_KEY_BYTES])
{
	uint8_t bytes[CRYPT_KEY_BYTES + 1];
	bool ok = len == HEX_LEN;

	for (size_t i = 0; ok && i < CRYPT_KEY_BYTES; i++) {
		int high = OPENSSL_hexchar2int(word[2 * i]);
		int low = OPENSSL_hexchar2int(word[2 * i + 1]);

		ok = high >= 0 && low >= 0;
		bytes[i] = (uint8_t)(high * 16 + low);
	}
	if (len == BASE64_LEN && memchr(word, '=', len) == word + len - 1)
		ok = EVP_DecodeBlock(bytes, (const uint8_t *)word, BASE64_LEN) == sizeof(bytes);
	if (ok)
		memcpy(key, bytes, CRYPT_KEY_BYTES);
	explicit_bzero(bytes, sizeof(bytes));
	return ok;
}

static int
line_parse(const char *line, const char *end, const char *origin, uint32_t line_nr,
	   struct master_keys *keys, char err[CRYPT_ERR_LEN])
{
	const char *comment = memchr(line, '#', end - line);
	struct master_key *key = &keys->keys[keys->nr];
	uint32_t id;

	if (comment != NULL)
		end = comment;
	while (line < end && isspace((uint8_t)line[0]))
		line++;
	while (line < end && isspace((uint8_t)end[-1]))
		end--;
	if (line == end)
		return 0;
	if (keys->nr == MASTER_KEY_MAX)
		return crypt_fail(err, -DER_BAD_CERT,
				  "%.200s: more than %d keys; remove those that nothing needs",
				  origin, MASTER_KEY_MAX);
	if (!key_decode(line, end - line, key->bytes))
		return crypt_fail(err, -DER_BAD_CERT,
				  "%.200s: line %u is not a key of 256 bits in hexadecimal or "
				  "base64, as 'openssl rand -hex 32' prints one",
				  origin, line_nr);
	if (crypt_derive(key->bytes, NULL, INFO_KEY_ID, &id, sizeof(id)) != 0)
		return crypt_fail(err, -DER_NOMEM, "%.200s: OpenSSL cannot derive a key", origin);
	key->id = le32toh(id);
	keys->nr++;
	return 0;
}

int
master_keys_parse(const char *text, size_t len, const char *origin, struct master_keys *ret_keys,
		  char err[CRYPT_ERR_LEN])
{
	static const char bom[] = "\xef\xbb\xbf";
	size_t at = len >= strlen(bom) && memcmp(text, bom, strlen(bom)) == 0 ? strlen(bom) : 0;
	int rc = 0;

	ret_keys->nr = 0;
	if (len > TEXT_MAX)
		return crypt_fail(err, -DER_BAD_CERT, "%.200s: more than %d KiB is no list of keys",
				  origin, TEXT_MAX >> 10);
	for (uint32_t line_nr = 1; rc == 0 && at < len; line_nr++) {
		size_t end = at;

		while (end < len && text[end] != '\n' && text[end] != '\r')
			end++;
		rc = line_parse(text + at, text + end, origin, line_nr, ret_keys, err);
		at = end + 1 + (end + 1 < len && text[end] == '\r' && text[end + 1] == '\n');
	}
	if (rc == 0 && ret_keys->nr == 0)
		rc = crypt_fail(err, -DER_BAD_CERT,
				"%.200s: there is no key in it; 'openssl rand -hex 32' prints one",
				origin);
	if (rc != 0)
		master_keys_fini(ret_keys);
	return rc;
}

void
master_keys_fini(struct master_keys *keys)
{
	explicit_bzero(keys, sizeof(*keys));
}

/* --- sources --- */

/* Read what the descriptor has now. Returns 0 at its end or when the text is full, and -1 with
 * errno otherwise. */
static int
text_read(int fd, struct text *text)
{
	ssize_t n;

	while ((n = read(fd, text->bytes + text->len, sizeof(text->bytes) - text->len)) > 0)
		text->len += n;
	return (int)n;
}

/* Turn an errno into a status. A lack of memory or descriptors says nothing about the key, so it
 * gets another code. */
static int
status_of(int cause)
{
	return cause == ENOMEM || cause == EMFILE || cause == ENFILE || cause == EAGAIN
		   ? -DER_NOMEM
		   : -DER_BAD_CERT;
}

static int
file_read(const char *path, struct text *text, char err[CRYPT_ERR_LEN])
{
	CLEANUP(close_fdp)
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	int cause = errno;
	uint8_t key[CRYPT_KEY_BYTES];
	struct stat st;

	if (fd < 0 && key_decode(path, strlen(path), key))
		return crypt_fail(err, -DER_BAD_CERT,
				  "a key stands in the place of the key file's name; put it in a "
				  "file, and name that");
	if (fd < 0 || fstat(fd, &st) != 0)
		return crypt_fail(err, status_of(fd < 0 ? cause : errno),
				  "cannot read the key file %.200s: %s", path,
				  strerror(fd < 0 ? cause : errno));
	if (!S_ISREG(st.st_mode))
		return crypt_fail(err, -DER_BAD_CERT, "the key file %.200s is not a regular file",
				  path);
	if (file_access_of_others(path, &st) != 0)
		return crypt_fail(err, -DER_BAD_CERT,
				  "%.200s: other users have access to this key (mode %04o); run: "
				  "chmod 400 %.200s",
				  path, st.st_mode & 07777, path);
	if (text_read(fd, text) != 0)
		return crypt_fail(err, -DER_BAD_CERT, "cannot read the key file %.200s: %s", path,
				  strerror(errno));
	/* A ring that is wrapped with a new key must not outlast a power cut that the key does not.
	 */
	cause = file_sync(path);
	if (cause != 0)
		return crypt_fail(err, status_of(cause), "cannot sync the key file %.200s: %s",
				  path, strerror(cause));
	return 0;
}

/* Start the command with its output going to out_fd. Its error messages are dropped, because they
 * may quote a key. Returns an errno. */
static int
command_spawn(const char *command, int out_fd, pid_t *ret_pid)
{
	char *argv[] = {(char *)"sh", (char *)"-c", (char *)command, NULL};
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attr;
	sigset_t none, all;
	int rc;

	sigemptyset(&none);
	sigfillset(&all);
	posix_spawn_file_actions_init(&files);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setsigmask(&attr, &none);
	posix_spawnattr_setsigdefault(&attr, &all);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
					    POSIX_SPAWN_SETSID);
	rc = posix_spawn_file_actions_adddup2(&files, out_fd, STDOUT_FILENO);
	if (rc == 0)
		rc = posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDWR, 0);
	if (rc == 0)
		rc = posix_spawn_file_actions_adddup2(&files, STDIN_FILENO, STDERR_FILENO);
	if (rc == 0)
		rc = posix_spawn(ret_pid, "/bin/sh", &files, &attr, argv, environ);
	posix_spawnattr_destroy(&attr);
	posix_spawn_file_actions_destroy(&files);
	return rc;
}

/* Collect the command's output until it ends. This does not wait for the end of the output, which a
 * daemon may inherit. Returns false if the command was killed, because it took too long or printed
 * too much. */
static bool
command_wait(pid_t pid, int fd, struct text *text, int *ret_status)
{
	for (uint32_t ms = 0; ms < COMMAND_S * 1000 && text->len <= TEXT_MAX; ms += TICK_MS) {
		bool ended = waitpid(pid, ret_status, WNOHANG) != 0;

		text_read(fd, text);
		if (ended)
			return true;
		poll(NULL, 0, TICK_MS);
	}
	kill(-pid, SIGKILL);
	waitpid(pid, ret_status, 0);
	return false;
}

static int
command_read(const char *command, struct text *text, char err[CRYPT_ERR_LEN])
{
	CLEANUP(close_fdp)
	int fd = -1;
	int ends[2], status = 0, rc;
	pid_t pid = 0;

	if (pipe2(ends, O_CLOEXEC) != 0)
		return crypt_fail(err, status_of(errno), "cannot run " COMMAND ": %s",
				  strerror(errno));
	fd = ends[0];
	fcntl(fd, F_SETFL, O_NONBLOCK);
	rc = command_spawn(command, ends[1], &pid);
	close(ends[1]);
	if (rc != 0)
		return crypt_fail(err, status_of(rc), "cannot run " COMMAND ": %s", strerror(rc));
	if (!command_wait(pid, fd, text, &status))
		return text->len > TEXT_MAX
			   ? 0 /* the parser refuses so long a text */
			   : crypt_fail(err, -DER_BAD_CERT,
					COMMAND " did not end within %d s; check the key service",
					COMMAND_S);
	if (status != 0)
		return crypt_fail(err, -DER_BAD_CERT,
				  COMMAND " failed with %s %d; run it by hand to see why",
				  WIFEXITED(status) ? "status" : "signal",
				  WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
	return 0;
}

int
master_keys_load(struct key_source source, struct master_keys *ret_keys, char err[CRYPT_ERR_LEN])
{
	struct text text = {.len = 0};
	int rc;

	ret_keys->nr = 0;
	if (!key_source_is_set(source))
		return 0;
	/* OpenSSL keeps keys in ordinary memory, so no part of a dump would be safe. */
	if (prctl(PR_SET_DUMPABLE, 0) != 0)
		return crypt_fail(err, -DER_NO_PERM, "cannot turn core dumps off: %s",
				  strerror(errno));
	rc = source.file != NULL ? file_read(source.file, &text, err)
				 : command_read(source.command, &text, err);
	if (rc == 0)
		rc = master_keys_parse(text.bytes, text.len,
				       source.file != NULL ? source.file : "the output of " COMMAND,
				       ret_keys, err);
	explicit_bzero(&text, sizeof(text));
	return rc;
}
