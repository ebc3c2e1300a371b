/*
 * The dump of a process's counts as CSV (RFC 4180), one row for each pool and kind of request.
 *
 * It is written with plain system calls. An interception library must not take them over, because
 * the dump runs while libdaos shuts down.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <uuid/uuid.h>

#include "base/cleanup.h"
#include "client/metrics/counts_layout.h"

static void
field_write(FILE *out, const char *text)
{
	bool quoted = text[strcspn(text, ",\"\r\n")] != '\0';

	fputs(quoted ? "\"" : "", out);
	for (; *text != '\0'; text++)
		fprintf(out, *text == '"' ? "%c\"" : "%c", *text);
	fputs(quoted ? "\"," : ",", out);
}

/* The rows have only integers, because the program's locale may have a decimal comma. */
static void
rows_write(FILE *out, const struct counts *counts)
{
	fputs(
	    "jobid,program,pid,pool_uuid,op,requests,errors,retries,bytes,total_ns,p50_ns,p99_ns\n",
	    out);
	for (uint32_t i = 0; i <= COUNTS_POOL_MAX; i++) {
		char uuid[37];

		uuid_unparse_lower(counts->pools[i].uuid, uuid);
		for (uint32_t k = 0; k < OP_KIND_NR; k++) {
			const struct op_stats *s = &counts->pools[i].ops[k];

			if (op_stats_count(s) == 0)
				continue;
			field_write(out, counts->jobid);
			field_write(out, counts->program);
			fprintf(out,
				"%u,%s,%s,%" PRIu64 ",%" PRIu64 ",%" PRIu64 ",%" PRIu64 ",%" PRIu64
				",%" PRIu64 ",%" PRIu64 "\n",
				counts->pid, uuid, op_kind_name(k), op_stats_count(s), s->error_nr,
				s->retry_nr, s->bytes, s->sum_ns, op_stats_quantile_ns(s, 0.5),
				op_stats_quantile_ns(s, 0.99));
		}
	}
}

static int
open_plain(const char *path, int flags)
{
	return (int)syscall(SYS_openat, AT_FDCWD, path,
			    O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC | flags, 0666);
}

/* Create JOBID-PID.csv. Processes of one job on two nodes can have the same pid, so the second adds
 * its host to the name. */
static int
file_create(const struct counts *counts, const char *dir, char *path, size_t path_len)
{
	char job[160], host[HOST_NAME_MAX + 1] = "";
	int fd;

	snprintf(job, sizeof(job), "%s", counts->jobid);
	for (char *slash = job; (slash = strchr(slash, '/')) != NULL;)
		*slash = '_';
	if (syscall(SYS_mkdirat, AT_FDCWD, dir, 0770) != 0 && errno != EEXIST)
		return -1;
	snprintf(path, path_len, "%s/%s-%u.csv", dir, job, counts->pid);
	fd = open_plain(path, O_EXCL);
	if (fd >= 0 || errno != EEXIST)
		return fd;
	gethostname(host, sizeof(host) - 1);
	snprintf(path, path_len, "%s/%s-%u-%s.csv", dir, job, counts->pid, host);
	return open_plain(path, O_TRUNC);
}

int
counts_write_csv(const struct counts *counts, const char *dir, char *path, size_t path_len)
{
	CLEANUP(freep)
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	int fd, en = 0;

	if (out == NULL)
		return ENOMEM;
	rows_write(out, counts);
	if (fclose(out) != 0)
		return ENOMEM;
	fd = path[0] != '\0' ? open_plain(path, O_TRUNC) : file_create(counts, dir, path, path_len);
	if (fd < 0)
		return errno;
	errno = ENOSPC; /* a short write */
	if (syscall(SYS_write, fd, text, len) != (long)len)
		en = errno;
	if (syscall(SYS_close, fd) != 0 && en == 0)
		en = errno;
	return en;
}
