/* health_priv: types and functions shared by the files of the health checks. */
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

/* Passes a health warning of this kind about `member` to the sink's callback. The text is also a
 * label of a metric, so it should not contain a number that keeps changing. A command in its remedy
 * has --node if it changes the members, because the local node may be the one that has failed. */
void health_emit_line(const struct health_sink *sink, enum health_kind kind,
                      const struct member *member, const struct warning_line *line);
/* Like health_emit_line(), with the arguments of warning_line_format(). */
__attribute__((format(printf, 4, 5))) void health_emit(const struct health_sink *sink,
                                                       enum health_kind kind,
                                                       const struct member *member,
                                                       const char *format, ...);

/* Returns the word by which a suggested command names the member: its name, or its id if the name
 * is ambiguous. The result is a temporary string, as from name_quoting.h. */
const char *health_member_word(const struct core *core, const struct member *member);
/* Returns an address as the value of --node or --seed. The result is a temporary string, as from
 * name_quoting.h. */
const char *health_address_word(const struct address *address);

/* Reports to `sink` the devices that are full or failing (health_devices.c). */
void health_check_devices(const struct core *core, const struct health_sink *sink);
/* Reports to `sink` this node's corrupt, missing and unconverted data (health_data.c). */
void health_check_data(const struct core *core, const struct health_sink *sink);
/* Reports to `sink` what the last check of the store has found (health_last_check.c). */
void health_of_last_check(const struct core *core, const struct health_sink *sink);

#endif
