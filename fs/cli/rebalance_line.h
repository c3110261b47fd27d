/* rebalance_line: the line that shows the progress, rate and expected end of a rebalance. Pure. */
#ifndef TOYSTORE_CLI_REBALANCE_LINE_H
#define TOYSTORE_CLI_REBALANCE_LINE_H

#include <jansson.h>
#include <stdbool.h>

enum { REBALANCE_LINE_SIZE = 1000 };

/* Formats the field "rebalance" of a verdict's JSON. Returns false if there is none. */
bool rebalance_line_format(const json_t *verdict, char ret[REBALANCE_LINE_SIZE]);

#endif
