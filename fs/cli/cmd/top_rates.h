/* top_rates: turns two reports "top" into the load between them (PROTOCOL 22). Pure. */
#ifndef TOYSTORE_CLI_CMD_TOP_RATES_H
#define TOYSTORE_CLI_CMD_TOP_RATES_H

#include <jansson.h>

/* Parses the text of a report "top", and the members' reports in it. Returns NULL if it is
 * malformed. */
json_t *top_sample_parse(const char *text);

/* Returns the object that `toystore top --json` prints: "clients" and "nodes", each the busiest
 * first, and the members whose load is "unknown". A client of several members has one row. */
json_t *top_rates(const json_t *before, const json_t *after);

#endif
