/* daos_remote: the child of `daos filesystem copy` and `backup` in another system. */
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/release.h"
#include "mover/remote/child/child.h"

#define USAGE                                                                                      \
	"Usage: daos_remote [--help | --version]\n"                                                \
	"The daos command starts this program for an address HOST:daos://POOL/CONTAINER, and\n"    \
	"talks to it on its standard input and output. See daos_remote(1).\n"

/* Look up the calls that only this project's libraries have. Other libraries could have one of the
 * names with another meaning, so none is used unless the first exists too. */
static struct extras
extras_find(void)
{
	struct extras x = {0};
	const struct {
		const char *name;
		void *field;
	} rows[] = {
	    {"dfs_check_permissions", &x.check_permissions},
	    {"dfs_link", &x.link},
	    {"dfs_create_as", &x.create_as},
	    {"dfs_create_charged", &x.create_charged},
	    {"dc_cont_exceed", &x.exceed},
	    {"dfs_zero", &x.zero},
	    {"dfs_seek", &x.seek},
	    {"dfs_object_is_internal", &x.is_internal},
	    {"dfs_protection", &x.protection},
	    {"dc_later_wait", &x.later_wait},
	    {"dc_cont_token", &x.token},
	    {"dc_cont_silence", &x.silence},
	};

	for (size_t i = 0; i < countof(rows); i++) {
		void *address = dlsym(RTLD_DEFAULT, rows[i].name);

		if (i == 0 || x.check_permissions != NULL)
			memcpy(rows[i].field, &address, sizeof(address));
	}
	return x;
}

int
main(int argc, char **argv)
{
	const struct extras extras = extras_find();
	int out_fd, rc;

	if (argc == 2 && strcmp(argv[1], "--version") == 0)
		return printf("daos_remote %s, protocol %d\n", RELEASE_NAME, WIRE_VERSION) < 0;
	if (argc == 2 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0))
		return fputs(USAGE, stdout) < 0;
	if (argc > 1 || isatty(STDIN_FILENO)) {
		fputs(USAGE, stderr);
		return 1;
	}
	/* What the libraries print must not get between the replies. */
	out_fd = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	dup2(STDERR_FILENO, STDOUT_FILENO);
	/* After Ctrl-C the mover may still have to remove its snapshots. */
	signal(SIGINT, SIG_IGN);
	signal(SIGPIPE, SIG_IGN);
	signal(SIGALRM, SIG_DFL);
	umask(0);
	setenv("DAOS_OP_TIMEOUT", "60", 0);
	rc = daos_init();
	if (rc != 0) {
		fprintf(stderr,
			"daos_remote: daos_init() failed with %s(%d); is daos_agent running?\n",
			d_errstr(rc), rc);
		return 1;
	}
	if (!child_serve(stdin, out_fd, &extras)) {
		fputs("daos_remote: the input is not from the daos command\n", stderr);
		rc = 1;
	}
	daos_fini();
	return rc;
}
