/*
 * Messages of explicit transactions (server/dtx, client/tx). Compact codec, bounds-checked, fuzzed,
 * as in obj_proto.h.
 *
 * OPC_TX_COMMIT: the whole transaction, from its client to the coordinator (the leader of what it
 * changes first): reads to look at again and changes, each as struct obj_rw or struct obj_punch
 * would carry it alone. Statuses beside those of obj_proto.h: -DER_TX_RESTART: somebody changed
 * what was read; nothing happened, and this identity is used up.
 *
 * OPC_TX_PREPARE: the coordinator hands a participant its part. The reply has no body.
 * -DER_TX_RESTART: refused at this epoch; the reply's clock is one that would do. -DER_MISMATCH:
 * something read has changed.
 */
#ifndef PROTO_TX_PROTO_H
#define PROTO_TX_PROTO_H

#include <sys/uio.h>

#include "proto/object/obj_proto.h"

enum {
	TX_OPS_MAX = 4096,
	TX_READS_MAX = 16384,
	TX_PARTS_MAX = 1024,             /* participants */
	TX_WHO_MAX = 16 * 1024,          /* bytes that name those who keep changes */
	TX_BYTES_MAX = 64 * 1024 * 1024, /* of the list, data included */
	TX_LIST_INLINE_MAX = 32 * 1024,  /* more is pulled by the receiver */
	TX_RUNS_MAX = 128,
};

/* Runs of a participant's list that it pulls from the client, whose own list has the same bytes. */
struct tx_direct {
	uint32_t nr;
	struct tx_run {
		uint32_t at, len;
	} run[TX_RUNS_MAX]; /* ascending, apart, none empty */
	const uint8_t *uri; /* the client's */
	uint32_t uri_len;
	const uint8_t *bulk; /* rpc_bulk_desc bytes: one run after the other */
	uint32_t bulk_len;
};

/* The changes of a window all name staged data (proto/object/window_proto.h). */
enum tx_window : uint8_t {
	TX_WINDOW_NONE,
	TX_WINDOW_COMMIT, /* the client knows that they are all staged */
	TX_WINDOW_EARLY,  /* they may still be on their way, and some may be stored at once */
	TX_WINDOW_DROP,   /* it commits nothing, and only frees the staged data */
};

struct tx_msg { /* OPC_TX_COMMIT, OPC_TX_PREPARE */
	/* Object and shard of the first change as it is at the coordinator. epoch: of the
	 * transaction (PREPARE). */
	struct obj_head head;
	uint64_t since; /* the reads were done at it; 0: there are none */
	/* PREPARE: who keeps changes, as it is stored with them (server/dtx/tx/tx_who.h). */
	const uint8_t *who;
	uint32_t who_len;
	enum tx_window window; /* COMMIT */
	uint32_t op_nr;
	uint32_t read_nr;
	/* The list, without its direct runs: the last bytes of the message, or (list NULL) in the
	 * bulk. To encode inline: list NULL and no bulk writes only the length. */
	const uint8_t *list;
	uint32_t list_len;   /* with them */
	const uint8_t *bulk; /* rpc_bulk_desc bytes */
	uint32_t bulk_len;
	uint32_t crc;            /* CRC-32C of the whole list, if any of it is pulled */
	struct tx_direct direct; /* PREPARE */
};
struct tx_rep { /* OPC_TX_COMMIT */
	uint64_t epoch;
};

/* --- the list: op_nr changes, read_nr reads --- */

enum tx_op_kind {
	TX_OP_UPDATE = 1, /* body: struct obj_rw; data and checksums are in it, never in a bulk */
	TX_OP_PUNCH,      /* body: struct obj_punch */
	TX_OP_END,
};
struct tx_op {
	uint8_t kind;
	uint16_t number; /* within the transaction: orders versions of one epoch */
	const uint8_t *body;
	uint32_t len;
};
struct tx_read {
	daos_obj_id_t oid;
	uint32_t shard;
	bool has_dkey, has_akey; /* without: all that is beneath */
	bool fence;              /* to a participant: another one looks for changes */
	daos_key_t dkey, akey;
};

void tx_msg_encode(struct codec_wr *w, const struct tx_msg *m);
/* -DER_PROTO. */
int tx_msg_decode(const uint8_t *buf, size_t len, struct tx_msg *ret_m);
/* Bytes of the list that are in no direct run. */
uint32_t tx_msg_rest(const struct tx_msg *m);
/* Where in a whole list the direct runs are, or (rest) the bytes between them. Returns how many. */
uint32_t tx_msg_places(const struct tx_msg *m, uint8_t *list, bool rest,
		       struct iovec ret_iov[TX_RUNS_MAX + 1]);
void tx_rep_encode(struct codec_wr *w, const struct tx_rep *m);
int tx_rep_decode(const uint8_t *buf, size_t len, struct tx_rep *ret_m);

/* Without a body it writes only the length, and the caller adds that many bytes. */
void tx_op_encode(struct codec_wr *w, const struct tx_op *op);
void tx_read_encode(struct codec_wr *w, const struct tx_read *read);
/* All of a list; what comes out points into it. Bodies are not looked into. */
int tx_list_decode(const uint8_t *buf, size_t len, uint32_t op_nr, struct tx_op *ret_ops,
		   uint32_t read_nr, struct tx_read *ret_reads);

#endif
