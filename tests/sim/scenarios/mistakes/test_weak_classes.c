/*
 * No target stores an object that tolerates fewer failures than its container's rd_fac. The scenes
 * get past the client's own check by making it believe that rd_fac is 0.
 */
#include <fcntl.h>
#include <string.h>

#include <daos_fs.h>

#include "client/cont/cont.h"
#include "cluster.h"
#include "cluster/map/class_shape.h"
#include "proto/default_redundancy.h"
#include "proto/feature.h"
#include "proto/opcodes.h"

enum { ENGINE_NR = 5, DEFAULT_FAC = 2 };

#define MINUTE_NS (60 * SC_SEC)

/* The ways in which a request can store a weaker object. */
enum way { PLAIN, REPLICATED, CODED, IN_TRANSACTION, IN_OTHER_GROUP, WAY_NR };

static struct site {
	struct sc sc;
	daos_handle_t coh;
	uint64_t question_nr; /* of targets to the service */
	uint64_t serial, value;
	daos_obj_id_t oid; /* the last weaker object */
} s;

static void
message_count(const struct sim_net_msg *msg, void *arg)
{
	s.question_nr += msg->event == SIM_NET_SENT && sc_msg_has(msg, OPC_MS_CONT_WEAKEN, 0);
}

static void
site_open(uint64_t seed, uint64_t held_back, uint64_t rd_fac)
{
	const struct sc_conf conf = {.seed = seed,
				     .engine_nr = ENGINE_NR,
				     .target_nr = 1 + seed % 2,
				     .client_nr = 1,
				     .features_held_back = held_back,
				     .on_message = message_count};
	struct daos_prop_entry e[] = {{.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = rd_fac},
				      {.dpe_type = PROP_CO_DEFAULT_RD_FAC, .dpe_val = DEFAULT_FAC}};

	memset(&s, 0, sizeof(s));
	sc_open_tank(&s.sc, &conf, 16 << 20, 16 << 20);
	sc_connect(&s.sc, "tank", "home", &(daos_prop_t){.dpp_nr = 2, .dpp_entries = e});
	SC_CHECK(sc_wait_replicas(&s.sc, ENGINE_NR, MINUTE_NS));
	s.coh = s.sc.clients[0].coh;
}

static void
site_close(void)
{
	sc_disconnect(&s.sc);
	sc_close(&s.sc);
}

static uint64_t
prop_of(uint32_t type)
{
	struct daos_prop_entry e = {.dpe_type = type};

	SC_RC(daos_cont_query(s.coh, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &e}, NULL));
	return e.dpe_val;
}

static uint64_t
rd_fac(void)
{
	return prop_of(DAOS_PROP_CO_REDUN_FAC);
}

static int
rd_fac_set(uint64_t value)
{
	struct daos_prop_entry e = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = value};

	return daos_cont_set_prop(s.coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &e}, NULL);
}

static daos_obj_id_t
oid_new(enum daos_otype_t type, daos_oclass_id_t class)
{
	daos_obj_id_t oid = {.lo = ++s.serial};

	SC_RC(daos_obj_generate_oid(s.coh, &oid, type, class, 0, 0));
	return oid;
}

static int
value_put(daos_obj_id_t oid, daos_handle_t th)
{
	struct sc_value v;
	daos_handle_t oh;
	int rc;

	s.value = oid.lo;
	sc_value_init(&v, &s.value, sizeof(s.value));
	SC_RC(daos_obj_open(s.coh, oid, DAOS_OO_RW, &oh, NULL));
	rc = daos_obj_update(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL);
	SC_RC(daos_obj_close(oh, NULL));
	return rc;
}

/* Returns the value, 0 for none, or an error. */
static int64_t
value_get(daos_obj_id_t oid, daos_handle_t th)
{
	uint64_t value = 0;
	struct sc_value v;
	daos_handle_t oh;
	int rc;

	sc_value_init(&v, &value, sizeof(value));
	SC_RC(daos_obj_open(s.coh, oid, DAOS_OO_RO, &oh, NULL));
	rc = daos_obj_fetch(oh, th, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL);
	SC_RC(daos_obj_close(oh, NULL));
	return rc != 0 ? rc : (int64_t)value;
}

