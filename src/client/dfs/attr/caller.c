/*
 * The ids, groups, capabilities and umask of the calling thread. A thread may change them between
 * two calls, so nothing is cached.
 */
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "client/dfs/attr/permit.h"

enum { FEW_GROUPS = 64, STATUS_HEAD_BYTES = 256 };

/* With an invalid id, setfsuid() and setfsgid() only return the present one. */
uid_t
caller_uid(bool real)
{
	return real ? getuid() : (uid_t)setfsuid((uid_t)-1);
}

gid_t
caller_gid(bool real)
{
	return real ? getgid() : (gid_t)setfsgid((gid_t)-1);
}

/* It does not use group_member(), which needs more stack than a coroutine has. */
bool
caller_in_group(gid_t gid, bool real)
{
	gid_t few[FEW_GROUPS], *groups = few;
	bool found = false;
	int nr;

	if (gid == caller_gid(real))
		return true;
	nr = getgroups(FEW_GROUPS, few);
	if (nr < 0 && (nr = getgroups(0, NULL)) > 0) {
		groups = calloc(nr, sizeof(*groups));
		nr = groups == NULL ? 0 : getgroups(nr, groups);
	}
	for (int i = 0; i < nr && !found; i++)
		found = groups[i] == gid;
	if (groups != few)
		free(groups);
	return found;
}

bool
caller_capable(int capability, bool real)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};
	const struct __user_cap_data_struct *set = &sets[CAP_TO_INDEX(capability)];

	if ((real && getuid() != 0) || syscall(SYS_capget, &header, sets) != 0)
		return false;
	return ((real ? set->permitted : set->effective) & CAP_TO_MASK(capability)) != 0;
}

/* Read the mask from /proc if possible. umask() reads it by changing it, which other threads would
 * notice. */
mode_t
caller_umask(void)
{
	static const char label[] = "\nUmask:";
	int fd = open("/proc/thread-self/status", O_RDONLY | O_CLOEXEC);
	char text[STATUS_HEAD_BYTES] = "";
	const char *line = NULL;
	mode_t mask;

	if (fd >= 0 && read(fd, text, sizeof(text) - 1) > 0)
		line = strstr(text, label);
	if (fd >= 0)
		close(fd);
	if (line != NULL)
		return (mode_t)strtoul(line + strlen(label), NULL, 8);
	mask = umask(077);
	umask(mask);
	return mask;
}
