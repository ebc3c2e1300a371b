/* How a container gives up an rd_fac that it has only by default (proto/default_redundancy.h). */
#define LOG_FACILITY "cont"

#include <stdio.h>

#include <daos_security.h>

#include "base/log.h"
#include "client/common/oclass.h"
#include "client/cont/cont_internal.h"
#include "client/core/prop_msg.h"
#include "client/event/event.h"

static int co_fn
rd_fac_drop_op(struct op *op, void *arg)
{
	Mgmt__Prop zero = MGMT__PROP__INIT, *props = &zero;

	zero.type = DAOS_PROP_CO_REDUN_FAC;
	zero.kind = PROP_KIND_NUM;
	return cont_set_props(op, arg, &props, 1);
}

int
cont_admit_class(struct cont *cont, daos_oclass_id_t cid)
{
	const uint32_t rd_fac = cont->redun_fac;
	char name[MAX_OBJ_CLASS_NAME_LEN];
	struct daos_oclass_attr attr;
	int rc;

	if (cont->default_fac == 0 || (cont->rights & DAOS_ACL_PERM_WRITE) == 0 ||
	    (cont->flags & DAOS_COO_RO) != 0 || oclass_attr(cid, &attr) != 0 ||
	    attr.ca_resil_degree >= rd_fac)
		return 0;
	(void)oclass_to_name(cid, name);
	rc = op_run(NULL, rd_fac_drop_op, cont, 0);
	if (rc == 0) /* all other processes get -DER_ALREADY */
		fprintf(stderr,
			"NOTICE: object class %s has less redundancy than the default rd_fac %u, "
			"so container "
			"%s now has rd_fac 0, and a failed server can make its data unreadable. A "
			"container "
			"that is created with an rd_fac refuses such classes.\n",
			name, rd_fac, cont->uuid_str);
	else if (rc == -DER_BUSY)
		log_err("object class %s cannot be used while an exclusion of ranks is pending; "
			"ask the "
			"administrator to reintegrate them or to accept the loss",
			name);
	if (rc != 0 && rc != -DER_ALREADY)
		return rc;
	cont->redun_fac = 0;
	return 0;
}

int co_fn
cont_rd_fac_refresh(struct op *op, struct cont *cont)
{
	Mgmt__ContQueryRep *rep = NULL;
	int rc;

	if (cont->default_fac == 0 || cont->redun_fac == 0)
		return 0;
	rc = cont_query_send(op, cont, &rep);
	if (rc != 0)
		return rc;
	if (prop_msg_num(rep->props, rep->n_props, DAOS_PROP_CO_REDUN_FAC, 0) == 0)
		cont->redun_fac = 0;
	mgmt__cont_query_rep__free_unpacked(rep, NULL);
	return 0;
}
