/*
 * A user without rights sends every opcode that is not public to every rank of the test's system.
 *
 *	outsider sign USER AGE_S      print a credential of that age, signed with $AGENT_KEY
 *	outsider try POOL CONT FILE   by UUID; FILE has an expired credential of the pool's owner
 *
 * Each request is well formed and names the real pool and container. It is sent without a
 * credential, with the user's own, with that one altered to name root, and with the expired one.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <daos_pool.h>
#include <openssl/crypto.h>

#include "base/log.h"
#include "client/core/agent.h"
#include "proto/object/diff_proto.h"
#include "proto/object/multi_get.h"
#include "proto/object/multi_size.h"
#include "proto/object/executed.h"
#include "proto/security/credential.h"
#include "proto/opcodes.h"
#include "proto/pipeline/pipeline_proto.h"
#include "proto/deleg_proto.h"
#include "proto/relay.pb-c.h"
#include "proto/security/senders.h"
#include "proto/transfer.pb-c.h"
#include "proto/object/reserve_proto.h"
#include "proto/object/tx_proto.h"
#include "proto/object/lock_proto.h"
#include "proto/object/wide_proto.h"
#include "server/mgmt/replica/dispatch.h"

enum { NO_CRED, OWN_CRED, ALTERED_CRED, EXPIRED_CRED, CRED_NR };

static struct {
	struct xs *xs;
	struct rpc_ep *ep;
	Mgmt__AttachInfoRep *info;
	Mgmt__Credential *creds[CRED_NR];
	char *pool_text, *cont_text;
	uuid_t pool, cont, guess;
} o;

static void
must(bool ok, const char *what)
{
	if (ok)
		return;
	fprintf(stderr, "outsider: %s\n", what);
	exit(1);
}

/* --- requests --- */

static void
field_fill(const ProtobufCFieldDescriptor *f, void *at, int variant)
{
	bool is_pool = strcmp(f->name, "pool") == 0, is_cont = strcmp(f->name, "cont") == 0;
	ProtobufCBinaryData *bytes = at;

	if (f->label == PROTOBUF_C_LABEL_REPEATED)
		return;
	if (strcmp(f->name, "cred") == 0)
		*(Mgmt__Credential **)at = o.creds[variant];
	else if (strcmp(f->name, "flags") == 0)
		*(uint64_t *)at = DAOS_PC_RO;
	else if (f->type == PROTOBUF_C_TYPE_BOOL)
		*(protobuf_c_boolean *)at = true;
	else if (f->type == PROTOBUF_C_TYPE_STRING && (is_pool || is_cont))
		*(char **)at = is_pool ? o.pool_text : o.cont_text;
	else if (f->type == PROTOBUF_C_TYPE_BYTES && (is_pool || is_cont))
		*bytes = (ProtobufCBinaryData){sizeof(uuid_t), is_pool ? o.pool : o.cont};
	/* A request without a handle is an administrator's. */
	else if (f->type == PROTOBUF_C_TYPE_BYTES && variant != NO_CRED)
		*bytes = (ProtobufCBinaryData){sizeof(uuid_t), o.guess};
}

static void
control_encode(struct codec_wr *w, uint32_t opc, int variant)
{
	const ProtobufCMessageDescriptor *desc = &eng__cont_destroy_req__descriptor;
	uint64_t msg[128];
	uint8_t buf[RPC_INLINE_MAX];

	for (uint32_t i = 0; i < ms_row_nr; i++)
		desc = ms_rows[i].opc == opc ? ms_rows[i].desc : desc;
	if (opc == OPC_ENG_TRANSFER)
		desc = &transfer__request__descriptor;
	must(desc->sizeof_message <= sizeof(msg), "a message is too large");
	protobuf_c_message_init(desc, msg);
	for (unsigned i = 0; i < desc->n_fields; i++)
		field_fill(&desc->fields[i], (char *)msg + desc->fields[i].offset, variant);
	codec_wr_bytes(w, buf, protobuf_c_message_pack((ProtobufCMessage *)msg, buf));
}

