/*
 * How log lines name objects and changes. One form each, so that a search finds all lines about
 * one; the simulator's trace (tests/sim/harness/trace/trace.h) is filtered by them.
 */
#ifndef PROTO_OBJ_TEXT_H
#define PROTO_OBJ_TEXT_H

/* A daos_obj_id_t. */
#define OID_F      "%016lx.%016lx"
#define OID_P(oid) (oid).hi, (oid).lo

#define SHARD_F             "object " OID_F " shard %u"
#define SHARD_P(oid, shard) OID_P(oid), (shard)

/* One attempt at a change, CLIENT/SEQUENCE@EPOCH; `id` points to anything with client[] and seq. */
#define CHANGE_F            "change %016lx/%lu@%lx"
#define CHANGE_P(id, epoch) (id)->client[0], (id)->seq, (epoch)

#endif
