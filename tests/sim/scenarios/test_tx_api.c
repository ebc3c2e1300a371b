/*
 * Transactions as a program sees them, on engines of the simulator: what its calls answer, what it
 * reads of what it wrote, who wins when two clash, what is there afterwards. Each scene runs with
 * objects of one copy, of several, of several groups, and with erasure-coded ones.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "cluster/map/map.h"
#include "cluster.h"

enum {
	ENGINE_NR = 3,
	TARGET_NR = 2,
	CLIENT_NR = 2,
	SCM_BYTES = 32 << 20, /* per target */
	NVME_BYTES = 64 << 20,
	NAMES_MAX = 4096,
};

struct stage {
	struct sc sc;
	daos_oclass_id_t classes[2]; /* of the objects that a scene uses */
	uint32_t serial;
	daos_obj_id_t oid[2];
	daos_handle_t oh[CLIENT_NR][2];
};

static uint32_t serial;

static void
use(struct stage *s, uint32_t client)
{
	sc_use(&s->sc, client);
}

/* Objects of their own for each scene. */
static void
objs_open(struct stage *s, enum daos_otype_t type)
{
	for (uint32_t i = 0; i < 2; i++) {
		s->oid[i] = (daos_obj_id_t){.lo = ++serial};
		use(s, 0);
		SC_RC(daos_obj_generate_oid(s->sc.clients[0].coh, &s->oid[i], type, s->classes[i],
					    0, 0));
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			use(s, c);
			SC_RC(daos_obj_open(s->sc.clients[c].coh, s->oid[i], DAOS_OO_RW,
					    &s->oh[c][i], NULL));
		}
	}
	use(s, 0);
}

static void
objs_close(struct stage *s)
{
	for (uint32_t i = 0; i < 2; i++) {
		for (uint32_t c = 0; c < CLIENT_NR; c++) {
			use(s, c);
			SC_RC(daos_obj_close(s->oh[c][i], NULL));
		}
	}
	use(s, 0);
}

static daos_handle_t
tx_open(struct stage *s, uint32_t client, uint64_t flags)
{
	daos_handle_t th;

	use(s, client);
	SC_RC(daos_tx_open(s->sc.clients[client].coh, &th, flags, NULL));
	return th;
}

static void
key_set(daos_key_t *key, const char *name)
{
	d_iov_set(key, (void *)name, strlen(name));
}

/* Store a text as single value. */
static int
put(daos_handle_t oh, daos_handle_t th, uint64_t cond, const char *dkey, const char *akey,
    const char *text)
{
	daos_key_t d;
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = strlen(text)};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	key_set(&d, dkey);
	key_set(&iod.iod_name, akey);
	d_iov_set(&iov, (void *)text, strlen(text));
	return daos_obj_update(oh, th, cond, &d, 1, &iod, &sgl, NULL);
}

/* What is there: a static text, "" for nothing, or NULL with *ret_rc. */
static const char *
get_rc(daos_handle_t oh, daos_handle_t th, const char *dkey, const char *akey, int *ret_rc)
{
	static char text[64];
	daos_key_t d;
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	memset(text, 0, sizeof(text));
	key_set(&d, dkey);
	key_set(&iod.iod_name, akey);
	d_iov_set(&iov, text, sizeof(text) - 1);
	*ret_rc = daos_obj_fetch(oh, th, 0, &d, 1, &iod, &sgl, NULL, NULL);
	SC_CHECK(*ret_rc != 0 || iod.iod_size == strlen(text));
	return *ret_rc != 0 ? NULL : text;
}

static void
expect(daos_handle_t oh, daos_handle_t th, const char *dkey, const char *akey, const char *text)
{
	int rc;
	const char *got = get_rc(oh, th, dkey, akey, &rc);

	SC_RC(rc);
	if (strcmp(got, text) != 0) {
		char line[200];

		snprintf(line, sizeof(line), "%s/%s: \"%s\" instead of \"%s\"", dkey, akey, got,
			 text);
		sc_fail(__FILE__, __LINE__, line);
	}
}