/* The leader of a redundant object coordinates, so another target may store the weaker one. */
static int
transaction_put(void)
{
	daos_handle_t th;
	int rc;

	SC_RC(daos_tx_open(s.coh, &th, 0, NULL));
	SC_RC(value_put(oid_new(DAOS_OT_MULTI_HASHED, OC_RP_3G1), th));
	rc = value_put(s.oid, th) ?: daos_tx_commit(th, NULL);
	SC_RC(daos_tx_close(th, NULL));
	return rc;
}

static int
array_put(void)
{
	daos_range_t range = {.rg_idx = 3 << 20, .rg_len = sizeof(s.value)};
	daos_array_iod_t iod = {.arr_nr = 1, .arr_rgs = &range};
	struct sc_value v;
	daos_handle_t oh;
	int rc;

	sc_value_init(&v, &s.value, sizeof(s.value));
	SC_RC(daos_array_open_with_attr(s.coh, s.oid, DAOS_TX_NONE, DAOS_OO_RW, 1, 1 << 20, &oh,
					NULL));
	rc = daos_array_write(oh, DAOS_TX_NONE, &iod, &v.sgl, NULL);
	SC_RC(daos_array_close(oh, NULL));
	return rc;
}

static int
weaker_store(enum way way)
{
	static const daos_oclass_id_t classes[] = {OC_S1, OC_RP_2G1, OC_EC_2P1G1, OC_S1, OC_SX};

	s.oid = oid_new(way == IN_OTHER_GROUP ? DAOS_OT_ARRAY_BYTE : DAOS_OT_MULTI_HASHED,
			classes[way]);
	if (way == IN_TRANSACTION)
		return transaction_put();
	return way == IN_OTHER_GROUP ? array_put() : value_put(s.oid, DAOS_TX_NONE);
}

static void
client_believes(uint32_t value)
{
	CONT_PIN(cont, client_default(), s.coh);

	cont->redun_fac = value;
}

static const uint64_t levels_held_back[] = {0, FEAT_LEVEL_11};

static void
scene_refused(uint64_t seed)
{
	for (int i = 0; i < 2; i++) {
		site_open(seed, levels_held_back[i], DEFAULT_FAC);
		SC_CHECK(weaker_store(PLAIN) == -DER_INVAL);
		SC_RC(value_put(oid_new(DAOS_OT_MULTI_HASHED, OC_UNKNOWN), DAOS_TX_NONE));
		SC_CHECK(s.question_nr == 0);
		client_believes(0);
		for (enum way way = 0; way < WAY_NR; way++) {
			SC_CHECK(weaker_store(way) == -DER_INVAL);
			SC_CHECK(way == IN_OTHER_GROUP || value_get(s.oid, DAOS_TX_NONE) == 0);
		}
		SC_CHECK(rd_fac_set(0) == -DER_INVAL && rd_fac() == DEFAULT_FAC);
		SC_CHECK(prop_of(PROP_CO_RD_FAC_FIXED) == 0);
		site_close();
	}
}

/* Release 9 has lowered its rd_fac. */
static void
scene_lowered(uint64_t seed)
{
	for (int i = 0; i < 2; i++) {
		site_open(seed, levels_held_back[i], 0);
		for (enum way way = 0; way < WAY_NR; way++) {
			SC_RC(weaker_store(way));
			SC_CHECK(way == IN_OTHER_GROUP ||
				 value_get(s.oid, DAOS_TX_NONE) == (int64_t)s.oid.lo);
		}
		SC_CHECK(s.question_nr == 0);
		SC_CHECK(rd_fac_set(DEFAULT_FAC) == -DER_INVAL && rd_fac() == 0);
		site_close();
	}
}

static int
file_io(dfs_t *dfs, dfs_obj_t *file, char *buf, daos_off_t off, daos_size_t len, bool write)
{
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){buf, len, len}};
	daos_size_t got = len;
	int rc = write ? dfs_write(dfs, file, &sgl, off, NULL)
		       : dfs_read(dfs, file, &sgl, off, &got, NULL);

	return rc ?: got != len;
}

static uint32_t
tolerance_of(dfs_t *dfs, dfs_obj_t *obj)
{
	dfs_obj_info_t info;

	SC_RC(dfs_obj_get_info(dfs, obj, &info));
	return oclass_tolerance(info.doi_oclass_id);
}

