/* dmg system backup: the state of the management service, for daos_server ms restore. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "cli/dmg/dmg.h"
#include "toolkit/control/base64.h"

static int
write_all(int fd, const uint8_t *data, size_t len)
{
	while (len > 0) {
		ssize_t n = write(fd, data, len);

		if (n < 0)
			return errno;
		data += n;
		len -= (size_t)n;
	}
	return fsync(fd) == 0 ? 0 : errno;
}

/* Write a file through a temporary one, so that an older backup of that name stays until the new
 * one is complete. Returns an errno value. */
static int
file_replace(const char *path, const uint8_t *data, size_t len)
{
	CLEANUP(freep)
	char *temp = mem_printf("%s.XXXXXX", path);
	CLEANUP(close_fdp)
	int fd = temp != NULL ? mkostemp(temp, O_CLOEXEC) : -1;
	CLEANUP(close_fdp)
	int dir_fd = -1;
	int en;

	if (fd < 0)
		return errno;
	en = write_all(fd, data, len);
	if (en == 0 && rename(temp, path) != 0)
		en = errno;
	if (en != 0) {
		unlink(temp);
		return en;
	}
	dir_fd = open(dirname(temp), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return dir_fd >= 0 && fsync(dir_fd) != 0 && errno != EINVAL ? errno : 0;
}

int
run_system_backup(struct cli *cli)
{
	const char *given = cli_arg(cli, 0) != NULL ? cli_arg(cli, 0) : cli_value(cli, "path");
	CLEANUP(freep)
	char *real = given != NULL ? realpath(given, NULL) : NULL;
	CLEANUP(freep)
	uint8_t *data = NULL;
	json_auto_t *rep = NULL;
	struct stat st;
	size_t len = 0;
	int rc;

	if (given == NULL || given[0] == '\0')
		return cli_fail(cli, -DER_INVAL, "name the file to write: dmg system backup FILE");
	if (stat(given, &st) == 0 && !S_ISREG(st.st_mode))
		return cli_fail(cli, -DER_INVAL, "%s: this is no regular file; name one", given);
	rc = dmg_call(cli, "system-backup", NULL, DMG_CHANGE_MS, NULL, &rep);
	if (rc != 0)
		return rc;
	rc = base64_bytes(json_object_get(rep, "sealed"), &data, &len);
	if (rc != 0)
		return cli_fail_der(cli, rc, "system backup failed");
	rc = file_replace(real != NULL ? real : given, data, len);
	if (rc != 0)
		return cli_fail(cli, -DER_IO, "cannot write %s: %s", given, strerror(rc));
	fprintf(cli_out(cli),
		"Wrote %s (%zu bytes): ranks: %llu, pools: %llu, containers: %llu\n"
		"It holds the records of the management service, and no data of the containers.\n",
		given, len, (unsigned long long)json_u64(rep, "ranks"),
		(unsigned long long)json_u64(rep, "pools"),
		(unsigned long long)json_u64(rep, "containers"));
	if (json_is_string(json_object_get(rep, "key_id")))
		fprintf(cli_out(cli),
			"It is encrypted with key %s; keep that key as long as the file.\n",
			json_str(rep, "key_id"));
	json_object_del(rep, "sealed");
	json_object_set_new(rep, "path", cli_json_text(given));
	json_object_set_new(rep, "bytes", json_integer((json_int_t)len));
	cli_respond(cli, json_incref(rep));
	return 0;
}
