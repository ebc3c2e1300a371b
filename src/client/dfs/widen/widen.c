/*
 * Widening a directory: giving it a second object for its new names, by the steps of README.md.
 * This needs no mount, so it can run in a job that outlives one.
 */
#include <endian.h>
#include <stdcountof.h>
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/widen/layout.h"
#include "client/object/obj_position.h"

enum { PAGE_NR = 2048, PAGE_BYTES = 32 << 10, ATTEMPTS_MAX = 8 };

struct widening {
	daos_handle_t coh, base, header;
	daos_obj_id_t extension;
	uint32_t generation;
	bool in_doubt; /* a commit has had no answer */
	uint64_t *positions;
	uint64_t nr, room;
	daos_key_desc_t kds[PAGE_NR];
	char names[PAGE_BYTES];
};

/* List the base and note the positions of its names, until there are `enough` or the listing
 * ends. */
static int
positions_read(struct widening *w, daos_handle_t th, uint64_t enough)
{
	daos_anchor_t anchor = {0};
	int rc = 0;

	for (w->nr = 0; rc == 0 && w->nr < enough && !daos_anchor_is_eof(&anchor);) {
		const char *name = w->names;
		uint32_t nr = PAGE_NR;
		d_iov_t iov;

		if (w->nr + nr > w->room) {
			uint64_t *more =
			    reallocarray(w->positions, 2 * w->room + nr, sizeof(*more));

			if (more == NULL)
				return -DER_NOMEM;
			w->positions = more;
			w->room = 2 * w->room + nr;
		}
		d_iov_set(&iov, w->names, sizeof(w->names));
		rc = daos_obj_list_dkey(w->base, th, &nr, w->kds,
					&(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, &anchor, NULL);
		for (uint32_t i = 0; rc == 0 && i < nr; name += w->kds[i++].kd_key_len)
			w->positions[w->nr++] =
			    dc_obj_position(w->base, name, w->kds[i].kd_key_len);
	}
	return rc;
}

int
record_store(daos_handle_t header, daos_handle_t th, struct layout_df *record)
{
	struct dir_key key;
	daos_key_t dkey = dir_key_make(&key, DIR_KEY_LAYOUT, 0);
	daos_iod_t iods[2];
	d_iov_t iovs[2];
	d_sg_list_t sgls[2] = {{.sg_nr = 1, .sg_iovs = &iovs[0]},
			       {.sg_nr = 1, .sg_iovs = &iovs[1]}};

	d_iov_set(&iovs[0], record, record_bytes(record));
	d_iov_set(&iovs[1], &record->generation, sizeof(record->generation));
	iods[0] = dir_value_iod(DIR_LAYOUT_AKEY, strlen(DIR_LAYOUT_AKEY), iovs[0].iov_len);
	iods[1] = dir_value_iod(iovs[1].iov_buf, iovs[1].iov_len, iovs[1].iov_len);
	return daos_obj_update(header, th, 0, &dkey, countof(iods), iods, sgls, NULL);
}

static int
record_write(const struct widening *w, daos_handle_t th)
{
	struct layout_df *record =
	    record_create(w->generation, dir_group_nr(w->extension), w->positions, w->nr);
	int rc = record != NULL ? record_store(w->header, th, record) : -DER_NOMEM;

	free(record);
	return rc;
}

static int
attempt(struct widening *w, daos_handle_t th)
{
	int rc = positions_read(w, th, UINT64_MAX);

	if (rc == 0) /* an empty directory may be a removed one */
		rc = w->nr > 0 ? record_write(w, th) : -DER_NONEXIST;
	if (rc != 0)
		return rc;
	rc = daos_tx_commit(th, NULL);
	w->in_doubt = rc != -DER_TX_RESTART && !no_room(daos_der2errno(rc));
	return rc;
}

static int
publish(struct widening *w)
{
	const struct dir_view view = {.generation = DIR_NARROW, .widener = w->generation};
	daos_handle_t th;
	int rc = daos_tx_open(w->coh, &th, DC_TF_NO_HISTORY, NULL);

	if (rc != 0)
		return rc;
	dc_dir_view_set(w->base, view);
	dc_dir_view_set(w->header, view);
	rc = attempt(w, th);
	for (uint32_t i = 1; rc == -DER_TX_RESTART && i < ATTEMPTS_MAX; i++)
		if ((rc = daos_tx_restart(th, NULL)) == 0)
			rc = attempt(w, th);
	daos_tx_close(th, NULL);
	return rc;
}

static int
widen(struct widening *w, daos_obj_id_t dir, uint32_t name_nr)
{
	int rc;

	dc_dir_view_set(w->base, (struct dir_view){.generation = DIR_NARROW});
	rc = positions_read(w, DAOS_TX_NONE, name_nr);
	if (rc != 0 || w->nr < name_nr)
		return rc != 0 ? rc : -DER_NONEXIST;
	rc = dc_dir_extension_create(w->coh, dir, w->generation, &w->extension);
	if (rc != 0)
		return rc;
	rc = publish(w);
	if (rc != 0 && !w->in_doubt)
		dc_dir_extension_drop(w->coh, w->extension, w->generation);
	return rc;
}

void
dir_widen(daos_handle_t coh, daos_obj_id_t dir, uint32_t name_nr)
{
	struct widening *w = calloc(1, sizeof(*w));
	int rc;

	if (w == NULL)
		return;
	w->coh = coh;
	w->generation = (uint32_t)dc_random() | 1u << 31;
	rc = daos_obj_open(coh, dir, DAOS_OO_RW, &w->base, NULL);
	if (rc == 0) {
		rc = daos_obj_open(coh, dir_header_oid(dir), DAOS_OO_RW, &w->header, NULL);
		if (rc == 0) {
			rc = widen(w, dir, name_nr);
			daos_obj_close(w->header, NULL);
		}
		daos_obj_close(w->base, NULL);
	}
	/* It has too few names, the pool too few targets, or another client was faster. */
	if (rc != 0 && rc != -DER_NONEXIST && rc != -DER_NOSYS && rc != -DER_MISMATCH &&
	    rc != -DER_BUSY)
		D_WARN("directory %" PRIu64 ".%" PRIu64
		       " cannot widen now, and stays as it is: %s\n",
		       dir.hi, dir.lo, d_errdesc(rc));
	free(w->positions);
	free(w);
}
