/* node_offload: see node_offload.h. */
#include "node_offload.h"

#include "io/offload.h"
#include "node_thread.h"

void node_offload(struct toystore *node, struct job *job)
{
    offload_job(node->driver, job);
}

void node_offload_io(struct toystore *node, struct job *job)
{
    offload_io(node->driver, job);
}

void node_offload_request(struct toystore *node, struct job *job)
{
    offload_request(node->driver, job);
}
