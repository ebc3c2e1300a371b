/* Reading a single value whose size is not known beforehand. */
#include <stdlib.h>

#include "client/dfs/core/core.h"
#include "client/dfs/core/value.h"

int
value_fetch(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, struct value *v)
{
	int rc = -DER_REC2BIG;

	v->buf = NULL;
	while (rc == -DER_REC2BIG) {
		struct piece p;
		d_sg_list_t sgl;
		daos_iod_t iod;

		free(v->buf);
		v->buf = malloc(v->len);
		if (v->buf == NULL)
			return -DER_NOMEM;
		iod_set(&iod, &sgl, &p, v->akey, v->buf, v->len);
		iod.iod_size = DAOS_REC_ANY;
		rc = daos_obj_fetch(oh, th, 0, dkey, 1, &iod, &sgl, NULL, NULL);
		if (rc == -DER_REC2BIG && iod.iod_size <= v->len)
			rc = -DER_PROTO;
		v->len = iod.iod_size;
	}
	if (rc != 0) {
		free(v->buf);
		v->buf = NULL;
	}
	return rc;
}
