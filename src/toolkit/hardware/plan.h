/* The planner, which chooses the engines of servers. README.md has its rules and its JSON. */
#ifndef TOOLKIT_HARDWARE_PLAN_H
#define TOOLKIT_HARDWARE_PLAN_H

#include <jansson.h>

enum { PLAN_ENGINES_MAX = 64 };

/* Returns the plan for a description of hosts, or an object with only "error". It reads nothing of
 * the machine on which it runs. */
json_t *hardware_plan(const json_t *site);

#endif
