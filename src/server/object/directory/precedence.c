/*
 * Gives precedence to a transaction that keeps restarting, such as the rename of a small file that
 * others are writing. Its reads reserve their dkeys. The changes of others to those dkeys get
 * -DER_AGAIN, and are sent again (README.md, "Precedence").
 *
 * The transaction that has waited longest wins, so there is no deadlock. Its commit is validated as
 * usual, so a reservation may be lost at any time.
 */
#define LOG_FACILITY "object"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/time_units.h"
#include "server/object/directory/directory.h"

enum { RESERVED_MIN_NS = 20 * MS_NS, RESERVED_MAX_NS = SECOND_NS };

static uint64_t
key_of(const struct cont_shard *cont, daos_obj_id_t oid, const daos_key_t *dkey)
{
	return hash_bytes(dkey->iov_buf, dkey->iov_len,
			  hash_combine(cont->node.hash, hash_combine(oid.lo, oid.hi)));
}

/* The reservation lasts as long as the transaction has waited so far, within bounds. That is enough
 * for one more attempt. */
void
obj_precedence_reserve(struct obj_svc *svc, const struct cont_shard *cont,
		       const struct obj_head *head, const daos_key_t *dkey)
{
	const uint64_t key = key_of(cont, head->oid, dkey), now_ns = xs_now_ns(svc->xs);
	const int64_t waited_ns = (int64_t)(hlc_to_ns(svc->hlc.last) - head->waits_since_ns);
	struct dir_reservation *r = &svc->dirs.reservations[key % DIR_RESERVATION_SLOTS];

	if (daos_is_array(head->oid) || !cont_cap_may_write(svc->conts, head->cap_id) ||
	    (now_ns < r->until_ns && r->since_ns < head->waits_since_ns))
		return;
	*r = (struct dir_reservation){
	    .key = key,
	    .since_ns = head->waits_since_ns,
	    .until_ns = now_ns + MAX(RESERVED_MIN_NS, MIN(waited_ns, RESERVED_MAX_NS))};
	svc->dirs.reserved_until_ns = MAX(svc->dirs.reserved_until_ns, r->until_ns);
}

/* A request with `relies` is a change that a client had delayed under a delegation. It always
 * passes, because the transaction may be waiting for it. */
int
obj_precedence_admit(struct obj_svc *svc, const struct cont_shard *cont,
		     const struct obj_head *request, daos_obj_id_t oid, const daos_key_t *dkey)
{
	const uint64_t now_ns = xs_now_ns(svc->xs);
	struct dir_reservation *r;
	uint64_t key;

	if (now_ns >= svc->dirs.reserved_until_ns || dkey == NULL || request->relies)
		return 0;
	key = key_of(cont, oid, dkey);
	r = &svc->dirs.reservations[key % DIR_RESERVATION_SLOTS];
	if (r->key != key || now_ns >= r->until_ns)
		return 0;
	if (request->waits_since_ns == r->since_ns)
		r->until_ns = 0;
	return request->waits_since_ns != 0 && request->waits_since_ns <= r->since_ns ? 0
										      : -DER_AGAIN;
}
