/* rebalance_progress_line: the line that shows the progress, rate and expected end of a rebalance.
 * Pure. */
#ifndef TOYSTORE_FS_CLI_REBALANCE_PROGRESS_LINE_H
#define TOYSTORE_FS_CLI_REBALANCE_PROGRESS_LINE_H

#include "verdict/verdict.h"

enum { REBALANCE_LINE_SIZE = 1000 };

/* Formats the progress of a rebalance as one line. Returns false if `rebalance` is NULL. */
bool rebalance_line_format(const struct rebalance_info *rebalance, char ret[REBALANCE_LINE_SIZE]);

#endif
