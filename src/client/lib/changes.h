/* For libdfs, which must not serve what it has fetched before a change by the same process. */
#ifndef CLIENT_LIB_CHANGES_H
#define CLIENT_LIB_CHANGES_H

#include <stdint.h>

/* Two results differ if an update, a punch or a commit of this process has ended between them. */
__attribute__((visibility("default"))) uint64_t dc_change_count(void);

#endif
