/*
 * Whether an object class fits a container, and why it was refused. libdaos exports these for
 * libdfs and the commands.
 */
#ifndef CLIENT_OBJECT_CLASS_FIT_H
#define CLIENT_OBJECT_CLASS_FIT_H

#include <daos.h>

/* Do the pool's width and the container's rd_fac allow the class? It logs nothing, and makes no
 * request. */
__attribute__((visibility("default"))) bool dc_class_fits(daos_handle_t coh, daos_oclass_id_t cid);
/* Return the class, unless it is too wide for the pool and the system narrows such classes. Then
 * return the nearest one that fits, and print a notice once. */
__attribute__((visibility("default"))) daos_oclass_id_t dc_class_narrow(daos_handle_t coh,
									daos_oclass_id_t cid);

enum { DC_REFUSAL_LEN = 256 };
/* From now on the reason for a refused class goes into `text`, and not into the log. */
__attribute__((visibility("default"))) void dc_refusals_keep(char text[DC_REFUSAL_LEN]);
/* Pass the reason to the buffer of dc_refusals_keep(). Returns false if there is none, so that the
 * caller must log it. */
__attribute__((visibility("default"))) bool dc_refusal_give(const char *reason);

#endif
