/* The scenes, by the sections of posix/fuse/pages/README.md. */
#ifndef SIM_MOUNT_LISTS_H
#define SIM_MOUNT_LISTS_H

#include "site.h"

extern const struct scene mapping_scenes[], lapse_scenes[], shrinking_scenes[], passed_scenes[],
    writeback_scenes[], call_scenes[];

#endif