#define RC_IS(expr, want)                                                                          \
	do {                                                                                       \
		int got_ = (expr);                                                                 \
		if (got_ != (want))                                                                \
			sc_fail_rc(__FILE__, __LINE__, #expr, got_);                               \
	} while (0)

static int
punch_dkey(daos_handle_t oh, daos_handle_t th, uint64_t cond, const char *dkey)
{
	daos_key_t d;

	key_set(&d, dkey);
	return daos_obj_punch_dkeys(oh, th, cond, 1, &d, NULL);
}

static int
punch_akey(daos_handle_t oh, daos_handle_t th, uint64_t cond, const char *dkey, const char *akey)
{
	daos_key_t d, a;

	key_set(&d, dkey);
	key_set(&a, akey);
	return daos_obj_punch_akeys(oh, th, cond, &d, 1, &a, NULL);
}

/* All keys, joined by spaces; sorted. dkey NULL: dkeys. */
static int
cmp_str(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static const char *
names(daos_handle_t oh, daos_handle_t th, const char *dkey, bool sort, uint32_t at_once)
{
	static char out[NAMES_MAX];
	char *name[256];
	uint32_t nr = 0;
	daos_anchor_t anchor = {0};
	daos_key_t d;

	if (dkey != NULL)
		key_set(&d, dkey);
	while (anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		daos_key_desc_t kds[32];
		char buf[512], *p = buf;
		d_iov_t iov;
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
		uint32_t got = at_once;

		d_iov_set(&iov, buf, sizeof(buf));
		SC_RC(dkey == NULL
			  ? daos_obj_list_dkey(oh, th, &got, kds, &sgl, &anchor, NULL)
			  : daos_obj_list_akey(oh, th, &d, &got, kds, &sgl, &anchor, NULL));
		for (uint32_t i = 0; i < got; i++) {
			name[nr++] = strndup(p, kds[i].kd_key_len);
			p += kds[i].kd_key_len;
		}
	}
	if (sort)
		qsort(name, nr, sizeof(name[0]), cmp_str);
	out[0] = '\0';
	for (uint32_t i = 0; i < nr; i++) {
		if (i > 0)
			strcat(out, " ");
		strcat(out, name[i]);
		free(name[i]);
	}
	return out;
}

static void
text_is(const char *got, const char *want)
{
	char line[600];

	if (strcmp(got, want) == 0)
		return;
	snprintf(line, sizeof(line), "\"%.200s\" instead of \"%.200s\"", got, want);
	sc_fail(__FILE__, __LINE__, line);
}

#define NONE DAOS_TX_NONE

/* --- scenes --- */

/* The life of a handle, and what is refused when. */
static void
scene_states(struct stage *s)
{
	daos_handle_t oh = s->oh[0][0], th = tx_open(s, 0, 0), th2;
	daos_epoch_t epoch;
	int rc;

	RC_IS(daos_tx_hdl2epoch(th, &epoch), -DER_UNINIT);
	SC_RC(daos_tx_commit(th, NULL));
	RC_IS(daos_tx_commit(th, NULL), -DER_ALREADY);
	RC_IS(daos_tx_abort(th, NULL), -DER_NO_PERM);
	RC_IS(daos_tx_restart(th, NULL), -DER_NO_PERM);
	RC_IS(put(oh, th, 0, "d", "a", "x"), -DER_NO_PERM);
	(void)get_rc(oh, th, "d", "a", &rc);
	RC_IS(rc, -DER_NO_PERM);
	SC_RC(daos_tx_close(th, NULL));
	RC_IS(daos_tx_close(th, NULL), -DER_NO_HDL);
	RC_IS(daos_tx_commit(th, NULL), -DER_NO_HDL);

	th = tx_open(s, 0, 0);
	SC_RC(put(oh, th, 0, "d", "a", "x"));
	RC_IS(daos_tx_restart(th, NULL), -DER_NO_PERM);
	SC_RC(daos_tx_abort(th, NULL));
	RC_IS(daos_tx_abort(th, NULL), -DER_ALREADY);
	RC_IS(daos_tx_commit(th, NULL), -DER_NO_PERM);
	RC_IS(put(oh, th, 0, "d", "a", "x"), -DER_NO_PERM);
	SC_RC(daos_tx_close(th, NULL));
	expect(oh, NONE, "d", "a", "");

	RC_IS(daos_tx_open(s->sc.clients[0].coh, &th2, 4, NULL), -DER_INVAL);
	RC_IS(daos_tx_open(s->sc.clients[0].coh, NULL, 0, NULL), -DER_INVAL);
	th = tx_open(s, 0, DAOS_TF_RDONLY);
	RC_IS(put(oh, th, 0, "d", "a", "x"), -DER_NO_PERM);
	RC_IS(punch_dkey(oh, th, 0, "d"), -DER_NO_PERM);
	expect(oh, th, "d", "a", "");
	SC_RC(daos_tx_hdl2epoch(th, &epoch));
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
}

/* Nothing before the commit, everything after it, at one epoch; own writes are read before. */
static void
scene_commit(struct stage *s)
{
	daos_handle_t a = s->oh[0][0], b = s->oh[0][1], th = tx_open(s, 0, 0), snap;
	daos_epoch_t epoch;

	SC_RC(put(a, NONE, 0, "d", "old", "was"));
	SC_RC(put(a, th, 0, "d", "one", "1"));
	SC_RC(put(b, th, 0, "e", "two", "2"));
	SC_RC(put(b, th, 0, "e", "two", "22"));
	SC_RC(punch_akey(a, th, 0, "d", "old"));
	expect(a, th, "d", "one", "1");
	expect(b, th, "e", "two", "22");
	expect(a, th, "d", "old", "");
	expect(a, NONE, "d", "one", "");
	expect(a, NONE, "d", "old", "was");
	use(s, 1);
	expect(s->oh[1][1], NONE, "e", "two", "");
	use(s, 0);
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_hdl2epoch(th, &epoch));
	SC_RC(daos_tx_close(th, NULL));
	use(s, 1);
	expect(s->oh[1][0], NONE, "d", "one", "1");
	expect(s->oh[1][1], NONE, "e", "two", "22");
	expect(s->oh[1][0], NONE, "d", "old", "");
	SC_RC(daos_tx_open_snap(s->sc.clients[1].coh, epoch, &snap, NULL));
	expect(s->oh[1][0], snap, "d", "one", "1");
	expect(s->oh[1][1], snap, "e", "two", "22");
	SC_RC(daos_tx_close(snap, NULL));
	use(s, 0);
}

/* What was read must not have changed; who comes second reads again. */
static void
scene_conflict(struct stage *s)
{
	daos_handle_t t1, t2;
	int rc;

	SC_RC(put(s->oh[0][0], NONE, 0, "d", "a", "0"));
	t1 = tx_open(s, 0, 0);
	expect(s->oh[0][0], t1, "d", "a", "0");
	SC_RC(put(s->oh[0][1], t1, 0, "d", "a", "one"));
	t2 = tx_open(s, 1, 0);
	expect(s->oh[1][0], t2, "d", "a", "0");
	SC_RC(put(s->oh[1][0], t2, 0, "d", "a", "two"));
	SC_RC(daos_tx_commit(t2, NULL));
	SC_RC(daos_tx_close(t2, NULL));
	use(s, 0);
	RC_IS(daos_tx_commit(t1, NULL), -DER_TX_RESTART);
	RC_IS(put(s->oh[0][1], t1, 0, "d", "a", "one"), -DER_NO_PERM);
	RC_IS(daos_tx_commit(t1, NULL), -DER_NO_PERM);
	SC_RC(daos_tx_restart(t1, NULL));
	expect(s->oh[0][1], t1, "d", "a", "");
	expect(s->oh[0][0], t1, "d", "a", "two");
	SC_RC(put(s->oh[0][1], t1, 0, "d", "a", "three"));
	SC_RC(daos_tx_commit(t1, NULL));
	SC_RC(daos_tx_close(t1, NULL));
	expect(s->oh[0][1], NONE, "d", "a", "three");

	/* write skew: each reads what the other writes */
	t1 = tx_open(s, 0, 0);
	t2 = tx_open(s, 1, 0);
	use(s, 0);
	expect(s->oh[0][0], t1, "d", "a", "two");
	expect(s->oh[0][1], t1, "d", "a", "three");
	SC_RC(put(s->oh[0][0], t1, 0, "d", "a", "x"));
	use(s, 1);
	expect(s->oh[1][0], t2, "d", "a", "two");
	expect(s->oh[1][1], t2, "d", "a", "three");
	SC_RC(put(s->oh[1][1], t2, 0, "d", "a", "y"));
	SC_RC(daos_tx_commit(t2, NULL));
	use(s, 0);
	RC_IS(daos_tx_commit(t1, NULL), -DER_TX_RESTART);
	SC_RC(daos_tx_abort(t1, NULL));
	SC_RC(daos_tx_close(t1, NULL));
	use(s, 1);
	SC_RC(daos_tx_close(t2, NULL));

	/* a plain change of what was read, and a key that was not there (phantom) */
	t1 = tx_open(s, 0, 0);
	expect(s->oh[0][0], t1, "d", "new", "");
	SC_RC(put(s->oh[0][1], t1, 0, "d", "a", "z"));
	use(s, 1);
	SC_RC(put(s->oh[1][0], NONE, 0, "d", "new", "n"));
	use(s, 0);
	RC_IS(daos_tx_commit(t1, NULL), -DER_TX_RESTART);
	SC_RC(daos_tx_restart(t1, NULL));
	text_is(names(s->oh[0][0], t1, "d", true, 8), "a new");
	SC_RC(put(s->oh[0][1], t1, 0, "d", "a", "z"));
	use(s, 1);
	SC_RC(put(s->oh[1][0], NONE, 0, "d", "newer", "n"));
	use(s, 0);
	RC_IS(daos_tx_commit(t1, NULL), -DER_TX_RESTART);
	SC_RC(daos_tx_close(t1, NULL));

	/* reads at one epoch: what changed since is not given out */
	t1 = tx_open(s, 0, DAOS_TF_RDONLY);
	expect(s->oh[0][1], t1, "d", "a", "y");
	use(s, 1);
	SC_RC(put(s->oh[1][0], NONE, 0, "d", "a", "later"));
	use(s, 0);
	(void)get_rc(s->oh[0][0], t1, "d", "a", &rc);
	if (rc != 0)
		RC_IS(rc, -DER_TX_RESTART);
	else
		expect(s->oh[0][0], t1, "d", "a", "two");
	SC_RC(daos_tx_close(t1, NULL));
}

static void
delay_between_engines(struct stage *s, uint64_t ns)
{
	struct sim_link link = sim_link_default;

	link.delay_min_ns += ns;
	link.delay_max_ns += ns;
	for (uint32_t i = 0; i < ENGINE_NR * ENGINE_NR; i++)
		SC_RC(sim_net_set_link(s->sc.sn, i / ENGINE_NR, i % ENGINE_NR, &link));
}

/* A commit has its epoch, and is on its way to the members, when a later transaction reads. */
static void
read_ahead_of_commit(struct stage *s, daos_handle_t eq, uint32_t obj, const char *dkey)
{
	daos_handle_t writer = tx_open(s, 0, 0), reader;
	daos_event_t ev, *done;
	const char *text;
	bool was_empty;
	int rc;

	for (uint32_t i = 0; i < 2; i++)
		SC_RC(put(s->oh[0][i], writer, 0, dkey, "a", "new"));
	SC_RC(daos_event_init(&ev, eq, NULL));
	SC_RC(daos_tx_commit(writer, &ev));
	rc = daos_eq_poll(eq, 1, 5000, 1, &done);
	SC_CHECK(rc >= 0);

	reader = tx_open(s, 1, DAOS_TF_RDONLY);
	text = get_rc(s->oh[1][obj], reader, dkey, "a", &(int){0});
	SC_CHECK(text != NULL);
	was_empty = text[0] == '\0';

	use(s, 0);
	SC_CHECK(rc == 1 || daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &done) == 1);
	SC_RC(ev.ev_error);
	SC_RC(daos_event_fini(&ev));
	SC_RC(daos_tx_close(writer, NULL));

	use(s, 1);
	for (uint32_t i = 0; i < 2; i++) {
		text = get_rc(s->oh[1][i], reader, dkey, "a", &rc);
		if (rc == -DER_TX_RESTART)
			break;
		SC_RC(rc);
		SC_CHECK(strcmp(text, was_empty ? "" : "new") == 0);
	}
	SC_RC(daos_tx_close(reader, NULL));
}

