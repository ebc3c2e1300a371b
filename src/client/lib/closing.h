/* libdfs stores its buffered writes before the program takes away the handles that they need. */
#ifndef CLIENT_LIB_CLOSING_H
#define CLIENT_LIB_CLOSING_H

/* daos_cont_close(), daos_pool_disconnect() and daos_fini() call fn first. NULL: nothing. */
__attribute__((visibility("default"))) void dc_before_closing(void (*fn)(void));
/* For those three. */
void closing_announce(void);

#endif
