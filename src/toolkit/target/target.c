/* Opening and closing the pool and container of a command. */
#include "toolkit/target/target.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "toolkit/target/explain.h"

const char *
busy_advice(int der, const struct target *t, char text[BUSY_TEXT_LEN])
{
	text[0] = '\0';
	if (der == -DER_BUSY)
		snprintf(text, BUSY_TEXT_LEN,
			 " (`daos container list-handles %s %s` shows who has it open)", t->pool,
			 t->cont);
	return text;
}

int
target_name(struct cli *cli, const char *text, char *name, size_t len)
{
	if (strlen(text) >= len || text[0] == '\0')
		return cli_fail_label(cli, 0, text);
	strcpy(name, text);
	return 0;
}

int
target_connect(struct cli *cli, struct target *t, unsigned flags)
{
	const char *sys = cli_value(cli, "sys-name");
	const bool either = flags == (DAOS_PC_RW | DAOS_PC_RO);
	int rc;

	t->pool_info.pi_bits = 0;
	rc = daos_pool_connect(t->pool, sys, either ? DAOS_PC_RW : flags, &t->poh, &t->pool_info,
			       NULL);
	if (rc == -DER_NO_PERM && either)
		rc = daos_pool_connect(t->pool, sys, DAOS_PC_RO, &t->poh, &t->pool_info, NULL);
	if (rc != 0) {
		cli_fail_der(cli, rc, "failed to connect to pool");
		return explain_pool(cli, rc, t->pool, flags == DAOS_PC_RW);
	}
	t->connected = true;
	return 0;
}

int
target_open(struct cli *cli, struct target *t, unsigned flags)
{
	char busy[BUSY_TEXT_LEN];
	int rc = t->connected ? 0 : target_connect(cli, t, DAOS_PC_RO);

	if (rc != 0)
		return rc;
	rc = daos_cont_open(t->poh, t->cont, flags, &t->coh, &t->cont_info, NULL);
	t->opened = rc == 0;
	explain_target(t, (flags & DAOS_COO_RO) == 0);
	if (rc != 0) {
		cli_fail_der(cli, rc, "failed to open container \"%s\"%s", t->cont,
			     busy_advice(rc, t, busy));
		return explain_cont(cli, rc, t);
	}
	return 0;
}

void
target_close(struct target *t)
{
	if (t->opened)
		daos_cont_close(t->coh, NULL);
	if (t->connected)
		daos_pool_disconnect(t->poh, NULL);
	free(t->rel_path);
	memset(t, 0, sizeof(*t));
}

void
fs_target_close(struct fs_target *f)
{
	if (f->dfs != NULL)
		dfs_umount(f->dfs);
	target_close(&f->t);
}

char *
oid_text(daos_obj_id_t oid, char text[OID_TEXT_LEN])
{
	snprintf(text, OID_TEXT_LEN, "%" PRIu64 ".%" PRIu64, oid.hi, oid.lo);
	return text;
}

bool
number_parse(const char *text, char end, uint64_t *ret, const char **ret_end)
{
	char *stop;

	if (text[0] < '0' || text[0] > '9')
		return false;
	errno = 0;
	*ret = strtoull(text, &stop, 0);
	*ret_end = stop;
	return errno == 0 && stop != text && *stop == end;
}