/* Nothing commits beneath what a transaction has read, even if that one writes nothing. */
static void
scene_repeatable_read(struct stage *s)
{
	static const char *const dkeys[] = {"a", "b", "c", "d", "e", "f"};
	daos_handle_t eq;

	SC_RC(daos_eq_create(&eq));
	delay_between_engines(s, SC_SEC / 50);
	for (uint32_t i = 0; i < sizeof(dkeys) / sizeof(dkeys[0]); i++)
		read_ahead_of_commit(s, eq, i % 2, dkeys[i]);
	delay_between_engines(s, 0);
	use(s, 0);
	SC_RC(daos_eq_destroy(eq, 0));
}

/* Conditions see what is buffered, and hold until the commit. */
static void
scene_conditions(struct stage *s)
{
	daos_handle_t oh = s->oh[0][0], th = tx_open(s, 0, 0);

	RC_IS(put(oh, th, DAOS_COND_DKEY_UPDATE, "d", "a", "1"), -DER_NONEXIST);
	SC_RC(put(oh, th, DAOS_COND_DKEY_INSERT, "d", "a", "1"));
	RC_IS(put(oh, th, DAOS_COND_DKEY_INSERT, "d", "b", "1"), -DER_EXIST);
	SC_RC(put(oh, th, DAOS_COND_AKEY_INSERT, "d", "b", "1"));
	RC_IS(put(oh, th, DAOS_COND_AKEY_UPDATE, "d", "c", "1"), -DER_NONEXIST);
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));

	th = tx_open(s, 0, 0);
	RC_IS(put(oh, th, DAOS_COND_AKEY_INSERT, "d", "b", "2"), -DER_EXIST);
	SC_RC(put(oh, th, DAOS_COND_AKEY_UPDATE, "d", "b", "2"));
	RC_IS(punch_akey(oh, th, DAOS_COND_PUNCH, "d", "none"), -DER_NONEXIST);
	SC_RC(punch_akey(oh, th, DAOS_COND_PUNCH, "d", "a"));
	RC_IS(punch_akey(oh, th, DAOS_COND_PUNCH, "d", "a"), -DER_NONEXIST);
	SC_RC(punch_akey(oh, th, DAOS_COND_PUNCH, "d", "b"));
	RC_IS(punch_dkey(oh, th, DAOS_COND_PUNCH, "d"), -DER_NONEXIST);
	SC_RC(put(oh, th, DAOS_COND_DKEY_INSERT, "d", "c", "3"));
	SC_RC(punch_dkey(oh, th, DAOS_COND_PUNCH, "d"));
	RC_IS(daos_obj_punch(oh, th, DAOS_COND_PUNCH, NULL), -DER_NONEXIST);
	SC_RC(put(oh, th, 0, "d", "c", "4"));
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	text_is(names(oh, NONE, "d", true, 8), "c");
	expect(oh, NONE, "d", "c", "4");

	/* somebody else fulfils it first */
	th = tx_open(s, 0, 0);
	SC_RC(put(oh, th, DAOS_COND_DKEY_INSERT, "x", "a", "mine"));
	use(s, 1);
	SC_RC(put(s->oh[1][0], NONE, DAOS_COND_DKEY_INSERT, "x", "a", "theirs"));
	use(s, 0);
	RC_IS(daos_tx_commit(th, NULL), -DER_TX_RESTART);
	SC_RC(daos_tx_restart(th, NULL));
	RC_IS(put(oh, th, DAOS_COND_DKEY_INSERT, "x", "a", "mine"), -DER_EXIST);
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	expect(oh, NONE, "x", "a", "theirs");
}

