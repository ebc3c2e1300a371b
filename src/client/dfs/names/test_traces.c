/* The trace of a rename within a directory: its stored sample, and the clients that follow it. */
#include <stdio.h>

#include "base/hash.h"
#include "base/ids/oid_range.h"
#include "client/dfs/export/hints.h"
#include "client/dfs/test_dfs.h"

/* --- the sample --- */

/* Every release must read this: an empty file that has been renamed to "new". */
static const daos_obj_id_t sample_dir = {.lo = 7, .hi = 0x0001000100000009},
			   sample_header = {.lo = 7, .hi = 0x8001000100000009},
			   sample_file = {.lo = 0x1234, .hi = 0x0d01000100000005};
#define SAMPLE_DKEY "r0000123400000005"
#define SAMPLE_ID   [4] = 0x34, 0x12, [12] = 5, [16] = 1, 0, 1, 0x0d
static const uint8_t sample_entry[DFS_INODE_BYTES] = {
    0xa4, 0x81, SAMPLE_ID, [88] = 3, [91] = 0x40, [92] = 1, [112] = 2};
static const uint8_t sample_record[DFS_INODE_BYTES] = {
    0, 0x80, SAMPLE_ID, [72] = 19, [88] = 0x81, [112] = 2};
static const uint8_t sample_body[] = {7, [8] = 9, [12] = 1, 0, 1, 0, 'n', 'e', 'w'};

static void
bytes_store(daos_obj_id_t oid, const char *key, const char *akey, const void *bytes, size_t len)
{
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY,
			  .iod_size = 1,
			  .iod_nr = 1,
			  .iod_recxs = &(daos_recx_t){.rx_nr = len}};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){(void *)bytes, len, len}};
	daos_handle_t oh;
	daos_key_t dkey;

	d_iov_set(&dkey, (void *)key, strlen(key));
	d_iov_set(&iod.iod_name, (void *)akey, strlen(akey));
	ok(object_open(t_dfs, oid, &oh));
	ok(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL));
	ok(daos_obj_close(oh, NULL));
}

static void
test_sample(void **state)
{
	struct dfs_inode *inode;
	struct dfs_entry e;
	struct place p;

	bytes_store(sample_dir, "new", "DFS_INODE", sample_entry, sizeof(sample_entry));
	bytes_store(sample_header, SAMPLE_DKEY, "DFS_INODE", sample_record, sizeof(sample_record));
	bytes_store(sample_header, SAMPLE_DKEY, "DFS_SLINK", sample_body, sizeof(sample_body));
	ok(inode_get(t_dfs, sample_file, S_IFREG, &inode));
	ok(inode_read(t_dfs, inode, DAOS_TX_NONE,
		      &(struct entry_more){.left = &(struct dir_group){sample_dir, sample_dir}}, &e,
		      &p));
	assert_true(same_oid(p.dir->oid, sample_dir));
	assert_string_equal(p.key, "new");
	assert_int_equal(e.flags, E_PLAIN_SMALL | E_RENAMED);
	place_put(t_dfs, &p);
	inode_put(t_dfs, inode);
}

/* --- a file that t_dfs moves at random --- */

struct wanderer {
	dfs_obj_t *dirs[2];
	uint32_t dir; /* that has it */
	char name[16];
	daos_obj_id_t oid;
	uint64_t random;
	uint32_t step_nr; /* that step_hook() may still take */
	bool moving;
};

static uint32_t
draw(struct wanderer *w, uint32_t nr)
{
	return hash_u64(++w->random) % nr;
}

static bool
has_record(const dfs_obj_t *dir, daos_obj_id_t oid)
{
	struct place p;
	int rc;

	ok(place_header(t_dfs, (struct dir_group){dir->oid, dir->oid}, oid_ino(oid), &p));
	rc = entry_read(p.slot, DAOS_TX_NONE, NULL, &(struct dfs_entry){0});
	place_put(t_dfs, &p);
	assert_true(rc == 0 || rc == ENOENT);
	return rc == 0;
}

