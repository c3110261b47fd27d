/* failed_call_log: logs the calls of the embedding API that wait for members and then fail, at a
 * limited rate. A mount and the HTTP and S3 servers make all their requests through that API.
 *
 * A line names the request, its key, the time that it waited, and its causes
 * (coord/failure_causes.h). */
#ifndef TOYSTORE_CORE_ASK_FAILED_CALL_LOG_H
#define TOYSTORE_CORE_ASK_FAILED_CALL_LOG_H

#include "core/coord/coord.h"

/* Records the start of the API call with the number `call`, so that a failure can be logged.
 * Returns a handle for failed_calls_end(). At most CALLS_MAX calls may be open. */
uint64_t failed_calls_begin(struct core *core, const struct toystore_request *request,
                            uint64_t call);
/* Ends the tracking of an API call, and logs it if it waited for other members and then failed.
 * Returns the number `call` that was given to failed_calls_begin(). */
uint64_t failed_calls_end(struct core *core, uint64_t handle, const struct toystore_result *result);
/* Logs at once how many messages about failed API calls the rate limit has suppressed. */
void failed_calls_flush(struct core *core);

#endif
