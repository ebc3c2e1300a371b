/*
 * The struct ui (mover/ui.h) of the daos command, through which the mover reports errors and
 * progress.
 */
#include "base/list.h"
#include "cli/daos/mover_cmd.h"
#include "toolkit/target/explain.h"
#include "toolkit/target/links.h"

struct command_ui {
	struct ui ui;
	struct cli *cli;
};

struct cli *
cli_of(struct ui *ui)
{
	return container_of(ui, struct command_ui, ui)->cli;
}

static int
on_fail(struct ui *ui, enum ui_error kind, int code, const char *text)
{
	if (kind == UI_MORE)
		return cli_explain(cli_of(ui), "%s", text);
	if (kind == UI_ERRNO)
		return cli_fail_errno(cli_of(ui), code, "%s", text);
	return (kind == UI_DER ? cli_fail_der : cli_fail)(cli_of(ui), code, "%s", text);
}

static struct progress
on_progress_begin(struct ui *ui, const char *what, const char *unit)
{
	return progress_begin(cli_of(ui), what, unit);
}

static int
on_target_connect(struct ui *ui, struct target *t, unsigned flags)
{
	return target_connect(cli_of(ui), t, flags);
}

static int
on_target_open(struct ui *ui, struct target *t, unsigned flags)
{
	return target_open(cli_of(ui), t, flags);
}

static int
on_links_follow(struct ui *ui, struct target *t, char path[PATH_MAX], int flags)
{
	return links_follow(cli_of(ui), t, path, flags);
}

static int
on_snap_resolve(struct ui *ui, const struct target *t, const char *name, const char *epc,
		uint64_t *ret)
{
	return snap_resolve(cli_of(ui), t, name, epc, ret);
}

static int
on_snap_find(struct ui *ui, const struct target *t, const char *name, uint64_t *ret)
{
	return snap_find(cli_of(ui), t, name, ret);
}

static int
on_pools_fetch(struct ui *ui, daos_mgmt_pool_info_t **ret, daos_size_t *ret_nr)
{
	return pools_fetch(cli_of(ui), ret, ret_nr);
}

static int
on_pool_conts_fetch(struct ui *ui, struct target *t, struct daos_pool_cont_info **ret,
		    daos_size_t *ret_nr)
{
	return pool_conts_fetch(cli_of(ui), t, ret, ret_nr);
}

static int
on_explain_pool(struct ui *ui, int der, const char *pool, bool write)
{
	return explain_pool(cli_of(ui), der, pool, write);
}

static int
on_explain_cont(struct ui *ui, int der, const struct target *t)
{
	return explain_cont(cli_of(ui), der, t);
}

struct ui *
ui_of(struct cli *cli)
{
	static struct command_ui own = {.ui = {
					    .fail = on_fail,
					    .progress_begin = on_progress_begin,
					    .target_connect = on_target_connect,
					    .target_open = on_target_open,
					    .links_follow = on_links_follow,
					    .snap_resolve = on_snap_resolve,
					    .snap_find = on_snap_find,
					    .pools_fetch = on_pools_fetch,
					    .pool_conts_fetch = on_pool_conts_fetch,
					    .explain_pool = on_explain_pool,
					    .explain_cont = on_explain_cont,
					}};

	own.cli = cli;
	return &own.ui;
}
