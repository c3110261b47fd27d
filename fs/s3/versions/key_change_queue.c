/* Serializes a node's changes to the versions of one key. Each is a compare-and-swap of the version
 * list, so concurrent changes would only make each other retry.
 *
 * Other nodes poll, and would starve while this node has a queue. So the queue pauses from time to
 * time, for longer than they wait between two tries. */
#include "s3/versions/versioning_and_object_lock.h"

#include "base/list.h"
#include "base/map.h"

#include <stdlib.h>

enum { BUSY_MAX_MS = 400, REST_MS = VERSIONS_PAUSE_MAX_MS + 5, NS_PER_MS = 1000000 };

/* The waiting changes of one key. The queue exists while a change runs, or during a pause. */
struct queue {
    struct map *queues;
    struct list waiting;
    uint64_t busy_since_ns;
};

struct turn {
    struct list link;
    struct queue *queue; /* the key's queue; NULL: an outage has released the change from it */
    struct slice name;   /* the queue's name, BUCKET/KEY */
    struct s3_request *request;
    const char *key;
    struct versions_change change;
    struct object_version *ret;
    vfs_done_fn *done;
    void *arg;
};

static void *queues_create(const struct vfs_config *config)
{
    (void)config;
    return base_alloc(sizeof(struct map));
}

static void queues_destroy(void *queues)
{
    map_free(queues);
    free(queues);
}

static const struct s3_shared_kind queues_kind = {queues_create, queues_destroy};

static uint64_t now_ns(const struct turn *turn)
{
    const struct store_face *face = s3_face(turn->request);
    return face->now_ns(face->arg);
}

static void turn_on_changed(void *arg, const struct vfs_result *result);

static void turn_start(struct turn *turn)
{
    versions_change(turn->request->bucket_node, turn->key, &turn->change, turn->ret,
                    turn_on_changed, turn);
}

static void turn_on_rested(void *arg)
{
    struct turn *turn = arg;
    turn->queue->busy_since_ns = now_ns(turn);
    turn_start(turn);
}

/* Removes and returns the oldest waiting change, or returns NULL. */
static struct turn *queue_pop(struct queue *queue)
{
    if (list_empty(&queue->waiting))
        return NULL;
    struct turn *next = container_of(queue->waiting.next, struct turn, link);
    list_remove(&next->link);
    return next;
}

/* Starts the key's next change. In an outage starts all, or their timeouts would add up. */
static void turn_pass(struct turn *turn, bool is_outage)
{
    struct queue *queue = turn->queue;
    const struct store_face *face = s3_face(turn->request);
    struct turn *next = queue_pop(queue);
    for (; next && is_outage; next = queue_pop(queue)) {
        next->queue = NULL;
        turn_start(next);
    }
    if (next == NULL) {
        map_remove(queue->queues, turn->name);
        free(queue);
    } else if ((now_ns(turn) - queue->busy_since_ns) / NS_PER_MS >= BUSY_MAX_MS) {
        face->after(face->arg, REST_MS, turn_on_rested, next);
    } else {
        turn_start(next);
    }
}

static void turn_on_changed(void *arg, const struct vfs_result *result)
{
    struct turn *turn = arg;
    if (turn->queue)
        turn_pass(turn,
                  result->error == -EIO || result->error == -ETIMEDOUT || result->error == -EAGAIN);
    turn->done(turn->arg, result);
}

void s3_versions_change(struct s3_request *request, const char *key,
                        const struct versions_change *change, struct object_version *ret,
                        vfs_done_fn *done, void *arg)
{
    struct map *queues = s3_shared(request, &queues_kind);
    struct slice name = slice_str(s3_format(request, "%s/%s", request->bucket, key));
    struct turn *turn = s3_alloc(request, sizeof *turn);
    *turn = (struct turn){.queue = map_get(queues, name),
                          .name = name,
                          .request = request,
                          .key = key,
                          .change = *change,
                          .ret = ret,
                          .done = done,
                          .arg = arg};
    if (turn->queue) {
        list_push_back(&turn->queue->waiting, &turn->link);
        return;
    }
    turn->queue = base_alloc(sizeof *turn->queue);
    *turn->queue = (struct queue){.queues = queues, .busy_since_ns = now_ns(turn)};
    list_init(&turn->queue->waiting);
    map_put(queues, name, turn->queue);
    turn_start(turn);
}
