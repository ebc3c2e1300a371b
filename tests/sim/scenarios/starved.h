/* What the scripts of test_starved.c have to work with. */
#ifndef SIM_STARVED_H
#define SIM_STARVED_H

#include "cluster.h"

struct starved {
	struct sc sc;
	daos_handle_t poh, coh;
	daos_oclass_id_t oclass;
	uint64_t serial; /* of the run: its objects, names and data are its own */
	bool refused;    /* a call of this run said -DER_NOMEM */
};

/* Was it refused for want of memory? One call of a run may be, after the fault. */
bool starved_refused(struct starved *s, int rc);

/* A call, once more if it was refused. done: what it may say then, if the first one had effect. */
#define DO_OR(s, call, done)                                                                       \
	do {                                                                                       \
		int do_rc_ = (call);                                                               \
		if (starved_refused(s, do_rc_) && (do_rc_ = (call)) == (done))                     \
			do_rc_ = 0;                                                                \
		if (do_rc_ != 0)                                                                   \
			sc_fail_rc(__FILE__, __LINE__, #call, do_rc_);                             \
	} while (0)
#define DO(s, call) DO_OR(s, call, 0)

/* starved_data.c: with objects of s->oclass */
void script_values(struct starved *s);
void script_listings(struct starved *s);
void script_transaction(struct starved *s);
void script_kv(struct starved *s);
void script_array(struct starved *s);
void script_events(struct starved *s);
void script_rollback(struct starved *s);
/* starved_mgmt.c */
void script_pool(struct starved *s);
void script_container(struct starved *s);

#endif
