/* divergence_warnings: the health warnings about members that have another history
 * (protocol/abandoned-histories.md#peers-that-are-kept-out). */
#ifndef TOYSTORE_CORE_REPORT_DIVERGENCE_WARNINGS_H
#define TOYSTORE_CORE_REPORT_DIVERGENCE_WARNINGS_H

#include "core/report/health_priv.h"

/* Warns `sink` of each running peer that rejects this member's cluster history, or vice versa. */
void divergence_warnings_find(const struct core *core, const struct health_sink *sink);

#endif
