/*
 * The first process of the guest. It is linked statically, because all other programs are the
 * host's: it loads the drivers in /modules, mounts the host's /usr, and starts guest.sh. Then it
 * reaps orphans.
 */
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

static void
must(int succeeded, const char *what)
{
	if (succeeded)
		return;
	perror(what);
	exit(1);
}

int
main(void)
{
	static const char *const shares[] = {"/usr", "/tests", "/prefix", "/build"};
	glob_t modules;
	pid_t shell;

	must(glob("/modules/*", 0, NULL, &modules) == 0, "/modules");
	for (size_t i = 0; i < modules.gl_pathc; i++) {
		int fd = open(modules.gl_pathv[i], O_RDONLY | O_CLOEXEC);

		must(fd >= 0 && syscall(SYS_finit_module, fd, "", 0) == 0, modules.gl_pathv[i]);
		close(fd);
	}
	for (size_t i = 0; i < sizeof(shares) / sizeof(shares[0]); i++)
		must(mount(shares[i] + 1, shares[i], "9p", MS_RDONLY,
			   "trans=virtio,cache=loose,msize=512000") == 0,
		     shares[i]);
	shell = fork();
	if (shell == 0)
		must(execl("/usr/bin/bash", "bash", "/tests/guest.sh", NULL) == 0, "bash");
	while (wait(NULL) != shell)
		;
	return 1;
}
