/* fault_tolerance_survey_serve: a storage node's answer to a fault tolerance survey
 * (core/move/fault_tolerance_survey.h). */
#ifndef TOYSTORE_CORE_REPAIR_FAULT_TOLERANCE_SURVEY_SERVE_H
#define TOYSTORE_CORE_REPAIR_FAULT_TOLERANCE_SURVEY_SERVE_H

#include "core/rpc/rpc.h"

struct survey_serves *survey_serves_new(void);
void survey_serves_free(struct survey_serves *serves);

/* Serves the RPC method Missing, which reports the data that this node lacks, in the form of any
 * protocol version. */
void survey_handle(struct core *core, const struct rpc_request *request);

#endif
