/* Questions about the classes of the objects that a container has on one target. */
#ifndef SERVER_CONT_CLASSES_H
#define SERVER_CONT_CLASSES_H

#include "store/vos/vos.h"

/* Get the object class with the largest redundancy groups among the container's objects, or 0. Like
 * a rebuild, this also counts removed objects that aggregation has not dropped yet. */
int co_fn cont_widest_class(struct vos_cont *vos, daos_oclass_id_t *ret_cid);

#endif
