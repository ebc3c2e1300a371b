/* For libdfs, which must not serve what it has fetched before a change by the same process. */
#ifndef CLIENT_LIB_CHANGES_H
#define CLIENT_LIB_CHANGES_H

#include <stdint.h>

/* Return a counter that changes when an update, a punch or a commit of this process ends. */
__attribute__((visibility("default"))) uint64_t dc_change_count(void);

#endif
