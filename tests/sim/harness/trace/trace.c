/*
 * A readable trace of a run: every message (trace_msg.c), what engines and clients log, and what
 * the storm does; of one object if wanted (trace_filter.c). README.md says what the lines mean.
 */
#include "trace.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "proto/object/obj_text.h"
#include "runtime/xs.h"
#include "storm.h"

static struct trace {
	FILE *file;
	struct sc *sc;
	daos_obj_id_t only;
	bool filtered;
	char *line; /* that is being made */
	size_t len, size;
} tr;

/* --- lines --- */

static void __attribute__((format(printf, 1, 0))) line_vadd(const char *fmt, va_list ap)
{
	for (;;) {
		va_list copy;
		int n;

		va_copy(copy, ap);
		n = vsnprintf(tr.line + tr.len, tr.size - tr.len, fmt, copy);
		va_end(copy);
		SC_CHECK(n >= 0);
		if (tr.len + (size_t)n < tr.size) {
			tr.len += (size_t)n;
			return;
		}
		tr.size = 2 * (tr.len + (size_t)n);
		tr.line = realloc(tr.line, tr.size);
		SC_CHECK(tr.line != NULL);
	}
}

void
trace_line_add(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	line_vadd(fmt, ap);
	va_end(ap);
}

void
trace_line_begin(const char *kind)
{
	uint64_t ns = sim_now_ns(tr.sc->sim);

	tr.len = 0;
	trace_line_add("%4" PRIu64 ".%06" PRIu64 " %s ", (uint64_t)(ns / SC_SEC),
		       (uint64_t)(ns % SC_SEC / 1000), kind);
}

void
trace_line_end(void)
{
	trace_line_add("\n");
	if (tr.filtered)
		trace_filter_put(tr.only, tr.line, tr.file);
	else
		fputs(tr.line, tr.file);
}

/* --- the log --- */

void
trace_line_add_self(void)
{
	const struct xs *xs = xs_self();
	const struct sc *sc = tr.sc;

	for (uint32_t i = 0; xs != NULL && i < sc->conf.engine_nr; i++) {
		if (sc->nodes[i].env->rand_ctx == xs_env(xs)->rand_ctx) {
			trace_line_add("%u:%s", i, xs_name(xs));
			return;
		}
	}
	for (uint32_t i = 0; xs != NULL && i < sc->conf.client_nr; i++) {
		const struct client *client = sc->clients[i].client;

		if (client != NULL && client_env(client) == xs_env(xs)) {
			trace_line_add("%u", SC_CLIENT_NODE + i);
			return;
		}
	}
	if (xs != NULL && xs == sc->admin_xs)
		trace_line_add("%u", SC_ADMIN_NODE);
	else
		trace_line_add("-");
}

/* Lines for operators name objects as the command line does, in decimal digits. */
static void
add_text(const char *text)
{
	const char *at = strstr(text, " object ");
	daos_obj_id_t oid;
	uint32_t opc;
	int len = 0;

	if (strstr(text, "container ") != NULL && at != NULL &&
	    sscanf(at, " object %" SCNu64 ".%" SCNu64 " shard%n", &oid.hi, &oid.lo, &len) == 2 &&
	    len > 0) {
		trace_line_add("%.*s object " OID_F " shard", (int)(at - text), text, OID_P(oid));
		text = at + len;
	} else if (sscanf(text, "request 0x%" SCNx32 "%n", &opc, &len) == 1) {
		trace_msg_add_opc(opc);
		text += len;
	}
	trace_line_add("%s", text);
}

/* What net/rpc says of the end of a call matters if there was no reply, which has its own line. */
static bool
show_call_end(const char *text)
{
	const char *why = strstr(text, "no reply");
	uint32_t opc;
	uint64_t id;

	if (sscanf(text, "request 0x%" SCNx32 " #%" SCNx64, &opc, &id) != 2)
		return false;
	if (why != NULL)
		trace_msg_unanswered(opc, id, why);
	return true;
}

static bool
is_state(const struct log_rec *rec)
{
	return rec->level == LOG_LVL_DEBUG &&
	       (strcmp(rec->facility, "dtx") == 0 || strcmp(rec->facility, "ec") == 0 ||
		strcmp(rec->facility, "object") == 0);
}

static void
on_log(void *ctx, const struct log_rec *rec)
{
	const char *slash = strrchr(rec->file, '/');

	if (show_call_end(rec->text))
		return;
	trace_line_begin(is_state(rec) ? "=" : "log");
	trace_line_add_self();
	trace_line_add(" ");
	add_text(rec->text);
	trace_line_add(" (%s:%d)", slash != NULL ? slash + 1 : rec->file, rec->line);
	trace_line_end();
}

/* --- the storm --- */

static void
on_message(const struct sim_net_msg *msg, void *arg)
{
	struct xs *running = tr.sc->running;

	/* Decoders may allocate: that is not the turn of an engine without memory (sc_starve()). */
	tr.sc->running = NULL;
	trace_msg_show(tr.sc, msg);
	tr.sc->running = running;
}

void
trace_begin(struct sc *sc, const char *path, daos_obj_id_t only)
{
	enum { LINE_BYTES = 256 };

	if (path == NULL)
		return;
	tr = (struct trace){
	    .file = fopen(path, "w"),
	    .sc = sc,
	    .only = only,
	    .filtered = only.hi != 0 || only.lo != 0,
	    .line = malloc(LINE_BYTES),
	    .size = LINE_BYTES,
	};
	SC_CHECK(tr.file != NULL && tr.line != NULL);
	setvbuf(tr.file, NULL, _IOLBF, 0); /* whole lines also of a run that aborts */
	sim_net_on_message(sc->sn, on_message, NULL);
	log_set_sink(on_log, NULL);
	log_set_level(LOG_LVL_DEBUG);
}

void
trace_note(struct storm *st, const char *fmt, ...)
{
	va_list ap;

	if (tr.file == NULL)
		return;
	trace_line_begin("**");
	va_start(ap, fmt);
	line_vadd(fmt, ap);
	va_end(ap);
	fprintf(tr.file, "%s\n", tr.line); /* past the filter */
}

void
trace_end(void)
{
	if (tr.file == NULL)
		return;
	sim_net_on_message(tr.sc->sn, NULL, NULL);
	log_set_sink(NULL, NULL);
	log_set_level(LOG_LVL_NONE);
	trace_msg_fini();
	trace_filter_fini();
	fclose(tr.file);
	free(tr.line);
	tr = (struct trace){0};
}
