/*
 * Chooses the erasure code that arrays get by default. Clients use it to choose an object class,
 * and the management service uses it to tell administrators which class that is.
 */
#ifndef PROTO_DEFAULT_CLASS_H
#define PROTO_DEFAULT_CLASS_H

#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>

/* A container keeps the rule with which it was created. These numbers are stored. */
enum class_rule {
	CLASS_RULE_8, /* up to release 8: EC_4P3 needs ten fault domains */
	CLASS_RULE_9,
	/* A class with X groups leaves no target out if it needs every fault domain. */
	CLASS_RULE_10,
	CLASS_RULE_NEWEST = CLASS_RULE_10,
};

/* Return the number of data members of the widest code that fits a pool with so many fault domains,
 * or 1 for replication. rack_width is the result of pool_map_rack_width(). */
static inline uint32_t
oclass_default_data_nr(enum class_rule rule, uint32_t rd_fac, uint32_t domain_nr,
		       uint32_t rack_width)
{
	static const struct {
		uint8_t rd_fac, domain_nr, data_nr, since;
	} rows[] = {{1, 18, 16}, {1, 10, 8}, {1, 6, 4},  {1, 3, 2},
		    {2, 20, 16}, {2, 12, 8}, {2, 8, 4},  {2, 4, 2},
		    {3, 22, 16}, {3, 14, 8}, {3, 10, 4}, {3, 8, 4, CLASS_RULE_9}};

	for (size_t i = 0; i < countof(rows); i++)
		if (rows[i].rd_fac == rd_fac && domain_nr >= rows[i].domain_nr &&
		    rule >= rows[i].since &&
		    (rack_width == 0 || rows[i].data_nr + rd_fac <= rack_width))
			return rows[i].data_nr;
	return 1;
}

#endif
