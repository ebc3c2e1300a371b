/*
 * The calls about the objects of directories that libdaos exports for libdfs: their layouts and
 * extensions (client/lib/directory.h).
 */
#define LOG_FACILITY "object"

#include "client/lib/directory.h"

#include <endian.h>
#include <sys/param.h>

#include "base/ids/usage.h"
#include "base/time_units.h"
#include "client/event/event.h"
#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"

enum { CANDIDATE_NR = 16, ANSWER_MS = 3000 };

void
dc_dir_view_set(daos_handle_t oh, struct dir_view view)
{
	OBJ_PIN(obj, client_default(), oh);

	if (obj == NULL)
		return;
	obj->dir = view;
}

void
obj_dir_advised(struct obj *obj, uint8_t advice)
{
	if (advice != 0)
		atomic_fetch_or(&obj->dir_advice, advice);
}

uint8_t
dc_dir_advice(daos_handle_t oh)
{
	OBJ_PIN(obj, client_default(), oh);

	if (obj == NULL)
		return 0;
	return atomic_exchange(&obj->dir_advice, 0);
}

/* --- extensions --- */

/* Find the largest number of the object's shards that any one target has. */
static int
most_shards(const struct cont *cont, const struct pool_map *map, daos_obj_id_t oid,
	    uint32_t *ret_nr)
{
	struct place_shard members[PLACE_SHARD_MAX];
	uint32_t targets[DIR_SHARDS_MAX], nr = 0, most = 1;
	struct oclass_shape shape;
	int rc = oclass_shape(map, daos_obj_id2class(oid), cont->place_flags, &shape);

	for (uint32_t g = 0; rc == 0 && g < shape.group_nr; g++) {
		rc = place_group(map, oid, &shape, g, members);
		if (rc == 0 && !place_goes_on(&shape, members))
			rc = -DER_UNREACH;
		for (uint32_t m = 0; rc == 0 && m < shape.group_size; m++) {
			uint32_t same = 1;

			for (uint32_t i = 0; i < nr; i++)
				same += targets[i] == members[m].target_id;
			targets[nr++] = members[m].target_id;
			most = MAX(most, same);
		}
	}
	*ret_nr = most;
	return rc;
}

/* Choose the number of groups of a directory's extension. Placement may give a target two shards,
 * so a narrower object can spread the names better than the widest. */
static int
extension_choose(const struct cont *cont, const struct pool_map *map, daos_obj_id_t dir,
		 daos_obj_id_t *ret_extension)
{
	uint32_t widest = dir_widest(dir, pool_map_member_nr(map)), best_nr = 1, best_most = 1;

	for (uint32_t nr = widest; nr * best_most > best_nr && nr + CANDIDATE_NR > widest; nr--) {
		uint32_t most;
		int rc = most_shards(cont, map, dir_with_groups(dir, nr), &most);

		if (rc != 0)
			return rc;
		if (nr * best_most > best_nr * most || best_nr == 1) {
			best_nr = nr;
			best_most = most;
		}
	}
	*ret_extension = dir_with_groups(dir, best_nr);
	return best_nr > 1 ? 0 : -DER_NOSYS;
}

struct marking {
	daos_handle_t coh;
	daos_obj_id_t dir, extension;
	uint32_t generation; /* little-endian */
	bool drops;
	struct op *op;
	struct obj *header;
};

static int co_fn
group_mark(void *arg, uint32_t group)
{
	struct marking *m = arg;
	uint64_t size = sizeof(m->generation);
	daos_iod_t iod = dir_value_iod(&m->generation, size, size);
	struct iovec iov = {.iov_base = &m->generation, .iov_len = size};
	struct dir_key key;
	daos_key_t dkey = dir_key_make(&key, DIR_KEY_LAYOUT, group);
	struct obj_io io = {
	    .dkey = &dkey, .iod_nr = 1, .iods = &iod, .sizes = &size, .iov = &iov, .iov_nr = 1};

	if (!m->drops)
		return obj_update(m->op, m->header, &io);
	(void)obj_punch(m->op, m->header, DAOS_COND_PUNCH, &dkey, 1, &iod.iod_name);
	return 0;
}

static int co_fn
marking_op(struct op *op, void *arg)
{
	struct marking *m = *(struct marking **)arg;
	CONT_PIN(cont, op->ctx->client, m->coh);
	int rc;

	if (cont == NULL)
		return -DER_NO_HDL;
	MAP_PIN(map, cont->pool);
	rc = m->drops ? 0 : extension_choose(cont, map, m->dir, &m->extension);
	m->op = op;
	op->deadline_ns = xs_now_fresh_ns(op->ctx->xs) + ANSWER_MS * MS_NS;
	if (rc == 0)
		rc = obj_open(cont, dir_header_oid(m->extension), DAOS_OO_RW, &m->header);
	if (rc == 0)
		rc = op_for_each(dir_group_nr(m->extension), OBJ_PAR_MAX, group_mark, m);
	obj_unref(m->header);
	return rc;
}

static int
marking_run(struct marking *m)
{
	return op_run(NULL, marking_op, &m, sizeof(struct marking *));
}

void
dc_dir_extension_drop(daos_handle_t coh, daos_obj_id_t extension, uint32_t generation)
{
	(void)marking_run(&(struct marking){
	    .coh = coh, .extension = extension, .generation = htole32(generation), .drops = true});
}

int
dc_dir_extension_create(daos_handle_t coh, daos_obj_id_t dir, uint32_t generation,
			daos_obj_id_t *ret_extension)
{
	struct marking m = {.coh = coh, .dir = dir, .generation = htole32(generation)};
	int rc = marking_run(&m);

	if (rc == 0)
		*ret_extension = m.extension;
	else if (dir_group_nr(m.extension) > 1)
		dc_dir_extension_drop(coh, m.extension, generation);
	return rc;
}

/* --- conditions in transactions --- */

static int
expect(struct tx_rw *rw, const struct obj *obj, const daos_key_t *dkey, const daos_iod_t *seen,
       const void *bytes)
{
	struct list *pos;

	list_for_each (pos, &rw->changes) {
		struct tx_change *c = list_entry(pos, struct tx_change, link);

		if (c->has_dkey && tx_touches(c, obj, dkey) &&
		    (c->obj->dir.generation != 0 ||
		     (seen != NULL && !usage_is_directory(obj->oid)))) {
			c->cond = seen != NULL ? DAOS_COND_DKEY_UPDATE : DAOS_COND_DKEY_INSERT;
			return obj_seen_make(obj, seen, bytes, &c->seen);
		}
	}
	return -DER_TX_RESTART;
}

int
dc_tx_expect(daos_handle_t th, daos_handle_t oh, const daos_key_t *dkey, const daos_iod_t *seen,
	     const void *bytes)
{
	OBJ_PIN(obj, client_default(), oh);
	TX_PIN(tx, client_default(), th);

	if (obj == NULL || tx == NULL || tx->kind != TX_RW)
		return -DER_NO_HDL;
	return expect(container_of(tx, struct tx_rw, tx), obj, dkey, seen, bytes);
}