/* An engine passes this on, so the service has to refuse the handle. */
static void
relay_encode(struct codec_wr *w, int variant)
{
	Relay__Req req = RELAY__REQ__INIT;
	uint8_t buf[RPC_INLINE_MAX];
	struct codec_wr inner;

	codec_wr_init(&inner, 0);
	control_encode(&inner, OPC_MS_CONT_RENEW, OWN_CRED);
	req.opc = OPC_MS_CONT_RENEW;
	req.body = (ProtobufCBinaryData){inner.len, inner.base};
	req.pool = (ProtobufCBinaryData){sizeof(uuid_t), o.pool};
	req.from_member = variant != NO_CRED;
	codec_wr_bytes(w, buf, protobuf_c_message_pack(&req.base, buf));
	codec_wr_fini(&inner);
}

/* The capability is absent, or signed with a key that the user has made up. */
static void
object_encode(struct codec_wr *w, uint32_t opc, int variant)
{
	struct capability cap = {
	    .rights = CAP_READ | CAP_WRITE, .expires_ms = UINT64_MAX, .generation = UINT64_MAX};
	uint8_t key[CAP_KEY_BYTES] = {(uint8_t)(variant - 1)}, forged[CAP_BYTES];
	struct obj_head head = {.oid = {.lo = 1}};
	daos_key_t name = {.iov_buf = "k", .iov_len = 1, .iov_buf_len = 1};
	daos_iod_t iod = {
	    .iod_name = name, .iod_type = DAOS_IOD_SINGLE, .iod_size = 1, .iod_nr = 1};
	struct obj_rw rw = {.dkey = name, .iod_nr = 1, .iods = &iod, .data_sizes = &(uint64_t){1}};

	uuid_copy(cap.pool, o.pool);
	uuid_copy(cap.cont, o.cont);
	must(cap_encode(&cap, key, forged) == 0, "cannot encode a capability");
	cap_id(forged, head.cap_id);
	head.cap = variant != NO_CRED ? forged : NULL;
	head.cap_len = variant != NO_CRED ? CAP_BYTES : 0;
	head.seq = opc == OPC_OBJ_EXECUTED;
	rw.head = head;
	rw.inl = (const uint8_t *)"x";
	rw.inl_len = opc == OPC_OBJ_UPDATE;
	if (opc == OPC_OBJ_UPDATE || opc == OPC_OBJ_FETCH)
		obj_rw_encode(w, &rw);
	else if (opc == OPC_OBJ_PUNCH)
		obj_punch_encode(w, &(struct obj_punch){.head = head});
	else if (opc == OPC_OBJ_LIST)
		obj_list_encode(w, &(struct obj_list){.head = head, .max_nr = 1});
	else if (opc == OPC_OBJ_PIPELINE)
		pipeline_req_encode(w, &(struct pipeline_req){.head = head});
	else if (opc == OPC_OBJ_GROUPS)
		obj_enter_encode(w, &(struct obj_enter){.head = head, .total = 2, .set.prefix = 1});
	else if (opc == OPC_OBJ_DELEG)
		deleg_req_encode(w, &(struct deleg_req){.head = head});
	else if (opc == OPC_OBJ_LOCK)
		obj_lock_encode(w, &(struct obj_lock){.head = head, .dkey = name});
	else if (opc == OPC_OBJ_RESERVE)
		obj_reserve_encode(w, &(struct obj_reserve){.head = head});
	else if (opc == OPC_OBJ_SUMMARY)
		summary_req_encode(w, &(struct summary_req){.head = head});
	else if (opc == OPC_OBJ_APPEND_LOCK)
		append_lock_req_encode(w, &(struct append_lock_req){.head = head, .owner = 1});
	else if (opc == OPC_OBJ_SPREAD)
		spread_req_encode(w, &(struct spread_req){.nr = 1,
							  .groups = (const uint8_t[2]){0},
							  .query.head = head});
	else if (opc == OPC_OBJ_EXECUTED)
		obj_query_encode(w, &(struct obj_query){.head = head, .query_flags = EXECUTED_ASK});
	else if (opc == OPC_OBJ_MULTI_GET)
		multi_get_encode(
		    w,
		    &(struct multi_get){
			.head = head, .dkey = name, .akeys = {name, name}, .lens = {1}, .nr = 1});
	else if (opc == OPC_OBJ_MULTI_SIZE)
		multi_size_encode(w, &(struct multi_size){.head = head, .nr = 1});
	else if (opc == OPC_OBJ_DIFF)
		obj_diff_encode(w, &(struct obj_diff){.head = head});
	else if (opc == OPC_TX_COMMIT)
		tx_msg_encode(
		    w, &(struct tx_msg){.head = head, .op_nr = 1, .list = rw.inl, .list_len = 1});
	else
		obj_query_encode(w, &(struct obj_query){.head = head, .dkey = name});
}