/* Listings see what is buffered. */
static void
scene_lists(struct stage *s)
{
	daos_handle_t oh = s->oh[0][0], th;
	char name[16];

	SC_RC(put(oh, NONE, 0, "k1", "a", "1"));
	SC_RC(put(oh, NONE, 0, "k2", "a", "1"));
	SC_RC(put(oh, NONE, 0, "k3", "a", "1"));
	SC_RC(put(oh, NONE, 0, "k3", "b", "1"));
	th = tx_open(s, 0, 0);
	text_is(names(oh, th, NULL, true, 2), "k1 k2 k3");
	SC_RC(punch_dkey(oh, th, 0, "k1"));
	SC_RC(put(oh, th, 0, "k4", "a", "1"));
	SC_RC(put(oh, th, 0, "k0", "a", "1"));
	SC_RC(punch_akey(oh, th, 0, "k2", "a"));
	SC_RC(punch_akey(oh, th, 0, "k3", "a"));
	text_is(names(oh, th, NULL, true, 2), "k0 k3 k4");
	text_is(names(oh, th, "k3", true, 1), "b");
	SC_RC(put(oh, th, 0, "k3", "c", "1"));
	text_is(names(oh, th, "k3", true, 1), "b c");
	SC_RC(daos_obj_punch(oh, th, 0, NULL));
	text_is(names(oh, th, NULL, true, 2), "");
	SC_RC(put(oh, th, 0, "k5", "z", "1"));
	text_is(names(oh, th, NULL, true, 2), "k5");
	text_is(names(oh, NONE, NULL, true, 2), "k1 k2 k3");
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	text_is(names(oh, NONE, NULL, true, 2), "k5");
	expect(oh, NONE, "k5", "z", "1");

	/* many keys, more than a listing gives at once */
	th = tx_open(s, 0, 0);
	for (int i = 0; i < 100; i++) {
		snprintf(name, sizeof(name), "m%02d", i);
		SC_RC(put(oh, th, 0, name, "a", name));
	}
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	for (int i = 0; i < 100; i++) {
		snprintf(name, sizeof(name), "m%02d", i);
		expect(oh, NONE, name, "a", name);
	}
}

/* Extents: holes, overwrites, punches, on top of what is stored. */
static int
array_io(daos_handle_t oh, daos_handle_t th, bool write, uint64_t idx, uint64_t nr, uint64_t size,
	 char *buf)
{
	daos_recx_t recx = {.rx_idx = idx, .rx_nr = nr};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_size = size, .iod_recxs = &recx};
	daos_key_t d;
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	key_set(&d, "array");
	key_set(&iod.iod_name, "bytes");
	d_iov_set(&iov, buf, nr);
	if (write)
		return daos_obj_update(oh, th, 0, &d, 1, &iod, size == 0 ? NULL : &sgl, NULL);
	memset(buf, '.', nr);
	buf[nr] = '\0';
	return daos_obj_fetch(oh, th, 0, &d, 1, &iod, &sgl, NULL, NULL);
}

/* Extents as listed: how many records there are, and where the last one is. */
static void
extents_are(daos_handle_t oh, daos_handle_t th, bool up, uint64_t records, uint64_t last)
{
	uint64_t sum = 0, end = 0;
	daos_anchor_t anchor = {0};
	daos_key_t d, a;

	key_set(&d, "array");
	key_set(&a, "bytes");
	while (anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		daos_recx_t recxs[2];
		daos_size_t size;
		uint32_t nr = 2;

		SC_RC(
		    daos_obj_list_recx(oh, th, &d, &a, &size, &nr, recxs, NULL, &anchor, up, NULL));
		for (uint32_t i = 0; i < nr; i++) {
			SC_CHECK(size == 1);
			SC_CHECK(sum == 0 || (recxs[i].rx_idx >= end) == up);
			sum += recxs[i].rx_nr;
			if (up || sum == recxs[i].rx_nr)
				end = recxs[i].rx_idx + recxs[i].rx_nr;
		}
	}
	SC_CHECK(sum == records && (records == 0 || end == last + 1));
}

