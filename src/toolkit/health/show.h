/* Findings about the system's health, for scripts and for people. */
#ifndef TOOLKIT_HEALTH_SHOW_H
#define TOOLKIT_HEALTH_SHOW_H

#include <jansson.h>
#include <stdio.h>

#include "proto/health_defs.h"

/* Convert a finding to {kind, severity, ranks, pool, container, text, command, loses}. An absent
 * string is null. */
json_t *finding_json(const Health__Finding *finding);
json_t *findings_json(Health__Finding *const *findings, size_t nr);
/* Are all findings mere notices? */
bool findings_healthy(const json_t *findings);
/*
 * Returns the findings with the worst first, and each cause before the others of its severity. A
 * cause has the findings that follow from it in "effects", and takes the worst severity among them.
 * With `merge`, one effect stands for those of its kind in other containers and pools.
 */
json_t *findings_group(const json_t *findings, bool merge);
/* Prints them in those groups. verbose: without merging. */
void findings_print(FILE *out, const json_t *findings, bool verbose);

#endif
