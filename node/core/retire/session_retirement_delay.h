/* session_retirement_delay: the time after which a session that no member has is retired on
 * request. */
#ifndef TOYSTORE_CORE_RETIRE_SESSION_RETIREMENT_DELAY_H
#define TOYSTORE_CORE_RETIRE_SESSION_RETIREMENT_DELAY_H

#include <stdint.h>

/* Returns the delay from the first request to retire (expire) a session that no member has until it
 * is retired. */
uint64_t retire_delay_ms(uint64_t probe_interval_ms);

#endif
