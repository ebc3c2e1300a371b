/* Who may send each opcode in a secure system (docs/security.md). */
#ifndef PROTO_SENDERS_H
#define PROTO_SENDERS_H

#include <stdint.h>

enum sender {
	SENDER_ANYONE,
	SENDER_CREDENTIAL, /* a user, with a credential that an agent has signed */
	SENDER_HANDLE,     /* a user, with an open pool or container handle */
	SENDER_CAPABILITY, /* a user, with the capability of a container handle */
	SENDER_AGENT,
	SENDER_MEMBER, /* an engine or a daos_server; a member may also send all other opcodes */
};

struct sender_row {
	const char *name;
	uint32_t opc;
	enum sender sender;
};
/* Ends with a row whose name is NULL. */
extern const struct sender_row sender_rows[];

/* Return the row of an opcode, or NULL. */
const struct sender_row *sender_row_of(uint32_t opc);
/* Return the least role that may send an opcode, for rpc_ep_conf.least_role. The RPC layer checks
 * agents and members; handlers check users. */
int sender_least_role(uint32_t opc);

#endif