static void
scene_arrays(struct stage *s)
{
	daos_handle_t oh = s->oh[0][0], th;
	char buf[64];

	SC_RC(array_io(oh, NONE, true, 0, 4, 1, (char[]){"aaaa"}));
	SC_RC(array_io(oh, NONE, true, 8, 4, 1, (char[]){"bbbb"}));
	th = tx_open(s, 0, 0);
	SC_RC(array_io(oh, th, false, 0, 14, 1, buf));
	text_is(buf, "aaaa....bbbb..");
	SC_RC(array_io(oh, th, true, 2, 4, 1, (char[]){"cccc"}));
	SC_RC(array_io(oh, th, true, 10, 3, 1, (char[]){"ddd"}));
	SC_RC(array_io(oh, th, true, 3, 1, 1, (char[]){"e"}));
	SC_RC(array_io(oh, th, true, 8, 1, 0, NULL));
	SC_RC(array_io(oh, th, false, 0, 14, 1, buf));
	text_is(buf, "aacecc...bddd.");
	extents_are(oh, th, true, 10, 12);
	extents_are(oh, th, false, 10, 12);
	extents_are(oh, NONE, true, 8, 11);
	SC_RC(array_io(oh, th, false, 3, 6, DAOS_REC_ANY, buf));
	text_is(buf, "ecc...");
	SC_RC(array_io(oh, NONE, false, 0, 14, 1, buf));
	text_is(buf, "aaaa....bbbb..");
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	SC_RC(array_io(oh, NONE, false, 0, 14, 1, buf));
	text_is(buf, "aacecc...bddd.");
	th = tx_open(s, 0, 0);
	SC_RC(punch_dkey(oh, th, 0, "array"));
	SC_RC(array_io(oh, th, false, 0, 14, 1, buf));
	text_is(buf, "..............");
	extents_are(oh, th, true, 0, 0);
	SC_RC(array_io(oh, th, true, 1, 2, 1, (char[]){"xy"}));
	extents_are(oh, th, true, 2, 2);
	SC_RC(array_io(oh, th, false, 0, 14, 1, buf));
	text_is(buf, ".xy...........");
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	SC_RC(array_io(oh, NONE, false, 0, 14, 1, buf));
	text_is(buf, ".xy...........");
}

/* What a transaction punched may be written with records of another size at once, also where the
 * commit is not known yet. */
static void
scene_other_size(struct stage *s)
{
	daos_recx_t recx = {.rx_nr = 1};
	char buf[] = {'a', 'b', 'c', 'd'};
	struct sc_value v;

	sc_value_init(&v, buf, sizeof(buf));
	v.iod.iod_type = DAOS_IOD_ARRAY;
	v.iod.iod_recxs = &recx;
	for (uint32_t key = 0; key < 8; key++) {
		daos_handle_t oh = s->oh[0][0], th = tx_open(s, 0, 0);

		d_iov_set(&v.dkey, &key, sizeof(key));
		v.iod.iod_size = 1;
		SC_RC(daos_obj_update(oh, NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
		SC_RC(put(s->oh[0][1], th, 0, "leads", "a", "it"));
		SC_RC(daos_obj_punch_dkeys(oh, th, 0, 1, &v.dkey, NULL));
		SC_RC(daos_tx_commit(th, NULL));
		SC_RC(daos_tx_close(th, NULL));
		v.iod.iod_size = sizeof(buf);
		SC_RC(daos_obj_update(oh, NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL));
	}
}

/* An update may name an akey more than once: the later one counts. */
static void
scene_akey_twice(struct stage *s)
{
	daos_handle_t oh = s->oh[0][0], th = tx_open(s, 0, 0);
	daos_recx_t recxs[2] = {{.rx_idx = 0, .rx_nr = 3}, {.rx_idx = 2, .rx_nr = 3}};
	daos_iod_t iods[2];
	d_iov_t iovs[2];
	d_sg_list_t sgls[2];
	daos_key_t d;
	char buf[8];

	for (uint32_t i = 0; i < 2; i++) {
		iods[i] = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_size = 1};
		iods[i].iod_recxs = &recxs[i];
		key_set(&iods[i].iod_name, "bytes");
		key_set(&iovs[i], i == 0 ? "aaa" : "bbb");
		sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &iovs[i]};
	}
	key_set(&d, "array");
	SC_RC(daos_obj_update(oh, th, 0, &d, 2, iods, sgls, NULL));
	iods[0].iod_type = iods[1].iod_type = DAOS_IOD_SINGLE;
	iods[0].iod_size = iods[1].iod_size = 3;
	key_set(&d, "single");
	SC_RC(daos_obj_update(oh, th, 0, &d, 2, iods, sgls, NULL));
	iods[1].iod_size = 0;
	key_set(&d, "gone");
	SC_RC(daos_obj_update(oh, th, 0, &d, 2, iods, sgls, NULL));
	for (uint32_t round = 0; round < 2; round++) {
		SC_RC(array_io(oh, th, false, 0, 6, 1, buf));
		text_is(buf, "aabbb.");
		expect(oh, th, "single", "bytes", "bbb");
		expect(oh, th, "gone", "bytes", "");
		text_is(names(oh, th, NULL, true, 8), "array single");
		if (round > 0)
			break;
		SC_RC(daos_tx_commit(th, NULL));
		SC_RC(daos_tx_close(th, NULL));
		th = NONE;
	}
}

