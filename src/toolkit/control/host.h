/* What daemons need of their host: directories, signals, and telling the service manager that they
 * are ready. */
#ifndef TOOLKIT_CONTROL_HOST_H
#define TOOLKIT_CONTROL_HOST_H

#include <sys/types.h>

/* Create a directory with its parents (those with 0755, the last one with mode); 0 (also when it
 * exists) or -errno. */
int host_dir_make(const char *path, mode_t mode);

/* Block SIGTERM, SIGINT and SIGHUP, before any thread exists. They make the result readable. */
int host_signals_open(void);
/* Take one of them. True: the daemon is to stop. False: it is to reload. */
bool host_signal_stops(int fd);

/* Tell a service manager that listens on $NOTIFY_SOCKET (systemd) that we are ready. */
void host_notify_ready(void);

#endif