static void
wanderer_begin(struct wanderer *w, uint64_t seed)
{
	*w = (struct wanderer){
	    .dirs = {t_dir(NULL, "a"), t_dir(NULL, "b")}, .name = "first", .random = seed << 32};
	if (seed % 3 == 2)
		ok(dfs_release(t_dir(w->dirs[0], w->name)));
	else
		(seed % 3 == 0 ? t_file : t_array_file)(w->dirs[0], w->name, "x");
	w->oid = t_oid(w->dirs[0], w->name);
}

/* The names repeat, so other files take the old ones, and the file returns to them. */
static void
wanderer_step(struct wanderer *w)
{
	const uint32_t to = draw(w, 3) == 0 ? !w->dir : w->dir;
	dfs_obj_t *from = w->dirs[w->dir], *obj;
	char name[sizeof(w->name)];

	snprintf(name, sizeof(name), "n%u", draw(w, 3));
	if (to == w->dir && strcmp(name, w->name) == 0)
		return;
	ok(dfs_lookup_rel(t_dfs, from, w->name, O_PATH, &obj, NULL, NULL));
	if (t_exists(w->dirs[to], name) == 0 || draw(w, 4) == 0) {
		t_file(w->dirs[to], name, "other");
		ok(dfs_exchange(t_dfs, from, w->name, w->dirs[to], name));
	} else if (!S_ISDIR(obj->mode) && draw(w, 16) == 0) {
		ok(dfs_link(t_dfs, obj, w->dirs[to], name));
		assert_false(has_record(from, w->oid));
		ok(dfs_remove(t_dfs, from, w->name, false, NULL));
	} else {
		ok(dfs_move(t_dfs, from, w->name, w->dirs[to], name, NULL));
	}
	ok(dfs_release(obj));
	w->dir = to;
	strcpy(w->name, name);
	assert_false(has_record(w->dirs[!to], w->oid));
}

static void
wanderer_end(struct wanderer *w)
{
	ok(dfs_remove(t_dfs, w->dirs[w->dir], w->name, false, NULL));
	for (int i = 0; i < 2; i++) {
		assert_false(has_record(w->dirs[i], w->oid));
		ok(dfs_release(w->dirs[i]));
	}
}

static void
dirs_remove(void)
{
	ok(dfs_remove(t_dfs, NULL, "a", true, NULL));
	ok(dfs_remove(t_dfs, NULL, "b", true, NULL));
}

static int
step_hook(enum mem_op op, void *arg)
{
	struct wanderer *w = arg;

	if (w->moving || op != MEM_OP_FETCH)
		return 0;
	w->moving = true;
	for (; w->step_nr > 0 && draw(w, 2) == 0; w->step_nr--)
		wanderer_step(w);
	w->moving = false;
	return 0;
}

/* --- the tests --- */

static void
test_no_side_object(void **state)
{
	for (uint64_t kind = 0; kind < 3; kind++) {
		struct wanderer w;

		wanderer_begin(&w, kind);
		ok(dfs_move(t_dfs, w.dirs[0], w.name, w.dirs[0], "second", NULL));
		ok(dfs_move(t_dfs, w.dirs[0], "second", w.dirs[0], w.name, NULL));
		assert_true(has_record(w.dirs[0], w.oid));
		assert_false(memdaos_object_exists(t_coh, side_oid(t_dfs->super_oid, w.oid)));
		wanderer_end(&w);
		dirs_remove();
		assert_int_equal(memdaos_objects(t_coh), 1);
	}
}