/* A listing of extents goes on where it was when what it has told is punched meanwhile. */
static void
scene_list_punch(struct stage *s)
{
	daos_handle_t oh = s->oh[0][0], th = tx_open(s, 0, 0);
	daos_key_t d, a;

	key_set(&d, "array");
	key_set(&a, "bytes");
	for (uint32_t up = 0; up < 2; up++) {
		daos_anchor_t anchor = {0};

		for (uint64_t idx = 0; idx < 12; idx += 3)
			SC_RC(array_io(oh, th, true, idx, 2, 1, (char[]){"ab"}));
		while (!daos_anchor_is_eof(&anchor)) {
			daos_recx_t recx;
			uint32_t nr = 1;

			SC_RC(daos_obj_list_recx(oh, th, &d, &a, NULL, &nr, &recx, NULL, &anchor,
						 up, NULL));
			if (nr > 0)
				SC_RC(array_io(oh, th, true, recx.rx_idx, recx.rx_nr, 0, NULL));
		}
		extents_are(oh, th, true, 0, 0);
	}
	SC_RC(daos_tx_close(th, NULL));
}

/* Nothing ends a transaction, or begins it anew, while one of its operations is under way. */
static void
scene_under_way(struct stage *s)
{
	daos_handle_t oh = s->oh[0][0], th = tx_open(s, 0, 0), eq;
	daos_event_t evs[2], *done;
	struct sc_value v;

	sc_value_init(&v, "new", 3);
	key_set(&v.dkey, "d");
	key_set(&v.iod.iod_name, "a");
	SC_RC(daos_eq_create(&eq));
	for (uint32_t i = 0; i < 2; i++)
		SC_RC(daos_event_init(&evs[i], eq, NULL));
	SC_RC(daos_obj_update(oh, th, DAOS_COND_DKEY_INSERT, &v.dkey, 1, &v.iod, &v.sgl, &evs[0]));
	SC_RC(daos_tx_commit(th, &evs[1]));
	for (uint32_t i = 0; i < 2; i++)
		SC_CHECK(daos_eq_poll(eq, 1, DAOS_EQ_WAIT, 1, &done) == 1);
	SC_RC(evs[0].ev_error);
	RC_IS(evs[1].ev_error, -DER_BUSY);
	SC_RC(daos_tx_commit(th, NULL));
	expect(oh, NONE, "d", "a", "new");
	for (uint32_t i = 0; i < 2; i++)
		SC_RC(daos_event_fini(&evs[i]));
	SC_RC(daos_eq_destroy(eq, 0));
	SC_RC(daos_tx_close(th, NULL));
}

/* Sizes and extents that exist are told of a range that no buffer could hold. */
static void
scene_wide_look(struct stage *s)
{
	daos_handle_t oh = s->oh[0][0], th = tx_open(s, 0, 0);
	daos_recx_t all = {.rx_idx = 1, .rx_nr = 1 << 27};
	daos_iod_t iod = {.iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &all};
	daos_iom_t iom = {0};
	daos_key_t d;

	key_set(&d, "array");
	key_set(&iod.iod_name, "bytes");
	SC_RC(array_io(oh, NONE, true, 0, 4, 1, (char[]){"aaaa"}));
	SC_RC(array_io(oh, th, true, 1 << 27, 3, 1, (char[]){"bbb"}));
	SC_RC(daos_obj_fetch(oh, th, 0, &d, 1, &iod, NULL, &iom, NULL));
	SC_CHECK(iod.iod_size == 1 && iom.iom_nr_out == 2);
	SC_CHECK(iom.iom_recx_lo.rx_idx == 1 && iom.iom_recx_lo.rx_nr == 3);
	SC_CHECK(iom.iom_recx_hi.rx_idx == 1 << 27 && iom.iom_recx_hi.rx_nr == 1);
	SC_RC(daos_tx_close(th, NULL));
}

/* Of coded data: whole stripes and parts, before and after they got parity. */
static void
scene_stripes(struct stage *s)
{
	enum { LEN = 700000, AT = 50000, PART = 300000 };
	daos_handle_t oh = s->oh[0][0], th;
	char *want = malloc(LEN), *got = malloc(LEN + 1);
	uint64_t folded;

	SC_CHECK(want != NULL && got != NULL);
	folded = sc_folded_nr(&s->sc);
	for (uint32_t i = 0; i < LEN; i++)
		want[i] = (char)(i * 2654435761u >> 24);
	th = tx_open(s, 0, 0);
	SC_RC(array_io(oh, th, true, AT, LEN, 1, want));
	SC_RC(array_io(oh, th, false, AT, LEN, 1, got));
	SC_CHECK(memcmp(want, got, LEN) == 0);
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	for (uint32_t turn = 0; turn < 2; turn++) {
		sim_run_for(s->sc.sim, 20 * SC_SEC);
		SC_CHECK(turn > 0 || !oclass_is_ec(s->classes[0]) || sc_folded_nr(&s->sc) > folded);
		th = tx_open(s, 0, 0);
		SC_RC(array_io(oh, th, false, AT, LEN, 1, got));
		SC_CHECK(memcmp(want, got, LEN) == 0);
		memset(want + PART * turn, 'a' + (int)turn, PART);
		SC_RC(array_io(oh, th, true, AT + PART * turn, PART, 1, want + PART * turn));
		SC_RC(array_io(oh, th, false, AT, LEN, 1, got));
		SC_CHECK(memcmp(want, got, LEN) == 0);
		SC_RC(daos_tx_commit(th, NULL));
		SC_RC(daos_tx_close(th, NULL));
		SC_RC(array_io(oh, NONE, false, AT, LEN, 1, got));
		SC_CHECK(memcmp(want, got, LEN) == 0);
	}
	free(want);
	free(got);
}

/* More than a message holds; memory of the caller's; limits. */
static int
put_big(daos_handle_t oh, daos_handle_t th, const char *dkey, char *data, size_t len)
{
	daos_key_t d;
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = len};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	key_set(&d, dkey);
	key_set(&iod.iod_name, "a");
	d_iov_set(&iov, data, len);
	return daos_obj_update(oh, th, 0, &d, 1, &iod, &sgl, NULL);
}

