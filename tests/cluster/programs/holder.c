/*
 * A program that has a pool and a container open, and makes no call until it is asked to.
 *
 *	holder MODE POOL CONT NAME
 *
 *	open	 connect and open; write both handles to NAME.pool and NAME.cont
 *	import	 read the handles from the files POOL and CONT
 *	daemon	 open, then fork; the parent exits, and the child closes all descriptors above 2
 *	exec	 open, then become sleep(1)
 *	connect	 dfs_connect(), and write both handles; it disconnects and exits at SIGUSR2
 *	keep	 the same, and it keeps the file open that has the last part of NAME
 *	many	 open the container 1,500 times
 *	readonly mount it read-only, print its file NAME, fail to change it, and exit
 *
 * When it is ready it writes NAME.pid. At each SIGUSR1 it stores a value and writes the result to
 *NAME.result.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

#define MUST(expr) must(#expr, expr)

enum { BLOB_MAX = 1 << 16, MANY = 1500 };

static const char *name;
static daos_handle_t poh, coh;
static dfs_t *connected;

static void
must(const char *what, int rc)
{
	if (rc == 0)
		return;
	fprintf(stderr, "holder: %s: %d\n", what, rc);
	exit(1);
}

/* The file appears whole. */
static void
put_file(const char *suffix, const void *data, size_t len)
{
	char path[4096], tmp[4096];
	FILE *f;

	snprintf(path, sizeof(path), "%s.%s", name, suffix);
	snprintf(tmp, sizeof(tmp), "%s.tmp", name);
	f = fopen(tmp, "w");
	MUST(f == NULL || fwrite(data, 1, len, f) != len || fclose(f) != 0);
	MUST(rename(tmp, path));
}

static d_iov_t
get_file(const char *path)
{
	static char buf[BLOB_MAX];
	FILE *f = fopen(path, "r");
	d_iov_t iov;

	MUST(f == NULL);
	d_iov_set(&iov, buf, fread(buf, 1, sizeof(buf), f));
	fclose(f);
	return iov;
}

static void
export_handle(const char *suffix, int (*fn)(daos_handle_t, d_iov_t *), daos_handle_t handle)
{
	static char buf[BLOB_MAX];
	d_iov_t iov;

	d_iov_set(&iov, buf, sizeof(buf));
	MUST(fn(handle, &iov));
	put_file(suffix, buf, iov.iov_len);
}

static int
store(void)
{
	daos_obj_id_t oid = {.lo = 1};
	daos_handle_t oh;
	int rc;

	MUST(daos_obj_generate_oid(coh, &oid, DAOS_OT_KV_HASHED, OC_UNKNOWN, DAOS_OCH_SHD_TINY, 0));
	MUST(daos_kv_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	rc = daos_kv_put(oh, DAOS_TX_NONE, 0, "key", 5, "value", NULL);
	MUST(daos_kv_close(oh, NULL));
	return rc;
}

static void
read_only(const char *pool, const char *cont)
{
	char buf[256];
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t len;
	dfs_obj_t *file;
	dfs_t *dfs;

	MUST(daos_pool_connect(pool, NULL, DAOS_PC_RW, &poh, NULL, NULL) != -DER_NO_PERM);
	MUST(daos_pool_connect(pool, NULL, DAOS_PC_RO, &poh, NULL, NULL));
	MUST(daos_cont_open(poh, cont, DAOS_COO_RW, &coh, NULL, NULL) != -DER_NO_PERM);
	MUST(daos_cont_open(poh, cont, DAOS_COO_RO, &coh, NULL, NULL));
	MUST(dfs_mount(poh, coh, O_RDONLY, &dfs));
	MUST(dfs_open(dfs, NULL, name, S_IFREG, O_RDONLY, 0, 0, NULL, &file));
	d_iov_set(&iov, buf, sizeof(buf));
	MUST(dfs_read(dfs, file, &sgl, 0, &len, NULL));
	fwrite(buf, 1, len, stdout);
	MUST(dfs_release(file));
	MUST(dfs_remove(dfs, NULL, name, false, NULL) != EPERM);
	MUST(store() != -DER_NO_PERM);
	MUST(dfs_umount(dfs));
	MUST(daos_cont_close(coh, NULL));
	MUST(daos_pool_disconnect(poh, NULL));

	MUST(dfs_init());
	MUST(dfs_connect(pool, NULL, cont, O_RDONLY, NULL, &dfs));
	MUST(dfs_disconnect(dfs));
	MUST(dfs_fini());
}

/* The new file takes an object id. */
static void
dfs_handles_get(const char *pool, const char *cont, bool keeps)
{
	dfs_obj_t *file;

	MUST(dfs_init());
	MUST(dfs_connect(pool, NULL, cont, O_RDWR, NULL, &connected));
	MUST(dfs_open(connected, NULL, strrchr(name, '/') + 1, S_IFREG | 0666, O_RDWR | O_CREAT, 0,
		      0, NULL, &file));
	if (!keeps)
		MUST(dfs_release(file));
	MUST(dfs_pool_get(connected, &poh));
	MUST(dfs_pool_put(connected, poh));
	MUST(dfs_cont_get(connected, &coh));
	MUST(dfs_cont_put(connected, coh));
}

static void
get_handles(const char *mode, const char *pool, const char *cont)
{
	if (strcmp(mode, "import") == 0) {
		MUST(daos_pool_global2local(get_file(pool), &poh));
		MUST(daos_cont_global2local(poh, get_file(cont), &coh));
		return;
	}
	if (strcmp(mode, "connect") == 0 || strcmp(mode, "keep") == 0) {
		dfs_handles_get(pool, cont, strcmp(mode, "keep") == 0);
	} else {
		MUST(daos_pool_connect(pool, NULL, DAOS_PC_RW, &poh, NULL, NULL));
		for (int i = strcmp(mode, "many") == 0 ? MANY : 1; i > 0; i--)
			MUST(daos_cont_open(poh, cont, DAOS_COO_RW, &coh, NULL, NULL));
	}
	export_handle("pool", daos_pool_local2global, poh);
	export_handle("cont", daos_cont_local2global, coh);
}

int
main(int argc, char **argv)
{
	char text[64];
	sigset_t set;
	int sig;

	MUST(argc != 5);
	name = argv[4];
	sigemptyset(&set);
	sigaddset(&set, SIGUSR1);
	sigaddset(&set, SIGUSR2);
	sigprocmask(SIG_BLOCK, &set, NULL);
	MUST(daos_init());
	if (strcmp(argv[1], "readonly") == 0) {
		read_only(argv[2], argv[3]);
		return daos_fini();
	}
	get_handles(argv[1], argv[2], argv[3]);
	if (strcmp(argv[1], "daemon") == 0) {
		if (fork() != 0)
			return 0;
		for (int fd = 3; fd < 1024; fd++)
			close(fd);
	}
	put_file("pid", text, (size_t)snprintf(text, sizeof(text), "%d\n", getpid()));
	if (strcmp(argv[1], "exec") == 0)
		MUST(execlp("sleep", "sleep", "3600", NULL));
	while (sigwait(&set, &sig) == 0 && sig == SIGUSR1)
		put_file("result", text,
			 (size_t)snprintf(text, sizeof(text), "%s\n", d_errstr(store())));
	MUST(dfs_disconnect(connected));
	return 0;
}
