/* The container and the files of a job: see job.h. */
#include "job.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/hash.h"

void
guide_container(daos_handle_t pool, const char *label, daos_oclass_id_t file_class)
{
	static const uint64_t values[][2] = {
	    {DAOS_PROP_CO_REDUN_FAC, 3},
	    {DAOS_PROP_CO_EC_CELL_SZ, 131072},
	    {DAOS_PROP_CO_CSUM, DAOS_PROP_CO_CSUM_CRC32},
	    {DAOS_PROP_CO_CSUM_SERVER_VERIFY, DAOS_PROP_CO_CSUM_SV_ON},
	};
	dfs_attr_t attr = {.da_chunk_size = CHUNK_BYTES,
			   .da_file_oclass_id = file_class,
			   .da_dir_oclass_id = OC_RP_4G1,
			   .da_props = daos_prop_alloc(4)};

	SC_CHECK(attr.da_props != NULL);
	for (int i = 0; i < 4; i++) {
		attr.da_props->dpp_entries[i].dpe_type = (uint32_t)values[i][0];
		attr.da_props->dpp_entries[i].dpe_val = values[i][1];
	}
	SC_RC(dfs_cont_create_with_label(pool, label, &attr, NULL, NULL, NULL));
	daos_prop_free(attr.da_props);
}

dfs_t *
mounted(daos_handle_t pool, const char *label)
{
	daos_handle_t cont;
	dfs_t *dfs;

	SC_RC(daos_cont_open(pool, label, DAOS_COO_RW, &cont, NULL, NULL));
	SC_RC(dfs_mount(pool, cont, O_RDWR, &dfs));
	return dfs;
}

static void
bytes_of(uint64_t seed, uint64_t *buf, size_t len)
{
	for (size_t i = 0; i < len / 8; i++)
		buf[i] = hash_u64(seed << 32 | i);
}

void co_fn
file_io(dfs_t *dfs, const char *name, bool write, uint64_t seed, uint64_t off, size_t len)
{
	uint64_t *want = malloc(len), *got = calloc(1, len);
	d_iov_t iov = {.iov_buf = write ? want : got, .iov_buf_len = len, .iov_len = len};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t read = 0;
	dfs_obj_t *file;

	SC_CHECK(want != NULL && got != NULL);
	bytes_of(seed, want, len);
	SC_RC(dfs_open(dfs, NULL, name, S_IFREG | 0644, write ? O_RDWR | O_CREAT : O_RDONLY, 0, 0,
		       NULL, &file));
	SC_RC(write ? dfs_write(dfs, file, &sgl, off, NULL)
		    : dfs_read(dfs, file, &sgl, off, &read, NULL));
	SC_CHECK(write || (read == len && memcmp(want, got, len) == 0));
	SC_RC(dfs_release(file));
	free(want);
	free(got);
}