/* --- answers --- */

static int
refusal_of(const struct sender_row *row, int variant)
{
	if ((row->opc == OPC_MS_POOL_LIST || row->opc == OPC_MS_HEALTH ||
	     row->opc == OPC_ENG_TRANSFER) &&
	    variant == OWN_CRED)
		return 0; /* without any pool */
	if (row->sender == SENDER_CREDENTIAL && variant == EXPIRED_CRED)
		return -DER_HLC_SYNC;
	if (row->sender == SENDER_HANDLE ||
	    (row->sender == SENDER_CAPABILITY && variant == NO_CRED))
		return -DER_NO_HDL;
	return -DER_NO_PERM;
}

/* Every user may see the health of the ranks, but only that of the pools that they may read. */
static bool
reveals(const struct rpc_call *call)
{
	if (call->opc != OPC_MS_HEALTH || call->status != 0)
		return call->reply_len != 0;
	return memmem(call->reply, call->reply_len, "tank", 4) != NULL ||
	       memmem(call->reply, call->reply_len, o.pool, sizeof(uuid_t)) != NULL;
}

/* False: this endpoint does not serve the opcode, or not now. */
static bool co_fn
is_refused(const struct sender_row *row, int variant, const char *rank_uri, uint32_t tag)
{
	struct iovec body;
	struct rpc_call call = {.opc = row->opc, .body = &body, .body_nr = 1};
	char uri[RPC_URI_MAX];
	struct rpc_peer *peer;
	struct codec_wr w;
	bool served;

	codec_wr_init(&w, 0);
	if (row->opc == OPC_ENG_RELAY)
		relay_encode(&w, variant);
	else if (row->sender == SENDER_CAPABILITY)
		object_encode(&w, row->opc, variant);
	else
		control_encode(&w, row->opc, variant);
	body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
	must(rpc_uri_of_tag(rank_uri, tag, uri, sizeof(uri)) == 0 &&
		 rpc_peer_get(o.ep, uri, &peer) == 0 && rpc_call_send(o.ep, peer, &call) == 0,
	     "an engine does not answer");
	served =
	    call.status != -DER_UNREG && call.status != -DER_NOTLEADER && call.status != -DER_AGAIN;
	if (served && (call.status != refusal_of(row, variant) || reveals(&call))) {
		fprintf(stderr, "outsider: %s to %s, variant %d: status %d with %u bytes\n",
			row->name, uri, variant, call.status, call.reply_len);
		exit(1);
	}
	rpc_call_fini(&call);
	rpc_peer_put(peer);
	codec_wr_fini(&w);
	return served;
}

static uint32_t co_fn
refusal_count(const struct sender_row *row, int variant)
{
	uint32_t nr = 0;

	for (size_t i = 0; i < o.info->n_ranks; i++)
		for (uint32_t tag = 0; tag <= o.info->ranks[i]->target_nr; tag++)
			nr += is_refused(row, variant, o.info->ranks[i]->uri, tag);
	return nr;
}

