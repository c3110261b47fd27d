/* Lets the changes of one key take turns on a node. Each is a compare-and-swap of the key's list,
 * so concurrent ones would only spoil each other's work. At most one change per node then competes.
 *
 * Those of other nodes poll, and would always come too late while this node has a queue. So the
 * queue rests from time to time, for longer than they wait between two tries. */
#include "s3/versions/versioned.h"

#include "base/list.h"
#include "base/map.h"

#include <stdlib.h>

enum { BUSY_MAX_MS = 400, REST_MS = VERSIONS_PAUSE_MAX_MS + 5, NS_PER_MS = 1000000 };

/* It exists while one of its turns runs, or while it rests. */
struct queue {
    struct map *queues;
    struct list waiting;
    uint64_t busy_since_ns;
};

struct turn {
    struct list link;
    struct queue *queue; /* NULL: it runs out of turn */
    struct slice name;   /* of the queue */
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

/* Returns NULL if no turn waits. */
static struct turn *queue_pop(struct queue *queue)
{
    if (list_empty(&queue->waiting))
        return NULL;
    struct turn *next = container_of(queue->waiting.next, struct turn, link);
    list_remove(&next->link);
    return next;
}

/* In an outage, each turn would wait for its own timeout, so all start at once. */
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
