/* health_priv: what the files of the health checks share. */
#ifndef TOYSTORE_CORE_REPORT_HEALTH_PRIV_H
#define TOYSTORE_CORE_REPORT_HEALTH_PRIV_H

#include "core/report/health.h"

enum health_kind {
#define HEALTH(identifier, effect) HEALTH_##identifier,
#include "core/report/health.def"
#undef HEALTH
};

struct health_sink {
    health_warning_fn *callback;
    void *arg;
};

/* Formats a health warning of this kind about `member`, and passes it to the sink's callback. The
 * text is also a label of a metric, so it should not contain a number that keeps changing. */
__attribute__((format(printf, 4, 5))) void health_emit(const struct health_sink *sink,
                                                       enum health_kind kind,
                                                       const struct member *member,
                                                       const char *format, ...);

/* Reports to `sink` the devices that are full or failing (health_devices.c). */
void health_check_devices(const struct core *core, const struct health_sink *sink);
/* Reports to `sink` this node's corrupt, missing and unconverted data (health_data.c). */
void health_check_data(const struct core *core, const struct health_sink *sink);
/* Reports to `sink` what the last check of the store has found (health_last_check.c). */
void health_of_last_check(const struct core *core, const struct health_sink *sink);

#endif
