/* Batches the MD5 work of concurrent uploads; see md5_queue.h. */
#include "s3/md5_queue.h"

#include "embed/bulk_threads_for_servers.h"

#include <stdlib.h>

enum { JOBS_MAX = 4 }; /* half of the most bulk threads that a node has */

struct batch {
    struct job job;
    struct md5_queue *queue;
    struct md5_request *requests[MD5_LANES];
    struct md5_input inputs[MD5_LANES];
    size_t count;
};

void md5_queue_init(struct md5_queue *queue, struct toystore *node, long processors)
{
    uint64_t half = processors > 1 ? (uint64_t)processors / 2 : 1;
    *queue = (struct md5_queue){.node = node, .jobs_max = (unsigned)min_u64(half, JOBS_MAX)};
    list_init(&queue->waiting);
}

static void start_batches(struct md5_queue *queue);

static void batch_run(struct job *job)
{
    const struct batch *batch = container_of(job, struct batch, job);
    md5_add_together(batch->inputs, batch->count);
}

/* Calls back each request of a batch. The job counts as running meanwhile, so that the next pieces
 * of these uploads form one batch again. */
static void batch_on_done(struct job *job)
{
    struct batch *batch = container_of(job, struct batch, job);
    for (size_t i = 0; i < batch->count; i++)
        batch->requests[i]->done(batch->requests[i], job->cancelled);
    batch->queue->jobs--;
    start_batches(batch->queue);
    free(batch);
}

static void start_batches(struct md5_queue *queue)
{
    while (queue->jobs < queue->jobs_max && !list_empty(&queue->waiting)) {
        struct batch *batch = base_alloc(sizeof *batch);
        *batch = (struct batch){.job = {.run = batch_run, .done = batch_on_done}, .queue = queue};
        while (batch->count < MD5_LANES && !list_empty(&queue->waiting)) {
            struct list *link = list_pop_front(&queue->waiting);
            struct md5_request *request = container_of(link, struct md5_request, link);
            batch->requests[batch->count] = request;
            batch->inputs[batch->count++] = request->input;
        }
        queue->jobs++;
        node_offload(queue->node, &batch->job);
    }
}

void md5_queue_add(struct md5_queue *queue, struct md5_request *request)
{
    list_push_back(&queue->waiting, &request->link);
    start_batches(queue);
}