/* The file also moves between the requests of the search. The object has no open delegation. */
static void
test_object_follows(void **state)
{
	for (uint64_t seed = 0; seed < 300; seed++) {
		dfs_t *other = t_client();
		struct wanderer w;
		struct dfs_entry e;
		dfs_obj_t *obj;

		wanderer_begin(&w, seed);
		ok(dfs_lookup(other, "/a/first", O_PATH, &obj, NULL, NULL));
		for (int round = 0; round < 4; round++) {
			wanderer_step(&w);
			w.step_nr = 6;
			memdaos_set_hook(step_hook, &w);
			ok(inode_read(other, obj->inode, DAOS_TX_NONE, NULL, &e, NULL));
			memdaos_set_hook(NULL, NULL);
			assert_true(same_oid(e.oid, w.oid));
		}
		wanderer_step(&w);
		wanderer_end(&w);
		rc_is(inode_read(other, obj->inode, DAOS_TX_NONE, NULL, &e, NULL), ENOENT);
		ok(dfs_release(obj));
		t_client_end(other);
		dirs_remove();
		assert_int_equal(memdaos_objects(t_coh), 1);
	}
}

/* As a new mount, which knows only the hint. hint may be NULL. */
static int
number_find(daos_obj_id_t oid, const struct hint *hint, memdaos_hook_t hook, void *arg)
{
	dfs_t *other = t_client();
	struct dfs_hints *hints = dfs_hints_create(other);
	dfs_obj_t *obj;
	int rc;

	if (hint != NULL)
		hint_remember(hints, hint);
	memdaos_set_hook(hook, arg);
	rc = dfs_lookup_number(hints, oid_ino(oid), &obj);
	memdaos_set_hook(NULL, NULL);
	if (rc == 0) {
		assert_true(same_oid(obj->oid, oid));
		ok(dfs_release(obj));
	}
	dfs_hints_destroy(hints);
	t_client_end(other);
	return rc;
}

static void
names_add(dfs_obj_t *dir, int nr)
{
	for (int i = 0; i < nr; i++) {
		char name[16];

		snprintf(name, sizeof(name), "k%d", i);
		t_file(dir, name, "x");
	}
}

static void
test_hint_follows(void **state)
{
	for (uint64_t seed = 0; seed < 100; seed++) {
		struct wanderer w;
		struct dfs_entry e;
		struct hint hint;

		wanderer_begin(&w, seed);
		ok(entry_read(slot_in(w.dirs[0]->inode, w.name), DAOS_TX_NONE, NULL, &e));
		hint = hint_make(&e, w.dirs[0]->inode, w.name);
		for (int round = 0; round < 3; round++) {
			wanderer_step(&w);
			w.step_nr = 3;
			ok(number_find(w.oid, &hint, step_hook, &w));
		}
		wanderer_end(&w);
		rc_is(number_find(w.oid, &hint, NULL, NULL), ESTALE);
		dirs_remove();
	}
}

/* The new name may be among those that a listing has passed. */
static int
hide_hook(enum mem_op op, void *arg)
{
	struct wanderer *w = arg;
	char name[sizeof(w->name)];

	if (w->moving || op != MEM_OP_LIST_DKEY)
		return 0;
	w->moving = true;
	snprintf(name, sizeof(name), "n%u", draw(w, 1000000));
	ok(dfs_move(t_dfs, w->dirs[0], w->name, w->dirs[0], name, NULL));
	strcpy(w->name, name);
	w->moving = false;
	return 0;
}

static void
test_search_beside_renames(void **state)
{
	memdaos_set_page(1, false);
	for (uint64_t seed = 0; seed < 100; seed++) {
		struct wanderer w;

		wanderer_begin(&w, seed);
		names_add(w.dirs[0], 8);
		ok(number_find(w.oid, NULL, hide_hook, &w));
		wanderer_end(&w);
		dirs_remove();
	}
}

#define T(_f) cmocka_unit_test_setup_teardown(_f, t_setup, t_teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    T(test_sample),       T(test_no_side_object),        T(test_object_follows),
	    T(test_hint_follows), T(test_search_beside_renames),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
