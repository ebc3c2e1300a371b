/*
 * Saved handles, as dfuse and MPI programs pass them on. An input has the handles of a pool, a
 * container, a mount and a file, each after its length. The client is that of a simulated system.
 */
#include <fcntl.h>
#include <string.h>

#include <daos.h>
#include <daos_fs.h>

#include "cluster.h"
#include "parser.h"

enum { POOL, CONT, MOUNT, FILE_OBJ, HANDLE_NR };

struct handles {
	daos_handle_t poh, coh;
	dfs_t *dfs;
	dfs_obj_t *file;
};

static struct sc cluster;

static int
handle_export(const struct handles *h, int which, d_iov_t *global)
{
	switch (which) {
	case POOL:
		return daos_pool_local2global(h->poh, global);
	case CONT:
		return daos_cont_local2global(h->coh, global);
	case MOUNT:
		return dfs_local2global(h->dfs, global);
	default:
		return dfs_obj_local2global(h->dfs, h->file, global);
	}
}

static int
handle_import(struct handles *h, int which, d_iov_t global)
{
	switch (which) {
	case POOL:
		return daos_pool_global2local(global, &h->poh);
	case CONT:
		return daos_cont_global2local(h->poh, global, &h->coh);
	case MOUNT:
		return dfs_global2local(h->poh, h->coh, 0, global, &h->dfs);
	default:
		return dfs_obj_global2local(h->dfs, 0, global, &h->file);
	}
}

size_t
parser_start(uint8_t sample[SAMPLE_MAX])
{
	static struct handles h;
	size_t size = 0;

	sc_open(&cluster,
		&(struct sc_conf){
		    .seed = 1, .engine_nr = 3, .target_nr = 2, .client_nr = 1, .reserve = true});
	sc_use(&cluster, 0);
	must(sc_pool_create(&cluster, "tank", 64 << 20, 256 << 20) == 0);
	must(daos_pool_connect("tank", NULL, DAOS_PC_RW, &h.poh, NULL, NULL) == 0);
	must(dfs_cont_create_with_label(h.poh, "home", NULL, NULL, &h.coh, &h.dfs) == 0);
	must(dfs_open(h.dfs, NULL, "file", S_IFREG | 0644, O_CREAT | O_RDWR, 0, 0, NULL, &h.file) ==
	     0);
	for (int which = 0; which < HANDLE_NR; which++) {
		d_iov_t global = {0};

		must(handle_export(&h, which, &global) == 0);
		must(size + 2 + global.iov_buf_len <= SAMPLE_MAX);
		global.iov_buf = sample + size + 2;
		must(handle_export(&h, which, &global) == 0);
		memcpy(sample + size, &(uint16_t){global.iov_buf_len}, 2);
		size += 2 + global.iov_buf_len;
	}
	return size;
}

int
parser_try(const uint8_t *data, size_t size)
{
	struct handles h;
	int nr;

	for (nr = 0; nr < HANDLE_NR && size >= 2; nr++) {
		d_iov_t global;
		uint16_t len;
		int rc;

		memcpy(&len, data, 2);
		len = len < size - 2 ? len : size - 2;
		d_iov_set(&global, memcpy(malloc(len + !len), data + 2, len), len);
		rc = handle_import(&h, nr, global);
		free(global.iov_buf);
		if (rc != 0)
			break;
		data += 2 + len;
		size -= 2 + len;
	}
	must(nr <= FILE_OBJ || dfs_release(h.file) == 0);
	must(nr <= MOUNT || dfs_umount(h.dfs) == 0);
	must(nr <= CONT || daos_cont_close(h.coh, NULL) == 0);
	must(nr <= POOL || daos_pool_disconnect(h.poh, NULL) == 0);
	return nr != HANDLE_NR;
}