static void
get_big(daos_handle_t oh, daos_handle_t th, const char *dkey, const char *data, size_t len)
{
	char *buf = calloc(1, len);
	daos_key_t d;
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	key_set(&d, dkey);
	key_set(&iod.iod_name, "a");
	d_iov_set(&iov, buf, len);
	SC_RC(daos_obj_fetch(oh, th, 0, &d, 1, &iod, &sgl, NULL, NULL));
	SC_CHECK(iod.iod_size == len && memcmp(buf, data, len) == 0);
	free(buf);
}

/* One that only reads keeps what it sees, for minutes, whatever is written. After it, nobody does.
 */
static void
scene_view(struct stage *s)
{
	enum { TURNS = 20, PAUSE_SEC = 8 };
	daos_handle_t th;
	int rc;

	SC_RC(put(s->oh[0][0], NONE, 0, "d", "a", "first"));
	th = tx_open(s, 0, DAOS_TF_RDONLY);
	for (uint32_t i = 0; i < TURNS; i++) {
		use(s, 0);
		expect(s->oh[0][0], th, "d", "a", "first");
		use(s, 1);
		SC_RC(put(s->oh[1][0], NONE, 0, "d", "a", "later"));
		sim_run_for(s->sc.sim, PAUSE_SEC * SC_SEC);
	}
	sim_run_for(s->sc.sim, 2ull * TURNS * PAUSE_SEC * 2 * SC_SEC + 100 * SC_SEC);
	use(s, 0);
	(void)get_rc(s->oh[0][0], th, "d", "a", &rc);
	RC_IS(rc, -DER_TX_RESTART);
	SC_RC(daos_tx_close(th, NULL));
}

/* What one message cannot say is refused at once. */
static void
scene_too_wide(struct stage *s)
{
	enum { AKEY_NR = 1025 }; /* daos_obj.h */
	static daos_iod_t iods[AKEY_NR];
	static daos_key_t akeys[AKEY_NR];
	static char names[AKEY_NR][8];
	daos_handle_t th = tx_open(s, 0, 0);
	daos_key_t dkey;

	key_set(&dkey, "d");
	for (uint32_t i = 0; i < AKEY_NR; i++) {
		snprintf(names[i], sizeof(names[i]), "%u", i);
		key_set(&akeys[i], names[i]);
		iods[i] =
		    (daos_iod_t){.iod_name = akeys[i], .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	}
	RC_IS(daos_obj_update(s->oh[0][0], th, 0, &dkey, AKEY_NR, iods, NULL, NULL), -DER_OVERFLOW);
	RC_IS(daos_obj_punch_akeys(s->oh[0][0], th, 0, &dkey, AKEY_NR, akeys, NULL), -DER_OVERFLOW);
	SC_RC(daos_obj_update(s->oh[0][0], th, 0, &dkey, AKEY_NR - 1, iods, NULL, NULL));
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
}

/* As many keys as a transaction takes are read and changed, with nobody beside it. */
static void
scene_most(struct stage *s)
{
	enum { KEY_NR = 4096 }; /* daos_api.h */
	daos_handle_t oh = s->oh[0][0], th = tx_open(s, 0, 0);
	char dkey[16];

	for (uint32_t i = 0; i < KEY_NR; i++) {
		snprintf(dkey, sizeof(dkey), "key%u", i);
		expect(oh, th, dkey, "a", "");
		SC_RC(put(oh, th, 0, dkey, "a", dkey));
	}
	RC_IS(put(oh, th, 0, "one", "too", "many"), -DER_OVERFLOW);
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	expect(oh, NONE, "key0", "a", "key0");
	expect(oh, NONE, dkey, "a", dkey);
}

static void
scene_large(struct stage *s)
{
	enum { LEN = 300000 };
	char *data = malloc(LEN), *huge;
	daos_handle_t th = tx_open(s, 0, DAOS_TF_ZERO_COPY);

	for (int i = 0; i < LEN; i++)
		data[i] = (char)(i * 7);
	SC_RC(put_big(s->oh[0][0], th, "big0", data, LEN));
	SC_RC(put_big(s->oh[0][1], th, "big1", data + 1000, LEN - 1000));
	get_big(s->oh[0][0], th, "big0", data, LEN);
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	get_big(s->oh[0][0], NONE, "big0", data, LEN);
	get_big(s->oh[0][1], NONE, "big1", data + 1000, LEN - 1000);
	/* copied: what happens to the caller's memory later does not matter */
	th = tx_open(s, 0, 0);
	SC_RC(put_big(s->oh[0][1], th, "copy", data, 1000));
	data[5] ^= 1;
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	data[5] ^= 1;
	get_big(s->oh[0][1], NONE, "copy", data, 1000);
	huge = calloc(1, 64 << 20);
	th = tx_open(s, 0, 0);
	RC_IS(put_big(s->oh[0][0], th, "huge", huge, 64 << 20), -DER_REC2BIG);
	SC_RC(put(s->oh[0][0], th, 0, "small", "a", "goes on"));
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	expect(s->oh[0][0], NONE, "small", "a", "goes on");
	free(huge);
	free(data);
}

/* Arrays over groups: what others wrote to groups meanwhile is not forgotten. */
static void
array_rw(daos_handle_t oh, daos_handle_t th, bool write, uint64_t idx, uint64_t len, char *buf)
{
	daos_range_t rg = {.rg_idx = idx, .rg_len = len};
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &rg};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, buf, len);
	SC_RC(write ? daos_array_write(oh, th, &iod, &sgl, NULL)
		    : daos_array_read(oh, th, &iod, &sgl, NULL));
}