/* Release 9 has left names of a weaker class, whose objects are empty. */
static void
scene_left_over(uint64_t seed)
{
	enum { SMALL = 1000, LARGE = 200000 };
	static char data[LARGE], back[LARGE];
	const int flags = O_RDWR | O_CREAT;
	dfs_obj_t *files[3], *dir, *weak_dir, *seen;
	dfs_t *dfs, *other;
	daos_handle_t coh;

	for (size_t i = 0; i < LARGE; i++)
		data[i] = (char)(i % 251);
	site_open(seed, 0, DEFAULT_FAC);
	SC_RC(dfs_cont_create_with_label(
	    s.sc.clients[0].poh, "files",
	    &(dfs_attr_t){.da_props = &(daos_prop_t){.dpp_nr = 2,
						     .dpp_entries =
							 (struct daos_prop_entry[]){
							     {.dpe_type = DAOS_PROP_CO_REDUN_FAC,
							      .dpe_val = DEFAULT_FAC},
							     {.dpe_type = PROP_CO_DEFAULT_RD_FAC,
							      .dpe_val = DEFAULT_FAC}}}},
	    NULL, &coh, &dfs));
	s.coh = coh;
	SC_RC(dfs_mount(s.sc.clients[0].poh, coh, O_RDONLY, &other));
	SC_CHECK(dfs_mkdir(dfs, NULL, "weak", 0755, OC_S1) == EINVAL);
	client_believes(0);
	SC_RC(dfs_open(dfs, NULL, "weak", S_IFDIR | 0755, flags, OC_S1, 0, NULL, &weak_dir));
	SC_RC(dfs_open(dfs, NULL, "dir", S_IFDIR | 0755, flags, 0, 0, NULL, &dir));
	SC_RC(dfs_obj_set_oclass(dfs, dir, 0, OC_SX));
	SC_RC(dfs_open(dfs, NULL, "empty", S_IFREG | 0644, flags, OC_S1, 0, NULL, &files[0]));
	SC_RC(dfs_open(dfs, NULL, "small", S_IFREG | 0644, flags, OC_SX, 0, NULL, &files[1]));
	SC_RC(file_io(dfs, files[1], data, 0, SMALL, true));
	client_believes(DEFAULT_FAC);

	SC_RC(dfs_lookup(other, "/small", O_RDONLY, &seen, NULL, NULL));
	SC_RC(dfs_open(dfs, dir, "new", S_IFREG | 0644, flags, 0, 0, NULL, &files[2]));
	for (int i = 0; i < 3; i++) {
		const daos_off_t off = i == 1 ? SMALL : 0;

		SC_RC(file_io(dfs, files[i], data + off, off, LARGE - off, true));
		memset(back, 0, LARGE);
		SC_RC(i == 1 ? file_io(other, seen, back, 0, LARGE, false)
			     : file_io(dfs, files[i], back, 0, LARGE, false));
		SC_CHECK(memcmp(data, back, LARGE) == 0 &&
			 tolerance_of(dfs, files[i]) == DEFAULT_FAC);
		SC_RC(dfs_release(files[i]));
	}
	SC_RC(dfs_release(seen));
	SC_CHECK(dfs_mkdir(dfs, weak_dir, "below", 0755, 0) == EINVAL);
	SC_CHECK(dfs_move(dfs, NULL, "small", weak_dir, "small", NULL) == EINVAL);
	SC_RC(dfs_release(weak_dir));
	SC_RC(dfs_release(dir));
	SC_RC(dfs_remove(dfs, NULL, "weak", false, NULL));
	SC_RC(dfs_remove(dfs, NULL, "small", false, NULL));
	SC_RC(dfs_umount(other));
	SC_RC(dfs_umount(dfs));
	SC_RC(daos_cont_close(coh, NULL));
	site_close();
}

int
main(int argc, char **argv)
{
	static const struct sc_scene scenes[] = {
	    {"refused", scene_refused},
	    {"lowered", scene_lowered},
	    {"left-over", scene_left_over},
	    {0},
	};

	sc_run_scenes(argc, argv, 1, scenes);
	return 0;
}
