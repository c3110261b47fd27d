/* Runs the jobs of the servers in a node's process on the node's worker threads. */
#include "embed/bulk_threads_for_servers.h"

#include "base/bulk_buffer.h"
#include "io/large_value_threads.h"
#include "embed/node_thread.h"

#include <stdlib.h>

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

struct computation {
    struct job job;
    struct toystore *node;
    void (*run)(void *arg), (*done)(void *arg);
    void *arg;
};

static void computation_run(struct job *job)
{
    const struct computation *computation = container_of(job, struct computation, job);
    computation->run(computation->arg);
}

static void computation_on_done(struct job *job)
{
    struct computation *computation = container_of(job, struct computation, job);
    if (!job->cancelled) /* a timer does not fire while the node stops */
        toystore_after(computation->node, 0, computation->done, computation->arg);
    free(computation);
}

void node_compute(struct toystore *node, size_t size, void (*run)(void *arg),
                  void (*done)(void *arg), void *arg)
{
    if (!is_offloaded(size)) {
        run(arg);
        done(arg);
        return;
    }
    struct computation *computation = base_alloc(sizeof *computation);
    *computation = (struct computation){
        {.run = computation_run, .done = computation_on_done}, node, run, done, arg};
    node_offload(node, &computation->job);
}