static void
scene_array_api(struct stage *s)
{
	enum { CHUNK = 16, BYTES = CHUNK * 12 };
	daos_obj_id_t oid = {.lo = ++serial};
	daos_handle_t oh[CLIENT_NR], th;
	daos_size_t size;
	char buf[BYTES];

	use(s, 0);
	SC_RC(daos_obj_generate_oid(s->sc.clients[0].coh, &oid, DAOS_OT_ARRAY_BYTE, s->classes[0],
				    0, 0));
	for (uint32_t c = 0; c < CLIENT_NR; c++) {
		use(s, c);
		SC_RC(daos_array_open_with_attr(s->sc.clients[c].coh, oid, NONE, DAOS_OO_RW, 1,
						CHUNK, &oh[c], NULL));
	}
	th = tx_open(s, 0, 0);
	expect(s->oh[0][1], th, "d", "a", "");
	use(s, 1);
	memset(buf, 'a', BYTES);
	array_rw(oh[1], NONE, true, 0, BYTES, buf);
	use(s, 0);
	memset(buf, 'b', BYTES);
	array_rw(oh[0], th, true, CHUNK / 2, 3 * CHUNK, buf);
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	SC_RC(daos_array_close(oh[0], NULL));
	SC_RC(daos_array_open_with_attr(s->sc.clients[0].coh, oid, NONE, DAOS_OO_RW, 1, CHUNK,
					&oh[0], NULL));
	SC_RC(daos_array_get_size(oh[0], NONE, &size, NULL));
	SC_CHECK(size == BYTES);
	array_rw(oh[0], NONE, false, 0, BYTES, buf);
	SC_CHECK(buf[0] == 'a' && buf[CHUNK] == 'b' && buf[BYTES - 1] == 'a');

	/* all of it punched, and something written, in one */
	th = tx_open(s, 0, 0);
	SC_RC(daos_array_get_size(oh[0], th, &size, NULL));
	SC_CHECK(size == BYTES);
	SC_RC(daos_array_destroy(oh[0], th, NULL));
	SC_RC(daos_array_get_size(oh[0], th, &size, NULL));
	SC_CHECK(size == 0);
	array_rw(oh[0], th, true, 0, 3, (char[]){"new"});
	memset(buf, '-', BYTES);
	array_rw(oh[0], th, false, 0, CHUNK, buf);
	SC_RC(daos_array_get_size(oh[0], th, &size, NULL));
	SC_CHECK(size == 3);
	SC_CHECK(memcmp(buf, "new", 3) == 0 && buf[3] != 'b' && buf[CHUNK - 1] != 'b');
	SC_RC(daos_tx_commit(th, NULL));
	SC_RC(daos_tx_close(th, NULL));
	use(s, 1);
	SC_RC(daos_array_get_size(oh[1], NONE, &size, NULL));
	SC_CHECK(size == 3);
	SC_RC(daos_array_close(oh[1], NULL));
	use(s, 0);
	SC_RC(daos_array_close(oh[0], NULL));
}

/* --- running them --- */

static void
stage_open(struct stage *s)
{
	struct sc_conf conf = {
	    .seed = 1, .engine_nr = ENGINE_NR, .target_nr = TARGET_NR, .client_nr = CLIENT_NR};

	sc_open_tank(&s->sc, &conf, SCM_BYTES, NVME_BYTES);
	for (uint32_t c = 0; c < CLIENT_NR; c++) {
		struct sc_client *cl = &s->sc.clients[c];

		use(s, c);
		SC_RC(daos_pool_connect("tank", NULL, DAOS_PC_RW, &cl->poh, NULL, NULL));
		if (c == 0)
			SC_RC(daos_cont_create_with_label(cl->poh, "home", NULL, NULL, NULL));
		SC_RC(daos_cont_open(cl->poh, "home", DAOS_COO_RW, &cl->coh, NULL, NULL));
	}
}

static void
stage_close(struct stage *s)
{
	for (uint32_t c = 0; c < CLIENT_NR; c++) {
		use(s, c);
		SC_RC(daos_cont_close(s->sc.clients[c].coh, NULL));
		SC_RC(daos_pool_disconnect(s->sc.clients[c].poh, NULL));
	}
	sc_close(&s->sc);
}

int
main(void)
{
	static const struct {
		const char *name;
		void (*fn)(struct stage *s);
	} scenes[] = {
	    {"states", scene_states},
	    {"commit", scene_commit},
	    {"conflict", scene_conflict},
	    {"conditions", scene_conditions},
	    {"lists", scene_lists},
	    {"arrays", scene_arrays},
	    {"other size", scene_other_size},
	    {"akey twice", scene_akey_twice},
	    {"list and punch", scene_list_punch},
	    {"under way", scene_under_way},
	    {"wide look", scene_wide_look},
	    {"stripes", scene_stripes},
	    {"large", scene_large},
	    {"array calls", scene_array_api},
	    {"most", scene_most},
	    {"view", scene_view},
	    {"too wide", scene_too_wide},
	    {"repeatable read", scene_repeatable_read},
	};
	static const struct {
		const char *name;
		daos_oclass_id_t classes[2];
	} sorts[] = {
	    {"one copy", {OC_S1, OC_S1}},
	    {"copies", {OC_RP_2G1, OC_RP_3G1}},
	    {"groups", {OC_SX, OC_S1}},
	    {"groups of copies", {OC_RP_2GX, OC_SX}},
	    {"coded", {OC_EC_2P1G1, OC_EC_2P1G1}},
	    {"coded and copies", {OC_EC_2P1GX, OC_RP_2G1}},
	};
	static const enum daos_otype_t types[] = {DAOS_OT_MULTI_HASHED, DAOS_OT_MULTI_LEXICAL};
	struct stage *s = calloc(1, sizeof(*s));

	SC_CHECK(s != NULL);
	setvbuf(stdout, NULL, _IOLBF, 0);
	log_set_level(LOG_LVL_NONE);
	if (getenv("D_LOG_MASK") != NULL)
		log_set_mask(getenv("D_LOG_MASK"));
	stage_open(s);
	for (size_t k = 0; k < sizeof(sorts) / sizeof(sorts[0]); k++) {
		for (size_t i = 0; i < sizeof(scenes) / sizeof(scenes[0]); i++) {
			printf("tx: %s: %s\n", sorts[k].name, scenes[i].name);
			memcpy(s->classes, sorts[k].classes, sizeof(s->classes));
			objs_open(s, types[i % 2]);
			scenes[i].fn(s);
			objs_close(s);
		}
	}
	stage_close(s);
	free(s);
	return 0;
}
