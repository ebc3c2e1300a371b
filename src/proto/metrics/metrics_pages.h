/* An engine with many pools sends its counters in pages of whole targets. */
#ifndef PROTO_METRICS_PAGES_H
#define PROTO_METRICS_PAGES_H

#include "proto/metrics.pb-c.h"

/* Reduce a reply to the page that begins with the target `first`. Nothing is freed. */
void metrics_page_cut(Met__Reply *rep, size_t first);

typedef int (*metrics_ask_fn)(const Met__Request *req, Met__Reply **ret_page, void *arg);

/* Ask for pages until *reply has all targets. On entry, *reply is NULL or the first page. After an
 * error it is NULL. */
int metrics_fetch(const Met__Request *req, metrics_ask_fn ask, void *arg, Met__Reply **reply);

#endif
