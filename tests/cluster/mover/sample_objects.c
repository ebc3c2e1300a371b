/*
 * sample_objects write|change|print POOL CONTAINER: objects of many shapes, with the public API.
 * `print` shows what they hold. It reads known keys, and so depends on no listing.
 * `arrays` and `print-arrays` do the same with the array interface.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos.h>

#define MUST(call)                                                                                 \
	do {                                                                                       \
		int rc_ = (call);                                                                  \
		if (rc_ != 0) {                                                                    \
			fprintf(stderr, "%s: %d\n", #call, rc_);                                   \
			exit(1);                                                                   \
		}                                                                                  \
	} while (0)

enum { OBJECT_NR = 300, BUF_BYTES = 10 << 20, LONG_KEY_BYTES = 3000 };

struct value {
	uint64_t object, dkey_bytes;
	const char *akey;
	uint64_t size;    /* of a single value or a record */
	daos_recx_t recx; /* zeros: a single value */
};

static const struct value values[] = {
    {0, 8, "large", BUF_BYTES - 1},   {0, LONG_KEY_BYTES, "small", 3},
    {1, 8, "bytes", 1, {0, 5 << 20}}, {1, 8, "bytes", 1, {1ULL << 40, 100}},
    {1, 8, "records", 24, {7, 1000}}, {2, 8, "integer dkey", 9},
    {3, 8, "bytes", 1, {0, 100000}},
};
static daos_handle_t coh;
static uint8_t buf[BUF_BYTES];

static daos_handle_t
object_open(uint64_t nr, unsigned mode)
{
	daos_obj_id_t oid = {.lo = 1000 + nr};
	daos_handle_t oh;

	MUST(daos_obj_generate_oid(coh, &oid, nr == 2 ? DAOS_OT_DKEY_UINT64 : DAOS_OT_MULTI_HASHED,
				   OC_S1, 0, 0));
	if (nr == 11 && getenv("SAMPLE_XSF") != NULL) /* as DAOS makes the id */
		oid.hi = (uint64_t)OC_RP_XSF << OID_FMT_META_SHIFT;
	MUST(daos_obj_open(coh, oid, mode, &oh, NULL));
	return oh;
}

/* how: 'w'rite, 'p'unch or 'r'ead and print. */
static void
value_use(struct value v, char how, unsigned seed)
{
	static char key[LONG_KEY_BYTES] = "key";
	const uint64_t bytes = v.size * (v.recx.rx_nr != 0 ? v.recx.rx_nr : 1);
	const daos_handle_t oh = object_open(v.object, how == 'r' ? DAOS_OO_RO : DAOS_OO_RW);
	daos_key_t dkey = {key, v.dkey_bytes, v.dkey_bytes};
	daos_iod_t iod = {.iod_name = {(char *)v.akey, strlen(v.akey), strlen(v.akey)},
			  .iod_type = v.recx.rx_nr != 0 ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE,
			  .iod_size = how == 'p' ? 0 : v.size,
			  .iod_nr = 1,
			  .iod_recxs = v.recx.rx_nr != 0 ? &v.recx : NULL};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){buf, bytes, bytes}};
	uint64_t sum = 0;

	for (uint64_t i = 0; i < bytes; i++)
		buf[i] = how == 'r' ? 0 : (uint8_t)(1 + (i * 7 + seed) % 251);
	if (how == 'r') {
		MUST(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL));
		for (uint64_t i = 0; i < bytes; i++)
			sum = sum * 31 + buf[i];
		printf("%" PRIu64 " %s %" PRIx64 "\n", v.object, v.akey, sum);
	} else {
		MUST(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, how == 'w' ? &sgl : NULL,
				     NULL));
	}
	MUST(daos_obj_close(oh, NULL));
}

/* Each kind of change has an object of its own, and three of them only take data away. */
static void
change(void)
{
	const daos_handle_t oh = object_open(10, DAOS_OO_RW);
	uint64_t first;

	MUST(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL));
	MUST(daos_obj_close(oh, NULL));
	value_use((struct value){3, 8, "bytes", 1, {5000, 10}}, 'p', 0);
	value_use((struct value){13, 8, "small", 5}, 'p', 0);
	value_use((struct value){11, 8, "small", 5}, 'w', 99);
	value_use((struct value){12, 8, "small", 4}, 'w', 12);
	MUST(daos_cont_alloc_oids(coh, 5000, &first, NULL));
}

/* The first array stores its description, and the second does not. */
static void
array_use(int nr, int reads)
{
	daos_obj_id_t oid = {.lo = 1, .hi = 1u << 31 | nr};
	daos_size_t cell_bytes = 1, chunk_nr = 4096, size;
	char text[] = "some cells";
	daos_array_iod_t iod = {
	    .arr_nr = 1, .arr_rgs = &(daos_range_t){.rg_idx = 10000, .rg_len = sizeof(text)}};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){text, sizeof(text), sizeof(text)}};
	daos_handle_t oh;

	MUST(daos_obj_generate_oid(coh, &oid, nr == 0 ? DAOS_OT_ARRAY : DAOS_OT_ARRAY_BYTE, OC_S1,
				   0, 0));
	if (nr != 0)
		MUST(daos_array_open_with_attr(coh, oid, DAOS_TX_NONE,
					       reads ? DAOS_OO_RO : DAOS_OO_RW, cell_bytes,
					       chunk_nr, &oh, NULL));
	else if (reads)
		MUST(daos_array_open(coh, oid, DAOS_TX_NONE, DAOS_OO_RO, &cell_bytes, &chunk_nr,
				     &oh, NULL));
	else
		MUST(daos_array_create(coh, oid, DAOS_TX_NONE, cell_bytes, chunk_nr, &oh, NULL));
	if (!reads)
		MUST(daos_array_write(oh, DAOS_TX_NONE, &iod, &sgl, NULL));
	memset(text, 0, sizeof(text));
	MUST(daos_array_read(oh, DAOS_TX_NONE, &iod, &sgl, NULL));
	MUST(daos_array_get_size(oh, DAOS_TX_NONE, &size, NULL));
	printf("%" PRIu64 " %" PRIu64 " %s\n", chunk_nr, size, text);
	MUST(daos_array_close(oh, NULL));
}

int
main(int argc, char **argv)
{
	const int reads = argc == 4 && strstr(argv[1], "print") != NULL;
	daos_handle_t poh;

	MUST(argc != 4);
	MUST(daos_init());
	MUST(daos_pool_connect(argv[2], NULL, DAOS_PC_RO, &poh, NULL, NULL));
	MUST(daos_cont_open(poh, argv[3], reads ? DAOS_COO_RO : DAOS_COO_RW, &coh, NULL, NULL));
	if (strcmp(argv[1], "change") == 0) {
		change();
	} else if (strstr(argv[1], "arrays") != NULL) {
		array_use(0, reads);
		array_use(1, reads);
	} else {
		for (unsigned i = 0; i < sizeof(values) / sizeof(values[0]); i++)
			value_use(values[i], reads ? 'r' : 'w', i);
		for (unsigned i = 10; i < OBJECT_NR; i++)
			value_use((struct value){i, 8, "small", 5}, reads ? 'r' : 'w', i);
	}
	MUST(daos_cont_close(coh, NULL));
	MUST(daos_pool_disconnect(poh, NULL));
	MUST(daos_fini());
	return 0;
}