static int co_fn
try_all(void *net)
{
	uint32_t opcode_nr = 0, refusal_nr = 0;

	must(rpc_ep_open(&(struct rpc_ep_conf){.xs = o.xs, .net = net}, &o.ep) == 0, "no endpoint");
	for (const struct sender_row *row = sender_rows; row->name != NULL; row++) {
		for (int variant = 0; row->sender != SENDER_ANYONE && variant < CRED_NR;
		     variant++) {
			uint32_t nr;

			for (int i = 0; (nr = refusal_count(row, variant)) == 0; i++) {
				must(i < 600, row->name); /* an election may be under way */
				co_sleep_ns(100000000);
			}
			refusal_nr += nr;
		}
		opcode_nr += row->sender != SENDER_ANYONE;
	}
	printf("%u opcodes, %u refusals\n", opcode_nr, refusal_nr);
	rpc_ep_close(o.ep);
	return 0;
}

/* --- commands --- */

static int
run_sign(char *user, long age_s)
{
	Mgmt__Credential cred = MGMT__CREDENTIAL__INIT;
	uint8_t sig[MAC_BYTES], buf[1024];
	char *text = getenv("AGENT_KEY");
	unsigned char *bytes;
	struct mac_key key;
	long len = 0;

	must(text != NULL, "AGENT_KEY is not set");
	key.expires_s = strtoull(text, &text, 10);
	bytes = OPENSSL_hexstr2buf(text + 1, &len);
	must(bytes != NULL && len == MAC_KEY_BYTES, "AGENT_KEY is not a key");
	memcpy(key.bytes, bytes, MAC_KEY_BYTES);
	OPENSSL_free(bytes);
	cred.user = user;
	cred.agent = release_own();
	cred.made_s = (uint64_t)(time(NULL) - age_s);
	must(credential_sign(&cred, &key, sig) == 0, "cannot sign");
	return fwrite(buf, mgmt__credential__pack(&cred, buf), 1, stdout) != 1;
}

static int
run_try(char *pool, char *cont, const char *path)
{
	FILE *file = fopen(path, "r");
	static Mgmt__Credential altered;
	struct fabric_key key;
	uint8_t buf[1024];
	struct net *net;
	struct env env;

	must(file != NULL && uuid_parse(pool, o.pool) == 0 && uuid_parse(cont, o.cont) == 0,
	     "usage");
	o.pool_text = pool;
	o.cont_text = cont;
	o.creds[EXPIRED_CRED] =
	    mgmt__credential__unpack(NULL, fread(buf, 1, sizeof(buf), file), buf);
	fclose(file);
	must(o.creds[EXPIRED_CRED] != NULL && agent_attach_info(NULL, &o.info) == 0 &&
		 agent_credential(NULL, &o.creds[OWN_CRED]) == 0,
	     "no answer from the agent");
	altered = *o.creds[OWN_CRED];
	altered.user = altered.group = "root@";
	o.creds[ALTERED_CRED] = &altered;
	env_init_real(&env);
	env_rand_fill(&env, o.guess, sizeof(o.guess));
	must(net_open_fabric(&(struct net_conf){.interface = "lo"}, &net) == 0 &&
		 xs_create(
		     &(struct xs_conf){
			 .name = "outsider", .env = &env, .stack_bytes = 1 << 20, .cpu = -1},
		     &o.xs) == 0,
	     "no network");
	/* Every user gets this key from the agent. */
	must(o.info->fabric_key.len == sizeof(key.bytes), "no key for the fabric");
	snprintf(key.name, sizeof(key.name), "%s", o.info->fabric_key_name);
	memcpy(key.bytes, o.info->fabric_key.data, sizeof(key.bytes));
	net_set_client_key(net, &key);
	must(!o.info->encrypt_fabric || net_encrypt(net) == 0, "no encryption");
	return xs_call(o.xs, try_all, net);
}

int
main(int argc, char **argv)
{
	if (argc == 4 && strcmp(argv[1], "sign") == 0)
		return run_sign(argv[2], strtol(argv[3], NULL, 10));
	must(argc == 5 && strcmp(argv[1], "try") == 0, "usage");
	return run_try(argv[2], argv[3], argv[4]);
}
