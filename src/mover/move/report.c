/* The errors, notices and summary of `daos pool move`. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "base/err.h"
#include "mover/move/move.h"

static void
tell(const struct move *m, json_t *list, const struct move_cont *cont, const char *fmt, va_list ap)
{
	const char *name = cont != NULL ? cont_name(cont) : m->src.t.pool;
	char *text, *line, *shown;

	if (vasprintf(&text, fmt, ap) < 0)
		return;
	if (asprintf(&line, "%s: %s", name, text) >= 0) {
		shown = cli_printable(line);
		m->mover->tell(m->mover, list == m->errors ? MOVER_ERROR : MOVER_NOTICE,
			       shown != NULL ? shown : "");
		free(shown);
		free(line);
	}
	json_array_append_new(list, json_pack("{s:o,s:o}", "container",
					      cont != NULL ? cli_json_text(name) : json_null(),
					      "text", cli_json_text(text)));
	free(text);
}

bool
move_is_stopped(const struct move *m)
{
	return end_is_deferred() || remote_trouble(m->src_pool.remote) != NULL;
}

/* Errors after a stop are not shown, because the summary says once why the run has stopped. Those
 * about a container of another part are left to that part. */
int
move_fail(struct move *m, struct move_cont *cont, int der, const char *fmt, ...)
{
	va_list ap;

	if (cont != NULL && !cont->is_selected)
		return der;
	if (cont != NULL)
		cont->outcome = MOVE_FAILED;
	m->error_nr++;
	va_start(ap, fmt);
	if (!move_is_stopped(m))
		tell(m, m->errors, cont, fmt, ap);
	va_end(ap);
	return der;
}

int
move_step(struct move *m, struct move_cont *cont, int der, const char *step)
{
	return der == 0 ? 0
			: move_fail(m, cont, der, "cannot %s: %s(%d): %s", step, ERR_P(der),
				    err_text(der));
}

void
move_notice(struct move *m, const struct move_cont *cont, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	if (cont == NULL || cont->is_selected)
		tell(m, m->notices, cont, fmt, ap);
	va_end(ap);
}

static json_t *
containers_json(const struct move *m)
{
	static const char *const outcomes[] = {
	    [MOVE_PENDING] = "not begun",       [MOVE_FAILED] = "failed",
	    [MOVE_PLANNED] = "to move",         [MOVE_VERIFIED] = "verified",
	    [MOVE_HANDED_OVER] = "handed over",
	};
	json_t *list = json_array();

	for (const struct move_cont *c = m->conts; c < m->conts + m->cont_nr; c++) {
		const char *type = c->has_layout ? cont_layout_name(c->layout) : NULL;

		if (!c->is_selected)
			continue;
		json_array_append_new(
		    list, json_pack("{s:o,s:s?,s:s,s:s?,s:s,s:I,s:I}", "label",
				    cli_json_text(c->label), "type", type, "old_uuid", c->uuid,
				    "new_uuid", c->copy[0] != '\0' ? c->copy : NULL, "state",
				    outcomes[c->outcome], "bytes_written", (json_int_t)c->bytes,
				    "num_findings", (json_int_t)c->differing_nr));
	}
	return list;
}

int
move_summary(struct move *m)
{
	const char *trouble = remote_trouble(m->src_pool.remote);
	uint64_t left_nr = 0;
	bool complete;

	for (uint64_t i = 0; i < m->cont_nr; i++)
		left_nr += m->conts[i].outcome != MOVE_HANDED_OVER;
	complete = m->opt->final && !m->opt->dry && m->error_nr == 0 && left_nr == 0 &&
		   !move_is_stopped(m);
	snprintf(m->mover->name, sizeof(m->mover->name), "%s", m->src.t.pool);
	m->mover->response =
	    json_pack("{s:s,s:s,s:o,s:O,s:O,s:I,s:b}", "src_pool", m->src_uuid, "dst_pool",
		      m->dst_uuid, "containers", containers_json(m), "errors", m->errors, "notices",
		      m->notices, "num_left", (json_int_t)left_nr, "complete", complete);
	if (move_is_stopped(m))
		return ui_fail(m->ui, trouble != NULL ? -DER_UNREACH : -DER_CANCELED,
			       "the move has stopped, and the same command continues it: %s",
			       trouble != NULL ? trouble : "it was interrupted");
	if (m->error_nr > 0)
		return ui_fail(m->ui, 0,
			       "%" PRIu64 " %s; keep the old pool, and repeat the command when "
			       "you have mended what is named above",
			       m->error_nr, m->error_nr == 1 ? "error" : "errors");
	return 0;
}
