/* How the mover reaches its user. The program that calls the mover implements this. */
#ifndef MOVER_UI_H
#define MOVER_UI_H

#include "toolkit/target/target.h"

enum ui_error { UI_PLAIN, UI_DER, UI_ERRNO, UI_MORE };

struct ui {
	/* Record why the run has failed, and return its status. With UI_DER and UI_ERRNO, the
	 * description of the code follows the text. UI_MORE appends to the last error. */
	int (*fail)(struct ui *ui, enum ui_error kind, int code, const char *text);
	struct progress (*progress_begin)(struct ui *ui, const char *what, const char *unit);
	/* The functions of these names in toolkit/target. They record their errors. */
	int (*target_connect)(struct ui *ui, struct target *t, unsigned flags);
	int (*target_open)(struct ui *ui, struct target *t, unsigned flags);
	int (*links_follow)(struct ui *ui, struct target *t, char path[PATH_MAX], int flags);
	int (*snap_resolve)(struct ui *ui, const struct target *t, const char *name,
			    const char *epc, uint64_t *ret_epoch);
	int (*snap_find)(struct ui *ui, const struct target *t, const char *name, uint64_t *ret);
	int (*pools_fetch)(struct ui *ui, daos_mgmt_pool_info_t **ret, daos_size_t *ret_nr);
	int (*pool_conts_fetch)(struct ui *ui, struct target *t, struct daos_pool_cont_info **ret,
				daos_size_t *ret_nr);
	int (*explain_pool)(struct ui *ui, int der, const char *pool, bool write);
	int (*explain_cont)(struct ui *ui, int der, const struct target *t);
};

/* UI_DER and UI_ERRNO do nothing if the code is 0. */
int ui_report(struct ui *ui, enum ui_error kind, int code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
#define ui_fail(ui, ...)       ui_report(ui, UI_PLAIN, __VA_ARGS__)
#define ui_fail_der(ui, ...)   ui_report(ui, UI_DER, __VA_ARGS__)
#define ui_fail_errno(ui, ...) ui_report(ui, UI_ERRNO, __VA_ARGS__)
#define ui_explain(ui, ...)    ui_report(ui, UI_MORE, 0, __VA_ARGS__)

#endif
